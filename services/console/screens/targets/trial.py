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
"""How long to wait for a location's results. A location that stays silent for longer has no agent."""


class Trial(Struct, frozen=True):
    """A test run of a target's checks: which checks were requested from which locations, and when (ms)."""

    trial: str
    began_at: int
    checks: tuple[str, ...]
    locations: tuple[str, ...]
    timeout_s: int = 0
    """The longest timeout among the trial's checks, in seconds."""


@SCREEN.get("/trials/{trial}")
def show(
    request: StaffRequest, trial: str, began: int, checks: str, locations: str, timeout: int = 0
) -> Response:
    """Renders the trial's results so far. The browser polls until all have arrived."""
    asked = Trial(trial, began, tuple(checks.split(" ")), tuple(locations.split(" ")), timeout)
    return request.render("trial.html", **read_trial(request, asked))


def read_trial(request: RequestContext, trial: Trial) -> dict[str, Any]:
    """Returns the values for `trial.html`, with a row for each check and a column for each location."""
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
