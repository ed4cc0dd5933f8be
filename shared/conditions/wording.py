"""Describes operational problems in the same words for screens, emails, chats and commands."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from garant.client import quote_path
from garant.client.conditions import ConditionCase, ConditionKind
from garant.time import SECOND
from shared.locales.locale import Locale, elide_articles

_PLACEHOLDERS: Mapping[str, Callable[[ConditionCase, Locale, str], str]] = {
    "subject": lambda case, _locale, _zone: case.subject,
    "n": lambda case, locale, _zone: locale.number(int(case.value)),
    "year": lambda case, _locale, _zone: str(int(case.value)),
    "percent": lambda case, locale, _zone: locale.percent(str(round(case.value * 100))),
    "time": lambda case, locale, _zone: locale.rough_duration(int(case.value * SECOND)),
    "at": lambda case, locale, zone: locale.instant(int(case.value // 60) * 60 * SECOND, zone),
}


def word_case(kind: ConditionKind, case: ConditionCase, locale: Locale, zone: str) -> str:
    """The sentence that says what is wrong, without a full stop. Times are in `zone`."""

    def fill(match: re.Match[str]) -> str:
        return _PLACEHOLDERS[match[1]](case, locale, zone) if match[1] in _PLACEHOLDERS else match[0]

    return elide_articles(re.sub(r"\{(\w+)\}", fill, _translate(kind.sentence, locale)), locale.language)


def link_case(kind: ConditionKind, case: ConditionCase) -> str:
    """The path of the console's page about one occurrence (`case`) of an operational problem."""
    return kind.page.replace("{subject}", quote_path(case.subject))


def word_advice(kind: ConditionKind, locale: Locale) -> str:
    """The translated advice on how to fix a condition. Commands and settings are enclosed in backticks."""
    return _translate(kind.advice, locale)


def _translate(texts: Mapping[str, str], locale: Locale) -> str:
    return locale.spell(texts.get(locale.language) or texts.get("en", ""))
