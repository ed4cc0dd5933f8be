"""The months and quarters for which uptime is promised: their terms, their dates, and when they close."""

from dataclasses import dataclass
from datetime import date

from tests.oracle.clock import HOUR, dates, later, month_first, next_month, quarter_first
from tests.oracle.history import History, active, in_force, starts_on, terms_of
from tests.oracle.terms import Terms


@dataclass(frozen=True)
class Period:
    """A calendar month or quarter."""

    first: date
    months: int

    @property
    def name(self) -> str:
        is_month = self.months == 1
        return f"{self.first:%Y-%m}" if is_month else f"{self.first.year}-Q{(self.first.month + 2) // 3}"

    @property
    def after(self) -> date:
        return later(self.first, self.months)

    def days(self) -> list[date]:
        return dates(self.first, self.after)


def first_day(history: History, subscription: str, period: Period) -> date:
    """The period's first day in service."""
    return max(period.first, starts_on(history, subscription))


def days_in_service(history: History, subscription: str, period: Period) -> list[date]:
    return [day for day in period.days() if active(history, subscription, day)]


def days_with_targets(history: History, subscription: str, period: Period) -> list[date]:
    """The dates of the period's window."""
    days = days_in_service(history, subscription, period)
    return [day for day in days if in_force(history, subscription, "targets", day)]


def period_of(history: History, subscription: str, first: date) -> Period:
    """What a month is judged in: its quarter if the terms of that quarter's first day in service say so."""
    quarter = Period(quarter_first(first), 3)
    uptime = terms_of(history, subscription, first_day(history, subscription, quarter)).body["uptime"]
    return quarter if uptime is not None and uptime.get("period") == "quarter" else Period(first, 1)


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
