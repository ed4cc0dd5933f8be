"""Credit notes at Stripe, for credits that no invoice will deduct."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import Any

import stripe

from garant.money import format_amount
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits
from services.billing.transfers.connectors.stripe.amounts import from_stripe, round_down, round_up, to_stripe
from services.billing.transfers.connectors.stripe.client import NET, REFERENCE, Json
from services.billing.transfers.connectors.stripe.invoices import (
    has_stripe_tax,
    invoice_of_service,
    read_fee_line,
)
from services.billing.transfers.connectors.stripe.refunds import PLAIN_REFUNDS, add_plain_refunds
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from services.billing.transfers.connectors.stripe.taxes import read_tax

PAY_OUT = "pay the credit out, and settle it on its page or with `garant credit settle`"
_MOST_PREVIEWS = 3


def choose_invoice(invoices: Sequence[Json], credit: CreditLine) -> Json:
    """Chooses the invoice for a credit note: the latest that can cover the whole credit, or else the one that
    covers most of it. Any rest gets another credit note. Raises CreditWaits if no invoice is suitable."""
    valid = [one for one in invoices if one["status"] in ("open", "paid") and _room(one, credit) > 0]
    if not valid:
        raise CreditWaits(
            f"Stripe has no invoice of {credit.account} that a credit note could be for; {PAY_OUT}"
        )
    if has_stripe_tax(valid[0]) and valid[0]["status"] == "paid":
        # The credit note has the tax of its invoice, which should be the tax of the day of the service.
        valid.insert(0, invoice_of_service(valid, credit.service_date))
    return max(valid, key=lambda one: _room(one, credit))


def _room(invoice: Json, credit: CreditLine) -> int:
    """Returns how much of the credit fits on a credit note for this invoice, in Stripe's unit and without
    tax. An invoice's credit notes and other refunds together may not exceed its total."""
    wanted = to_stripe(credit.amount, credit.currency)
    if "total" not in invoice:
        return wanted
    net = invoice["total_excluding_tax"] or invoice["total"]
    return min(wanted, round_down(net * _share_left(invoice), credit.currency))


def _share_left(invoice: Json) -> Fraction:
    """The part of an invoice that was neither credited nor refunded."""
    credited = invoice["pre_payment_credit_notes_amount"] + invoice["post_payment_credit_notes_amount"]
    left = invoice["total"] - credited - invoice.get(PLAIN_REFUNDS, 0)
    return Fraction(left, invoice["total"]) if left > 0 else Fraction(0)


def draft_credit_note(
    client: stripe.StripeClient, settings: StripeSettings, credit: CreditLine, invoices: Sequence[Json]
) -> Json:
    """Returns the parameters of a credit note for the first of `invoices`. The other invoices show how the
    service was taxed. Raises CreditWaits and Stripe's errors."""
    invoice, currency = invoices[0], credit.currency
    add_plain_refunds(client, invoice)
    net = _room(invoice, credit)
    if has_stripe_tax(invoice):
        params, net, preview = _credit_fee_line(client, credit, invoice, net)
    else:
        tax = read_tax(client, settings, credit, invoices)
        # Unlike an item, a custom line does not get the invoice's default rates by itself.
        rates = list(tax.rates) or [one["id"] for one in invoice.get("default_tax_rates") or ()]
        amount = round_up(net * tax.gross_up, currency)
        if tax.gross_up > 1 and "total" in invoice:
            amount = min(amount, round_down(invoice["subtotal"] * _share_left(invoice), currency))
        line = {"type": "custom_line_item", "description": credit.text, "quantity": 1, "unit_amount": amount}
        params = {"invoice": invoice["id"], "lines": [line | ({"tax_rates": rates} if rates else {})]}
        preview = _preview(client, params)
    worth = min(credit.amount, from_stripe(net, currency))
    if worth <= 0:
        raise CreditWaits(f"a credit note for {invoice['number']} would give the customer nothing; {PAY_OUT}")
    metadata = {REFERENCE: credit.reference, NET: format_amount(worth)}
    return {
        **params,
        **_divide_payout(client, settings, invoice, preview["post_payment_amount"]),
        "metadata": metadata,
    }


def _credit_fee_line(
    client: stripe.StripeClient, credit: CreditLine, invoice: Json, wanted: int
) -> tuple[Json, int, Json]:
    """Drafts a credit note against the invoice's subscription line, as Stripe Tax allows no custom lines.
    Returns the note's parameters, its amount without tax, and Stripe's preview of it."""
    line = read_fee_line(client, invoice) or {"amount": 0}
    included = sum(one["amount"] for one in line.get("taxes") or () if one["tax_behavior"] == "inclusive")
    most = round_down((line["amount"] - included) * _share_left(invoice), credit.currency)
    amount = min(wanted, most)
    if amount <= 0:
        raise CreditWaits(f"{invoice['number']} has no line left that a credit note could be for; {PAY_OUT}")
    for _ in range(_MOST_PREVIEWS):
        credited = {"type": "invoice_line_item", "invoice_line_item": line["id"], "amount": amount}
        params = {"invoice": invoice["id"], "lines": [credited], "memo": credit.text}
        preview = _preview(client, params)
        net = preview["total_excluding_tax"]
        if not 0 < net < wanted or amount == most:
            break
        # Stripe takes the line's discount off the credited amount, so raise it to give the full credit.
        amount = min(round_up(Fraction(amount * wanted, net), credit.currency), most)
    return params, net, preview


def _preview(client: stripe.StripeClient, params: Any) -> Json:
    return client.v1.credit_notes.preview(params).to_dict()


def _divide_payout(
    client: stripe.StripeClient, settings: StripeSettings, invoice: Json, paid_already: int
) -> dict[str, int]:
    """Decides how to return `paid_already`, the part of a credit note that the customer has already paid. If
    the settings allow refunds, what was paid through Stripe is refunded. The rest becomes a balance."""
    refund = 0
    if settings.refunds and paid_already:
        paid = client.v1.invoices.retrieve(invoice["id"], {"expand": ["amount_paid_off_stripe"]}).to_dict()
        charged = paid["amount_paid"] - (paid.get("amount_paid_off_stripe") or 0) - invoice[PLAIN_REFUNDS]
        refund = max(min(paid_already, charged - invoice["post_payment_credit_notes_amount"]), 0)
    parts = {"refund_amount": refund, "credit_amount": paid_already - refund}
    return {name: amount for name, amount in parts.items() if amount}
