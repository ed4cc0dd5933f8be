"""One invoice or credit note of each kind that a customer may get, as billing writes it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, timedelta
from functools import partial
from typing import Any

from msgspec import structs

from garant.choices import Language
from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.money import format_amount, parse_amount
from garant.time import HOUR
from services.billing.credits.balances import CreditBalance
from services.billing.customers.parties import rates_for
from services.billing.customers.vat import VatRate
from services.billing.invoices.documents.document import (
    InvoiceDocument,
    cancel_invoice,
    credit_what_is_left,
    write_invoice,
)
from services.billing.invoices.draft import PriceChange, draft_invoice

SELLER = """\
name: Beispiel Software AG
street: Bahnhofstrasse
building_number: 12
postal_code: 8001
town: Zürich
vat_number: CHE-107.787.577 MWST
accounts:
  CHF: CH44 3199 9123 0008 8901 2
  EUR: CH93 0076 2011 6238 5295 7
"""
TEXAN: dict[str, Any] = {
    "name": "Longhorn Software, Inc.", "street": "600 Congress Ave", "town": "Austin", "state": "TX",
    "postal_code": "78701", "country": "US", "charges_no_tax": True, "tax_number": "12-3456789",
    "payment_instructions": "ACH: routing 111000025, account 123456789\nhttps://pay.longhorn.example/i",
}  # fmt: skip
SMALL_BUSINESS = "Steuerfrei für Kleinunternehmer nach § 19 UStG."
_TODAY = date(2026, 12, 1)
_CUSTOMER = Customer(
    name="Muster & Söhne AG", street="Rue de l’Exemple", building_number="12a", postal_code="1204",
    town="Genève", vat_number="CHE-116.281.710", reference="PO-4711",
)  # fmt: skip
_ABROAD = Customer(
    name="Exemple Logiciels et Services Industriels S.à r.l.", street="Avenue des Champs-Élysées",
    building_number="101", postal_code="75008", town="Paris", country="FR", vat_number="FR40303265045",
)  # fmt: skip
_JAPANESE = Customer(name="Mihon K.K.", postal_code="100-0005", town="Tokyo", country="JP")
_LONG_NAMES = Customer(
    name="Verwaltungsgemeinschaft Oberländischer Wasserversorgungsverbände GmbH",
    street="Route de l’Ancienne-Papeterie-et-de-la-Gare-des-Marchandises", building_number="12a-14bis/3",
    postal_code="CH-1723-0000", town="Les Ponts-de-Martel-sur-Montreux", vat_number="CHE-116.281.710",
    reference="PO-4711/2026/Kostenstelle-0815-Abteilung-Informatik-und-Betrieb-XYZ",
)  # fmt: skip


def write_every_kind(seller: Seller) -> dict[str, InvoiceDocument]:
    """The documents by what is special about each."""
    accounts = {**seller.accounts, "USD": seller.accounts["EUR"], "JPY": seller.accounts["EUR"]}
    seller = seller.model_copy(update={"accounts": accounts})
    unregistered = seller.model_copy(update={"vat_number": ""})
    outage, month = _outage(date(2026, 11, 10), "7.55"), _month("3.29")
    price_changes = [_price_change("-45.21", 2025), _price_change("61.64", 2026)]
    many = [_outage(date(2026, 1, 5) + timedelta(days=11 * n), "4.65") for n in range(30)]
    in_two_years = (date(2023, 7, 1), date(2024, 7, 1))
    one_line = _invoice(seller, "de")
    rise, end = [_price_change("61.64", 2026)], (date(2027, 1, 1), date(2027, 1, 1))
    final = _invoice(seller, "de", [month], rise, term=end, round_to_5_cents=True)
    swiss, abroad, untaxed = ([VatRate(date.min, percent)] for percent in ("8.1", "0", None))
    in_yen = _invoice(seller, "en", [_month("3225.81")], customer=_JAPANESE, currency="JPY", fee="100000")
    reverse_charge = _invoice(seller, "fr", [month], customer=_ABROAD, currency="EUR")
    rates = [{"since": "2021-01-01", "percent": "19"}]
    in_berlin = {"country": "DE", "postal_code": "10115", "town": "Berlin", "vat_number": "DE136695976"}
    german = Seller(
        name="Spree GmbH", accounts={"EUR": "DE89370400440532013000"}, vat_rates=rates, **in_berlin
    )
    from_berlin = partial(_invoice, german, currency="EUR")
    by_tax_number = german.model_copy(update={"vat_number": "", "tax_number": "37/123/45678"})
    small = by_tax_number.model_copy(update={"charges_no_tax": True, "no_tax_reason": SMALL_BUSINESS})
    berliner = Customer(name="Havel KG", street="Ufer", building_number="3", **in_berlin)
    austinite = Customer(
        name="Barton LLC", street="9 Oak St", town="Austin", state="TX", postal_code="78704", country="US"
    )
    from_texas = partial(_invoice, Seller(**TEXAN), "en", [month], currency="USD")
    american = seller.model_copy(update={"country": "US", "vat_number": "12-3456789"})
    kosovar = _CUSTOMER.model_copy(update={"country": "XK", "vat_number": "330012345"})
    emirati = _JAPANESE.model_copy(
        update={"postal_code": "", "town": "Dubai", "country": "AE", "vat_number": "100123456700003"}
    )
    return {
        "one-line": one_line,
        "credits": _invoice(seller, "fr", [outage, month], round_to_5_cents=True),
        "thirty-credits": _invoice(seller, "de", many, fee="1400.00"),
        "price-changes": _invoice(seller, "it", [month], price_changes),
        "two-vat-rates": _invoice(seller, "fr", [month], term=in_two_years, fee="1200.00"),
        "credit-taken-back": _invoice(seller, "en", [outage, _taken_back("-3.29")]),
        "nothing-to-pay": _invoice(seller, "en", [_outage(date(2026, 11, 10), "150.00")]),
        "abroad": reverse_charge,
        "credit-note-abroad": cancel_invoice(reverse_charge, "2026-000008", _TODAY),
        "abroad-without-vat": _invoice(unregistered, "de", customer=_ABROAD),
        "berlin-domestic": from_berlin("de", [month], customer=Customer(name="Havel KG", **in_berlin)),
        "berlin-reverse-charge": from_berlin("en", [month], customer=_ABROAD),
        "berlin-outside-eu": from_berlin("de", [month]),
        "berlin-tax-number": _invoice(by_tax_number, "de", [month], customer=berliner, currency="EUR"),
        "berlin-tax-number-outside-eu": _invoice(by_tax_number, "de", currency="EUR"),
        "berlin-small-business": _invoice(small, "de", [month], customer=berliner, currency="EUR"),
        "berlin-small-business-abroad": _invoice(
            small.model_copy(update={"vat_number": german.vat_number}), "en", customer=_ABROAD, currency="EUR"
        ),
        "berlin-small-business-since": _invoice(
            small, "de", [month], customer=berliner, currency="EUR", charged_rates=[VatRate(date.min, "19")]
        ),
        "berlin-final": from_berlin("de", [month], rise, customer=berliner, term=end),
        "texas": from_texas(customer=austinite),
        "texas-abroad": from_texas(customer=_ABROAD),
        "texas-credit-note": cancel_invoice(from_texas(customer=austinite), "2026-000008", _TODAY),
        "kosovo": _invoice(seller, "en", customer=kosovar),
        "yen": in_yen,
        "credit-note-in-yen": _credit_note(in_yen),
        "seller-number-without-prefix": _invoice(american, "en", customer=_ABROAD, currency="USD"),
        "customer-without-prefix-or-postal-code": _invoice(seller, "en", customer=emirati, currency="USD"),
        "without-qr-bill": _invoice(seller, "en", [month], customer=_ABROAD, currency="USD"),
        "without-vat": _invoice(unregistered, "de", [outage]),
        "long-names": write_long_names(seller),
        "credit-note-of-invoice": cancel_invoice(one_line, "2026-000008", _TODAY),
        "credit-note-at-end": _credit_note(_invoice(seller, "it", [outage, month])),
        "final": final,
        "final-with-credit-left": _invoice(seller, "fr", many, rise, term=end),
        "final-without-vat": _invoice(unregistered, "it", [], rise, term=end),
        "credit-note-of-final": cancel_invoice(final, "2026-000008", _TODAY),
        "moved-abroad": _invoice(seller, "en", [month], customer=_ABROAD, charged_rates=swiss),
        "moved-abroad-nothing-to-pay": _invoice(seller, "fr", many, customer=_ABROAD, charged_rates=swiss),
        "moved-home": _invoice(seller, "de", [month], charged_rates=abroad),
        "registered-since": _invoice(seller, "it", [month], charged_rates=untaxed),
    }


def write_long_names(seller: Seller) -> InvoiceDocument:
    """An invoice whose seller and customer use up all the room that an address may have."""
    name = "Schweizerische Genossenschaft für Softwareentwicklung und Beratung AG"
    contact = {"email": f"rechnungswesen@{'lang' * 12}.example", "street": _LONG_NAMES.street}
    long_seller = seller.model_copy(update={"name": name, **contact})
    account = f"verwaltungsgemeinschaft-oberlaendischer-wasserversorgung-{'0' * 40}"
    return structs.replace(_invoice(long_seller, "de", customer=_LONG_NAMES), account=account)


def _invoice(
    seller: Seller,
    language: Language,
    credits: Sequence[CreditBalance] = (),
    price_changes: Sequence[PriceChange] = (),
    *,
    customer: Customer = _CUSTOMER,
    currency: str = "CHF",
    fee: str = "100.00",
    term: tuple[date, date] = (date(2026, 12, 1), date(2027, 1, 1)),
    round_to_5_cents: bool = False,
    charged_rates: Sequence[VatRate] = (),
) -> InvoiceDocument:
    draft = draft_invoice(
        "S-1",
        term,
        parse_amount(fee),
        currency,
        credits,
        price_changes,
        round_to_5_cents=round_to_5_cents,
        vat_rates=rates_for(seller, customer),
        zone="Europe/Zurich",
        charged_rates=charged_rates,
    )
    return write_invoice(
        draft, "2026-000007", _TODAY, "A-1", seller, customer, language, _events(credits), "Europe/Zurich"
    )


def _credit_note(invoice: InvoiceDocument) -> InvoiceDocument:
    lines = tuple(line for line in invoice.lines if line.is_credit)
    return credit_what_is_left(structs.replace(invoice, number="2026-000009", lines=lines))


def _balance(cause: str, period: str, amount: str) -> CreditBalance:
    value = parse_amount(amount)
    return CreditBalance("A-1", "S-1", f"S-1/{cause}/{period}", cause, period, "CHF", value, (1,), value)


def _outage(day: date, amount: str) -> CreditBalance:
    return _balance("outage", f"{day}T08:00:00.000Z", amount)


def _month(amount: str) -> CreditBalance:
    return _balance("uptime", "2026-11", amount)


def _taken_back(amount: str) -> CreditBalance:
    return structs.replace(_balance("uptime", "2026-10", "0.00"), granted=parse_amount(amount))


def _price_change(amount: str, year: int) -> PriceChange:
    return PriceChange(date(year, 1, 1), parse_amount(amount), date(year, 6, 1), date(year + 1, 1, 1))


def _events(credits: Sequence[CreditBalance]) -> dict[str, dict[str, Any]]:
    """The last revision of each credit, as far as an invoice says something about it."""
    outage = {"rule": "started-day", "down_ms": 30 * HOUR, "days": [0, 0]}
    month = {"rule": "started-day", "uptime_percent": "99.213", "target_percent": "99.5", "days": [0]}
    return {
        one.credit: {
            "total": format_amount(one.granted),
            "calculation": outage if one.cause == "outage" else month,
        }
        for one in credits
    }
