"""The file for people is read as they and their spreadsheets save it, and keeps what they add."""

import csv
import io
from contextlib import suppress
from datetime import date

import pytest
from sqlalchemy import update

from garant.money import Amount
from services.billing.credits.ledger import read_entries
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits, PlacedCredit
from services.billing.transfers.connectors.csv_file.spreadsheet import parse_cell_amount
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, credit
from tests.services.billing.kit.connectors import Spreadsheet, transfer

HEADER = "reference;account;subscription;text;service_date;amount;currency;kind;document"


def row(amount="20.00", document="R-1", reference=f"{CREDIT}#1", currency="CHF"):
    return (
        f"{reference};A-1;S-1;Uptime;01.11.2025;{amount};{currency};deduct from the next invoice;{document}"
    )


@pytest.fixture
def sheet(billing, tmp_path):
    """The file has a credit of 20.00."""
    sheet = Spreadsheet(billing, tmp_path / "credits.csv")
    billing.start()
    billing.book(credit("20.00"))
    assert transfer(billing, sheet.connector) is None
    return sheet


@pytest.mark.parametrize(
    "text",
    [
        f"{HEADER}\n{row('-20.00')}",
        f"{HEADER}\n{row('(CHF 20,00)', reference=f' {CREDIT}#1 ')}\n",
        f"sep=;\nCredits 2026;;\n\n{HEADER.title().replace('_', ' ')};;\n;;;\n{row('20')}\nTotal;;;;;20\n",
    ],
    ids=["minus", "accounting format", "title and total"],
)
def test_a_row_is_settled_once_however_it_was_saved(billing, sheet, text):
    sheet.file.write_text(text)
    for _ in range(3):
        assert transfer(billing, sheet.connector) is None
    assert billing.open_amounts() == {CREDIT: "0.00"}
    assert sheet.file.read_text() == text


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (f"{HEADER}\n{row('-5.00')}", "line 2: write what R-1 has deducted without a minus"),
        (f"{HEADER}\n{row('')}", "line 2: '' is not clearly an amount"),
        (f"{HEADER}\n{row(currency='EUR')}", "has 'EUR' instead of CHF"),
        (f"{HEADER}\n{row('20,50')}".replace(";", ","), "has '50' instead of CHF"),
        (f"{HEADER}\n{row(document='2,02601E+11')}", "is not the number of an invoice"),
        (f"{HEADER}\n{row(document='#N/A')}", "is not the number of an invoice"),
        (f"{HEADER}\n{row(document='-')}", "is not the number of an invoice"),
        (f"{HEADER}\n{row(document='R' * 201)}", "is not the number of an invoice"),
        (f"{HEADER}\n;{row()}", "line 2: the column reference must have"),
        (f'{HEADER}\nnote;"open\n{row()}', "correct the row on line 2"),
        (f"{HEADER};Amount\n{row()};21.62", "has 2 columns amount"),
    ],
    ids=range(11),
)
def test_what_is_not_clear_waits_for_a_person_and_changes_nothing(billing, sheet, text, problem):
    sheet.file.write_text(text)
    for _ in range(2):
        assert problem in transfer(billing, sheet.connector)
    assert billing.open_amounts() == {CREDIT: "20.00"}
    assert sheet.file.read_text() == text


def test_amounts_are_read_as_spreadsheets_show_them():
    same = ["1200", "1200,0", "1'200.00", "1’200", "1,200.00", "1.200,00", "1\u202f200,00 CHF", "Fr. 1200.–"]
    assert {parse_cell_amount(one, "CHF") for one in [*same, "+1200.0000"]} == {1200_00}
    assert {parse_cell_amount(one, "EUR") for one in ("−20,5", "20.50-", "(20.50)", "-€20.50")} == {-20_50}
    for unclear in ("1.200", "1,200", "20.005", "1,2,3", "1.200.00", "12 34", "€20", "2E+3", "--20", "20%"):
        with pytest.raises(ValueError, match="not clearly an amount"):
            parse_cell_amount(unclear, "CHF")


@pytest.mark.parametrize(
    ("delimiter", "line_end", "encoding"),
    [(";", "\r\n", "utf-8-sig"), (",", "\n", "cp1252"), (";", "\r", "mac_roman"), ("\t", "\r\n", "utf-16")],
)
def test_what_people_add_stays(billing, sheet, delimiter, line_end, encoding):
    note = f'für "Zoë"{delimiter}{line_end}zweite Zeile'
    table = [["Gutschriften"], ["Wer", *HEADER.split(";"), "Notiz"], []]
    table += [["Anna", *row(document="").split(";"), note, "beyond the header"], ["Total", "=SUM(G4:G4)"]]
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter, lineterminator=line_end).writerows(table)
    sheet.file.write_bytes(text.getvalue().encode(encoding))

    def saved():
        assert transfer(billing, sheet.connector) is None
        lines = io.StringIO(sheet.file.read_bytes().decode(encoding), newline="")
        rows = list(csv.reader(lines, delimiter=delimiter))
        assert [*rows[:3], rows[4]] == [*table[:3], table[4]]
        assert [rows[3][0], *rows[3][-2:]] == ["Anna", note, "beyond the header"]
        return [(one[6], one[8]) for one in (rows[3], *rows[5:])]

    deduct = "deduct from the next invoice"
    billing.book(credit("-5.00", total="15.00", revision=2))
    billing.book(credit("3.00", period="2025-10"))
    assert saved() == [("15.00", deduct), ("3.00", deduct)]
    billing.cancel("2026-01-15")
    assert saved() == [("15.00", "credit note"), ("3.00", "credit note")]
    billing.book(credit("-15.00", total="0.00", revision=3))
    assert saved() == saved() == [("0.00", "withdrawn: do not deduct"), ("3.00", "credit note")]


