"""The lines of a timeline, as the Timeline screen and the pages of customers and targets show them."""

import json
from collections.abc import Iterable
from typing import Any, NamedTuple

from garant.client import quote_path
from garant.client.status.events import EventPage, ListedEvent
from services.console.staff.request import RequestContext
from shared.figures.event_wording import word_event
from shared.figures.names import Names
from shared.pages.credits.explanation import address_of

LATEST: dict[str, Any] = {"newest_first": True, "limit": 8, "unless": (404, 503)}
"""The request for the few events that a customer's or a target's page shows."""


class TimelineLine(NamedTuple):
    """An event in words, the `link` to its credit, ticket or target, and its `record` as indented JSON."""

    event: ListedEvent
    subject: str
    text: str
    link: str
    record: str


def read_names(request: RequestContext, targets: Iterable[str]) -> Names:
    """The names that staff read. Those of `targets` are fetched in one call."""
    request.pickers["targets"].read_names(targets)
    people, severities = request.name_colleague, request.severity_words()
    return Names(request.locale.language, request.zone, request.name_target, people, severities)


def list_lines(request: RequestContext, page: EventPage | None) -> list[TimelineLine]:
    if not (events := page.events if page else []):
        return []
    names = read_names(request, {str(one.event["target"]) for one in events if "target" in one.event})
    return [
        TimelineLine(one, *word_event(one, names), _link(one), json.dumps(one, indent=2, ensure_ascii=False))
        for one in events
    ]


def _link(event: ListedEvent) -> str:
    if event.rejection is not None:
        return ""
    if event.kind == "result" and "credit" in event.event:
        return address_of(event.event["credit"])
    kind = next((one for one in ("ticket", "target") if isinstance(event.event.get(one), str)), None)
    return f"/{kind}s/{quote_path(event.event[kind])}" if kind else ""
