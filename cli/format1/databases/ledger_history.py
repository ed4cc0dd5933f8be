"""Completes a ledger converted from format 1 with the events and entries that format 1 did not record."""

from __future__ import annotations

from collections import defaultdict
from functools import partial

from sqlalchemy import Connection, select

from garant.events.billing import CreditSettled, SettledBy
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import PRICE, CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.events import publish_approved, record_use
from services.billing.credits.ledger import read_entries
from services.billing.credits.purposes import NOT_OWED
from services.billing.invoices.price_settlement import read_changes_of_all
from services.billing.subscriptions.store import list_subscription_ids, read_subscription_pages
from services.billing.tables import CREDIT_OUTBOX, ledger_entries
from shared.clock import wall_clock

_SETTLED_BY: dict[str, SettledBy] = {"deduction": "invoice", "reversal": "void", "settlement": "hand"}
_PRICE_NOTE = "before the upgrade, a new price counted from the next term"


def publish_ledger(connection: Connection) -> None:
    """Queues an event for billing.credits for each approval and settlement in the ledger. Audits compare that
    topic with the ledger. If the database is lost, the topic tells which credits are used up."""
    c = ledger_entries.c
    keys = dict(connection.execute(select(c.sequence, c.settlement_key).where(c.kind == "settlement")).all())
    for subscription in connection.scalars(select(c.subscription).distinct().order_by(c.subscription)).all():
        by_credit = defaultdict[str, list[LedgerEntry]](list)
        for entry in read_entries(connection, subscription):
            by_credit[entry.credit].append(entry)
            clock = partial(Instant, entry.booked_at)
            if entry.kind == "credit":
                publish_approved(connection, compute_balances(by_credit[entry.credit])[0], clock)
                continue
            event = CreditSettled(
                account=entry.account,
                subscription=subscription,
                credit=entry.credit,
                amount=Amount(-entry.amount),
                currency=entry.currency,
                document=entry.invoice or keys[entry.sequence],
                by=_SETTLED_BY[entry.kind],
            )
            CREDIT_OUTBOX.add(connection, event, clock, None, subscription=subscription)


def close_price_changes(connection: Connection) -> None:
    """Marks price changes within already invoiced billing periods as settled. Otherwise the next invoice
    would charge or refund them pro rata, although format 1 applied a new price only from the next period."""
    now = wall_clock()
    for page in read_subscription_pages(connection, list_subscription_ids(connection)):
        for id, changes in read_changes_of_all(connection, page).items():
            account, currency = page[id].payer
            for change in changes:
                period = change.term_start.isoformat()
                credit = CreditBalance(account, id, f"{id}/{PRICE}/{period}", PRICE, period, currency)
                key = f"waiver/{period}/format-1"
                note = ("waived: " if change.amount > 0 else NOT_OWED) + _PRICE_NOTE
                entry = {"kind": "settlement", "settlement_key": key, "note": note}
                entry["purpose"] = "payment" if change.amount > 0 else "not-owed"
                record_use(connection, now, key, credit, change.amount, **entry)
