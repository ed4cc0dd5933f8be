"""What an invoice item or a credit note at Stripe is worth, and whether the customer has got the money."""

from __future__ import annotations

from datetime import date
from fractions import Fraction

import stripe

from garant.money import Amount, format_amount, parse_amount
from garant.time import SECOND, Instant
from services.billing.transfers.connectors.connector import (
    CreditLine,
    CreditWaits,
    PayoutNeeded,
    PlacedCredit,
)
from services.billing.transfers.connectors.stripe.amounts import from_stripe
from services.billing.transfers.connectors.stripe.client import NET, Json, metadata_of
from services.billing.transfers.connectors.stripe.credit_notes import PAY_OUT
from services.billing.transfers.connectors.stripe.invoices import ISSUED
from services.billing.transfers.connectors.stripe.taxes import gross_up
from shared.calendar import local_date

WRITTEN = "garant_written"
"""The metadata key under which Garant notes an invoice item's amount, to detect later edits of the amount."""


class Payout(PlacedCredit, frozen=True):
    """A document that owes the customer money. `to_balance` is what it added to the customer's balance, in
    Stripe's unit and with tax. `refunds` has the ids of its refunds."""

    to_balance: int = 0
    refunds: tuple[str, ...] = ()


def read_item(item: Json, currency: str, zone: str = "UTC") -> PlacedCredit | None:
    """Reads a credit from an invoice item whose invoice is expanded. Returns None if the invoice is void."""
    metadata, invoice = metadata_of(item), item["invoice"]
    if metadata.get(WRITTEN) == str(item["amount"]):
        amount = parse_amount(metadata[NET])
    elif NET in metadata:
        amount = from_stripe(-Fraction(item["amount"]) / gross_up(item.get("tax_rates") or ()), currency)
    else:
        amount = from_stripe(-item["amount"], currency)
    if invoice is None or invoice["status"] == "draft":
        # An item without NET is from a release that sent hundredths in every currency, and no tax details.
        return PlacedCredit(item["id"], amount, has_invoice=invoice is not None, is_certain=NET in metadata)
    if invoice["status"] not in ISSUED:
        return None
    number = invoice["number"] or invoice["id"]
    at = _instant((invoice.get("status_transitions") or {}).get("finalized_at"))
    day = _read_date(invoice, at, zone)
    if (total := invoice.get("total", 0)) < 0:
        return Payout(
            item["id"], amount, number, needs_payout=True, issued_at=at, document_date=day, to_balance=-total
        )
    return PlacedCredit(item["id"], amount, number, document_date=day)


def read_credit_note(note: Json, currency: str, zone: str = "UTC") -> PlacedCredit | None:
    """Reads a credit from a Stripe credit note. Returns None if the note was voided."""
    if note["status"] != "issued":
        return None
    metadata = metadata_of(note)
    amount = parse_amount(metadata[NET]) if NET in metadata else from_stripe(note["subtotal"], currency)
    refunds = note.get("refunds") or ()
    paid = sum(one["amount_refunded"] for one in refunds) + (note.get("out_of_band_amount") or 0)
    to_balance = note["post_payment_amount"] - paid if note.get("customer_balance_transaction") else 0
    at = _instant(note.get("created"))
    day = _read_date(note, at, zone)
    if not to_balance and not refunds:
        return PlacedCredit(note["id"], amount, note["number"], document_date=day)
    ids = tuple(one["refund"] for one in refunds)
    return Payout(
        note["id"],
        amount,
        note["number"],
        needs_payout=True,
        issued_at=at,
        document_date=day,
        to_balance=to_balance,
        refunds=ids,
    )


def _read_date(document: Json, issued_at: Instant | None, zone: str) -> date | None:
    """The date on an invoice or a credit note. Stripe prints `effective_at`, which a vendor may backdate."""
    at = _instant(document.get("effective_at")) or issued_at
    return None if at is None else local_date(at, zone)


def _instant(unix_time: int | None) -> Instant | None:
    return None if unix_time is None else Instant(unix_time * SECOND)


def has_refund_arrived(client: stripe.StripeClient, payout: Payout, refund: str) -> bool:
    """Returns True if the refund has succeeded, and False while pending. Raises PayoutNeeded on failure."""
    try:
        status = client.v1.refunds.retrieve(refund).status
    except stripe.PermissionError as error:
        raise CreditWaits(
            f"to see whether {payout.document} was refunded, let GARANT_BILLING_STRIPE_KEY read Refunds"
        ) from error
    if status in ("failed", "canceled"):
        raise PayoutNeeded(
            f"the refund of {payout.document} has not reached the customer ({status}); {PAY_OUT}"
        )
    return status == "succeeded"


def read_customer(client: stripe.StripeClient, account: str) -> Json:
    """Returns the customer with its balances. Raises Stripe's errors, or CreditWaits if access is denied."""
    try:
        return client.v1.customers.retrieve(account, {"expand": ["invoice_credit_balance"]}).to_dict()
    except stripe.PermissionError as error:
        raise CreditWaits(
            f"the credit became a balance of {account}; to see whether that is used up, let "
            "GARANT_BILLING_STRIPE_KEY read Customers"
        ) from error


def is_balance_used(customer: Json, credit: CreditLine, payout: Payout, *, is_ended: bool) -> bool:
    """Whether the balance from `payout` is gone: used by invoices, or cleared by a person. Stripe does not
    show where a balance came from, so any remaining balance counts as this credit's. Raises PayoutNeeded if
    no invoice will ever use the remaining balance."""
    if customer.get("deleted"):
        raise PayoutNeeded(
            f"{credit.account} was deleted at Stripe with the balance of {payout.document}; {PAY_OUT}"
        )
    currency = credit.currency.lower()
    balance = (customer.get("invoice_credit_balance") or {}).get(currency)
    if balance is None:
        balance = -(customer.get("balance") or 0) if customer.get("currency") in (currency, None) else 0
    left = from_stripe(min(balance, payout.to_balance), currency)
    if left > 0 and is_ended:
        raise PayoutNeeded(
            f"{payout.document} left the customer a balance at Stripe, and no invoice follows; pay out "
            f"{credit.currency} {format_amount(Amount(left))} (with tax) as far as you can take it off the "
            f"balance of {credit.account} there: other credits may name the same money"
        )
    return left <= 0
