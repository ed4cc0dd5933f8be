"""Lists the open items. An item is computed from the subscriptions, invoices and credits as they are now,
less what staff have recorded as settled. So it changes with its cause, and reverses if that is undone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from itertools import takewhile
from typing import Any
from weakref import WeakKeyDictionary

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, Row, func, select, union

from garant.client.billing.open_items import OpenItemKind
from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.money import Amount
from services.billing.credits.balances import PRICE, UnsettledCredit
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.import_holds import read_holds
from services.billing.invoices.invoiced_terms import read_terms_of_all
from services.billing.invoices.schedule import read_uninvoiced_terms
from services.billing.invoices.store import REPLACED_BY, Invoice
from services.billing.invoices.unsettled import list_unsettled
from services.billing.open_items.uncharged import Handover, Invoicing, find_differences
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import find_successor, read_subscription_pages, select_with_event
from services.billing.tables import (
    Among,
    credit_notes,
    invoice_starts,
    invoices,
    is_among,
    issuers,
    item_settlements,
    subscription_events,
    subscriptions,
    voids,
)
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.missing_credit_notes import list_missing_credit_notes
from services.billing.transfers.webhook_upserts import read_webhook_upserts

_BY_HAND = ("cannot-be-taken-back", "other-account-or-currency", "unknown-subscription", "price-changed")
"""The reasons for which an unsettled credit waits for a person. Held credits have a list of their own."""
_REVERSIBLE = ("not-invoiced", "charged-twice", "invoiced-elsewhere")
"""The kinds of item whose payment must be taken back if their cause disappears."""
_caches: WeakKeyDictionary[Engine, ChangeCache[list[Item]]] = WeakKeyDictionary()


class Item(Struct, frozen=True):
    """An open item, with the fields of `OpenItem`. Its id has three parts like a credit's, and its amounts
    are in hundredths."""

    item: str
    kind: OpenItemKind
    account: str
    subscription: str
    amount: Amount
    currency: str
    document: str | None = None
    first_day: date | None = None
    end: date | None = None
    reason: str | None = None
    settled: Amount = Amount(0)


def list_open_items(
    connection: Connection, rules: InvoicingRules, today: date, connector: Connector | None = None
) -> list[Item]:
    """Returns all open items in the order of their ids, from a cache. `connection` must be a
    `read_transaction`. `connector` is the client of the system that issues the invoices, if there is one."""

    def key() -> object:
        for_connector = connector and (today, read_webhook_upserts(connection))
        return rules, _read_other_since(connection, rules), for_connector

    def read(among: Among) -> dict[str, list[Item]]:
        missing = list_missing_credit_notes(connection, connector, rules.zone, today, among)
        return read_open_items(connection, rules, among, missing)

    return _caches.setdefault(connection.engine, ChangeCache()).read_each(
        connection,
        key,
        read,
        lambda found: sorted((one for some in found.values() for one in some), key=lambda one: one.item),
    )


def read_open_items(
    connection: Connection, rules: InvoicingRules, among: Among, credits: Iterable[UnsettledCredit] = ()
) -> dict[str, list[Item]]:
    """Returns the open items of the subscriptions in `among`, by subscription id. `credits` are further
    credits that need a person."""
    found = defaultdict[str, dict[str, Item]](dict)
    unsettled = list(list_unsettled(connection, credits_only=rules.credits_only, among=among))
    credits = [
        *credits,
        *(credit for one in unsettled for credit in one.credits if credit.reason in _BY_HAND),
    ]
    for item in (
        *map(_describe_credit, credits),
        *(_describe_invoice(invoice) for one in unsettled for invoice in one.invoices_after_end),
        *_list_refunds(connection, among),
        *_list_differences(connection, rules, among),
    ):
        found[item.subscription][item.item] = item
    c, records = item_settlements.c, defaultdict[str, list[Row[Any]]](list)
    query = select(item_settlements, subscriptions.c.account).join(subscriptions)
    # The settlement of a price change is taken off at its source, because invoices must know of it too.
    query = query.where(is_among(c.subscription, among), c.undone_at.is_(None), c.kind != "price-changed")
    for row in connection.execute(query):
        records[row.item].append(row)
    for id, (row, *_) in records.items():
        gone = Item(id, row.kind, row.account, row.subscription, Amount(0), row.currency, row.document)
        if id in found[row.subscription] or row.kind in _REVERSIBLE:
            found[row.subscription][id] = _subtract(found[row.subscription].get(id, gone), records[id])
    return {id: left for id, some in found.items() if (left := [one for one in some.values() if one.amount])}


def _subtract(item: Item, records: Sequence[Row[Any]]) -> Item:
    """Returns the part of an item that its `records` leave open. No money moved for a waived amount, so a
    waiver can only bring the item closer to zero."""
    done = sum(one.amount for one in records if one.outcome == "done")
    rest = item.amount - done
    waived = sum(one.amount for one in records if one.outcome == "waived" and one.amount * rest > 0)
    return replace(item, amount=Amount(rest - min(waived, rest, key=abs)), settled=Amount(done))


def _describe_credit(one: UnsettledCredit) -> Item:
    item = Item(one.credit, "credit", one.account, one.subscription, one.amount, one.currency)
    if one.cause == PRICE:
        return replace(item, kind="price-changed", first_day=date.fromisoformat(one.period))
    return replace(item, reason=one.reason)


def _describe_invoice(invoice: Invoice) -> Item:
    id, days = f"{invoice.subscription}/invoice/{invoice.number}", (invoice.term_start, invoice.term_end)
    # An invoice that credits have paid in full must be voided too, to give the credits back.
    amount = invoice.total or Amount(sum(one.amount for one in invoice.lines if one.kind == "fee"))
    payer = invoice.account, invoice.subscription, amount, invoice.currency
    return Item(id, "invoice-after-end", *payer, invoice.number, *days)


def _list_refunds(connection: Connection, among: Among) -> Iterator[Item]:
    """Yields an item for each credit note, and for each void that has neither a credit note nor a
    replacement."""
    note, c = credit_notes.c, invoices.c
    notes = select(*note["account", "subscription", "total", "currency", "invoice", "number"])
    voided = select(*c["account", "subscription", "total", "currency"], c.number.label("invoice"), c.number)
    is_bare = REPLACED_BY.is_(None), ~select(note.number).where(note.invoice == c.number).exists()
    for query in (
        notes.where(is_among(note.subscription, among)),
        voided.join(voids).where(is_among(c.subscription, among), *is_bare),
    ):
        for account, id, total, currency, invoice, number in connection.execute(query):
            kind: OpenItemKind = "refund-if-paid" if invoice else "refund"
            document = invoice or number
            yield Item(f"{id}/refund/{document}", kind, account, id, total, currency, document)


def _list_differences(connection: Connection, rules: InvoicingRules, among: Among) -> Iterator[Item]:
    """Yields the results of `find_differences` as items. A subscription has one item of each kind, but one
    for each voided invoice."""
    handed_over = select(invoice_starts.c.subscription)
    changed = select_with_event(SubscriptionChanged).where(
        subscription_events.c.subscription.in_(handed_over)
    )
    voided = select(invoices.c.subscription).join(voids)
    queries = select_with_event(SubscriptionCancelled), changed, voided
    ids = connection.scalars(union(*(one.where(is_among(one.selected_columns[0], among)) for one in queries)))
    for page in read_subscription_pages(connection, ids.all()):
        successors = _find_successors(connection, page)
        invoicing = _read_invoicing(
            connection, {**page, **{one.id: one for one in successors.values()}}, rules
        )
        for id, subscription in page.items():
            moved_on, is_moved_here = None, subscription.successor is not None
            if successor := successors.get(id):
                moved_on = successor.started.starts_on
                is_moved_here |= not invoicing[successor.id].is_elsewhere(moved_on)
            elif subscription.successor:  # it never ran, but the customer was promised the prepaid days
                moved_on = subscription.ends_on
            items: dict[str, Item] = {}
            for one in find_differences(subscription, invoicing[id], moved_on, is_moved_here):
                is_void = one.kind == "not-invoiced"
                name = f"{id}/{one.kind}/{one.first_day}" if is_void else f"{id}/days/{one.kind}"
                number = invoicing[id].invoiced[one.first_day].number if is_void else None
                account, currency = subscription.payer
                new = Item(name, one.kind, account, id, Amount(0), currency, number, one.first_day)
                so_far = items.get(name, new)
                items[name] = replace(so_far, amount=Amount(so_far.amount + one.amount), end=one.end)
            yield from items.values()


def _find_successors(connection: Connection, page: Mapping[str, Subscription]) -> dict[str, Subscription]:
    """Returns the successors of a batch of subscriptions, by the predecessor's id."""
    c, ended = subscriptions.c, [one for one in page.values() if one.ends_on]
    accounts = select(c.account).where(c.account.in_({one.started.account for one in ended}))
    with_several = set(connection.scalars(accounts.group_by(c.account).having(func.count() > 1)))
    found = {one.id: find_successor(connection, one) for one in ended if one.started.account in with_several}
    return {id: one for id, one in found.items() if one}


