"""What must hold at a stop: the oracle's figures, and what the story says that people have decided."""

from collections import Counter
from datetime import date
from decimal import Decimal
from typing import NamedTuple

from tests.system.oracle.clock import later, month_first
from tests.system.oracle.periods import LENGTHS, Period
from tests.system.year.installation import local_time, to_ms
from tests.system.year.story import CUSTOMERS, STARTS_AT

_FIRST_DAY = local_time(STARTS_AT).date()
_APPROVED = ("open", "deducted", "overpaid")


class Credit(NamedTuple):
    total: Decimal
    status: str


class Budget(NamedTuple):
    period: str
    allowed_ms: int
    used_ms: int
    is_missed: bool
    expected_credit: str


def _period_of(account, day):
    """The month, quarter or year in which the account's uptime on `day` is judged."""
    months = LENGTHS[CUSTOMERS[account].period]
    return Period(later(month_first(day), -((day.month - 1) % months)), months)


def first_day(month):
    return date.fromisoformat(f"{month}-01")


def measured_ms(figures):
    return figures["window_ms"] - figures["excluded_ms"] - figures["unmeasured_ms"]


class Expected:
    """Follows the story from stop to stop. A month is named by a pair such as ("moser", "2027-01")."""

    def __init__(self):
        self.credits = {}
        self.months = {}
        """The oracle's `MonthClosed` for each month that is closed."""
        self.changed_months = set()
        """The months that this stop has closed or revised, or whose review it has ended."""
        self.under_review = set()
        self.outdated = set()
        self.awaiting_usage = set()
        self.statements_sent = Counter()
        self.just_sent = set()
        """The months whose statement, or its correction, is emailed at this stop."""
        self.deductions = {account: {} for account in CUSTOMERS}
        """What each invoice deducts, by account and the first day of its billing period."""
        self.credit_notes = {}
        self.roll_forwards = {}
        """The figures of each month's roll-forward when it was first seen after the month's end."""

    def arrive_at(self, stop):
        """Takes over what the story says about `stop`."""
        for credit, text in stop.credits.items():
            total, status = text.split()
            self.credits[credit] = Credit(Decimal(total), status)
        self.credit_notes |= stop.credit_notes
        under_review, outdated, awaiting_usage = (
            {tuple(name.split("/")) for name in names}
            for names in (stop.under_review, stop.outdated, stop.awaiting_usage)
        )
        self.changed_months, self.just_sent = self.under_review - under_review, self.outdated - outdated
        self.just_sent -= {tuple(name.split("/")) for name in stop.valid_again}
        self.just_sent |= self.awaiting_usage
        self.under_review, self.outdated, self.awaiting_usage = under_review, outdated, awaiting_usage

    def calculate(self, installation):
        """Adds the oracle's figures, once the journal has everything that happened at the stop."""
        months = installation.oracle.results_at(to_ms(installation.now)).months
        self.changed_months |= {name for name in months if months[name] != self.months.get(name)}
        self.changed_months &= months.keys()
        self.just_sent |= {name for name in months.keys() - self.months if first_day(name[1]) >= _FIRST_DAY}
        self.just_sent -= self.awaiting_usage
        self.statements_sent.update(self.just_sent)
        self.months = months
        for account in CUSTOMERS:
            self._add_invoice(account, installation.now.date())

    def _add_invoice(self, account, today):
        """An invoice deducts all approved credit that earlier invoices have not deducted."""
        customer, deductions = CUSTOMERS[account], self.deductions[account]
        starts_on = customer.starts_on
        while starts_on < _FIRST_DAY or starts_on in deductions:
            starts_on = later(starts_on, LENGTHS[customer.period])
        if starts_on <= today and starts_on < customer.ends_on:
            credits = self.credits_of(account).values()
            approved = sum(credit.total for credit in credits if credit.status in _APPROVED)
            deductions[starts_on] = min(max(approved - sum(deductions.values()), 0), customer.price)

    def credits_of(self, account):
        return {name: credit for name, credit in self.credits.items() if name.startswith(f"{account}/")}

    def credits_for(self, cause):
        """All credits for "uptime", for a late "response" or for "goodwill"."""
        return {name: credit for name, credit in self.credits.items() if f"/{cause}/" in name}

    def goodwill_in(self, account, month):
        return self.credits.get(f"{account}/goodwill/{month}")

    def late_credit_in(self, account, month):
        return self.credits.get(f"{account}/response/{month}")

    def credit_for(self, account, month):
        """The uptime credit for the period that this month belongs to, or None."""
        return self.credits.get(f"{account}/uptime/{_period_of(account, first_day(month)).name}")


def forecast_budget(installation, account):
    """How the oracle closes the account's present period if nothing else happens."""
    period = _period_of(account, installation.now.date())
    figures, credit = installation.oracle.forecast(account, period)
    allowed_ms = measured_ms(figures) // 1_000  # every plan promises 99.9 %
    return Budget(period.name, allowed_ms, figures["down_ms"], not figures["met"], credit)
