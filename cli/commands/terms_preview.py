"""What `garant terms publish` prints before it publishes: old beside new, and who is emailed."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from cli.commands.output import one_line
from shared.events import TermsPublished
from shared.terms import Exact, Interval, StartedDay, Tiers
from shared.terms_drafts.preview import Preview
from shared.terms_drafts.values import format_decimal, format_hours

_NAMED_MOST = 20


def format_preview(draft: TermsPublished, preview: Preview) -> str:
    """The preview as text. Changed lines begin with a star."""
    lines = [
        *_format_table(draft, preview),
        "",
        *_format_effects(draft, preview),
        *_format_emails(draft, preview),
    ]
    return "\n".join(map(one_line, lines))


def _format_table(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    rows = [(" ", "", f"old ({preview.old['version']})", f"new ({draft.version})")]
    rows += [
        (
            "*" if row.is_changed else " ",
            row.path,
            _format_value(row.path, row.old),
            _format_value(row.path, row.new),
        )
        for row in preview.rows
    ]
    rows += [
        ("*", f"support.holidays.{one.day}", _format_holiday(one.old), _format_holiday(one.new))
        for one in preview.holidays
    ]
    paths, olds = (max(len(row[column]) for row in rows) for column in (1, 2))
    yield from (f"{mark} {path:<{paths}}  {old:<{olds}}  {new}" for mark, path, old, new in rows)


def _format_value(path: str, value: Any) -> str:
    match value:
        case Tiers():
            tiers = (f"{one.percent_of_fee} % below {one.below_percent} %" for one in value.tiers)
            return f"tiers: {', '.join(tiers)}"
        case StartedDay() | Exact():
            return str(value.__struct_config__.tag)
        case Decimal():
            return format_decimal(value)
        case bool():
            return str(value).lower()
        case tuple() if path.startswith("support.week"):
            return format_hours(value) or "closed"
        case tuple():
            return ", ".join(map(str, value)) or "none"
    return str(value)


def _format_holiday(hours: tuple[Interval, ...] | None) -> str:
    return "no holiday" if hours is None else format_hours(hours) or "closed"


def _format_effects(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    yield f"Changes (*): {preview.changes or 'none'}. In force from {draft.effective_on}."
    if preview.replaces_old:
        yield f"They replace version {preview.old['version']}, which was published for the same date."
    if following := preview.following:
        yield f"They apply only until version {following['version']} begins on {following['effective_on']}."
    if preview.is_retroactive:
        yield "Outages since then are judged by these terms, so credits may change: see `garant what-if`."
    if years := preview.years_without_holidays:
        yield f"No holidays are listed for {', '.join(map(str, years))}: see `garant terms template --help`."


def _format_emails(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    if not draft.major:
        yield "Nobody is emailed about these terms, because `major` is false."
    elif preview.customers is None:
        yield "Every customer with an active subscription is emailed. Billing or support could not list them."
    elif not preview.customers:
        yield "Nobody is emailed about these terms, because no subscription is active."
    else:
        yield f"Emails: {preview.emails}, to these customers ({len(preview.customers)}), as `major` is true:"
        for one in sorted(preview.customers, key=lambda one: bool(one.addresses))[:_NAMED_MOST]:
            yield f"  {one.account}: {', '.join(one.addresses) or 'no contact yet; the email waits for one'}"
        if len(preview.customers) > _NAMED_MOST:
            yield f"  and {len(preview.customers) - _NAMED_MOST} more"
