"""A subscription's state as derived from its events: its price on a date, its billing periods and its end.

This module reads no clock and no database.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import date

from msgspec import UNSET, Struct
from msgspec.structs import replace

from garant.choices import TERM_MONTHS
from garant.errors import InvalidRequest
from garant.events import Deployment, SubscriptionChanged, SubscriptionEvent, SubscriptionStarted
from garant.money import Amount
from shared.calendar import next_month, term_start
from shared.terms.plans import ByDate, change_plan, start_plans
from shared.terms.successors import Service, successor_days, takes_over

Term = tuple[date, date]
"""A billing period: its first date, and the first date after it."""


class Subscription(Struct, frozen=True):
    """A subscription. `changes` are in the order in which they were recorded; `ends_on` is exclusive."""

    started: SubscriptionStarted
    changes: tuple[SubscriptionChanged, ...] = ()
    ends_on: date | None = None
    successor: str | None = None
    """The subscription that continues this one from `ends_on`, because staff changed the billing period."""
    had_successor: bool = False

    @property
    def id(self) -> str:
        return self.started.subscription

    @property
    def payer(self) -> tuple[str, str]:
        """The account that gets the invoices, and their currency."""
        return self.started.account, self.started.currency

    @property
    def term_months(self) -> int:
        return TERM_MONTHS[self.started.term]

    @property
    def may_be_repriced(self) -> bool:
        """Whether a billing period may cost more or less than its invoice charged."""
        return bool(self.changes) or self.had_successor

    @property
    def never_runs(self) -> bool:
        return self.ends_on == self.started.starts_on

    def is_continued_by(self, other: Subscription) -> bool:
        """Whether `other` was started by changing this subscription's billing period, and that still holds.
        Its invoices then settle what is open on this subscription."""
        are_linked = (self.successor, other.started.predecessor) == (other.id, self.id)
        return are_linked and (self.ends_on, self.payer) == (other.started.starts_on, other.payer)

    def price_on(self, day: date) -> Amount:
        """The price of a billing period on `day`, in hundredths. If two changes have the same date, the one
        that was recorded later counts."""
        price = self.started.price
        for change in self._changes_by(day):
            price = change.price if isinstance(change.price, Amount) else price
        return price

    def deployment_on(self, day: date) -> Deployment:
        """The deployment on `day`: cloud or on-premises."""
        deployment = self.started.deployment
        for change in self._changes_by(day):
            deployment = change.deployment or deployment
        return deployment

    def targets_on(self, day: date) -> tuple[str, ...]:
        """The targets on `day`, whose uptime is promised to the customer."""
        targets = self.started.targets
        for change in self._changes_by(day):
            targets = change.targets if isinstance(change.targets, tuple) else targets
        return targets

    def plan_on(self, day: date) -> str | None:
        """The plan on `day`, even if the terms lack it. None means the base terms."""
        plans = start_plans(self.started)
        for change in self.changes:
            plans = change_plan(plans, self.started.starts_on, change)
        return None if plans is None else plans.on(day)

    @property
    def plan_days(self) -> list[date]:
        """The dates on which a change sets the plan."""
        return [change.effective_on for change in self.changes if change.plan is not UNSET]

    @property
    def has_plans(self) -> bool:
        return self.started.plan is not None or bool(self.plan_days)

    def _changes_by(self, day: date) -> list[SubscriptionChanged]:
        """The changes that have taken effect by `day`, in the order in which they did."""
        in_effect = [change for change in self.changes if change.effective_on <= day]
        return sorted(in_effect, key=lambda change: change.effective_on)

    def runs_on(self, day: date) -> bool:
        return self.started.starts_on <= day and (self.ends_on is None or day < self.ends_on)

    def runs_in(self, month: date) -> bool:
        """Whether the subscription runs on any day of the month that begins on `month`."""
        first = max(month, self.started.starts_on)
        return first < next_month(month) and self.runs_on(first)

    @property
    def successor_days(self) -> tuple[date, ...]:
        """The dates on which a successor subscription may start."""
        return successor_days(self.started.starts_on, self.ends_on)

    def is_successor(self, other: Subscription) -> bool:
        """Whether `other` replaces this subscription, so that the customer is not leaving."""
        is_sibling = other.id != self.id and other.started.account == self.started.account
        return is_sibling and takes_over(self._service(), other._service())

    def _service(self) -> Service:
        days = sorted({self.started.starts_on, *(change.effective_on for change in self.changes)})
        return Service(self.started.starts_on, self.ends_on, ByDate(days, [*map(self.targets_on, days)]))

    def terms(self) -> Iterator[Term]:
        """Yields the billing periods, oldest first. They never stop if the subscription has no end date.

        Periods are counted from `starts_on`: after a start on 31 January, the next monthly periods begin on
        28 February and 31 March.
        """
        index = 0
        start = self.started.starts_on
        while self.runs_on(start):
            index += 1
            end = term_start(self.started.starts_on, self.term_months, index)
            yield start, end
            start = end


def apply_event(subscription: Subscription | None, event: SubscriptionEvent) -> Subscription:
    """Returns the subscription after `event`. Pass None for a subscription that has not started. Raises
    InvalidRequest if the event is invalid or contradicts the subscription."""
    match event:
        case SubscriptionStarted():
            if subscription is not None:
                raise InvalidRequest(
                    f"{event.subscription} has started already; change it, or use another id"
                )
            if event.price < 0:
                raise InvalidRequest("a price cannot be negative")
            return Subscription(event)
        case _ if subscription is None:
            raise InvalidRequest(f"{event.subscription} was never started; start it first")
        case _ if event.account != subscription.started.account:
            raise InvalidRequest(f"{event.subscription} does not belong to {event.account}")
        case SubscriptionChanged():
            _check_change(subscription, event)
            return replace(subscription, changes=(*subscription.changes, event))
        case _:
            if event.ends_on is not None and event.ends_on < subscription.started.starts_on:
                raise InvalidRequest(
                    f"a subscription cannot end before it starts, on {subscription.started.starts_on}; "
                    "give that date if it is never to run"
                )
            successor = event.ends_on and event.successor
            had_successor = subscription.had_successor or successor is not None
            return replace(
                subscription, ends_on=event.ends_on, successor=successor, had_successor=had_successor
            )


def _check_change(subscription: Subscription, change: SubscriptionChanged) -> None:
    values = (change.price, change.deployment, change.targets)
    if change.plan is UNSET and not any(isinstance(value, Amount | str | tuple) for value in values):
        raise InvalidRequest("nothing changes: give a price, a deployment, targets or a plan")
    if isinstance(change.price, Amount) and change.price < 0:
        raise InvalidRequest("a price cannot be negative")
    if change.effective_on < subscription.started.starts_on:
        raise InvalidRequest(
            f"a change cannot take effect before the start on {subscription.started.starts_on}"
        )


def fold_events(events: Iterable[SubscriptionEvent]) -> Subscription:
    """The subscription after its `events`. Raises InvalidRequest."""
    subscription: Subscription | None = None
    for event in events:
        subscription = apply_event(subscription, event)
    if subscription is None:
        raise InvalidRequest("no events, no subscription")
    return subscription
