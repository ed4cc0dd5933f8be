"""Billing's endpoints and response models for the seller, which is the company that issues the invoices."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, timedelta
from typing import TYPE_CHECKING, Annotated, Literal

from garant.client.answer import AfterValidator, Answer, ConfigDict, Field, StringConstraints, model_validator
from garant.client.billing.customers import SWISS, Email, LongLine, Paragraph, Party, TextLine, VatNumber
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

if TYPE_CHECKING:
    from pydantic import JsonValue, ValidationInfo

SWISS_RATES: list[JsonValue] = [
    {"since": "2018-01-01", "percent": "7.7"},
    {"since": "2024-01-01", "percent": "8.1"},
]
"""The standard Swiss VAT rates, each with the date from which it applies."""
SALES_TAX = ("BR", "CA", "IN", "MY", "PR", "US")
"""Countries with a sales tax, or a tax that depends on the customer's state. Garant calculates neither."""
ALWAYS = date(1970, 1, 1)
"""The start date that is stored for a VAT rate which was entered without a date."""
EUR_QR_IBAN_ENDS = date(2027, 11, 1)
"""The date from which a QR-IBAN can no longer be used for payments in EUR. Version 2.3 of the QR-bill allows
CHF and EUR, but version 2.4 allows only CHF."""


def is_qr_iban(account: str) -> bool:
    """Whether `account` is a Swiss QR-IBAN, which accepts only payments that have a QR reference."""
    return account[:2] in ("CH", "LI") and 30_000 <= int(account[4:9]) <= 31_999


class RateFrom(Answer):
    """A VAT rate in percent, and the date from which it applies."""

    model_config = ConfigDict(extra="forbid", frozen=True, from_attributes=False)

    since: date
    percent: Annotated[str, StringConstraints(pattern=r"^[0-9]{1,2}(\.[0-9]{1,2})?$")]


def _own_rates(rates: tuple[RateFrom, ...], info: ValidationInfo) -> tuple[RateFrom, ...]:
    """Sorts the VAT rates by date. For a seller outside Switzerland and Liechtenstein it also removes the
    Swiss rates, which can only be left over from the field's default or from an earlier country."""
    if info.data.get("country") not in SWISS:
        rates = tuple(one for one in rates if one.model_dump(mode="json") not in SWISS_RATES)
    return tuple(sorted(rates, key=lambda rate: rate.since))


class Seller(Party):
    """The details of the company that issues the invoices: its address, tax numbers and bank accounts."""

    vat_number: VatNumber = Field()
    """The seller's VAT number, or "" if the seller is not registered for VAT. The field is required, unless
    `charges_no_tax` or `tax_number` is set."""
    accounts: Mapping[Annotated[str, StringConstraints(pattern="^[A-Z]{3}$")], str] = Field(default={})
    """The seller's IBAN for each currency. The IBAN for CHF may be a QR-IBAN. Monthly statements need no
    IBAN."""
    payment_days: int = Field(default=30, ge=0, le=365)
    vat_rates: Annotated[tuple[RateFrom, ...], AfterValidator(_own_rates)] = Field(
        default_factory=lambda: tuple(map(RateFrom.model_validate, SWISS_RATES)),
        json_schema_extra={"default": SWISS_RATES},
        validate_default=True,
    )
    invoice_prefix: Annotated[str, StringConstraints(pattern=r"^[A-Z0-9-]{0,8}$")] = ""
    """The text that comes before the year in each invoice number."""
    reference_prefix: Annotated[str, StringConstraints(pattern="^[0-9]{0,12}$")] = ""
    """Digits that the bank wants at the beginning of QR references."""
    email: Email = ""
    phone: TextLine = ""
    website: TextLine = ""
    legal_notice: LongLine = Field(default="", exclude_if=lambda text: not text)
    """A text that is printed at the bottom of each invoice, such as the company's register entry and
    directors."""
    charges_no_tax: bool = Field(default=False, exclude_if=lambda chosen: not chosen)
    """If true, invoices have no tax, whatever the customer's country."""
    no_tax_reason: LongLine = Field(default="", exclude_if=lambda text: not text)
    """The explanation that is printed on invoices if `charges_no_tax` is set, such as the law that exempts a
    small business."""
    tax_number: TextLine = Field(default="", exclude_if=lambda text: not text)
    """A national tax number other than a VAT number, such as a German Steuernummer or an American EIN."""
    payment_instructions: Paragraph = Field(default="", exclude_if=lambda text: not text)
    """A text that tells customers how to pay. It is printed beside the IBAN, or instead of an IBAN for a
    currency that has none."""

    @model_validator(mode="before")
    @classmethod
    def _fill_vat_number(cls, fields: object) -> object:
        if isinstance(fields, dict) and (fields.get("charges_no_tax") or fields.get("tax_number")):
            return {"vat_number": ""} | fields
        return fields

    @property
    def charges_vat(self) -> bool:
        """Whether the seller charges VAT on domestic invoices. That needs a VAT number, or in Germany a
        Steuernummer."""
        has_number = self.vat_number or (self.country == "DE" and self.tax_number)
        return bool(has_number) and not self.charges_no_tax

    @property
    def has_swiss_vat(self) -> bool:
        return self.country in SWISS

    def account_for(self, currency: str) -> str:
        """Returns the IBAN for `currency` without spaces, or "" if the seller has payment instructions
        instead.

        Raises ValueError if the IBAN is invalid, or if the seller has neither an IBAN nor payment
        instructions.
        """
        from stdnum import iban
        from stdnum.exceptions import ValidationError as InvalidNumber

        if currency not in self.accounts:
            if self.payment_instructions:
                return ""
            raise ValueError(f"accounts: there is no IBAN for {currency}, and no payment instructions")
        number = self.accounts[currency]
        try:
            return str(iban.validate(number))
        except InvalidNumber as error:
            raise ValueError(f"accounts.{currency}: {number!r} is not an IBAN: {error}") from None

    def check_account(self, currency: str, issued_on: date | None = None) -> None:
        """Raises ValueError unless customers can pay into the seller's account for `currency`.

        A QR-IBAN is valid only for CHF, with one exception. It is accepted for EUR if an invoice dated
        `issued_on` would be due before `EUR_QR_IBAN_ENDS`. Without `issued_on`, there is no exception.
        """
        if not is_qr_iban(self.account_for(currency)) or currency == "CHF":
            return
        if currency == "EUR" and issued_on and issued_on + timedelta(self.payment_days) < EUR_QR_IBAN_ENDS:
            return
        raise ValueError(f"accounts.{currency}: a QR-IBAN is for CHF only; enter the account's ordinary IBAN")


