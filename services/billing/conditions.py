"""Finds the conditions (problems that need a person) that show in billing's database. The other conditions in
`conditions.toml` come from metrics."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import date
from weakref import WeakKeyDictionary

from sqlalchemy import Connection, Engine, func, select

from garant.client.conditions import ConditionCase
from garant.money import format_amount
from garant.time import DAY, HOUR
from services.billing.credits.balances import compute_balances, is_deductible
from services.billing.credits.sums import HELD_CREDITS, UNANSWERED_IMPORTS, UNCLAIMED_CREDITS, read_ledgers
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.write_offs import list_wrongly_lapsed
from services.billing.open_items.items import list_open_items
from services.billing.restore.invoices import is_restore_unconfirmed
from services.billing.runtime.change_cache import ChangeCache
from services.billing.statements.emails.store import count_outdated
from services.billing.stripe_sync.store import describe_sync
from services.billing.subscriptions.mismatches import list_mismatches, read_published_histories
from services.billing.subscriptions.store import read_subscription_pages
from services.billing.subscriptions.usage.missing import HAS_USAGE, list_missing_usage
from services.billing.summaries import read_summaries
from services.billing.tables import closed_months, ledger_entries, usage_fees
from services.billing.transfers.batches.store import list_open_batches
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.store import count_to_deduct
from shared.calendar import local_date
from shared.conditions.declarations import Finding
from shared.database import Clock, read_transaction

_MAX_BATCH_OPEN_MS = 3 * DAY
_CLAIMS = select(HELD_CREDITS.c.entry).filter_by(review="claim")
_UNCLAIMED_IMPORTS = UNANSWERED_IMPORTS.where(ledger_entries.c.credit.in_(select(UNCLAIMED_CREDITS.c.credit)))
_OWED_WITH_USAGE = (
    select(ledger_entries.c.subscription)
    .where(ledger_entries.c.subscription.in_(select(usage_fees.c.subscription)))
    .group_by(ledger_entries.c.subscription)
    .having(func.sum(ledger_entries.c.amount) > 0)
)
_MONTHS_REVISED = select(func.sum(closed_months.c.revision)).where(HAS_USAGE)
"""The query for a number that grows when a closed month is revised, which `ChangeCache` does not notice. It
goes into the cache key. Only the checks of usage fees need it, so it is NULL until a usage fee is entered."""
_ledger_cases: WeakKeyDictionary[Engine, ChangeCache[list[Finding]]] = WeakKeyDictionary()


def find_conditions(
    engine: Engine,
    rules: InvoicingRules,
    connector: Connector | None,
    clock: Clock,
    why_unchecked: Callable[[], str] = str,
) -> list[Finding]:
    """Returns billing's problems that need a person now. `connector` is the client of the external billing
    system that issues the invoices, if there is one."""
    found: list[Finding] = []
    today = local_date(clock(), rules.zone)
    if problem := why_unchecked():
        found.append(("credits_unchecked", ConditionCase(detail=problem)))
    with read_transaction(engine) as connection:
        if is_restore_unconfirmed(connection):
            found.append(("invoicing_paused", ConditionCase()))
        if imported := read_summaries(connection, rules, clock()).imported.invoices:
            found.append(("imported_invoices", ConditionCase(value=imported)))
        for credit, amount in list_wrongly_lapsed(connection, rules, today):
            owed = f"{credit.currency} {format_amount(amount)}"
            found.append(("credit_wrongly_lapsed", ConditionCase(subject=credit.credit, detail=owed)))
        if items := list_open_items(connection, rules, today, connector):
            found.append(("open_items", ConditionCase(value=len(items), stage=len(items))))
        key = today, rules.credits_only, connection.scalar(_MONTHS_REVISED)
        found += _ledger_cases.setdefault(engine, ChangeCache()).read(
            connection, clock(), key, lambda: list(_find_ledger_cases(connection, rules, today))
        )
        for id, mismatch in list_mismatches(connection, read_published_histories(connection)):
            found.append(("subscription_mismatched", ConditionCase(subject=id, detail=mismatch.describe())))
        outdated, latest_at = count_outdated(connection)
        if outdated:  # new cases notify staff again, but at most once an hour
            found.append(("statements_outdated", ConditionCase(value=outdated, stage=latest_at // HOUR)))
        if rules.credits_only and connector is None:
            credits, newest = count_to_deduct(connection)
            if credits:  # each new credit notifies staff again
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


def _find_ledger_cases(connection: Connection, rules: InvoicingRules, today: date) -> Iterator[Finding]:
    if claims := connection.scalars(_CLAIMS).all():
        yield "claims_waiting", ConditionCase(value=len(claims), stage=max(claims))
    if imports := [row.entry for row in connection.execute(_UNCLAIMED_IMPORTS)]:  # no list of holds has them
        yield "imported_credits", ConditionCase(value=len(imports), stage=max(imports))
    if missing := list_missing_usage(connection, today):  # each later month notifies staff again
        latest = max(one.month for one in missing)
        yield "usage_missing", ConditionCase(value=len(missing), stage=int(latest.replace("-", "")))
    ids = [] if rules.credits_only else connection.scalars(_OWED_WITH_USAGE).all()
    for page in read_subscription_pages(connection, ids):
        free = [id for id, one in page.items() if one.runs_on(today) and not one.price_on(today)]
        for id, ledger in read_ledgers(connection, free).items():
            for balance in compute_balances(ledger):
                if balance.open > 0 and is_deductible(balance, *page[id].payer):
                    owed = f"{balance.currency} {format_amount(balance.open)}"
                    yield "credit_without_fee", ConditionCase(subject=balance.credit, detail=owed)
