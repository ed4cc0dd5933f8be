"""Late facts in words, the same in commands, console, portal and statements."""

from __future__ import annotations

from datetime import date
from functools import cache
from typing import NamedTuple

from shared.calendar import local_date
from shared.contracts.status.late_facts import LateFact
from shared.locales.durations import format_duration, nowrap
from shared.locales.locale import Language, Locale, read_translations
from shared.money import format_amount


class WordedFact(NamedTuple):
    """What was recorded, which month or ticket it is about, and what it did."""

    what: str
    about: str
    effect: str


@cache
def late_locale(language: Language) -> Locale:
    """Also has the title and the explanation of a list of late facts."""
    return Locale(language, read_translations("shared.figures", "translations", language))


def word_late_fact(fact: LateFact, language: Language, zone: str) -> WordedFact:
    """The fact in a language, without what only staff may see."""
    locale, effects = late_locale(language), []
    if fact.down_before_ms != fact.down_after_ms:
        old, new = (nowrap(format_duration(ms)) for ms in (fact.down_before_ms, fact.down_after_ms))
        key = "downtime" if fact.down_before_ms else "new_downtime"
        effects.append(locale.text(key if fact.down_after_ms else "no_downtime", old=old, new=new))
    if fact.missed_before != fact.missed_after:
        promise = "response" if fact.ticket else "uptime"
        effects.append(locale.text(f"{promise}_{'missed' if fact.missed_after else 'not_missed'}"))
    if fact.resolution_missed_before != fact.resolution_missed_after:
        effects.append(
            locale.text(f"resolution_{'missed' if fact.resolution_missed_after else 'not_missed'}")
        )
    if fact.credits:
        old, new = (
            locale.money(format_amount(one), fact.currency) for one in (fact.credit_before, fact.credit_after)
        )
        effects.append(locale.text("credit" if old != new else "credit_replaced", old=old, new=new))
    month = locale.month(date.fromisoformat(f"{fact.month}-01"))
    day = locale.short_day(local_date(fact.stated_at, zone))
    return WordedFact(
        locale.text(f"kind_{fact.kind}", day=day, time=locale.instant(fact.stated_at, zone)),
        locale.text("ticket", ticket=fact.ticket) if fact.ticket else month,
        " ".join(effects),
    )
