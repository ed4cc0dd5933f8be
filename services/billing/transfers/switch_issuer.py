"""Changes who issues the invoices: Garant, or another billing system."""

from __future__ import annotations

from datetime import date

from msgspec import structs
from sqlalchemy import Connection, Engine, insert

from garant.errors import Conflict
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.issuer_times import note_issuer
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.invoices.schedule import list_uninvoiced_terms
from services.billing.invoices.store import lock_invoices
from services.billing.invoices.write_offs import list_to_write_off
from services.billing.tables import invoice_starts, issuers
from services.billing.transfers.batches.store import refuse_open_batches
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.store import list_sent, list_transfers
from shared.calendar import local_date
from shared.database import Clock, insert_all, read_transaction, write_transaction


def switch_issuer(engine: Engine, rules: InvoicingRules, clock: Clock, *, invoiced_here: bool) -> None:
    """Stores who issues the invoices. Raises Conflict if a credit could be lost or deducted twice."""
    if rules.is_issuer_fixed:
        raise Conflict("GARANT_BILLING_INVOICED_BY says who issues the invoices; change or unset it")
    with read_transaction(engine) as connection:
        rules = with_chosen_issuer(connection, rules)
    if rules.credits_only:
        plan_transfers(engine, clock)  # include the credits that were booked since the last round
    with write_transaction(engine) as connection:
        lock_invoices(connection)
        rules, today = with_chosen_issuer(connection, rules), local_date(clock(), rules.zone)
        if invoiced_here and rules.credits_only:
            _take_over(connection, today, clock())
        elif not invoiced_here:
            after = list_to_write_off(connection, structs.replace(rules, credits_only=True), today)
            if lapsing := set(after) - set(list_to_write_off(connection, rules, today)):
                raise Conflict(
                    f"credit of {min(lapsing)} would lapse; first issue its last invoice, or settle it"
                )
        connection.execute(insert(issuers).values(invoiced_here=invoiced_here))
        for credits_only in (rules.credits_only, not invoiced_here):
            note_issuer(connection, clock(), credits_only=credits_only)


def _take_over(connection: Connection, today: date, now: int) -> None:
    """Makes Garant invoice only the billing periods that have not begun, so that no customer pays twice."""
    refuse_open_batches(connection, "first settle or cancel it")
    if sent := list_transfers(connection, 0, 1, waiting=True) or list_sent(connection):
        raise Conflict(
            f"the other system may have deducted {sent[0].credit}; first settle the credits "
            "under Credits in the console, or in `garant credit transfers`"
        )
    starts = [
        {"subscription": one.id, "invoice_from": terms[-1][1], "set_at": now}
        for one, terms in list_uninvoiced_terms(connection, today)
    ]
    insert_all(connection, invoice_starts, starts)
