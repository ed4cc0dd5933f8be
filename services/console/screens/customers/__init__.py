"""The Customers screen: the list of customers, and each customer's page and forms."""

from services.console.screens.customers import (
    address,
    contacts,
    customer,
    customer_list,
    domains,
    import_customers,
    quotas,
    statements,
    stripe_sync,
    subscriptions,
    target_picker,
    usage,
    verdicts,
)
from services.console.screens.customers.screen import SCREEN

__all__ = [
    "SCREEN",
    "address",
    "contacts",
    "customer",
    "customer_list",
    "domains",
    "import_customers",
    "quotas",
    "statements",
    "stripe_sync",
    "subscriptions",
    "target_picker",
    "usage",
    "verdicts",
]
