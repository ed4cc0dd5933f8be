"""Fills in the currency of new subscriptions whose rows do not give one."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import structs

from garant.client import ServiceClient
from shared.customer_import.findings import finding
from shared.customer_import.known_subscriptions import fetch_known, match_rows
from shared.customer_import.sheet import Sheet, SheetRow


def find_rows_without_currency(sheet: Sheet, billing: ServiceClient) -> list[SheetRow]:
    """The rows that would start a subscription with a price but no currency. Raises RequestRefused."""
    if not any(_lacks_currency(row) or _lacks_currency(row.earlier or row) for row in sheet.rows):
        return []
    known = fetch_known(billing)
    return [
        row
        for row, one in zip(sheet.rows, match_rows(sheet.rows, known, billing), strict=True)
        if _lacks_currency(one) and one.subscription not in known and not (one.problems or one.is_skipped)
    ]


def _lacks_currency(row: SheetRow) -> bool:
    return "price" in row.values and "currency" not in row.values


def _fill(row: SheetRow, currency: str) -> SheetRow:
    earlier = row.earlier and _fill(row.earlier, currency)
    return structs.replace(row, values=row.values | {"currency": currency}, earlier=earlier)


def fill_currency(sheet: Sheet, rows: Sequence[SheetRow], currency: str) -> Sheet:
    """A copy of the sheet with `currency` filled into `rows`, and a warning that the currency was assumed."""
    filled = {row.line: _fill(row, currency) for row in rows}
    warning = finding(
        "currency_assumed", currency=currency, count=len({row.subscription or row.line for row in rows})
    )
    every = [filled.get(row.line, row) for row in sheet.rows]
    return structs.replace(sheet, rows=every, warnings=[*sheet.warnings, warning])


def is_from_abroad(rows: Sequence[SheetRow]) -> bool:
    """Whether the rows show that the vendor is not Swiss. People omit the country from domestic addresses.
    Swiss postal codes have four digits, so the result is True if all domestic codes are longer."""
    codes = [row.values.get("postal_code") for row in rows if "country" not in row.values]
    return any(codes) and all(sum(map(str.isdigit, code)) > 4 for code in codes if code)
