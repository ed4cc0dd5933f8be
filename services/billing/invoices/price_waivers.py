"""Waives the price rises that a final invoice would charge. Each waiver is an entry of the ledger."""

from __future__ import annotations

from sqlalchemy import Connection, Engine

from garant.errors import Conflict, InvalidRequest
from garant.money import Amount, format_amount
from services.billing.credits.balances import PRICE, CreditBalance, LedgerEntry
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries
from services.billing.invoices.price_settlement import is_waiver, read_price_changes
from services.billing.invoices.schedule import is_continued, next_term
from services.billing.subscriptions.store import read_subscription
from shared.database import Clock, lock_name, write_transaction


def waive_price_rises(
    engine: Engine,
    subscription: str,
    author: str,
    reason: str,
    clock: Clock,
    seen: Amount | None = None,
    *,
    credits_only: bool = False,
) -> Amount:
    """Waives the price rises that have not been invoiced yet, so that the subscription needs no final
    invoice. Returns the waived sum in hundredths without VAT, or 0 if the rises were waived before.

    Raises NotFound for an unknown subscription, and Conflict if the sum differs from the amount that the
    caller has `seen`. Raises InvalidRequest if there is nothing to waive, or if the subscription will still
    get a regular invoice. Set `credits_only` if another system issues the invoices: that skips the check for
    a regular invoice.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        current = read_subscription(connection, subscription)
        if not credits_only and (term := next_term(connection, current)) is not None:
            raise InvalidRequest(
                f"{subscription} still gets an invoice for the term from {term[0]}; "
                "only what a final invoice would charge can be waived"
            )
        if not credits_only and is_continued(connection, current):
            raise InvalidRequest(
                f"{subscription} continues as {current.successor}, whose next invoice settles it"
            )
        entries = read_entries(connection, subscription)
        rises = [one for one in read_price_changes(connection, current, entries) if one.is_rise]
        total = Amount(sum(one.amount for one in rises))
        if not rises:
            if any(map(is_waiver, entries)):
                return total
            raise InvalidRequest(
                f"{subscription} has no unbilled price increase; if it has a final invoice, void that first"
            )
        if seen not in (None, total):
            raise Conflict(f"the price increase for {subscription} is {format_amount(total)}; review it")
        account, currency = current.payer
        for rise in rises:
            period = rise.term_start.isoformat()
            of = CreditBalance(
                account, subscription, f"{subscription}/{PRICE}/{period}", PRICE, period, currency
            )
            key = f"waiver/{period}/{len(entries) + 1}"
            signed = {"settlement_key": key, "note": f"waived: {reason}", "author": author}
            signed |= {"kind": "settlement", "purpose": "payment"}
            record_use(connection, clock(), key, of, rise.amount, **signed)
        return total


def list_waivers(connection: Connection, subscription: str) -> list[LedgerEntry]:
    """Returns the ledger entries of a subscription's waived price rises, oldest first. Raises NotFound for an
    unknown subscription."""
    read_subscription(connection, subscription)
    return [entry for entry in read_entries(connection, subscription) if is_waiver(entry)]
