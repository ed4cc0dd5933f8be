"""Workbooks as other programs write them, and small files that stand for a great deal of work."""

import zipfile

import pytest

from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.xlsx_archive import XmlPart
from tests.shared.kit.workbooks import read, workbook

TOO_MUCH = "too many cells, empty rows, formats or long texts"
SHARED = '<row><c t="s"><v>0</v></c></row>'


@pytest.mark.parametrize(
    ("cell", "text"),
    [
        ('<c t="s"><v>0</v></c>', "Rose AG"),
        ('<x:c t="inlineStr">\n <x:v>0</x:v> <x:is> <x:t>A &amp; B</x:t>\n</x:is></x:c>', "A & B"),
        ('<c t="str"><f>B1</f><v>_x005F_x000D_</v></c>', "_x000D_"),
        ('<c t="b"><v>0</v></c>', "false"),
        ('<c t="d"><v>2027-02-01T09:00:00</v></c>', "2027-02-01 09:00:00"),
        ('<c s="1"><v>366</v></c>', "1905-01-01"),
        ('<c s="1"><v>1E9</v></c>', "#VALUE!"),
        ("<c><f>A1</f><v>-1.5E2</v></c>", "-150"),
    ],
)
def test_each_kind_of_cell(cell, text):
    strings = "<si><r><t>Rose </t></r><r><rPr><b/></rPr><t>AG</t></r><rPh><t>rozu</t></rPh></si>"
    (row,) = read(workbook(f"<row/><row>{cell}</row>", strings, settings='<workbookPr date1904="1"/>')).rows
    assert (row.line, row.cells["id"]) == (3, text)


MANY_ELEMENTS = {
    "empty rows": lambda: workbook("<row/>" * 700_000),
    "a wide row": lambda: workbook(f"<row>{'<c/>' * 700_000}</row>"),
    "shared strings": lambda: workbook(strings="<si><t>a</t></si>" * 400_000),
    "styles": lambda: workbook(styles="<xf/>" * 200_000),
    "sheets": lambda: workbook(sheets=2_000),
    "one part as many sheets": lambda: workbook("<row/>" * 20_000, sheets=50),
}


@pytest.mark.parametrize("kind", MANY_ELEMENTS)
def test_too_many_elements_are_refused_before_any_sheet_is_parsed(kind, monkeypatch):
    parse, handled = XmlPart.parse, set()
    monkeypatch.setattr(
        XmlPart, "parse", lambda part, handlers: handled.update(handlers) or parse(part, handlers)
    )
    with pytest.raises(TableUnreadable, match=TOO_MUCH):
        read(MANY_ELEMENTS[kind]())
    assert handled & {"sheet", "row", "xf"} == {"sheet"}


MUCH_WORK = {
    "CSV with millions of cells": lambda: b"id,price\n" + (b"-," * 9_000 + b"\n") * 500,
    "CSV with a wide header": lambda: b"id,price" + b"," * 19_000 + b"\n1,2" * 1_000,
    "headers to try on many sheets": lambda: workbook(SHARED * 99, f"<si><t>{'a' * 100}</t></si>", sheets=90),
    "one long string in every cell": lambda: workbook(SHARED * 500, f"<si><t>{'a ' * 16_000}</t></si>"),
    "stacked accents": lambda: workbook(SHARED * 5, f"<si><t>a{chr(0x301) * 9_000}</t></si>"),
    "distant cells": lambda: workbook('<row><c r="IV1"><v>1</v></c></row>' * 8_000),
    "merges": lambda: workbook(
        SHARED * 2_000, "<si><t>a</t></si>", merges='<mergeCell ref="A2:A9999"/>' * 500
    ),
}


@pytest.mark.parametrize("kind", MUCH_WORK)
def test_what_cells_cost_counts_too(kind):
    with pytest.raises(TableUnreadable, match=TOO_MUCH):
        read(MUCH_WORK[kind]())


@pytest.mark.parametrize(
    "parts",
    [
        {"prolog": '<!DOCTYPE worksheet [<!ENTITY a "b">]>'},
        {"rows": "<a>" * 50_000 + "</a>" * 50_000},
        {"rows": f'<row a="{" " * 1_200_000}"/>'},
        {"method": zipfile.ZIP_BZIP2},
    ],
    ids=["entities", "nesting", "long tag", "bzip2"],
)
def test_what_would_escape_the_budget_is_no_workbook(parts):
    with pytest.raises(TableUnreadable, match="is damaged"):
        read(workbook(**parts))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("row", "count"),
    [
        ('<row r="{0}" ht="12.75" customHeight="1"/>', 2**20),
        ('<row r="{0}"><c r="A{0}" s="1"/></row>', 2**16),
    ],
)
def test_formatted_empty_rows_down_to_the_end_of_the_sheet_are_left_out(row, count):
    rows = SHARED + "".join(map(row.format, range(3, count + 1)))
    assert read(workbook(rows, "<si><t>S-1</t></si>")).column("id") == ["S-1"]


@pytest.mark.slow
def test_a_workbook_at_the_limits_of_rows_and_cells_is_read():
    cells = "".join(f'<c r="{one}{{0}}" t="inlineStr"><is><t>Rose {{0}}</t></is></c>' for one in "ABCDEFGHIJ")
    table = read(workbook("".join(map(f'<row r="{{0}}">{cells}</row>'.format, range(2, 50_001)))))
    assert (len(table.rows), table.rows[-1].cells["price"]) == (49_999, "Rose 50000")
