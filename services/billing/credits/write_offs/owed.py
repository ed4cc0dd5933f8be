"""Reads which credits a customer is owed although the terms forfeit them. A customer who leaves is owed as
much as an invoice could have deducted (see `add_owed`). A customer who moves on to a successor subscription
is owed everything.

The amounts follow from the ledger, the claims, the invoices and the account's subscriptions, so they are
neither stored nor restored.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from math import inf
from sys import maxsize

from sqlalchemy import Connection, func, select

from garant.money import Amount
from garant.time import parse_instant
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances, without_undone
from services.billing.credits.claims.store import list_claims
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import read_last_revisions
from services.billing.credits.write_offs.amounts import InvoiceRoom, add_owed
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import find_subscription, find_successor
from services.billing.subscriptions.usage.store import read_usage
from services.billing.tables import credit_transfers, invoice_lines, invoices, voids
from shared.calendar import day_start, local_date, month_of, next_month
from shared.terms.credit_periods import credit_day, period_dates

CHARGES = ("fee", "price-settlement")
"""The kinds of invoice lines from which credits are deducted."""


def read_owed(connection: Connection, balance: CreditBalance) -> Amount:
    """Returns the part of a credit that must not be forfeited, because it reached the customer late or the
    subscription has a successor."""
    if not balance.forfeits or (subscription := find_subscription(connection, balance.subscription)) is None:
        return Amount(0)
    balances = read_with_owed(connection, subscription, read_entries(connection, subscription.id))
    return next(other.owed for other in balances if other.credit == balance.credit)


def read_with_owed(
    connection: Connection,
    subscription: Subscription,
    entries: Sequence[LedgerEntry],
    drafted: dict[date, InvoiceRoom] | None = None,
    assumed_claims: Mapping[str, date] | None = None,
) -> list[CreditBalance]:
    """Returns the balances of the subscription's ledger `entries`, with `owed` filled in (see `add_owed`).

    `drafted` adds an invoice that is about to be issued, keyed by the first date of its billing period. For a
    preview, `assumed_claims` maps credit ids to the dates of claims that the customer has yet to make.
    """
    balances = compute_balances(entries)
    own = (balance for balance in balances if (balance.account, balance.currency) == subscription.payer)
    forfeiting = [balance for balance in own if balance.forfeits]
    if subscription.ends_on is None or not any(credit.open or credit.written_off for credit in forfeiting):
        return balances
    if find_successor(connection, subscription):  # nothing lapses, as if an invoice without limit followed
        due_at = {credit.credit: 0 for credit in forfeiting}
        return add_owed(balances, (), due_at, [InvoiceRoom(inf, maxsize)])
    zone = accepted_terms(connection).zone
    rooms = _read_rooms(connection, subscription, zone) | (drafted or {})
    usage = [  # another system invoices a month's usage once the month is over
        InvoiceRoom(day_start(next_month(month), zone), amount)
        for month, amount in read_usage(connection, subscription.id).items()
        if subscription.runs_in(month)
    ]
    due_at = dict(_read_due_times(connection, forfeiting, subscription.ends_on, zone, assumed_claims or {}))
    c = credit_transfers.c
    transfers = select(c.credit, func.coalesce(c.written, c.amount)).order_by(c.number)
    transfers = transfers.where(c.subscription == subscription.id, c.next_attempt_at.is_not(None))
    return add_owed(
        balances,
        without_undone(entries),
        due_at,
        [*rooms.values(), *usage],
        connection.execute(transfers).all(),
    )


def _read_rooms(connection: Connection, subscription: Subscription, zone: str) -> dict[date, InvoiceRoom]:
    """Returns how much credit each billing period's invoice could deduct, by the period's first date. A
    period without a Garant invoice (another system may bill it) counts as invoiced on its first date."""
    starts = (start for start, _ in subscription.terms())
    rooms = {start: InvoiceRoom(day_start(start, zone), subscription.price_on(start)) for start in starts}
    c, line = invoices.c, invoice_lines.c
    charges = select(func.sum(line.amount)).where(line.number == c.number, line.kind.in_(CHARGES))
    query = select(c.term_start, c.term_end, c.issued_at, voids.c.voided_at, charges.scalar_subquery())
    query = query.outerjoin_from(invoices, voids).where(c.subscription == subscription.id).order_by(c.edition)
    for start, end, issued_at, voided_at, charged in connection.execute(query):
        if start == end or subscription.runs_on(start):
            # An invoice that staff issue ahead of time must not cost the customer a credit either.
            at = max(issued_at, day_start(start, zone))
            rooms[start] = InvoiceRoom(at, 0 if voided_at else max(int(charged or 0), 0))
    return rooms


def _read_due_times(
    connection: Connection,
    credits: Sequence[CreditBalance],
    ends_on: date,
    zone: str,
    assumed_claims: Mapping[str, date],
) -> Iterator[tuple[str, int]]:
    """Yields each credit's id with the time (ms) from which an invoice could have deducted the credit if the
    vendor had caused no delay. That time is the end of the credit's period, outage or late response, plus the
    days that the customer took to claim."""
    records = read_last_revisions(connection, [credit.credit for credit in credits])
    claims = list_claims(connection, credits[0].subscription)
    asked_on = {**assumed_claims, **{claim.credit: claim.asked_on for claim in claims if claim.accepted}}
    last_close = next_month(month_of(ends_on - timedelta(days=1)))
    for credit in credits:
        at, figures = int(credit.booked_at), records[credit.credit]["calculation"]
        if dates := period_dates(credit.period):
            at = min(at, day_start(min(dates[1], last_close), zone))
        elif credit_day(credit.period, zone):
            at = min(at, parse_instant(figures.get("ends_at") or figures.get("late_until") or credit.period))
        was_declined = credit.declined_revision  # the customer could not claim it meanwhile
        if credit.needs_claim and credit.credit in asked_on and not was_declined:
            waited = asked_on[credit.credit] - local_date(credit.booked_at, zone)
            at = max(at, day_start(local_date(at, zone) + waited, zone))
        yield credit.credit, at
