"""The list of targets: those that are down first."""

from __future__ import annotations

from collections.abc import Iterator

from fastapi.responses import Response

from garant.client.status.targets import GET_PROBING, LIST_TARGETS
from services.console.screens.targets.dependents import read_dependents
from services.console.screens.targets.outage_summary import MAX_DOWN, summarize_outage
from services.console.screens.targets.screen import (
    SCREEN,
    STATES,
    address_of,
    grey_out_old,
    summarize_results,
)
from services.console.staff.paging import cut_page
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match

_SHOWN_MOST = 50


@SCREEN.get()
def show(request: StaffRequest, state: str = "", q: str = "", after: int = 0) -> Response:
    """Lists all targets, or only those in `state`."""
    state, q, after = state if state in STATES else "", q.strip()[:200], max(after, 0)
    listed = request.start(
        lambda: request.status.call(
            LIST_TARGETS, state=state or None, q=q or None, after=after, limit=_SHOWN_MOST + 1
        )
    )
    counts = request.start(lambda: request.status.call(GET_PROBING).states)() or {}
    down = request.start(
        lambda: request.status.call(LIST_TARGETS, state="down", limit=MAX_DOWN) if counts.get("down") else []
    )
    targets = listed() or []
    targets, more = cut_page(
        targets, _SHOWN_MOST, lambda _: {"state": state, "q": q, "after": after + _SHOWN_MOST}
    )
    return request.render(
        "list.html",
        targets=targets,
        outage=summarize_outage(request, down() or []),
        findings={
            one.target: [
                grey_out_old(request, each, one.interval_s)
                for each in summarize_results(request.locale, one.results)
            ]
            for one in targets
        },
        dependents=read_dependents(request, [one.target for one in targets]) if targets else {},
        views=[("", sum(counts.values())), *((one, counts.get(one, 0)) for one in STATES)],
        state=state,
        search=q,
        more=more,
        is_first_page=not after,
    )


@SCREEN.search
def find_target(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds targets by name, id or host."""
    for target in request.status.call(LIST_TARGETS, q=text, limit=8):
        yield Match(target.name, address_of(target.target), target.host or target.target)
