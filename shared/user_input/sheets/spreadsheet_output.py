"""Escapes text for a spreadsheet's cell, and removes the escaping again on import."""

from __future__ import annotations

import re

_NOT_TEXT = re.compile(
    r"\s*[=+\-@＝＋－＠]|['\t\r]"
    r"|(?![1-9]\d{0,10}$)(?=\D*\d)[\d\s.,:/%-]+(?:e[+-]?\d+)?$"
    r"|(?:true|false|(?:jan|feb|mar|apr|ma[iy]|jun|jul|aug|sept?|o[ck]t|nov|de[cz])[ -]?\d{1,4})$",
    re.IGNORECASE,
)
"""Matches text that a spreadsheet would run as a formula, or turn into another number, a date or a boolean. A
plain customer number such as 10042 is safe, and does not match."""


def as_text_cell(text: str) -> str:
    """Escapes `text` so that its CSV cell stays text: =1+1 is not calculated, and 00123 keeps its zeros."""
    return f"'{text}" if _NOT_TEXT.match(text) else text


def from_text_cell(cell: str) -> str:
    """Returns a cell's text without the escaping of `as_text_cell`, or of other programs (="00123")."""
    if cell.startswith('="') and cell.endswith('"') and len(cell) > 2:
        return cell[2:-1]
    return cell[1:] if cell.startswith("'") and _NOT_TEXT.match(cell[1:]) else cell
