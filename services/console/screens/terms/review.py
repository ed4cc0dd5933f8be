"""Old beside new terms, in the words of the form, for the last look before they are published."""

from __future__ import annotations

from decimal import Decimal
from hashlib import sha256
from typing import Any

import msgspec
from msgspec import Struct

from shared.events import TermsPublished
from shared.locale import Locale
from shared.terms import WEEKDAYS, Exact, Interval, StartedDay, Tiers
from shared.terms_drafts.preview import Preview
from shared.terms_drafts.values import format_decimal, format_hours

_FIELDS = {
    "uptime.target_percent": ("uptime", "target_percent"),
    "uptime.credit": ("uptime", "credit_below"),
    "uptime.maintenance.excluded": ("uptime", "maintenance"),
    "uptime.maintenance.notice_hours": ("uptime", "notice_hours"),
    "outage.longer_than_hours": ("long_outages", "longer_than_hours"),
    "outage.credit": ("long_outages", "credit"),
    "quota.chf_per_hour": ("quota", "price_per_hour"),
    "quota.warn_percent": ("quota", "warn_percent"),
    "support.business_day_minutes": ("fine_points", "business_day_hours"),
}
"""The section and the label of each field whose name is not its label."""
_SECTIONS = ("uptime", "long_outages", "support_hours", "first_response", "quota", "fine_points", "holidays")


class ReviewRow(Struct, frozen=True):
    label: str
    old: str
    new: str
    is_changed: bool


def fingerprint(draft: TermsPublished, preview: Preview) -> str:
    """Stands for all that the review shows: where it differs at publishing, something else was shown."""
    versions = [one and one["version"] for one in (preview.old, preview.following)]
    return sha256(
        msgspec.json.encode([draft, versions, preview.is_retroactive, preview.customers])
    ).hexdigest()


def describe_rows(preview: Preview, locale: Locale) -> dict[str, list[ReviewRow]]:
    """Every field, and each holiday that differs, under the headings of the form."""
    sections: dict[str, list[ReviewRow]] = {name: [] for name in _SECTIONS}
    for row in preview.rows:
        if row.path != "zone":  # the form cannot change it
            section, label = _find_label(row.path, locale)
            old, new = (_describe(row.path, value, locale) for value in (row.old, row.new))
            sections[section].append(ReviewRow(label, old, new, row.is_changed))
    for one in preview.holidays:
        old, new = (_describe_hours(hours, locale) for hours in (one.old, one.new))
        sections["holidays"].append(ReviewRow(locale.day(one.day), old, new, True))
    return {locale.text(name): rows for name, rows in sections.items() if rows}


def _find_label(path: str, locale: Locale) -> tuple[str, str]:
    match path.split("."):
        case ["support", "week", day]:
            return "support_hours", locale.translations["weekdays"][WEEKDAYS.index(day)]
        case ["support", "first_response", deployment, severity]:
            return "first_response", f"{locale.text(f'severity_{severity}')}, {locale.text(deployment)}"
    section, label = _FIELDS.get(path, ("fine_points", path.rpartition(".")[2]))
    return section, locale.text(label)


def _describe(path: str, value: Any, locale: Locale) -> str:
    match value:
        case Tiers():
            tiers = (
                locale.text(
                    "tier",
                    below=locale.percent(str(one.below_percent)),
                    fee=locale.percent(str(one.percent_of_fee)),
                )
                for one in value.tiers
            )
            return ", ".join([locale.text("rule_tiers"), *tiers])
        case StartedDay() | Exact():
            return locale.text(f"rule_{value.__struct_config__.tag}")
        case bool():
            return locale.text("maintenance_not_counted" if value else "maintenance_counts")
        case str() if value.endswith("bd"):
            return locale.count("business_days", int(value[:-2]))
        case str():
            return f"{value[:-1]}\u00a0h"
        case tuple():
            return _describe_hours(value, locale) if ".week." in path else ", ".join(map(str, value)) or "–"
    if path == "support.business_day_minutes":
        return format_decimal(round(Decimal(value) / 60, 2))
    return format_decimal(Decimal(value))


def _describe_hours(hours: tuple[Interval, ...] | None, locale: Locale) -> str:
    if hours is None:
        return locale.text("no_holiday")
    return format_hours(hours).replace("-", "–") or locale.text("closed")
