"""Workbooks and tables as people save them."""

import io
import zipfile

from openpyxl import Workbook
from openpyxl.styles import Font

from shared.user_input.sheets.tables import read_table


def untidy_workbook(rows, hidden=(), struck=()):
    """An xlsx file in which the rows numbered `hidden` are hidden, and the cells `struck` struck through."""
    book = Workbook()
    for row in rows:
        book.active.append(row)
    for number in hidden:
        book.active.row_dimensions[number].hidden = True
    for cell in struck:
        book.active[cell].font = Font(strike=True)
    book.save(file := io.BytesIO())
    return file.getvalue()


COLUMNS = {"id": ("number",), "name": ("company", "Société"), "price": ("Preis",), "starts_on": ("Beginn",)}


def repacked(data, change, part="worksheets/"):
    with zipfile.ZipFile(io.BytesIO(data)) as old, zipfile.ZipFile(file := io.BytesIO(), "w", 8) as new:
        for name in old.namelist():
            new.writestr(name, change(old.read(name)) if part in name else old.read(name))
    return file.getvalue()


def read(data):
    return read_table(data if isinstance(data, bytes) else data.encode(), COLUMNS, required=("id", "price"))


def merged(data, *ranges):
    merges = "".join(f'<mergeCell ref="{one}"/>' for one in ranges)
    end = f"</sheetData><mergeCells>{merges}</mergeCells>".encode()
    return repacked(data, lambda xml: xml.replace(b"</sheetData>", end))


HEADER = '<row><c t="str"><v>id</v></c><c t="str"><v>price</v></c></row>'


def workbook(rows="", strings="", styles="", sheets=1, merges="", prolog="", settings="", method=8):
    listed = "".join(f'<sheet name="S{one}" r:id="a"/>' for one in range(sheets))
    parts = {
        "[Content_Types].xml": '<Types><Override PartName="/s.xml" ContentType="sharedStrings+xml"/></Types>',
        "xl/workbook.xml": f"<workbook>{settings}<sheets>{listed}</sheets></workbook>",
        "xl/_rels/workbook.xml.rels": (
            '<Relationships><Relationship Id="a" Type="worksheet" Target="a.xml"/></Relationships>'
        ),
        "xl/a.xml": f"{prolog}<worksheet><sheetData>{HEADER}{rows}</sheetData>{merges}</worksheet>",
        "xl/styles.xml": f'<styleSheet><cellXfs><xf/><xf numFmtId="14"/>{styles}</cellXfs></styleSheet>',
        "s.xml": f"<sst>{strings}</sst>",
    }
    with zipfile.ZipFile(file := io.BytesIO(), "w", method) as archive:
        for name, xml in parts.items():
            archive.writestr(name, xml)
    return file.getvalue()