class IssuerChoice(Answer):
    model_config = ConfigDict(extra="forbid")

    invoiced_here: bool = Field(
        description="True if Garant issues the invoices, and false if another system issues them"
    )


class SellerResponse(Answer):
    seller: Seller | None = Field(
        description="The seller's details, or null if none are set or if they have a `problem`"
    )
    source: Literal["file", "database"] | None = Field(
        description="Where the seller's details come from, or null if none are set. A file takes precedence "
        "over the database"
    )
    problem: str | None = Field(
        description="Why the seller's details cannot be used, or null if nothing is wrong"
    )
    is_required: bool = Field(description="Always true: Garant issues no invoice without a seller")
    invoiced_here: bool = Field(
        description="True if Garant issues the invoices, and false if another system issues them"
    )
    changed_at: str | None = Field(description="When the seller's details were last saved in the database")
    author: str | None = Field(description="The staff id of the person who last saved the seller's details")
    can_switch: bool = Field(
        default=False,
        description="Whether staff can change `invoiced_here`. False if an environment variable sets it",
    )
    keeps_swiss_vat: bool = Field(
        default=False,
        description="Whether the seller is outside Switzerland and Liechtenstein, but still charges the "
        "Swiss VAT that an earlier release applied. This lasts until the seller enters its own VAT rates",
    )


class IbanChange(Answer):
    at: Time = Field(description="When the change was saved, or was detected in the seller's file")
    author: str | None = Field(
        description="The staff id of the person who made the change, or null if a program made it or the "
        "seller's file changed"
    )
    source: Literal["file", "database"]
    currency: str = Field(
        description="The currency of the bank account. If it is empty, `old` and `new` hold the payment "
        "instructions, not IBANs"
    )
    old: str | None
    new: str | None = Field(
        description="The new IBAN or payment instructions, or null if the bank account was removed"
    )


class SellerPreviewResponse(Answer):
    invoices: int = Field(
        description="The number of invoices that billing would issue automatically once the seller is "
        "saved, for billing periods that have already begun"
    )
    credit_notes: int
    emails: int = Field(description="How many of the `invoices` and `credit_notes` would be emailed")
    blocked: int = Field(
        description="The number of subscriptions that would still get no invoice, for example because an "
        "address is missing"
    )
    problem: str = Field(
        default="",
        exclude_if=lambda text: not text,
        description="Why invoices to customers in the seller's own country could not be issued",
    )
    problem_code: str = Field(
        default="",
        exclude_if=lambda code: not code,
        description="The error code that corresponds to `problem`",
    )
    invoices_at_old_rate: int = Field(
        default=0,
        exclude_if=lambda count: not count,
        description="The number of issued invoices in whose billing period the VAT rate would change. They "
        "stay as they are, and no later invoice settles the difference",
    )


class CurrenciesResponse(Answer):
    currency: str | None = Field(
        description="The installation's default currency. Null if the profile sets none, and no currency or "
        "several currencies are in use"
    )
    in_use: list[str] = Field(
        description="The currencies of the subscriptions and of the seller's bank accounts"
    )


GET_SELLER = Endpoint("GET", "/seller", SellerResponse)
PUT_SELLER = Endpoint("PUT", "/seller", SellerResponse)
PUT_ISSUER = Endpoint("PUT", "/seller/issuer", SellerResponse)
PREVIEW_SELLER = Endpoint("POST", "/seller/preview", SellerPreviewResponse)
GET_CURRENCIES = Endpoint("GET", "/seller/currencies", CurrenciesResponse)
LIST_IBAN_CHANGES = Endpoint("GET", "/seller/iban-changes", list[IbanChange])
