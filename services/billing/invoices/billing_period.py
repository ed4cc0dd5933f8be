"""Changes a subscription's billing period: ends the subscription, and starts a successor on the same date.

The two events name each other. All the rest follows from that link: the successor's invoices deduct the
unused prepaid days and the open credits (see `preview.py`).
"""

from __future__ import annotations

from contextlib import suppress
from itertools import count
from operator import attrgetter

from msgspec import UNSET, structs
from sqlalchemy import Connection, Engine, select

from garant.client.billing.subscriptions import BillingPeriodChange
from garant.errors import Conflict, InvalidRequest
from garant.events import SubscriptionCancelled, SubscriptionStarted, start_event_type
from garant.money import Amount, format_amount, parse_amount
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.invoices.import_holds import read_holds
from services.billing.invoices.invoiced_terms import read_invoiced_terms
from services.billing.invoices.issue import issue_term, store_void
from services.billing.invoices.preview import preview_invoice
from services.billing.invoices.price_settlement import price_difference
from services.billing.invoices.schedule import find_next_invoice, read_uninvoiced_terms
from services.billing.invoices.store import list_invoices_after_end, lock_invoices
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.describe import describe_subscription
from services.billing.subscriptions.products import read_product
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import (
    append_event,
    find_subscription,
    lock_with_predecessors,
    read_subscription,
)
from services.billing.tables import stripe_subscriptions
from shared.calendar import local_date
from shared.database import Clock, write_transaction
from shared.requests.billing.subscriptions import ChangeBillingPeriod


def change_billing_period(
    engine: Engine,
    subscription: str,
    request: ChangeBillingPeriod,
    rules: InvoicingRules,
    clock: Clock,
    key: str | None = None,
) -> BillingPeriodChange:
    """Carries out or previews `request` in one transaction. `key` is its idempotency key.

    Raises NotFound for an unknown subscription. Raises Conflict if it is cancelled, or has changed since the
    request's `last_event`. Raises InvalidRequest if it has that billing period already, or if an invoice to
    void is not for the time from the change on.
    """
    with write_transaction(engine) as connection:
        owners = lock_with_predecessors(connection, subscription)
        before = read_subscription(connection, subscription)
        started = _plan_start(connection, before, request, owners[0])
        ended, successor = _store_change(connection, before, started, request, clock, key)
        lock_invoices(connection)
        invoices = list_invoices_after_end(connection, {ended.id: ended})[ended.id]
        if not before.successor and (wrong := set(request.void_invoices) - {one.number for one in invoices}):
            raise InvalidRequest(
                f"{min(wrong)} is no valid invoice for the time from the change on; look again"
            )
        for invoice in invoices:
            if request.dry_run or invoice.number in request.void_invoices:
                reason = f"the billing period changed on {ended.ends_on}"
                store_void(connection, invoice, owners, reason, rules.zone, clock())
        with connection.begin_nested() as trial:
            result = _describe(connection, ended, successor, rules, clock)
            trial.rollback()
        if request.dry_run:
            connection.rollback()
    return BillingPeriodChange.model_validate(result | {"invoices": invoices}, from_attributes=True)


def _plan_start(
    connection: Connection, before: Subscription, request: ChangeBillingPeriod, first_id: str
) -> SubscriptionStarted:
    """Returns the successor's start event. Its default id is `first_id` with a number."""
    day, old = request.effective_on, before.started
    if request.term == old.term:
        raise InvalidRequest(f"{before.id} has that billing period already; change its price instead")
    if connection.scalar(select(stripe_subscriptions.c.account).filter_by(subscription=before.id)):
        raise InvalidRequest(f"{before.id} comes from Stripe; change its billing period there")
    if any(hold.waiting_terms(before) for hold in read_holds(connection, [before.id]).values()):
        raise Conflict(
            f"first say whether the imported billing periods of {before.id} were invoiced elsewhere"
        )
    numbered = (f"{first_id[:90]}-{number}" for number in count(2))
    id = request.successor or before.successor
    return start_event_type(request.term)(
        account=old.account,
        subscription=id or next(one for one in numbered if find_subscription(connection, one) is None),
        deployment=before.deployment_on(day),
        targets=before.targets_on(day),
        price=parse_amount(request.price),
        currency=old.currency,
        term=request.term,
        starts_on=day,
        language=old.language,
        plan=before.plan_on(day),
        predecessor=before.id,
    )


def _store_change(
    connection: Connection,
    before: Subscription,
    started: SubscriptionStarted,
    request: ChangeBillingPeriod,
    clock: Clock,
    key: str | None,
) -> tuple[Subscription, Subscription]:
    """Records the events of the change, unless it was made already. Returns the two subscriptions."""
    id, day = started.subscription, started.starts_on
    if existing := find_subscription(connection, id):
        asked = attrgetter("term", "price", "starts_on")
        if before.successor == id and asked(existing.started) == asked(started):
            return before, existing
        if not before.successor:
            raise Conflict(f"{id} exists already; choose another ID for the new subscription")
    if before.successor:
        raise Conflict(f"{before.id} continues as {before.successor}; change that one, or undo the change")
    if before.ends_on:
        raise Conflict(f"{before.id} is cancelled; first withdraw the cancellation")
    end = SubscriptionCancelled(started.account, before.id, day, id)
    ended, is_new = append_event(connection, end, clock, key, last_event=request.last_event)
    if not is_new:
        raise Conflict(f"the change of {before.id} with this key was undone; choose a new key")
    successor, _ = append_event(connection, started, clock, product=read_product(connection, before.id))
    for change in before.changes:
        carried = structs.replace(change, subscription=id, price=UNSET)  # a price is for the old period
        has_rest = carried.plan is not UNSET or carried.deployment or isinstance(carried.targets, tuple)
        if change.effective_on > day and has_rest:
            successor, _ = append_event(connection, carried, clock)
    return ended, successor


def _describe(
    connection: Connection, ended: Subscription, successor: Subscription, rules: InvoicingRules, clock: Clock
) -> dict[str, object]:
    """Returns the fields of the response, except the invoices to void. The caller must roll back: the first
    invoice depends on the predecessor's last, so that one is issued here if it is still to come."""
    day, today = successor.started.starts_on, local_date(clock(), rules.zone)
    days, amount, is_deducted = 0, 0, not rules.credits_only
    for term in (term for term in ended.terms() if term[1] > day):
        invoiced = read_invoiced_terms(connection, ended.id).get(term[0])
        fee = invoiced.fee if invoiced else ended.price_on(term[0])
        amount = price_difference(ended, term, fee, day) - price_difference(ended, term, fee)
        days = (term[1] - day).days
        if is_deducted and term in read_uninvoiced_terms(connection, {ended.id: ended})[ended.id]:
            with suppress(InvoiceBlocked):
                issue_term(connection, ended, term, rules, clock)
        elif invoiced is None or invoiced.is_void:
            is_deducted = False
    first = find_next_invoice(connection, successor, rules)
    product = read_product(connection, successor.id)
    return {
        "successor": describe_subscription(successor, today, accepted_terms(connection), product),
        "unused_days": days,
        "unused_amount": format_amount(amount),
        "is_deducted": is_deducted,
        "dropped_prices": sorted(
            {
                one.effective_on
                for one in ended.changes
                if one.effective_on > day and isinstance(one.price, Amount)
            }
        ),
        "first_invoice": first and preview_invoice(connection, successor, first, rules),
    }
