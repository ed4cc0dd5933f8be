"""Invoices and credit notes as CSV, for the vendor's books.

A void has a row of its own on the day on which it was booked, so it never changes the sums of earlier days.
"""

from __future__ import annotations

import csv
import io
from collections.abc import Sequence
from datetime import date, timedelta
from typing import Any

from sqlalchemy import Connection, select

from garant.money import format_amount
from services.billing.customers.vat import TaxedLine, sum_vat
from services.billing.invoices.documents.document import decode_document
from services.billing.invoices.store import REPLACED_BY, Invoice, list_invoices, read_invoice
from services.billing.tables import credit_notes, customers, invoices, voids
from shared.calendar import day_start, local_date
from shared.figures.report_csv import CSV_FORMATS
from shared.user_input.sheets.spreadsheet_output import as_text_cell

_TEXTS = "number", "kind", "account", "customer", "subscription", "currency", "cancels", "replaces"
_AMOUNTS = "fees", "credits_deducted", "net", "vat", "rounding", "total"


def list_export_rows(connection: Connection, first: date, last: date, zone: str) -> list[dict[str, Any]]:
    """Returns a row for each invoice, credit note and void from `first` through `last`, keyed by the CSV's
    columns. Amounts are in hundredths, and are negative where they lower what the customer pays."""
    names = dict(connection.execute(select(customers.c.account, customers.c.name)).all())
    replaced = dict(connection.execute(select(REPLACED_BY, voids.c.number).join_from(invoices, voids)).all())
    in_range = voids.c.voided_at.between(day_start(first, zone), day_start(last + timedelta(1), zone) - 1)
    void_numbers = select(voids.c.number).where(in_range)
    voided = {number: read_invoice(connection, number) for number in connection.scalars(void_numbers).all()}
    is_listed = invoices.c.issued_on.between(first, last) | invoices.c.number.in_(void_numbers)
    stored = connection.execute(select(invoices.c.number, invoices.c.document).where(is_listed))
    printed = {number: decode_document(text).customer.address.name for number, text in stored if text}

    def describe(invoice: Invoice, sign: int, **fields: object) -> dict[str, Any]:
        lines = [line for line in invoice.lines if line.kind != "rounding"]
        rounding = sum(line.amount for line in invoice.lines if line.kind == "rounding")
        row = {name: getattr(invoice, name) for name in ("number", "account", "subscription", "currency")}
        row["customer"] = printed.get(invoice.number) or names.get(invoice.account)
        return row | fields | _sum_lines(sign, lines, _sum_credits(invoice), rounding, invoice.total)

    rows = [
        describe(invoice, 1, kind="invoice", date=invoice.issued_on, replaces=replaced.get(invoice.number))
        for invoice in list_invoices(connection, issued_from=first, issued_through=last)
    ]
    rows += [
        describe(invoice, -1, kind="void", date=local_date(invoice.voided_at or 0, zone), cancels=number)
        for number, invoice in voided.items()
        if invoice.credit_note is None
    ]
    for row in connection.execute(
        select(credit_notes).where(credit_notes.c.issued_on.between(first, last))
    ).all():
        note = decode_document(row.document)
        credits = sum(line.amount for line in note.lines if line.is_credit)
        if row.invoice:  # the document does not mark the lines that took a credit back
            credits = _sum_credits(read_invoice(connection, row.invoice))
        fields = {"kind": "credit-note", "date": row.issued_on, "customer": note.customer.address.name}
        sums = _sum_lines(-1, note.lines, credits, note.rounding, note.total)
        rows.append(
            {name: row._mapping.get(name) for name in _TEXTS} | fields | sums | {"cancels": row.invoice}
        )
    return sorted(rows, key=lambda row: (row["date"], row["number"], row["kind"]))


def _sum_credits(invoice: Invoice) -> int:
    return sum(line.amount for line in invoice.lines if line.credit)


def _sum_lines(
    sign: int, lines: Sequence[TaxedLine], credits: int, rounding: int, total: int
) -> dict[str, int]:
    """Returns the amount columns of one CSV row, multiplied by `sign`. The VAT is the total minus the net
    amount and the rounding, because an invoice that was entered after a restore may lack its VAT rates."""
    net = sum(line.amount for line in lines)
    sums = dict(
        zip(_AMOUNTS, (net - credits, credits, net, total - net - rounding, rounding, total), strict=True)
    )
    for rate in sum_vat(lines):
        sums |= {f"net_at_{rate.percent}": rate.net, f"vat_at_{rate.percent}": rate.vat}
    return {name: sign * amount for name, amount in sums.items()}


def write_export_csv(rows: Sequence[dict[str, Any]], csv_format: str) -> bytes:
    """Returns the rows of `list_export_rows` as a CSV file, with two more columns for each VAT rate."""
    delimiter, decimal_mark = CSV_FORMATS[csv_format]
    by_rate = {name for row in rows for name in row if "_at_" in name}
    columns = *_AMOUNTS, *sorted(by_rate, key=lambda name: (float(name.rpartition("_")[2]), name))
    writer = csv.writer(text := io.StringIO(), delimiter=delimiter)
    writer.writerow(["date", *_TEXTS, *columns])
    for row in rows:
        amounts = (format_amount(row.get(name, 0)).replace(".", decimal_mark) for name in columns)
        writer.writerow([row["date"], *(as_text_cell(row.get(name) or "") for name in _TEXTS), *amounts])
    return text.getvalue().encode("utf-8-sig")  # without a byte order mark, Excel garbles accents
