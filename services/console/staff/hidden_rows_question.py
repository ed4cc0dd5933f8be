"""The question that an import asks about a workbook's hidden rows, shown by `ui.hidden_rows_question`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from hashlib import sha256
from typing import get_args

from shared.user_input.sheets.hidden_rows import HiddenRows, format_lines

_ANSWERS: dict[str, HiddenRows] = {one: one for one in get_args(HiddenRows)}


class HiddenRowsQuestion:
    """Whether a file's hidden and struck-through rows are imported. `rows` describes them, or is empty if
    there is nothing to ask. The form sends it back with the `answer`, so that the question stays on the page.
    The name of the form's `field` depends on the file, so that no answer is applied to a different file."""

    def __init__(self, sent: Mapping[str, str], file: bytes) -> None:
        self.field = f"hidden-rows-{sha256(file).hexdigest()[:16]}"
        self.answer = _ANSWERS.get(sent.get(self.field, ""))
        self.rows, self.count = sent.get(f"{self.field}-rows", ""), sent.get(f"{self.field}-count", "")

    def ask(self, lines: Sequence[int]) -> None:
        """Shows the question about the rows with the numbers `lines`, if there are any."""
        if lines:
            self.rows, self.count = format_lines(lines), str(len(lines))
