"""Holds back the invoices for billing periods that began before their subscription was imported. Another
billing system has probably invoiced those periods already."""

from __future__ import annotations

from collections.abc import Collection
from datetime import date
from itertools import takewhile

from msgspec import Struct
from sqlalchemy import Connection, bindparam, exists, func, select

from services.billing.subscriptions.state import Subscription, Term
from services.billing.tables import import_holds, invoice_starts, invoices

IS_WAITING = ~exists().where(invoice_starts.c.subscription == import_holds.c.subscription)
"""The SQL criterion that an import hold still waits for staff to decide whether its periods are invoiced.

The wait ends when the subscription gets a row in `invoice_starts`. Normally the decision adds that row. A
restore that suspends the subscription's invoicing adds one too, and the suspension then replaces the hold.
"""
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
    """Holds back a subscription's invoices for the billing periods that began on or before `imported_on`. If
    Garant has invoiced any of these periods, `last_invoiced` is the start date of the latest one."""

    imported_on: date
    decision: str | None = None
    last_invoiced: date | None = None
    is_waiting: bool = True

    def covers(self, term: Term) -> bool:
        """Whether the billing period `term` began before the import. A period that begins on the day of the
        import is covered, because it began at 00:00."""
        return term[0] <= self.imported_on

    def is_released(self, term: Term) -> bool:
        return self.decision == "released" and self.covers(term)

    def waiting_terms(self, subscription: Subscription) -> list[Term]:
        return list(takewhile(self.covers, subscription.terms())) if self.is_waiting else []


def read_holds(connection: Connection, ids: Collection[str] | None = None) -> dict[str, ImportHold]:
    """Returns the import holds, decided or not, by subscription id. `ids` restricts the result to those
    subscriptions."""
    rows = connection.execute(_HOLDS if ids is None else _HOLDS_AMONG, {"ids": list(ids or ())})
    return {row[0]: ImportHold(*row[1:]) for row in rows}
