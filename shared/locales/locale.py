"""The Locale class: a language's translations and its formats for dates, durations, numbers and money.

Babel supplies the plural rules and the names of months, weekdays and quarters. It is loaded on first use,
since commands import this module. The `*.toml` files in this folder have the other words that all pages
share, and the formats in which we differ from Babel. No-break spaces are U+00A0.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime
from decimal import Decimal
from functools import cache, lru_cache
from importlib.resources import files
from typing import Any, Literal

from markupsafe import Markup

from garant.choices import LANGUAGES, Language, PeriodLength
from garant.money import has_minor_unit
from garant.time import DAY, HOUR, MINUTE, SECOND
from shared.calendar import local_date, zone
from shared.locales.durations import format_duration, nowrap

_HARD_BLANK = "\u00a0"
_ITALIAN_ARTICLE = re.compile(
    r"\b(?:([Ii])l|([Dd]al|[Aa]l|[Dd]el|[Nn]el|[Ss]ul)) (?=(?:1|11|8\d{0,2})(?:[.,]\d+)?\u00a0)"
)
"""Matches an article before a day or percentage that starts with a vowel when spoken: 1, 11, 8, 80, 800."""

_SHARP_S = re.compile(
    r"(?<![{_])(grü|mä|lie|gro|grö|versto|stra|ma(?=ssg)|au(?=sser)|hei|wei(?=ss\b))ss", re.IGNORECASE
)
"""Matches the German word stems whose Swiss "ss" in our texts is written "ß" in other countries."""
_AMERICAN = {"Colour": "Color", "Postcode": "ZIP code", "Town": "City", "ancelled": "anceled"}
_AMERICAN |= {"rganisation": "rganization", "uthorised": "uthorized", "ustomised": "ustomized"}
_BRITISH = re.compile(rf"(?:{'|'.join(_AMERICAN)})(?!\w*}})")
"""Matches the British spellings in our texts, except inside {placeholders}. Some words are listed without
their first letter, so that "ancelled" matches both "Cancelled" and "cancelled"."""

_vendor_country = ""


def format_for_country(country: str) -> None:
    """Makes this process format numbers and dates for a vendor in `country`. The default is Switzerland."""
    global _vendor_country
    _vendor_country = country


def elide_articles(text: str, language: Language) -> str:
    """Elides Italian articles before numbers that were filled into a text: "dal 8" becomes "dall’8"."""
    if language != "it":
        return text
    return _ITALIAN_ARTICLE.sub(lambda found: f"{found[2] or ''}{'L' if found[1] == 'I' else 'l'}’", text)


def read_translations(package: str, folder: str, language: Language) -> dict[str, Any]:
    """All translations in the file for `language` in a folder of `package`, by key."""
    return tomllib.loads(files(package).joinpath(folder, f"{language}.toml").read_text(encoding="utf-8"))


@lru_cache(maxsize=1_024)
def preferred_language(accepted: str) -> Language | None:
    """The supported language that an Accept-Language header ranks highest, or None if it names none."""
    best: Language | None = None
    highest = 0.0
    for choice in accepted[:200].lower().replace(" ", "").split(","):
        tag, _, quality = choice.partition(";q=")
        language = next((one for one in LANGUAGES if one == tag.partition("-")[0]), None)
        with suppress(ValueError):
            if language is not None and float(quality or 1) > highest:
                best, highest = language, float(quality or 1)
    return best


@lru_cache(maxsize=1_024)
def plural_form(n: Decimal | int, language: Language) -> Literal["one", "many"]:
    """The translation key's suffix for the number `n`. French also uses the singular for 0 and 1.5."""
    import babel

    # We write 1.0 as "1", while Babel would choose the plural of "1.0 hours".
    return "one" if babel.Locale(language).plural_form(int(n) if n == int(n) else n) == "one" else "many"


@cache
def _calendar_names(language: Language) -> dict[str, list[str]]:
    import babel

    cldr = babel.Locale(language)
    tables = {
        "months": cldr.months["format"]["wide"],
        "weekdays": cldr.days["format"]["wide"],
        "quarters": cldr.quarters["format"]["abbreviated" if language == "en" else "wide"],
    }
    return {key: [nowrap(names[number]) for number in sorted(names)] for key, names in tables.items()}


class _Translations(dict[str, Any]):
    """Translations by key. Babel supplies "months", "weekdays" and "quarters" when they are first read."""

    def __init__(self, language: Language, own: Mapping[str, Any]) -> None:
        super().__init__({**read_translations("shared", "locales", language), **own})
        self._language = language

    def __missing__(self, key: str) -> list[str]:
        return _calendar_names(self._language)[key]


