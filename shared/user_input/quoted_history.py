"""Find the passages of an email that only quote earlier emails of its ticket, in linear time.

A line is folded if it stands in a quote and an earlier email has the same text. A quote is marked with ">",
or follows a heading: a line such as "On Monday Anna wrote:", or a block of header fields. Texts are compared
without what mail programs change in them: spaces, line breaks, emphasis, quotation marks and links' targets.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import accumulate, groupby, pairwise
from typing import NamedTuple
from urllib.parse import unquote

_SUBJECT = "Subject|Objet|Sujet|Betreff|Oggetto"
_OTHER = (
    "Sent|Date|To|C[cC]|Reply-To|Importance|Envoyé|À|Pour|Copie à|Répondre à"
    "|Gesendet|Datum|An|Kopie|Antwort an|Priorität|Inviato|Data|A|Rispondi a|Risposta|Priorità"
)
_VALUE = r"[ \xa0]?:.*+\n"
_FIELD = rf"\*?(?:{_SUBJECT}|{_OTHER}){_VALUE}"
_ON = r"(?:On|Le|Am|Il|In data) "
_WROTE = r"(?:wrote|(?<!['’])a\sécrit|ha\sscritto|schrieb[^:\n]{0,150}+)"
_HEADING = re.compile(
    r"\n(?:(?:[-_]{8,}+|-{2,}+(?=[^-\n]*(?i:messag|nachricht|mail))[^-\n]{1,40}+-{2,}+)\n{1,3})?(?:"
    # Header fields in any order. One of them is the subject, and a long list of addresses may be wrapped.
    rf"(?=\*?\w[\w -]{{0,10}}\xa0?:)(?=(?:.*+\n){{0,12}}?\*?(?:{_SUBJECT}){_VALUE})(?:{_FIELD}){{0,3}}"
    # Either all fields have a blank line between them, or the first blank line ends them.
    rf"\*?(?:From|De|Von|Da|Mittente){_VALUE}"
    rf"(?:(?:\n{_FIELD}){{1,6}}|(?:(?:(?=[^:\n]*[@<>;]).++\n){{0,3}}?{_FIELD}){{1,6}})"
    # "On 3 May 2027, Anna wrote:", on up to three lines. Its date tells it from a sentence of the sender's.
    rf"|(?:-++ ?)?{_ON}(?=\w+ \w+ wrote|(?=(?:[^\s\d]++\s){{0,3}}\d)[^:]{{0,100}}?(?:\d:\d\d|\d{{4}}|@))"
    rf"(?:(?=.*(?:[,<@]|schrieb)).{{1,150}}+(?<![.!?])\n(?!{_ON})(?:.{{1,80}}+\n(?!{_ON}))??)??.{{0,250}}?{_WROTE}\s?(?::|-++)\n"
    # "Anna <anna@example.org> wrote:", or only a date and an address.
    rf"|(?:[^\n<.,:!?]{{1,50}}+<\S++ {_WROTE}(?::\d\d.{{0,9}})?\s?|\d{{4}}-\d\d-\d\d [^\n<]++<\S+>):\n)"
)
_SUBJECT_FIELD = re.compile(rf"^\*?(?:{_SUBJECT})[ \xa0]?:(.*)", re.MULTILINE)
_TARGET = r"<(?:(?<!\n\n<)|(?=[^<> ]*+>.))\n?(?:https?|mailto|tel):[^<> ]*+>"
_ADDED = re.compile(rf"{_TARGET}|\[(?:cid:|image: |https?:)[^\[\]\n]*+\]")
"""Matches link targets and image names that come from HTML. A link alone in a paragraph counts as text."""
_EMBEDDED = re.compile(r"\[cid:([^\s@\[\]]++)@[^\s\[\]]++\]")
"""Outlook's placeholder for a picture. Only the file's name in it means something to a reader."""
_SCANNED = re.compile(r"https://[\w.-]+/(?:v\d/)?(?:\w*\?u(?:rl)?=(http[^\s&]+)|__((?:(?!__;)\S)+))[^\s>)]*")
"""Matches a link that a mail server has redirected through its scanner, as Safe Links and Proofpoint do."""
_HYPHEN = re.compile(r"-(?:(?!\d)|(?<=\w-))")
"""Matches a "-" that is a hyphen, a bullet or part of a horizontal line, but not a minus sign."""
_IGNORED = " \t\r*_|'\"‘’‚“”„«»–—•·\xa0\xad\u2009\u200b\u202f\ufeff"
_QUOTE_LEAST = 40
"""The fewest characters that count as a quote, unless the text begins or continues a quote as expected.
Shorter text, such as "Merci", may equal a line of an earlier email by chance."""
_INSERTED_LEAST = 300
"""The fewest characters that count as a further quote inside or below a quote. The limit is high, because an
answer written there may repeat an earlier sentence."""
_WHOLE_LEAST = 20
"""The fewest characters that count as a quote of a whole email, unless that email is the latest."""
_WITH_BANNER_MOST = 1_000
"""The most characters of a mail server's banner and a short email together."""


