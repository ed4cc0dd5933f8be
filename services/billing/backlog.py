"""Reads the backlog: the subscriptions that need work in a round of invoicing, and the ledger's totals.

The backlog depends only on the append-only tables and the date, so only changed subscriptions are read again.
The time of day, addresses and closed months are not part of it: each round of invoicing checks them itself.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date
from functools import partial

from msgspec import Struct
from sqlalchemy import Connection

from garant.time import Instant
from services.billing.customers.parties import InvoicingRules
from services.billing.gauges import Figure, LedgerFigures, list_figures, sum_figures
from services.billing.invoices.credit_notes import is_to_refund
from services.billing.invoices.schedule import find_pending_places
from services.billing.invoices.unsettled import list_unsettled
from services.billing.invoices.write_offs import list_to_write_off
from services.billing.runtime.change_cache import ChangeCache
from services.billing.tables import Among
from shared.calendar import local_date


class Backlog(Struct, frozen=True):
    """The work for a round of invoicing. `to_invoice` has the subscriptions with a pending invoice,
    `to_refund` the ended subscriptions with credit left, and `figures` the ledger's totals for the gauges."""

    to_invoice: list[str]
    to_refund: list[str]
    figures: LedgerFigures
    to_write_off: Sequence[str] = ()
    """The subscriptions whose write-offs are not up to date."""


class _Share(Struct, gc=False):
    """One subscription's part of the backlog. `place` is the sort key of its pending invoice, or ""."""

    place: str = ""
    is_to_refund: bool = False
    is_to_write_off: bool = False
    figures: tuple[Figure, ...] = ()


def read_backlog(
    connection: Connection, rules: InvoicingRules, now: Instant, cache: ChangeCache[Backlog]
) -> Backlog:
    """Returns the backlog as of `now`. With the `cache` of earlier calls, only changes are read again."""
    today = local_date(now, rules.zone)
    reading = partial(_read_shares, connection, rules, today)
    return cache.read_each(connection, lambda: (today, rules), reading, _sum_shares, now)


def _read_shares(
    connection: Connection, rules: InvoicingRules, today: date, among: Among
) -> dict[str, _Share]:
    shares = defaultdict[str, _Share](_Share)
    unsettled = list(list_unsettled(connection, credits_only=rules.credits_only, among=among))
    for id, place in find_pending_places(connection, rules, today, among).items():
        shares[id].place = place
    for one in filter(is_to_refund, unsettled):
        shares[one.subscription].is_to_refund = True
    for id in list_to_write_off(connection, rules, today, among):
        shares[id].is_to_write_off = True
    for id, figure in list_figures(connection, unsettled, today, among):
        shares[id].figures += (figure,)
    return shares


def _sum_shares(shares: Mapping[str, _Share]) -> Backlog:
    return Backlog(
        sorted((id for id, one in shares.items() if one.place), key=lambda id: shares[id].place),
        [id for id, one in shares.items() if one.is_to_refund],
        sum_figures(figure for one in shares.values() for figure in one.figures),
        [id for id, one in shares.items() if one.is_to_write_off],
    )
