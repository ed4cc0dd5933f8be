"""Extends `shared.locales.locale` with the status page's wording of names, states and causes, and with times
that visitors can switch to UTC. The translations are in `translations/*.toml`."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from babel.units import format_unit
from markupsafe import Markup, escape

from garant.choices import LANGUAGES, Language
from garant.time import MINUTE, SECOND, format_instant
from services.status.page.content.model import MaintenanceWindow, Texts
from services.status.page.rendering.plain_text import one_line
from shared.calendar import local_date
from shared.locales import locale
from shared.locales.durations import nowrap

_format_unit = lru_cache(maxsize=1_024)(format_unit)


def read_translations(language: Language) -> dict[str, Any]:
    return locale.read_translations("services.status.page.rendering", "translations", language)


def _time_element(ms: int, local: str, utc: str, id: str = "") -> Markup:
    named = f' id="{escape(id)}"' if id else ""
    spans = f'<span class="tl">{escape(local)}</span><span class="tu">{escape(utc)}\u00a0UTC</span>'
    return Markup(f'<time{named} datetime="{format_instant(ms)}">{spans}</time>')  # noqa: S704 - escaped above


class Locale(locale.Locale):
    """The status page's texts and formats in one language."""

    def __init__(self, language: Language) -> None:
        super().__init__(language, read_translations(language))

    @property
    def formats(self) -> str:
        """A cache key that changes when the vendor's country changes the format of numbers or dates."""
        return f"{self.tag} {self.instant(0, 'UTC')}"

    def state(self, name: str) -> str:
        """Returns the capitalised label of a state, such as "Down". A gap in monitoring and missing reports
        both read "No data". Customers see the difference only in the list of changes."""
        text = self.text("state_silent" if name == "unmeasured" else f"state_{name}")
        return text[0].upper() + text[1:]

    def pick(self, texts: Texts) -> str:
        """Returns the text in this language, or else in any other. Returns "" if there is no text."""
        return texts.get(self.language) or next((text for text in texts.values() if text), "")

    def label(self, texts: Texts, fallback: str = "") -> str:
        """Returns the name in this language as one sanitised line, or `fallback` if the name is empty."""
        return one_line(self.pick(texts)) or fallback

    def maintenance_note(self, work: MaintenanceWindow) -> str:
        """Returns a note on whether downtime in the maintenance counts, or "" if no uptime is promised.
        The note for a maintenance that is partly excluded must be followed by its `counted` times."""
        if work.exclusion == "no promise":
            return ""
        if work.counted:
            return self.text("excluded_partly")
        if not work.excluded:
            return self.text("excluded_no")
        if work.overrunning:
            return self.text("excluded_overrun")
        return self.text("excluded_limited" if work.exclusion == "limited" else "excluded_yes")

    def time(self, ms: int, zone_name: str, id: str = "") -> Markup:
        """An instant as a <time> element with the local time and UTC; the stylesheet shows the chosen one."""
        return _time_element(ms, self.instant(ms, zone_name), self.instant(ms, "UTC"), id)

    def minute(self, ms: int, zone_name: str) -> Markup:
        """Like `time`, but without seconds."""
        return self.time(ms - ms % MINUTE, zone_name)

    def period(self, start: int, end: int, zone_name: str) -> Markup:
        """Formats a time range like `minute`: "28 Nov 2026, 14:05 – 14:12". A repeated date is omitted."""

        def write(zone: str) -> str:
            first, last = (self.instant(ms - ms % MINUTE, zone) for ms in (start, end))
            same_day = f"{self.short_day(local_date(start, zone))},\u00a0"
            return first if first == last else f"{first} – {last.removeprefix(same_day)}"

        return _time_element(start, write(zone_name), write("UTC"))

    def length(self, ms: int) -> str:
        """Formats a duration to the nearest minute ("2 hours 5 minutes"), or in seconds if under a minute."""
        hours, minutes = divmod((ms + MINUTE // 2) // MINUTE, 60)
        units = {"day": hours // 24, "hour": hours % 24, "minute": minutes}
        if ms < MINUTE:
            units = {"second": max(ms // SECOND, 1)}
        words = (_format_unit(n, f"duration-{unit}", locale=self.language) for unit, n in units.items() if n)
        return " ".join(map(nowrap, words))

    def causes(self, causes: Sequence[str]) -> str:
        """Why a component was down, in plain words."""
        return self.listing([self.text(f"cause_{cause}") for cause in causes]) or self.text("cause_none")


LOCALES: dict[Language, Locale] = {language: Locale(language) for language in LANGUAGES}
