"""The report as CSV, for the command and the console alike."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping
from typing import Any

from shared.user_input.spreadsheet_output import as_text_cell

CSV_FORMATS = {"comma": (",", "."), "semicolon": (";", "."), "decimal-comma": (";", ",")}
"""What stands between cells, and before decimals. A spreadsheet expects those of its computer's region."""
SEVERITIES = ("down", "serious", "moderate", "limited")
_OUTCOMES = ("in_time", "late", "unanswered", "waiting")
_UPTIME = (
    *("uptime_percent", "promised_percent", "lowest_percent"),
    *("periods_met", "periods_missed", "periods_unmeasured", "months_open"),
)


def write_report_csv(report: dict[str, Any], by: str, names: Mapping[str, str], csv_format: str) -> bytes:
    """A row for each month, or `by` customer, of an answer of `GET /report`. Each currency has columns of its
    own, and there is no row of totals, so the sum of any column of amounts is right."""
    delimiter, decimal_mark = CSV_FORMATS[csv_format]
    currencies = [one["currency"] for one in report["total"]["credits"]]
    text = io.StringIO()
    writer = csv.writer(text, delimiter=delimiter)
    head = ("month", "provisional") if by == "month" else ("account", "name")
    writer.writerow([*head, *(name for name, _ in _figures(report["total"], currencies))])
    for row in report["months" if by == "month" else "customers"]:
        if by == "month":
            head = row["month"], "yes" if row["is_provisional"] else "no"
        else:
            head = as_text_cell(row["account"]), as_text_cell(names.get(row["account"], ""))
        numbers = ("" if value is None else str(value) for _, value in _figures(row, currencies))
        writer.writerow([*head, *(number.replace(".", decimal_mark) for number in numbers)])
    return text.getvalue().encode("utf-8-sig")  # without the mark, Excel garbles accents


def _figures(row: dict[str, Any], currencies: list[str]) -> Iterator[tuple[str, str | int | None]]:
    """The name and the value of each column."""
    yield from ((name, row["uptime"][name]) for name in _UPTIME)
    yield "measured_seconds", row["uptime"]["measured_ms"] // 1_000
    yield "down_seconds", -(-row["uptime"]["down_ms"] // 1_000)
    credits = {one["currency"]: one for one in row["credits"]}
    for currency in currencies:
        one = credits.get(currency, {})
        yield f"fees_{currency}", one.get("fees")
        yield f"credits_{currency}", one.get("credits")
        yield f"credits_percent_of_fees_{currency}", one.get("percent_of_fees")
    yield from ((f"responses_{name}", row["responses"][name]) for name in (*_OUTCOMES, "in_time_percent"))
    for severity in SEVERITIES:
        responses = row["responses_by_severity"].get(severity, {})
        yield from ((f"responses_{severity}_{name}", responses.get(name, 0)) for name in _OUTCOMES)
    for name in ("used_minutes", "included_minutes", "years_exceeded"):
        yield f"quota_{name}", row["quota"][name]
