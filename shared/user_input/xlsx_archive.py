"""The zip archive of an Excel workbook: what can be told about it before the slow reading of its cells."""

from __future__ import annotations

import io
import re
from zipfile import ZIP_DEFLATED, ZipFile

from shared.user_input.errors import TableUnreadable

MAX_UNPACKED_BYTES = 60_000_000
MAX_CELLS = 500_000

_LONGEST_ROW_BYTES = 1_000_000
"""The library holds a whole row in memory, at some twenty times its size."""
_FILLED_ROW_END = re.compile(rb"</(?:\w+:)?row>")
_NEVER_CALCULATED = re.compile(rb'<c (?![^<>]*t="str")[^<>]*><f[^<>]*>[^<]*</f>(?:<v ?/>|<v></v>)?</c>')
"""A formula that a program wrote without its result. It would read as an empty cell."""
_USUAL_NAMESPACES = {
    b"http://purl.oclc.org/ooxml/spreadsheetml/": b"http://schemas.openxmlformats.org/spreadsheetml/2006/",
    b"http://purl.oclc.org/ooxml/officeDocument/": b"http://schemas.openxmlformats.org/officeDocument/2006/",
}
"""In those of Excel's "Strict Open XML", the library finds no sheets."""


def open_archive(data: bytes, max_rows: int) -> io.BytesIO:
    """The workbook as the library reads it. Raises TableUnreadable, and the errors of `zipfile`."""
    with ZipFile(io.BytesIO(data)) as archive:
        files = archive.infolist()
        if sum(file.file_size for file in files) > MAX_UNPACKED_BYTES:
            most = MAX_UNPACKED_BYTES // 1_000_000
            raise TableUnreadable(f"is larger than {most} MB when unpacked; save the one sheet as CSV")
        workbook = next((archive.read(one) for one in files if one.filename.endswith("workbook.xml")), None)
        if workbook is None:
            raise TableUnreadable("is no Excel workbook; save it as xlsx or CSV")
        awaits_calculation = b'fullCalcOnLoad="1"' in workbook
        cells = 0
        for xml in (archive.read(file) for file in files if "worksheets/" in file.filename):
            if (cells := cells + xml.count(b"</c>")) > MAX_CELLS:
                raise TableUnreadable(f"has more than {MAX_CELLS:,} filled cells; save the one sheet as CSV")
            _check_sheet(xml, max_rows, awaits_calculation)
        is_strict = any(namespace in workbook for namespace in _USUAL_NAMESPACES)
        return _with_usual_namespaces(archive) if is_strict else io.BytesIO(data)


def _check_sheet(xml: bytes, max_rows: int, awaits_calculation: bool) -> None:
    start = xml.find(b"sheetData>")
    for count, end in enumerate(_FILLED_ROW_END.finditer(xml), 1):
        if count > max_rows:
            raise TableUnreadable(f"has a sheet with more than {max_rows:,} rows; split it")
        if end.start() - max(start, xml.rfind(b"<row", start, end.start())) > _LONGEST_ROW_BYTES:
            raise TableUnreadable("has a row of more than 1 MB; delete the columns that are not needed")
        start = end.end()
    # XlsxWriter, and so pandas, stores 0 as the result of every formula.
    if (awaits_calculation and b"</f><v>0</v>" in xml) or (b"</f>" in xml and _NEVER_CALCULATED.search(xml)):
        raise TableUnreadable("has formulas without results; open it in a spreadsheet, and save it")


def _with_usual_namespaces(archive: ZipFile) -> io.BytesIO:
    with ZipFile(copy := io.BytesIO(), "w", ZIP_DEFLATED, compresslevel=1) as usual:
        for name in set(archive.namelist()):
            xml = archive.read(name)
            for strict, namespace in _USUAL_NAMESPACES.items():
                xml = xml.replace(strict, namespace)
            usual.writestr(name, xml)
    return copy
