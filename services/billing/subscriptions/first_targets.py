"""Decides from which date a subscription's first targets apply.

Uptime is judged only over the time in which a subscription has targets. If its first target applied from two
days before a month's end, a short outage would break the promise of a month that met it.

This module reads no clock and no database.
"""

from __future__ import annotations

from datetime import date

from msgspec.structs import replace

from garant.errors import InvalidRequest
from garant.events import SubscriptionChanged
from services.billing.subscriptions.plans import uptime_promise
from services.billing.subscriptions.state import Subscription
from shared.calendar import month_of, next_month
from shared.terms.versions import TermsVersions


class TargetsDateNeeded(InvalidRequest):
    """A person must choose the date of a subscription's first targets. The dates to offer are `starts_on` and
    `month`, which is the first day of the subscription in the running month."""

    def __init__(self, starts_on: date, today: date) -> None:
        self.starts_on, self.month = starts_on, max(starts_on, month_of(today))
        super().__init__(
            f"these are the subscription's first targets, so choose their date: {starts_on} (its start) also "
            f"grants credits for past months, and {self.month} begins with the running month. A date within "
            "a month judges only the rest of that month, so a short outage can break the promise"
        )


def date_targets(
    subscription: Subscription, change: SubscriptionChanged, today: date, versions: TermsVersions
) -> date:
    """Returns the date from which `change` applies: the subscription's start if it gives the first targets,
    and otherwise its own date. Targets that come with a move to another deployment begin with that move.

    Raises TargetsDateNeeded if first targets from the start would change a month that is over, or would
    reach back before an earlier move or an explicit "no targets".
    """
    started, day = subscription.started, change.effective_on
    is_move = change.deployment and change.deployment != subscription.deployment_on(day)
    if not change.targets or is_move or day <= started.starts_on:
        return day
    earlier = [one for one in subscription.changes if one.effective_on <= day]
    with_targets = [one for one in earlier if isinstance(one.targets, tuple)]
    if not started.targets and [replace(one, effective_on=day) for one in with_targets] == [change]:
        return with_targets[0].effective_on  # a repeated request must lead to the same event
    if any(map(subscription.targets_on, (started.starts_on, *(one.effective_on for one in with_targets)))):
        return day
    has_moved = any(one.deployment and one.deployment != started.deployment for one in earlier)
    was_emptied = any(one.effective_on > started.starts_on for one in with_targets)
    if has_moved or was_emptied or _has_past_promise(subscription, today, versions):
        raise TargetsDateNeeded(started.starts_on, today)
    return started.starts_on


def _has_past_promise(subscription: Subscription, today: date, versions: TermsVersions) -> bool:
    """Whether uptime was promised to the subscription for any month before the month of `today`."""
    month = month_of(subscription.started.starts_on)
    while month < month_of(today):
        if uptime_promise(subscription, month, versions) is not None:
            return True
        month = next_month(month)
    return False