class Passage(NamedTuple):
    """Consecutive lines of an email that are all shown or all folded."""

    text: str
    is_folded: bool


class _Section:
    """A part of an email that begins at a quote's heading, or at the top, and ends at the next heading.
    `heading` and `body` hold line numbers. `keys` are the body's lines, normalised for comparison, and `text`
    is their concatenation. `offsets` lists the line boundaries in `text`, and `breaks` has them as a set.
    `subject` is the heading's normalised subject, or empty if it has none."""

    def __init__(self, keys: list[str], start: int, body: int, end: int) -> None:
        found = _SUBJECT_FIELD.search("\n".join(keys[start:body]))
        self.subject = found[1].rpartition(":")[2] if found else ""  # without "Re:" and the like
        self.heading, self.body = range(start, body), [n for n in range(body, end) if keys[n]]
        self.keys = [keys[n] for n in self.body]
        self.text, self.offsets = "".join(self.keys), [0, *accumulate(map(len, self.keys))]
        self.breaks = set(self.offsets)


class QuotedHistory:
    """Remembers a ticket's emails, so that quotes of them can be folded (collapsed) in later emails. Pass
    every email, oldest first, to `remember` or `fold`. `letterhead` is the first line of our HTML emails.
    That line is ignored in quotes, because the plain text version of our emails lacks it."""

    def __init__(self, earlier: Iterable[str] = (), letterhead: str = "") -> None:
        self._letterhead = _read_keys(f"\n{letterhead}\n")[0]
        self._texts: set[tuple[str, bool]] = set()
        self._places: dict[str, tuple[_Section, int]] = {}
        self._subjects: dict[str, set[str]] = {}
        self._own_starts: set[str] = set()
        self._latest = _Section([], 0, 0, 0)
        for text in earlier:
            self.remember(text)

    def remember(self, text: str) -> None:
        """Add an email that later ones may quote."""
        self._index(read_sections(text.split("\n"), self._letterhead))

    def fold(self, text: str) -> list[Passage]:
        """Remember an email, and split it into shown and folded passages. Never folds the whole email."""
        text = _EMBEDDED.sub(r"[image: \1]", text)
        lines = text.rstrip().split("\n")
        sections, is_unmarked = read_sections(lines, self._letterhead), False
        folded: dict[int, bool] = {}
        for section in sections:
            # Where a quote is marked with ">", the lines without one are the sender's own.
            if section.heading and section.body and not lines[section.body[0]].startswith(">"):
                is_unmarked = True
            quoted = [i for i, n in enumerate(section.body) if is_unmarked or lines[n].startswith(">")]
            known, has_opening = self._find_known(section, quoted, is_marked=not is_unmarked)
            known.update(self._find_below_banner(section, quoted, sections[0].text))
            # The heading above a forwarded email stays visible, because it says who wrote that email.
            is_repeated = has_opening or 0 < len(known) == len(quoted)
            # So does a new subject above a known text, as when an alert about another server is forwarded.
            is_same = not section.subject or self._subjects.get(section.text, {""}) & {"", section.subject}
            folded |= dict.fromkeys(section.heading, is_repeated and bool(is_same))
            # The question above an answer between two marked lines stays visible.
            known -= {i for i, following in pairwise(quoted) if following > i + 1 and following in known}
            folded |= {n: i in known for i, n in enumerate(section.body)}
        self._index(sections)
        if all(folded.values()) or not any(folded.values()):
            return [Passage(text.rstrip(), False)]
        return _list_passages(lines, folded, is_unmarked)

    def _index(self, sections: list[_Section]) -> None:
        self._latest = sections[0]
        for section in sections:
            self._subjects.setdefault(section.text, set()).add(section.subject)
            if (identity := (section.text, not section.heading)) not in self._texts:
                self._texts.add(identity)
                for key, at in zip(section.keys[::-1], section.offsets[-2::-1], strict=True):
                    for start in _list_starts(section.text, at, key):
                        self._places[start] = section, at
                        if not section.heading:
                            self._own_starts.add(start)

    def _find_below_banner(self, section: _Section, quoted: list[int], top: str) -> list[int]:
        """Return the `quoted` lines of an email that is too short for `_find_known`, if a banner stands above
        it here or stood above it when it came. That email must be all the rest of the quote. A banner is text
        that no earlier sender wrote, or that also begins `top`, the text of the quoting email."""
        keys, latest, at = [section.keys[i] for i in quoted], self._latest, 0
        if len(text := "".join(keys)) > _WITH_BANNER_MOST or not section.heading:
            return []
        if latest.text.endswith(text) and len(latest.text) - len(text) in latest.breaks:
            return quoted
        for n, key in enumerate(keys):
            rest = text[at:]
            if rest == latest.text or (len(rest) >= _WHOLE_LEAST and (rest, True) in self._texts):
                return quoted[n:]
            if not top.startswith(key, at) and not self._own_starts.isdisjoint(_list_starts(text, at, key)):
                break  # this may be a quoted question, and the rest its answer
            at += len(key)
        return []

    def _find_known(self, section: _Section, quoted: list[int], *, is_marked: bool) -> tuple[set[int], bool]:
        """Return the `quoted` lines that repeat earlier emails, and whether they include an email's start."""
        keys = [section.keys[i] for i in quoted]
        text, offsets = "".join(keys), [0, *accumulate(map(len, keys))]
        known: list[int] = []
        following: tuple[_Section, int] | None = None  # where the last quote left off
        has_opening, start = False, 0
        while start < len(keys):
            places = (following, *map(self._places.get, _list_starts(text, offsets[start], keys[start])))
            if not (place := next((one for one in places if _has_line(one, keys[start])), None)):
                start += 1
                continue
            (source, at), end, tried = place, start, start
            shift = at - offsets[start]
            while tried < len(keys) and source.text.startswith(keys[tried], shift + offsets[tried]):
                tried += 1
                if shift + offsets[tried] in source.breaks:  # half a line may say the opposite of the whole
                    end = tried
            length = offsets[end] - offsets[start]
            is_below = following is not None and following[1] == len(following[0].text)
            is_inserted = is_below or (end < len(keys) and _has_line(following, keys[end]))
            is_expected = place is following or (start == 0 and (is_marked or at == 0))
            if length >= (1 if is_expected else _INSERTED_LEAST if is_inserted else _QUOTE_LEAST):
                if place is following and known[-1] + 1 < quoted[start]:
                    known.pop()  # the question above an inline answer
                known += quoted[start:end]
                if at == 0 and length >= _QUOTE_LEAST:  # below a heading, a banner may come first
                    has_opening |= not source.heading or length == len(source.text)
                following = source, at + length
            start = tried
        return set(known), has_opening


