"""The uptime and downtime that invoices, credit notes and other billing systems quote for a credit.

A correction that leaves a credit's amount alone causes no revision, so the figures in the last revision may
be outdated. Those of the closed months are not.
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
    """Like `read_last_revisions`, but with the present uptime of each credit's period.

    No event has the present length of an outage. Once its month is closed, the length is left out unless it
    is that month's downtime. Until then, `as_of` is the date on which the length was booked.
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
