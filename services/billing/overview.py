"""What the console's Today needs to know of all subscriptions at once: the targets that they depend on, and
the invoices that are blocked or wait."""

from __future__ import annotations

from functools import lru_cache

from fastapi import APIRouter
from sqlalchemy import Connection, Engine

from services.billing.customers.parties import InvoicingRules
from services.billing.restore.invoices import UNCONFIRMED, is_restore_unconfirmed
from services.billing.runtime.change_cache import ChangeCache
from services.billing.stripe_sync.store import describe_sync
from services.billing.summaries import NextInvoice, Summaries, read_summaries
from shared.contracts.billing.overview import BlockedInvoices, Overview, Reason
from shared.database import Clock, read_transaction
from shared.time import Instant

_ACCOUNTS_MOST = 10


def overview_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, has_stripe: bool = False
) -> APIRouter:
    """The route."""
    routes = APIRouter(tags=["subscriptions"])

    @routes.get("/overview")
    def show() -> Overview:
        """Shows the targets that subscriptions depend on today, and the invoices that wait."""
        now = clock()
        with read_transaction(engine) as connection:
            overview = read_overview(connection, rules, now)
            overview.stripe = describe_sync(connection, now) if has_stripe else None
        return overview

    return routes


def read_overview(
    connection: Connection, rules: InvoicingRules, now: Instant, cache: ChangeCache[Summaries] | None = None
) -> Overview:
    """The overview as of `now`. `cache` takes the place of the one that all routes share."""
    summaries = read_summaries(connection, rules, now, cache)
    return Overview(
        subscriptions=len(summaries.by_id),
        targets=summaries.promised_targets,
        blocked=_group_blocked(summaries, is_restore_unconfirmed(connection)),
        imported=summaries.imported,
    )


@lru_cache(maxsize=1)
def _group_blocked(summaries: Summaries, is_unconfirmed: bool) -> list[BlockedInvoices]:
    """One entry for what a single action mends; where many accounts have the same reason, one for all."""
    if is_unconfirmed and summaries.next_invoices:
        return [_describe("restored", UNCONFIRMED, summaries.next_invoices)]
    groups: dict[tuple[Reason, str], dict[str, list[NextInvoice]]] = {}
    for one in summaries.next_invoices:
        if one.reason is not None:
            by_account = groups.setdefault((one.reason, one.currency if one.reason == "no-iban" else ""), {})
            by_account.setdefault(one.account, []).append(one)
    entries = []
    for (reason, _), by_account in groups.items():
        parts = list(by_account.values())
        if reason in ("no-seller", "seller", "no-iban") or len(parts) > _ACCOUNTS_MOST:
            parts = [[one for part in parts for one in part]]
        entries += [_describe(reason, part[0].blocked_by or "", part) for part in parts]
    return entries


def _describe(reason: Reason, message: str, invoices: list[NextInvoice]) -> BlockedInvoices:
    first = invoices[0]
    return BlockedInvoices(
        reason=reason,
        message=message,
        invoices=len(invoices),
        account=first.account if all(one.account == first.account for one in invoices) else None,
        currency=first.currency,
    )
