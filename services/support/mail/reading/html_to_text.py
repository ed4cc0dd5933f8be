"""Convert HTML to readable plain text. Unlike html.parser, this takes linear time for any input, because each
match ends where the next one begins."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice

_MARKUP = re.compile(
    r"<!--(?:-?>|.*?(?:--!?>|\Z))"
    r"|<(?P<unread>script|style|title|template)(?=[\s/>]).*?(?:</(?P=unread)\b[^>]*+>?|\Z)"
    r"|<(?P<end>/?)(?P<name>[a-z][^\s/>]*+)"
    r"""(?P<attributes>(?:[^>=]++|=\s*+"[^"]*+"|=\s*+'[^']*+'|=)*+)>?"""
    r"|<[!?/][^>]*+>?",
    re.DOTALL | re.IGNORECASE,
)
"""Matches HTML markup: comments, tags, declarations, and invisible elements such as scripts."""
_ATTRIBUTE = re.compile(r"""([^\s=/]++)(?:\s*+=\s*+(?:"([^"]*+)"|'([^']*+)'|(\S*+)))?""")
_PARAGRAPHS = {"p", "blockquote", "pre", "hr", "h1", "h2", "h3", "h4", "h5", "h6"}
_LINES = {
    *("div", "tr", "li", "ul", "ol", "dl", "dt", "dd", "table", "caption", "section", "article", "header"),
    *("footer", "address", "center", "figure", "figcaption", "details", "summary", "form", "fieldset", "nav"),
    *("main", "aside", "option", "textarea", "legend"),
}
_LINK = re.compile(r"(?:https?://|ftp://|mailto:|tel:)(\S+)", re.IGNORECASE)
_INVISIBLE = re.compile("[\u00ad\u034f\u200b\ufeff]")
_MARKUP_MOST = 100_000
_TEXT_MOST = 300_000
_QUOTES_MOST = 10


def html_to_text(source: str, *, with_targets: bool = True) -> str:
    """Convert HTML to plain text. Each block starts a new line, quotes are prefixed with ">", list items with
    "-" or their number, and table columns are separated by "|". `with_targets` adds link targets and the alt
    texts of pictures."""
    page, at = _Page(with_targets), 0
    for count, found in enumerate(_MARKUP.finditer(source)):
        page.write(source[at : found.start()])
        at = found.end()
        if count > _MARKUP_MOST or page.length > _TEXT_MOST:
            break
        if found["name"] and found["end"]:
            page.end(found["name"].lower())
        elif found["name"]:
            page.start(found["name"].lower(), found["attributes"])
    else:
        page.write(source[at:])
    return "\n".join(line.rstrip() for line in "".join(page.pieces).split("\n")).strip("\n")


def find_attribute_values(source: bytes) -> Iterator[tuple[int, int]]:
    """Yield the (start, end) offsets of each HTML attribute value, without copying large values. A value may
    hold a whole file."""
    markup, attribute = (
        re.compile(one.pattern.encode(), one.flags & ~re.UNICODE) for one in (_MARKUP, _ATTRIBUTE)
    )
    tags = (found.span("attributes") for found in islice(markup.finditer(source), _MARKUP_MOST))
    for one in islice((one for tag in tags for one in attribute.finditer(source, *tag)), _MARKUP_MOST):
        yield max(map(one.span, (2, 3, 4)))


@dataclass
class _Table:
    """The state of one HTML table. `gaps` has the indexes of its cell separators in `_Page.pieces`."""

    rows: int = 0
    gaps: list[int] = field(default_factory=list)


