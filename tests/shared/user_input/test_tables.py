"""A table gives the same rows however it was saved, or a message that says what to do."""

import csv
import io
import re
import unicodedata
import zipfile
from datetime import date, datetime, timedelta

import pytest
from openpyxl import Workbook

from garant.time import HOUR, format_instant
from shared.user_input.dates import read_date, read_moment
from shared.user_input.durations import read_duration
from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import find_currency, read_amount, read_percent
from shared.user_input.sheets.spreadsheet_output import as_text_cell, from_text_cell
from shared.user_input.sheets.tables import MAX_LINE, MAX_ROWS, MAX_TABLE_BYTES
from tests.shared.kit.workbooks import merged, read, repacked

HEADER = ["id", "name", "price", "starts_on"]
ROWS = [["S-1", "Müller; Söhne, AG", "1200.50", "2027-02-01"], ["S-2", 'Café "Zoë"', "99", ""]]


def as_csv(rows, delimiter=",", line_end="\n", encoding="utf-8", **more):
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter, lineterminator=line_end, **more).writerows(rows)
    return text.getvalue().encode(encoding)


def as_xlsx(formats=None, hidden=(), **sheets):
    workbook = Workbook()
    workbook.remove(workbook.active)
    for title, rows in sheets.items():
        sheet = workbook.create_sheet(title)
        sheet.sheet_state = "hidden" if title in hidden else "visible"
        for row in rows:
            sheet.append(row)
        for cell, number_format in (formats or {}).items():
            sheet[cell].number_format = number_format
    workbook.save(file := io.BytesIO())
    return file.getvalue()


def cells(data):
    table = read(data)
    assert [row.problem for row in table.rows if row.problem] == []
    return [[row.cells[name] for name in HEADER] for row in table.rows]


@pytest.mark.parametrize("delimiter", ",;\t|")
def test_any_separator_line_end_and_encoding(delimiter):
    for line_end in ("\n", "\r\n", "\r"):
        for encoding in ("utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32"):
            assert cells(as_csv([HEADER, *ROWS], delimiter, line_end, encoding)) == ROWS, encoding


@pytest.mark.parametrize("save", [as_csv, lambda rows: as_xlsx(Notes=[["company", "x"]], Data=rows)])
def test_whatever_surrounds_the_table(save):
    header = [" Number* ", "SOCIETE", "preis:", "Starts on"]
    padded = [f"\u00a0{unicodedata.normalize('NFD', one)} " for one in ROWS[0]]
    rows = [["Customers 2027"], ["Company", "Ours AG"], [], header, padded, ["", ""], header, ROWS[1]]
    assert cells(save([*rows, ["Total", "", "1299.50"], [""] * 4])) == ROWS
    assert cells(save([["", *row[::-1], ""] for row in [HEADER, *ROWS]])) == ROWS
    assert [row.line for row in read(save(rows)).rows] == [5, 8]


def test_what_programs_add_to_a_file():
    text = as_csv([HEADER, *ROWS], ";", quoting=csv.QUOTE_ALL).decode()
    assert cells(f"sep=;\n{text};;;\n\x1a") == cells(f"```csv\n{text}```\n") == ROWS


def test_columns_that_are_not_read_are_named():
    table = read("id,Company,name,Price (gross),price,,note\nS-1,a,b,1,2,x,y\n")
    assert table.rows[0].cells == {"id": "S-1", "name": "b", "price": "2"}
    assert table.ignored_columns == ("Company", "Price (gross)", "column 6", "note")


def test_a_unit_in_the_header_counts_for_its_cells():
    table = read("id;Price (EUR);Beginn [UTC]\n1;1'200.-;2027-02-01 10:00\n2;CHF 5;2027-02-01 10:00+01:00\n")
    assert [find_currency(one) for one in table.column("price")] == ["EUR", "CHF"]
    assert read_amount(table.column("price")[0], "EUR") == 1200_00
    moments = [format_instant(read_moment(one, "Europe/Zurich")) for one in table.column("starts_on")]
    assert moments == ["2027-02-01T10:00:00.000Z", "2027-02-01T09:00:00.000Z"]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("id,price\nS-1,1,200.00", "more cells than columns"),
        ("id,price,name\nS-1,1,200.00,", "more cells than columns"),
        ("id,price,,\nS-1,99,50,", "more cells than columns"),
        ("id,price,name\nS-1,1.200,50,", "more cells than columns"),
        ("id;name;price\nS-1;a;b;5", "more cells than columns"),
        ("id,price,name\nS-1,5,#REF!", "name has the spreadsheet error #REF!"),
        ("id,price,name\nS-1,5,M\ufffdller", "name has a control character or a garbled letter"),
    ],
)
def test_a_row_whose_cells_cannot_be_trusted_says_so(text, problem):
    assert problem in read(text).rows[0].problem


