"""The credits that would follow from events, before these are published: the SLA projection applies them to
a copy of the present history. Nothing is published or stored."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from garant.events import (
    CreditCause,
    CreditGranted,
    EmittedEvent,
    Event,
    EventRejected,
    JournalPosition,
    QuotaWarned,
)
from garant.events.codec import encode, encode_entry
from services.sla.audit.present_history import PresentHistories, open_histories
from services.sla.audit.recalculation import copy_credits
from services.sla.figures.period_figures import month_of_credit, period_figures, rights_to_terminate
from services.sla.figures.present_timelines import forecast_timeline
from services.sla.projections.engine import credits
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import month_name, period_of
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import Timeline
from services.sla.projections.promises.uptime import next_close
from services.sla.runtime.renewed_deadlines import apply_entry, renew_at_close
from shared import calendar
from shared.figures.gaps import read_basis
from shared.settings import KafkaSettings
from shared.terms.credit_periods import is_credit_promised, period_dates, period_length
from shared.terms.rules import left_out_ms

ChangeKind = Literal["new", "changed", "withdrawn", "temporary", "expected"]
"""What becomes of a credit:

- temporary: one event raises it, and a later one takes that back.
- expected: its month is not closed yet. It is granted then, if the targets are up from now on.
"""


class CreditChange(Struct, frozen=True):
    """A credit's total `before` and `after` the events, and the `highest` between them (hundredths).

    `month` is like "2026-11"; of a longer period, its last. `is_due_to_gaps`: it would be smaller if the
    unmeasured time of its period had been up. `held`: billing would hold it, for that reason or for a daily
    limit. `has_ended`: its subscription has, so no invoice will deduct it. `needs_claim`: the customer has to
    ask for it, by the local date `claim_until` if there is one; `is_expired`: nobody has, and that date is
    over. `forfeits`: what is left of it at the subscription's end is written off. `payable`: how much becomes
    payable because these conditions change; below zero, how much waits for a claim again.
    """

    account: str
    subscription: str
    credit: str
    cause: CreditCause
    period: str
    month: str
    currency: str
    before: int
    after: int
    highest: int
    kind: ChangeKind
    uptime_percent: str | None = None
    is_due_to_gaps: bool = False
    held: bool = False
    has_ended: bool = False
    needs_claim: bool = False
    claim_until: str | None = None
    is_expired: bool = False
    forfeits: bool = False
    payable: int = 0
    is_promised: bool = True
    """False under built-in terms that never applied; billing holds such a credit."""
    limited_by: str | None = None
    """The "cap" or the "minimum", where `after` is less than the credit earns."""
    deducted: int = 0
    """How much of a credit that falls was already deducted or paid out."""

    @property
    def is_automatic(self) -> bool:
        """Whether the customer gets all of it without asking, also after the subscription's end."""
        return not (self.needs_claim or self.forfeits)

    @property
    def pays_more(self) -> bool:
        """Whether the customer gets more without asking, also after the subscription's end."""
        return self.is_promised and self.is_automatic and max(self.difference, self.payable) > 0

    @property
    def is_written_off(self) -> bool:
        return self.forfeits and self.has_ended

    @property
    def difference(self) -> int:
        return self.after - self.before

    @property
    def overpaid(self) -> int:
        """How much of the decrease the customer has already received. An excess that an earlier correction
        left does not count again."""
        return max(min(self.deducted, self.before) - self.after, 0)


class TerminationChange(Struct, frozen=True, order=True):
    """The period that ends with the closed `month` would give a right to terminate, or no longer."""

    account: str
    subscription: str
    month: str
    may_terminate: bool


class CurrencyTotal(Struct):
    """What the changes in one currency add up to (hundredths). `held` and `on_claim` are parts of
    `difference`; what is `expected` of open periods is not."""

    currency: str
    difference: int = 0
    held: int = 0
    expected: int = 0
    on_claim: int = 0
    payable: int = 0
    """What becomes payable of credits that had to be claimed, or were written off."""
    unclaimed_again: int = 0
    overpaid: int = 0
    """The part of the decreases that was already deducted or paid out."""


