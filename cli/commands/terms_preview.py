"""Formats the preview of `garant terms publish`: the old terms beside the new, and who is emailed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from difflib import unified_diff
from typing import Any

from msgspec import UNSET

from cli.terminal.output import one_line
from garant.client.status.terms import TermsResponse
from garant.events import TermsPublished, TermsPublishedV2
from garant.terms import Interval
from shared.terms.drafts.findings import Finding
from shared.terms.drafts.preview import HolidayChange, Preview, Row, compare_terms, terms_in
from shared.terms.fields import kinds
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import field_at
from shared.terms.wording.describe import list_added_sentences
from shared.user_input.yaml_document import Document, find_line, format_path

_NAMED_MOST = 20
_PLANS_MOST = 5
_HOLIDAYS_MOST = 10
_COLUMN_MOST = 70


def format_preview(draft: TermsPublished, preview: Preview, document: Document | None = None) -> str:
    """The preview as text. Changed lines begin with a star. Warnings name their line in the `document`."""
    lines = [
        *_format_table(draft, preview),
        *_format_words(preview.rows),
        "",
        *format_added_sentences(draft).splitlines(),
        "",
        *_format_effects(draft, preview),
        *_format_emails(draft, preview),
    ]
    for _, warning in list_warnings(preview.warnings, document):
        lines += ["", warning]
    return "\n".join(map(one_line, lines))


def list_differences(published: TermsResponse, draft: TermsPublished) -> list[str]:
    """Returns a line like "* major: false -> true" for each value in which `draft` differs from a published
    version. The list is empty if both have the same meaning."""
    rows, holidays = compare_terms(terms_in(published), draft.terms)
    cells = [
        (name, str(getattr(published, name)).lower(), str(getattr(draft, name)).lower())
        for name in ("effective_on", "major", "only_affected", "built_in_applied")
        if getattr(published, name) != getattr(draft, name)
    ]
    cells += (
        (_format_name(row.path, row.plan), _format_cell(row, row.old), _format_cell(row, row.new))
        for row in rows
        if row.is_changed and not row.path.startswith(WORD_KEYS)
    )
    lines = [f"* {name}: {old} -> {new}" for name, old, new in (*cells, *_fold_holidays(holidays))]
    return [one_line(line) for line in (*lines, *_format_words(rows))]


def list_warnings(warnings: Iterable[Finding], document: Document | None) -> Iterator[tuple[str, str]]:
    """Yields the name and the printable line of each warning: first the document's own, then `warnings`."""
    if document:
        yield from ((name, one_line(line)) for name, line in document.warnings)
    for one, others in merge_warnings(warnings):
        place = f"{document.name}:{find_line(document.root, one.draft_path)[0]}: " if document else ""
        yield one.code, format_warning(one, place, others)


def format_added_sentences(draft: TermsPublished) -> str:
    """Lists the sentences that Garant adds to the SLA page, and a note on exclusions. Works offline."""
    lines = ["Garant adds these sentences to your SLA page by itself. Check that you want to promise them:"]
    for title, sentences in list_added_sentences(draft.terms, "en").items():
        lines += [f"  {title}", *(f"    {one}" for one in sentences)]
    if not draft.terms.clauses and not draft.terms.binding_url:
        lines.append("The page has no exclusions, such as force majeure: add `clauses` or a `binding_url`.")
    lines.append(
        "An exclusion in a clause or a binding text changes no figure: Garant still grants the credit unless "
        "staff exclude the outage. See docs/how-to/decisions.md."
    )
    return "\n".join(map(one_line, lines))


def merge_warnings(warnings: Iterable[Finding]) -> Iterator[tuple[Finding, str]]:
    """Yields each warning once, with a remark that names the other plans that have the same warning."""
    same: dict[object, list[Finding]] = {}
    for one in warnings:
        path = one.path[2:] if one.path[:1] == ("plans",) else one.path
        same.setdefault((one.code, path, *one.values.values()), []).append(one)
    for first, *others in same.values():
        yield first, f" (also in {_name_plans([str(one.plan) for one in others])})" if others else ""


def _name_plans(names: list[str]) -> str:
    rest = f" and {len(names) - _PLANS_MOST} more" if len(names) > _PLANS_MOST else ""
    return f"{'plans' if names[1:] else 'plan'} {', '.join(map(repr, names[:_PLANS_MOST]))}{rest}"


def format_warning(warning: Finding, place: str, remark: str = "") -> str:
    """Formats a warning as a line that ends with its name in brackets. `place` is a prefix like
    "terms.yaml:12: ", and `remark` follows the message."""
    path = format_path(warning.draft_path)
    return one_line(f"warning: {place}{path}: {warning.message}{remark} [{warning.code}]")


