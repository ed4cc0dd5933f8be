"""Billing's endpoints and response models for customers and their VAT.

An address has the separate fields and the maximum lengths that the Swiss QR-bill requires, and may be in any
script. The library stdnum is imported only when a VAT number is validated, so that commands start faster.
"""

from __future__ import annotations

import re
from types import NoneType
from typing import TYPE_CHECKING, Annotated

from garant.choices import Language
from garant.client.answer import AfterValidator, Answer, BeforeValidator, ConfigDict, Field, StringConstraints
from garant.client.endpoint import Endpoint
from garant.client.erasure import ErasedBillingAddresses
from garant.email_address import InvalidAddress, normalize_address
from garant.errors import InvalidValue
from garant.text import clean_text

if TYPE_CHECKING:
    from pydantic import ValidationInfo

SWISS = ("CH", "LI")
"""The countries that use Swiss VAT and Swiss bank account numbers: Switzerland and Liechtenstein."""

_PLAIN = str.maketrans({"’": "'", "‘": "'", "–": "-"})
"""A table for `str.translate` that replaces typographic apostrophes and dashes with their ASCII forms."""

_VAT_PREFIXES = {"GR": "EL", "MC": "FR"}
"""The prefix of VAT numbers in the countries where that prefix differs from the ISO country code."""

_GARBLED = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff\ufffd-\uffff]")


def _tidy(text: object) -> object:
    """Returns `text` as one line, without the unusual spaces and invisible characters that pasted text often
    has."""
    if not isinstance(text, str):
        return text
    text = " ".join(clean_text(text).translate(_PLAIN).split())
    if _GARBLED.search(text):
        raise InvalidValue("it has a control character or a garbled letter; type it again", "plain")
    return text


def _tidy_lines(text: object) -> object:
    if not isinstance(text, str):
        return text
    return "\n".join(str(line) for line in map(_tidy, text.splitlines()) if line)


_Tidy = BeforeValidator(_tidy)
Paragraph = Annotated[str, StringConstraints(max_length=500), BeforeValidator(_tidy_lines)]
_Name = Annotated[str, StringConstraints(min_length=1, max_length=70), _Tidy]
TextLine = Annotated[str, StringConstraints(max_length=70), _Tidy]
LongLine = Annotated[str, StringConstraints(max_length=300), _Tidy]
_Number = Annotated[str, StringConstraints(max_length=16), _Tidy]
_PostalCode = Annotated[str, StringConstraints(min_length=1, max_length=16), _Tidy]
_Town = Annotated[str, StringConstraints(min_length=1, max_length=35), _Tidy]


def _check_country(code: str) -> str:
    if not re.fullmatch("[A-Z]{2}", code):
        raise InvalidValue("write the country's code, like CH", "country_code")
    return code


def _check_email(address: str) -> str:
    try:
        return normalize_address(address) if address else ""
    except InvalidAddress as error:
        raise InvalidValue(f"that is not an email address: {error}", "email") from None


def check_vat_number(number: str, country: str) -> str:
    """Validates a VAT number and returns it in its standard form. A Swiss number loses the suffix MWST, TVA
    or IVA. Raises ValueError if the format or the check digits are wrong."""
    from stdnum import get_cc_module
    from stdnum.ch import uid
    from stdnum.exceptions import ValidationError as InvalidNumber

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
        message = f"{number!r} is not a VAT number ({error}); it must be like {example}"
        raise InvalidValue(message, "vat_number", country=country) from None


def _check_own_vat_number(number: str, info: ValidationInfo) -> str:
    return check_vat_number(number, info.data.get("country", "CH")) if number else ""


Email = Annotated[str, AfterValidator(_check_email)]
VatNumber = Annotated[str, StringConstraints(max_length=30), _Tidy, AfterValidator(_check_own_vat_number)]


class Party(Answer):
    """A company or person with its address and VAT number ("" if it has none)."""

    model_config = ConfigDict(extra="forbid", frozen=True, from_attributes=False, coerce_numbers_to_str=True)

    name: _Name
    street: TextLine = ""
    building_number: _Number = ""
    postal_code: _PostalCode
    town: _Town
    country: Annotated[str, AfterValidator(_check_country)] = "CH"
    vat_number: VatNumber = ""
    state: TextLine = Field(
        default="",
        exclude_if=lambda state: not state,
        description="The state or province. The field is left out if the address has none",
    )


class Customer(Party):
    """The billing details of an account. Only the name is required, but no invoice is issued until the
    address is complete.

    `reference` is a text that the customer wants on its invoices, such as an order number. Without
    `language`, invoices are in the subscription's language. Without `email`, invoices are not emailed.
    """

    postal_code: _Number = ""
    town: Annotated[str, StringConstraints(max_length=35), _Tidy] = ""
    reference: TextLine = ""
    language: Language | None = None
    email: Email = ""


CUSTOMER_FIELDS = tuple(Party.__annotations__ | Customer.__annotations__)
"""The field names of `Customer`, for code that must not import pydantic."""


class StoredCustomer(Customer):
    """A customer's billing details, as billing returns them after saving them."""

    printed_as: dict[str, str] = Field(
        default={},
        exclude_if=lambda fields: not fields,
        description="The text that PDFs print for each field whose script the PDF font lacks. Left out if "
        "the font can print every field",
    )


class CustomerNameResponse(Answer):
    account: str
    name: str = Field(description="The company or person who is invoiced")


class CustomerPage(Answer):
    names: dict[str, str] = Field(
        description="The customers' names by account, in page order. A missing name is replaced by the id"
    )
    namesakes: list[str] = Field(
        description="The accounts on this page that share their name with a match on any page"
    )
    is_first: bool
    has_more: bool


class VatRateResponse(Answer):
    percent: str | None = Field(
        description="The VAT rate in percent, or null if invoices have no VAT for customers in any country"
    )


LIST_CUSTOMERS = Endpoint("GET", "/customers", list[CustomerNameResponse])
GET_CUSTOMER_NAMES = Endpoint("GET", "/customer-names", dict[str, str])
SEARCH_CUSTOMERS = Endpoint("POST", "/customers/search", CustomerPage)
GET_CUSTOMER = Endpoint("GET", "/customers/{account}", Customer)
PUT_CUSTOMER = Endpoint("PUT", "/customers/{account}", StoredCustomer)
DELETE_CUSTOMER = Endpoint("DELETE", "/customers/{account}", NoneType)
ERASE_BILLING_ADDRESSES = Endpoint("POST", "/address-erasures", ErasedBillingAddresses)
GET_VAT_RATE = Endpoint("GET", "/vat", VatRateResponse)
