"""Old beside new terms, in the words of the form, for the last look before they are published."""

from __future__ import annotations

from collections import defaultdict
from hashlib import sha256

import msgspec
from msgspec import UNSET, Struct

from services.console.screens.terms.wording import describe_value, find_label
from shared.events import TermsPublished
from shared.locales.locale import Locale
from shared.terms.drafts.preview import Preview
from shared.terms.fields.kinds import describe_hours

_SECTIONS = (
    "general",
    "uptime",
    "long_outages",
    "support",
    "support_hours",
    "first_response",
    "quota",
    "credit_conditions",
    "fine_points",
    "holidays",
)


class ReviewRow(Struct, frozen=True):
    label: str
    old: str
    new: str
    is_changed: bool


def fingerprint(draft: TermsPublished, preview: Preview) -> str:
    """Stands for all that the review shows: where it differs at publishing, something else was shown."""
    versions = [one and one.version for one in (preview.old, preview.following)]
    return sha256(
        msgspec.json.encode([draft, versions, preview.is_retroactive, preview.customers])
    ).hexdigest()


def describe_rows(preview: Preview, locale: Locale) -> dict[str, list[ReviewRow]]:
    """Every field, and each holiday that differs, under the headings of the form; the base first."""
    parts: dict[str | None, dict[str, list[ReviewRow]]] = defaultdict(
        lambda: {name: [] for name in _SECTIONS}
    )
    for row in preview.rows:
        if row.new is UNSET:  # the row of its section says that it is gone
            continue
        section, label = find_label(row.path, locale)
        old, new = (describe_value(row.path, value, locale) for value in (row.old, row.new))
        parts[row.plan][section].append(ReviewRow(label, old, new, row.is_changed))
    for one in preview.holidays:
        old, new = (describe_hours(hours, locale) for hours in (one.old, one.new))
        parts[one.plan]["holidays"].append(ReviewRow(locale.day(one.day), old, new, True))
    return {
        _name_heading(plan, name, locale): rows
        for plan, sections in parts.items()
        for name, rows in sections.items()
        if rows
    }


def _name_heading(plan: str | None, section: str, locale: Locale) -> str:
    heading = locale.text(section)
    return heading if plan is None else f"{locale.text('plan_named', name=plan)} · {heading}"