def read_new_text(text: str, earlier: Iterable[str], letterhead: str = "") -> str:
    """Return an email's text without the passages that only quote the `earlier` emails of its ticket."""
    return join_passages(QuotedHistory(earlier, letterhead).fold(text), is_folded=False)


def read_own_words(text: str) -> str:
    """Return an email's text without any quote, whether or not the quoted email is known."""
    lines, own = text.split("\n"), list[str]()
    for section in read_sections(lines, ""):
        if not section.body:
            continue
        if section.heading and not lines[section.body[0]].startswith(">"):
            break  # nothing shows where an unmarked quote ends
        own += ["", *(one for one in lines[section.body[0] : section.body[-1] + 1] if one[:1] != ">")]
    return re.sub(r"\n{3,}", "\n\n", "\n".join(own)).strip()


def join_passages(passages: Iterable[Passage], *, is_folded: bool) -> str:
    return "\n\n".join(one.text for one in passages if one.is_folded == is_folded)


def _list_starts(text: str, at: int, key: str) -> tuple[str, str, str]:
    """Return the keys under which a line is indexed to find quotes of it: the next 128 and 32 characters of
    `text`, which survive rewrapping, and the line itself."""
    return text[at : at + 128], text[at : at + 32], key


def _has_line(place: tuple[_Section, int] | None, key: str) -> bool:
    return place is not None and place[0].text.startswith(key, place[1])


def _read_keys(text: str) -> list[str]:
    """Return the lines of `text`, normalised for comparison. `text` must begin with a line break."""
    compared = _SCANNED.sub(_unwrap_link, _ADDED.sub(lambda found: "\n" * found[0].count("\n"), text))
    compared = _HYPHEN.sub("", compared.replace("…", "..."))
    for character in _IGNORED:
        compared = compared.replace(character, "")
    return compared.split("\n")[1:]


def read_sections(lines: list[str], letterhead: str) -> list[_Section]:
    text = "\n".join(["", *(line.lstrip("> \t\xa0\ufeff").rstrip() for line in lines), ""])
    keys, sections = [key if key != letterhead else "" for key in _read_keys(text)], []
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
    """Group an email's lines into passages. `folded` says by line number whether a line is folded. Lines
    without text are missing from `folded`, and go with the line above."""
    flags, flag = [], False
    for n, line in enumerate(lines):
        flag = folded.get(n, flag and (is_unmarked or line[:1] == ">" or not line.strip()))
        flags.append(flag)
    for n in reversed(range(len(lines) - 1)):  # an empty quoted line above a fold belongs to that fold
        flags[n] |= flags[n + 1] and lines[n].strip() == ">"
    groups = [list(group) for _, group in groupby(range(len(lines)), flags.__getitem__)]
    for group, below in pairwise(groups):
        sizes = [len(lines[n]) for n in group if n in folded]
        # A short quote is the context of the answer below it. A signature answers nothing.
        if len(sizes) <= 3 and sum(sizes) <= 400 and lines[below[0]].strip() != "--":
            flags[group[0] : below[0]] = [False] * len(group)
    merged = groupby(range(len(lines)), flags.__getitem__)
    texts = (("\n".join(lines[n] for n in group), flag) for flag, group in merged)
    return [Passage(text.strip("\r\n").rstrip(), flag) for text, flag in texts if text.strip()]
