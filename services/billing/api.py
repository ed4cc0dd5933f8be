"""Billing's HTTP API: subscriptions, invoices and credits.

Every route except health and metrics requires `Authorization: Bearer TOKEN`. Long lists come in pages
(see `shared.web.paging`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from fastapi import FastAPI
from sqlalchemy import Engine

from services.billing import metrics
from services.billing.conditions import find_conditions
from services.billing.credits.api.credits import credit_routes
from services.billing.credits.api.ledger import ledger_routes
from services.billing.credits.api.paid_before import paid_before_routes
from services.billing.credits.api.review import review_routes
from services.billing.credits.claims.api import claim_routes
from services.billing.credits.holds.api import credit_review_routes, decline_routes
from services.billing.customers.api import customer_routes, vat_routes
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.api import seller_routes
from services.billing.erasure import erasure_routes
from services.billing.imports.api import import_routes, quota_check_routes, waiting_invoice_routes
from services.billing.invoices.api import (
    ending_routes,
    final_invoice_routes,
    invoice_email_routes,
    invoice_routes,
)
from services.billing.open_items.api import open_item_routes
from services.billing.overview import overview_routes
from services.billing.portal_api import portal_routes
from services.billing.restore.api import restore_routes
from services.billing.settings import TOKEN
from services.billing.statements.emails.api import customer_email_routes
from services.billing.stripe_sync.api import stripe_sync_routes
from services.billing.subscriptions.api import subscription_routes, taken_id_routes
from services.billing.subscriptions.usage.api import usage_routes
from services.billing.tables import activity, credit_notes, invoices, subscriptions
from services.billing.transfers.batches.api import credit_batch_routes
from services.billing.transfers.connectors.connector import Connector
from shared.activity.api import log_activity
from shared.conditions.watch import ConditionWatch
from shared.database import Clock
from shared.web.api import (
    Check,
    add_conditions,
    add_health,
    add_portal_routes,
    guard_bodies,
    guarded,
    new_api,
)
from shared.web.batch import batch_routes
from shared.web.peer_client import PeerClient


def build_api(
    engine: Engine,
    rules: InvoicingRules,
    token: str,
    clock: Clock,
    live: Check,
    ready: Check,
    connector: Connector | None = None,
    partitions: int = 1,
    on_switch: Callable[[], object] = lambda: None,
    copy_profile: Callable[[], None] = lambda: None,
    why_unchecked: Callable[[], str] = str,
    is_started: Callable[[], bool] = lambda: True,
    support: PeerClient | None = None,
) -> FastAPI:
    """Builds billing's FastAPI application. `live` and `ready` return the problems for /live and /ready.
    `connector` is the client of an external billing system that issues the invoices. `partitions` is the
    partition count of subscription.events. `why_unchecked` returns why credits still wait for a check by the
    status service, or "". `is_started` returns whether the database has been compared with Kafka. Without
    `support`, imported contacts stay in their queue."""
    api = new_api("Garant billing")
    add_health(api, live, ready, metrics.REGISTRY)
    find = partial(asyncio.to_thread, find_conditions, engine, rules, connector, clock, why_unchecked)
    add_conditions(api, ConditionWatch("billing", metrics.REGISTRY, ready, find, clock))
    guard_bodies(api, TOKEN, token, larger={"/customers/search": 50_000_000})  # a search lists all ids
    needs_token = guarded(TOKEN, token)
    has_stripe = getattr(connector, "name", None) == "stripe"
    for routes in (
        batch_routes(api),
        subscription_routes(engine, rules, clock, copy_profile),
        usage_routes(engine, rules.zone, clock, partitions),
        invoice_routes(engine, rules, clock),
        final_invoice_routes(engine, rules, clock),
        invoice_email_routes(engine, clock),
        ledger_routes(engine, clock, connector, rules.zone),
        credit_routes(engine, clock, rules.zone, rules.quiet_minutes),
        claim_routes(engine, clock, rules.zone, rules.review_claims),
        credit_batch_routes(engine, rules, clock, is_started, has_connector=connector is not None),
        decline_routes(engine, clock),
        paid_before_routes(engine, clock, connector, rules.zone),
        credit_review_routes(engine, clock, rules.zone),
        customer_routes(engine, clock),
        customer_email_routes(engine, clock),
        erasure_routes(engine, clock),
        taken_id_routes(engine),
        ending_routes(engine, rules, clock),
        open_item_routes(engine, rules, clock, connector),
        vat_routes(engine, rules, clock),
        review_routes(engine, clock, credits_only=rules.credits_only, review_claims=rules.review_claims),
        restore_routes(engine, rules, clock),
        import_routes(engine, rules, clock, partitions, support),
        stripe_sync_routes(engine, rules.zone, clock, is_available=has_stripe),
        quota_check_routes(engine, rules, clock),
        waiting_invoice_routes(engine, rules, clock),
        seller_routes(engine, rules, clock, on_switch),
        overview_routes(engine, rules, clock, has_stripe, connector is not None),
        log_activity(api, engine, activity, clock, subscriptions, invoices, credit_notes),
    ):
        api.include_router(routes, dependencies=needs_token)
    add_portal_routes(
        api, portal_routes(engine, rules, clock), credit_review_routes(engine, clock, rules.zone)
    )
    return api
