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
    """Raised if an invoice cannot be issued until staff fix the problem that the message names. `code` is the
    machine-readable `Reason`, optionally followed by a slash and a detail, as in "seller/vat-rate"."""

    def __init__(self, *args: object, code: str = "other") -> None:
        super().__init__(*args)
        self.code = code


def iso_country(code: str) -> str:
    """Converts the EU's country codes "UK" and "EL" to ISO 3166. Other codes are returned unchanged."""
    return {"UK": "GB", "EL": "GR"}.get(code, code)


def rates_for(seller: Seller, customer: Party | None) -> tuple[VatRate, ...]:
    """Returns the VAT rates that the seller charges a customer. A `customer` of None counts as domestic."""
    if not seller.charges_vat and not (customer and _is_exempt_but_reverse_charged(seller, customer)):
        return ()
    if customer is not None and not _is_domestic(seller, customer):
        return NO_SWISS_VAT
    return tuple(VatRate(one.since, one.percent) for one in seller.vat_rates)


def _is_exempt_but_reverse_charged(seller: Seller, customer: Party) -> bool:
    """Whether a tax-exempt seller must still invoice this customer with reverse charge. In the EU, an
    exemption applies only in the seller's own country. A business customer in another member state still owes
    VAT."""
    home, there = iso_country(seller.country), iso_country(customer.country)
    is_exempt = seller.charges_no_tax and home in EU_VAT_AREA and not _is_domestic(seller, customer)
    return is_exempt and is_reverse_charged(home, there, customer.vat_number)


def _is_domestic(seller: Seller, customer: Party) -> bool:
    if seller.has_swiss_vat:
        return customer.country in SWISS
    countries = {iso_country(seller.country), iso_country(customer.country)}
    return len(countries) == 1 or countries == {"FR", "MC"}


def check_taxable(seller: Seller, customer: Party) -> None:
    """Raises InvoiceBlocked if a seller outside the Swiss VAT area would charge `customer` the wrong tax."""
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
    """Raises InvoiceBlocked if the seller lacks a detail that its country's law requires on every invoice."""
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
    """The vendor's invoicing settings.

    `zone` is the time zone of dates, and `round_to_5_cents` applies to totals in CHF. An invoice waits for
    the SLA service to close the preceding months, but at most `issue_after_hours` from the start of its
    billing period. A final invoice waits `final_invoice_after_days`, so that staff can waive it.

    The seller comes from `seller_file`, or else from the database. A preview overrides both with
    `proposed_seller`. Without a seller, invoices and credit notes wait. With `credits_only`, another system
    issues all invoices, and gets only the credits from Garant.
    """

    zone: str
    round_to_5_cents: bool
    issue_after_hours: int
    seller_file: Path | None = None
    credits_only: bool = False
    final_invoice_after_days: int = 7
    proposed_seller: Seller | None = None
    is_issuer_fixed: bool = False
    """Whether GARANT_BILLING_INVOICED_BY has set `credits_only`. Otherwise the stored choice decides."""
    quiet_minutes: int = 0
    """How long billing waits after a change before an irreversible step (see `credits/quiet_period.py`)."""
    credits_unchanged_since: int | None = None
    """If set, a credit that changed after this instant (ms) is left for the next invoice. The exception is a
    credit that would be forfeited because no invoice follows."""
    clock_jump_hours: int = 24
    """Billing pauses if the clock jumps this many hours ahead; 0 is off (see `runtime/clock_jumps.py`)."""
    review_claims: bool = False


def read_seller(path: Path) -> Seller:
    """Reads the seller's settings file, and parses it again whenever its content has changed. Raises
    ConfigurationInvalid, with a line for each mistake."""
    hint = link_docs(f"; see {SELLER_SETTING} in docs/reference/billing.md")
    return _parse_seller(read_file(path, hint), str(path))


@lru_cache(maxsize=4)
def _parse_seller(text: str, name: str) -> Seller:
    return parse_model(Seller, text, name, "the seller's name, address, vat_number and accounts")


def find_seller(rules: InvoicingRules) -> Seller | None:
    """Returns the seller from the settings file, or None if no file is configured. Raises InvoiceBlocked if
    the file is invalid."""
    if rules.seller_file is None:
        return None
    try:
        return read_seller(rules.seller_file)
    except ConfigurationInvalid as error:
        raise InvoiceBlocked(str(error), code="seller") from None
