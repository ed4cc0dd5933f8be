"""Writes off the unused part of credits that are forfeited at a subscription's end, once no further invoice
can deduct them. The write-off is reversed if the subscription gets another invoice after all."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from datetime import date, timedelta

import structlog
from sqlalchemy import Connection, Engine, select

from garant.events import SubscriptionCancelled
from garant.money import format_amount
from services.billing.credits.balances import compute_balances
from services.billing.credits.sums import read_ledgers
from services.billing.credits.write_offs.amounts import WriteOff, plan_write_offs
from services.billing.credits.write_offs.entries import book_write_offs
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.unsettled import find_fully_invoiced
from services.billing.subscriptions.store import read_subscription_pages, select_with_event
from services.billing.tables import Among, credit_conditions, is_among, ledger_entries, subscription_events
from shared.calendar import local_date
from shared.database import Clock, lock_name, write_transaction

log = structlog.get_logger()


def list_to_write_off(
    connection: Connection, rules: InvoicingRules, today: date, among: Among = None
) -> list[str]:
    """Returns the ids of the subscriptions that need a credit written off, or a write-off reversed."""
    c = ledger_entries.c
    forfeiting = select(credit_conditions.c.entry).where(credit_conditions.c.forfeits)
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


def _plan(
    connection: Connection, ids: Sequence[str], rules: InvoicingRules, today: date
) -> Iterator[WriteOff]:
    # Nobody tells us when another system has issued its last invoice, so that gets as long as ours does.
    ended_by = today - timedelta(days=rules.final_invoice_after_days) if rules.credits_only else today
    for page in read_subscription_pages(connection, ids):
        ended = {id: one for id, one in page.items() if one.ends_on is not None and one.ends_on <= ended_by}
        over = set(ended) if rules.credits_only else find_fully_invoiced(connection, ended)
        for id, entries in read_ledgers(connection, list(page)).items():
            own = [one for one in compute_balances(entries) if (one.account, one.currency) == page[id].payer]
            yield from plan_write_offs(own, is_over=id in over)
