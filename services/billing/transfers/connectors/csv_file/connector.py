"""Writes credits to the CSV file, and reads what people have filled in."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from datetime import date
from pathlib import Path

from pydantic_settings import SettingsConfigDict

from garant.money import Amount, format_amount
from services.billing.transfers.connectors.connector import (
    CreditLine,
    CreditWaits,
    PlacedCredit,
    SystemUnreachable,
)
from services.billing.transfers.connectors.csv_file.spreadsheet import Sheet, parse_cell_amount, parse_sheet
from shared.security.private_files import write_atomically
from shared.settings import Settings
from shared.user_input.dates import find_date_order, read_date
from shared.user_input.errors import AmbiguousValue, TableUnreadable
from shared.user_input.sheets.csv_rows import CsvRow

_COLUMNS = (
    *("reference", "account", "subscription", "text", "service_date", "amount", "currency"),
    *("kind", "document"),
)
_DATE = "document_date"

_CREDIT_NOTE = "credit note"
_WITHDRAWN = "withdrawn: do not deduct"
"""The `kind` of a withdrawn credit's row. Such a row is deleted, unless staff have added something to it."""
_NO_NUMBER = re.compile(r"\W+|#[A-Z/]+0?[!?]?|n/?a|null|none|nan|false|0|\d([.,]\d+)?E\+\d+", re.IGNORECASE)
"""Matches cells that are not an invoice number: placeholders like "n/a", and rounded numbers like 1.2E+15."""
_LONGEST_DOCUMENT = 200


class CsvSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_CSV_", extra="ignore")

    file: Path = Path("credits.csv")


class CsvConnector:
    """The `Connector` that writes credits to a CSV file, and reads the invoice numbers that staff fill in."""

    name = "csv"

    def __init__(self, settings: CsvSettings) -> None:
        self._file = settings.file
        self._parsed: tuple[bytes, Sheet] | None = None

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        sheet = self._parse(self._read())
        placed = []
        for row in self._find_rows(sheet, credit):
            try:
                found = _read_row(sheet, row, credit)
            except ValueError as error:
                raise CreditWaits(f"{self._file}, line {row.line}: {error}") from None
            if found.amount or found.document or sheet.cell(row, "kind") != _WITHDRAWN:
                placed.append(found)
        return placed

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:  # noqa: ARG002
        self._write(credit, "deduct from the next invoice")

    def issue_credit_note(self, credit: CreditLine) -> None:
        self._write(credit, _CREDIT_NOTE)

    def count_rows(self) -> int:
        """Returns the number of rows below the header. Raises SystemUnreachable if the file is unreadable."""
        return len(self._parse(self._read()).rows)

    def _find_rows(self, sheet: Sheet, credit: CreditLine) -> list[CsvRow]:
        """Returns the credit's rows. Raises CreditWaits if its reference appears only in a garbled row,
        because adding a second row would deduct the credit twice."""
        if rows := sheet.by_first_column.get(credit.reference.strip()):
            return rows
        reference = re.escape(credit.reference)
        if not sheet.encoding.startswith("utf"):  # the code page is a guess, so accents may be misread
            reference = re.sub(r"[^\0-\x7f]+", lambda _: r"[^\0-\x7f]+", reference)
        mention = re.compile(rf"(?<![\w.:-]){reference}(?!\.?\d)", re.IGNORECASE)
        for row in sheet.rows:
            if mention.search(row.text):
                raise CreditWaits(
                    f"{self._file}, line {row.line}: the column reference must have {credit.reference} and "
                    "nothing else; correct that row"
                )
        return []

    def _write(self, credit: CreditLine, kind: str) -> None:
        before = self._read()
        sheet = self._parse(before)
        rows = self._find_rows(sheet, credit)
        if any(sheet.cell(row, "document") for row in rows):
            raise CreditWaits(f"somebody has just filled in a document in {self._file}; it is booked next")
        row = rows[0] if rows else None
        values = {
            "text": sheet.printable(credit.text),
            "amount": format_amount(credit.amount),
            "kind": kind if credit.amount else _WITHDRAWN,
        }
        if row is None:
            values |= {
                "reference": credit.reference,
                "account": credit.account,
                "subscription": credit.subscription,
                "service_date": credit.service_date.isoformat(),
                "currency": credit.currency,
            }
        is_kept = credit.amount or (row is not None and sheet.has_additions(row))
        data = sheet.encode_with(row, values if is_kept else None)
        if self._read() != before:
            raise CreditWaits(f"somebody has just saved {self._file}; Garant writes to it again later")
        self._replace(data)

    def _replace(self, data: bytes) -> None:
        """Replaces the file atomically, and keeps its group and permissions. The same people can then open it
        as before."""
        file = self._file.resolve()
        try:
            old = file.stat() if file.exists() else None
            write_atomically(file, data)
            if old is not None:
                with suppress(PermissionError):  # billing's user is not in that group
                    os.chown(file, -1, old.st_gid)
            file.chmod(0o660 if old is None else old.st_mode)
        except OSError as error:
            raise SystemUnreachable(f"{self._file} cannot be written: {error.strerror}") from error

    def _read(self) -> bytes:
        try:
            return self._file.read_bytes()
        except FileNotFoundError:
            return b""
        except OSError as error:
            raise SystemUnreachable(f"{self._file} cannot be read: {error.strerror}") from error

    def _parse(self, data: bytes) -> Sheet:
        """Parses the file's content. The result is cached, because the file is read again for each credit."""
        parsed = self._parsed
        if parsed is None or parsed[0] != data:
            try:
                parsed = self._parsed = data, parse_sheet(data, _COLUMNS, [_DATE])
            except TableUnreadable as error:
                raise SystemUnreachable(f"{self._file} {error}") from error
        return parsed[1]


