"""Reads the roll-forward of credits for a period."""

from datetime import date

from garant.client.billing.roll_forward import ROLL_FORWARD_FIGURES
from garant.money import format_amount
from garant.time import parse_instant
from services.billing.credits.roll_forward.rows import sum_rows
from services.billing.credits.roll_forward.store import read_rows
from tests.services.billing.kit.basics import RULES

JANUARY, FEBRUARY, MARCH = (
    (date(2026, month, 1), date(2026, month, days)) for month, days in ((1, 31), (2, 28), (3, 31))
)


def go_to(billing, day, time="12:00:00"):
    billing.clock.now = parse_instant(f"2026-{day}T{time}Z")


def figures(billing, days, currency="CHF", names=ROLL_FORWARD_FIGURES):
    """The figures that are not 0."""
    sums = sum_rows(billing.read(read_rows, *days, RULES.zone, billing.clock())).get(currency, {})
    return {name: format_amount(amount) for name, amount in sums.items() if amount and name in names}


def rows(billing, days, figure):
    found = billing.read(read_rows, *days, RULES.zone, billing.clock())
    return [(f"{one.day:%m-%d}", format_amount(one.amount)) for one in found if one.figure == figure]