def _read_invoicing(
    connection: Connection, some: Mapping[str, Subscription], rules: InvoicingRules
) -> dict[str, Invoicing]:
    invoiced, uninvoiced = read_terms_of_all(connection, some), read_uninvoiced_terms(connection, some)
    holds, other_since = read_holds(connection, some), _read_other_since(connection, rules)
    starts = select(invoice_starts).where(invoice_starts.c.subscription.in_(some)).order_by("sequence")
    starts_of = _group(connection.execute(starts))
    c = subscription_events.c
    events = select(c.subscription, c.recorded_at).where(c.subscription.in_(some)).order_by(c.sequence)
    changes, ends = (
        _group(connection.execute(events.where(c.event.startswith(f'{{"type":"{kind.__name__}"'))))
        for kind in (SubscriptionChanged, SubscriptionCancelled)
    )
    found = {}
    for id in some:
        handovers, is_restored = list[Handover](), False
        for row in starts_of[id]:
            if row.invoice_from is not None:
                # Staff may decide long after an import, and the other system knows nothing from meanwhile.
                at = 0 if id in holds and not handovers else row.set_at
                handovers.append(Handover(row.invoice_from, None if is_restored else at))
            is_restored = row.invoice_from is None
        terms = invoiced.get(id, {})
        last = max(terms, default=date.min)
        again = takewhile(last.__ge__, (start for start, _ in uninvoiced[id]))
        found[id] = Invoicing(
            terms,
            () if rules.credits_only else set(again),
            handovers,
            [row.recorded_at for row in changes[id]],
            max((row.recorded_at for row in ends[id]), default=0),
            other_since,
            rules.zone,
        )
    return found


def _group(rows: Iterable[Row[Any]]) -> defaultdict[str, list[Row[Any]]]:
    groups = defaultdict[str, list[Row[Any]]](list)
    for row in rows:
        groups[row.subscription].append(row)
    return groups


def _read_other_since(connection: Connection, rules: InvoicingRules) -> int | None:
    """Returns since when another system has issued the invoices (ms), or None if Garant issues them. If the
    switch was not recorded, as when a setting makes it, Garant's last invoice counts."""
    if not rules.credits_only:
        return None
    c = issuers.c
    last_here = select(func.coalesce(func.max(c.sequence), 0)).where(c.invoiced_here).scalar_subquery()
    chosen_at = connection.scalar(
        select(c.chosen_at).where(c.sequence > last_here).order_by(c.sequence).limit(1)
    )
    return chosen_at or connection.scalar(select(func.max(invoices.c.issued_at))) or 0
