"""Skips needless recomputations: a short outage in an open month changes no figure or credit yet."""

from __future__ import annotations

from garant.time import DAY
from services.sla.projections.measures.availability import (
    Availability,
    SubscriptionView,
    availability_outside_maintenance,
    known_until,
)
from services.sla.projections.promises.uptime import closed_until
from shared import calendar

_CALM = (Availability.UP, Availability.UNMEASURED)
"""The states that separate two outages: an outage never continues through time in one of these states."""
_DOWN = (Availability.DOWN, Availability.EXCLUDED_DOWN)


def changes_nothing(view: SubscriptionView, since: int) -> bool:
    """Whether recomputation can be skipped after the targets' timelines have changed from `since` (ms) on.

    True means that no month and no credit changes, for this subscription or any other in its `Cohort`. That
    holds if the targets were up or unmeasured at an instant shortly before `since`, no closed month or
    credited outage lies after that instant, and all downtime after it is too short for an outage credit.
    """
    end, uses = known_until(view) + 1, view.uses
    if uses.requests and end <= (closed_until(view) or 0) + 1 <= since:
        return True  # a request count in an open month, for targets not probed since the last close
    since = min(since, end)
    # Weekly maintenance windows can last for days, and no instant in them separates two outages.
    start = max(since - (7 * DAY if uses.windows else DAY), _concluded_until(view))
    if start >= since or _targets_changed_lately(view, since, end):
        return False
    first_day, down_ms = calendar.local_date(start, view.zone), 0
    names = view.subscription.targets.on(first_day)
    for begins, ends, state in reversed(availability_outside_maintenance(view, start, end, names)):
        if state in _DOWN:
            down_ms += ends - begins
        elif state in _CALM and begins < since:
            return all(
                terms.outage is None or down_ms <= terms.outage.longer_than_ms
                for version in view.terms.since(first_day)
                for terms in version.terms.of_all_plans()  # the members of a cohort differ in their plans
            )
    return False


def _concluded_until(view: SubscriptionView) -> int:
    """The instant (ms) from which a change cannot touch a closed month or a credited outage's start."""
    return max(closed_until(view) or 0, next(reversed(view.subscription.outage_credits), 0) + 1)


def _targets_changed_lately(view: SubscriptionView, since: int, end: int) -> bool:
    """Whether the subscription's list of targets changed between the start of the month before `since` and
    `end` (both ms).

    After such a change, no recomputation may be skipped. The change can end an outage, and if the
    observations are dated after the journal's time, the outage's credit is granted only on the next report
    about a target. Skipping that report would make a replay emit different events.
    """
    changes = view.subscription.targets.days[1:]
    if not changes:
        return False
    first = calendar.add_months(calendar.month_of(calendar.local_date(since, view.zone)), -1)
    return any(day >= first and calendar.day_start(day, view.zone) < end for day in changes)
