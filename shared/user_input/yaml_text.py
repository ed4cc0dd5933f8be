"""The text of a configuration file, as editors save it: any usual encoding, tabs, non-breaking spaces."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from pathlib import Path

from garant.errors import OperatorError
from shared.user_input.text_files import TextUnreadable, decode_text

MAX_FILE_BYTES = 5_000_000
MAX_LINE_LENGTH = 1_000_000
"""The maximum number of characters in a line. It is high because programs write JSON on a single line."""

_CONTROL = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ud800-\udfff\ufffe\uffff]")
ODD_SPACES = "\u00a0\u2007\u2009\u202f"
_ODD_SPACE = re.compile(f"[{ODD_SPACES}]")
_ODD_SEPARATOR = re.compile(rf"""^[ \t-]*(?:[\w"'<-]+:)? *[{ODD_SPACES}]|^[^"']*[{ODD_SPACES}]# """)
"""Matches a Unicode space where YAML needs a plain one: in the indentation, after a dash or a key, and before
a comment."""
_ACCENTED = re.compile("[A-Za-z][\u0300-\u036f]{1,3}")
"""Matches a letter with combining accents. Only these are normalized, because normalizing the whole text
takes quadratic time on a long run of accents."""
_FENCED = re.compile(r"```\w*(\n.*)```", re.DOTALL)
"""Matches a file that was copied from a README or a chat together with its Markdown code fence."""
_TAB_INDENT = re.compile(r"^ *\t[ \t]*[^\s#]", re.MULTILINE)
_SPACE_INDENT = re.compile(r"^ [ \t]*[^\s#]", re.MULTILINE)


class ConfigurationInvalid(OperatorError):
    """A configuration file is invalid. Each of the `mistakes` reads "file:line: path: what is allowed"."""

    def __init__(self, mistakes: Sequence[str]) -> None:
        super().__init__("\n".join(mistakes))
        self.mistakes = tuple(mistakes)


def read_file(path: Path, hint: str = "") -> str:
    """Reads a file in any usual encoding. Raises ConfigurationInvalid. If the file cannot be opened or read,
    the message ends with `hint`."""
    try:
        with path.open("rb") as file:
            data = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise ConfigurationInvalid([f"{path}: cannot be read: {error.strerror}{hint}"]) from None
    _check_size(len(data), str(path))
    try:
        return decode_text(data)
    except TextUnreadable as problem:
        raise ConfigurationInvalid([f"{path}: {problem}"]) from None


def _check_size(size: int, name: str) -> None:
    if size > MAX_FILE_BYTES:
        raise ConfigurationInvalid([f"{name}: is larger than the limit of {MAX_FILE_BYTES // 10**6} MB"])


def normalize_text(text: str, name: str) -> str:
    """`text` with Unix line ends, accents joined to their letters, and plain spaces where YAML needs them.
    Raises ConfigurationInvalid."""
    _check_size(len(text), name)
    text = text.removeprefix("\ufeff").rstrip("\x1a").replace("\r\n", "\n").replace("\r", "\n")
    if found := _CONTROL.search(text):
        problem = f"has the control character U+{ord(found[0]):04X}; remove it, or save it as plain text"
        raise ConfigurationInvalid([f"{name}:{_line_of(found)}: {problem}"])
    lines = text.split("\n")
    if len(longest := max(lines, key=len)) > MAX_LINE_LENGTH:
        problem = f"is longer than the limit of {MAX_LINE_LENGTH:,} characters; break it into lines"
        raise ConfigurationInvalid([f"{name}:{lines.index(longest) + 1}: {problem}"])
    if text.startswith("```") and (fenced := _FENCED.fullmatch(text.rstrip())):
        text = fenced[1]
    text = _ACCENTED.sub(lambda found: unicodedata.normalize("NFC", found[0]), text)
    if not _ODD_SPACE.search(text):
        return text
    lines = [line.rstrip(f" {ODD_SPACES}") for line in text.split("\n")]
    return "\n".join(
        _ODD_SPACE.sub(" ", line) if _ODD_SEPARATOR.match(line[:200]) else line for line in lines
    )


def replace_tabs(text: str, name: str) -> str:
    """Replaces the tabs in `text` with spaces. Raises ConfigurationInvalid if some lines are indented with
    tabs and others with spaces, because the nesting would then depend on the editor's tab width."""
    is_json = text.lstrip().startswith("{")
    if not is_json and (tab := _TAB_INDENT.search(text)) and _SPACE_INDENT.search(text):
        problem = "is indented with a tab, and other lines with spaces; use spaces throughout"
        raise ConfigurationInvalid([f"{name}:{_line_of(tab)}: {problem}"])
    return text.replace("-\t", "- ").replace("\t", "  ")


def _line_of(found: re.Match[str]) -> int:
    return found.string.count("\n", 0, found.start()) + 1
