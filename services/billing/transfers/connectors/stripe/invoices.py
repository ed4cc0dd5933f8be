"""A customer's invoices at Stripe: which line charged the service, and when the next invoice comes."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, date, datetime, time
from typing import Any

import stripe

from garant.time import DAY, SECOND, Instant
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits
from services.billing.transfers.connectors.stripe.client import REFERENCE, Json, metadata_of, read_pages

ISSUED = ("open", "paid", "uncollectible")
"""The states of invoices that were issued and are valid."""
MAYBE_MOVED = (
    "If you have moved, another Stripe account may have deducted this credit: then only settle it. Otherwise "
    "delete its item there, pay it out, and settle it"
)
_LATE_MS = 7 * DAY
"""How late an invoice may be before that is reported. Stripe keeps a draft for up to three days if a webhook
fails, and people may take a few more."""


def is_stripes(subscription: str) -> bool:
    """Whether the subscription's id has the form of a Stripe id."""
    return subscription.startswith("sub_")


def noon_of(day: date) -> int:
    """A Unix time that is on `day` in nearly every time zone."""
    return int(datetime.combine(day, time(12), UTC).timestamp())


def read_invoices(client: stripe.StripeClient, credit: CreditLine) -> list[Json]:
    """Returns the customer's invoices, newest first. If the subscription has a Stripe id, only its invoices
    are returned. Raises CreditWaits if the credit was already sent but Stripe does not know the subscription,
    which suggests that the vendor has switched to another Stripe account."""
    query: Any = {"customer": credit.account, "limit": 100}
    if is_stripes(credit.subscription):
        query["subscription"] = credit.subscription
    was_sent = "subscription" in query and bool(credit.written or credit.unanswered)
    try:
        invoices = list(read_pages(client.v1.invoices.list(query)))
        if was_sent and not invoices:
            with suppress(stripe.PermissionError):
                client.v1.subscriptions.retrieve(credit.subscription)
    except stripe.InvalidRequestError as error:
        if not was_sent or error.code != "resource_missing":
            raise
        raise CreditWaits(f"Stripe has no subscription {credit.subscription}. {MAYBE_MOVED}") from error
    return invoices


def in_currency(invoices: Sequence[Json], credit: CreditLine) -> list[Json]:
    return [one for one in invoices if one["currency"] == credit.currency.lower()]


def has_stripe_tax(invoice: Json) -> bool:
    """Whether Stripe Tax calculates the tax, rather than tax rates that the vendor chose."""
    return bool((invoice.get("automatic_tax") or {}).get("enabled"))


def invoice_of_service(invoices: Sequence[Json], day: date) -> Json:
    """Returns the invoice that charged for `day`: the last one created by then, or else the earliest."""
    return next((one for one in invoices if one.get("created", 0) <= noon_of(day) + 43_200), invoices[-1])


def read_fee_line(client: stripe.StripeClient, invoice: Json) -> Json | None:
    """Returns the invoice's largest subscription line, or its largest line if it has no subscription line."""
    lines = _read_lines(client, invoice)
    charges = [one for one in lines if one["amount"] >= 0]
    return max(charges, key=lambda one: (one["amount"] > 0, _is_fee(one), one["amount"]), default=None)


def _read_lines(client: stripe.StripeClient, invoice: Json) -> list[Json]:
    lines = invoice.get("lines") or {"data": []}
    if lines.get("has_more"):  # an invoice includes only its first lines, and subscription lines come last
        return list(read_pages(client.v1.invoices.line_items.list(invoice["id"], {"limit": 100})))
    return list(lines["data"])


def _is_fee(line: Json) -> bool:
    return (line.get("parent") or {}).get("type") == "subscription_item_details"


def find_draft(invoices: Sequence[Json], credit: CreditLine) -> Json | None:
    """Returns the subscription's draft that Stripe is about to issue, if any. A draft does not pick up items
    that are created after it, so the credit must be attached to it explicitly."""
    drafts = [one for one in invoices if one["status"] == "draft" and one.get("automatically_finalizes_at")]
    return drafts[-1] if drafts and is_stripes(credit.subscription) else None


def next_invoice_at(client: stripe.StripeClient, credit: CreditLine, now: Instant) -> Instant | None:
    """When Stripe should issue the next invoice, if known. Raises CreditWaits if that time is long past."""
    invoices = in_currency(read_invoices(client, credit), credit)
    of_subscriptions = [one for one in invoices if (one.get("parent") or {}).get("subscription_details")]
    if not of_subscriptions:
        _check_not_missed(invoices, credit)
        return None
    last = of_subscriptions[0]
    if last["status"] == "draft":
        due_s = last.get("automatically_finalizes_at") or last["created"]
        late = f"its invoice {last['id']} is still a draft; finalize it"
    else:
        fees = [one["period"] for one in _read_lines(client, last) if _is_fee(one)]
        if not fees:
            return None
        period = max(fees, key=lambda one: one["end"])
        # Metered use is charged after its period, so the next invoice comes one period later.
        is_in_arrears = period["end"] <= last["created"]
        due_s = 2 * period["end"] - period["start"] if is_in_arrears else period["end"]
        late = "no invoice came; if the subscription has ended at Stripe, end it in Garant, too"
    if now - due_s * SECOND > _LATE_MS:
        day = datetime.fromtimestamp(due_s, UTC).date()
        raise CreditWaits(f"Stripe should have invoiced {credit.account} on {day}, but {late}")
    return Instant(due_s * SECOND)


def _check_not_missed(invoices: Sequence[Json], credit: CreditLine) -> None:
    """Raises CreditWaits if Stripe issued an invoice without the waiting credit. This can happen because an
    invoice outside a subscription includes pending items only if its creator asks for them."""
    since = credit.waiting_since
    lines = (line for one in invoices for line in (one.get("lines") or {"data": []})["data"])
    if any(metadata_of(line).get(REFERENCE) == credit.reference for line in lines):
        return
    for invoice in invoices:
        if since is not None and invoice["status"] in ISSUED and invoice.get("created", 0) * SECOND > since:
            raise CreditWaits(
                f"Stripe issued {invoice['number']} without this credit; add its pending item to the next "
                "invoice (pending_invoice_items_behavior=include), or pay the credit out and settle it"
            )