class _Page:
    """Builds the plain text of an HTML page. Line breaks and spaces are written only when the next word
    comes, so that empty elements leave no blank space."""

    def __init__(self, with_targets: bool) -> None:
        self.pieces: list[str] = []
        self.length = 0
        self._with_targets = with_targets
        self._line_ends = self._cells_ended = self._quotes = self._line_quotes = self._pres = 0
        self._blank = self._row_has_text = False
        self._bullet = ""
        self._lists: list[int | None] = []
        self._tables = [_Table()]
        self._link: tuple[str, int] | None = None

    def write(self, source: str) -> None:
        """Add the text between two tags."""
        text = unescape(source[: _TEXT_MOST * 2])
        if self._pres:
            for number, line in enumerate(re.split(r"\r\n?|\n", text)):
                self._line_ends += number > 0
                self._add(line)
        elif text:
            self._blank |= text[0].isspace()
            self._add(" ".join(text.split()))
            self._blank = text[-1].isspace()

    def start(self, name: str, attributes: str) -> None:
        self._break(name)
        match name:
            case "br":
                self._line_ends += 1
            case "blockquote":
                self._quotes += 1
            case "pre":
                self._pres += 1
            case "ul" | "ol":
                first = _find_attribute(attributes, "start")
                self._lists.append(
                    None if name == "ul" else int(first) if re.fullmatch("[0-9]{1,9}", first) else 1
                )
            case "li":
                self._start_item()
            case "table":
                self._tables.append(_Table())
            case "tr":
                self._start_row()
            case "td" | "th":
                self._cells_ended += self._row_has_text
            case "a" if self._with_targets:
                self._end_link()
                self._link = _find_attribute(attributes, "href"), len(self.pieces)
            case "img" if self._with_targets and (alt := _find_attribute(attributes, "alt")):
                self._add(f"[{alt}]")

    def end(self, name: str) -> None:
        self._break(name)
        match name:
            case "br":
                self._line_ends += 1
            case "blockquote":
                self._quotes = max(0, self._quotes - 1)
            case "pre":
                self._pres = max(0, self._pres - 1)
            case "ul" | "ol":
                del self._lists[-1:]
            case "table" if len(self._tables) > 1:
                self._tables.pop()
                self._cells_ended = 0
            case "a":
                self._end_link()

    def _break(self, name: str) -> None:
        self._line_ends = max(self._line_ends, 2 if name in _PARAGRAPHS else 1 if name in _LINES else 0)
        if name in ("table", "tr"):
            self._cells_ended, self._row_has_text = 0, False

    def _start_item(self) -> None:
        number = self._lists[-1] if self._lists else None
        self._bullet = "  " * min(len(self._lists) - 1, 5) + ("- " if number is None else f"{number}. ")
        if number is not None:
            self._lists[-1] = number + 1

    def _start_row(self) -> None:
        """Begin a table row. Columns get a "|" only once a second row appears, as one row is mere layout."""
        table = self._tables[-1]
        table.rows += 1
        if table.rows == 2:
            for gap in table.gaps:
                self.pieces[gap] = " | " * len(self.pieces[gap])

    def _end_link(self) -> None:
        if self._link is None:
            return
        (target, start), self._link = self._link, None
        found, label = _LINK.fullmatch(target), "".join(self.pieces[start:]).strip()
        if found and label and not label.rstrip("/").endswith(found[1].rstrip("/")):
            self.pieces.append(f" <{target}>")
            self.length += len(target)

    def _add(self, text: str) -> None:
        if not text:
            return
        quotes = min(self._quotes, _QUOTES_MOST)
        if self._cells_ended:  # Outlook puts a paragraph into each cell
            table = self._tables[-1]
            table.gaps.append(len(self.pieces))
            self.pieces.append((" | " if table.rows > 1 else " ") * self._cells_ended)
        elif self._line_ends or not self.pieces:
            empty_line = ">" * min(quotes, self._line_quotes) + "\n" if self._line_ends > 1 else ""
            self.pieces.append(("\n" + empty_line if self.pieces else "") + ">" * quotes + " " * bool(quotes))
        elif self._blank:
            self.pieces.append(" ")
        self.pieces.append(self._bullet + text)
        self.length += len(text)
        self._line_ends = self._cells_ended = 0
        self._blank, self._bullet, self._line_quotes, self._row_has_text = False, "", quotes, True


def _find_attribute(attributes: str, name: str) -> str:
    """The value of the attribute `name` with its white space collapsed, or "" if the attribute is missing."""
    for found in _ATTRIBUTE.finditer(attributes):
        if found[1].lower() == name:
            return " ".join(unescape((found[2] or found[3] or found[4] or "")[:2_000]).split())
    return ""


def unescape(text: str) -> str:
    """The text with its character references resolved, and without invisible characters."""
    try:
        return _INVISIBLE.sub("", html.unescape(text))
    except ValueError:  # a character reference of thousands of digits
        return text
