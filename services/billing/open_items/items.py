"""Lists the open items. An item is computed from the subscriptions, invoices and credits as they are now,
less what staff have recorded as settled. So it changes with its cause, and reverses if that is undone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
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
from services.billing.customers.seller.issuer_times import read_other_times
from services.billing.invoices.store import REPLACED_BY, Invoice
from services.billing.invoices.unsettled import list_unsettled
from services.billing.open_items.invoicing import read_invoicing
from services.billing.open_items.uncharged import find_differences
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import find_successor, read_subscription_pages, select_with_event
from services.billing.tables import (
    Among,
    credit_notes,
    invoice_starts,
    invoices,
    is_among,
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
        return rules, read_other_times(connection, credits_only=rules.credits_only), for_connector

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
    rest = item.amount - done if item.kind in _REVERSIBLE else max(item.amount - done, 0)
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
    """Yields an item for each credit note that refunds credit, and for each void invoice. A payment for a
    void invoice counts towards its replacement, so only what exceeds the replacement is to be refunded."""
    note, c, replacements = credit_notes.c, invoices.c, invoices.alias()
    notes = select(*note["account", "subscription", "total", "currency", "number"])
    for account, id, total, currency, number in connection.execute(
        notes.where(note.invoice.is_(None), is_among(note.subscription, among))
    ):
        yield Item(f"{id}/refund/{number}", "refund", account, id, total, currency, number)
    totals = func.coalesce(note.total, c.total), replacements.c.total
    voided = (
        select(c.account, c.subscription, c.currency, c.number, *totals)
        .join_from(invoices, voids)
        .outerjoin(credit_notes, note.invoice == c.number)
        .outerjoin(replacements, replacements.c.number == REPLACED_BY)
        .where(is_among(c.subscription, among))
    )
    for account, id, currency, number, total, new in connection.execute(voided):
        amount, reason = Amount(max(total - (new or 0), 0)), None if new is None else "replaced"
        yield Item(
            f"{id}/refund/{number}", "refund-if-paid", account, id, amount, currency, number, reason=reason
        )


def _list_differences(connection: Connection, rules: InvoicingRules, among: Among) -> Iterator[Item]:
    """Yields the results of `find_differences` as items."""
    with_cutover = select(invoice_starts.c.subscription)
    changed = select_with_event(SubscriptionChanged).where(
        subscription_events.c.subscription.in_(with_cutover)
    )
    voided = select(invoices.c.subscription).join(voids)
    other_times, c = read_other_times(connection, credits_only=rules.credits_only), subscription_events.c
    before_switch = select(c.subscription).where(c.recorded_at <= max(other_times, default=(0, 0))[0])
    queries = select_with_event(SubscriptionCancelled), changed, voided, before_switch
    ids = connection.scalars(union(*(one.where(is_among(one.selected_columns[0], among)) for one in queries)))
    for page in read_subscription_pages(connection, ids.all()):
        successors = _find_successors(connection, page)
        invoicing = read_invoicing(
            connection, {**page, **{one.id: one for one in successors.values()}}, rules
        )
        for id, subscription in page.items():
            moved_on, is_moved_here = None, subscription.successor is not None
            if successor := successors.get(id):
                moved_on = successor.started.starts_on
                is_moved_here |= not invoicing[successor.id].is_elsewhere(moved_on)
            account, currency = subscription.payer
            for one in find_differences(subscription, invoicing[id], moved_on, is_moved_here):
                about = account, id, Amount(one.amount), currency, None, one.first_day, one.end
                item = Item(f"{id}/{one.kind}/{one.term[0]}", one.kind, *about)
                if one.kind == "not-invoiced":
                    void = invoicing[id].invoiced.get(one.term[0])
                    reason = "switched" if rules.credits_only or not void else None
                    item = replace(item, document=void.number if void else None, reason=reason)
                yield item


def _find_successors(connection: Connection, page: Mapping[str, Subscription]) -> dict[str, Subscription]:
    """Returns the successors of a batch of subscriptions, by the predecessor's id."""
    c, ended = subscriptions.c, [one for one in page.values() if one.ends_on]
    accounts = select(c.account).where(c.account.in_({one.started.account for one in ended}))
    with_several = set(connection.scalars(accounts.group_by(c.account).having(func.count() > 1)))
    found = {one.id: find_successor(connection, one) for one in ended if one.started.account in with_several}
    return {id: one for id, one in found.items() if one}
