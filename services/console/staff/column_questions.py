"""The questions that an import asks about its file's columns, shown by `ui.column_questions`."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256


class ColumnQuestions:
    """An import's questions about what its columns mean. `chosen` maps a column's header to the user's
    answer. `undecided` maps the header of each unanswered column to sample values."""

    def __init__(self, sent: Mapping[str, str], file: bytes) -> None:
        self._file = sha256(file).digest()
        self.undecided: Mapping[str, list[str]] = {}
        self.chosen: dict[str, str] = {}
        for name, answer in sent.items():
            header, _, column = answer.rpartition("=")
            if name == self.name_field(header):
                self.chosen[header] = column

    def name_field(self, header: str) -> str:
        """Returns the name of a column's form field. The name depends on the file, so that an answer about
        "column 3" is never applied to a different file."""
        return f"column-{sha256(self._file + header.encode()).hexdigest()[:16]}"
