"""The API's routes about help desks and their organizations."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from fastapi import APIRouter, Query, Response
from sqlalchemy import Engine

from garant.client.support.help_desks import HelpDeskStatus, Organization
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.organizations import (
    count_unmatched,
    list_organizations,
    match_organization,
)
from services.support.tickets.help_desks.polling import list_polls
from services.support.tickets.help_desks.registry import desks_in_use
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.help_desks import OrganizationMatch
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById


def help_desk_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["help desks"])

    @routes.get("/help-desks")
    def show_help_desks() -> HelpDeskStatus:
        """Which help desks are in use, and what needs attention."""
        with read_transaction(engine) as connection:
            return HelpDeskStatus(
                desks=[desk.name for desk in desks_in_use(settings)],
                polls=list_polls(connection, settings, clock()),
                unmatched=count_unmatched(connection),
            )

    @routes.get("/organizations", responses=PAGED)
    def show_organizations(page: Annotated[PageById, Query()], cut: CutPage) -> Sequence[Organization]:
        """The customer organizations in the help desks, sorted by id."""
        with read_transaction(engine) as connection:
            rows = list_organizations(connection, page.after, page.limit + 1)
        return cut(rows, page, lambda row: row.organization)

    @routes.put("/organizations/{organization}", status_code=204, response_class=Response)
    def match(organization: AnyId, body: OrganizationMatch) -> None:
        """Match an organization to an account, and move its tickets to that account. Tickets of known
        contacts and tickets that staff have moved stay where they are."""
        with write_transaction(engine) as connection:
            match_organization(connection, settings, organization, body.account, clock)

    return routes
