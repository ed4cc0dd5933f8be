"""How emails write severities, percentages and instants in each language.

The words are in `mail/templates/*.toml` and `shared/terms/wording/`. Dates and lists are formatted as on web
pages, see `shared/locales/locale.py`. A non-breaking space is U+00A0, which becomes an ordinary space in the
plain text of an email.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from decimal import Decimal
from functools import cache

from garant.choices import Language
from shared.calendar import zone
from shared.locales.locale import Locale, read_translations
from shared.terms.wording.locale import terms_locale


@cache
def email_locale(language: Language) -> Locale:
    """The locale for `language`, including the translations that only emails use."""
    return Locale(language, read_translations("services.support", "mail/templates", language))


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


def format_percent(value: Decimal | int, language: Language) -> str:
    """A percentage: "99,5 %"."""
    return terms_locale(language).share(value)
