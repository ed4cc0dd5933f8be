"""How emails write severities, support hours, amounts and instants in each language.

The words are in `email/templates/*.toml` and `shared/terms/wording/`. Dates and lists are formatted as on web
pages, see `shared/locales/locale.py`. A non-breaking space is U+00A0, which becomes an ordinary space in the
plain text of an email.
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
    """The locale for `language`, including the translations that only emails use."""
    return Locale(language, read_translations("services.support", "email/templates", language))


def severity_names(language: Language) -> dict[str, str]:
    """The name of each severity in emails, which is the same as on the published SLA page."""
    return terms_locale(language).severity_names


def severity_keywords(language: Language, own_names: Mapping[str, str] | None = None) -> dict[str, str]:
    """The keyword for each severity, which customers put in brackets in a subject to set that severity."""
    keywords: dict[str, str] = email_locale(language).translations["severity_keywords"]
    usable = {one: name for one, name in (own_names or {}).items() if "[" not in name and "]" not in name}
    return keywords | usable


def format_instant(ms: int, zone_name: str, language: Language) -> str:
    """An instant (ms) in local time, to the minute: "lundi 30 novembre 2026 à 14:05"."""
    locale, time = email_locale(language), datetime.fromtimestamp(ms // 1_000, zone(zone_name))
    return locale.text("at", day=locale.weekday_and_day(time.date()), time=locale.clock(f"{time:%H:%M}"))


def format_number(value: Decimal | int, language: Language) -> str:
    """Format a number without trailing zeros: "1’000", "99,5"."""
    return email_locale(language).number(value)


def format_percent(value: Decimal | int, language: Language) -> str:
    """A percentage: "99,5 %"."""
    return terms_locale(language).share(value)


def format_money(value: Decimal, language: Language) -> str:
    """Swiss francs: "CHF 1’000"."""
    return f"CHF{_HARD_BLANK}{format_number(value, language)}"


def format_allowance(value: Allowance, language: Language) -> str:
    """Format a time that the terms allow, such as a response time: "4 h", "2 jours ouvrés"."""
    if value.endswith("bd"):
        return terms_locale(language).allowance(value)
    return format_minutes_nowrap(int(value[:-1]) * (60 if value.endswith("h") else 1))


def format_support_hours(week: Week, language: Language) -> str:
    """Format support hours, grouping days with the same hours: "du lundi au vendredi, 08:00–17:00"."""
    parts = [f"{days}, {hours}" for days, hours in terms_locale(language).week(week)]
    return "; ".join(parts) or email_locale(language).text("none")
