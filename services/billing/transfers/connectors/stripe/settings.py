"""The settings for Stripe."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date

from pydantic import Field, SecretStr, field_validator
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class StripeSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_STRIPE_", extra="ignore")

    key: SecretStr = Field(default=SecretStr(""), min_length=1, validate_default=True)
    """A restricted key that may write invoices and credit notes, and read customers, products and tax
    rates."""
    url: str = "https://api.stripe.com"
    tax_rates: Mapping[date, str] = Field(default={})
    """The ids of Stripe's tax rates for all customers, by the date from which each applies. Without them a
    credit is taxed as the customer's subscription was."""
    tax_rates_by_country: Mapping[str, Mapping[date, str]] = Field(default={})
    """Tax rates that replace `tax_rates` for the customers of a country, by country code."""
    refunds: bool = False
    """Whether a credit note for a paid invoice refunds the payment. Otherwise a person pays it out."""
    read_every_s: float = Field(default=600.0, gt=0, le=86_400)
    """How often Stripe's events are read (seconds), if subscriptions are synchronized from Stripe."""

    @field_validator("tax_rates_by_country")
    @classmethod
    def _check_countries(cls, rates: Mapping[str, Mapping[date, str]]) -> Mapping[str, Mapping[date, str]]:
        by_code = {country.strip().upper(): dated for country, dated in rates.items()}
        if len(by_code) < len(rates) or not all(len(code) == 2 and code.isalpha() for code in by_code):
            raise ValueError(
                'name each country once, by its two letters, like {"DE": {"2021-01-01": "txr_1"}}'
            )
        if "UK" in by_code:  # it would never match an address
            raise ValueError("the United Kingdom is GB")
        return by_code
