"""The text in a file, in whichever encoding an editor or a spreadsheet program has saved it."""

from __future__ import annotations

import re
from typing import NamedTuple

_UNICODE = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be")
_CODE_PAGES = {"cp1252": "Windows-1252", "mac-roman": "Mac OS Roman", "cp850": "DOS 850"}
"""The encodings of Excel's "CSV", "CSV (Macintosh)" and "CSV (MS-DOS)", with the names that people see."""
_GARBLED = re.compile(r"[^\0-\x7f]{4}|[A-Za-zà-ÿ£][³¹¿¯¥¸ˆ‰][A-Za-zà-ÿ]|Ã[\xa0-\xbf]")
"""Matches what no Western European text has, such as Cyrillic, Polish or UTF-8 in one of these code pages."""
_EXAMPLES = 8


class TextUnreadable(ValueError):
    """The file is not readable text. Print the file's name before the message, which includes advice."""


class CodePage(NamedTuple):
    """The encoding that was guessed for a file, with words that show how its rarest accents are read.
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
    """Decodes a file and drops its byte order mark. Raises TextUnreadable, also if the text is evidently
    garbled: a garbled name would become a customer of its own, who is invoiced beside the right one."""
    encoding = find_encoding(data)
    try:
        text = data.decode(encoding)
    except UnicodeDecodeError:
        raise TextUnreadable("is cut off or damaged; save it again as UTF-8") from None
    if encoding in _CODE_PAGES and (garbled := _GARBLED.search(text)):
        line = len(data[: garbled.end()].splitlines())
        raise TextUnreadable(f"has an unknown encoding on line {line}; save it as UTF-8")
    return text


def find_code_page(data: bytes) -> CodePage | None:
    """Returns how a file that is not Unicode is read, and None for any other file."""
    encoding = find_encoding(data)
    if encoding not in _CODE_PAGES:
        return None
    text = data.decode(encoding, "replace")
    accents = sorted(sorted(one for one in set(text) if not one.isascii()), key=text.count)[:_EXAMPLES]
    words = (_find_word(text, at) for at in sorted(map(text.index, accents)))
    return CodePage(_CODE_PAGES[encoding], ", ".join(dict.fromkeys(words)))


def _find_word(text: str, at: int) -> str:
    before, after = (re.split(r'[ \t\r\n,;|"]', one) for one in (text[:at][-30:], text[at : at + 30]))
    return before[-1] + after[0]
