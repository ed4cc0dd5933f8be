"""Streams the XML files in an Excel workbook's zip archive, and refuses a workbook that is too much work."""

from __future__ import annotations

import io
from collections import defaultdict
from collections.abc import Callable, Iterator
from xml.parsers.expat import ParserCreate
from zipfile import ZIP_DEFLATED, ZIP_STORED, ZipFile

from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.work_budget import WorkBudget

MAX_UNPACKED_BYTES = 60_000_000
MAX_CELLS = 500_000

_CHUNK_BYTES = 2**16
_PART_STEPS = 500
_KEPT_ELEMENT_STEPS = 4
_MAX_TAG_BYTES = 1_000_000
_MAX_NAMES = 1_000
"""Limits the XML parser's memory: the most distinct tag and attribute names plus open elements. The limit
applies to each XML file in the archive."""

Attributes = dict[str, str]
Handler = Callable[[str, Attributes, str], None]


def open_archive(data: bytes, max_rows: int) -> io.BytesIO:
    """Returns the workbook as a file object, after a quick check of its size. Raises TableUnreadable if the
    file is too large or not a workbook, and lets the errors of `zipfile` through."""
    WorkBudget(len(data)).spend(data.count(b"PK\1\2") * _PART_STEPS)  # the entries of the zip's directory
    with ZipFile(io.BytesIO(data)) as archive:
        if sum(file.file_size for file in archive.infolist()) > MAX_UNPACKED_BYTES:
            most = MAX_UNPACKED_BYTES // 1_000_000
            raise TableUnreadable(f"is larger than {most} MB when unpacked; save the one sheet as CSV")
        if not any(name.endswith("workbook.xml") for name in archive.namelist()):
            raise TableUnreadable("is no Excel workbook; save it as xlsx or CSV")
        cells = strings = 0
        for name in set(archive.namelist()):
            rows = 0
            for xml in _read_chunks(archive, name):
                rows += xml.count(b"</v></c></row>")
                cells += xml.count(b"</v></c>") + xml.count(b"</is>")
                strings += xml.count(b"</si>")
                check_size(rows, max(cells, strings), max_rows)
    return io.BytesIO(data)


def check_size(rows: int, cells: int, max_rows: int) -> None:
    """Raises TableUnreadable for too many filled rows or cells."""
    if rows > max_rows:
        raise TableUnreadable(f"has a sheet with more than {max_rows:,} rows; split it")
    if cells > MAX_CELLS:
        raise TableUnreadable(f"has more than {MAX_CELLS:,} filled cells; save the one sheet as CSV")


def _read_chunks(archive: ZipFile, name: str) -> Iterator[bytes]:
    if archive.getinfo(name).compress_type not in (ZIP_STORED, ZIP_DEFLATED):
        raise ValueError("zipfile unpacks other methods without a limit, and Excel does not use them")
    with archive.open(name) as part:
        while chunk := part.read(_CHUNK_BYTES):
            yield chunk


class XmlPart:
    """An XML file in the archive. The constructor deducts the cost of parsing it once from `budget`, so that
    a huge file is refused early. `steps` is the cost of one element."""

    def __init__(self, archive: ZipFile, name: str, budget: WorkBudget, steps: int = 1) -> None:
        self._archive, self._name = archive, name
        budget.spend(_PART_STEPS)
        for xml in _read_chunks(archive, name):
            budget.spend(steps * (xml.count(b"<") - xml.count(b"</") + len(xml) // 64))

    def parse(self, handlers: dict[str, Handler]) -> None:
        """Parses the part. When an element ends, its handler gets the parent's name, the element's attributes
        and its text. Element names lose their namespace prefix. Raises ValueError and ExpatError."""
        path: list[tuple[str, Attributes]] = [("", {})]
        texts: list[str] = []
        names: dict[str, str] = {}

        def start(name: str, attributes: Attributes) -> None:
            path.append((name.partition(":")[2] if ":" in name else name, attributes))
            texts.clear()

        def end(_: str) -> None:
            name, attributes = path.pop()
            if name in handlers:
                handlers[name](path[-1][0], attributes, "".join(texts))
            texts.clear()

        def refuse_doctype(*_: object) -> None:
            raise ValueError("entities would expand beyond what was paid for")

        parser, size = ParserCreate(intern=names), 0
        parser.buffer_text = True
        parser.StartElementHandler, parser.EndElementHandler = start, end
        parser.CharacterDataHandler, parser.StartDoctypeDeclHandler = texts.append, refuse_doctype
        for xml in _read_chunks(self._archive, self._name):
            parser.Parse(xml)
            size += len(xml)
            if len(path) + len(names) > _MAX_NAMES or size - parser.CurrentByteIndex > _MAX_TAG_BYTES:
                raise ValueError("the parser has to hold more than any spreadsheet writes")
        parser.Parse(b"", True)


def read_elements(archive: ZipFile, name: str, budget: WorkBudget, *paths: str) -> list[list[Attributes]]:
    """Returns the attributes of the elements at each of `paths` (like "sheets/sheet") in the part `name`."""
    found: dict[tuple[str, ...], list[Attributes]] = defaultdict(list)
    wanted = [tuple(path.split("/")) for path in paths]

    def keep(element: str) -> Handler:
        return lambda parent, attributes, _: found[parent, element].append(attributes)

    XmlPart(archive, name, budget, _KEPT_ELEMENT_STEPS).parse({one: keep(one) for _, one in wanted})
    return [found[path] for path in wanted]