def _format_table(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    rows = [(" ", "", f"old ({preview.old.version})", f"new ({draft.version})")]
    rows += [
        (
            "*" if row.is_changed else " ",
            _format_name(row.path, row.plan),
            _format_cell(row, row.old),
            _format_cell(row, row.new),
        )
        for row in preview.rows
        if row.new is not UNSET  # the section's own row says that it is gone
        and not row.path.startswith(WORD_KEYS)
    ]
    rows += (("*", *cells) for cells in _fold_holidays(preview.holidays))
    paths, olds = (min(max(len(row[column]) for row in rows), _COLUMN_MOST) for column in (1, 2))
    yield from (f"{mark} {path:<{paths}}  {old:<{olds}}  {new}" for mark, path, old, new in rows)


def _format_words(rows: Iterable[Row]) -> Iterator[str]:
    """Yields a line-by-line diff of each changed text in the terms. Such texts do not fit in the table."""
    for row in rows:
        if row.path.startswith(WORD_KEYS) and row.is_changed:
            yield f"* {format_path([int(one) if one.isdigit() else one for one in row.path.split('.')])}"
            changes = [*unified_diff(row.old.splitlines(), row.new.splitlines(), n=0)][2:]  # after the header
            yield from (f"    {line[0]} {line[1:]}" for line in changes if line[0] != "@")


def _fold_holidays(changes: list[HolidayChange]) -> Iterator[tuple[str, str, str]]:
    """Yields (name, old, new) for each changed holiday. Many dates with the same change share one row."""
    alike: dict[tuple[str | None, str, str], list[str]] = {}
    for one in changes:
        alike.setdefault((one.plan, _format_holiday(one.old), _format_holiday(one.new)), []).append(
            str(one.day)
        )
    for (plan, old, new), days in alike.items():
        name = _format_name("support.holidays", plan)
        if len(days) > _HOLIDAYS_MOST:
            yield name, old, f"{new} on {len(days)} dates from {days[0]} to {days[-1]}"
        else:
            yield from ((f"{name}.{day}", old, new) for day in days)


def _format_name(path: str, plan: str | None) -> str:
    return path if plan is None else f"plans.{plan}" if path == "plan" else f"plans.{plan}.{path}"


def _format_cell(row: Row, value: Any) -> str:
    if value is UNSET:
        return "-"
    if row.path == "plan":
        return "a plan" if value else "no plan: the base"
    field = field_at(row.path)
    return field.if_null if value is None and field.if_null else field.format(value)


def _format_holiday(hours: tuple[Interval, ...] | None) -> str:
    return "no holiday" if hours is None else kinds.BUSINESS_HOURS.format(hours)


def _format_effects(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    yield f"Changes (*): {preview.changes or 'none'}. In force from {draft.effective_on}."
    if preview.is_first and isinstance(draft, TermsPublishedV2):
        yield f"As the first terms, they fix the time zone for good: {draft.terms.zone}."
    if preview.is_first and draft.terms.uptime and draft.terms.uptime.targets == "together":
        yield "The outages of a subscription's targets add up. To judge each alone, write `targets: worst`."
    if preview.is_first:
        yield "Did the built-in terms apply before these? The answer cannot be changed after publishing."
        if draft.built_in_applied:
            yield "  Yes, so their credits are paid. If you never promised them, add `--built-in-applied no`."
        else:
            yield "  No. Their promises are not shown or emailed, and their credits are held for a person."
            yield "  A month or subscription year that began before these has no uptime target or quota,"
            yield "  also for customers whom you add later. An earlier `effective_on` covers it."
    if preview.replaces_old:
        yield f"They replace version {preview.old.version}, which was published for the same date."
    if following := preview.following:
        yield f"They apply only until version {following.version} begins on {following.effective_on}."
    if preview.is_retroactive:
        yield "Outages since then are judged by these terms, so credits may change: see `garant what-if`."
    if years := preview.years_without_holidays:
        plans = f" in {_name_plans(preview.plans_without_holidays)}" if preview.plans_without_holidays else ""
        listed = ", ".join(map(str, years))
        yield f"No holidays are listed for {listed}{plans}: see `garant terms holidays --help`."


def _format_emails(draft: TermsPublished, preview: Preview) -> Iterator[str]:
    if not draft.major:
        yield "Nobody is emailed about these terms, because `major` is false."
    elif draft.only_affected and not preview.customers:
        known = "Billing or support could not list them" if preview.customers is None else "There are none"
        yield f"Only customers for whom something changes are emailed. {known}."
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
