"""Applies a customer's claim to other credits for the same period, outage or tickets.

A customer asks about a period or an outage, not about a credit's id. A claim therefore also covers a credit
that is granted later, and a credit that replaces the claimed credit. A credit is replaced when a correction
moves the outage's start, when a change of plan turns monthly credits into a yearly credit, or when a
different ticket now completes a series of late responses.

A contact may claim a period that has no credit yet. Such a claim also covers the period's outage credits,
because the contact cannot know which kind of credit an ongoing outage will earn.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import date
from itertools import groupby
from typing import Any

from msgspec import json
from msgspec.structs import replace
from sqlalchemy import Connection, Row, select

from garant.client.author import CONTACT_PREFIX
from garant.events import CreditDecision
from garant.time import Instant, format_instant
from services.billing.credits.balances import CreditBalance
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.events import name_author, publish_all_approved, publish_approved
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import claim_holds, claims, ledger_entries
from shared.calendar import day_start
from shared.database import insert_all, insert_missing
from shared.terms.credit_periods import period_dates, split_credit_id


def apply_claims(
    connection: Connection, balances: Sequence[CreditBalance], now: Instant, review: bool = False
) -> list[CreditBalance]:
    """Marks each unclaimed credit in `balances` as claimed if a recorded claim covers it, and returns the new
    balances of the marked credits. With `review`, each of them is held until staff approve its claim.

    If `balances` has a credit several times, its last balance is used. The caller must hold the locks of the
    subscriptions.
    """
    waiting = [one for one in {one.credit: one for one in balances}.values() if one.is_unclaimed]
    if not waiting:
        return []
    recorded = defaultdict[str, list[Row[Any]]](list)
    of_waiting = claims.c.subscription.in_({one.subscription for one in waiting})
    for claim in connection.execute(select(claims).where(of_waiting).order_by(claims.c.sequence)):
        recorded[claim.subscription].append(claim)
    outages = {one.subscription for one in waiting if one.cause == "outage"} & recorded.keys()
    ends = _read_outage_ends(connection, outages) if outages else {}
    zone = accepted_terms(connection).zone if outages else ""
    late = {one.subscription for one in waiting if one.cause == "response"} & recorded.keys()
    series = _read_series(connection, late) if late else {}
    claimed, rows = [], []
    for balance in waiting:
        its = recorded[balance.subscription]
        if counting := [one for one in its if _counts_for(one, balance, ends, series, zone)]:
            first, new = counting[0], replace(balance, claimed=True)
            claimed.append(hold_claim(connection, new, first.author, first.asked_on, now) if review else new)
            rows.append(_accept(first, balance.credit, now))
    insert_all(connection, claims, rows)
    return claimed


def publish_claimed(connection: Connection, balances: Sequence[CreditBalance], now: Instant) -> None:
    """Publishes that newly claimed credits are approved. Each event's author is the author of the claim."""
    if not balances:
        return
    c = claims.c
    accepted = select(c.credit, c.author).where(c.accepted, c.credit.in_([one.credit for one in balances]))
    accepted = accepted.where(c.subscription.in_({one.subscription for one in balances}))
    authors = dict(connection.execute(accepted).all())
    for author, theirs in groupby(balances, lambda one: authors[one.credit]):
        publish_all_approved(connection, list(theirs), lambda: now, author=author)


def hold_claim(
    connection: Connection, balance: CreditBalance, author: str, asked_on: date, now: Instant
) -> CreditBalance:
    """Holds a claimed credit until staff approve the claim, and returns the new balance. The claim is
    published, so that a restore can recover it."""
    hold_revision(connection, balance.credit, max(balance.revisions))
    held = replace(balance, has_claim_hold=True, review=balance.review or "claim")
    author = name_author(author) or ""  # events are never erased, so they quote nothing from the claim
    asked_at = day_start(asked_on, accepted_terms(connection).zone)
    decision = CreditDecision("claim", held.granted, "awaits approval", author, Instant(asked_at))
    publish_approved(connection, held, lambda: now, decision)
    queue_credits(connection, (), [held], lambda: now)
    return held


def hold_revision(connection: Connection, credit: str, revision: int) -> None:
    entry = connection.scalar(select(ledger_entries.c.sequence).filter_by(credit=credit, revision=revision))
    insert_missing(connection, claim_holds, [{"entry": entry}])


def _counts_for(
    claim: Row[Any],
    balance: CreditBalance,
    outage_ends: Mapping[str, str],
    series: Mapping[str, set[str]],
    zone: str,
) -> bool:
    _, cause, period = split_credit_id(claim.credit)
    if "response" in (cause, balance.cause):
        return bool(series.get(claim.made_for or claim.credit, set()) & series.get(balance.credit, set()))
    if balance.cause == "outage":
        # Formatted instants sort chronologically, so they can be compared as text.
        if (dates := period_dates(period)) and not claim.accepted and claim.author.startswith(CONTACT_PREFIX):
            start, end = (format_instant(day_start(day, zone)) for day in dates)
            overlaps = max(start, balance.period) < min(end, outage_ends.get(balance.credit, ""))
            return overlaps and not balance.is_late(claim.asked_on)
        ends = outage_ends.get(claim.credit, ""), outage_ends.get(balance.credit, "")
        return max(period, balance.period) < min(ends)
    asked_for, granted_for = period_dates(period), period_dates(balance.period)
    if asked_for is None or granted_for is None or claim.asked_on < granted_for[0]:
        return False
    is_accepted = claim.accepted or claim.reason is not None or not balance.is_late(claim.asked_on)
    return is_accepted and asked_for[0] < granted_for[1] and granted_for[0] < asked_for[1]


def _read_outage_ends(connection: Connection, subscriptions: Collection[str]) -> dict[str, str]:
    """Returns when the outage of each outage credit ended, by credit id. If the revisions of a credit name
    different ends, the latest end is used."""
    ends = dict[str, str]()
    for credit, calculation in _read_calculations(connection, subscriptions, "outage"):
        ends[credit] = max(ends.get(credit, ""), str(calculation.get("ends_at", "")))
    return ends


def _read_series(connection: Connection, subscriptions: Collection[str]) -> dict[str, set[str]]:
    """Returns the late tickets behind each credit for repeated late responses, by credit id. The tickets of
    all of the credit's revisions are included."""
    series = defaultdict[str, set[str]](set)
    for credit, calculation in _read_calculations(connection, subscriptions, "response"):
        series[credit].update(calculation.get("after", {}).get("tickets", ()))
    return series


def _read_calculations(
    connection: Connection, subscriptions: Collection[str], cause: str
) -> Iterator[tuple[str, dict[str, Any]]]:
    c = ledger_entries.c
    of_cause = c.subscription.in_(subscriptions), c.cause == cause, c.kind == "credit"
    for credit, record in connection.execute(select(c.credit, c.record).where(*of_cause)):
        yield credit, json.decode(record)["calculation"]


def _accept(claim: Row[Any], credit: str, now: Instant) -> dict[str, Any]:
    same = ("subscription", "asked_on", "reference", "reason", "author")
    accepted = {"credit": credit, "accepted": True, "made_for": claim.made_for or claim.credit}
    return {name: getattr(claim, name) for name in same} | accepted | {"recorded_at": now}
