"""Computes the SLA results (downtime, verdicts, credits) that are compared before and after a late fact.

It runs the projection's own functions on a rebuilt subscription or ticket. Each field of each event that they
emit is a result, unless `_NO_RESULTS` names it. So a new kind of promise needs no edit to this module.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from typing import NamedTuple

from msgspec import UNSET, Struct
from msgspec.structs import asdict

from garant.client.status.late_facts import FieldChange, FieldValue
from garant.events import CreditGranted, EmittedEvent
from garant.time import parse_instant
from services.sla.projections.engine.credits import update_credits
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    SubscriptionView,
    availability_between,
    month_bounds,
)
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import ends_period, has_window
from services.sla.projections.measures.subscriptions import (
    ClosedMonth,
    MonthFigures,
    QuotaYear,
    SubscriptionHistory,
)
from services.sla.projections.promises.deadlines import TicketHistory
from services.sla.projections.promises.quota import update_quota
from services.sla.projections.promises.uptime import closes_at
from services.sla.projections.promises.worst_target import target_views
from shared import calendar
from shared.terms.credit_periods import read_period
from shared.terms.versions import TermsVersions

NO_FIGURES = MonthFigures(0, 0, 0, 0, None, None, "")
_NO_RESULTS = {
    # These say what an event is about, and which revision it is.
    *("account", "subscription", "ticket", "month", "year_starts_on", "credit", "cause", "period"),
    *("currency", "revision", "amount", "journal", "terms"),
    # These are only inputs to a result. If no result changes, nobody has gained or lost.
    *("window_ms", "excluded_ms", "unmeasured_ms", "uptime_percent", "quarter", "year", "calculation"),
    *("percent", "severity", "deadline", "due_at", "at_risk_at", "at", "late_by_ms"),
    # `Outcome` has a field for each of these.
    *("down_ms", "met", "total"),
}
_ABSENT = (("within_days", UNSET), ("runs_from", "period"), ("claim_until", ""))
"""The (field, value) pairs which mean that a claim does not use that field."""

Fields = frozenset[tuple[str, str, FieldValue]]
"""The values of emitted events that a late fact can change, each as (credit id or "", field name, value)."""


class Outcome(NamedTuple):
    """The results of a month or a ticket that a late fact can change."""

    is_missed: bool = False
    down_ms: int = 0
    counted_ms: int = 0
    """A closed month's downtime, after applying the terms' `min_outage_minutes` and `step_minutes`."""
    credits: frozenset[tuple[str, int]] = frozenset()
    """The credits, as (id, total) pairs."""
    is_resolution_missed: bool = False
    fields: Fields = frozenset()
    """The other compared values, such as a right to terminate, or whether a credit needs a claim."""


def find_changes(old: Outcome, new: Outcome) -> tuple[FieldChange, ...]:
    """Returns the differences between `old.fields` and `new.fields`. The fields of a credit that is in only
    one of the two outcomes are left out."""
    before, after = ({(credit, name): value for credit, name, value in one.fields} for one in (old, new))
    lasting = {"", *dict(old.credits).keys() & dict(new.credits).keys()}
    return tuple(
        FieldChange(name, before.get((credit, name)), after.get((credit, name)), credit or None)
        for credit, name in sorted({one[:2] for one in old.fields ^ new.fields})
        if credit in lasting
    )


def _last_fields(structs: Iterable[Struct], credit: str = "") -> Fields:
    """Merges the comparable fields of `structs`. The last value wins, and False and None are dropped."""
    last = {name: value for one in structs for name, value in _flatten(one)}
    return frozenset(
        (credit, name, value) for name, value in last.items() if value is not None and value is not False
    )


def _flatten(struct: Struct, prefix: str = "") -> Iterator[tuple[str, FieldValue]]:
    for name, value in asdict(struct).items():
        if name in _NO_RESULTS or (name, value) in _ABSENT:
            continue
        if isinstance(value, Struct):
            yield prefix + name, True
            yield from _flatten(value, f"{prefix}{name}_")
        else:
            yield prefix + name, value if value is None or isinstance(value, int) else str(value)


def ticket_outcome(ticket: TicketHistory, emitted: Iterable[EmittedEvent]) -> Outcome:
    is_missed = ticket.missed if ticket.response_at is None else ticket.response_at > ticket.due_at
    is_unresolved = ticket.resolution is not None and ticket.resolution.missed
    uncovered = () if ticket.covered else [("", "uncovered", True)]
    return Outcome(
        is_missed, is_resolution_missed=is_unresolved, fields=_last_fields(emitted).union(uncovered)
    )


def quota_fields(
    subscription: SubscriptionHistory,
    years: Iterable[date],
    tickets: Mapping[str, TicketHistory],
    terms: TermsVersions,
    now: int,
) -> dict[date, Fields]:
    """Recomputes the support quota of each of `years` as of `now` (ms). Returns the `Fields` by each year's
    first month. Modifies `subscription`: resets these years, and recounts the work on `tickets`."""
    subscription.quota_years = {day: QuotaYear(-1, "") for day in years}
    subscription.worked_tickets = dict.fromkeys(subscription.quota_years, dict.fromkeys(tickets))
    emitted = update_quota(subscription, tickets, terms, date.min, now)
    return {
        calendar.month_of(day): _last_fields(one for one in emitted if one.year_starts_on == day)
        for day in subscription.quota_years
    }


def month_outcomes(view: SubscriptionView, now: int) -> dict[date, Outcome]:
    """Returns each month's outcome as of `now` (ms). Modifies the subscription by closing its months."""
    subscription = view.subscription
    down_ms, closed = _downtime_by_month(view, now)
    subscription.months = {month: ClosedMonth(0, NO_FIGURES) for month in closed}
    emitted = update_credits(view, view.window_start, now)
    # An event has a credit's restrictions within its calculation. The subscription keeps them by themselves.
    granted = {
        f"{subscription.subscription}/{key.cause}/{key.name}": one for key, one in granted_credits(view)
    }
    credits: dict[date, set[tuple[str, int]]] = {}
    fields: dict[date, Fields] = {}
    for event in emitted:
        if isinstance(event, CreditGranted):
            month, own = (
                _month_of(view, event.period),
                _last_fields([event, granted[event.credit]], event.credit),
            )
            credits.setdefault(month, set()).add((event.credit, event.total))
        else:
            month, own = date.fromisoformat(f"{event.month}-01"), _last_fields([event])
        fields[month] = own.union(fields.get(month, ()))
    outcomes = {}
    # a ticket's deadline can fall after the service's end
    for month, down in (dict.fromkeys(credits, 0) | down_ms).items():
        figures = subscription.months[month].figures if month in subscription.months else NO_FIGURES
        is_missed, earned = (figures.longer or figures).met is False, frozenset(credits.get(month, ()))
        judged_ms = max(_downtime_of_targets(view, month, now), default=down)
        outcomes[month] = Outcome(
            is_missed, judged_ms, figures.down_ms, earned, fields=fields.get(month, frozenset())
        )
    return outcomes


