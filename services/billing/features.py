"""Detects which features are in use, based on the terms, the issuer of invoices and billing's data."""

from __future__ import annotations

from sqlalchemy import Connection, select

from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.store import has_seller, with_chosen_issuer
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import (
    credit_restrictions,
    invoices,
    ledger_entries,
    subscription_events,
    subscriptions,
)
from shared.calendar import local_date
from shared.profile.features import list_features

_DATA = (
    select(subscriptions),
    select(subscriptions).join(invoices),
    select(subscriptions)
    .join(ledger_entries, ledger_entries.c.subscription == subscriptions.c.subscription)
    .join(credit_restrictions)
    .where(credit_restrictions.c.needs_claim),
    select(subscriptions)
    .join(subscription_events)
    .where(subscription_events.c.event.contains('"deployment":"on-premises"')),
)


def read_features(connection: Connection, rules: InvoicingRules, now: int, account: str = "") -> list[str]:
    """Returns the features that billing knows to be in use. Features of the built-in terms are ignored until
    there is a customer. With an `account`, only that account's data counts."""
    own = [subscriptions.c.account == account] if account else []
    has_data = select(*(rows.where(*own).exists() for rows in _DATA))
    has_customers, has_invoices, has_claims, has_on_premises = map(bool, connection.execute(has_data).one())
    terms = accepted_terms(connection).as_promised()
    invoicing = not with_chosen_issuer(connection, rules).credits_only
    return list_features(
        (one.terms for one in terms.since(local_date(now, rules.zone)) if one.number or has_customers),
        uptime=not terms.versions or "uptime" in list_features(one.terms for one in terms.versions),
        claims=has_claims,
        on_premises=has_on_premises,
        invoicing=invoicing,
        invoices=has_invoices or (invoicing and (has_customers or has_seller(connection, rules))),
    )
