"""How emails write severities, support hours, amounts and instants in each language.

The words are in `email/templates/*.toml` and `shared/terms/wording/`. Dates and lists are as on pages, see
`shared/locales/locale.py`. A blank at which a line must not break is U+00A0; the plain text of an email has
an ordinary blank there.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from decimal import Decimal
from functools import cache

from garant.terms import Allowance, Week
from shared.calendar import zone
from shared.locales.durations import format_minutes_nowrap
from shared.locales.locale import Language, Locale, read_translations
from shared.terms.wording.locale import terms_locale

_HARD_BLANK = "\u00a0"


@cache
def email_locale(language: Language) -> Locale:
    """The language, with the words that only emails have."""
    return Locale(language, read_translations("services.support", "email/templates", language))


def severity_names(language: Language) -> dict[str, str]:
    """What each severity is called in emails: as on the published page."""
    return terms_locale(language).severity_names


def severity_keywords(language: Language, own_names: Mapping[str, str] | None = None) -> dict[str, str]:
    """What customers write in the subject to set each severity."""
    keywords: dict[str, str] = email_locale(language).translations["severity_keywords"]
    usable = {one: name for one, name in (own_names or {}).items() if "[" not in name and "]" not in name}
    return keywords | usable


def format_instant(ms: int, zone_name: str, language: Language) -> str:
    """An instant (ms) in local time, to the minute: "lundi 30 novembre 2026 à 14:05"."""
    locale, time = email_locale(language), datetime.fromtimestamp(ms // 1_000, zone(zone_name))
    return locale.text("at", day=locale.weekday_and_day(time.date()), time=locale.clock(f"{time:%H:%M}"))


def format_number(value: Decimal | int, language: Language) -> str:
    """A number without zeros at its end: "1’000", "99,5"."""
    return email_locale(language).number(value)


def format_percent(value: Decimal | int, language: Language) -> str:
    """A percentage: "99,5 %"."""
    return terms_locale(language).share(value)


def format_money(value: Decimal, language: Language) -> str:
    """Swiss francs: "CHF 1’000"."""
    return f"CHF{_HARD_BLANK}{format_number(value, language)}"


def format_allowance(value: Allowance, language: Language) -> str:
    """An allowance of the terms: "4 h", "2 jours ouvrés"."""
    if value.endswith("bd"):
        return terms_locale(language).allowance(value)
    return format_minutes_nowrap(int(value[:-1]) * (60 if value.endswith("h") else 1))


def format_support_hours(week: Week, language: Language) -> str:
    """Support hours: "du lundi au vendredi, 08:00–17:00"; days with the same hours together."""
    parts = [f"{days}, {hours}" for days, hours in terms_locale(language).week(week)]
    return "; ".join(parts) or email_locale(language).text("none")
