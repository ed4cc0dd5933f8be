"""Defines the Targets screen and the helpers for its pages. The package's other modules add the pages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from garant.client import quote_path
from garant.client.status.targets import LocationResponse, ResultResponse
from garant.events.probe import PRESUMED_UP
from garant.time import MINUTE, SECOND, parse_instant
from services.console.screens.targets.reasons import explain_reason
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.locales.locale import Locale
from shared.locations.monitors import NEVER_CALLED, NO_OUTAGE_REPORTED

SCREEN = Screen("targets", position=3, shortcut="s")

STATES = ("down", "unmeasured", "up", "silent")
_PRESENT_MS = 10 * MINUTE


class Finding(Struct, frozen=True):
    """A location's latest result, ready for display. `text` is the round-trip time or the failure, and `tone`
    its colour. `reason` is the agent's raw text, `label` its short form, and `advice` says what to do."""

    location: str
    text: str
    tone: str
    at: str
    is_up: bool = False
    reason: str = ""
    label: str = ""
    advice: str = ""


def summarize_results(locale: Locale, results: Iterable[ResultResponse]) -> Iterator[Finding]:
    """Yields one finding for each location, from the result of its worst check."""
    by_location: dict[str, list[ResultResponse]] = {}
    for result in results:
        by_location.setdefault(result.location, []).append(result)
    for found in by_location.values():
        yield describe_result(locale, min(found, key=_badness))


def _badness(result: ResultResponse) -> tuple[int, bool, float]:
    """A sort key that puts the worst result first: down, then unknown, then with a warning, then slowest."""
    rank = ("down", "unknown", "up").index(result.outcome)
    return rank, not result.warning, -(result.rtt_ms or 0)


def describe_result(locale: Locale, result: ResultResponse) -> Finding:
    outcome, rtt = result.outcome, result.rtt_ms
    reason = result.warning or result.error or ("" if outcome == "up" else "?")
    label, advice = explain_reason(locale, reason) if reason else ("", "")
    text, tone = label, "down" if outcome == "down" else "warn" if reason else "up"
    is_presumed = reason.startswith(PRESUMED_UP)
    if is_presumed or reason in (NEVER_CALLED, NO_OUTAGE_REPORTED):  # no vote, but nothing is wrong
        tone = "grey"
    if outcome == "up":
        text = locale.text("state_up")  # a monitor's vote has no round trip
        if rtt is not None:
            text = locale.text("round_trip", ms=f"{rtt:g}" if rtt >= 1 else "< 1")
        text += f", {label}" if label else ""
    if advice and outcome != "down" and not is_presumed:
        advice += " " + locale.text(f"counts_{outcome}")
    return Finding(result.location, text, tone, result.at, outcome == "up", reason, label, advice)


def grey_out_old(request: RequestContext, finding: Finding, interval_s: int | None) -> Finding:
    """Replaces a stale finding with a grey "no result since", so that a dead agent does not look current."""
    at = parse_instant(finding.at)
    if interval_s is None or request.now - at <= 2 * (interval_s * SECOND + MINUTE):
        return finding
    text = request.locale.text("no_result_since", time=request.locale.recent(at, request.now, request.zone))
    return Finding(finding.location, text, "grey", finding.at)


def list_present(locations: Iterable[LocationResponse], now: int) -> list[str]:
    """The names of the `locations` that have reported within the last ten minutes."""
    return [one.location for one in locations if parse_instant(one.reported_at) > now - _PRESENT_MS]


def address_of(target: str) -> str:
    return f"/targets/{quote_path(target)}"
