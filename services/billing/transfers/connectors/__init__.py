"""Connectors to other billing systems, one a module, which put credits on these systems' invoices."""

from __future__ import annotations

from typing import Literal

from services.billing.transfers.connectors.connector import Connector

InvoicedBy = Literal["garant", "api", "stripe", "tryton", "webhook", "csv"]
"""Who issues the invoices:

- garant: this service.
- api: another system, which reads credits from the API or from billing.credits, and settles them there.
- the others: another system, which gets the credits from a connector.
"""

ANSWERING = ("stripe", "tryton")
"""Systems that can be asked for years what they deducted."""


def open_connector(invoiced_by: InvoicedBy) -> Connector | None:
    """The connector with its settings; None where none is needed. Raises SettingsInvalid."""
    # Each connector imports libraries that only its users should load.
    if invoiced_by == "stripe":
        from services.billing.transfers.connectors.stripe import StripeConnector, StripeSettings

        return StripeConnector(StripeSettings())
    if invoiced_by == "tryton":
        from services.billing.transfers.connectors.tryton import TrytonConnector, TrytonSettings

        return TrytonConnector(TrytonSettings())
    if invoiced_by == "webhook":
        from services.billing.transfers.connectors.webhook import WebhookConnector, WebhookSettings

        return WebhookConnector(WebhookSettings())
    if invoiced_by == "csv":
        from services.billing.transfers.connectors.csv_file import CsvConnector, CsvSettings

        return CsvConnector(CsvSettings())
    return None
