"""Reads plain refunds, which are Stripe refunds without a credit note. They lower the amount that can still
be credited on an invoice, but the invoice does not show them."""

from __future__ import annotations

from collections import Counter
from typing import Any

import stripe
import structlog

from services.billing.transfers.connectors.stripe.client import Json, read_pages

log = structlog.get_logger()

PLAIN_REFUNDS = "garant_plain_refunds"
"""The key under which our copy of an invoice has the sum of its plain refunds, in Stripe's unit."""


def add_plain_refunds(client: stripe.StripeClient, invoice: Json) -> None:
    """Sets `invoice[PLAIN_REFUNDS]` to the sum of the refunds that have no credit note. Does nothing if the
    key is already set. Raises Stripe's errors."""
    if PLAIN_REFUNDS in invoice:
        return
    try:
        invoice[PLAIN_REFUNDS] = _sum_plain_refunds(client, invoice) if invoice.get("amount_paid") else 0
    except stripe.PermissionError:
        # Earlier releases did not need this permission. 0 is safe: Stripe refuses a note that is too high.
        log.warning("billing.stripe.refunds-unknown", advice="let GARANT_BILLING_STRIPE_KEY read Refunds")
        invoice[PLAIN_REFUNDS] = 0


def _sum_plain_refunds(client: stripe.StripeClient, invoice: Json) -> int:
    of_invoice: Any = {"invoice": invoice["id"], "limit": 100}
    amounts = Counter[str]()
    for paid in read_pages(client.v1.invoice_payments.list(of_invoice | {"status": "paid"})):
        payment, kind = paid["payment"], paid["payment"]["type"]
        if kind in ("payment_intent", "charge") and payment.get(kind):
            of_payment: Any = {kind: payment[kind], "limit": 100}
            for refund in read_pages(client.v1.refunds.list(of_payment)):
                if refund["status"] not in ("failed", "canceled"):
                    amounts[refund["id"]] = refund["amount"]
    if amounts:
        for note in read_pages(client.v1.credit_notes.list(of_invoice)):
            if note["status"] == "issued":
                amounts -= Counter({one["refund"]: one["amount_refunded"] for one in note["refunds"]})
    return amounts.total()
