"""A customer's year, to be billed in each way that Garant knows.

It has a monthly subscription, a new price, outages, a correction of a credit that was deducted already, and a
cancellation with credit that is left.
"""

from __future__ import annotations

from datetime import date
from typing import Protocol

from garant.money import format_amount
from garant.time import parse_instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from tests.services.billing.kit.basics import Billing, credit

GRANTED = "27.93"
"""What all credits of the year are worth in the end."""

_CREDITS = {
    date(2024, 2, 13): credit("6.90", cause="outage", period="2024-02-10T08:00:00.000Z"),
    date(2024, 3, 10): credit(
        "-3.45",
        total="3.45",
        revision=2,
        cause="outage",
        period="2024-02-10T08:00:00.000Z",
    ),
    date(2024, 5, 2): credit("3.23", period="2024-04"),
    date(2024, 8, 20): credit("12.58", cause="outage", period="2024-08-17T08:00:00.000Z"),
    date(2024, 10, 1): credit("8.67", cause="outage", period="2024-09-26T08:00:00.000Z"),
}


class BillingSystem(Protocol):
    """Who issues the invoices."""

    def issue_invoice(self, day: date) -> None:
        """Issues the invoice for the month that begins on `day`."""

    def settle_rest(self) -> None:
        """Gives the customer what is left after the last invoice."""

    def deducted(self) -> int:
        """What the customer got by credits in all (hundredths), by the system's own documents."""


def bill_year(billing: Billing, system: BillingSystem) -> None:
    """Lives through the year, and checks that the customer got what was granted."""
    billing.start(price="100.00", term="month", starts_on="2024-01-01")
    for day in sorted({*_CREDITS, *(date(2024, month, 1) for month in range(1, 11))}):
        billing.clock.now = parse_instant(f"{day}T12:00:00.000Z")
        if day == date(2024, 6, 1):
            billing.change_price("2024-06-15", "130.00")
        if day == date(2024, 9, 1):
            billing.cancel("2024-10-01")
        if day in _CREDITS:
            assert billing.book(_CREDITS[day]) == "booked"
        if day.day == 1 and day.month < 10:
            system.issue_invoice(day)
    system.settle_rest()
    assert format_amount(system.deducted()) == GRANTED
    balances = compute_balances(billing.read(read_entries, "S-1"))
    assert sum(one.open for one in balances) == 0
