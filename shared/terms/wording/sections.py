"""The structure of the worded terms: sections of paragraphs and tables, all in plain text."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

SectionKey = Literal[
    "binding",
    "commitments",
    "uptime",
    "downtime",
    "maintenance",
    "uptime_credit",
    "outage_credit",
    "caps",
    "credits",
    "termination",
    "support",
    "response_credit",
    "quota",
    "severities",
    "clause",
]


class Paragraph(Struct, frozen=True):
    """One statement of the terms. `key` names its topic, whatever the language and figures. `is_added` means
    that Garant added it, and the vendor did not choose it. Only a clause's `text` has several lines."""

    key: str
    text: str
    is_added: bool = False


class Table(Struct, frozen=True):
    """A table in the worded terms. Each row's first cell is its label. `caption` introduces the table."""

    key: str
    caption: str
    head: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]

    def labelled_rows(self) -> list[tuple[str, str]]:
        """The rows in two columns, for plain text: ("Limited impact", "1 hour (Cloud), 4 hours (…)")."""
        if len(self.head) == 2:
            return [(label, value) for label, value in self.rows]
        return [
            (label, ", ".join(f"{cell} ({name})" for cell, name in zip(cells, self.head[1:], strict=True)))
            for label, *cells in self.rows
        ]


Block = Paragraph | Table


class Section(Struct, frozen=True):
    """One subject of the terms, under its heading."""

    key: SectionKey
    title: str
    blocks: tuple[Block, ...]

    def lines(self, colon: str = ": ") -> list[str]:
        """The section without its title: a line for each paragraph, caption and row."""
        lines = []
        for block in self.blocks:
            if isinstance(block, Paragraph):
                lines.append(block.text)
            else:
                lines += [block.caption, *(label + colon + value for label, value in block.labelled_rows())]
        return lines