class CreditPreview(Struct, frozen=True):
    """`changes` are in the order of customers and months, `revisions` in that in which billing would get
    them. `rejected` says why events would be rejected. `unrecorded` events were published but not in the
    journal yet; they are taken into account. `knows_holds`: billing was asked what it would hold.
    `quota_warnings` are those that customers would be emailed, one for each subscription. `renewals` are
    the new last days for claims that billing would be offered, by the position of each revision."""

    changes: list[CreditChange] = []
    revisions: list[CreditGranted] = []
    rejected: list[str] = []
    unrecorded: int = 0
    knows_holds: bool = False
    quota_warnings: list[QuotaWarned] = []
    terminations: list[TerminationChange] = []
    renewals: dict[JournalPosition, date] = {}

    @property
    def credited(self) -> set[str]:
        """The subscriptions that would get more credit, which needs no claim. Forfeiting credit counts too,
        because billing refunds what an earlier invoice had room for."""
        return {change.subscription for change in self.changes if replace(change, forfeits=False).pays_more}

    @property
    def totals(self) -> list[CurrencyTotal]:
        """The sums by currency."""
        totals: dict[str, CurrencyTotal] = {}
        for change in self.changes:
            total = totals.setdefault(change.currency, CurrencyTotal(change.currency))
            if change.kind == "expected":
                total.expected += change.difference
            else:
                total.difference += change.difference
                total.held += max(change.difference, 0) if change.held else 0
                total.on_claim += max(change.difference, 0) if change.needs_claim else 0
                total.payable += max(change.payable, 0)
                total.unclaimed_again += max(-change.payable, 0)
                total.overpaid += change.overpaid
        return [totals[currency] for currency in sorted(totals)]

    @property
    def expects_quarter(self) -> bool:
        """Whether a change is expected of an open quarter or year."""
        return any(one.kind == "expected" and period_length(one.period) != "month" for one in self.changes)

    @property
    def due_to_gaps(self) -> list[CreditChange]:
        """The credits that rise only because so little of their month was measured."""
        return [change for change in self.changes if change.is_due_to_gaps and change.difference > 0]

    @property
    def refunded(self) -> list[CreditChange]:
        """The credits for which billing issues and emails a credit note."""
        return [change for change in self.changes if change.has_ended and change.pays_more]


