"""Writes a statement as PDF/A-3."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from msgspec import json, structs, to_builtins

from garant.choices import Language
from garant.client.billing.customers import SWISS
from garant.client.status.monthly_list import ATTACHMENT
from garant.errors import InvalidRequest
from garant.time import MINUTE
from services.billing.invoices.documents.document import address_of, is_customer_number, seller_party
from services.billing.invoices.documents.pdf import address_lines, postal_lines
from services.billing.invoices.documents.printable import MISSING, printable, transliterate
from services.billing.invoices.documents.qr_bill import Address
from services.billing.invoices.documents.typesetting import TypesettingFailed, typeset
from services.billing.statements.sections import Section, write_sections
from services.billing.statements.statement import Statement
from services.billing.statements.wording import statement_locale
from shared.locales.locale import Locale
from shared.locales.postal_address import format_address, paper_size, window_side

MOST_ROWS = 400
"""The most table rows in a statement's PDF. More rows would need too much of billing's memory in Typst."""


def render_statement(statement: Statement, language: Language) -> bytes:
    """Renders a statement as a PDF in `language`. Raises InvalidRequest if Typst cannot typeset it."""
    page = _printable(to_builtins(_page(statement, statement_locale(language))))
    if MISSING in json.encode(page).decode():
        page["notes"].append(statement_locale(language).text("missing", sign=MISSING))
    if statement.signed_list:
        page["notes"].append(statement_locale(language).text("signed_list"))
        page["attachment"] = {"name": ATTACHMENT, "content": statement.signed_list}
    try:
        return typeset("statement.typ", {"page": json.encode(page).decode()}, statement.brand)
    except TypesettingFailed as error:
        raise InvalidRequest(f"the statement of {statement.month} cannot be a PDF: {error}") from None


def _page(statement: Statement, locale: Locale) -> dict[str, Any]:
    """Returns all the values that `templates/statement.typ` prints."""

    def write_address(address: Address) -> list[str]:
        if address.country == statement.country:
            return [*map(transliterate, format_address(structs.asdict(address)))]
        return address_lines(address) if statement.country in SWISS else postal_lines(address, locale)

    vendor = None
    if seller := statement.seller and seller_party(statement.seller):
        vendor = {"address": write_address(seller.address), "contact": [*map(transliterate, seller.contact)]}
    elif statement.brand and statement.brand.company:
        vendor = {"address": [transliterate(statement.brand.company)], "contact": []}
    month, sections = locale.month(statement.first_day), write_sections(statement, locale)
    _shorten(sections, locale)
    name = statement.customer.name if statement.customer else ""
    facts = {
        "customer_number": statement.account if is_customer_number(statement.account, name) else "",
        "your_reference": transliterate(statement.customer.reference) if statement.customer else "",
        "as_of": locale.instant(statement.as_of - statement.as_of % MINUTE, statement.zone),
        "zone": locale.name_zone(statement.zone),
    }
    return {
        "language": locale.language,
        "paper": paper_size(statement.country),
        "window": window_side(statement.country),
        "title": locale.text("title_provisional" if statement.provisional else "title", month=month),
        "page_of": locale.translations["page"],
        "seller": vendor,
        "customer": write_address(address_of(statement.customer)) if statement.customer else [],
        "facts": [(locale.text(key), value) for key, value in facts.items() if value],
        "notice": locale.text("provisional") if statement.provisional else "",
        "sections": sections,
        "notes": [locale.text("no_subjects")] if statement.subjects is None else [],
    }


def _shorten(sections: Sequence[Section], locale: Locale) -> None:
    """Drops the middle rows of the longest tables until all fit into MOST_ROWS, and adds a note to each."""
    parts = [part for section in sections for part in section.parts]
    if sum(len(one.rows) for one in parts) <= MOST_ROWS:
        return
    fitting = (
        n for n in range(MOST_ROWS, 10, -1) if sum(min(len(one.rows), n) for one in parts) <= MOST_ROWS
    )
    most = next(fitting, 10)
    for part in parts:
        if (left_out := len(part.rows) - most) > 0:
            part.rows = [*part.rows[: most // 2], *part.rows[most // 2 + left_out :]]
            part.notes = [locale.text("left_out", n=locale.number(left_out)), *part.notes]


def _printable(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _printable(one) for name, one in value.items()}
    if isinstance(value, list | tuple):
        return [_printable(one) for one in value]
    return printable(value) if isinstance(value, str) else value
