"""What several screens say about invoices: what Garant cannot do in a country, and why an invoice waits."""

from __future__ import annotations

from garant.client.billing.seller import SALES_TAX
from shared.locales.locale import Locale

_BLOCKED_TEXTS = {
    "no-address": "waits_for_address",
    "no-address/street": "waits_for_street",
    "no-iban": "waits_for_payment",
    "no-seller": "waits_for_seller",
    "restored": "waits_for_start",
    "seller/no-tax": "waits_for_reason",
    "seller/sales-tax": "waits_for_sales_tax",
    "seller/street": "waits_for_own_street",
    "seller/tax-id": "waits_for_number",
    "seller/vat-rate": "waits_for_rate",
}


def word_blocked(locale: Locale, message: str, code: str | None = None) -> str:
    """Returns why an invoice is blocked: the translation for `code`, or else billing's own `message`."""
    return locale.text(_BLOCKED_TEXTS[code]) if code in _BLOCKED_TEXTS else message


def word_invoicing_limits(locale: Locale, country: str) -> str:
    """One sentence on what Garant's own invoices cannot do for a seller in `country`."""
    if country in SALES_TAX:
        return locale.text("limits_sales_tax")
    return locale.text("limits_france" if country == "FR" else "limits_vat")
