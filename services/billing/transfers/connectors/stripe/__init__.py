"""Stripe: a credit becomes a negative invoice item, which Stripe puts on the customer's next invoice.

Accounts have the ids of Stripe's customers (`cus_...`), and subscriptions those of its subscriptions
(`sub_...`). What an invoice has no room for, Stripe carries over to the next one as the customer's balance.
"""

from __future__ import annotations

from services.billing.transfers.connectors.stripe.api import T
from services.billing.transfers.connectors.stripe.connector import StripeConnector
from services.billing.transfers.connectors.stripe.settings import StripeSettings

__all__ = ["StripeConnector", "StripeSettings", "T"]
