"""Finds the credits that no future invoice will settle, and the invoices for billing periods after a
subscription's end."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct
from sqlalchemy import Connection, Row, select

from garant.events import SubscriptionCancelled, SubscriptionChanged
from services.billing.credits.balances import (
    LedgerEntry,
    UnsettledCredit,
    as_price_change,
    compute_balances,
    find_unsettled,
)
from services.billing.credits.ledger import read_entries
from services.billing.credits.sums import HELD_CREDITS, list_open_credits, read_ledgers
from services.billing.credits.write_offs.owed import read_with_owed
from services.billing.invoices.draft import PriceChange
from services.billing.invoices.import_holds import read_holds
from services.billing.invoices.price_settlement import price_credit, read_changes_of_all, read_price_changes
from services.billing.invoices.schedule import is_continued, read_uninvoiced_terms
from services.billing.invoices.store import Invoice, list_invoices_after_end
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import (
    read_subscription_pages,
    read_subscriptions,
    select_with_event,
)
from services.billing.tables import Among, invoices
from shared.database.long_lists import MAX_IN_QUERY


class Unsettled(Struct, frozen=True):
    """The items of one subscription that regular invoicing will not settle. `credits` are credits that no
    future invoice will deduct or take back. `invoices_after_end` are invoices for billing periods after the
    subscription's end, which staff should void."""

    subscription: str
    credits: list[UnsettledCredit]
    invoices_after_end: list[Invoice]


def list_unsettled(
    connection: Connection, after: str = "", *, credits_only: bool = False, among: Among = None
) -> Iterator[Unsettled]:
    """Yields the unsettled credits and invoices of each subscription, in order of id, after the id `after`.

    Subscriptions with nothing unsettled are skipped. Subscriptions that have credits but were never started
    are included. Set `credits_only` if Garant handles only credits, and another system issues the invoices.
    """
    open_credits = list_open_credits(connection, among)
    with_credit = {one.subscription for one in open_credits}
    candidates = _find_candidates(connection, open_credits, credits_only) if among is None else among
    every_id = sorted(id for id in candidates if id > after)
    for start in range(0, len(every_id), MAX_IN_QUERY):
        some_ids = every_id[start : start + MAX_IN_QUERY]
        declared = read_subscriptions(connection, some_ids)
        ledgers = read_ledgers(connection, [id for id in some_ids if id in with_credit])
        ended = _find_ended(connection, declared, credits_only)
        priced = {
            id: one for id, one in declared.items() if (one.may_be_repriced if credits_only else id in ended)
        }
        changes = read_changes_of_all(connection, priced)
        after_end = list_invoices_after_end(connection, declared)
        for id in some_ids:
            credits = _unsettled_credits(
                connection, declared.get(id), ledgers[id], id in ended, changes.get(id, []), credits_only
            )
            if credits or after_end[id]:
                yield Unsettled(id, credits, after_end[id])


def _find_candidates(
    connection: Connection, credits: Sequence[Row[str, str, str, bool]], credits_only: bool
) -> set[str]:
    """Returns the ids of the subscriptions that may have unsettled credits or invoices. A subscription is
    left out only if it is still running and its next invoice can deduct all of its open `credits`."""
    ids = {*connection.scalars(select_with_event(SubscriptionCancelled))}
    ids.update(connection.scalars(select(HELD_CREDITS.c.subscription)))
    if credits_only:
        changed = invoices.c.subscription.in_(select_with_event(SubscriptionChanged))
        ids.update(connection.scalars(select(invoices.c.subscription).where(changed).distinct()))
    pages = read_subscription_pages(connection, list({one.subscription for one in credits} - ids))
    payers = {id: one.payer for page in pages for id, one in page.items()}
    ids.update(
        id
        for id, account, currency, is_doubtful in credits
        if is_doubtful or payers.get(id) != (account, currency)
    )
    return ids


def _find_ended(connection: Connection, some: Mapping[str, Subscription], credits_only: bool) -> set[str]:
    """Returns the ids of the subscriptions in the batch `some` that have an end date and no billing period
    left to invoice, not even a successor's. They may still get a final invoice."""
    ending = {id: one for id, one in some.items() if one.ends_on is not None}
    if not ending:
        return set()
    ended = {id for id, terms in read_uninvoiced_terms(connection, ending).items() if not next(terms, None)}
    if credits_only:
        return ended
    # A billing period that waits after an import may still get an invoice, which deducts credits.
    ended -= {id for id, hold in read_holds(connection, ended).items() if hold.waiting_terms(some[id])}
    return {id for id in ended if not is_continued(connection, some[id])}


def find_fully_invoiced(connection: Connection, some: Mapping[str, Subscription]) -> set[str]:
    """Returns the ids of the subscriptions in the batch `some` that get no further invoice from Garant, not
    even a final invoice."""
    ended = _find_ended(connection, some, credits_only=False)
    changes = read_changes_of_all(connection, {id: some[id] for id in ended})
    return {id for id in ended if not any(one.is_rise for one in changes.get(id, []))}


def read_unsettled(connection: Connection, subscription: Subscription) -> list[UnsettledCredit]:
    """Returns the open credits of one subscription that no future invoice will settle."""
    ledger = read_entries(connection, subscription.id)
    ended = bool(_find_ended(connection, {subscription.id: subscription}, credits_only=False))
    changes = read_price_changes(connection, subscription, ledger) if ended else []
    return _unsettled_credits(connection, subscription, ledger, ended, changes)


def _unsettled_credits(
    connection: Connection,
    subscription: Subscription | None,
    ledger: list[LedgerEntry],
    ended: bool,
    changes: list[PriceChange],
    credits_only: bool = False,
) -> list[UnsettledCredit]:
    if subscription is None:
        return find_unsettled(compute_balances(ledger), account=None, currency=None, ended=False)
    balances = read_with_owed(connection, subscription, ledger) if ended else compute_balances(ledger)
    prices = []
    if credits_only:
        # The other system does not know the periods that Garant invoiced, and Garant issues no more invoices.
        prices = [as_price_change(price_credit(subscription, one)) for one in changes]
    elif ended:
        # A refund for a lower price counts as leftover credit, and is taken back if it was paid before its
        # invoice was voided. A higher price leads to a final invoice, which deducts credits.
        balances += [price_credit(subscription, one) for one in changes if not one.is_rise]
        ended = not any(one.is_rise for one in changes)
    started = subscription.started
    return find_unsettled(balances, account=started.account, currency=started.currency, ended=ended) + prices