def line(**fields):
    day = date(2025, 11, 1)
    known = {
        "reference": f"{CREDIT}#1",
        "account": "A-1",
        "subscription": "S-1",
        "credit": CREDIT,
        "text": "",
    }
    return CreditLine(**known | fields, amount=Amount(15_00), currency="CHF", service_date=day)


def test_a_document_that_was_saved_a_moment_ago_is_not_overwritten(sheet):
    sheet.fill_in("R-1")
    with pytest.raises(CreditWaits, match="just filled in a document"):
        sheet.connector.put_on_next_invoice(line(), None)
    assert [(one["amount"], one["document"]) for one in sheet.rows()] == [("20.00", "R-1")]


def test_ids_do_not_become_formulas(sheet):
    odd = line(reference="=1+1/uptime/2025-11#1", account="@A")
    sheet.connector.put_on_next_invoice(odd, None)
    assert [sheet.rows()[1][name] for name in ("reference", "account")] == [f"'{odd.reference}", "'@A"]
    assert [one.amount for one in sheet.connector.find(odd)] == [15_00]


def test_a_document_of_any_system_that_charges_a_credit_is_not_taken_for_done(billing, sheet, monkeypatch):
    monkeypatch.setattr(sheet.connector, "find", lambda _: [PlacedCredit("1", Amount(-20_00), "R-1")])
    for _ in range(2):
        assert "R-1 charges 20.00" in transfer(billing, sheet.connector)
    assert len(sheet.rows()) == 1


def save_date(sheet, typed, service_date="2025-11-01", other_date=""):
    own = row().replace("01.11.2025", service_date)
    sheet.file.write_text(f"{HEADER};Document date\n{own};{typed}\n{row(reference='old#1')};{other_date}\n")


def booked_dates(billing):
    return [one.document_date for one in billing.read(read_entries, "S-1") if one.document]


def test_a_new_file_has_a_column_for_the_date(sheet):
    assert sheet.rows()[0]["document_date"] == ""


@pytest.mark.parametrize(
    "cells",
    [
        ("2025-12-03",),
        ("3.12.25",),
        ("03-déc-25",),
        ("03/12/2025", "01/11/2025"),
        ("12/3/2025", "11/1/2025"),
        ("03/12/2025", "2025-11-01", "31/10/2025"),
    ],
)
def test_the_documents_date_is_booked_however_it_was_saved(billing, sheet, cells):
    save_date(sheet, *cells)
    assert transfer(billing, sheet.connector) is None
    assert booked_dates(billing) == [date(2025, 12, 3)]


@pytest.mark.parametrize(
    ("cells", "problem"),
    [
        (("03/12/2025",), "can mean 2025-03-12 or 2025-12-03"),
        (("03/12/2025", "11/1/2025", "31/10/2025"), "can mean 2025-03-12 or 2025-12-03"),
        (("soon",), "is not a date"),
        (("45994",), "format it as a date"),
        (("5.1.2025",), "2025-01-05 is not between 2025-10-01 and 2026-04-17"),
        (("5.1.2027",), "is not between"),
    ],
)
def test_an_unclear_date_waits_for_a_person_who_may_also_delete_it(billing, sheet, cells, problem):
    save_date(sheet, *cells)
    reported = transfer(billing, sheet.connector)
    assert "line 2: in the column document_date" in reported
    assert problem in reported
    assert booked_dates(billing) == []
    save_date(sheet, "")
    assert transfer(billing, sheet.connector) is None
    assert booked_dates(billing) == [None]


def test_a_document_that_staff_have_booked_with_another_date_does_not_wait_for_good(billing, sheet):
    settlement = "S-1", CREDIT, Amount(20_00), f"{CREDIT}#1", "-", billing.clock
    settle_credit(billing.engine, *settlement, document="R-1", document_date=date(2025, 12, 4))
    with write_transaction(billing.engine) as connection:  # as if billing had not closed the transfer
        connection.execute(update(credit_transfers).values(next_attempt_at=billing.clock()))
    save_date(sheet, "2025-12-03")
    assert transfer(billing, sheet.connector) is None
    assert booked_dates(billing) == [date(2025, 12, 4)]


@pytest.mark.parametrize("saved_as", ["cp1252", "mac_roman", "cp850"])
def test_a_reference_with_an_accent_gets_no_second_row_if_the_code_page_is_misread(sheet, saved_as):
    odd = line(reference="S-1/response/Groß#1")
    sheet.file.write_bytes(f"{HEADER}\r\n{row(document='', reference=odd.reference)}\r\n".encode(saved_as))
    with suppress(CreditWaits):
        sheet.connector.put_on_next_invoice(odd, None)
    assert sheet.file.read_bytes().count(b"S-1/response/Gro") == 1


def test_a_stray_byte_in_garants_own_file_stops_nothing_and_stays(billing, sheet):
    saved = f"{HEADER};note\r\n".encode("utf-8-sig") + f"{row()};für Zoë\r\n".encode("cp1252")
    sheet.file.write_bytes(saved)
    assert transfer(billing, sheet.connector) is None
    assert (billing.open_amounts(), sheet.file.read_bytes()) == ({CREDIT: "0.00"}, saved)
