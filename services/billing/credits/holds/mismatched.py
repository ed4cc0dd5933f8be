"""Finds the credits that rest on a price, billing period or date that billing does not have."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import date, timedelta

from sqlalchemy import Connection, select

from garant.events import Credit
from garant.events.billing import GoodwillRevision
from services.billing.subscriptions.mismatches import Mismatch, find_mismatches, read_histories
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import ledger_entries
from shared.calendar import period_containing, term_of
from shared.terms.credit_periods import credit_day, period_length
from shared.terms.versions import TermsVersions

_Days = tuple[date, date]
"""A first day, and the day after the last."""
_DAY = timedelta(days=1)


def rest_on_mismatches(
    connection: Connection, credits: Sequence[Credit], terms: TermsVersions, now: int | None = None
) -> list[Mismatch | None]:
    """Returns for each revision the mismatch that it rests on, or None. A revision that the ledger lacks is
    being booked at `now` (ms).

    A mismatch that has been put right still counts for a revision that was calculated with the wrong value.
    Otherwise the wrong total would be approved just before the SLA service revises it.
    """
    if not (histories := read_histories(connection, {one.subscription for one in credits})):
        return [None] * len(credits)
    known, c = read_subscriptions(connection, list(histories)), ledger_entries.c
    booked = select(c.credit, c.revision, c.booked_at).where(c.subscription.in_(histories))
    booked_at = {(credit, revision): at for credit, revision, at in connection.execute(booked)}

    def find(credit: Credit) -> Mismatch | None:
        ours, day = known.get(credit.subscription), credit_day(credit.period, terms.zone)
        if ours is None or day is None or isinstance(credit, GoodwillRevision):
            return None
        period = period_containing(day, period_length(credit.period))
        priced = _priced_days(credit) or [(period.first, period.end)]
        at, published = booked_at.get((credit.credit, credit.revision), now), histories[ours.id]
        present = list(find_mismatches(ours, published))
        of_dates = (one for one in present if one.field != "price")
        earlier = find_mismatches(ours, [one for one in published if at is None or one.at <= at])
        return (
            _find_overlap(present, [*priced, *_capped_days(credit, day, ours, terms)])
            or _find_overlap(of_dates, [(period.first, period.end)])
            or _find_overlap(earlier, priced)
        )

    return list(map(find, credits))


def _find_overlap(mismatches: Iterable[Mismatch], spans: Sequence[_Days]) -> Mismatch | None:
    return next((one for one in mismatches for a, b in spans if one.since < b and a < one.until), None)


def _priced_days(credit: Credit) -> list[_Days]:
    """The days whose prices gave the credit's total, by its calculation. The list is empty for a share of the
    period's fee."""
    figures = credit.calculation.get("cap", credit.calculation)
    with suppress(LookupError, TypeError, ValueError):  # no schema checks a calculation
        if "days" in figures:
            days = [date.fromisoformat(str(line["date"])) for line in figures["days"]]
            return [(day, day + _DAY) for day in days]
        return [(date.fromisoformat(figures["from"]), date.fromisoformat(figures["until"]))]
    return []


def _capped_days(credit: Credit, day: date, ours: Subscription, terms: TermsVersions) -> list[_Days]:
    """The days whose prices can move a cap of the credit, which is dated `day`. The calculation does not name
    a cap that a wrong price has lifted out of the way."""
    plan, spans = credit.calculation.get("plan"), []
    for used in (one.for_plan(plan).terms for one in terms.accepted if one.version == credit.terms):
        period = period_containing(day, used.uptime.period if used.uptime else "month")
        reach = {
            "outage": (day - 30 * _DAY, day + _DAY),
            "period": (period.first, period.end),
            "term": term_of(day, ours.started.starts_on, ours.term_months),
            "12-months": (period.first - 366 * _DAY, period.end),
        }
        spans += [reach[cap.per] for cap in used.credits.caps]
    return spans
