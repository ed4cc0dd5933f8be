"""Names from earlier releases that are kept for compatibility. Billing itself does not use them."""

from __future__ import annotations

import json
from collections.abc import Collection
from datetime import date

from sqlalchemy import Connection, select

from garant.client.billing.customers import Party
from garant.client.billing.seller import SWISS_RATES, RateFrom, Seller
from garant.client.billing.subscriptions import DependentResponse, TargetDependentsResponse
from garant.time import Instant
from services.billing.customers.parties import InvoicingRules, rates_for
from services.billing.customers.vat import VatRate
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.subscriptions.plans import period_of_month
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from services.billing.subscriptions.target_dependents import list_targets
from services.billing.tables import customers
from shared.calendar import day_start
from shared.terms.versions import TermsVersions
from shared.user_input.countries import list_missing_parts

SWISS_VAT = tuple(VatRate(one.since, one.percent) for one in map(RateFrom.model_validate, SWISS_RATES))
MANY_SUBSCRIPTIONS, KEPT_MS = 1_000, 30_000
"""Obsolete cache settings. They have no effect, because the overview is always up to date."""


def seller_rates_for(self: Seller, customer: Party | None) -> tuple[VatRate, ...]:
    return rates_for(self, customer)


def find_dependents(
    connection: Connection, targets: Collection[str], day: date, *, or_later: bool = False
) -> dict[str, list[Subscription]]:
    """Maps each target to the subscriptions that depend on it on `day`. `or_later` includes later days."""
    found: dict[str, list[Subscription]] = {target: [] for target in targets}
    for _, subscription in sorted(read_subscriptions(connection).items()):
        for target in found.keys() & list_targets(subscription, day, or_later=or_later):
            found[target].append(subscription)
    return found


def describe_dependents(
    target: str, dependents: list[Subscription], limit: int = 20
) -> TargetDependentsResponse:
    first = [
        DependentResponse(subscription=one.id, account=one.started.account) for one in dependents[:limit]
    ]
    return TargetDependentsResponse(target=target, count=len(dependents), subscriptions=first)


def list_pending_ids(
    connection: Connection, rules: InvoicingRules, today: date, *, only_final: bool = False
) -> list[str]:
    """The subscriptions that have a pending invoice, in the order of `list_pending_invoices`."""
    pending = list_pending_invoices(
        connection, rules, Instant(day_start(today, rules.zone)), only_final=only_final
    )
    return [one.subscription.id for one in pending]


def is_judged_by_quarter(subscription: Subscription, month: date, versions: TermsVersions) -> bool:
    return period_of_month(subscription, month, versions).length == "quarter"


def find_accounts_with_address(
    connection: Connection, accounts: Collection[str] | None = None, seller_country: str = ""
) -> set[str]:
    """Returns the accounts whose address is complete enough for an invoice. `accounts` limits the search."""
    query = select(customers.c.account, customers.c.details)
    rows = connection.execute(query if accounts is None else query.where(customers.c.account.in_(accounts)))
    return {
        account for account, details in rows if not list_missing_parts(json.loads(details), seller_country)
    }
