"""Builds the payment reference and the content of the QR code for a Swiss QR-bill.

The module follows SIX's Implementation Guidelines QR-bill 2.4, which allow only structured addresses.
"""

from __future__ import annotations

import re
from datetime import date

from msgspec import Struct, structs
from stdnum.ch import esr
from stdnum.iso7064 import mod_97_10

from garant.client.billing.seller import is_qr_iban
from garant.money import format_amount
from services.billing.customers.vat import VatAmount

CURRENCIES = ("CHF", "EUR")
"""The only currencies that a QR-bill supports."""
LARGEST_AMOUNT = 999_999_999_99
"""The largest amount that a QR-bill can hold, in hundredths."""
_COUNTRY_BEFORE_POSTAL_CODE = {
    "CH": "CH", "LI": "FL|LI|CH", "DE": "DE?", "AT": "AT?", "FR": "FR?", "IT": "IT?",
    "BE": "BE?", "LU": "LU?", "NL": "NL", "ES": "ES?", "DK": "DK", "SE": "SE?", "FI": "FIN?", "PL": "PL",
}  # fmt: skip
"""For each country, a pattern for the letters that people write before a postal code, as in D-10115.
Countries such as Latvia are left out, because there the letters are part of the postal code."""
_FORBIDDEN = re.compile(r"[^ -~\u00a1-\u00ac\u00ae-\u017fȘ-ț€]+")
_LONGEST_IN_ADDRESS = {"name": 70, "street": 70, "building_number": 16, "postal_code": 16, "town": 35}
_LONGEST_REFERENCE = 26
_LONGEST_INFORMATION = 140


class Address(Struct, frozen=True, omit_defaults=True):
    """A structured address; the country is a code like "CH"."""

    name: str
    street: str
    building_number: str
    postal_code: str
    town: str
    country: str
    state: str = ""


def fit_address(address: Address) -> Address:
    """Returns the address in the Latin letters that a QR-bill allows, with each field cut to its maximum
    length."""
    parts = {
        name: _FORBIDDEN.sub(_in_ascii, getattr(address, name))[:most].strip()
        for name, most in _LONGEST_IN_ADDRESS.items()
    }
    return structs.replace(address, **parts, state="")  # a QR-bill has no field for the state


def _in_ascii(found: re.Match[str]) -> str:
    from anyascii import anyascii  # few addresses need it

    return anyascii(found[0])


def fit_debtor(customer: Address) -> Address | None:
    """Returns the customer's address as `fit_address` does, or None if its name, postal code or town is
    missing. A QR-bill may omit the payer entirely, but must not have an incomplete address."""
    address = fit_address(customer)
    return address if address.name and address.postal_code and address.town else None


def bare_postal_code(postal_code: str, country: str) -> str:
    """Returns the postal code without a country prefix, which a QR-bill does not allow: "D-10115" becomes
    "10115"."""
    letters = _COUNTRY_BEFORE_POSTAL_CODE.get(country)
    return re.sub(f"(?i)^({letters})[- ]+(?=[0-9])", "", postal_code) if letters else postal_code


def make_reference(account: str, number: str, prefix: str = "") -> str:
    """Returns the reference by which a payment is matched to the invoice `number`. If `account` is a QR-IBAN,
    the result is a QR reference that begins with the bank's `prefix`. For other accounts it is a Creditor
    Reference (ISO 11649)."""
    if is_qr_iban(account):
        # Year and serial number always fit; digits of the invoice prefix, the same on each invoice, may not.
        room = _LONGEST_REFERENCE - len(prefix)
        digits = prefix + re.sub("[^0-9]", "", number).zfill(room)[-room:]
        return digits + str(esr.calc_check_digit(digits))
    letters = re.sub("[^0-9A-Z]", "", number)
    return f"RF{mod_97_10.calc_check_digits(letters + 'RF')}{letters}"


def format_reference(reference: str) -> str:
    """Returns the payment reference split into groups of characters, as it is printed."""
    if reference.startswith("RF"):
        return " ".join(re.findall(".{1,4}", reference))
    return " ".join([reference[:2], *re.findall(".{5}", reference[2:])])


def billing_information(
    number: str, issued_on: date, vat_number: str, vat: tuple[VatAmount, ...], payment_days: int
) -> str:
    """Returns the QR code's billing information, which the customer's accounting software reads. The format
    is Swico's syntax "S1".

    The text has the invoice's number and date, the seller's VAT number, the net amount for each VAT rate, and
    the number of days to pay. Returns "" if the text would be too long for a QR-bill.
    """
    parts = [("10", number), ("11", f"{issued_on:%y%m%d}")]
    if vat_number.startswith("CHE"):
        parts.append(("30", re.sub("[^0-9]", "", vat_number)))
    if len(vat) == 1:
        parts.append(("32", vat[0].percent))
    elif vat:
        parts.append(("32", ";".join(f"{one.percent}:{format_amount(one.net)}" for one in vat)))
    parts.append(("40", f"0:{payment_days}"))
    text = "//S1" + "".join(f"/{tag}/{value}" for tag, value in parts)
    return text if len(text) <= _LONGEST_INFORMATION else ""


def qr_code_text(
    account: str,
    seller: Address,
    customer: Address,
    amount: int,
    currency: str,
    reference: str,
    information: str,
) -> str:
    """Returns the text of the QR code, with one line for each field. `amount` is in hundredths."""
    debtor = fit_debtor(customer)
    return "\n".join(
        [
            *("SPC", "0200", "1", account),
            *_address(fit_address(seller)),
            *[""] * 7,  # the ultimate creditor, for future use
            *(format_amount(amount), currency),
            *(_address(debtor) if debtor else [""] * 7),
            *("SCOR" if reference.startswith("RF") else "QRR", reference),
            *("", "EPD", *([information] if information else ())),  # no line break may follow the last
        ]
    )


def _address(party: Address) -> tuple[str, ...]:
    parts = (party.name, party.street, party.building_number, party.postal_code, party.town, party.country)
    return ("S", *parts)
