"""Finds billing's conditions in its database. The others in `conditions.toml` come from metrics."""

from __future__ import annotations

from collections.abc import Callable
from weakref import WeakKeyDictionary

from sqlalchemy import Engine, select

from garant.client.conditions import ConditionCase
from garant.money import format_amount
from garant.time import DAY, HOUR
from services.billing.credits.sums import HELD_CREDITS
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.write_offs import list_wrongly_lapsed
from services.billing.restore.invoices import is_restore_unconfirmed
from services.billing.runtime.change_cache import ChangeCache
from services.billing.statements.emails.store import count_outdated
from services.billing.stripe_sync.store import describe_sync
from services.billing.summaries import read_summaries
from services.billing.transfers.batches.store import list_open_batches
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.store import count_to_deduct
from shared.calendar import local_date
from shared.conditions.declarations import Finding
from shared.database import Clock, read_transaction

_MAX_BATCH_OPEN_MS = 3 * DAY
_CLAIMS = select(HELD_CREDITS.c.entry).filter_by(review="claim")
_waiting_claims: WeakKeyDictionary[Engine, ChangeCache[list[int]]] = WeakKeyDictionary()


def find_conditions(
    engine: Engine,
    rules: InvoicingRules,
    connector: Connector | None,
    clock: Clock,
    why_unchecked: Callable[[], str] = str,
) -> list[Finding]:
    """The cases that need a person now.

    `connector` leads to the system that issues the invoices, if one is connected.
    """
    found: list[Finding] = []
    if problem := why_unchecked():
        found.append(("credits_unchecked", ConditionCase(detail=problem)))
    with read_transaction(engine) as connection:
        if is_restore_unconfirmed(connection):
            found.append(("invoicing_paused", ConditionCase()))
        if imported := read_summaries(connection, rules, clock()).imported.invoices:
            found.append(("imported_invoices", ConditionCase(value=imported)))
        for credit, amount in list_wrongly_lapsed(connection, rules, local_date(clock(), rules.zone)):
            owed = f"{credit.currency} {format_amount(amount)}"
            found.append(("credit_wrongly_lapsed", ConditionCase(subject=credit.credit, detail=owed)))
        cache = _waiting_claims.setdefault(engine, ChangeCache())
        if claims := cache.read(connection, clock(), None, lambda: list(connection.scalars(_CLAIMS))):
            found.append(("claims_waiting", ConditionCase(value=len(claims), stage=max(claims))))
        outdated, latest_at = count_outdated(connection)
        if outdated:  # staff are told again when others join them, but once an hour at most
            found.append(("statements_outdated", ConditionCase(value=outdated, stage=latest_at // HOUR)))
        if rules.credits_only and connector is None:
            credits, newest = count_to_deduct(connection)
            if credits:  # staff are told again whenever another credit joins them
                found.append(("credits_to_deduct", ConditionCase(value=credits, stage=newest)))
        for batch, made_at in list_open_batches(connection).items():
            if clock() - made_at >= _MAX_BATCH_OPEN_MS:
                found.append(("batch_open", ConditionCase(subject=batch)))
        if getattr(connector, "name", None) == "stripe":
            sync = describe_sync(connection, clock())
            if sync.problem and sync.state == "following":
                found.append(("stripe_unread", ConditionCase(detail=sync.problem)))
            if sync.unmapped:
                found.append(("stripe_unmapped", ConditionCase(value=sum(sync.unmapped.values()))))
    return found
