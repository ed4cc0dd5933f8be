"""The hold on a subscription's terms that began before it was imported: another system has probably invoiced
them."""

from __future__ import annotations

from collections.abc import Collection
from datetime import date
from itertools import takewhile

from msgspec import Struct
from sqlalchemy import Connection, bindparam, exists, func, select

from services.billing.subscriptions.state import Subscription, Term
from services.billing.tables import import_holds, invoice_starts, invoices

IS_WAITING = ~exists().where(invoice_starts.c.subscription == import_holds.c.subscription)
"""The condition for holds on which nobody has decided. A restore's hold takes the place of an import's."""
_hold, _issued = import_holds.c, invoices.c
_LAST_INVOICED = select(func.max(_issued.term_start)).where(
    _issued.subscription == _hold.subscription,
    _issued.term_start <= _hold.imported_on,
    _issued.term_start < _issued.term_end,
)
_HOLDS = select(
    _hold.subscription, _hold.imported_on, _hold.decision, _LAST_INVOICED.scalar_subquery(), IS_WAITING
)
_HOLDS_AMONG = _HOLDS.where(_hold.subscription.in_(bindparam("ids", expanding=True)))


class ImportHold(Struct, frozen=True):
    """`last_invoiced` is the first date of the last term that it covers and that has an invoice."""

    imported_on: date
    decision: str | None = None
    last_invoiced: date | None = None
    is_waiting: bool = True

    def covers(self, term: Term) -> bool:
        """A term that begins on the day of the import has begun before it, at 00:00."""
        return term[0] <= self.imported_on

    def is_released(self, term: Term) -> bool:
        return self.decision == "released" and self.covers(term)

    def waiting_terms(self, subscription: Subscription) -> list[Term]:
        return list(takewhile(self.covers, subscription.terms())) if self.is_waiting else []


def read_holds(connection: Connection, ids: Collection[str] | None = None) -> dict[str, ImportHold]:
    """The holds of all subscriptions, or of those among `ids`, whether decided or not."""
    rows = connection.execute(_HOLDS if ids is None else _HOLDS_AMONG, {"ids": list(ids or ())})
    return {id: ImportHold(*values) for id, *values in rows}


def has_waiting_terms(connection: Connection, subscription: Subscription) -> bool:
    """Whether a person has yet to decide on some of its terms."""
    hold = read_holds(connection, [subscription.id]).get(subscription.id)
    return hold is not None and bool(hold.waiting_terms(subscription))
