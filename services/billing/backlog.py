"""What a round of invoicing needs to know of all subscriptions and the whole ledger.

It follows from the append-only tables and the date, so it is read again only when they change. What depends
on anything else, such as the time, an address or a closed month, is decided anew in each round.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from sqlalchemy import Connection

from services.billing.customers.parties import InvoicingRules
from services.billing.gauges import LedgerFigures, read_ledger_figures
from services.billing.invoices.credit_notes import is_to_refund
from services.billing.invoices.schedule import list_pending_ids
from services.billing.invoices.unsettled import list_unsettled
from services.billing.invoices.write_offs import list_to_write_off
from services.billing.runtime.change_cache import ChangeCache
from shared.calendar import local_date
from shared.time import Instant


class Backlog(Struct, frozen=True):
    """The subscriptions that have a pending invoice, those that have ended with credit left, and the figures
    for the gauges."""

    to_invoice: list[str]
    to_refund: list[str]
    figures: LedgerFigures
    to_write_off: Sequence[str] = ()
    """The subscriptions whose write-offs are not up to date."""


def read_backlog(
    connection: Connection, rules: InvoicingRules, now: Instant, cache: ChangeCache[Backlog]
) -> Backlog:
    """The backlog as of `now`. The `cache` is for these `rules` alone, in whatever time zone."""
    today = local_date(now, rules.zone)

    def read() -> Backlog:
        unsettled = list(list_unsettled(connection, credits_only=rules.credits_only))
        return Backlog(
            list_pending_ids(connection, rules, today),
            [one.subscription for one in unsettled if is_to_refund(one)],
            read_ledger_figures(connection, unsettled, today),
            list_to_write_off(connection, rules, today),
        )

    return cache.read(connection, now, (today, rules.zone, rules.credits_only), read)
