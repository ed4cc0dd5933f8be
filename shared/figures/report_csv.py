"""The report as CSV, for the command and the console alike."""

from __future__ import annotations

import csv
import io
from collections.abc import Mapping
from typing import Any, get_args

from garant.choices import Severity
from garant.client.billing.credits import GoodwillSums
from garant.client.status.report import Report
from shared.user_input.sheets.spreadsheet_output import as_text_cell

CSV_FORMATS = {"comma": (",", "."), "semicolon": (";", "."), "decimal-comma": (";", ",")}
"""The (cell delimiter, decimal mark) of each format. What a spreadsheet expects depends on its locale."""
SEVERITIES: tuple[Severity, ...] = get_args(Severity)
_UPTIME_COLUMNS = (
    *("uptime_percent", "promised_percent", "lowest_percent"),
    *("periods_met", "periods_missed", "periods_unmeasured", "months_open"),
)

_Json = Mapping[str, Any]


def write_report_csv(
    report: Report, by: str, names: Mapping[str, str], csv_format: str, goodwill: GoodwillSums | None = None
) -> bytes:
    """Writes the response of `GET /report` as CSV, with a row for each month or customer, as `by` says. Each
    currency has its own columns, and there is no totals row, so any column of amounts can be summed. A
    report of the past has its time in a last column."""
    delimiter, decimal_mark = CSV_FORMATS[csv_format]
    text = io.StringIO()
    writer = csv.writer(text, delimiter=delimiter)
    head = ("month", "provisional") if by == "month" else ("account", "name")
    # With thousands of rows, reading the JSON is several times quicker than reading the typed fields.
    data = dict(report)
    columns = _figures(data["total"], data["total"])
    currencies = sorted(goodwill.total) if goodwill else []
    given = dict(goodwill.months if by == "month" else goodwill.accounts) if goodwill else {}
    past = {"as_of": data["as_of"]} if report.is_past else {}

    def write(key: str, label: str, values: list[str | int | None]) -> None:
        sums = given.pop(key, {})
        values += [sums.get(currency, "0.00") for currency in currencies]
        if decimal_mark != ".":
            values = [one.replace(".", decimal_mark) if isinstance(one, str) else one for one in values]
        writer.writerow([as_text_cell(key), as_text_cell(label), *values, *past.values()])

    writer.writerow([*head, *columns, *(f"goodwill_{currency}" for currency in currencies), *past])
    for row in data["months" if by == "month" else "customers"]:
        if by == "month":
            head = row["month"], "yes" if row["is_provisional"] else "no"
        else:
            head = row["account"], names.get(row["account"], "")
        write(*head, [*_figures(row, data["total"]).values()])
    for account in sorted(given):  # former customers can get goodwill, but have no other figures
        write(account, names.get(account, ""), [None] * len(columns))
    return text.getvalue().encode("utf-8-sig")  # without a byte order mark, Excel garbles accents


def _figures(row: _Json, total: _Json) -> dict[str, str | int | None]:
    """The value of each column, by its name."""
    uptime, quota = row["uptime"], row["quota"]
    columns = {name: uptime[name] for name in _UPTIME_COLUMNS}
    columns["measured_seconds"] = uptime["measured_ms"] // 1_000
    columns["down_seconds"] = -(-uptime["down_ms"] // 1_000)
    own = {one["currency"]: one for one in row["credits"]}
    credits = {one["currency"]: own.get(one["currency"]) for one in total["credits"]}
    for currency, one in credits.items():
        columns[f"fees_{currency}"] = one and one["fees"]
        columns[f"credits_{currency}"] = one and one["credits"]
        columns[f"credits_percent_of_fees_{currency}"] = one and one["percent_of_fees"]
    _add_outcomes(columns, "responses", row["responses"])
    columns["responses_in_time_percent"] = row["responses"]["in_time_percent"]
    for severity in SEVERITIES:
        _add_outcomes(columns, f"responses_{severity}", row["responses_by_severity"].get(severity))
    for name in ("used_minutes", "included_minutes", "years_exceeded"):
        columns[f"quota_{name}"] = quota[name]
    # Add all of these columns or none, so that each keeps its position.
    has_late_credits = any(one["late_credits"] for one in total["credits"])
    if total["resolutions"] or total["uptime"]["termination_rights"] or has_late_credits:
        columns["termination_rights"] = uptime["termination_rights"]
        _add_outcomes(columns, "resolutions", row["resolutions"])
        for currency, one in credits.items():
            columns[f"late_credits_{currency}"] = one and (one["late_credits"] or "0.00")
    return columns


def _add_outcomes(columns: dict[str, Any], prefix: str, responses: _Json | None) -> None:
    for name in ("in_time", "late", "unanswered", "waiting"):
        columns[f"{prefix}_{name}"] = responses[name] if responses else 0
