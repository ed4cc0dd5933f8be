"""The public holidays of a country or canton, from the `holidays` library. Terms get them as dates, so that
a later version of the library changes no deadline."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date
from functools import cache
from typing import NamedTuple

import holidays
from holidays.registry import COUNTRIES

from garant.terms import WEEKDAYS, HolidayHours, Week
from shared.user_input.countries import country_names, read_country
from shared.user_input.dates import read_year_range
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.holiday_lines import Holiday
from shared.user_input.words import nearest, plain_text, word_keys

YEARS_AHEAD = 2
_YEARS_MOST = 20
_CANTON_NAMES = {
    "AG": ("Argovie", "Argovia"),
    "BE": ("Berna",),
    "BL": ("Baselland", "Bâle-Campagne", "Basilea Campagna"),
    "BS": ("Basel", "Bâle", "Bâle-Ville", "Basilea", "Basilea Città"),
    "FR": ("Friburgo",),
    "GE": ("Genf", "Geneva", "Ginevra"),
    "GR": ("Grisons",),
    "LU": ("Lucerne", "Lucerna"),
    "NE": ("Neuenburg",),
    "SG": ("St. Gallen", "Saint-Gall", "San Gallo"),
    "SO": ("Soleure", "Soletta"),
    "TG": ("Thurgovie", "Turgovia"),
    "TI": ("Tessin",),
    "VD": ("Waadt",),
    "VS": ("Vallese",),
    "ZG": ("Zoug", "Zugo"),
    "ZH": ("Zurigo",),
}
"""The cantons' names in other languages and spellings. The `holidays` library knows their local names."""


class Region(NamedTuple):
    """A country, or a canton or state of it."""

    country: str
    subdivision: str | None = None

    @property
    def code(self) -> str:
        """The region's code, such as CH-ZH."""
        return "-".join(filter(None, self))

    def name(self, language: str) -> str:
        """Returns the region's display name, such as "Zürich, Switzerland"."""
        country = country_names(language).get(self.country, self.country)
        return (
            f"{list_subdivisions(self.country)[self.subdivision][0]}, {country}"
            if self.subdivision
            else country
        )


@cache
def list_subdivisions(country: str) -> dict[str, list[str]]:
    """Maps the code of each canton or state to its names. The last name in each list is the code itself."""
    if country not in _countries():
        return {}
    calendar = holidays.country_holidays(country)
    aliases, more = calendar.get_subdivision_aliases(), _CANTON_NAMES if country == "CH" else {}
    return {code: [*aliases.get(code, ()), *more.get(code, ()), code] for code in calendar.subdivisions}


def suggest_regions(language: str, home: str = "CH") -> list[str]:
    """The region names to offer in a picker: the cantons or states of `home` first, then the countries."""
    cantons = sorted(Region(home, code).name(language) for code in list_subdivisions(home))
    return [*cantons, *(name for code, name in country_names(language).items() if code in _countries())]


def read_region(text: str, home: str = "CH") -> Region:
    """Reads a region such as "CH-ZH", "Zürich", "Bayern, Deutschland" or "France". Raises UnreadableValue, or
    AmbiguousValue for a code such as GE, which is both a subdivision of `home` and a country."""
    typed = re.sub(r"(?i)^(?:kanton|canton[e]?)(?: of| de| du| di)? ", "", plain_text(text)[:100])
    found = _find_subdivisions(typed, [home])
    if country := _find_country(typed):
        if found:
            raise AmbiguousValue("region", text, (found[0].code, Region(country).name("en")))
        return Region(country)
    for separator in re.finditer("[-_/, ]+", typed):
        first, second = typed[: separator.start()], typed[separator.end() :]
        for country_name, name in ((first, second), (second, first)):
            if not found and (country := _find_country(country_name)):
                found = _find_subdivisions(name, [country])
    if not found and len(typed) > 3:  # a short code means something in too many countries
        found = _find_subdivisions(typed, _countries())
    if len(found) > 1:
        raise AmbiguousValue("region", text, (found[0].code, found[1].code))
    if not found:
        cantons = (names[0] for names in list_subdivisions(home).values())
        close = nearest(typed, [*cantons, *(country_names("en").get(code, code) for code in _countries())])
        advice = f"did you mean {close}?" if close else "write it like CH-ZH, DE-BY or France"
        raise UnreadableValue("region", text, f"is no country, canton or state with known holidays; {advice}")
    return found[0]


@cache
def _countries() -> list[str]:
    return sorted(entry[1] for entry in COUNTRIES.values())


def _find_country(text: str) -> str | None:
    with suppress(UnreadableValue):
        if (code := read_country(text)) in _countries():
            return code
    return None


def _find_subdivisions(text: str, countries: Iterable[str]) -> list[Region]:
    keys = word_keys(text)
    return [
        Region(country, code)
        for country in countries
        for code, names in list_subdivisions(country).items()
        if any(keys & word_keys(name) for name in names)
    ]


def default_years(effective_on: date, today: date) -> range:
    """Returns the years to list holidays for: from `effective_on` until two years after `today`, or after
    `effective_on` if that is in the future. A longer range than 20 years loses its earliest years."""
    last = max(effective_on, today).year + YEARS_AHEAD
    return range(max(effective_on.year, last + 1 - _YEARS_MOST), last + 1)


def read_years(text: str) -> range:
    """The years in "2027" or "2027-2030". Raises UnreadableValue."""
    return read_year_range(text, _YEARS_MOST)


def list_public_holidays(
    region: Region, years: range, week: Week, language: str = "en"
) -> list[tuple[Holiday, str]]:
    """Returns (holiday, name) pairs in date order, including the days on which holidays are observed. A half
    day keeps the hours of the `week` until noon, or until the holiday begins."""
    found: dict[date, tuple[Holiday, str]] = {}
    names = dict(_list_days(region, years, ("half_day",), language))
    for day, english in _list_days(region, years, ("half_day",), "en"):
        begins = re.search(r"from (\d\d?)pm", english)
        closes = f"{int(begins[1]) % 12 + 12 if begins else 12}:00"
        usual = getattr(week, WEEKDAYS[day.weekday()])
        hours = tuple((start, min(end, closes)) for start, end in usual if start < closes)
        if hours != usual:
            found[day] = (HolidayHours(day, hours) if hours else day, names[day])
    found |= {day: (day, name) for day, name in _list_days(region, years, ("public", "de_facto"), language)}
    return [found[day] for day in sorted(found)]


def _list_days(
    region: Region, years: range, categories: tuple[str, ...], language: str
) -> Iterator[tuple[date, str]]:
    known = holidays.country_holidays(region.country)
    # Without a language the library would take that of the environment.
    spoken = next((one for one in known.supported_languages if one.partition("_")[0] == language), "en_US")
    if wanted := tuple(one for one in categories if one in known.supported_categories):
        yield from holidays.country_holidays(
            region.country, region.subdivision, years, language=spoken, categories=wanted
        ).items()
