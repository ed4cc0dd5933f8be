"""Lists the billing periods that began before their subscription was imported, and records whether staff want
Garant to invoice them.

If staff choose "released", Garant invoices the subscription from its start. If they choose
"invoiced-elsewhere", it invoices from the day after the import. That date is stored as `invoice_from`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from typing import Literal

from msgspec import Struct
from sqlalchemy import Connection, Engine, insert, select, update

from garant.client.author import current_author
from garant.errors import Conflict
from garant.money import Amount
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, rates_for
from services.billing.customers.store import Parties, find_parties
from services.billing.invoices.import_holds import IS_WAITING, read_holds
from services.billing.invoices.preview import draft_for_parties
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import read_subscription, read_subscriptions
from services.billing.tables import Among, import_holds, invoice_starts, is_among, subscriptions
from shared.database import Clock, lock_names, read_transaction, write_transaction
from shared.database.long_lists import MAX_IN_QUERY

Decision = Literal["released", "invoiced-elsewhere"]


class WaitingTerms(Struct, frozen=True):
    """A subscription's billing periods that began before its import, oldest first. They are not invoiced
    until staff have decided on them."""

    subscription: Subscription
    imported_on: date
    terms: list[Term]


def list_waiting_terms(
    connection: Connection, after: str = "", account: str | None = None, among: Among = None
) -> Iterator[WaitingTerms]:
    """Yields each subscription whose billing periods from before its import still wait for a decision by
    staff. The subscriptions come in the order of their ids, starting after the id `after`."""
    c = import_holds.c
    query = select(c.subscription).where(IS_WAITING, c.subscription > after).order_by(c.subscription)
    query = query.where(is_among(c.subscription, among))
    if account is not None:
        query = query.join(subscriptions).where(subscriptions.c.account == account)
    ids = connection.scalars(query).all()
    for start in range(0, len(ids), MAX_IN_QUERY):
        yield from _read_waiting(connection, ids[start : start + MAX_IN_QUERY])


def _read_waiting(connection: Connection, ids: Sequence[str]) -> list[WaitingTerms]:
    holds, found = read_holds(connection, ids), read_subscriptions(connection, ids)
    return [
        WaitingTerms(found[id], holds[id].imported_on, terms)
        for id in ids
        if id in holds and (terms := holds[id].waiting_terms(found[id]))
    ]


def sum_waiting(
    connection: Connection, waiting: Sequence[WaitingTerms], rules: InvoicingRules
) -> list[Amount]:
    """Returns for each subscription in `waiting` the total that Garant would invoice for its waiting billing
    periods (see `sum_fees`)."""
    parties = find_parties(connection, rules, {one.subscription.payer for one in waiting})
    return [sum_fees(one.subscription, one.terms, parties[one.subscription.payer], rules) for one in waiting]


def sum_fees(
    subscription: Subscription,
    terms: Sequence[Term],
    parties: Parties | InvoiceBlocked,
    rules: InvoicingRules,
) -> Amount:
    """Returns the total that Garant would invoice for the billing periods `terms`, with VAT. Credits are left
    out, and so are adjustments for price changes within a period."""
    rates = rates_for(parties.seller, parties.customer) if isinstance(parties, Parties) else ()
    # Years of monthly periods have few different totals, so draft one example for each group of equals.
    alike, examples = Counter[object](), dict[object, tuple[Term, Amount]]()
    for term in terms:
        fee = subscription.price_on(term[0])
        first, last = (sum(rate.since <= day for rate in rates) for day in term)
        key = (fee, first) if first == last else term
        alike[key] += 1
        examples.setdefault(key, (term, fee))
    return Amount(
        sum(
            n * draft_for_parties(subscription, *examples[key], parties, rules).total
            for key, n in alike.items()
        )
    )


def decide_waiting_terms(
    engine: Engine, decision: Decision, subscription: str | None, clock: Clock, seen: int | None = None
) -> list[WaitingTerms]:
    """Records whether Garant invoices the billing periods from before an import, and returns the periods that
    the decision covers. If `subscription` is None, the decision applies to all subscriptions.

    Raises NotFound for an unknown subscription, and Conflict if the number of waiting periods differs from
    the number that staff have `seen`.
    """
    with read_transaction(engine) as connection:
        if subscription is None:
            waiting = list(list_waiting_terms(connection))
        else:
            waiting = _read_waiting(connection, [read_subscription(connection, subscription).id])
    count = sum(len(one.terms) for one in waiting)
    if waiting and seen not in (None, count):
        raise Conflict(f"{count} invoices are waiting now, not {seen}; look at them again")
    ids, decided = sorted(one.subscription.id for one in waiting), list[WaitingTerms]()
    for start in range(0, len(ids), MAX_IN_QUERY):
        with write_transaction(engine) as connection:
            decided += _decide(connection, ids[start : start + MAX_IN_QUERY], decision, clock)
    return decided


def _decide(connection: Connection, ids: list[str], decision: Decision, clock: Clock) -> list[WaitingTerms]:
    lock_names(connection, ids)
    waiting = _read_waiting(connection, ids)  # somebody else may have decided meanwhile
    if not waiting:
        return []
    starts = [
        {
            "subscription": one.subscription.id,
            "invoice_from": one.terms[0][0]
            if decision == "released"
            else one.imported_on + timedelta(days=1),
            "set_at": clock(),
        }
        for one in waiting
    ]
    connection.execute(insert(invoice_starts), starts)
    decided = import_holds.c.subscription.in_([one.subscription.id for one in waiting])
    connection.execute(
        update(import_holds).where(decided).values(decision=decision, decided_by=current_author())
    )
    return waiting
