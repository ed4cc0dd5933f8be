"""Who invoices, and who is invoiced: the seller's settings file, and the customers' billing details.

Addresses are structured, as the Swiss QR-bill wants them, and within its lengths. They may be in any script.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import date, timedelta
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any

from msgspec import Struct
from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    StringConstraints,
    field_validator,
)
from stdnum import get_cc_module, iban
from stdnum.ch import uid
from stdnum.exceptions import ValidationError as InvalidNumber

from services.billing.customers.vat import NO_SWISS_VAT, SWISS_VAT, VatRate
from shared.errors import InvalidRequest
from shared.locales.locale import Language
from shared.runtime.checkout import link_docs
from shared.user_input.config import parse_model
from shared.user_input.countries import country_names
from shared.user_input.email_address import InvalidAddress, normalize_address
from shared.user_input.words import clean_text
from shared.user_input.yaml_text import ConfigurationInvalid, read_file

SELLER_SETTING = "GARANT_BILLING_SELLER_FILE"
SWISS = ("CH", "LI")
"""The countries with Swiss VAT and Swiss account numbers."""
_PLAIN = str.maketrans({"’": "'", "‘": "'", "–": "-"})
"""What word processors put in place of a keyboard's characters."""
_VAT_PREFIXES = {"GR": "EL", "MC": "FR"}
"""What VAT numbers begin with where that is not the country's code."""
_GARBLED = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff\ufffd-\uffff]")


EUR_QR_IBAN_ENDS = date(2027, 11, 1)
"""From then on a QR-IBAN is for CHF only (QR-bill 2.4). Version 2.3 allows it for EUR too."""


def is_qr_iban(account: str) -> bool:
    """Whether the account takes payments with a QR reference only."""
    return account[:2] in ("CH", "LI") and 30_000 <= int(account[4:9]) <= 31_999


class InvoiceBlocked(InvalidRequest):
    """An invoice cannot be issued before somebody completes what the message names."""


def _tidy(text: object) -> object:
    """A text in one line, without the odd spaces and invisible characters that come with pasting."""
    if not isinstance(text, str):
        return text
    text = " ".join(clean_text(text).translate(_PLAIN).split())
    if _GARBLED.search(text):
        raise ValueError("it has a control character or a garbled letter; type it again")
    return text


_Tidy = BeforeValidator(_tidy)
_Name = Annotated[str, StringConstraints(min_length=1, max_length=70), _Tidy]
_Text = Annotated[str, StringConstraints(max_length=70), _Tidy]
_Number = Annotated[str, StringConstraints(max_length=16), _Tidy]
_PostalCode = Annotated[str, StringConstraints(min_length=1, max_length=16), _Tidy]
_Town = Annotated[str, StringConstraints(min_length=1, max_length=35), _Tidy]
_VatNumber = Annotated[str, StringConstraints(max_length=30), _Tidy]


def iso_country(code: str) -> str:
    """The code in ISO 3166 of a country for which the EU has one of its own."""
    return {"UK": "GB", "EL": "GR"}.get(code, code)


def _check_country(code: str) -> str:
    if not re.fullmatch("[A-Z]{2}", code):
        raise ValueError("write the country's code, like CH")
    return code


def check_real_country(code: str) -> str:
    """Raises ValueError unless a country has this code. It is for what is entered: a party that was stored
    earlier may have any two letters, and must still open."""
    if code not in country_names("en"):
        raise ValueError(f"no country has the code {code}; write its ISO 3166 code, like CH or GB")
    return code


def _check_email(address: str) -> str:
    try:
        return normalize_address(address) if address else ""
    except InvalidAddress as error:
        raise ValueError(f"that is not an email address: {error}") from None


Email = Annotated[str, AfterValidator(_check_email)]


class Party(BaseModel):
    """A company or person with its address and VAT number ("" if it has none)."""

    model_config = ConfigDict(extra="forbid", frozen=True, coerce_numbers_to_str=True)

    name: _Name
    street: _Text = ""
    building_number: _Number = ""
    postal_code: _PostalCode
    town: _Town
    country: Annotated[str, AfterValidator(_check_country)] = "CH"
    vat_number: _VatNumber = ""

    @field_validator("vat_number")
    @classmethod
    def _check_vat_number(cls, number: str, info: Any) -> str:
        return check_vat_number(number, info.data.get("country", "CH")) if number else ""


def check_vat_number(number: str, country: str) -> str:
    """The number in its usual form, a Swiss one without MWST, TVA or IVA. Raises ValueError where its check
    digits are wrong."""
    # Liechtenstein has Swiss VAT, but numbers of its own, without check digits.
    if country == "LI" and (
        own := re.fullmatch(r"(?:LI|MWST(?:NR)?)?([0-9]{5})(?:MWST)?", re.sub(r"[\s.-]", "", number.upper()))
    ):
        return f"LI{own[1]}"
    try:
        if country in SWISS:
            return str(uid.format(uid.validate(re.sub(r"\s*(MWST|TVA|IVA|VAT)\s*$", "", number.upper()))))
        module = get_cc_module(country, "vat")
        if module is None:
            return number
        prefix = _VAT_PREFIXES.get(country, country)
        return prefix + str(module.validate(number.removeprefix(country))).removeprefix(prefix)
    except InvalidNumber as error:
        example = {"CH": "CHE-116.281.710", "LI": "54321"}.get(country, f"one of {country}")
        raise ValueError(f"{number!r} is not a VAT number ({error}); it must be like {example}") from None