class Locale:
    """Translates texts and formats values in one language. `translations` are added to the shared ones, and
    an unknown key raises KeyError.

    Numbers and dates follow the vendor's country, unless `is_swiss` and `is_american` fix their format, as is
    needed for issued documents.
    """

    def __init__(
        self,
        language: Language,
        translations: Mapping[str, Any],
        is_swiss: bool | None = None,
        is_american: bool = False,
    ) -> None:
        self.language, self._is_swiss, self._is_fixed_american = language, is_swiss, is_american
        self.translations: dict[str, Any] = _Translations(language, translations)
        self.name: str = self.translations["name"]

    @property
    def is_swiss(self) -> bool:
        return _vendor_country in ("", "CH", "LI") if self._is_swiss is None else self._is_swiss

    @property
    def _is_american(self) -> bool:
        is_american = _vendor_country == "US" if self._is_swiss is None else self._is_fixed_american
        return is_american and self.language == "en"

    @property
    def tag(self) -> str:
        return self.text("tag") if self.is_swiss else self.language

    def spell(self, translation: str) -> str:
        """Adapts a translation's spelling to the vendor's country, such as "Color" in the US."""
        if self._is_american:
            return _BRITISH.sub(lambda found: _AMERICAN[found[0]], translation)
        if self.language != "de" or self.is_swiss:
            return translation
        return _SHARP_S.sub(r"\1ß", translation).replace("MwSt.", "USt.")

    def text(self, key: str, **values: object) -> str:
        """The translation of `key`, with `values` in it."""
        text = self.spell(self.translations[key])
        return elide_articles(text.format(**values), self.language) if values else text

    def markup(self, key: str, **values: object) -> Markup:
        """Like `text`, but returns escaped HTML. Any `values` that are Markup are not escaped."""
        markup = Markup("{}").format(self.text(key)).format(**values)
        return Markup(elide_articles(markup, self.language))  # noqa: S704 - it is escaped already

    def count(self, key: str, n: int) -> str:
        """A number with its noun, such as "3 days", from the translation `key_one` or `key_many`."""
        return self.text(f"{key}_{plural_form(n, self.language)}", n=n).replace(f"{n} ", f"{n}{_HARD_BLANK}")

    def day(self, value: date) -> str:
        """A full date, such as "1er décembre 2026", or "December 1, 2026" in the United States."""
        return self._day(value, "months")

    def short_day(self, value: date) -> str:
        """A date with an abbreviated month, such as "28 nov. 2026"."""
        return self._day(value, "months_short")

    def day_of_year(self, value: date, *, is_short: bool = False) -> str:
        """A date without its year, such as "1er décembre"."""
        return (
            self._day(value, "months_short" if is_short else "months").rpartition(_HARD_BLANK)[0].rstrip(",")
        )

    def clock(self, time: str) -> str:
        """Converts a time such as "14:05" to "2:05 PM" for US English. Other locales keep it unchanged."""
        if not self._is_american:
            return time
        hour = int(time[:2])
        return f"{hour % 12 or 12}{time[2:]}{_HARD_BLANK}{'AM' if hour < 12 else 'PM'}"

    def name_zone(self, zone_name: str) -> str:
        """What people call a time zone: "Central Time" for America/Chicago. A zone without a place, such as
        UTC, keeps its name: Babel would call it an unknown region."""
        from babel.dates import get_timezone_name

        has_place = "/" in zone_name and not zone_name.startswith("Etc/")
        return get_timezone_name(zone(zone_name), locale=self.language) if has_place else zone_name

    def weekday_and_day(self, value: date) -> str:
        """A full date with its weekday, such as "lundi 30 novembre 2026"."""
        weekday = self.translations["weekdays"][value.weekday()]
        return self.text("weekday_day", weekday=weekday, day=self.day(value))

    def month(self, value: date) -> str:
        """A month with its year, such as "novembre 2026"."""
        return f"{self.translations['months'][value.month - 1]}{_HARD_BLANK}{value.year}"

    def quarter(self, value: date) -> str:
        """A quarter with its year, such as "4e trimestre 2026"."""
        return f"{self.translations['quarters'][(value.month - 1) // 3]}{_HARD_BLANK}{value.year}"

    def calendar_period(self, day: date, length: PeriodLength) -> str:
        """The name of the month, quarter or year that contains `day`."""
        if length == "year":
            return str(day.year)
        return self.quarter(day) if length == "quarter" else self.month(day)

    def instant(self, ms: int, zone_name: str) -> str:
        """A local date and time, such as "28 nov. 2026, 14:05:10". Zero seconds are left out. The UTC offset
        is added in the hour that repeats when daylight saving time ends."""
        return _instant(self, ms // 1_000, zone_name, _vendor_country)

    def recent(self, ms: int, now: int, zone_name: str) -> str:
        """A time to the minute, in the shortest form that is clear at `now`: "14:05", "yesterday, 14:05" or
        "28 Nov 2026, 14:05"."""
        day, time, offset = _local_time(ms // 1_000, zone_name)
        distance = (day - local_date(now, zone_name)).days
        clock = f"{self.clock(time[:5])}{offset}"
        if not distance:
            return clock
        near = {-1: "yesterday", 1: "tomorrow"}.get(distance)
        name = self.text(near) if near else self.short_day(day)
        return nowrap(self.text("day_time", day=name, time=clock))

    def distance(self, ms: int, now: int) -> str:
        """How far an instant is from `now`: "in 25 min", "3 days ago"."""
        span = abs(ms - now)
        if span < MINUTE:
            return self.text("now")
        key = "ahead" if ms > now else "ago"
        if span >= 2 * DAY:
            text = self.text(f"{key}_days", n=span // DAY)
        else:
            text = self.text(key, span=self.rough_duration(span))
        return nowrap(text)

    def number(self, value: Decimal | int) -> str:
        """Formats a number without trailing zeros in its decimals, such as "1’000" or "99,5"."""
        whole, _, fraction = f"{Decimal(value):,f}".partition(".")
        decimals = fraction.rstrip("0")
        thousands = self.text("thousands" if self.is_swiss else "thousands_abroad")
        return whole.replace(",", thousands) + (decimals and self.text("decimal_mark") + decimals)

    def decimal(self, value: object) -> str:
        """Formats a number with all its digits: "1’099.950". Swiss formats always use a decimal point."""
        text = str(value).replace(".", "." if self.is_swiss else self.text("decimal_mark"))
        return re.sub(r"^\d{4,}", lambda whole: self.number(int(whole[0])), text)

    def percent(self, value: str | None) -> str:
        """Formats a percentage with all its digits, such as "99.950 %". None gives a dash."""
        return "–" if value is None else nowrap(self.text("percent").format(self.decimal(value)))

    def money(self, amount: str, currency: str) -> str:
        """Formats an API amount such as "1234.50" as "CHF 1’234.50", "1.234,50 EUR" or "$1,234.50". Whole
        amounts in yen have no decimals."""
        whole, _, hundredths = amount.removeprefix("-").partition(".")
        minus = "−" if amount.startswith("-") else ""
        cents = f".{hundredths or '00'}".removesuffix("" if has_minor_unit(currency) else ".00")
        digits = f"{self.number(int(whole))}{self.decimal(cents)}"
        if self._is_american and currency == "USD":
            return f"{minus}${digits}"
        parts = currency, f"{minus}{digits}"
        return _HARD_BLANK.join(parts if self.is_swiss or self.language == "en" else parts[::-1])

    def duration(self, ms: int) -> str:
        """Formats a duration in its three largest units, rounded down to the second but at least "1 s". A
        zero or negative duration gives a dash."""
        if ms <= 0:
            return "–"
        days, rest = divmod(max(ms - ms % SECOND, SECOND), DAY)
        if days and rest >= HOUR and rest % HOUR >= MINUTE:
            rest -= rest % MINUTE  # seconds would be the fourth unit
        parts = [self.count("days", days) if days else "", format_duration(rest) if rest else ""]
        return nowrap(" ".join(filter(None, parts)))

    def rough_duration(self, ms: int) -> str:
        """An approximate duration, such as "25 min", "1 h 10 min", "14 h" or "3 days"."""
        if ms >= 2 * DAY:
            return self.count("days", ms // DAY)
        if ms >= DAY:
            return f"{ms // HOUR}{_HARD_BLANK}h"
        step = HOUR if ms >= 2 * HOUR else MINUTE
        return self.duration(max(ms - ms % step, MINUTE))

    def listing(self, parts: Sequence[str]) -> str:
        """Joins the parts as in "a, b and c"."""
        if len(parts) < 2:
            return "".join(parts)
        return f"{', '.join(parts[:-1])} {self.text('listing_and')} {parts[-1]}"

    def _day(self, value: date, month_names: str) -> str:
        number = self.text("first") if value.day == 1 else str(value.day)
        month = self.translations[month_names][value.month - 1]
        if self._is_american:
            return nowrap(f"{month} {number}, {value.year}")
        return nowrap(self.text("day", day=number, month=month, year=value.year))


@lru_cache(maxsize=16_384)
def _instant(locale: Locale, second: int, zone_name: str, _country: str) -> str:
    """Caches `Locale.instant`. `_country` is in the cache key because it can change at run time."""
    day, time, offset = _local_time(second, zone_name)
    return nowrap(f"{locale.short_day(day)}, {locale.clock(time.removesuffix(':00'))}{offset}")


def format_offset(local: datetime) -> str:
    """How far a local time is from UTC: "UTC+2", "UTC-3:30"."""
    written = f"{local:%z}"
    return f"UTC{written[0]}{int(written[1:3])}:{written[3:5]}".removesuffix(":00")


def _local_time(second: int, zone_name: str) -> tuple[date, str, str]:
    """The local date, the time, and a UTC offset label that is empty unless the hour repeats in autumn."""
    local = datetime.fromtimestamp(second, tz=UTC).astimezone(zone(zone_name))
    offset = ""
    if local.replace(fold=0).utcoffset() != local.replace(fold=1).utcoffset():
        offset = f"{_HARD_BLANK}({format_offset(local)})"
    return local.date(), f"{local:%H:%M:%S}", offset
