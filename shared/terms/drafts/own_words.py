"""Compares the vendor's own texts in two versions of the terms, and finds missing translations."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import zip_longest

from msgspec.structs import asdict

from garant.choices import LANGUAGES
from garant.terms import Clause, SeverityWords, Terms, Texts
from shared.terms.drafts.findings import Finding
from shared.user_input.unknown_keys import KeyPath


def compare_words(old: Terms, new: Terms) -> Iterator[tuple[str, str, str]]:
    """Yields (path, old text, new text) for each of the vendor's own texts, such as "clauses.0.title.en". A
    missing text is "". Clauses are aligned, so that inserting one does not show the later ones as changed."""
    if old.binding_url or new.binding_url:
        yield "binding_url", old.binding_url or "", new.binding_url or ""
    for severity, words in asdict(new.severities).items():
        yield from _compare_part(f"severities.{severity}", getattr(old.severities, severity), words)
    for _, start, end, new_start, new_end in SequenceMatcher(None, old.clauses, new.clauses).get_opcodes():
        pairs = zip_longest(old.clauses[start:end], new.clauses[new_start:new_end])
        for step, (before, after) in enumerate(pairs):
            yield from _compare_part(f"clauses.{(new_start if after else start) + step}", before, after)


def _compare_part(
    path: str, old: Clause | SeverityWords | None, new: Clause | SeverityWords | None
) -> Iterator[tuple[str, str, str]]:
    for key in (old or new or SeverityWords()).__struct_fields__:
        for language in Texts.__struct_fields__:
            before, after = (getattr(getattr(one, key, Texts()), language) for one in (old, new))
            if before or after:
                yield f"{path}.{key}.{language}", before, after


def list_texts(terms: Terms) -> dict[KeyPath, Texts]:
    """The titles, texts, names and definitions that the terms have, by their paths."""
    parts: dict[KeyPath, Clause | SeverityWords] = {
        ("clauses", n): one for n, one in enumerate(terms.clauses)
    }
    parts |= {("severities", severity): one for severity, one in asdict(terms.severities).items()}
    return {
        (*at, key): texts for at, one in parts.items() for key, texts in asdict(one).items() if texts.pick()
    }


def find_missing_languages(terms: Terms, languages: Sequence[str]) -> Iterator[Finding]:
    """Yields a warning for each of the vendor's `languages` that some text lacks. If `languages` is empty,
    checks every language that any text has."""
    texts = list_texts(terms)
    for language in languages or [
        one for one in LANGUAGES if any(getattr(its, one) for its in texts.values())
    ]:
        if lacking := [at for at, its in texts.items() if not getattr(its, language)]:
            yield Finding("language_missing", lacking[0], {"language": language, "count": len(lacking)})
