"""Finds invoices that were recorded after a restore with a total that their lines do not explain."""

from __future__ import annotations

from collections.abc import Iterator

from sqlalchemy import Engine, func, select

from cli.audit.checks.findings import Difference
from garant.money import format_amount
from services.billing.customers.vat import total_with_vat
from services.billing.invoices.store import read_invoice
from services.billing.restore.lost_totals import draft_lost_invoice
from services.billing.settings import BillingSettings
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.store import read_subscription
from services.billing.tables import invoice_lines, invoices, voids
from shared.database import read_transaction


def compare_invoice_totals(billing: Engine, settings: BillingSettings) -> Iterator[Difference]:
    """Finds wrong totals among the invoices that were recorded after a restore. Void invoices are skipped. A
    total must match either the invoice's stored lines or a recalculation. The recalculation uses the
    invoice's charges, today's VAT, and the credits that the ledger has under the invoice's number."""
    c = invoices.c
    net = select(func.sum(invoice_lines.c.amount)).where(invoice_lines.c.number == c.number).scalar_subquery()
    recorded = select(c.number).where(c.document.is_(None), c.number.not_in(select(voids.c.number)))
    with read_transaction(billing) as connection:
        rules = settings.in_zone(accepted_terms(connection).zone).rules
        for number in connection.scalars(recorded.where(c.total != net).order_by(c.number)).all():
            invoice = read_invoice(connection, number)
            subscription = read_subscription(connection, invoice.subscription)
            term = invoice.term_start, invoice.term_end
            draft = next(draft_lost_invoice(connection, subscription, number, term, invoice.lines, rules))
            if invoice.total not in (draft.total, total_with_vat(invoice.lines)):
                kind, about = "unexplained-invoice", f"invoice {number} of {subscription.id}"
                detail = (
                    f"total is {format_amount(invoice.total)}, by the ledger {format_amount(draft.total)}"
                )
                yield Difference(kind, f"{kind}:{number}", about, detail)
