"""The report as CSV, for the command and the console alike."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping
from typing import get_args

from garant.choices import Severity
from garant.client.billing.credits import GoodwillSums
from garant.client.reading import takes_json
from garant.client.status.report import MonthReport, Report, ReportFigures, ReportResponses
from shared.user_input.sheets.spreadsheet_output import as_text_cell

CSV_FORMATS = {"comma": (",", "."), "semicolon": (";", "."), "decimal-comma": (";", ",")}
"""What stands between cells, and before decimals. A spreadsheet expects those of its computer's region."""
SEVERITIES: tuple[Severity, ...] = get_args(Severity)


@takes_json
def write_report_csv(
    report: Report, by: str, names: Mapping[str, str], csv_format: str, goodwill: GoodwillSums | None = None
) -> bytes:
    """A row for each month, or `by` customer, of an answer of `GET /report`. Each currency has columns of its
    own, and there is no row of totals, so the sum of any column of amounts is right."""
    delimiter, decimal_mark = CSV_FORMATS[csv_format]
    text = io.StringIO()
    writer = csv.writer(text, delimiter=delimiter)
    head = ("month", "provisional") if by == "month" else ("account", "name")
    columns = [name for name, _ in _figures(report.total, report.total)]
    currencies = sorted(goodwill.total) if goodwill else []
    given = dict(goodwill.months if by == "month" else goodwill.accounts) if goodwill else {}

    def write(key: str, label: str, values: list[str | int | None]) -> None:
        sums = given.pop(key, {})
        values += [sums.get(currency, "0.00") for currency in currencies]
        numbers = ("" if value is None else str(value).replace(".", decimal_mark) for value in values)
        writer.writerow([as_text_cell(key), as_text_cell(label), *numbers])

    writer.writerow([*head, *columns, *(f"goodwill_{currency}" for currency in currencies)])
    for row in report.months if by == "month" else report.customers:
        if isinstance(row, MonthReport):
            head = row.month, "yes" if row.is_provisional else "no"
        else:
            head = row.account, names.get(row.account, "")
        write(*head, [value for _, value in _figures(row, report.total)])
    for account in sorted(given):  # former customers can get goodwill, but have no other figures
        write(account, names.get(account, ""), [None] * len(columns))
    return text.getvalue().encode("utf-8-sig")  # without the mark, Excel garbles accents


def _figures(row: ReportFigures, total: ReportFigures) -> Iterator[tuple[str, str | int | None]]:
    """The name and the value of each column."""
    yield "uptime_percent", row.uptime.uptime_percent
    yield "promised_percent", row.uptime.promised_percent
    yield "lowest_percent", row.uptime.lowest_percent
    yield "periods_met", row.uptime.periods_met
    yield "periods_missed", row.uptime.periods_missed
    yield "periods_unmeasured", row.uptime.periods_unmeasured
    yield "months_open", row.uptime.months_open
    yield "measured_seconds", row.uptime.measured_ms // 1_000
    yield "down_seconds", -(-row.uptime.down_ms // 1_000)
    currencies = [one.currency for one in total.credits]
    credits = {one.currency: one for one in row.credits}
    for currency in currencies:
        one = credits.get(currency)
        yield f"fees_{currency}", one.fees if one else None
        yield f"credits_{currency}", one.credits if one else None
        yield f"credits_percent_of_fees_{currency}", one.percent_of_fees if one else None
    yield from _outcomes("responses", row.responses)
    yield "responses_in_time_percent", row.responses.in_time_percent
    for severity in SEVERITIES:
        yield from _outcomes(f"responses_{severity}", row.responses_by_severity.get(severity))
    yield "quota_used_minutes", row.quota.used_minutes
    yield "quota_included_minutes", row.quota.included_minutes
    yield "quota_years_exceeded", row.quota.years_exceeded
    # All or none of these, so that each keeps its place.
    if total.resolutions or total.uptime.termination_rights or any(one.late_credits for one in total.credits):
        yield "termination_rights", row.uptime.termination_rights
        yield from _outcomes("resolutions", row.resolutions)
        for currency in currencies:
            one = credits.get(currency)
            yield f"late_credits_{currency}", (one.late_credits or "0.00") if one else None


def _outcomes(prefix: str, responses: ReportResponses | None) -> Iterator[tuple[str, int]]:
    yield f"{prefix}_in_time", responses.in_time if responses else 0
    yield f"{prefix}_late", responses.late if responses else 0
    yield f"{prefix}_unanswered", responses.unanswered if responses else 0
    yield f"{prefix}_waiting", responses.waiting if responses else 0
