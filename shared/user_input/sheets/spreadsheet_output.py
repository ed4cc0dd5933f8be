"""Text that we write into a spreadsheet's cell, and read from it again."""

from __future__ import annotations

import re

_NOT_TEXT = re.compile(
    r"\s*[=+\-@＝＋－＠]|['\t\r]"
    r"|(?![1-9]\d{0,10}$)(?=\D*\d)[\d\s.,:/%-]+(?:e[+-]?\d+)?$"
    r"|(?:true|false|(?:jan|feb|mar|apr|ma[iy]|jun|jul|aug|sept?|o[ck]t|nov|de[cz])[ -]?\d{1,4})$",
    re.IGNORECASE,
)
"""What a spreadsheet would run as a formula, or turn into another number, a date or a truth value. A plain
customer number such as 10042 comes to no harm."""


def as_text_cell(text: str) -> str:
    """`text` as a CSV cell that stays text: =1+1 is not calculated, and the id 00123 keeps its zeros."""
    return f"'{text}" if _NOT_TEXT.match(text) else text


def from_text_cell(cell: str) -> str:
    """The text in a cell, without what `as_text_cell` or another program's ="00123" has added."""
    if cell.startswith('="') and cell.endswith('"') and len(cell) > 2:
        return cell[2:-1]
    return cell[1:] if cell.startswith("'") and _NOT_TEXT.match(cell[1:]) else cell