def test_a_short_row_says_which_cells_it_lacks():
    assert read("id,price,name\nS-1,5").rows[0].missing == {"name"}


def test_a_workbook_gives_what_its_owner_sees():
    rows = [
        [1067, 0.995, 1.234, date(2027, 2, 1)],
        [7.0, timedelta(hours=26), 1200 / 7, datetime.fromisoformat("2027-02-01 09:00")],
    ]
    formats = {"A2": "00000", "B2": "0.0%", "C3": "#,##0.00\\ [$€-407]"}
    first, second = cells(as_xlsx(formats, Data=[HEADER, *rows]))
    assert (first[0], second[0], second[3]) == ("01067", "7", "2027-02-01 09:00:00")
    assert (str(read_percent(first[1])), read_date(first[3])) == ("99.5", date(2027, 2, 1))
    assert (read_duration(second[1]), read_amount(second[2], "EUR")) == (26 * HOUR, 171_43)
    with pytest.raises(ValueError, match="more than two decimals"):
        read_amount(first[2], decimal_mark=",")
    with pytest.raises(ValueError, match="is not in CHF"):
        read_amount(second[2], "CHF")


def test_no_row_of_a_workbook_is_left_out_in_silence():
    data = as_xlsx(Data=[HEADER, *ROWS])
    assert b'ref="A1:D3"' in zipfile.ZipFile(io.BytesIO(data)).read("xl/worksheets/sheet1.xml")
    assert cells(repacked(data, lambda xml: xml.replace(b'ref="A1:D3"', b'ref="A1:B2"'))) == ROWS
    assert cells(as_xlsx(hidden=["Old"], New=[HEADER, *ROWS], Old=[HEADER, ROWS[0]])) == ROWS


def test_a_merged_cell_counts_for_each_of_its_rows_unless_it_may_be_their_sum():
    data = as_xlsx(Data=[HEADER, ["S-1", "Rose", 5, date(2027, 2, 1)], ["S-2"], ["S-3"]])
    assert cells(merged(data, "B2:B3", "D2:D9"))[1:] == [
        ["S-2", "Rose", "", "2027-02-01"],
        ["S-3", "", "", "2027-02-01"],
    ]
    assert "price is merged" in read(merged(data, "C2:C3")).rows[1].problem


@pytest.mark.parametrize(
    ("value", "number_format", "text"),
    [
        (42, '"S-"0000', "S-0042"),
        (42, r"\K000", "K042"),
        (42, '"ALL-"000', "ALL-042"),
        (1234567, r"000\-000", "1234-567"),
        (1200, "0_ ;\\-0\\ ", "1200"),
        (1200, "#,##0", "1200"),
        (1200, '0".–"', "1200"),
        (1200, '"Fr. "0', "1200 CHF"),
        (1200, '"$"#,##0', "1200"),
        (1200, r"#,##0.00\ \E\U\R", "1200 EUR"),
        (1200, r"[$CHF-807]\ #,##0.00", "1200 CHF"),
        (1200, r'_ "CHF"\ * #,##0.00_ ;_ "CHF"\ * \-#,##0.00_ ', "1200 CHF"),
        (1200, r'_-* #,##0.00\ "€"_-;\-* #,##0.00\ "€"_-', "1200 EUR"),
        (1200, r"_-* #,##0.00\ _€_-;\-* #,##0.00\ _€_-", "1200"),
        (1.5, '0.0" h"', "1.5 h"),
        ("Rose_x000D_\nAG", "General", "Rose\nAG"),
    ],
)
def test_a_cell_is_read_with_what_its_format_shows(value, number_format, text):
    assert read(as_xlsx({"B2": number_format}, Data=[HEADER, ["S-1", value]])).column("name") == [text]


def test_a_long_number_that_has_lost_digits_is_refused():
    for data in (as_xlsx(Data=[HEADER, [1234567890123450000, "", 5]]), "id;price\n1,23457E+11;5"):
        assert "has lost digits" in read(data).rows[0].problem
    assert read(as_xlsx(Data=[HEADER, [123456789012345]])).column("id") == ["123456789012345"]


def test_strict_workbooks_and_distant_rows():
    def strict(xml):
        return re.sub(
            rb"schemas.openxmlformats.org/(spr\w+|officeD\w+)/2006", rb"purl.oclc.org/ooxml/\1", xml
        )

    data = as_xlsx(Data=[HEADER, *ROWS])
    assert cells(repacked(data, strict, part="")) == ROWS
    assert cells(repacked(data, lambda xml: xml.replace(b'<row r="3"', b'<row r="3000000000"'))) == ROWS


