"""The roll-forward of credits as CSV, for the command and the console alike."""

from __future__ import annotations

import csv
import io

from garant.client.billing.roll_forward import EXTENDED_FIGURES, ROLL_FORWARD_FIGURES, RollForward
from shared.figures.report_csv import CSV_FORMATS
from shared.user_input.sheets.spreadsheet_output import as_text_cell

_TEXTS = ("figure", "account", "name", "subscription", "credit", "document", "currency")


def write_roll_forward_csv(report: RollForward, csv_format: str, figure: str | None = None) -> bytes:
    """Writes the roll-forward as CSV, with one line of totals per currency. If `figure` names one of those
    totals or is "all", the report's detail rows are written instead. Every line repeats the date range and
    the reasons why the amounts may be uncertain, because a CSV file has no other place for them. For the same
    reason, a range without credits still gets one line."""
    delimiter, decimal_mark = CSV_FORMATS[csv_format]

    def as_number(amount: str | None) -> str:
        return "unknown" if amount is None else amount.replace(".", decimal_mark)

    lines: list[dict[str, object]] = []
    if figure:
        for row in report.rows:
            texts = {name: as_text_cell(getattr(row, name) or "") for name in _TEXTS}
            lines.append({**dict(row), **texts, "amount": as_number(row.amount)})
    else:
        for currency, sums in report.currencies.items():
            lines.append(
                {"currency": as_text_cell(currency), **{name: as_number(sums[name]) for name in sums}}
            )
    if report.expected_problem and figure in ("all", "expected"):
        lines.append({"figure": "expected", "amount": "unknown"})
    nothing: dict[str, object] = {"expected": "unknown"} if report.expected_problem else {}
    scope = {
        "first_day": report.first_day,
        "last_day": report.last_day,
        "provisional": "yes" if report.is_provisional else "no",
        "may_be_changed_by_restore_on": " ".join(str(restore.day) for restore in report.restores),
        "rebuilt_since": " ".join(str(restore.intact_until) for restore in report.restores),
    }
    columns = [*_TEXTS, "amount", "day", "kind"] if figure else ["currency", *ROLL_FORWARD_FIGURES]
    # These columns come last, so that a spreadsheet finds the others where release 0.5.0 put them.
    added = ["document_date"] if figure else EXTENDED_FIGURES
    text = io.StringIO()
    writer = csv.DictWriter(text, [*columns, *scope, *added], extrasaction="ignore", delimiter=delimiter)
    writer.writeheader()
    writer.writerows({**line, **scope} for line in lines or [nothing])
    return text.getvalue().encode("utf-8-sig")  # without a byte order mark, Excel garbles accents
