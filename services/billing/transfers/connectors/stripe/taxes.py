"""Finds the tax for a credit at Stripe, which is the tax that was charged on the credited service.

Credits are net amounts. Customers who are exempt or under reverse charge need no rule here, because Stripe
itself leaves their tax out, even if the rate is inclusive.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fractions import Fraction

import stripe
import structlog
from msgspec import Struct

from services.billing.transfers.connectors.connector import CreditLine, CreditWaits
from services.billing.transfers.connectors.stripe.client import Json
from services.billing.transfers.connectors.stripe.invoices import (
    has_stripe_tax,
    invoice_of_service,
    read_fee_line,
)
from services.billing.transfers.connectors.stripe.settings import StripeSettings

log = structlog.get_logger()


class Tax(Struct, frozen=True):
    """A credit's tax: the ids of tax `rates`, or the tax `code` for Stripe Tax. If Stripe treats rates as
    included in the price, multiply the net amount by `gross_up` to add them."""

    rates: tuple[str, ...] = ()
    code: str | None = None
    gross_up: Fraction = Fraction(1)


def read_tax(
    client: stripe.StripeClient, settings: StripeSettings, credit: CreditLine, invoices: Sequence[Json]
) -> Tax:
    """Returns a credit's tax. `invoices` are the customer's, newest first, and the newest one decides whether
    Stripe Tax applies. Raises CreditWaits and Stripe's errors."""
    if invoices and has_stripe_tax(invoices[0]):
        return Tax(code=_read_tax_code(client, invoices[0]))  # Stripe Tax allows no tax rates beside it
    manual = [one for one in invoices if not has_stripe_tax(one)]
    charged = invoice_of_service(manual, credit.service_date) if manual else {}
    country = (charged.get("customer_address") or {}).get("country") or ""
    if settings.tax_rates_by_country and not country and not invoices:
        raise CreditWaits(
            f"Stripe has no invoice of {credit.account} yet that says which country's tax rate applies"
        )
    dated = settings.tax_rates_by_country.get(country.upper(), settings.tax_rates)
    if since := [day for day in dated if day <= credit.service_date]:
        return _tax_of([_read_rate(client, dated[max(since)], charged)])
    if not manual:
        return Tax()
    rates = _read_rates(client, charged)
    if not rates or not all(one.get("active", True) for one in rates):
        rates = _read_rates(client, manual[0])  # Stripe refuses an archived rate on anything new
    # An item without rates gets the invoice's default ones, which may be included in its amount.
    rates = rates or manual[0].get("default_tax_rates") or []
    if all(one.get("active", True) for one in rates):
        return _tax_of(rates)
    if rates == manual[0].get("default_tax_rates"):  # archived, but inherited from the subscription
        return Tax(gross_up=gross_up(rates))
    raise CreditWaits(
        f"the tax rate of {credit.account} is archived at Stripe; unarchive it, or name its successor in "
        "GARANT_BILLING_STRIPE_TAX_RATES_BY_COUNTRY"
    )


def gross_up(rates: Iterable[Json]) -> Fraction:
    """Returns the factor that adds the tax-inclusive `rates` to a net amount, such as 1.081 for 8.1 %."""
    return 1 + sum((Fraction(str(one["percentage"])) / 100 for one in rates if one["inclusive"]), Fraction(0))


def _tax_of(rates: Sequence[Json]) -> Tax:
    return Tax(tuple(one["id"] for one in rates), gross_up=gross_up(rates))


def _read_rates(client: stripe.StripeClient, invoice: Json) -> list[Json]:
    """The tax rates with which an invoice charged the subscription."""
    line = read_fee_line(client, invoice) or {}
    return [
        _read_rate(client, tax["tax_rate_details"]["tax_rate"], invoice, tax["tax_behavior"] == "inclusive")
        for tax in line.get("taxes") or ()
        if tax.get("tax_rate_details")
    ]


def _read_rate(client: stripe.StripeClient, id: str, invoice: Json, is_inclusive: bool = False) -> Json:
    known: list[Json] = invoice.get("default_tax_rates") or []
    try:
        rate = next((one for one in known if one["id"] == id), None)
        return rate or client.v1.tax_rates.retrieve(id).to_dict()
    except stripe.PermissionError as error:
        # Earlier releases did not ask for this permission, and only an inclusive rate changes the amount.
        taxes = invoice.get("total_taxes") or ()
        inclusive = [one.get("tax_rate_details") or {} for one in taxes if one["tax_behavior"] == "inclusive"]
        if is_inclusive or any(one.get("tax_rate") == id for one in inclusive):
            raise CreditWaits(
                f"the tax rate {id} is included in prices; let GARANT_BILLING_STRIPE_KEY read Tax Rates"
            ) from error
        return {"id": id, "inclusive": False}


def _read_tax_code(client: stripe.StripeClient, invoice: Json) -> str | None:
    """Returns the subscribed product's tax code, or None if the Stripe account's preset code applies."""
    pricing = (read_fee_line(client, invoice) or {}).get("pricing") or {}
    if not (product := (pricing.get("price_details") or {}).get("product")):
        return None
    try:
        code: str | None = client.v1.products.retrieve(product).to_dict().get("tax_code")
    except stripe.PermissionError:  # earlier releases did not ask for this permission
        log.warning("billing.stripe.tax-code-unknown", advice="let GARANT_BILLING_STRIPE_KEY read Products")
        return None
    return code
