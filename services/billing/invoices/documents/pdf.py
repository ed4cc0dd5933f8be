"""Renders invoices and credit notes as PDF/A-3, with a Swiss QR-bill where one applies. Each PDF embeds a
machine-readable copy of the document (Factur-X)."""

from __future__ import annotations

from functools import cache, partial
from typing import Any

import segno
from jinja2 import Environment, PackageLoader, StrictUndefined, Template
from msgspec import UNSET, json, structs
from stdnum import iban, vatin

from garant.client.billing.customers import SWISS
from garant.errors import InvalidRequest
from garant.money import Amount, format_amount
from services.billing.customers.vat import EU_VAT_AREA, VatAmount, sum_vat
from services.billing.invoices.documents.document import (
    DocumentParty,
    InvoiceDocument,
    is_customer_number,
    money,
)
from services.billing.invoices.documents.factur_x_metadata import declare_factur_x
from services.billing.invoices.documents.printable import transliterate
from services.billing.invoices.documents.qr_bill import (
    CURRENCIES,
    LARGEST_AMOUNT,
    Address,
    billing_information,
    fit_address,
    fit_debtor,
    format_reference,
    qr_code_text,
)
from services.billing.invoices.documents.typesetting import TypesettingFailed, typeset_invoice
from shared.locales.locale import Locale
from shared.locales.postal_address import format_address, paper_size, window_side
from shared.user_input.countries import country_names

