"""Decides whether an ending subscription gets a final invoice, and when.

A final invoice charges price increases that were not billed yet, if no regular invoice follows. It has no
fee, and its billing period is empty: the period begins and ends on the subscription's end date. A final
invoice stays a draft for some days, so that staff can waive it (see `price_waivers.py`).
"""

from __future__ import annotations

from datetime import date, timedelta

from msgspec import Struct
from sqlalchemy import Connection, func, select

from garant.events import SubscriptionCancelled, SubscriptionChanged
from services.billing.credits.ledger import read_entries
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.price_settlement import read_price_changes
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import read_subscription_pages, select_with_event
from services.billing.tables import IS_NOT_USAGE, invoice_lines, invoices, subscription_events, voids
from shared.calendar import local_date

IS_FINAL = invoices.c.term_start == invoices.c.term_end
"""The SQL criterion that an invoice is a final invoice, which has an empty billing period."""
_event = subscription_events.c
CHANGED_AND_CANCELLED = (
    select(_event.subscription)
    .where(_event.event.contains(SubscriptionChanged.__name__) | _event.event.contains('"successor"'))
    .intersect(select_with_event(SubscriptionCancelled))
)
"""The query for the cancelled subscriptions that have had a change or a successor. Only these subscriptions
can get a final invoice."""


class FinalInvoice(Struct, frozen=True):
    """A final invoice that has not been issued yet.

    Billing issues it automatically from the local date `not_before` on. If an earlier final invoice
    `was_voided`, the new invoice is issued only when staff ask for it. `blocked_by` describes what staff must
    do before the invoice can be issued, if anything.
    """

    term: Term
    not_before: date
    was_voided: bool
    blocked_by: str | None


def read_candidates(connection: Connection, account: str | None) -> dict[str, Subscription]:
    """Returns the subscriptions (of `account`, if given) that were both changed and cancelled. Only these can
    get a final invoice, and reading all subscriptions would slow down the console's first page."""
    return {
        id: subscription
        for page in read_subscription_pages(connection, sorted(connection.scalars(CHANGED_AND_CANCELLED)))
        for id, subscription in page.items()
        if account in (None, subscription.started.account)
    }


def find_final_invoice(
    connection: Connection, subscription: Subscription, rules: InvoicingRules
) -> FinalInvoice | None:
    """Returns the final invoice that a subscription needs, or None if it needs no final invoice. Call this
    only when all of the subscription's billing periods are invoiced."""
    end = subscription.ends_on
    if end is None or rules.credits_only or not subscription.may_be_repriced:
        return None
    changes = read_price_changes(connection, subscription, read_entries(connection, subscription.id))
    if not any(one.is_rise for one in changes):
        return None
    c, events = invoices.c, subscription_events.c
    issued = connection.execute(
        select(c.term_start, c.term_end, c.issued_at, voids.c.voided_at)
        .outerjoin_from(invoices, voids)
        .where(c.subscription == subscription.id)
        .order_by(c.edition)
    ).all()
    last_event = select(func.max(events.recorded_at)).where(
        events.subscription == subscription.id, IS_NOT_USAGE
    )
    # Each of these can cause the final invoice or change it, so the time to waive it begins anew.
    changed_at = max(
        connection.execute(last_event).scalar_one(), *(one.voided_at or one.issued_at for one in issued)
    )
    earlier = [one for one in issued if one.term_start == one.term_end == end]
    return FinalInvoice(
        (end, end),
        max(end, local_date(changed_at, rules.zone)) + timedelta(days=rules.final_invoice_after_days),
        was_voided=bool(earlier) and earlier[-1].voided_at is not None,
        blocked_by=_find_invoice_to_void(connection, subscription.id, end),
    )


def _find_invoice_to_void(connection: Connection, subscription: str, end: date) -> str | None:
    """Returns a message that asks staff to void an invoice before the final invoice is issued, or None if
    there is no such invoice.

    An invoice must be voided first if it is for a billing period after the subscription's end and settles a
    price change. Voiding it changes what the final invoice charges, and often leaves nothing to charge.
    """
    c = invoices.c
    number = connection.execute(
        select(func.min(c.number))
        .join_from(invoices, invoice_lines)
        .outerjoin(voids, voids.c.number == c.number)
        .where(c.subscription == subscription, c.term_start >= end, ~IS_FINAL)
        .where(voids.c.number.is_(None), invoice_lines.c.kind == "price-settlement")
    ).scalar_one()
    if number is None:
        return None
    return f"{subscription} ends before the term of {number} begins; first `garant invoice void {number}`"
