"""Find the passages of an email that only quote earlier emails of its ticket, in linear time.

A line is folded if it stands in a quote and an earlier email has the same text. A quote is marked with ">",
or follows a heading: a line such as "On Monday Anna wrote:", or a block of header fields. Texts are compared
without what mail programs change in them: spaces, line breaks, emphasis, quotation marks and links' targets.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from itertools import accumulate, groupby
from typing import NamedTuple
from urllib.parse import unquote

_FROM = "From|De|Von|Da|Mittente"
_SUBJECT = "Subject|Objet|Sujet|Betreff|Oggetto"
_OTHER = (
    "Sent|Date|To|C[cC]|Reply-To|Importance|Envoyé|À|Pour|Copie à|Répondre à"
    "|Gesendet|Datum|An|Kopie|Antwort an|Priorität|Inviato|Data|A|Rispondi a|Risposta|Priorità"
)
_VALUE = r"[ \xa0]?:.*+\n"
_FIELD = rf"\*?(?:{_SUBJECT}|{_OTHER}){_VALUE}"
_ON = r"(?:On|Le|Am|Il|In data) "
_WROTE = r"(?:wrote|a\sécrit|ha\sscritto|schrieb[^:\n]{0,150}+)"
_HEADING = re.compile(
    r"\n(?:(?:[-_]{8,}+|-{2,}+[^-\n]{1,40}+-{2,}+)\n{1,3})?(?:"
    # Header fields in any order. One of them is the subject, and a long list of addresses may be wrapped.
    rf"(?=\*?\w[\w -]{{0,10}}\xa0?:)(?=(?:.*+\n){{0,12}}?\*?(?:{_SUBJECT}){_VALUE})(?:{_FIELD}){{0,3}}"
    rf"\*?(?:{_FROM}){_VALUE}(?:(?:\n|(?:(?!\w+ ?:)(?=.*[@<>;]).++\n){{1,3}}?)??{_FIELD}){{1,6}}"
    # "On Monday Anna wrote:", on one line or, if the first has a date and ends no sentence, on up to three.
    rf"|(?:-++ ?)?{_ON}(?:(?=.*\d).{{1,150}}+(?<![.!?])\n(?!{_ON})(?:.{{1,80}}+\n(?!{_ON}))??)??"
    rf".{{0,250}}?{_WROTE}\s?(?::|-++)\n"
    # "Anna <anna@example.org> wrote:", or only a date and an address.
    rf"|[^\n<.,:!?]{{1,50}}+<[^\s@]++@\S++ {_WROTE}(?::\d\d.{{0,9}})?\s?:\n|\d{{4}}-\d\d-\d\d [^\n<]++<\S+>:\n)"
)
_ADDED = re.compile(
    r"<(?:(?<!\n\n<)|(?=[^<> ]*+>.))\n?(?:https?|mailto|tel):[^<> ]*+>|\[(?:cid:|image: |https?:)[^\[\]\n]*+\]"
)
"""Links' targets and pictures' names, which come from HTML. A link that is a paragraph counts as text."""
_REDIRECT = re.compile(
    r"https://[\w.-]++/[\w/]{0,9}(?:\?u(?:rl)?=(http[^\s&]++)|__(http\S{1,2000}?)__;)[^\s>)]*+"
)
"""A link that a mail server has wrapped in one to its own scanner, as Safe Links and Proofpoint do."""
_HYPHEN = re.compile(r"-(?:(?!\d)|(?<=\w-))")
"""Hyphens, bullets and rules, but no minus sign."""
_IGNORED = " \t\r*_|'\"‘’‚“”„«»–—•·\u00ad\u200b\ufeff"
_PREFIXES = (128, 32)
"""A line is also looked up by this many characters from its start, since a quote may be wrapped anew."""
_QUOTE_LEAST = 40
"""Fewer characters, such as "Merci", may equal a line of an earlier email by chance."""
_INSERTED_LEAST = 300
"""Inside or below another quote, fewer characters may be an answer that repeats an earlier sentence."""
_CONTEXT_LINES, _CONTEXT_MOST = 3, 400
"""A quote of at most this many lines and characters stays visible above an answer."""


class Passage(NamedTuple):
    """Consecutive lines of an email that are all shown or all folded."""

    text: str
    is_folded: bool


class _Section:
    """The lines of an email from one heading to the next. `text` is their comparable form, without breaks."""

    def __init__(self, keys: list[str], start: int, body: int, end: int) -> None:
        self.heading, self.body = range(start, body), [n for n in range(body, end) if keys[n]]
        self.keys = [keys[n] for n in self.body]
        self.text = "".join(self.keys)
        self.offsets = [0, *accumulate(map(len, self.keys))]
        self.breaks = set(self.offsets)


class QuotedHistory:
    """The emails of a ticket so far. Pass each one, the oldest first, to `remember` or to `fold`."""

    def __init__(self, earlier: Iterable[str] = ()) -> None:
        self._texts: set[tuple[str, bool]] = set()
        self._places: dict[str, tuple[_Section, int]] = {}
        for text in earlier:
            self.remember(text)

    def remember(self, text: str) -> None:
        """Add an email that later ones may quote."""
        self._index(_read_sections(text.split("\n")))

    def fold(self, text: str) -> list[Passage]:
        """Add an email, and return its passages in order. At least one of them is shown."""
        lines = text.rstrip().split("\n")
        sections, folded, is_unmarked = _read_sections(lines), {}, False
        for section in sections:
            # Where a quote is marked with ">", the lines without one are the sender's own.
            if section.heading and section.body and not lines[section.body[0]].startswith(">"):
                is_unmarked = True
            quoted = [i for i, n in enumerate(section.body) if is_unmarked or lines[n].startswith(">")]
            known, has_opening = self._find_known(section, quoted, is_marked=not is_unmarked)
            # Above a forwarded email, the heading is news: it says who wrote that one.
            folded |= dict.fromkeys(section.heading, has_opening or 0 < len(known) == len(quoted))
            folded |= {n: i in known for i, n in enumerate(section.body)}
        self._index(sections)
        if all(folded.values()) or not any(folded.values()):
            return [Passage(text.rstrip(), False)]
        return _list_passages(lines, folded, is_unmarked)

    def _index(self, sections: list[_Section]) -> None:
        for section in sections:
            if (identity := (section.text, not section.heading)) not in self._texts:
                self._texts.add(identity)
                for key, at in zip(section.keys[::-1], section.offsets[-2::-1], strict=True):
                    for start in (key, *(section.text[at : at + length] for length in _PREFIXES)):
                        self._places[start] = section, at

    def _find_known(self, section: _Section, quoted: list[int], *, is_marked: bool) -> tuple[set[int], bool]:
        """Those of a section's `quoted` lines that fold, and whether they include an email's opening."""
        keys = [section.keys[i] for i in quoted]
        text, offsets = "".join(keys), [0, *accumulate(map(len, keys))]
        known: list[int] = []
        following: tuple[_Section, int] | None = None  # where the last quote left off
        has_opening, start = False, 0
        while start < len(keys):
            starts = (*(text[offsets[start] : offsets[start] + length] for length in _PREFIXES), keys[start])
            places = (following, *map(self._places.get, starts))
            place = next((one for one in places if _has_line(one, keys[start])), None)
            if place is None:
                start += 1
                continue
            (source, at), end, tried = place, start, start
            shift = at - offsets[start]
            while tried < len(keys) and source.text.startswith(keys[tried], shift + offsets[tried]):
                tried += 1
                if shift + offsets[tried] in source.breaks:  # half a line may say the opposite of the whole
                    end = tried
            length = offsets[end] - offsets[start]
            is_inserted = following is not None and (
                following[1] == len(following[0].text)
                or (end < len(keys) and _has_line(following, keys[end]))
            )
            is_expected = place is following or (start == 0 and (is_marked or at == 0))
            if length >= (1 if is_expected else _INSERTED_LEAST if is_inserted else _QUOTE_LEAST):
                if place is following and known[-1] + 1 < quoted[start]:
                    known.pop()  # the question above an inline answer
                known += quoted[start:end]
                has_opening |= at == 0 and not source.heading and length >= _QUOTE_LEAST
                following = source, at + length
            start = tried
        return set(known), has_opening


def read_new_text(text: str, earlier: Iterable[str]) -> str:
    """What an email adds to the `earlier` emails of its ticket: its text without the folded passages."""
    return join_passages(QuotedHistory(earlier).fold(text), is_folded=False)


def join_passages(passages: Iterable[Passage], *, is_folded: bool) -> str:
    """The text of the folded passages, or that of the shown ones."""
    return "\n\n".join(one.text for one in passages if one.is_folded == is_folded)


def _has_line(place: tuple[_Section, int] | None, key: str) -> bool:
    return place is not None and place[0].text.startswith(key, place[1])


def _read_sections(lines: list[str]) -> list[_Section]:
    text = "\n".join(["", *(line.lstrip("> \t\xa0\ufeff").rstrip() for line in lines), ""])
    compared = _REDIRECT.sub(_unwrap_link, _ADDED.sub(lambda found: "\n" * found[0].count("\n"), text))
    compared = _HYPHEN.sub("", unicodedata.normalize("NFKC", compared))
    for character in _IGNORED:
        compared = compared.replace(character, "")
    keys, sections = compared.split("\n")[1:], []
    start = body = at = 0
    while found := _HEADING.search(text, at):
        end = body + text.count("\n", at, found.start())
        sections.append(_Section(keys, start, body, end))
        start, body, at = end, end + found[0].count("\n") - 1, found.end() - 1
    return [*sections, _Section(keys, start, body, len(lines))]


def _unwrap_link(found: re.Match[str]) -> str:
    link = found[1] or found[2]
    if link.startswith(("http-3A", "https-3A")):  # Proofpoint's own variant of percent-encoding
        link = link.replace("-", "%").replace("_", "/")
    return unquote(link).replace("\n", "") if found[1] else link


def _list_passages(lines: list[str], folded: dict[int, bool], is_unmarked: bool) -> list[Passage]:
    """Group the lines. One without words is missing from `folded`, and goes with the line above it."""
    flags, flag = [], False
    for n, line in enumerate(lines):
        flag = folded.get(n, flag and (is_unmarked or line[:1] == ">" or not line.strip()))
        flags.append(flag)
    groups = [(flag, list(group)) for flag, group in groupby(range(len(lines)), flags.__getitem__)]
    for (flag, group), (_, below) in zip(groups, groups[1:]):
        sizes = [len(lines[n]) for n in group if n in folded]
        is_short = len(sizes) <= _CONTEXT_LINES and sum(sizes) <= _CONTEXT_MOST
        if flag and is_short and lines[below[0]].strip() != "--":  # a signature answers nothing
            flags[group[0] : below[0]] = [False] * len(group)
    texts = (
        ("\n".join(lines[n] for n in group), flag)
        for flag, group in groupby(range(len(lines)), flags.__getitem__)
    )
    return [Passage(text.strip("\r\n").rstrip(), flag) for text, flag in texts if text.strip()]
