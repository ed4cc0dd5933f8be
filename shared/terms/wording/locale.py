"""How each language writes the figures of the terms. The words are in `translations/*.toml`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from copy import copy
from decimal import Decimal
from functools import cache
from itertools import groupby

from garant.terms import NEXT_BUSINESS_DAY, WEEKDAYS, AnyAllowance, Interval, Severities, Week
from shared.locales.durations import nowrap
from shared.locales.locale import Language, Locale, plural_form, read_translations
from shared.terms.wording.sections import Paragraph, Table

_CHOSEN = {
    *("target", "zone", "minimum", "step", "maintenance", "excluded_as_up", "limit", "termination"),
    *("uptime_credit", "outage_credit", "response_credit", "credit_minimum", "at_end_forfeited"),
    *("worst_component", "claim_any_time", "clock_always", "clock_mixed"),
    *("quota", "quota_warnings", "binding", "nothing"),
}
"""The paragraphs, by key or by key and variant, that say only what the vendor chose through a field, as every
table does. The review points out all others as Garant's own, so it cannot miss a new one."""


class TermsLocale(Locale):
    """A language, with the words of the terms."""

    _own_names: Mapping[str, str] = {}

    def __init__(self, language: Language) -> None:
        super().__init__(language, read_translations("shared.terms.wording", "translations", language))

    @property
    def severity_names(self) -> dict[str, str]:
        usual = self.translations["severity_names"]
        return {severity: self._own_names.get(severity) or self.spell(usual[severity]) for severity in usual}

    def with_severities(self, severities: Severities, default: Language) -> TermsLocale:
        """A copy that calls the severities as the vendor does, if need be in its `default` language."""
        locale = copy(self)
        locale._own_names = severities.pick("name", self.language, default)
        return locale

    def paragraph(self, key: str, variant: str = "", **values: object) -> Paragraph:
        """The translation of `key`, or of `key_variant`, as the statement about `key`."""
        name = f"{key}_{variant}" if variant else key
        return Paragraph(key, self.text(name, **values), is_added=_CHOSEN.isdisjoint((key, name)))

    def share(self, percent: Decimal | int) -> str:
        """ "99,5 %"."""
        return nowrap(self.text("percent").format(self.number(percent)))

    def quantity(self, unit: str, n: Decimal | int) -> str:
        """ "1,5 heure", "1’000 Stunden": the translation of `unit_one` or `unit_many`."""
        return self.text(f"{unit}_{plural_form(n, self.language)}", n=self.number(n))

    def minutes(self, n: int) -> str:
        """ "5 minutes", "90 minutes", "9 hours", "8 hours and 30 minutes"."""
        hours, rest = divmod(n, 60)
        if not hours or (hours == 1 and rest):
            return self.quantity("minutes", n)
        return self.listing(
            [self.quantity("hours", hours), *([self.quantity("minutes", rest)] if rest else [])]
        )

    def allowance(self, value: AnyAllowance) -> str:
        """ "30 minutes", "4 hours", "2 business days", "Next business day", "No deadline"."""
        if value is None or value == NEXT_BUSINESS_DAY:
            return self.text("allowance_nbd" if value else "allowance_none")
        if value.endswith("bd"):
            return self.quantity("business_days", int(value[:-2]))
        return self.minutes(int(value[:-1]) * (60 if value.endswith("h") else 1))

    def opening_hours(self, intervals: Sequence[Interval]) -> str:
        """ "08:00–12:00 and 13:00–17:00"; "" where there are none."""
        return self.listing([f"{start}–{end}" for start, end in sorted(intervals) if start != end])

    def week(self, week: Week) -> Iterator[tuple[str, str]]:
        """("de lundi à vendredi", "08:00–17:00"): the open days, those with the same hours together."""
        hours = [self.opening_hours(getattr(week, day)) for day in WEEKDAYS]
        # A week from Sunday to Thursday is one run of days, not two.
        changes = [day for day in range(7) if hours[day] != hours[day - 1]]
        first = changes[-1] if changes and hours[0] and hours[0] == hours[-1] else 0
        for text, days in groupby([*range(first, 7), *range(first)], hours.__getitem__):
            name, *others = [self.translations["weekdays"][day] for day in days]
            if text:
                yield self.text("through").format(name, others[-1]) if others else name, text

    def week_table(self, key: str, week: Week, **values: object) -> Iterator[Table]:
        """The hours of a week under the caption `key`; nothing where it has none."""
        if days := tuple((name[0].upper() + name[1:], hours) for name, hours in self.week(week)):
            yield Table(
                key, self.text(key, **values), (self.text("head_days"), self.text("head_hours")), days
            )


@cache
def terms_locale(language: Language) -> TermsLocale:
    """The language, with the words of the terms."""
    return TermsLocale(language)
