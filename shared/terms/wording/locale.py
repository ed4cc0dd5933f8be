"""How each language writes the figures of the terms. The words are in `translations/*.toml`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from copy import copy
from decimal import Decimal
from functools import cache
from itertools import groupby

from garant.choices import Language
from garant.terms import NEXT_BUSINESS_DAY, WEEKDAYS, AnyAllowance, Interval, Severities, Week
from shared.locales.durations import nowrap
from shared.locales.locale import Locale, plural_form, read_translations
from shared.terms.wording.sections import Paragraph, Table

_CHOSEN = {
    *("target", "zone", "minimum", "step", "maintenance", "excluded_as_up", "limit", "termination"),
    *("uptime_credit", "outage_credit", "response_credit", "credit_minimum", "at_end_forfeited"),
    *("worst_component", "claim_any_time", "clock_always", "clock_mixed"),
    *("quota", "quota_warnings", "binding", "nothing"),
}
"""The keys (or key_variant) of the paragraphs that only repeat the vendor's choices, as all tables do. The
preview marks all other paragraphs as added by Garant, so the vendor cannot overlook new wording."""


class TermsLocale(Locale):
    _own_names: Mapping[str, str] = {}

    def __init__(self, language: Language) -> None:
        super().__init__(language, read_translations("shared.terms.wording", "translations", language))

    @property
    def severity_names(self) -> dict[str, str]:
        usual = self.translations["severity_names"]
        return {severity: self._own_names.get(severity) or self.spell(usual[severity]) for severity in usual}

    def with_severities(self, severities: Severities, default: Language) -> TermsLocale:
        """Returns a copy that uses the vendor's severity names, falling back to the `default` language."""
        locale = copy(self)
        locale._own_names = severities.pick("name", self.language, default)
        return locale

    def paragraph(self, key: str, variant: str = "", **values: object) -> Paragraph:
        """Returns the paragraph about `key`, whose text is the translation of `key` or `key_variant`."""
        name = f"{key}_{variant}" if variant else key
        return Paragraph(key, self.text(name, **values), is_added=_CHOSEN.isdisjoint((key, name)))

    def share(self, percent: Decimal | int) -> str:
        """Formats a percentage, such as "99,5 %"."""
        return nowrap(self.text("percent").format(self.number(percent)))

    def quantity(self, unit: str, n: Decimal | int) -> str:
        """Formats a number with its unit in the singular or plural: "1,5 heure", "1’000 Stunden"."""
        return self.text(f"{unit}_{plural_form(n, self.language)}", n=self.number(n))

    def minutes(self, n: int) -> str:
        """Formats a duration: "5 minutes", "90 minutes", "9 hours", "8 hours and 30 minutes"."""
        hours, rest = divmod(n, 60)
        if not hours or (hours == 1 and rest):
            return self.quantity("minutes", n)
        return self.listing(
            [self.quantity("hours", hours), *([self.quantity("minutes", rest)] if rest else [])]
        )

    def allowance(self, value: AnyAllowance) -> str:
        """Formats an allowed time: "30 minutes", "2 business days", "Next business day", "No deadline"."""
        if value is None or value == NEXT_BUSINESS_DAY:
            return self.text("allowance_nbd" if value else "allowance_none")
        if value.endswith("bd"):
            return self.quantity("business_days", int(value[:-2]))
        return self.minutes(int(value[:-1]) * (60 if value.endswith("h") else 1))

    def opening_hours(self, intervals: Sequence[Interval]) -> str:
        """Formats intervals as "08:00–12:00 and 13:00–17:00", or returns "" if there are none."""
        return self.listing([f"{start}–{end}" for start, end in sorted(intervals) if start != end])

    def week(self, week: Week) -> Iterator[tuple[str, str]]:
        """Yields (days, hours) for open days with equal hours, like ("Monday to Friday", "08:00–17:00")."""
        hours = [self.opening_hours(getattr(week, day)) for day in WEEKDAYS]
        # A week from Sunday to Thursday is one run of days, not two.
        changes = [day for day in range(7) if hours[day] != hours[day - 1]]
        first = changes[-1] if changes and hours[0] and hours[0] == hours[-1] else 0
        for text, days in groupby([*range(first, 7), *range(first)], hours.__getitem__):
            name, *others = [self.translations["weekdays"][day] for day in days]
            if text:
                yield self.text("through").format(name, others[-1]) if others else name, text

    def week_table(self, key: str, week: Week, **values: object) -> Iterator[Table]:
        """Yields a table of the week's hours with the caption `key`, or nothing if the week has no hours."""
        if days := tuple((name[0].upper() + name[1:], hours) for name, hours in self.week(week)):
            yield Table(
                key, self.text(key, **values), (self.text("head_days"), self.text("head_hours")), days
            )


@cache
def terms_locale(language: Language) -> TermsLocale:
    return TermsLocale(language)
