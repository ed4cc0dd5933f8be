"""A workbook's hidden and struck-through rows stop an import until somebody says what becomes of them."""

import pytest

from shared.user_input.sheets.hidden_rows import HiddenRowsUndecided, format_lines
from shared.user_input.sheets.tables import read_table
from tests.shared.kit.workbooks import COLUMNS, merged, repacked, untidy_workbook, workbook

ROWS = [["id", "price"], ["S-1", 1], ["S-2", 2], ["S-3", 3], ["S-4", 4]]
STYLES = (
    b'<styleSheet><fonts><font/><font><strike/></font><font><strike val="0"/></font></fonts>'
    b'<cellXfs><xf fontId="0"/><xf fontId="1"/><xf fontId="2"/></cellXfs>'
    b"<dxfs><dxf><font><strike/></font></dxf></dxfs></styleSheet>"
)


def styled(rows, strings=""):
    return repacked(workbook(rows, strings), lambda _: STYLES, part="styles")


def read(data, answer=None, column="id"):
    return read_table(data, COLUMNS, hidden_rows=answer).column(column)


def asked(data):
    try:
        read(data)
    except HiddenRowsUndecided as error:
        return error.lines
    return []


def test_the_rows_are_counted_and_named_and_then_left_out_or_imported():
    data = untidy_workbook(ROWS, hidden=[2], struck=["A4", "B5"])
    with pytest.raises(HiddenRowsUndecided, match=r"\(3 in all\): 2, 4–5\. Add --hidden-rows skip"):
        read(data)
    assert [(row.line, row.cells["id"]) for row in read_table(data, COLUMNS, hidden_rows="skip").rows] == [
        (3, "S-2")
    ]
    assert read(data, "skip-struck") == ["S-1", "S-2"]
    assert read(data, "import") == ["S-1", "S-2", "S-3", "S-4"]


@pytest.mark.parametrize(
    ("row", "style", "is_asked"),
    [
        ('hidden="1" outlineLevel="1"', 0, True),
        ('hidden="true"', 0, True),
        ('ht="0" customHeight="1"', 0, True),
        ('ht="0.75" customHeight="1"', 0, True),
        ("", 1, True),
        ("", 2, False),
        ('hidden="false" ht="12.8" outlineLevel="1"', 0, False),
        ('collapsed="1"', 0, False),  # the visible summary of a collapsed group
        ('s="1" customFormat="1"', 0, False),
        ('s="1" customFormat="1"', None, True),
    ],
)
def test_how_spreadsheets_store_such_a_row(row, style, is_asked):
    cells = f'<c s="{style}"><v>7</v></c><c s="1"/><c s="1" t="str"><v> </v></c>'.replace(' s="None"', "")
    assert asked(styled(f"<row {row}>{cells}</row>")) == [2] * is_asked


def run(text, font=None):
    return f"<r>{'' if font is None else f'<rPr>{font}</rPr>'}<t>{text}</t></r>"


@pytest.mark.parametrize(
    ("runs", "style", "text", "is_asked"),
    [
        (run("500", "<strike/>") + run(" 800", "<b/>"), 0, "800", False),
        (run("1") + run("200", "<strike/>"), 0, "1", True),  # the line may have missed a digit
        (run("500") + run(" 800", "<b/>"), 1, "800", False),  # Excel gives the first run the cell's font
        (run("CHF 800 ") + run("CHF 500", '<strike val="true"/>'), 0, "CHF 800", False),
        (run("Rose", '<strike val="false"/>') + run(" ", "<strike/>") + run("AG", ""), 1, "Rose AG", False),
        (run("Rose", "<strike/>") + run(" AG", "<b/><strike/>"), 0, "Rose AG", True),
        (run("500", "<strike/>") + run(".-"), 0, "500.-", True),
        (run("Rose AG", "<strike/>") + run(" Tulip AG"), 0, "Tulip AG", True),
        (run("Studio 54", "<strike/>") + run(" bis 2026"), 0, "bis 2026", True),
    ],
)
def test_struck_text_is_not_read_beside_other_text(runs, style, text, is_asked):
    for cell in (f'<c s="{style}" t="s"><v>0</v></c>', f'<c s="{style}" t="inlineStr"><is>{runs}</is></c>'):
        data = styled(f"<row>{cell}</row>", f"<si>{runs}</si>")
        assert (read(data, "import"), asked(data)) == ([text], [2] * is_asked)


def test_titles_headers_empty_rows_and_totals_are_not_asked_about():
    rows = [["Customers"], ROWS[0], ROWS[1], [" "], ROWS[0], ROWS[2], ["Total", 3]]
    assert read(untidy_workbook(rows, hidden=[1, 2, 4, 5, 7], struck=["A1", "B2"])) == ["S-1", "S-2"]


def test_a_merged_cell_is_struck_in_all_its_rows_but_hidden_only_in_one():
    rows = [ROWS[0], ["S-1", 1], [None, 2], ["S-2", 3], [None, 4]]
    data = merged(untidy_workbook(rows, hidden=[4], struck=["A2", "B4"]), "A2:A3", "A4:A5")
    assert (asked(data), read(data, "skip")) == ([2, 3, 4], ["S-2"])


def test_a_long_list_of_rows_is_cut_off():
    assert format_lines(range(2, 50_000)) == "2–49999"
    assert format_lines(range(2, 50_000, 2)).endswith(" 198, 200, …")
