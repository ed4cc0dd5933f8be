"""The route that lists the history of an account, a subscription, a target or a ticket."""

from itertools import islice
from typing import Annotated, get_args

from fastapi import APIRouter, Query
from pydantic import Field

from garant.client.status.events import EventPage, SubjectKind, name_cursor
from garant.errors import InvalidRequest
from services.audit.events.event_list import Selection, list_events
from services.audit.replay.replica import JournalReplica
from shared.web.api import AnyId, Text
from shared.web.paging import PAGED, CutPage, PageById

_TIMES = (
    "An instant, a local date or a month. An event is listed if it was recorded then, or is about that time"
)


class EventQuery(PageById):
    account: AnyId | None = None
    subscription: AnyId | None = None
    target: AnyId | None = None
    ticket: AnyId | None = None
    first: Text | None = Field(None, alias="from", description=f"Only events from then on. {_TIMES}")
    last: Text | None = Field(None, alias="to", description=f"Only events up to then. {_TIMES}")
    type: list[str] = Field([], description="A type or a part of its name, such as `credit`; may be repeated")
    after: str = Field("", pattern=r"^([0-9]{1,18}(/[0-9]{1,18}){2,3})?$", description="From the `Link`")
    newest_first: bool = False


def event_routes(replica: JournalReplica) -> APIRouter:
    """The route is for staff only, because events name their authors and reasons."""
    routes = APIRouter(tags=["events"])

    @routes.get("/events", responses=PAGED)
    def show_events(query: Annotated[EventQuery, Query()], cut: CutPage) -> EventPage:
        """The inputs and results that concern one account, subscription, target or ticket, in order."""
        named = [(kind, name) for kind in get_args(SubjectKind) if (name := getattr(query, kind)) is not None]
        if len(named) != 1:
            raise InvalidRequest("name exactly one account, subscription, target or ticket")
        selection = Selection(
            *named[0], query.first, query.last, tuple(query.type), query.after, query.newest_first
        )
        zone, found = list_events(replica, selection)
        return EventPage(zone=zone, events=[*cut([*islice(found, query.limit + 1)], query, name_cursor)])

    return routes
