"""Reads the uptime and downtime figures that are printed beside a credit on invoices, credit notes and
statements, and sent to other billing systems.

A correction that does not change a credit's amount causes no new revision, so the figures in the last
revision may be outdated. The figures of the closed months are always current, and are used where possible.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import date, timedelta
from decimal import Decimal
from typing import Any

from msgspec import json
from sqlalchemy import Connection, select

from garant.terms import Tiers
from services.billing.credits.search import read_last_revisions
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.plans import uptime_promise
from services.billing.subscriptions.store import find_subscription
from services.billing.tables import closed_months, ledger_entries
from shared.calendar import local_date, month_of
from shared.terms.credit_periods import credit_day, period_dates, period_length
from shared.terms.rules import lowest_tier


def read_quoted_credits(
    connection: Connection, credits: Collection[str], zone: str
) -> dict[str, dict[str, Any]]:
    """Returns the last revision of each credit, with its uptime and downtime figures updated for printing.

    An uptime credit gets the current uptime of its period, unless that uptime would choose another tier than
    the one that was paid, as after a long outage that was entered late. The calculation then keeps its
    figures and gets `as_of`, the date on which the revision was booked.

    An outage credit cannot be updated, because no event has the outage's current length. If the outage's
    month is open, the credit gets `as_of`. If the month is closed, the length (`down_ms`) is kept only if it
    equals the month's total downtime.
    """
    records, c = read_last_revisions(connection, credits), closed_months.c
    for credit in records.values():
        calculation, period = credit["calculation"], credit["period"]
        if "down_ms" not in calculation and "uptime_percent" not in calculation:
            continue
        first = month_of(credit_day(period, zone) or date.min)
        dates, length = period_dates(period), period_length(period)
        is_judged = c.month == first
        if dates and length != "month":
            is_judged = c.month.between(first, dates[1] - timedelta(days=1)) & c[length].is_not(None)
        month = connection.execute(
            select(closed_months).where(c.subscription == credit["subscription"], is_judged)
        ).first()
        if month and dates:
            figures = month._mapping if length == "month" else json.decode(month._mapping[length])
            if (percent := figures["uptime_percent"]) == calculation.get("uptime_percent"):
                continue
            if percent and _chooses_other_tier(connection, credit, month.month, Decimal(percent)):
                calculation["as_of"] = _read_booking_date(connection, credit, zone)
            else:  # no event says how much of the current downtime is in long outages
                calculation |= {"uptime_percent": percent, "in_longer_cuts_ms": None}
        elif month and month.down_ms != calculation.get("down_ms"):
            calculation.pop("down_ms", None)
        elif not month and not dates:
            credit["as_of"] = _read_booking_date(connection, credit, zone)
    return records


def _chooses_other_tier(connection: Connection, credit: dict[str, Any], month: date, uptime: Decimal) -> bool:
    """Whether the credit was paid by a tier, and the terms of `month` give another rate for `uptime` (%)."""
    if (calculation := credit["calculation"]).get("rule") != "tiers":
        return False
    subscription = find_subscription(connection, credit["subscription"])
    promise = uptime_promise(subscription, month, accepted_terms(connection)) if subscription else None
    if promise is None or not isinstance(promise.credit, Tiers):
        return True
    tier = lowest_tier(promise.credit, 100_000, int((100 - uptime) * 1_000))  # an uptime has three decimals
    rate = "hours_of_fee" if "hours_of_fee" in calculation else "percent_of_fee"
    return tier is None or getattr(tier, rate) != Decimal(calculation[rate])


def _read_booking_date(connection: Connection, credit: dict[str, Any], zone: str) -> date:
    booked = select(ledger_entries.c.booked_at).filter_by(
        credit=credit["credit"], revision=credit["revision"]
    )
    return local_date(connection.execute(booked).scalar_one(), zone)
