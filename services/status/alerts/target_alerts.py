"""Alerts about targets that go down or come back up. Changes noticed at the same time share one alert.

A target is flapping from its third outage within an hour. It then counts as down until it has settled, so
staff's latest alert is never more optimistic than the truth.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Literal

from msgspec.structs import replace

from garant.client.support.staff_alerts import (
    MAX_LISTED,
    AlertedTarget,
    Dependents,
    FailedCheck,
    TargetsChanged,
)
from services.audit.figures.measured_outages import AFTER_MAINTENANCE_MS, MeasuredOutage
from services.status.alerts.recent_outages import TargetOutages
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, TargetAlerted, bookmark_of
from services.status.page.subscribers.pacing import SETTLED_MS, down_sort, is_third_outage

FindDependents = Callable[[Collection[str]], Dependents | None]
_Change = tuple[AlertedTarget, TargetAlerted]


def find_target_alerts(
    targets: Sequence[TargetOutages], dependents: FindDependents, now: int, bookmarks: Bookmarks
) -> Iterator[Finding]:
    """Yields up to two findings: one for the targets that are back up, and one for those that are down."""
    every = (
        _find_change(one, bookmark_of(bookmarks, "target", one.target, TargetAlerted()), now)
        for one in targets
    )
    changes = sorted(filter(None, every), key=_unplanned_first)
    sort: Literal["target.up", "target.down"]
    for sort in ("target.up", "target.down"):
        if chosen := [each for each in changes if (each[1].down_at is None) == (sort == "target.up")]:
            reached = {("target", target.target): alerted for target, alerted in chosen}
            told_until = (bookmark_of(bookmarks, *key, TargetAlerted()).until for key in reached)
            pace = sort if sort == "target.up" else down_sort("target", told_until, now)
            yield Finding(reached, pace, partial(_describe, sort, [each[0] for each in chosen], dependents))


def _unplanned_first(change: _Change) -> tuple[bool, bool, int, str]:
    return change[0].maintenance_until is not None, change[0].is_flapping, change[0].down_at, change[0].target


def _describe(
    sort: Literal["target.up", "target.down"], targets: list[AlertedTarget], dependents: FindDependents
) -> TargetsChanged:
    affected = dependents({one.target for one in targets})
    return TargetsChanged(type=sort, count=len(targets), targets=targets[:MAX_LISTED], dependents=affected)


def _find_change(target: TargetOutages, alerted: TargetAlerted, now: int) -> _Change | None:
    """Compares the target's outages with the bookmark `alerted`, which records what staff were told.
    Returns the news and the next bookmark, or None if nothing is new or this instance lags behind."""
    new = [
        one
        for one in target.outages
        if (one.starts_at >= alerted.until if one.ends_at is None else one.ends_at > alerted.until)
    ]
    if not new:
        return None
    last = new[-1]
    is_flapping = alerted.is_flapping or is_third_outage([one.starts_at for one in target.outages])
    if last.ends_at is not None and not (is_flapping and now - last.ends_at < SETTLED_MS):
        shown = _summarize(target, new, now, up_at=last.ends_at, has_checks=alerted.down_at is None)
        if alerted.down_at is None:  # it ended before staff were told: "Down" still precedes "Back up"
            return shown, TargetAlerted(new[0].starts_at, last.starts_at)
        return (shown, TargetAlerted(last.ends_at)) if last.ends_at > alerted.down_at else None
    is_known = alerted.down_at is not None and (alerted.is_flapping or last.starts_at <= alerted.down_at)
    overran_at = target.overrun.ends_at if target.overrun else None
    if (
        is_known
        and overran_at in (None, alerted.overran_at)
        and not _has_outlasted(target, last, alerted, now)
    ):
        return None
    shown = _summarize(target, [last], now, up_at=None, has_checks=True)
    outlasts = is_known or overran_at is not None
    shown = shown.model_copy(update={"is_flapping": is_flapping, "outlasts_maintenance": outlasts})
    if is_known:
        return shown, replace(alerted, maintenance_until=None, overran_at=overran_at)
    return shown, TargetAlerted(
        new[0].starts_at, last.starts_at, is_flapping, shown.maintenance_until, overran_at
    )


def _has_outlasted(target: TargetOutages, outage: MeasuredOutage, alerted: TargetAlerted, now: int) -> bool:
    """Whether staff were told that maintenance covers the outage, but the outage has lasted longer."""
    if alerted.maintenance_until is None or outage.ends_at is not None or outage.maintenance == "within":
        return False
    return _maintenance_until(target, outage.starts_at, now - AFTER_MAINTENANCE_MS) is None


def _maintenance_until(target: TargetOutages, start: int, end: int) -> int | None:
    """The end of the maintenance that covers the whole time from `start` to `end`, or None."""
    return max(
        (until for since, until in target.maintenance if since <= start < until and end <= until),
        default=None,
    )


def _summarize(
    target: TargetOutages, outages: Sequence[MeasuredOutage], now: int, *, up_at: int | None, has_checks: bool
) -> AlertedTarget:
    failed = target.failed if has_checks else ()
    return AlertedTarget(
        target=target.target,
        name=target.name,
        down_at=outages[0].starts_at,
        up_at=up_at,
        outages=len(outages),
        down_ms=sum(one.down_ms for one in outages),
        gap_ms=sum(one.gap_ms for one in outages),
        overruns=target.overrun.maintenance if target.overrun else None,
        is_flapping=False,
        maintenance_until=_maintenance_until(target, outages[0].starts_at, up_at or now),
        outlasts_maintenance=False,
        failed_checks=[
            FailedCheck(check=one.check, location=one.location, error=one.error) for one in failed
        ],
    )