def preview_credits(
    settings: KafkaSettings, events: Sequence[Event], now: int | None = None
) -> CreditPreview:
    """Returns what would follow if `events` were published in this order at `now` (ms). Raises an
    OperatorError where the journal cannot be read."""
    with open_histories(settings) as histories:
        return preview_on(histories, events, now or time.time_ns() // 1_000_000)


def preview_on(histories: PresentHistories, events: Sequence[Event], now: int) -> CreditPreview:
    """The same with histories that are open. Only the partitions that the events concern are read."""
    accounts = [getattr(event, "account", None) for event in events]
    homes = [None if account is None else histories.partition_of(account) for account in accounts]
    partitions = {home for home in homes if home is not None}
    partitions |= histories.partitions_depending_on(_named(events, "target"))
    if any(_concerns_all(event) for event in events):
        partitions = set(histories.partitions)
    parts, unrecorded = [], 0
    for partition in sorted(partitions):
        projection, waiting = histories.read(partition, now)
        own = [event for event, home in zip(events, homes, strict=True) if home in (None, partition)]
        parts.append(preview_partition(projection, own, now))
        unrecorded += waiting
    return CreditPreview(
        sorted((change for part in parts for change in part.changes), key=_by_customer),
        [revision for part in parts for revision in part.revisions],
        list(dict.fromkeys(reason for part in parts for reason in part.rejected)),
        unrecorded,
        quota_warnings=[warning for part in parts for warning in part.quota_warnings],
        terminations=sorted(one for part in parts for one in part.terminations),
        renewals={at: day for part in parts for at, day in part.renewals.items()},
    )


def preview_partition(projection: SlaProjection, events: Sequence[Event], now: int) -> CreditPreview:
    """Applies `events` to the projection of one partition, which is of no other use afterwards."""
    history = projection.history
    if not any(getattr(event, "batch", None) for event in events):
        projection.release_corrections()  # an import that is under way is not these events' doing
    expected_before, rights_before = _expected_credits(history, events, now), rights_to_terminate(history)
    emitted, renewals = list[EmittedEvent](), dict[JournalPosition, date]()
    for event in events:
        caused, renewed = apply_entry(projection, history.position + 1, encode_entry(now, encode(event)))
        emitted += [each for each, _ in caused]
        renewals |= renewed
    emitted += projection.release_corrections()  # they would follow once the wait for another batch is over
    revisions = [each for each in emitted if isinstance(each, CreditGranted)]
    by_credit: dict[str, list[CreditGranted]] = defaultdict(list)
    for revision in revisions:
        by_credit[revision.credit].append(revision)
    changes = [change for each in by_credit.values() if (change := _granted_change(history, each))]
    last_days = {each.credit: renewals[each.journal] for each in revisions if each.journal in renewals}
    changes = [_renew(change, last_days.get(change.credit)) for change in changes]
    expected_after = _expected_credits(history, events, now)
    for credit, change in (expected_before | expected_after).items():
        before = expected_before[credit].after if credit in expected_before else 0
        after = change.after if credit in expected_after else 0
        change = change if after else replace(change, limited_by=None)
        if before != after and change.is_promised:
            changes.append(replace(change, before=before, after=after, highest=max(before, after)))
    today = calendar.local_date(now, history.terms.zone)
    ended = {name for name, one in history.subscriptions.items() if (one.ends_on or date.max) <= today}
    changes = [
        replace(change, has_ended=change.subscription in ended, is_expired=_is_expired(change, today))
        for change in changes
    ]
    rejected = [each.reason for each in emitted if isinstance(each, EventRejected)]
    warnings = _emailed_warnings(history, emitted, now)
    rights = rights_to_terminate(history)
    terminations = sorted(TerminationChange(*one, one in rights) for one in rights ^ rights_before)
    changes.sort(key=_by_customer)
    return CreditPreview(
        changes, revisions, rejected, quota_warnings=warnings, terminations=terminations, renewals=renewals
    )


def _renew(change: CreditChange, until: date | None) -> CreditChange:
    return replace(change, claim_until=max(str(until), change.claim_until or "")) if until else change


def _is_expired(change: CreditChange, today: date) -> bool:
    """Only billing knows whether a credit that exists already was claimed."""
    return not change.before and date.fromisoformat(change.claim_until or "9999-12-31") < today


def _emailed_warnings(history: History, emitted: Iterable[EmittedEvent], now: int) -> list[QuotaWarned]:
    """Support tells only of the highest threshold that stays reached, in a year that is not over."""
    today, last = calendar.local_date(now, history.terms.zone), {}
    for event in emitted:
        if type(event) is QuotaWarned and history.terms.is_promised_on(event.year_starts_on):
            subscription, year = history.subscriptions[event.subscription], event.year_starts_on
            until = min(calendar.add_months(year, 12), subscription.ends_on or date.max)
            if today < until and event.percent in subscription.quota_years[year].warned_percents:
                last[event.subscription] = event
    return list(last.values())


def _granted_change(history: History, revisions: Sequence[CreditGranted]) -> CreditChange | None:
    """What the revisions of one credit amount to; None if it ends where it began, never rose, and keeps its
    conditions. A revision without an amount is one that changes these."""
    last = revisions[-1]
    before, highest = revisions[0].total - revisions[0].amount, max(each.total for each in revisions)
    kind: ChangeKind = "new" if not before else "changed" if last.total else "withdrawn"
    if before == last.total and not (before and any(each.amount == 0 for each in revisions)):
        if highest <= before:
            return None
        kind = "temporary"
    view = SubscriptionView(history.subscriptions[last.subscription], history.targets, history.terms)
    return _change(view, last, before, max(before, highest), kind)


def _change(
    view: SubscriptionView, credit: CreditGranted, before: int, highest: int, kind: ChangeKind
) -> CreditChange:
    ids = credit.account, credit.subscription, credit.credit
    month, percent, is_due_to_gaps = (
        month_of_credit(credit, view.zone, view.subscription.ends_on),
        None,
        False,
    )
    if (dates := period_dates(credit.period)) is not None:
        figures, uptime = period_figures(view, credit.period), view.terms_of(dates[0]).terms.uptime
        percent = figures.uptime_percent
        if (basis := read_basis(credit, view.terms_of(dates[0]).terms)) is not None:
            measurable_ms = figures.window_ms - left_out_ms(figures.excluded_ms, uptime)
            is_due_to_gaps = not basis.is_earned_by(figures.down_ms, measurable_ms)
    amounts = before, int(credit.total), int(highest)
    change = CreditChange(
        *ids, credit.cause, credit.period, month, credit.currency, *amounts, kind, percent, is_due_to_gaps
    )
    claim, forfeits = credit.calculation.get("claim"), credit.calculation.get("at_end") == "forfeited"
    return replace(
        change,
        needs_claim=claim is not None,
        claim_until=claim and claim["until"],
        forfeits=forfeits,
        limited_by=next((name for name in ("cap", "minimum") if name in credit.calculation), None),
        is_promised=is_credit_promised(view.terms, credit.period, view.subscription.starts_on),
    )


def _expected_credits(history: History, events: Sequence[Event], now: int) -> dict[str, CreditChange]:
    """The uptime credits that the open periods would end with if monitored targets were up from `now` on, for
    subscriptions that `events` concern."""
    targets, names = _named(events, "target"), _named(events, "subscription")
    concerns_all = any(_concerns_all(event) for event in events)
    today = calendar.local_date(now, history.terms.zone)
    timelines: dict[str, Timeline] = {}
    cache: dict[Any, Any] = {}
    expected = {}
    for name, subscription in history.subscriptions.items():
        own = all_targets(subscription)
        if not (concerns_all or name in names or own & targets):
            continue
        for target in own - timelines.keys():
            timelines[target] = forecast_timeline(history.targets.get(target) or Timeline(), now)
        view = SubscriptionView(copy_credits(subscription), timelines, history.terms, cache)
        while (closing := next_close(view)) is not None and period_of(view, closing[1])[0] <= today:
            periods = month_name(closing[1]), view.period(closing[1]).name
            for each in credits.on_due(view, closing[0]):
                if isinstance(each, CreditGranted) and each.period in periods:
                    until = renew_at_close(view, each, closing[0] - 1, closing[0])
                    expected[each.credit] = _renew(_change(view, each, 0, each.total, "expected"), until)
    return expected


def _named(events: Iterable[Event], field: str) -> set[str]:
    return {getattr(event, field) for event in events if hasattr(event, field)}


def _concerns_all(event: Event) -> bool:
    return not hasattr(event, "account") and not hasattr(event, "target")


def _by_customer(change: CreditChange) -> tuple[str, str, str]:
    return change.account, change.month, change.credit
