"""Extends a credit's claim deadline beyond the date in its calculation, when the customer is owed more time.

The SLA service derives the deadline from the end of the period or outage. A correction or an exclusion must
not shorten the deadline, even if it moves an outage's start and so creates a credit with a new id. If such a
change first makes a credit claimable, the customer gets the full time to claim. For this case the SLA service
offers a renewed deadline. Billing decides, because only its ledger knows the earlier deadlines.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from typing import Any, NamedTuple

from sqlalchemy import Connection, select

from garant.events import Credit
from garant.events.codec import decode_ledger_record
from services.billing.credits.restrictions import read_restrictions
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import credit_restrictions, ledger_entries
from shared.calendar import local_date
from shared.kafka.cloudevents import CLAIM_UNTIL
from shared.terms.credit_periods import credit_day, period_dates


class BookedRevision(NamedTuple):
    """A revision in the ledger. `until` is its last day for a claim, if it has one."""

    credit: Credit
    until: date | None
    is_renewed: bool
    booked_on: date


Deadlines = list[BookedRevision]
"""The booked revisions of a subscription's credits."""


def read_renewal(headers: Mapping[str, str]) -> date | None:
    """Returns the renewed claim deadline in a credit record's headers, or None if there is no valid one."""
    try:
        return date.fromisoformat(headers.get(CLAIM_UNTIL, ""))
    except ValueError:
        return None


def read_deadlines(connection: Connection, credits: Sequence[Credit]) -> defaultdict[str, Deadlines]:
    """Returns the booked revisions by subscription, for the subscriptions whose `credits` need a claim."""
    found, c = defaultdict[str, Deadlines](list), ledger_entries.c
    if ids := {one.subscription for one in credits if "claim" in one.calculation}:
        zone = accepted_terms(connection).zone
        query = select(c.record, c.booked_at, *credit_restrictions.c["claim_until", "is_renewed"])
        query = query.outerjoin_from(ledger_entries, credit_restrictions)
        query = query.where(c.subscription.in_(ids), c.kind == "credit")
        for record, at, until, is_renewed in connection.execute(query):
            one = decode_ledger_record(record.encode())
            found[one.subscription].append(BookedRevision(one, until, bool(is_renewed), local_date(at, zone)))
    return found


def keep_deadline(
    credit: Credit, booked: Deadlines, zone: str, today: date = date.max, renewal: date | None = None
) -> dict[str, Any]:
    """Returns the restrictions of a revision that is booked `today`, and adds the revision to `booked`. The
    claim deadline is the latest of these dates:
    - The revision's own deadline, and any deadline that was renewed earlier.
    - For an outage credit, the deadlines of the revisions that covered the same downtime before.
    - `renewal`, if the customer has had no chance to claim the credit yet."""
    restrictions, is_renewed = read_restrictions(credit), False
    if until := restrictions.get("claim_until"):
        earlier = {one.credit.credit for one in booked if _is_same_credit(credit, one.credit)}
        own = [one for one in booked if one.credit.credit in earlier]
        renewed = [one.until for one in own if one.is_renewed and one.until]
        if renewal and not any(_had_chance(credit, one, own) for one in own):
            renewed.append(renewal)
        kept = (one.until for one in booked if one.until and _replaces(credit, one.credit, zone))
        restrictions["claim_until"], is_renewed = max([until, *kept, *renewed]), bool(renewed)
    booked.append(BookedRevision(credit, restrictions.get("claim_until"), is_renewed, today))
    return restrictions and restrictions | {"is_renewed": is_renewed}


def _had_chance(new: Credit, earlier: BookedRevision, booked: Deadlines) -> bool:
    """Whether the customer had the full time to claim the revision `earlier`: it had a deadline, and was not
    superseded until after that deadline. A revision that stems from the same journal entry as `new` does not
    count as superseding it."""
    following = earlier.credit.credit, earlier.credit.revision + 1
    return earlier.until is not None and not any(
        (one.credit.credit, one.credit.revision) == following
        and one.credit.journal.offset != new.journal.offset
        and one.booked_on <= earlier.until
        for one in booked
    )


def _is_same_credit(credit: Credit, earlier: Credit) -> bool:
    both_outages = credit.cause == earlier.cause == "outage"
    return credit.credit == earlier.credit or (both_outages and _overlap(credit, earlier))


def _replaces(outage: Credit, earlier: Credit, zone: str) -> bool:
    if outage.cause != "outage":
        return False
    if (outage.terms, outage.calculation.get("plan")) != (earlier.terms, earlier.calculation.get("plan")):
        return False  # undoing a mistaken change of plan also undoes its deadline
    if dates := period_dates(earlier.period):  # a long outage moves out of its period's uptime credit
        is_added = outage.amount == outage.total and outage.journal.offset > earlier.journal.offset
        return is_added and dates[0] <= (credit_day(outage.period, zone) or date.min) < dates[1]
    return _overlap(outage, earlier)


def _overlap(outage: Credit, other: Credit) -> bool:
    ends = (str(one.calculation.get("ends_at", "")) for one in (outage, other))
    return max(outage.period, other.period) < min(ends)
