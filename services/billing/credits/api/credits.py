"""The routes for the credits of all subscriptions, and for the links that explain them."""

from __future__ import annotations

from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from msgspec import json
from sqlalchemy import Connection, Engine, Row

from garant.choices import CreditStatus
from garant.client.billing.credits import BookedCreditResponse, CreditRecordResponse, LinkResponse
from garant.events.codec import decode_ledger_record
from services.billing.credits.balances import CreditBalance
from services.billing.credits.batch_lines import find_open_line
from services.billing.credits.claims.store import list_claims
from services.billing.credits.describe import credit_fields
from services.billing.credits.holds.mismatched import rest_on_mismatches
from services.billing.credits.holds.release import list_held_credits
from services.billing.credits.links import create_link, end_link, find_link, read_link
from services.billing.credits.quiet_period import QuietPeriod, find_quiet_periods
from services.billing.credits.search import (
    credit_subscription,
    find_credits,
    list_releases,
    list_statuses,
    read_credit,
    read_last_revisions,
)
from services.billing.credits.write_offs.owed import read_owed
from services.billing.customers.email_switches import find_switched_on
from services.billing.invoices.settlements import list_undoable
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.transfers.api import transfer_routes
from services.billing.transfers.store import read_problem, read_references
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import CreditQuery
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage

CreditPath = Annotated[AnyId, Path(description="The credit's id, like S-1/uptime/2026-11")]


def credit_routes(engine: Engine, clock: Clock, zone: str = "UTC", quiet_minutes: int = 0) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.get("/credits", responses=PAGED, response_model=list[BookedCreditResponse])
    def list_all(page: Annotated[CreditQuery, Query()], cut: CutPage) -> list[dict[str, Any]]:
        """Lists the credits of all subscriptions, the newest first. A late response's credit that was
        withdrawn before anybody acted on it is listed only if `search` is its whole id."""
        today = local_date(clock(), zone)
        with read_transaction(engine) as connection:
            credits = find_credits(
                connection, page.status, page.account, page.search, page.after, page.limit + 1, today
            )
            ids = {one.subscription for one in credits}
            references = read_references(connection, ids)
            quiet = find_quiet_periods(connection, ids, quiet_minutes, clock())
        shown = cut(credits, page, lambda one: one.number)
        return [_credit_fields(one, references, quiet, today) for one in shown]

    @routes.get("/credit-statuses")
    def statuses() -> list[CreditStatus]:
        """Lists the statuses by which credits can be filtered. "claimable" and "expired" are listed only if a
        credit has ever needed a claim, and "written-off" only if a credit was ever written off."""
        with read_transaction(engine) as connection:
            return list_statuses(connection)

    routes.include_router(transfer_routes(engine, clock))

    @routes.put("/credits/{credit:path}/link", response_model=LinkResponse)
    def link(credit: CreditPath) -> Row[Any]:
        """Creates a link to the page that explains the credit to the customer. If the credit has an active
        link already, that link is returned."""
        return create_link(engine, credit, clock)

    @routes.delete("/credits/{credit:path}/link", status_code=204)
    def unlink(credit: CreditPath) -> Response:
        """Revokes the link to the credit's explanation. A revoked link never works again."""
        end_link(engine, credit, clock)
        return Response(status_code=204)

    @routes.get("/credits/{credit:path}", response_model=CreditRecordResponse)
    def show(credit: CreditPath) -> dict[str, Any]:
        """Shows a credit: its ledger entries, who released it, and how it was calculated."""
        with read_transaction(engine) as connection:
            quiet = find_quiet_periods(connection, [credit_subscription(credit)], quiet_minutes, clock())
            return _record(connection, credit, quiet, local_date(clock(), zone))

    @routes.get("/credit-links/{number}", response_model=LinkResponse)
    def show_link(number: Annotated[int, Path(ge=1, lt=2**63)]) -> Row[Any]:
        """Shows which credit the link with this number explains. Responds with 404 if the link was
        revoked."""
        with read_transaction(engine) as connection:
            return read_link(connection, number)

    return routes


def _credit_fields(
    balance: CreditBalance, references: dict[str, str], quiet: dict[str, QuietPeriod], today: date
) -> dict[str, Any]:
    until = quiet[balance.subscription].ends_at if balance.subscription in quiet else None
    return credit_fields(balance, today) | {"reference": references.get(balance.credit), "quiet_until": until}


def _record(
    connection: Connection, credit: str, quiet: dict[str, QuietPeriod], today: date
) -> dict[str, Any]:
    balance, entries = read_credit(connection, credit)
    held = list_held_credits(connection, subscription=balance.subscription) if balance.held else []
    event = read_last_revisions(connection, [credit])[credit]
    last = decode_ledger_record(json.encode(event))
    (mismatch,) = rest_on_mismatches(connection, [last], accepted_terms(connection))
    return {
        **_credit_fields(balance, read_references(connection, [balance.subscription]), quiet, today),
        "owed": read_owed(connection, balance),
        "entries": entries,
        "undoable": list_undoable(entries),
        "emails_on": find_switched_on(connection, "credits") is not None,
        "releases": list_releases(connection, balance.subscription, credit),
        "claims": [one for one in list_claims(connection, balance.subscription) if one.credit == credit],
        "hold": next((one for one in held if one.credit == credit), None),
        "link": find_link(connection, credit),
        "batch": (line := find_open_line(connection, credit)) and line.batch,
        "transfer_problem": read_problem(connection, credit),
        "mismatch": None if isinstance(mismatch, bool) else mismatch._asdict(),
        "event": event,
    }
