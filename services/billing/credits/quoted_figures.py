"""Reads the uptime and downtime figures that are printed beside a credit on invoices and credit notes, and
sent to other billing systems.

A correction that does not change a credit's amount causes no new revision, so the figures in the last
revision may be outdated. The figures of the closed months are always current, and are used where possible.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import date, timedelta
from typing import Any

from msgspec import json
from sqlalchemy import Connection, select

from services.billing.credits.search import read_last_revisions
from services.billing.tables import closed_months, ledger_entries
from shared.calendar import local_date, month_of
from shared.terms.credit_periods import credit_day, period_dates, period_length


def read_quoted_credits(
    connection: Connection, credits: Collection[str], zone: str
) -> dict[str, dict[str, Any]]:
    """Returns the last revision of each credit, with its uptime and downtime figures updated for printing.

    An uptime credit gets the current uptime of its period. An outage credit cannot be updated, because no
    event has the outage's current length. If the outage's month is open, the credit gets `as_of`, the date on
    which the revision was booked. If the month is closed, the length (`down_ms`) is kept only if it equals
    the month's total downtime.
    """
    records, c, entry = read_last_revisions(connection, credits), closed_months.c, ledger_entries.c
    for name, credit in records.items():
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
            calculation["uptime_percent"] = figures["uptime_percent"]
        elif month and month.down_ms != calculation.get("down_ms"):
            calculation.pop("down_ms", None)
        elif not month and not dates:
            booked = select(entry.booked_at).where(entry.credit == name, entry.revision == credit["revision"])
            credit["as_of"] = local_date(connection.execute(booked).scalar_one(), zone)
    return records
