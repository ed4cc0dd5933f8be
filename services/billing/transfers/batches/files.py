"""Writes a batch as the file that Xero or QuickBooks Online imports as credit notes, or as plain CSV.
docs/reference/outside-systems.md names the sources of the columns, signs and limits."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Mapping, Sequence
from datetime import date
from typing import Any
from zipfile import ZipFile, ZipInfo

from sqlalchemy import Row

from garant.client.billing.batches import ImportOptions
from garant.errors import InvalidRequest
from garant.money import format_amount
from shared.user_input.sheets.spreadsheet_output import as_text_cell

_COLUMNS = {
    "xero": "*ContactName=customer EmailAddress POAddressLine1 POAddressLine2 POAddressLine3 POAddressLine4 "
    "POCity PORegion POPostalCode POCountry *InvoiceNumber=number Reference=credit *InvoiceDate=date "
    "*DueDate=date InventoryItemCode *Description=text *Quantity=quantity *UnitAmount=amount Discount "
    "*AccountCode=account_code *TaxType=tax TrackingName1 TrackingOption1 TrackingName2 TrackingOption2 "
    "Currency=currency BrandingTheme",
    "quickbooks": "*CreditMemoNo=number *Customer=customer *CreditMemoDate=date Memo=credit "
    "Item(Product/Service)=item ItemDescription=text ItemQuantity=quantity ItemRate=amount "
    "*ItemAmount=amount *ItemTaxCode=tax Currency=currency",
    "csv": "number=number date=date account=account customer=customer subscription=subscription "
    "credit=credit text=text amount=amount currency=currency",
}
"""The columns of each format, as `Heading=value`. A column without `=value` stays empty."""
_REQUIRED = {"xero": ("notation", "account_code", "tax"), "quickbooks": ("notation",), "csv": ()}
_MAX_QUICKBOOKS_NOTES = 100
FORMULA = re.compile(r"(?=\s*[=+\-@＝＋－＠])")


def choose_taxes(
    countries: Mapping[str, str], named: Mapping[str, str], options: ImportOptions
) -> dict[str, str]:
    """Maps each account to a tax rate. `countries` maps accounts to countries, and `named` maps countries to
    rates. An unknown country gets `options.tax`. Raises InvalidRequest if a needed rate is missing."""
    taxes = {account: named.get(code, "") if code else options.tax for account, code in countries.items()}
    # QuickBooks needs no tax codes from a vendor who charges no tax, and otherwise one on every line.
    is_needed = options.format == "xero" or (options.format == "quickbooks" and any(taxes.values()))
    missing = {countries[one] or "customers without a country" for one, tax in taxes.items() if not tax}
    if is_needed and missing:
        raise InvalidRequest(
            f"no tax rate is named for {', '.join(sorted(missing))}; enter it on the batch's page, or see "
            "--tax in `garant credit batch download --help`"
        )
    return taxes


def write_file(
    lines: Sequence[Row[Any]],
    names: Mapping[str, str],
    day: date,
    options: ImportOptions,
    taxes: Mapping[str, str] | None = None,
) -> tuple[str, bytes]:
    """Returns the file's name and content. A batch that is too long for one import becomes a ZIP of several
    files. `names` has the customers' names by account, and `taxes` has their tax rates (default
    `options.tax`). Raises InvalidRequest if the format needs an option or a name that is missing."""
    taxes = taxes or {one.account: options.tax for one in lines}
    given = options.model_dump() | {"tax": all(taxes.values())}
    if missing := [name for name in _REQUIRED[options.format] if not given[name]]:
        raise InvalidRequest(f"this format needs: {', '.join(missing).replace('_', ' ')}")
    if options.format != "csv" and (nameless := sorted({one.account for one in lines} - names.keys())):
        raise InvalidRequest(
            f"the import finds customers by name, and these have none: {', '.join(nameless[:20])}. Enter the "
            "names in the console, or with `garant customer put`, and download again"
        )
    name, size = f"{lines[0].batch}-{options.format}", _MAX_QUICKBOOKS_NOTES
    if options.format != "quickbooks" or len(lines) <= size:
        return f"{name}.csv", _write_csv(lines, names, taxes, day, options)
    with ZipFile(content := io.BytesIO(), "w") as archive:
        for part, start in enumerate(range(0, len(lines), size), 1):
            rows = _write_csv(lines[start : start + size], names, taxes, day, options)
            archive.writestr(ZipInfo(f"{name}-{part}.csv"), rows)
    return f"{name}.zip", content.getvalue()


def _write_csv(
    lines: Sequence[Row[Any]],
    names: Mapping[str, str],
    taxes: Mapping[str, str],
    day: date,
    how: ImportOptions,
) -> bytes:
    columns = [column.partition("=") for column in _COLUMNS[how.format].split()]
    is_plain, writer = how.format == "csv", csv.writer(text := io.StringIO())
    dated = f"{day:%F}" if is_plain else f"{day:%m/%d/%Y}" if how.notation == "mdy" else f"{day:%d/%m/%Y}"
    writer.writerow(heading for heading, _, _ in columns)
    for line in lines:
        texts = line._asdict() | how.model_dump()
        texts |= {"customer": names.get(line.account), "tax": taxes[line.account]}
        amount = format_amount(-line.amount if how.format == "xero" else line.amount)
        amount = amount.replace(".", ",") if how.notation == "dmy-comma" and not is_plain else amount
        own = {"amount": amount, "date": dated, "quantity": "1"}
        writer.writerow(own.get(key) or _guard(texts.get(key) or "", is_plain) for _, _, key in columns)
    return text.getvalue().encode("utf-8-sig" if is_plain else "utf-8")


def _guard(text: str, is_plain: bool) -> str:
    """Prefixes an apostrophe to text that a spreadsheet would misread. Xero and QuickBooks would import the
    apostrophe, so in their formats only a formula gets one, and not an account code like 090."""
    return as_text_cell(text) if is_plain else f"'{text}" if FORMULA.match(text) else text
