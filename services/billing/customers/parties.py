"""How the seller invoices customers: the rules, the rates of VAT, and the seller's settings file."""

from __future__ import annotations

from functools import lru_cache
from pathlib import Path

from msgspec import Struct

from garant.client.billing.customers import SWISS, Party
from garant.client.billing.seller import SALES_TAX, Seller
from garant.errors import InvalidRequest
from services.billing.customers.vat import EU_VAT_AREA, NO_SWISS_VAT, VatRate, is_reverse_charged
from shared.runtime.checkout import link_docs
from shared.user_input.config import parse_model
from shared.user_input.yaml_text import ConfigurationInvalid, read_file

SELLER_SETTING = "GARANT_BILLING_SELLER_FILE"
_HOW = "enter it in the console under Settings, Seller, or with `garant seller set`"


class InvoiceBlocked(InvalidRequest):
    """An invoice cannot be issued before somebody completes what the message names. `code` says the same
    to programs: a `Reason`, which a slash and a detail may follow, as in "seller/vat-rate"."""

    def __init__(self, *args: object, code: str = "other") -> None:
        super().__init__(*args)
        self.code = code


def iso_country(code: str) -> str:
    """The code in ISO 3166 of a country for which the EU has one of its own."""
    return {"UK": "GB", "EL": "GR"}.get(code, code)


def rates_for(seller: Seller, customer: Party | None) -> tuple[VatRate, ...]:
    """The rates of VAT for a customer; one that is not known yet counts as domestic."""
    if not seller.charges_vat and not (customer and _is_exempt_but_reverse_charged(seller, customer)):
        return ()
    if customer is not None and not _is_domestic(seller, customer):
        return NO_SWISS_VAT
    return tuple(VatRate(one.since, one.percent) for one in seller.vat_rates)


def _is_exempt_but_reverse_charged(seller: Seller, customer: Party) -> bool:
    """Whether a seller who charges no tax must still invoice this customer with reverse charge. An exemption
    in the EU holds only at home: a business in another member state still owes its VAT."""
    home, there = iso_country(seller.country), iso_country(customer.country)
    is_exempt = seller.charges_no_tax and home in EU_VAT_AREA and not _is_domestic(seller, customer)
    return is_exempt and is_reverse_charged(home, there, customer.vat_number)


def _is_domestic(seller: Seller, customer: Party) -> bool:
    if seller.has_swiss_vat:
        return customer.country in SWISS
    countries = {iso_country(seller.country), iso_country(customer.country)}
    return len(countries) == 1 or countries == {"FR", "MC"}


def check_taxable(seller: Seller, customer: Party) -> None:
    """Raises InvoiceBlocked where a seller outside the Swiss VAT area would charge the wrong tax."""
    if seller.has_swiss_vat:
        return
    if seller.charges_no_tax and not _is_exempt_but_reverse_charged(seller, customer):
        return
    home, there = iso_country(seller.country), iso_country(customer.country)
    if not _is_domestic(seller, customer):
        if not customer.vat_number:
            raise InvoiceBlocked(
                "a business abroad needs its VAT or tax number in its billing address; consumers abroad "
                "need another billing system"
            )
        if not seller.vat_number and {home, there} <= EU_VAT_AREA:
            raise InvoiceBlocked(f"reverse charge needs the seller's VAT number; {_HOW}", code="seller")
    elif home in SALES_TAX:
        raise InvoiceBlocked(
            f"the seller may owe sales tax in {home}, which Garant cannot calculate; use another billing "
            "system, or `garant seller set --no-tax` if you charge none",
            code="seller/sales-tax",
        )
    elif seller.charges_vat and not seller.vat_rates:
        raise InvoiceBlocked(f"the seller has no VAT rate; {_HOW}", code="seller/vat-rate")
    elif seller.vat_rates and not seller.charges_vat:
        raise InvoiceBlocked(f"the seller has a VAT rate but no VAT number; {_HOW}", code="seller/tax-id")
    elif not all(float(one.percent) for one in seller.vat_rates):
        raise InvoiceBlocked(
            "the seller has a VAT rate of 0; exempt services need another billing system", code="seller"
        )


def check_required_details(seller: Seller) -> None:
    """Raises InvoiceBlocked where the seller lacks what its country's law wants on each invoice."""
    if seller.country == "DE" and not seller.street:
        raise InvoiceBlocked(
            f"the seller has no street, which § 14 UStG requires; {_HOW}", code="seller/street"
        )
    if not seller.charges_no_tax:
        return
    if iso_country(seller.country) in EU_VAT_AREA and not seller.no_tax_reason:
        raise InvoiceBlocked(f"the seller gives no reason for charging no VAT; {_HOW}", code="seller/no-tax")
    if seller.country == "DE" and not (seller.tax_number or seller.vat_number):
        raise InvoiceBlocked(f"the seller has no tax number (Steuernummer); {_HOW}", code="seller/tax-id")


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
    is_issuer_fixed: bool = False
    """Whether a variable has set `credits_only`. Otherwise the stored choice decides."""
    quiet_minutes: int = 0
    """See `credits/quiet_period.py`."""
    credits_unchanged_since: int | None = None
    """If it is set, an invoice leaves the credits that have changed after this instant (ms) to the next."""
    clock_jump_hours: int = 24
    """See `runtime/clock_jumps.py`."""
    review_claims: bool = False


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
        raise InvoiceBlocked(str(error), code="seller") from None
