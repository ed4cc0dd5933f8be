"""The language, time zone and display names with which events and verdicts are worded for staff."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import NamedTuple

from garant.choices import Language
from garant.money import format_amount
from shared.figures.late_wording import late_locale
from shared.locales.locale import Locale, read_translations


@cache
def staff_locale(language: Language) -> Locale:
    """The texts of `late_locale`, and those about events and verdicts, which only staff read."""
    own = read_translations("shared.figures", "staff_translations", language)
    return Locale(language, {**late_locale(language).translations, **own})


class Names(NamedTuple):
    """The reader's language and time zone, and the names to show instead of ids. `severities` has the
    vendor's own names."""

    language: Language
    zone: str
    target: Callable[[str], str] = str
    person: Callable[[str], str] = str
    severities: Mapping[str, str] = {}

    @property
    def locale(self) -> Locale:
        return staff_locale(self.language)

    def time(self, ms: int) -> str:
        return self.locale.instant(ms, self.zone)

    def money(self, hundredths: int, currency: str) -> str:
        return self.locale.money(format_amount(hundredths), currency).strip()

    def severity(self, severity: str) -> str:
        return self.severities.get(severity) or self.locale.text(f"severity_{severity}")
