"""Records subscriptions and invoices as of a past instant `at` (ms), for the demonstration's history.

The API has no such routes, so that no caller can forge when something was recorded.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import date
from pathlib import Path

from sqlalchemy import Engine

from garant.events import SubscriptionStarted
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.issue import issue_through
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event, set_invoice_from
from services.billing.tables import BILLING_DATABASE
from shared.clock import fixed_clock
from shared.database import open_engine


def open_database(settings: BillingSettings, home: Path) -> Engine:
    """Opens the database of the running billing service, for the other functions of this module."""
    return open_engine(settings.engine_url(home), BILLING_DATABASE)


def start_subscription(engine: Engine, started: SubscriptionStarted, invoice_from: date, at: int) -> None:
    """Starts a subscription as of `at` (ms). Billing periods before `invoice_from` are not invoiced."""
    record_event(engine, started, fixed_clock(at), invoice_from=invoice_from)


def begin_invoicing(engine: Engine, subscription: str, invoice_from: date, at: int) -> None:
    """Moves the date from which a subscription is invoiced."""
    set_invoice_from(engine, subscription, invoice_from, fixed_clock(at))


def issue_invoices(
    engine: Engine, rules: InvoicingRules, subscriptions: Collection[str], day: date, at: int
) -> None:
    """Issues the invoices of these subscriptions that are due through `day`."""
    issue_through(engine, day, rules, fixed_clock(at), subscriptions.__contains__)
