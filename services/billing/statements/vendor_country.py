"""Finds the vendor's country, which decides a statement's paper size and address format, and the kind of tax
(VAT or GST) that the credits do not include."""

from __future__ import annotations

from sqlalchemy import Connection

from garant.client.billing.seller import Seller
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, iso_country
from services.billing.customers.seller.store import current_seller, with_chosen_issuer
from services.billing.tables import BRANDS
from shared.requests.support.customer_emails import Tax

_GST = ("AU", "CA", "IN", "JE", "MV", "NZ", "PG", "SG")
_NO_VAT = ("BR", "GU", "HK", "JP", "MO", "MY", "PR", "US")
"""Countries whose tax on sales, if they have one, is called neither VAT nor GST."""


def find_usable_seller(connection: Connection, rules: InvoicingRules) -> Seller | None:
    """Returns the seller, or None if its details are missing or invalid. A statement can do without them."""
    try:
        return current_seller(connection, rules)
    except InvoiceBlocked:
        return None


def read_country_and_tax(connection: Connection, rules: InvoicingRules) -> tuple[str, Tax]:
    """Returns the vendor's country and its kind of tax. The country is the seller's if Garant issues the
    invoices, and otherwise comes from the vendor's profile, if that has one."""
    seller, country = find_usable_seller(connection, rules), BRANDS.read(connection).country
    is_issuer = not with_chosen_issuer(connection, rules).credits_only
    if seller and (is_issuer or not country):
        country = iso_country(seller.country)
    if country in _NO_VAT or (seller and is_issuer and not seller.charges_vat):
        return country, "none"
    return country or "CH", "gst" if country in _GST else "vat"
