"""Reads who has invoiced which billing periods: Garant, or another system."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from datetime import date
from itertools import takewhile

from sqlalchemy import Connection, func, select

from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.events.codec import decode_event
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.issuer_times import read_other_times
from services.billing.invoices.import_holds import read_holds
from services.billing.invoices.invoiced_terms import read_terms_of_all
from services.billing.invoices.schedule import read_uninvoiced_terms
from services.billing.open_items.uncharged import Cutover, Invoicing
from services.billing.subscriptions.state import Subscription
from services.billing.tables import IS_NOT_USAGE, invoice_starts, invoices, subscription_events


def read_invoicing(
    connection: Connection, some: Mapping[str, Subscription], rules: InvoicingRules
) -> dict[str, Invoicing]:
    """Returns the `Invoicing` of each subscription in the batch `some`, by id."""
    invoiced, uninvoiced = read_terms_of_all(connection, some), read_uninvoiced_terms(connection, some)
    other_times = read_other_times(connection, credits_only=rules.credits_only)
    holds = read_holds(connection, some)
    cutovers = _read_cutovers(connection, some)
    started_at, changed_at, ended_at = _read_times(connection, some)
    found, first_invoice_at = {}, connection.scalar(select(func.min(invoices.c.issued_at)))
    for id in some:
        terms = invoiced.get(id, {})
        last = max(terms, default=date.min)
        again = takewhile(last.__ge__, (start for start, _ in uninvoiced[id]))
        found[id] = Invoicing(
            terms,
            () if rules.credits_only else set(again),
            cutovers[id],
            holds[id].imported_on if id in holds and holds[id].decision != "released" else date.min,
            first_invoice_at,
            started_at[id],
            changed_at[id],
            ended_at.get(id, 0),
            other_times,
            rules.credits_only,
            rules.zone,
        )
    return found


def _read_cutovers(connection: Connection, some: Mapping[str, Subscription]) -> dict[str, list[Cutover]]:
    found, restored = defaultdict[str, list[Cutover]](list), set[str]()
    c = invoice_starts.c
    query = select(c.subscription, c.invoice_from, c.set_at).where(c.subscription.in_(some))
    for id, invoice_from, set_at in connection.execute(query.order_by(c.sequence)):
        if invoice_from is None:
            restored.add(id)
            continue
        found[id].append(Cutover(invoice_from, None if id in restored else set_at))
        restored.discard(id)
    return found


def _read_times(
    connection: Connection, some: Mapping[str, Subscription]
) -> tuple[dict[str, int], dict[str, list[int]], dict[str, int]]:
    """Returns when each subscription's start, its changes and its present end date were recorded."""
    changed_at, ended_at, ends = defaultdict[str, list[int]](list), dict[str, int](), dict[str, date | None]()
    started_at, c = dict[str, int](), subscription_events.c
    query = select(c.subscription, c.recorded_at, c.event).where(c.subscription.in_(some), IS_NOT_USAGE)
    for id, at, text in connection.execute(query.order_by(c.sequence)):
        started_at.setdefault(id, at)
        if isinstance(event := decode_event(text.encode()), SubscriptionChanged):
            changed_at[id].append(at)
        elif isinstance(event, SubscriptionCancelled) and event.ends_on != ends.get(id):
            ended_at[id], ends[id] = at, event.ends_on
    return started_at, changed_at, ended_at
