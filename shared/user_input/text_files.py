"""The text in a file, in whichever encoding an editor or a spreadsheet program has saved it."""

from __future__ import annotations

import re
from itertools import islice
from typing import NamedTuple

_UNICODE = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be")
_CODE_PAGES = {"cp1252": "Windows-1252", "mac-roman": "Mac OS Roman", "cp850": "DOS 850"}
"""The encodings of Excel's "CSV", "CSV (Macintosh)" and "CSV (MS-DOS)", with the names that people see."""
_WORD = re.compile(r'[^\s,;|"]{1,30}', re.ASCII)


class TextUnreadable(ValueError):
    """The file is not readable text. Print the file's name before the message, which includes advice."""


class CodePage(NamedTuple):
    """The encoding that was guessed for a file, with its first words that have accents, as they are read.
    Previews show both, because the guess can be wrong, mostly for short files."""

    name: str
    examples: str


def find_encoding(data: bytes) -> str:
    """Guesses the codec of a file. ASCII, and anything that does not look like text, counts as UTF-8."""
    import chardet  # it takes 7 MB, and most services and commands read no file

    found = chardet.detect(
        data,
        max_bytes=len(data) + 1,  # the first accent may be in the last row
        include_encodings=("ascii", *_UNICODE, *_CODE_PAGES),
        compat_names=False,
        no_match_encoding=None,
    )["encoding"]
    return found if found and found != "ascii" else "utf-8"


def decode_text(data: bytes) -> str:
    """Decodes a file and drops its byte order mark. Raises TextUnreadable."""
    try:
        return data.decode(find_encoding(data))
    except UnicodeDecodeError:
        raise TextUnreadable("is cut off or damaged; save it again as UTF-8") from None


def find_code_page(data: bytes) -> CodePage | None:
    """Returns how a file that is not Unicode is read, and None for any other file."""
    encoding = find_encoding(data)
    if encoding not in _CODE_PAGES:
        return None
    lines = (line for line in data.decode(encoding, "replace").splitlines() if not line.isascii())
    words = (word for line in lines for word in _WORD.findall(line) if not word.isascii())
    return CodePage(_CODE_PAGES[encoding], ", ".join(dict.fromkeys(islice(words, 5))))
