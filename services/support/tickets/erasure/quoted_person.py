"""Find a person's addresses, quoted emails and name in what other people wrote."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator

from shared.database.erasure import address_pattern
from shared.user_input.quoted_history import read_own_words, read_sections
from shared.user_input.words import word_keys

REMOVED = "[███]"
"""Stands where something was removed. It has no words, because readers have different languages."""

_FROM = re.compile(r"^[>\s*]*(?:From|De|Von|Da|Mittente)\s?:.*", re.MULTILINE)
_BLANK = "> \t\r\xa0-_*"
_WORD = re.compile(r"[^\W_]+")
_PASSAGE_LEAST = 40
"""The fewest characters that identify a passage. Many people write "Kind regards"."""
_PASTED_LEAST = 80
"""The fewest characters of a whole email that is recognised without any sign of a quote."""
_DOUBTFUL = -1


class QuotedPerson:
    """A person's `addresses`, `names` and the texts of their `emails`, by which quotes are recognised.
    `is_own_thread` means that the emails were erased from the ticket, so whatever stands below the person's
    heading there is taken to be one of them."""

    def __init__(
        self,
        addresses: Collection[str],
        names: Collection[str],
        emails: Iterable[str],
        *,
        is_own_thread: bool = False,
    ) -> None:
        self._is_own_thread = is_own_thread
        # eva@example.com is not in a&eva@example.com, but it is in 'eva@example.com'.
        address = r"(?<!\w[&/=])" + address_pattern(addresses)[4:] if addresses else "(?!)"
        name = "|".join(map(re.escape, names)) or "(?!)"
        self.address = re.compile(address, re.IGNORECASE)
        self._mailbox = re.compile(
            rf"""(?:["']?\b(?:{name})["']? ?)?(?:[<\[(](?:mailto:)?{address}[>\])]|{address})""",
            re.IGNORECASE,
        )
        self._names = [set(_WORD.findall(one.casefold())) for one in names if _WORD.search(one)]
        own = [read_sections(read_own_words(one).split("\n"), "")[0] for one in set(emails)]
        self._emails = {one.text for one in own if one.text}
        self._lines = {key for one in own for key in one.keys}
        self._text = "\n".join(self._emails)

    def remove_from(self, text: str) -> str:
        """`text` with `REMOVED` in place of the person's addresses, and of each quote with its heading."""
        lines, kept = text.split("\n"), list[str]()
        quoted, last = set(self._find_quotes(lines)), None
        for n, line in enumerate(lines):
            if n in quoted:
                if last is None:
                    kept.append("> " * _depth(line) + REMOVED)
                    last = len(kept)
                del kept[last:]  # empty lines and rules inside a quote
            else:
                kept.append(line)
                last = None if line.strip(_BLANK) else last
        return self._mailbox.sub(REMOVED, "\n".join(kept))

    def remove_if_named(self, text: str) -> str:
        """Like `remove_from`, but only if `text` has an address or the whole name of the person."""
        return self.remove_from(text) if self.address.search(text) or self._has_name(text) else text

    def has_doubtful_quote(self, text: str) -> bool:
        """Whether `remove_from` leaves text below the person's heading, because it may be somebody else's."""
        return _DOUBTFUL in self._find_quotes(text.split("\n"))

    def _has_name(self, text: str) -> bool:
        words = set(_WORD.findall(text.casefold()))
        return any(one <= words for one in self._names)

    def _find_quotes(self, lines: list[str]) -> Iterator[int]:
        """Yield the numbers of the lines that quote the person, and `_DOUBTFUL` for each doubtful quote."""
        is_theirs: dict[int, bool] = {}  # by depth of ">": whether the last heading named the person
        for section in read_sections(lines, ""):
            body, keys = section.body, dict(zip(section.body, section.keys, strict=True))
            block = None  # the depth of a quote that is the person's up to its end, whatever it says
            if section.heading:
                heading = "\n".join(lines[section.heading.start : section.heading.stop])
                author = found[0] if (found := _FROM.search(heading)) else heading
                below = (one for one in lines[section.heading.stop :] if one.strip(_BLANK))
                depth, has_address = _depth(next(below, "")), bool(self.address.search(author))
                known = "".join(keys[n] for n in self._find_known(body, keys, is_theirs=True))
                is_stored = any(one[: 2 * _PASSAGE_LEAST] in known for one in self._emails)
                # A name may be a namesake's, and an unknown address a former one, so the text decides.
                is_named = self._has_name(author)
                is_whole = len(known) >= _PASTED_LEAST and known == section.text and "@" not in author
                is_theirs = {level: one for level, one in is_theirs.items() if level < depth}
                is_theirs[depth] = has_address or (is_named and (is_stored or len(known) >= _PASSAGE_LEAST))
                is_theirs[depth] |= is_whole
                if is_theirs[depth]:
                    yield from section.heading
                    # An unmarked quote may have answers inside it. Only the stored email tells them apart.
                    if has_address and not (
                        depth or is_stored or known == section.text or self._is_own_thread
                    ):
                        yield _DOUBTFUL
                        continue
                    block = depth if depth or self._is_own_thread else None
            for n in body:
                if block is None or _depth(lines[n]) < block:
                    break
                yield n
            for depth in {_depth(lines[n]) for n in body}:
                level = [n for n in body if _depth(lines[n]) == depth]
                if is_theirs.get(depth, depth > 0):  # a marked quote without a heading may be anybody's
                    yield from self._find_known(level, keys, is_theirs=depth in is_theirs)
                elif depth not in is_theirs:
                    yield from self._find_pasted(level, keys)

    def _find_known(self, numbers: list[int], keys: dict[int, str], *, is_theirs: bool) -> Iterator[int]:
        """Yield the lines that repeat a passage of the person's. In a quote that `is_theirs`, a short passage
        counts too if it is a whole line."""
        start = 0
        while start < len(numbers):
            passage, end = "", start
            while end < len(numbers) and passage + keys[numbers[end]] in self._text:
                passage, end = passage + keys[numbers[end]], end + 1
            is_short = is_theirs and (end > start + 1 or passage in self._lines)
            if len(passage) >= _PASSAGE_LEAST or is_short:
                yield from numbers[start:end]
            start = max(end, start + 1)

    def _find_pasted(self, numbers: list[int], keys: dict[int, str]) -> Iterator[int]:
        """Yield the lines that are part of a copy of a whole email."""
        text = "".join(keys[n] for n in numbers)
        for email in self._emails:
            if len(email) >= _PASTED_LEAST and (start := text.find(email)) >= 0:
                at = 0
                for n in numbers:
                    if start <= at <= start + len(email) - len(keys[n]):
                        yield n
                    at += len(keys[n])


def _depth(line: str) -> int:
    return line[: len(line) - len(line.lstrip("> \t\xa0"))].count(">")


def split_name(name: str) -> list[str]:
    """The words of a name that may stand for the person alone, so not "de" or an initial."""
    words = _WORD.findall(name)
    return [one for one in words if len(one) > 1 and not one.islower()] or words


def find_name(text: str, name: str) -> list[tuple[int, int]]:
    """The start and end of each mention of `name` or of one of its words, in any case and with or without
    accents. "Rossi, Anna" is one mention, and so is the German "Annas"."""
    wanted = {key + end for word in split_name(name) for key in word_keys(word) for end in ("", "s")}
    between = re.compile(rf"(?:[ ,\xa0-]|\.(?! )|{'|'.join(_WORD.findall(name))}){{1,6}}", re.IGNORECASE)
    spans: list[tuple[int, int]] = []
    for word in _WORD.finditer(text):
        if not wanted.isdisjoint(word_keys(word[0])):
            is_joined = spans and between.fullmatch(text, spans[-1][1], word.start())
            spans.append((spans.pop()[0] if is_joined else word.start(), word.end()))
    return spans