def _read_row(sheet: Sheet, row: CsvRow, credit: CreditLine) -> PlacedCredit:
    """Reads a credit's amount and document from its row. Raises ValueError if the row is unclear."""
    currency, document = sheet.cell(row, "currency"), sheet.cell(row, "document")
    if currency.upper() != credit.currency:  # also catches shifted cells, as after an unquoted 20,00
        raise ValueError(f"the column currency has {currency[:40]!r} instead of {credit.currency}")
    if _NO_NUMBER.fullmatch(document) or len(document) > _LONGEST_DOCUMENT or not _is_one_line(document):
        raise ValueError(
            f"{document[:40]!r} is not the number of an invoice; write that as text into the column "
            "document, or leave it empty"
        )
    amount = parse_cell_amount(sheet.cell(row, "amount"), credit.currency)
    # Staff may copy the minus sign from the invoice. Any other negative amount might mean a charge.
    if amount < 0 and document and -amount not in (credit.amount, credit.written):
        raise ValueError(f"write what {document} has deducted without a minus, not {format_amount(amount)}")
    is_note = sheet.cell(row, "kind").casefold() == _CREDIT_NOTE
    try:
        day = _read_date(sheet, row, credit) if document and sheet.cell(row, _DATE) else None
    except ValueError as error:
        raise ValueError(f"in the column {_DATE}, {error}. You may also leave that cell empty") from None
    return PlacedCredit(credit.reference, Amount(abs(amount)), document or None, is_note, document_date=day)


def _read_date(sheet: Sheet, row: CsvRow, credit: CreditLine) -> date:
    """Reads the document's date. Raises ValueError if it is unclear or must be a typing error."""
    try:
        day = read_date(sheet.cell(row, _DATE))
    except AmbiguousValue:
        # A spreadsheet saves 2026-12-03 as 03/12/2026 or 12/03/2026, whatever was typed. It does the same to
        # the service date, which we know, so that cell also shows whether the day or the month comes first.
        examples, known = {sheet.cell(one, _DATE) for one in sheet.rows}, credit.service_date
        saved = [int(number) for number in re.findall(r"\b\d\d?(?=[/-])", sheet.cell(row, "service_date"))]
        if known.day != known.month and sorted(saved) == sorted([known.day, known.month]):
            examples.add("31/12/2000" if saved[0] == known.day else "12/31/2000")
        day = read_date(sheet.cell(row, _DATE), order=find_date_order(examples))
    first, last = credit.document_dates
    if not first <= day <= last:
        raise ValueError(f"{day} is not between {first} and {last}; correct that date")
    return day


def _is_one_line(text: str) -> bool:
    """Whether `text` is a single line, without characters that a database might refuse."""
    return re.search("[\0-\x1f\ud800-\udfff]", text) is None
