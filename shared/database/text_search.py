"""Searches text columns regardless of case and accents, as `words.matches` does in memory.

Neither SQLite nor plain PostgreSQL can strip accents, and a second, normalised column would be empty in rows
that an earlier release writes. So the query becomes a regular expression that both databases understand, in
which each letter matches all its forms.
"""

from __future__ import annotations

import re
from collections import defaultdict
from functools import cache
from typing import Any

from sqlalchemy import Boolean, ColumnElement, LargeBinary, and_, func, or_
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.functions import FunctionElement

from shared.user_input.words import spellings

_LETTERS = (range(0x41, 0x530), range(0x1E00, 0x2000), (0x2018, 0x2019))
"""The code points of Latin, Greek and Cyrillic letters, and of typographic apostrophes."""
_ACCENTS = "[\u0300-\u036f]*"
"""Matches combining accents: some systems store an accent as a separate character after its letter."""
_PARTS = re.compile("ae|oe|ue|ss|th|.")
_LONGEST = 200
"""The longest query that becomes a regular expression. A longer one is searched for as it was typed, because
PostgreSQL refuses overly complex expressions."""


def is_storable(text: str) -> bool:
    """Whether PostgreSQL can store the text. It cannot store a NUL character or a lone surrogate, and a query
    that searches for one fails."""
    return re.search("[\0\ud800-\udfff]", text) is None


def contains_text(query: str, *columns: ColumnElement[str]) -> ColumnElement[bool]:
    """The criterion that one of the columns contains `query`: "backerei" and "BAECKEREI" find "Bäckerei"."""
    typed = [one for one in sorted(spellings(query)) if 0 < len(one) <= _LONGEST]
    pattern = "|".join(map(_build_pattern, typed))
    others = [one.split() for one in typed if " " in one or one != query.lower() or not query.isascii()]
    on_sqlite = [column.contains(query, autoescape=True) for column in columns]  # its LIKE ignores case
    elsewhere = [column.icontains(query, autoescape=True) for column in columns]
    for column in columns if pattern else ():
        # SQLite calls Python for each match, so LIKE first rules out the ASCII texts that lack a word.
        is_not_ascii = func.length(column) < func.length(column.cast(LargeBinary))
        has_words = (and_(*(column.contains(word, autoescape=True) for word in one)) for one in others)
        on_sqlite.append(or_(is_not_ascii, *has_words) & column.regexp_match(pattern))
        elsewhere.append(column.regexp_match(pattern))
    # Without `as_comparison`, SQLAlchemy adds "= 1", and SQLite then evaluates every part for every row.
    return _ByDialect(or_(*on_sqlite), or_(*elsewhere)).as_comparison(1, 2)


class _ByDialect(FunctionElement[bool]):
    """An SQL criterion that compiles to its first argument on SQLite, and to its second elsewhere."""

    type, inherit_cache = Boolean(), True


@compiles(_ByDialect)
def _choose_criterion(element: _ByDialect, compiler: Any, **options: Any) -> str:
    on_sqlite, elsewhere = element.clauses
    return f"({compiler.process(on_sqlite if compiler.dialect.name == 'sqlite' else elsewhere, **options)})"


def _build_pattern(folded: str) -> str:
    parts = _PARTS.findall(folded)
    return "".join(_match_part(part, number == len(parts)) for number, part in enumerate(parts, 1))


def _match_part(part: str, is_last: bool) -> str:
    """The regular expression for one letter, or for a pair such as "ae" that may be written as one letter."""
    forms = _forms_by_spelling()
    if part == " ":
        return "(?:[ \t\n\u00a0\u202f]+|-)"  # "saint etienne" finds "Saint-Étienne"
    if len(part) == 2:
        first, second = (_match_part(letter, False) for letter in part)
        umlaut = f"|[{part[0]}{part[0].upper()}]\u0308" if part[1] == "e" else ""
        return f"(?:{first}{second}|[{forms[part]}]{umlaut})"
    if part not in forms:
        return re.escape(part)
    # An unfinished query such as "stras" must already find "Straße".
    begun = "".join(forms[one] for one in forms if len(one) == 2 and one[0] == part) if is_last else ""
    return f"[{forms[part]}{begun}]{_ACCENTS}"


@cache
def _forms_by_spelling() -> dict[str, str]:
    """Maps each plain spelling, such as "a" or "ae", to all characters that can be typed that way."""
    forms: dict[str, str] = defaultdict(str, {"'": "'"})
    for character in (chr(code) for codes in _LETTERS for code in codes):
        if character.isalpha() or character in "‘’":
            for spelling in spellings(character):
                forms[spelling] += character
    return dict(forms)
