"""The severity that a customer gives a ticket: `[down]` in front of the subject, or an email to
support+down@."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Iterable, Mapping
from typing import get_args

from garant.choices import LANGUAGES
from garant.events import Severity
from services.support.mail.reading.threads import SUBJECT_LENGTH, strip_subject
from services.support.mail.writing.translations import severity_keywords, severity_names

SEVERITIES: tuple[Severity, ...] = get_args(Severity)

_BRACKETED = re.compile(r"\s*\[([^\[\]]{1,60})\]")
_BETWEEN_PARTS = re.compile(r"[–—:/,()\[\]]| - ")


def _plain(text: str) -> str:
    """Remove accents, case and repeated spaces, so that "MODERE" matches "modéré"."""
    bare = unicodedata.normalize("NFKD", text.casefold())
    return " ".join("".join(one for one in bare if not unicodedata.combining(one)).split())


_WORDS: dict[str, Severity] = {
    _plain(word): severity
    for severity in SEVERITIES
    for language in LANGUAGES
    for word in (severity, severity_keywords(language)[severity], severity_names(language)[severity])
}


def parse_severity(
    subject: str, recipients: Iterable[str], our_address: str, own_names: Collection[Mapping[str, str]] = ()
) -> Severity | None:
    """Return the severity that an email names, or None. The first severity in brackets at the start of the
    subject wins. Otherwise a recipient like support+down@ decides. `own_names` are the vendor's names for the
    severities in each language; both "P1" and "Critical" match "P1 – Critical". A word that names two
    severities means the more urgent one."""
    own = ((its[one], one) for one in SEVERITIES for its in own_names if one in its)
    parts = ((_plain(part), one) for name, one in own for part in (name, *_BETWEEN_PARTS.split(name)))
    named = [*_WORDS.items(), *(pair for pair in parts if pair[0])]
    words = dict(sorted(named, key=lambda pair: -SEVERITIES.index(pair[1])))
    text, at = strip_subject(subject), 0
    while found := _BRACKETED.match(text, at):
        if (severity := words.get(_plain(found[1]))) is not None:
            return severity
        at = found.end()
    details = [_plain(plus_detail(one, our_address) or "") for one in recipients]
    return next((_WORDS[detail] for detail in details if detail in _WORDS), None)


def parse_new_severity(
    subject: str,
    earlier_subjects: Iterable[str],
    recipients: Iterable[str],
    our_address: str,
    own_names: Collection[Mapping[str, str]] = (),
) -> Severity | None:
    """Like `parse_severity`, but a tag that a reply has kept from one of the `earlier_subjects` names
    nothing: "Re: [down] Export" after "[down] Export"."""
    text = strip_subject(subject).casefold()
    for one in sorted(earlier_subjects, key=len, reverse=True):
        if parse_severity(one, (), our_address, own_names):
            text = text.replace(strip_subject(one)[:SUBJECT_LENGTH].rstrip().casefold(), " ")
    return parse_severity(text, recipients, our_address, own_names)


def plus_detail(address: str, our_address: str) -> str | None:
    """The part after the + in `address`: "" if it has no +, and None if the address is not ours."""
    local, _, domain = address.lower().rpartition("@")
    name, _, detail = local.partition("+")
    return detail if f"{name}@{domain}" == our_address.lower() else None
