"""The results of trying a target from every location, as they arrive."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response
from msgspec import Struct

from garant.client.status.targets import GET_TRIAL
from garant.time import SECOND
from services.console.screens.targets.screen import SCREEN, Finding, describe_result
from services.console.staff.request import RequestContext, StaffRequest

_PATIENCE_MS = 30 * SECOND
"""A location that says nothing for so long has no agent."""


class Trial(Struct, frozen=True):
    """What was asked of which locations, and when (ms)."""

    trial: str
    began_at: int
    checks: tuple[str, ...]
    locations: tuple[str, ...]
    timeout_s: int = 0
    """The longest that a check was given."""


@SCREEN.get("/trials/{trial}")
def show(
    request: StaffRequest, trial: str, began: int, checks: str, locations: str, timeout: int = 0
) -> Response:
    """The part of the form that shows the results; it asks again until all are there."""
    asked = Trial(trial, began, tuple(checks.split(" ")), tuple(locations.split(" ")), timeout)
    return request.render("trial.html", **read_trial(request, asked))


def read_trial(request: RequestContext, trial: Trial) -> dict[str, Any]:
    """What the template `trial.html` shows: a row for each check, a column for each location."""
    answer = request.status.call(GET_TRIAL, trial.trial)
    found: dict[tuple[str, str], Finding] = {
        (one.check, one.location): describe_result(request.locale, one) for one in answer.results
    }
    is_complete = len(found) >= len(trial.checks) * len(trial.locations)
    is_over = request.now > trial.began_at + _PATIENCE_MS + trial.timeout_s * SECOND
    up = {key for key, one in found.items() if one.is_up}
    return {
        "trial": trial,
        "failed": sum(any((check, one) not in up for check in trial.checks) for one in trial.locations),
        "found": found,
        "waits": not is_complete and not is_over,
        "is_well": is_complete and all(one.tone == "up" for one in found.values()),
        "has_warnings": is_complete and len(up) == len(found),
        "is_complete": is_complete,
    }
