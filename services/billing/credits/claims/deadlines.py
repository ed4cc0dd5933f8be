"""Keeps a correction or an exclusion from shortening the claim deadline of an outage credit.

The SLA service derives that deadline from the outage's present end, and an outage whose start has moved earns
a credit with another id. Only the ledger knows which deadline the customer had before.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from datetime import date
from typing import Any

from sqlalchemy import Connection, select

from garant.events import Credit
from garant.events.codec import decode_ledger_record
from services.billing.credits.conditions import read_conditions
from services.billing.tables import credit_conditions, ledger_entries
from shared.terms.credit_periods import credit_day, period_dates

Deadlines = list[tuple[Credit, date]]
"""The booked revisions of a subscription's credits, each with its last day for a claim."""


def read_deadlines(connection: Connection, credits: Sequence[Credit]) -> defaultdict[str, Deadlines]:
    """The deadlines of each subscription that has an outage credit to be claimed among `credits`."""
    found, c, until = defaultdict[str, Deadlines](list), ledger_entries.c, credit_conditions.c.claim_until
    if ids := {one.subscription for one in credits if one.cause == "outage" and "claim" in one.calculation}:
        query = select(c.subscription, c.record, until).join_from(ledger_entries, credit_conditions)
        for id, record, day in connection.execute(query.where(c.subscription.in_(ids), until.is_not(None))):
            found[id].append((decode_ledger_record(record.encode()), day))
    return found


def keep_deadline(credit: Credit, booked: Deadlines, zone: str) -> dict[str, Any]:
    """Returns the conditions of a new revision, and adds the revision to `booked`. An outage credit gets the
    latest deadline of all revisions that it replaces, if that is later than its own."""
    conditions = read_conditions(credit)
    if until := conditions.get("claim_until"):
        earlier = (day for one, day in booked if credit.cause == "outage" and _replaces(credit, one, zone))
        conditions["claim_until"] = max([until, *earlier])
        booked.append((credit, conditions["claim_until"]))
    return conditions


def _replaces(outage: Credit, earlier: Credit, zone: str) -> bool:
    if (outage.terms, outage.calculation.get("plan")) != (earlier.terms, earlier.calculation.get("plan")):
        return False  # undoing a mistaken change of plan also undoes its deadline
    if dates := period_dates(earlier.period):  # an outage that has become long leaves its period's credit
        is_added = outage.amount == outage.total and outage.journal.offset > earlier.journal.offset
        return is_added and dates[0] <= (credit_day(outage.period, zone) or date.min) < dates[1]
    ends = (str(one.calculation.get("ends_at", "")) for one in (outage, earlier))
    return max(outage.period, earlier.period) < min(ends)
