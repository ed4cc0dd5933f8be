"""The months, quarters and years for which uptime is promised: their terms and dates, and when they close."""

from calendar import monthrange
from dataclasses import dataclass
from datetime import date
from fractions import Fraction

from tests.system.oracle.clock import HOUR, dates, later, month_first, next_month
from tests.system.oracle.history import History, active, in_force, starts_on, terms_of
from tests.system.oracle.terms import Terms

LENGTHS = {"year": 12, "quarter": 3, "month": 1}  # in months, the longest first


@dataclass(frozen=True)
class Period:
    """A calendar month, quarter or year."""

    first: date
    months: int

    @property
    def kind(self) -> str:
        return next(kind for kind, months in LENGTHS.items() if months == self.months)

    @property
    def name(self) -> str:
        quarter = (self.first.month + 2) // 3
        return self.first.strftime({"year": "%Y", "quarter": f"%Y-Q{quarter}", "month": "%Y-%m"}[self.kind])

    @property
    def after(self) -> date:
        return later(self.first, self.months)

    def days(self) -> list[date]:
        return dates(self.first, self.after)


def period_named(name: str) -> Period:
    """The period `2027`, `2027-Q2` or `2027-04`."""
    year = int(name[:4])
    periods = (Period(date(year, 1 + n, 1), size) for size in LENGTHS.values() for n in range(0, 12, size))
    return next(period for period in periods if period.name == name)


def first_day(history: History, subscription: str, period: Period) -> date:
    """The period's first day in service."""
    return max(period.first, starts_on(history, subscription))


def days_in_service(history: History, subscription: str, period: Period) -> list[date]:
    return [day for day in period.days() if active(history, subscription, day)]


def months_in_service(history: History, subscription: str, period: Period) -> Fraction:
    """For how many calendar months of the period the subscription runs, and at least one."""
    days = days_in_service(history, subscription, period)
    return max(sum(Fraction(1, monthrange(day.year, day.month)[1]) for day in days), Fraction(1))


def days_with_targets(history: History, subscription: str, period: Period) -> list[date]:
    """The dates of the period's window."""
    days = days_in_service(history, subscription, period)
    return [day for day in days if in_force(history, subscription, "targets", day)]


def targets_in(history: History, subscription: str, period: Period) -> list[str]:
    """Every target that the subscription has on some day of the period, by name."""
    days = days_in_service(history, subscription, period)
    return sorted({target for day in days for target in in_force(history, subscription, "targets", day)})


def period_of(history: History, subscription: str, first: date) -> Period:
    """A month is judged in the longest period that the terms of that period's first day in service name."""
    for kind, months in LENGTHS.items():
        period = Period(later(first, -((first.month - 1) % months)), months)
        uptime = terms_of(history, subscription, first_day(history, subscription, period)).body["uptime"]
        if uptime is not None and uptime.get("period") == kind:
            return period
    return Period(first, 1)


def month_terms(history: History, subscription: str, first: date) -> Terms:
    """A month has the terms and the plan of the first day in service of its period."""
    period = period_of(history, subscription, first)
    return terms_of(history, subscription, first_day(history, subscription, period))


def months_due(history: History, subscription: str, until: int, closed: set[date]) -> list[tuple[int, date]]:
    """(due, month) of every month not yet closed that has a window and a promise, and is due by `until`."""
    due, first = [], month_first(starts_on(history, subscription))
    events = [history.starts[subscription], *history.changes.get(subscription, [])]
    if not any(event.get("targets") for event in events):
        return []
    while (end := history.day_start(next_month(first))) <= until:
        if first not in closed and (uptime := month_terms(history, subscription, first).body["uptime"]):
            at = end + uptime["close_after_hours"] * HOUR
            if at <= until and days_with_targets(history, subscription, Period(first, 1)):
                due.append((at, first))
        first = next_month(first)
    return due