def _downtime_of_targets(view: SubscriptionView, month: date, now: int) -> Iterator[int]:
    """Under `uptime.targets: worst`, yields the downtime (ms) of each target that may be the month's worst.
    While the month is open, that is every target. Under other terms, yields nothing."""
    closed = view.subscription.months.get(month)
    for own in target_views(view, month).values():
        counted = closed and findings_since(own, own.window_start, now)[2].of_month(own, month)[0].down_ms
        if closed is None or counted == closed.figures.down_ms:
            yield _downtime_by_month(own, now)[0].get(month, 0)


def _downtime_by_month(view: SubscriptionView, now: int) -> tuple[dict[date, int], list[date]]:
    """Returns (the downtime in ms of each month up to `now`, the months that are closed)."""
    key = "downtime by month", view.coverage
    found: tuple[dict[date, int], list[date]] | None = view.cache.get(key)
    if found is not None:
        return found
    spans = availability_between(view, view.window_start, now)
    down = [(start, end) for start, end, state in spans if state in DOWN_STATES]
    month, down_ms, closed = calendar.month_of(view.subscription.starts_on), {}, []
    while (bounds := month_bounds(view, month))[0] < min(now, view.window_end):
        down_ms[month] = total_ms(clip(down, *bounds))
        if view.terms_of(month).terms.uptime and has_window(view, month) and closes_at(view, month) <= now:
            closed.append(month)
        month = calendar.next_month(month)
    view.cache[key] = down_ms, closed
    return down_ms, closed


def _month_of(view: SubscriptionView, period: str) -> date:
    """Returns the month to which a credit with this `period` belongs. For an outage or a response, `period`
    is an instant in that month. For an uptime period, the result is its `last_month_served`."""
    if (judged := read_period(period)) is None:
        return calendar.month_of(calendar.local_date(parse_instant(period), view.zone))
    return next((month for month in judged.months if ends_period(view, month)), judged.first)