@pytest.mark.parametrize("encoding", ["cp1252", "mac_roman", "cp850"])
def test_a_list_in_one_of_excels_code_pages(encoding):
    names = ["Bäckerei Müller", "Société Générale", "Hôtel du Léman", "Zürcher Söhne", "Genève Aéroport"]
    rows = [[f"S-{number}", name, "99", ""] for number, name in enumerate(names)]
    assert cells(as_csv([HEADER, *rows], ";", "\r\n", encoding)) == rows


def test_what_the_first_release_read_is_still_read():
    text = 'id,price,name,starts_on\n"S-1" ,5,"Rose" AG,\n1001,1200.00,Tulip,,\n'
    assert cells(text) == [["S-1", "Rose AG", "5", ""], ["1001", "Tulip", "1200.00", ""]]


def test_a_unit_in_the_header_goes_into_every_bare_value_and_no_other():
    table = read("id;Name(s);Preis in Euro\n1;web-01;1200.—\n2;10.0.0.1;5\nErgebnis;;1205")
    assert table.column("name") == ["web-01", "10.0.0.1"]
    assert [find_currency(one) for one in table.column("price")] == ["EUR", "EUR"]
    times = (
        "Jul 1, 2026 2:30 PM",
        "1.7.2026 14.30",
        "1.7.26, 14.30 Uhr",
        "1.7.2026 14h30",
        "1.7.26 16:30 CEST",
    )
    table = read("id;price;Beginn (UTC)\n" + "".join(f"1;2;{one}\n" for one in times))
    moments = {format_instant(read_moment(one, "Europe/Zurich")) for one in table.column("starts_on")}
    assert moments == {"2026-07-01T14:30:00.000Z"}


FILES = {
    "without results; open": lambda: repacked(
        as_xlsx(Data=[HEADER, ["S-1", "", "=1+1"]]), lambda xml: re.sub(rb"<v ?/>|<v></v>", b"<v>0</v>", xml)
    ),
    "50,000 rows; split": lambda: b"id,price" + b"\n" * 9_000_000,
    "is empty": lambda: b"",
    "has no header": lambda: b"S-1,5\n",
    "has no column price; is it 'prise'": lambda: b"id,prise\n",
    "has 2 columns price": lambda: b"id,price,Price\n",
    "correct the row on line 2": lambda: b'id,price\n"S-1,5\nS-2,6\n',
    "unknown encoding on line 2": lambda: "id,price,name\n1,2,Магазин".encode("cp1251"),
    "cut off or damaged": lambda: "id,price".encode("utf-16")[:-1],
    "old or encrypted Excel workbook": lambda: b"\xd0\xcf\x11\xe0\xa1\xb1",
    "500,000 filled cells": lambda: repacked(
        as_xlsx(Data=[HEADER]), lambda xml: xml + b"<c><v>1</v></c>" * 501_000
    ),
    "is damaged": lambda: as_xlsx(Data=[HEADER])[:-200],
    r"several sheets \(Swiss, Abroad\)": lambda: as_xlsx(Swiss=[HEADER, ROWS[0]], Abroad=[HEADER, ROWS[1]]),
    "formulas without results": lambda: as_xlsx(Data=[HEADER, ["S-1", "", "=1+1"]]),
    "larger than 10 MB": lambda: b" " * (MAX_TABLE_BYTES + 1),
    "60 MB when unpacked": lambda: repacked(as_xlsx(Data=[HEADER]), lambda xml: xml + b" " * 60_000_000),
    "characters on line 2": lambda: b"id,price\n" + b"x" * (MAX_LINE + 1),
    "more than 50,000 rows": lambda: b"id,price\n" + b"1,2\n" * (2 * MAX_ROWS),
    "more than 256 columns": lambda: b"id,price" + b",x" * 300,
}


@pytest.mark.parametrize("message", FILES)
def test_a_file_that_cannot_be_read_says_why(message):
    with pytest.raises(TableUnreadable, match=message):
        read(FILES[message]())


@pytest.mark.slow
def test_text_stays_text_in_a_spreadsheet_and_comes_back_as_it_was():
    changed = [
        "=1+1",
        " =cmd",
        "+41 31",
        "-2",
        "@A",
        "00123",
        "1E5",
        "3/4",
        "2027-01",
        "TRUE",
        "SEP-2",
        "'t Hooft",
    ]
    assert [as_text_cell(one) for one in changed] == [f"'{one}" for one in changed]
    assert [from_text_cell(as_text_cell(one)) for one in changed] == changed
    assert [as_text_cell(one) for one in ("A-1", "3 Rosen", "10042", "")] == ["A-1", "3 Rosen", "10042", ""]
    assert (from_text_cell("'t Hooft"), from_text_cell('="007"')) == ("'t Hooft", "007")
