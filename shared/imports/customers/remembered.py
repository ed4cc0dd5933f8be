"""Fetches the installation's saved settings for reading a sheet."""

from __future__ import annotations

from collections.abc import Collection

from garant.client import ServiceClient
from garant.client.billing.imports import GET_IMPORT_SETTINGS
from shared.imports.customers.sheet import SheetOptions


def fetch_options(billing: ServiceClient, headers: Collection[str]) -> SheetOptions:
    """Fetches the vendor's time zone, country and currency, and the column mapping saved for these headers. A
    saved mapping still applies if the sheet has gained a column. Raises RequestRefused."""
    settings = billing.call(GET_IMPORT_SETTINGS)
    fitting = [one for one in settings.mappings if set(one.headers) <= set(headers)]
    if not fitting:
        return SheetOptions(settings.zone, country=settings.country, currency=settings.currency)
    best = max(fitting, key=lambda one: len(one.headers))
    said = dict(best.columns), best.price_per, best.values, best.date_order, best.separator
    return SheetOptions(settings.zone, *said, settings.country, settings.currency)
