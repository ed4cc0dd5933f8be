"""The overview for the console's start page: the targets that subscriptions depend on, and the invoices that
are blocked or waiting."""

from __future__ import annotations

from functools import lru_cache

from fastapi import APIRouter
from sqlalchemy import Connection, Engine, select

from garant.client.billing.overview import BlockedInvoices, Dependents, Overview, Reason
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import has_seller, with_chosen_issuer
from services.billing.features import read_features
from services.billing.restore.invoices import UNCONFIRMED, is_restore_unconfirmed
from services.billing.runtime.change_cache import ChangeCache
from services.billing.stripe_sync.store import describe_sync
from services.billing.summaries import NextInvoice, Promises, Summaries, read_summaries
from services.billing.tables import batch_lines
from shared.database import Clock, read_transaction
from shared.web.api import Text

_ACCOUNTS_MOST = 10
_VERSIONS_KEPT = 3
"""How many earlier versions of the target list are kept, so that a client can get only the changes. A client
with an older version, or with one that only another instance has sent, gets the whole list."""


def overview_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, has_stripe: bool = False, has_connector: bool = False
) -> APIRouter:
    routes = APIRouter(tags=["subscriptions"])
    sent: dict[str, Promises] = {}
    features = ChangeCache[list[str]]()  # every page of the console asks for them

    @routes.get("/overview")
    def show(targets_version: Text | None = None) -> Overview:
        """Shows the targets that subscriptions depend on today, and the waiting invoices. To get only the
        changed targets, send the `targets_version` of the last response (an empty one at first)."""
        nonlocal sent
        now = clock()
        with read_transaction(engine) as connection:
            summaries = read_summaries(connection, rules, now)
            overview = _describe_overview(connection, summaries, sent.get(targets_version or ""))
            overview.stripe = describe_sync(connection, now) if has_stripe else None
        if targets_version is not None:
            overview.targets_version = summaries.promises_version
            # A new dict, because other threads read it.
            sent = dict([*sent.items()][-_VERSIONS_KEPT:]) | {summaries.promises_version: summaries.promises}
        return overview

    @routes.get("/features")
    def show_features() -> list[str]:
        """Lists the features in use, based on the terms, the issuer of invoices and billing's data."""
        with read_transaction(engine) as connection:
            now = clock()
            setup = with_chosen_issuer(connection, rules), has_seller(connection, rules)
            found = features.read(connection, now, setup, lambda: read_features(connection, rules, now))
            has_batches = connection.execute(select(batch_lines.c.number).limit(1)).first() is not None
        return found + ["batches"] * has_batches + ["connector"] * has_connector

    return routes


def _describe_overview(connection: Connection, summaries: Summaries, known: Promises | None) -> Overview:
    """Builds the overview. `known` is the client's target list. If it is given, only changes are listed."""
    return Overview(
        subscriptions=len(summaries.by_id),
        targets=summaries.promised_targets if known is None else _list_changes(known, summaries.promises),
        only_changed_targets=known is not None,
        first_starts_on=summaries.first_starts_on,
        blocked=_group_blocked(summaries, is_restore_unconfirmed(connection)),
        imported=summaries.imported,
    )


def _list_changes(before: Promises, after: Promises) -> list[Dependents]:
    changed = set() if before is after else {target for target, _ in before.items() ^ after.items()}
    found = ((target, *after.get(target, (0, ""))) for target in sorted(changed, key=lambda one: one or ""))
    return [
        Dependents(target=target, subscriptions=count, account=account) for target, count, account in found
    ]


@lru_cache(maxsize=1)
def _group_blocked(summaries: Summaries, is_unconfirmed: bool) -> list[BlockedInvoices]:
    """Groups the blocked invoices so that one action, such as entering an address, unblocks a whole group. If
    many accounts are blocked for the same reason, they form a single group."""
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
        code=first.blocked_code if first.reason == reason else reason,
        invoices=len(invoices),
        account=first.account if all(one.account == first.account for one in invoices) else None,
        currency=first.currency,
    )
