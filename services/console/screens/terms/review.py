"""The review before publishing: the old and new terms side by side, with the form's labels."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from hashlib import sha256

import msgspec
from msgspec import UNSET, Struct

from garant.events import TermsPublished
from garant.terms import Allowances, FirstResponseTerms
from services.console.screens.terms.wording import describe_value, find_label, name_plans
from shared.locales.locale import Locale
from shared.terms.drafts.preview import Preview, Row
from shared.terms.fields.kinds import describe_hours
from shared.terms.fields.lookup import field_at

_SECTIONS = (
    "general",
    "uptime",
    "long_outages",
    "support",
    "support_hours",
    "first_response",
    "out_of_hours",
    "resolution",
    "quota",
    "credit_conditions",
    "fine_points",
    "holidays",
    "own_words",
)


class ReviewRow(Struct, frozen=True):
    label: str
    old: str
    new: str
    is_changed: bool
    is_holiday: bool = False


def fingerprint(draft: TermsPublished, preview: Preview) -> str:
    """A hash of what the review shows. Publishing compares it, to detect changes since the review."""
    versions = [one and one.version for one in (preview.old, preview.following)]
    return sha256(
        msgspec.json.encode([draft, versions, preview.is_retroactive, preview.customers])
    ).hexdigest()


def describe_rows(preview: Preview, locale: Locale) -> dict[str, list[ReviewRow]]:
    """Returns a row for every field and each changed holiday, by heading. Base terms come before plans."""
    return _group_rows((([plan], section, row) for plan, section, row in _list_rows(preview, locale)), locale)


def describe_changes(preview: Preview, locale: Locale) -> dict[str, list[ReviewRow]]:
    """Returns only the changed rows of the review, by heading. If several plans have the same change, its row
    appears once, under a heading that names those plans."""
    plans = defaultdict[tuple[str, ReviewRow], list[str | None]](list)
    for plan, section, row in _list_rows(preview, locale):
        if row.is_changed:
            plans[section, row].append(plan)
    return _group_rows(((names, section, row) for (section, row), names in plans.items()), locale)


def _list_rows(preview: Preview, locale: Locale) -> Iterator[tuple[str | None, str, ReviewRow]]:
    # Where a field is gone, the row of its section says so.
    for row in (part for one in preview.rows if one.new is not UNSET for part in _split_table(one)):
        section, label = find_label(row.path, locale)
        old, new = (describe_value(row.path, value, locale) for value in (row.old, row.new))
        label = label.removeprefix(f"{locale.text(section)} · ")
        yield row.plan, section, ReviewRow(label, old, new, row.is_changed)
    for one in preview.holidays:
        old, new = (describe_hours(hours, locale) for hours in (one.old, one.new))
        yield one.plan, "holidays", ReviewRow(locale.day(one.day), old, new, True, is_holiday=True)


def _split_table(row: Row) -> Iterator[Row]:
    """Splits a row that holds a table of deadlines into a row per deadline. Yields other rows unchanged."""
    if not isinstance(row.old or row.new, FirstResponseTerms | Allowances):
        yield row
        return
    for key, field in field_at(row.path).parts.items():
        old, new = (getattr(one, field.attribute, None) for one in (row.old, row.new))
        yield from _split_table(Row(f"{row.path}.{key}", old, new, row.plan))


def _group_rows(
    rows: Iterable[tuple[list[str | None], str, ReviewRow]], locale: Locale
) -> dict[str, list[ReviewRow]]:
    listed, groups = list(rows), defaultdict[str, list[ReviewRow]](list)
    order = list(dict.fromkeys([None, *(plans[0] for plans, _, _ in listed)]))
    for plans, section, row in sorted(
        listed, key=lambda one: (order.index(one[0][0]), _SECTIONS.index(one[1]))
    ):
        groups[name_plans(plans, locale.text(section), locale)].append(row)
    return dict(groups)
