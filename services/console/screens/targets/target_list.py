"""The list of targets: those that are down first."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from urllib.parse import urlencode

from fastapi.responses import Response

from services.console.screens.targets.screen import SCREEN, STATES, address_of, summarize_results
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match

_SHOWN_MOST = 50


@SCREEN.get()
def show(request: StaffRequest, state: str = "", q: str = "", after: int = 0) -> Response:
    """The targets in one state, or all."""
    state, q, after = state if state in STATES else "", q.strip()[:200], max(after, 0)
    found = request.call_all(
        {
            "targets": partial(
                request.status.get,
                "/targets",
                state=state or None,
                q=q or None,
                after=after,
                limit=_SHOWN_MOST + 1,
            ),
            "probing": partial(request.status.get, "/probing"),
        }
    )
    targets = found["targets"] or []
    more = ""
    if len(targets) > _SHOWN_MOST:
        targets = targets[:_SHOWN_MOST]
        more = urlencode({"state": state, "q": q, "after": after + _SHOWN_MOST})
    names = [target["target"] for target in targets]
    dependents = {}
    if names:
        answer = request.call_all({"billing": partial(request.billing.get, "/dependents", target=names)})
        dependents = {one["target"]: one for one in answer["billing"] or ()}
        request.customers.read_names(
            user["account"] for one in dependents.values() for user in one["subscriptions"]
        )
    counts = (found["probing"] or {}).get("states", {})
    return request.render(
        "list.html",
        targets=targets,
        findings={one["target"]: list(summarize_results(request.locale, one["results"])) for one in targets},
        dependents=dependents,
        views=[("", sum(counts.values())), *((one, counts.get(one, 0)) for one in STATES)],
        state=state,
        search=q,
        more=more,
        is_first_page=not after,
    )


@SCREEN.search
def find_target(request: RequestContext, text: str) -> Iterator[Match]:
    """Targets by name, id and host."""
    for target in request.status.get("/targets", q=text, limit=8):
        yield Match(target["name"], address_of(target["target"]), target["host"] or target["target"])
