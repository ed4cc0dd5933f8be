"""Finds those conditions of `conditions.toml` that no metric shows."""

from __future__ import annotations

from sqlalchemy import Engine, func, select

from garant.client.conditions import ConditionCase
from services.billing.customers.parties import InvoicingRules
from services.billing.restore.invoices import is_restore_unconfirmed
from services.billing.stripe_sync.store import describe_sync
from services.billing.summaries import read_summaries
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.connector import Connector
from shared.conditions.declarations import Finding
from shared.database import Clock, read_transaction

_c = credit_transfers.c
_TO_DEDUCT = select(func.count(), func.max(_c.number)).where(_c.next_attempt_at.is_not(None), _c.amount > 0)


def find_conditions(
    engine: Engine, rules: InvoicingRules, connector: Connector | None, clock: Clock
) -> list[Finding]:
    """`connector` leads to the system that issues the invoices, if one is connected."""
    found: list[Finding] = []
    with read_transaction(engine) as connection:
        if is_restore_unconfirmed(connection):
            found.append(("invoicing_paused", ConditionCase()))
        if imported := read_summaries(connection, rules, clock()).imported.invoices:
            found.append(("imported_invoices", ConditionCase(value=imported)))
        if rules.credits_only and connector is None:
            credits, newest = connection.execute(_TO_DEDUCT).one()
            if credits:  # staff are told again whenever another credit joins them
                found.append(("credits_to_deduct", ConditionCase(value=credits, stage=newest)))
        if getattr(connector, "name", None) == "stripe":
            sync = describe_sync(connection, clock())
            if sync.problem and sync.state == "following":
                found.append(("stripe_unread", ConditionCase(detail=sync.problem)))
            if sync.unmapped:
                found.append(("stripe_unmapped", ConditionCase(value=sum(sync.unmapped.values()))))
    return found
