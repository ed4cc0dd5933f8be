"""Billing's settings: environment variables `GARANT_BILLING_...`."""

from __future__ import annotations

from pathlib import Path

from babel.numbers import is_currency
from pydantic import Field, SecretStr, field_validator
from pydantic_settings import SettingsConfigDict

from garant.client.tokens import Token
from garant.money import Amount, parse_amount
from services.billing.credits.limits import CreditLimits, parse_limits
from services.billing.customers.parties import InvoicingRules
from services.billing.transfers.connectors.registry import InvoicedBy
from shared.settings import ServiceSettings, ZoneName


class BillingSettings(ServiceSettings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_", extra="ignore", env_ignore_empty=True)

    port: int = Field(default=28083, ge=1, le=65_535)
    zone: ZoneName = "Europe/Zurich"
    """The time zone of invoice dates and daily limits. If not set, the terms' zone applies (`in_zone`)."""
    invoiced_by: InvoicedBy = "garant"
    """Who issues the invoices. If it is not Garant, another system gets the credits to deduct."""
    webhook_upserts: bool | None = None
    """Whether the webhook's receiver overwrites an invoice line that is sent again (see `upserting.py`). If
    not set, `decide_webhook_upserts` decides."""
    round_to_5_cents: bool = True
    """Whether totals in CHF are rounded to 0.05, on a line of their own: there are no smaller coins."""
    issue_after_hours: int = Field(default=24, ge=0, le=24 * 28)
    """The longest time that an invoice waits for the SLA service to close the preceding months. The time
    counts from the start of the invoice's billing period."""
    final_invoice_after_days: int = Field(default=7, ge=0, le=365)
    """How long a final invoice waits, so that somebody can waive it. The wait begins when the subscription
    ends, and begins again when the subscription or one of its invoices changes."""
    quiet_minutes: int = Field(default=15, ge=0, le=12 * 60)
    """How long invoices, credit notes, transfers and emails wait after a subscription or credit changed."""
    seller_file: Path | None = None
    """The file with the seller's name, address and bank accounts. It overrides the seller in the database."""
    email_invoices: bool = True
    """Whether invoices and credit notes are handed to support to be emailed. If not, their emails wait."""
    support_url: str = "http://127.0.0.1:28084"
    """The URL of the support service, which emails the invoices."""
    support_token: SecretStr = SecretStr("")
    status_url: str = "http://127.0.0.1:28088"
    """The URL of the status service's staff API. It supplies the figures for statements, and says which
    credits depend on outages that only an external monitor has reported."""
    status_token: SecretStr = SecretStr("")
    issue_every_s: float = Field(default=30.0, gt=0)
    issue_invoices: bool = True
    """Whether invoices and credit notes are issued automatically."""
    clock_jump_hours: int = Field(default=24, ge=0)
    """If the clock jumps ahead by this many hours, or billing was stopped for this long, nothing is issued or
    sent automatically until a person confirms the time. 0 turns the check off."""
    credit_limit_per_account_day: str = "10000.00"
    """How much credit one account may be granted in a day without approval. "none" means no limit, and "0"
    holds every credit. Single currencies may have their own limits: see `parse_limits`."""
    credit_limit_per_day: str = "100000.00"
    """Like `credit_limit_per_account_day`, but for all accounts together."""
    review_claims: bool = False
    """Whether a claimed credit is held until staff approve the claim."""

    @field_validator("credit_limit_per_account_day", "credit_limit_per_day")
    @classmethod
    def _check_limit(cls, text: str) -> str:
        for currency in parse_limits(text, Amount(0))[1]:
            if not is_currency(currency):
                raise ValueError(f"{currency!r} is not a currency; write its ISO code, like JPY")
        return text

    def upserts(self, webhook_default: bool) -> bool:
        """Whether the external billing system overwrites an invoice line that has the same reference.
        `webhook_default` applies if `webhook_upserts` is not set."""
        at_webhook = webhook_default if self.webhook_upserts is None else self.webhook_upserts
        return self.invoiced_by == "kafka" or (self.invoiced_by == "webhook" and at_webhook)

    @property
    def set_zone(self) -> str | None:
        """The time zone if it was set explicitly, and otherwise None."""
        return self.zone if "zone" in self.model_fields_set else None

    def in_zone(self, of_terms: str) -> BillingSettings:
        """Returns a copy of the settings with the terms' time zone `of_terms`, unless `zone` was set."""
        return self.model_copy(update={"zone": self.set_zone or of_terms})

    @property
    def rules(self) -> InvoicingRules:
        return InvoicingRules(
            self.zone,
            self.round_to_5_cents,
            self.issue_after_hours,
            self.seller_file,
            credits_only=self.invoiced_by != "garant",
            final_invoice_after_days=self.final_invoice_after_days,
            is_issuer_fixed="invoiced_by" in self.model_fields_set,
            quiet_minutes=self.quiet_minutes,
            clock_jump_hours=self.clock_jump_hours,
            review_claims=self.review_claims,
        )

    @property
    def limits(self) -> CreditLimits:
        per_account, per_account_in = self._read_limits("credit_limit_per_account_day")
        all_accounts, all_accounts_in = self._read_limits("credit_limit_per_day")
        return CreditLimits(
            per_account, all_accounts, self.zone, per_account_in, all_accounts_in, self.review_claims
        )

    def _read_limits(self, name: str) -> tuple[Amount | None, dict[str, Amount | None]]:
        text = getattr(self, name) if name in self.model_fields_set else None
        return parse_limits(text, parse_amount(BillingSettings.model_fields[name].default))


TOKEN = Token("billing", "GARANT_BILLING_TOKEN")
SUPPORT_TOKEN = Token("support", "GARANT_BILLING_SUPPORT_TOKEN")
STATUS_TOKEN = Token("status", "GARANT_BILLING_STATUS_TOKEN")
