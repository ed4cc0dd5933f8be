"""What a language of the status page says beyond `shared.locales.locale`: names, states and causes, and times
that readers may see in UTC. The translations are in `translations/*.toml`."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from babel.units import format_unit
from markupsafe import Markup, escape

from garant.time import MINUTE, SECOND, format_instant
from services.status.pages.plain_text import one_line
from services.status.site.model import MaintenanceWindow, Texts
from shared.calendar import local_date
from shared.locales import locale
from shared.locales.durations import nowrap
from shared.locales.locale import LANGUAGES, Language

_format_unit = lru_cache(maxsize=1_024)(format_unit)


def read_translations(language: Language) -> dict[str, Any]:
    """All translations of a language, by key."""
    return locale.read_translations("services.status.pages", "translations", language)


def _time_element(ms: int, local: str, utc: str, id: str = "") -> Markup:
    named = f' id="{escape(id)}"' if id else ""
    spans = f'<span class="tl">{escape(local)}</span><span class="tu">{escape(utc)}\u00a0UTC</span>'
    return Markup(f'<time{named} datetime="{format_instant(ms)}">{spans}</time>')  # noqa: S704 - escaped above


class Locale(locale.Locale):
    """A language of the status page."""

    def __init__(self, language: Language) -> None:
        super().__init__(language, read_translations(language))

    @property
    def formats(self) -> str:
        """A key for caches. It changes when the vendor's country changes how numbers or dates are written."""
        return f"{self.tag} {self.instant(0, 'UTC')}"

    def state(self, name: str) -> str:
        """A state with a line to itself: "Down". Only the list of changes tells a gap in monitoring from
        missing reports; to a customer both are "No data"."""
        text = self.text("state_silent" if name == "unmeasured" else f"state_{name}")
        return text[0].upper() + text[1:]

    def pick(self, texts: Texts) -> str:
        """The text in this language, or any other; "" where there is none."""
        return texts.get(self.language) or next((text for text in texts.values() if text), "")

    def label(self, texts: Texts, fallback: str = "") -> str:
        """A name in one harmless line, `fallback` where it is empty."""
        return one_line(self.pick(texts)) or fallback

    def maintenance_note(self, work: MaintenanceWindow) -> str:
        """Whether downtime in `work` counts; "" where no uptime is promised."""
        if work.exclusion == "no promise":
            return ""
        if not work.excluded:
            return self.text("excluded_no")
        return self.text("excluded_limited" if work.exclusion == "limited" else "excluded_yes")

    def time(self, ms: int, zone_name: str, id: str = "") -> Markup:
        """An instant as a <time> element with the local time and UTC; the stylesheet shows the chosen one."""
        return _time_element(ms, self.instant(ms, zone_name), self.instant(ms, "UTC"), id)

    def minute(self, ms: int, zone_name: str) -> Markup:
        """Like `time`, but without seconds."""
        return self.time(ms - ms % MINUTE, zone_name)

    def period(self, start: int, end: int, zone_name: str) -> Markup:
        """Like `minute`, for "28 Nov 2026, 14:05 – 14:12". The end has a date only if that is another one."""

        def write(zone: str) -> str:
            first, last = (self.instant(ms - ms % MINUTE, zone) for ms in (start, end))
            same_day = f"{self.short_day(local_date(start, zone))},\u00a0"
            return first if first == last else f"{first} – {last.removeprefix(same_day)}"

        return _time_element(start, write(zone_name), write("UTC"))

    def length(self, ms: int) -> str:
        """A duration in words, to the nearest minute: "2 hours 5 minutes". A shorter one has seconds."""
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