class Customer(Party):
    """The billing details of an account. `reference` is what the customer wants to read on its invoices, such
    as an order number. Without `language` invoices are in the subscription's, and without `email` nobody gets
    them. A name is enough to store them; invoices wait for the address."""

    postal_code: _Number = ""
    town: Annotated[str, StringConstraints(max_length=35), _Tidy] = ""
    reference: _Text = ""
    language: Language | None = None
    email: Email = ""


class RateFrom(BaseModel):
    """A rate of VAT from a date on."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    since: date
    percent: Annotated[str, StringConstraints(pattern=r"^[0-9]{1,2}(\.[0-9]{1,2})?$")]


class Seller(Party):
    """What the settings file says about whoever sends the invoices."""

    vat_number: _VatNumber
    """"" for a seller who is not registered for VAT: then invoices have none."""
    accounts: Mapping[Annotated[str, StringConstraints(pattern="^[A-Z]{3}$")], str] = Field(min_length=1)
    """The IBAN for each currency; that for CHF may be a QR-IBAN."""
    payment_days: int = Field(default=30, ge=0, le=365)
    vat_rates: tuple[RateFrom, ...] = tuple(
        RateFrom.model_validate(one, from_attributes=True) for one in SWISS_VAT
    )
    invoice_prefix: Annotated[str, StringConstraints(pattern=r"^[A-Z0-9-]{0,8}$")] = ""
    """What numbers begin with, before the year."""
    reference_prefix: Annotated[str, StringConstraints(pattern="^[0-9]{0,12}$")] = ""
    """Digits that the bank wants at the beginning of QR references."""
    email: Email = ""
    phone: _Text = ""
    website: _Text = ""

    @field_validator("vat_rates")
    @classmethod
    def _sort(cls, rates: tuple[RateFrom, ...]) -> tuple[RateFrom, ...]:
        return tuple(sorted(rates, key=lambda rate: rate.since))

    def rates_for(self, customer: Party | None) -> tuple[VatRate, ...]:
        """The rates of VAT for a customer; one that is not known yet counts as Swiss."""
        if not self.vat_number:
            return ()
        if customer is not None and customer.country not in SWISS:
            return NO_SWISS_VAT
        return tuple(VatRate(one.since, one.percent) for one in self.vat_rates)

    def account_for(self, currency: str) -> str:
        """The account number for a currency, without blanks. Raises ValueError where there is none or it is
        impossible."""
        if currency not in self.accounts:
            raise ValueError(f"accounts: there is no IBAN for {currency}")
        number = self.accounts[currency]
        try:
            account = str(iban.validate(number))
        except InvalidNumber as error:
            raise ValueError(f"accounts.{currency}: {number!r} is not an IBAN: {error}") from None
        if currency in ("CHF", "EUR") and account[:2] not in SWISS:
            raise ValueError(f"accounts.{currency}: a QR-bill needs a Swiss or Liechtenstein IBAN")
        return account

    def check_account(self, currency: str, issued_on: date | None = None) -> None:
        """Raises ValueError unless customers can pay into the account for a currency.

        A QR-IBAN is for CHF only. One that is there for EUR already serves for invoices `issued_on` a date
        while they are due before banks stop accepting that.
        """
        if not is_qr_iban(self.account_for(currency)) or currency == "CHF":
            return
        if currency == "EUR" and issued_on and issued_on + timedelta(self.payment_days) < EUR_QR_IBAN_ENDS:
            return
        raise ValueError(f"accounts.{currency}: a QR-IBAN is for CHF only; enter the account's ordinary IBAN")


class InvoicingRules(Struct, frozen=True):
    """How this vendor invoices: the zone of dates, whether totals in CHF are rounded to 0.05, and for how
    many hours after the beginning of its term an invoice waits for the months before to be closed.

    The seller is the one in `seller_file`, or else the stored one; a preview puts `proposed_seller` in their
    place. Without any, invoices wait if `requires_seller`; else they have neither addresses nor VAT, and are
    for another system to finish.
    With `credits_only` another system issues all invoices, and gets the credits from here. A final invoice
    can be waived for `final_invoice_after_days` before it is issued.
    """

    zone: str
    round_to_5_cents: bool
    issue_after_hours: int
    seller_file: Path | None = None
    credits_only: bool = False
    final_invoice_after_days: int = 7
    requires_seller: bool = False
    proposed_seller: Seller | None = None


def read_seller(path: Path) -> Seller:
    """The seller's settings file. It is read again when it changes. Raises ConfigurationInvalid, with a line
    for each mistake."""
    hint = link_docs(f"; see {SELLER_SETTING} in docs/reference/billing.md")
    return _parse_seller(read_file(path, hint), str(path))


@lru_cache(maxsize=4)
def _parse_seller(text: str, name: str) -> Seller:
    return parse_model(Seller, text, name, "the seller's name, address, vat_number and accounts")


def find_seller(rules: InvoicingRules) -> Seller | None:
    """The seller, or None where there is no settings file. Raises InvoiceBlocked where it has a mistake."""
    if rules.seller_file is None:
        return None
    try:
        return read_seller(rules.seller_file)
    except ConfigurationInvalid as error:
        raise InvoiceBlocked(str(error)) from None
