"""Writes off the unused part of credits that are forfeited at a subscription's end, once no further invoice
can deduct them. The write-off is reversed if the subscription gets another invoice, or a successor."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import date, timedelta
from weakref import WeakKeyDictionary

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, select

from garant.events import SubscriptionCancelled
from garant.money import Amount, format_amount
from services.billing.credits.balances import CreditBalance, LedgerEntry
from services.billing.credits.sums import read_ledgers
from services.billing.credits.write_offs.amounts import WriteOff, plan_write_offs
from services.billing.credits.write_offs.entries import book_write_offs
from services.billing.credits.write_offs.owed import read_with_owed
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.unsettled import find_fully_invoiced
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.store import read_subscription_pages, select_with_event
from services.billing.tables import (
    Among,
    credit_restrictions,
    is_among,
    ledger_entries,
    subscription_events,
    write_offs,
)
from shared.calendar import local_date
from shared.database import Clock, lock_name, write_transaction

log = structlog.get_logger()

_wrongly_lapsed: WeakKeyDictionary[Engine, ChangeCache[list[WriteOff]]] = WeakKeyDictionary()


def list_to_write_off(
    connection: Connection, rules: InvoicingRules, today: date, among: Among = None
) -> list[str]:
    """Returns the ids of the subscriptions that need a credit written off, or a write-off reversed."""
    c = ledger_entries.c
    forfeiting = select(credit_restrictions.c.entry).where(credit_restrictions.c.forfeits)
    owners = select(c.subscription).where(c.sequence.in_(forfeiting), is_among(c.subscription, among))
    if ids := set(connection.scalars(owners.distinct())):
        cancelled = select_with_event(SubscriptionCancelled).where(
            is_among(subscription_events.c.subscription, among)
        )
        ids.intersection_update(connection.scalars(cancelled))
    return sorted({balance.subscription for balance, _ in _plan(connection, sorted(ids), rules, today)})


def write_off_credits(
    engine: Engine,
    subscriptions: Sequence[str],
    rules: InvoicingRules,
    clock: Clock,
    beat: Callable[[], None] = lambda: None,
) -> None:
    """Books the write-offs, and the reversals of write-offs, that are due for the subscriptions. Calls `beat`
    before each subscription, for the liveness check."""
    for subscription in subscriptions:
        beat()
        with write_transaction(engine) as connection:
            lock_name(connection, subscription)
            now = clock()
            changes = list(_plan(connection, [subscription], rules, local_date(now, rules.zone)))
            book_write_offs(connection, changes, now)
        for balance, amount in changes:
            log.info("billing.credit.written-off", credit=balance.credit, amount=format_amount(amount))


def list_wrongly_lapsed(connection: Connection, rules: InvoicingRules, today: date) -> list[WriteOff]:
    """Returns the credits that an earlier version of Garant wrote off although the vendor owes them. Each
    comes with the amount that staff should pay out. `connection` must be a `read_transaction`."""
    return _wrongly_lapsed.setdefault(connection.engine, ChangeCache()).read_each(
        connection,
        lambda: (today, rules),
        lambda among: _find_wrongly_lapsed(connection, rules, today, among),
        lambda found: [credit for credits in found.values() for credit in credits],
    )


def _find_wrongly_lapsed(
    connection: Connection, rules: InvoicingRules, today: date, among: Among
) -> dict[str, list[WriteOff]]:
    c, found = ledger_entries.c, dict[str, list[WriteOff]]()
    old = select(c.subscription).where(c.sequence.in_(select(write_offs.c.entry)))
    old = old.where(c.purpose == "earlier-forfeit")
    ids = sorted(connection.scalars(old.where(is_among(c.subscription, among)).distinct()))
    for balances, entries, is_over in _read_credits(connection, ids, rules, today):
        missing = sum(amount for _, amount in _plan_keeping_old(balances, entries, is_over))
        missing -= sum(amount for _, amount in plan_write_offs(balances, is_over=is_over))
        for balance in sorted(balances, key=lambda balance: balance.open):
            if not balance.held and (amount := min(balance.owed, missing)) > 0:
                missing -= amount
                found.setdefault(balance.subscription, []).append((balance, amount))
    return found


def _plan_keeping_old(
    balances: Sequence[CreditBalance], entries: Sequence[LedgerEntry], is_over: bool
) -> Iterator[WriteOff]:
    """Like `plan_write_offs`, with one exception. Earlier versions of Garant wrote off some credits that are
    still owed, and those write-offs are not reversed. A reversal would send a credit note to a customer who
    left long ago, and whom the vendor may have paid in another way."""
    old, total = Counter[str](), Counter[str]()
    for entry in (one for one in entries if one.kind == "write-off" and one.decline_reason is None):
        total[entry.credit] -= entry.amount
        old[entry.credit] -= entry.amount if entry.purpose == "earlier-forfeit" else 0
        old[entry.credit] = min(old[entry.credit], total[entry.credit])  # newer write-offs are reversed first
    changes, if_nothing_owed = (
        Counter({balance.credit: amount for balance, amount in plan_write_offs(credits, is_over=is_over)})
        for credits in (balances, [replace(balance, owed=Amount(0)) for balance in balances])
    )
    for balance in balances:
        lowest = min(if_nothing_owed[balance.credit], old[balance.credit] - balance.written_off)
        if amount := max(changes[balance.credit], lowest):
            yield balance, amount


def _plan(
    connection: Connection, ids: Sequence[str], rules: InvoicingRules, today: date
) -> Iterator[WriteOff]:
    for balances, entries, is_over in _read_credits(connection, ids, rules, today):
        yield from _plan_keeping_old(balances, entries, is_over)


def _read_credits(
    connection: Connection, ids: Sequence[str], rules: InvoicingRules, today: date
) -> Iterator[tuple[list[CreditBalance], list[LedgerEntry], bool]]:
    """Yields each subscription's balances, its ledger, and whether it gets no further invoice."""
    # Another system does not report its last invoice, so allow it as many days as our own final invoice.
    ended_by = today - timedelta(days=rules.final_invoice_after_days) if rules.credits_only else today
    for page in read_subscription_pages(connection, ids):
        ended = {id: one for id, one in page.items() if one.ends_on is not None and one.ends_on <= ended_by}
        over = set(ended) if rules.credits_only else find_fully_invoiced(connection, ended)
        for id, entries in read_ledgers(connection, list(page)).items():
            balances = read_with_owed(connection, page[id], entries)
            own = [one for one in balances if (one.account, one.currency) == page[id].payer]
            yield own, entries, id in over