_EXEMPTION_REASONS = {
    "AE": "Reverse charge",
    "E": "Not subject to VAT",
    "G": "Supplied abroad",
    "O": "Not subject to VAT",
}
_COUNTRY_CODES = {"XK": "1A"}
"""The countries for which EN 16931 uses a code of its own. Kosovo has no code in ISO 3166, and EN 16931
requires "1A" in place of the customary "XK"."""
_environment = Environment(
    loader=PackageLoader("services.billing.invoices.documents"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def render_pdf(document: InvoiceDocument, *, is_sample: bool = False) -> bytes:
    """Renders the document as a PDF in the document's language. With `is_sample`, the PDF is marked as a
    sample. Raises InvalidRequest if an id has a character that the font lacks."""
    locale = document.locale
    page = json.encode({**_page(document, locale), "sample": locale.text("sample") if is_sample else ""})
    try:
        pdf = typeset_invoice(
            {"page": page.decode(), "factur-x": render_factur_x(document).decode()}, document.brand
        )
    except TypesettingFailed as error:
        raise InvalidRequest(f"{document.number} cannot be a PDF: {error}") from None
    return declare_factur_x(pdf)


def render_factur_x(document: InvoiceDocument) -> bytes:
    """Renders the document as machine-readable Factur-X (ZUGFeRD) XML that conforms to EN 16931."""
    if not document.has_swiss_vat and not document.is_reverse_charge:
        # A service abroad is outside the scope of the tax, and has no rate. "G" is for exported goods.
        lines = (structs.replace(x, vat_percent=None) if x.vat_percent == "0" else x for x in document.lines)
        document = structs.replace(document, lines=tuple(lines))
    taxes: list[Any] = list(document.vat)
    if untaxed := [line.amount for line in document.lines if line.vat_percent is None]:
        taxes.append({"percent": None, "net": sum(untaxed), "vat": 0})
    # An exempt supply ("E") has a rate of 0, and needs a number by which the tax office knows the seller.
    is_exempt = bool(document.no_tax_reason and (document.seller.vat_number or document.tax_number))
    has_rates = bool(document.vat) or (is_exempt and document.seller.address.country in EU_VAT_AREA)
    exemptions = _EXEMPTION_REASONS
    if document.no_tax_reason is not UNSET:
        exemptions = exemptions | dict.fromkeys("EO", document.no_tax_reason or "No tax is charged")
    xml = _template().render(
        document=document,
        has_rates=has_rates,
        street=partial(_street, as_first_issued=document.version < 4),
        taxes=taxes,
        amount=format_amount,
        category=partial(_vat_category, document, has_rates),
        exemptions=exemptions,
        country=lambda code: _COUNTRY_CODES.get(code, code) if document.version >= 3 else code,
        vat_identifier=_vat_identifier if document.version >= 3 else lambda party: party.vat_number,
    )
    return xml.encode()


@cache
def _template() -> Template:
    return _environment.get_template("factur-x.xml")


def _street(address: Address, as_first_issued: bool) -> str:
    if as_first_issued:
        return f"{address.street} {address.building_number}".strip()
    return format_address(structs.asdict(address))[1]


def _vat_category(document: InvoiceDocument, has_rates: bool, percent: str | None) -> str:
    """Returns the EN 16931 VAT category for a line with the rate `percent`, where None means that the seller
    charged no VAT.

    The category "O" (outside the scope of VAT) is allowed only on a document without any VAT rate. On other
    documents, a line without a rate gets "E" (exempt). "AE" (reverse charge) requires the seller's VAT
    number.
    """
    if percent is None:
        return "E" if has_rates else "O"
    if percent == "0":
        return "AE" if document.is_reverse_charge else "G"
    return "S"


def _vat_identifier(party: DocumentParty) -> str:
    """Returns a party's VAT number with the country prefix that EN 16931 requires (BR-CO-09). If the party is
    registered for VAT in another country, the number keeps that country's prefix."""
    number, country = party.vat_number.strip().upper(), party.address.country
    prefix = "EL" if country == "GR" else _COUNTRY_CODES.get(country, country)
    is_of_a_country = number[:2].isalpha() and not number.startswith("EU") and vatin.is_valid(number)
    return number if number.startswith((prefix, "CHE")) or is_of_a_country else prefix + number


def _title(document: InvoiceDocument, locale: Locale) -> str:
    return locale.text(
        "final_invoice" if document.is_final else document.kind.replace("-", "_"), number=document.number
    )


def _page(document: InvoiceDocument, locale: Locale) -> dict[str, Any]:
    """Returns the data for the template `templates/invoice.typ`, with all texts translated and all numbers
    formatted."""
    is_invoice = document.kind == "invoice"
    pays = is_invoice and document.total > 0
    fits = document.total <= LARGEST_AMOUNT or document.version == 1
    has_qr_bill = pays and fits and document.currency in CURRENCIES and document.payment_account[:2] in SWISS
    is_old = document.version < 4
    write_address = partial(
        address_lines if document.has_swiss_vat else partial(postal_lines, locale=locale),
        as_first_issued=is_old,
    )
    home = "CH" if is_old or has_qr_bill else document.seller.address.country  # a QR-bill is as wide as A4
    has_number = is_customer_number(document.account, document.customer.address.name)
    facts = [
        ("date", locale.day(document.issued_on)),
        ("due", locale.day(document.due_on) if pays else ""),
        ("of_invoice", document.of_invoice or ""),
        ("customer_number", document.account if is_old or has_number else ""),
        ("your_reference", transliterate(document.customer_reference)),
        (
            "your_vat_number" if document.no_tax_reason is UNSET or document.vat else "your_tax_number",
            transliterate(document.customer.vat_number),
        ),
    ]
    total = f"{document.currency}\u00a0{_number(locale, document.total)}"
    # A dollar sign alone would mean another currency to a customer abroad.
    is_dollar_abroad = document.seller.address.country == "US" != document.customer.address.country
    total = total if is_old or is_dollar_abroad else money(locale, document.total, document.currency)
    write_percent = (lambda value: f"{locale.decimal(value)}\u00a0%") if is_old else locale.percent
    # The seller typed the reason, in any script.
    notes = [transliterate(one) if one == document.no_tax_reason else one for one in document.notes]
    if not is_old and document.first_day and document.last_day and (document.is_final or not is_invoice):
        first, last = locale.day(document.first_day), locale.day(document.last_day)
        notes.insert(0, locale.text("note_period", first=first, last=last))
    if is_invoice and not pays:
        notes.append(locale.text("note_nothing_to_pay"))
    elif pays and not has_qr_bill and document.payment_account:
        account, reference = iban.format(document.payment_account), document.payment_reference
        notes.append(locale.text("note_pay_to", account=account, reference=format_reference(reference)))
    if pays and document.payment_instructions:
        lines = (locale.text("how_to_pay"), *document.payment_instructions.splitlines())
        notes.append("\n".join(map(transliterate, lines)))
    numbers = _vat_number(document, locale)
    if document.tax_number:
        numbers.append(locale.text("own_tax_number", number=document.tax_number))
    return {
        "language": document.language,
        "paper": paper_size(home),
        "window": window_side(home),
        "title": _title(document, locale),
        "page_of": locale.translations["page"],
        "seller": {
            "address": write_address(document.seller.address),
            "contact": [transliterate(one) for one in (*document.seller.contact, *numbers)],
        },
        "customer": write_address(document.customer.address),
        "facts": [(locale.text(key), value) for key, value in facts if value],
        "heads": [locale.text("description"), locale.text("vat_percent"), document.currency],
        "has_vat": bool(document.vat),
        "lines": [
            {
                "text": line.text,
                "detail": line.detail,
                "vat": "" if line.vat_percent is None else write_percent(line.vat_percent),
                "amount": _number(locale, line.amount),
            }
            for line in document.lines
        ],
        "sums": _sums(document, locale),
        "total": (
            locale.text("total" if is_invoice else "total_credited"),
            total if document.has_minor_unit else total.removesuffix(".00"),
        ),
        "notes": [*notes, transliterate(document.legal_notice)] if document.legal_notice else notes,
        "payment": _payment_part(document, locale) if has_qr_bill else None,
    }


def _sums(document: InvoiceDocument, locale: Locale) -> list[tuple[str, str]]:
    """Returns the (label, amount) rows that are printed between the lines and the total: the net amount, the
    VAT for each rate, and the rounding."""

    def describe(one: VatAmount) -> str:
        key, write = ("vat", locale.decimal) if document.version < 4 else ("vat_on", locale.percent)
        return locale.text(key, percent=write(one.percent), net=_number(locale, one.net))

    sums = [(describe(one), _number(locale, one.vat)) for one in document.vat]
    if sums:
        sums.insert(0, (locale.text("net"), _number(locale, document.net)))
    if document.rounding:
        sums.append((locale.text("rounding"), _number(locale, document.rounding)))
    return sums


def _payment_part(document: InvoiceDocument, locale: Locale) -> dict[str, Any]:
    """Returns the template's data for the QR-bill: the texts of its payment part and receipt, and the QR code
    as SVG."""
    # Untaxed lines count as 0 %: if the code names only one rate, programs apply it to the whole amount.
    lines = [structs.replace(line, vat_percent=line.vat_percent or "0") for line in document.lines]
    information = billing_information(
        document.number,
        document.issued_on,
        document.seller.vat_number,
        sum_vat(lines) if document.vat else (),
        (document.due_on - document.issued_on).days,
    )
    text = qr_code_text(
        document.payment_account,
        document.seller.address,
        document.customer.address,
        document.total,
        document.currency,
        document.payment_reference,
        information,
    )
    creditor, debtor = fit_address(document.seller.address), fit_debtor(document.customer.address)
    code = segno.make_qr(text, error="m", boost_error=False, encoding="utf-8", eci=False)
    return {
        "code": _draw_qr_code(code),
        "labels": {
            key.removeprefix("qr_"): label
            for key, label in locale.translations.items()
            if key.startswith("qr_")
        },
        "account": [iban.format(document.payment_account), *address_lines(creditor, as_first_issued=True)],
        "reference": format_reference(document.payment_reference),
        "information": information,
        "customer": debtor and address_lines(debtor, as_first_issued=True),
        "currency": document.currency,
        "amount": f"{document.total // 100:,}.{document.total % 100:02}".replace(",", " "),
    }


def _draw_qr_code(code: segno.QRCode) -> str:
    """Returns the QR code as SVG without a margin.

    The code is drawn with a margin of ten modules, which the viewBox then crops. The margin gives all
    coordinates the same number of digits, so the PDF compresses better.
    """
    size, with_margin = len(code.matrix), code.svg_inline(border=10, dark="#000")
    return f'<svg viewBox="10 10 {size} {size}">{with_margin}</svg>'


def address_lines(address: Address, *, as_first_issued: bool = False) -> list[str]:
    """Returns the lines of an address, in letters that the font has. An address outside Switzerland and
    Liechtenstein includes its country.

    Set `as_first_issued` for a QR-bill, or to print an older document as it was issued. Both need the Swiss
    layout, which is then used for every address that has no state (see `format_address`).
    """
    lines, country = _domestic_lines(address, as_first_issued), address.country
    if country in SWISS or not (address.postal_code or address.town):
        return lines
    if address.state or lines != _domestic_lines(address, as_first_issued=True):
        return [*lines, country_names("en").get(country, country)]
    return [*lines[:-1], f"{country}-{lines[-1]}" if address.postal_code else f"{lines[-1]} ({country})"]


def _domestic_lines(address: Address, as_first_issued: bool) -> list[str]:
    return [*map(transliterate, format_address(structs.asdict(address), as_first_issued=as_first_issued))]


def postal_lines(address: Address, locale: Locale, *, as_first_issued: bool = False) -> list[str]:
    """Returns the lines of an address on the documents of a seller outside Switzerland. Unlike
    `address_lines`, it always prints the country on a line of its own."""
    country = country_names(locale.language).get(address.country, address.country)
    return _domestic_lines(address, as_first_issued) + ([country] if address.town else [])


def _vat_number(document: InvoiceDocument, locale: Locale) -> list[str]:
    """Returns the line that shows the seller's VAT number, or no line if the seller has no number. A Swiss or
    Liechtenstein number is followed by the word for VAT, as the law requires."""
    number = document.seller.vat_number
    suffix = "VAT" if (document.version, document.language) == (1, "en") else locale.text("vat_suffix")
    if document.seller.address.country == "LI" and number.startswith("LI"):
        return [f"{number.removeprefix('LI')} {suffix}"]
    if number.startswith("CHE-"):
        return [f"{number} {suffix}"]
    return [locale.text("own_vat_number", number=number)] if number else []


def _number(locale: Locale, amount: int) -> str:
    """Formats an amount in hundredths without its currency."""
    return locale.money(format_amount(Amount(amount)), "").strip()
