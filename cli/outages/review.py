"""Previews an import or a correction, asks for confirmation at a terminal, and publishes the import."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any

import click
from msgspec.structs import replace

from cli.outages.credit_report import credits_as_json, print_credits, report_unknown
from cli.terminal.output import is_interactive, one_line, print_json, print_rows
from garant.client import BILLING, STATUS, RequestRefused
from garant.errors import OperatorError
from garant.events import Event
from garant.time import DAY, format_instant
from shared.clock import wall_clock
from shared.imports.outages.problems import ImportRefused, Problem
from shared.imports.outages.run_import import (
    ImportPlan,
    ImportPreview,
    TargetPlan,
    preview_import,
    publish_import,
)
from shared.imports.outages.spans import ObservedSpan, correction_event
from shared.imports.outages.targets import KnownTargets, read_known_targets
from shared.locales.durations import format_duration
from shared.previews.fetch_preview import fetch_preview, wait_for_subscriptions

_KEPT_BECAUSE = {"measured": "Garant measured it", "corrected": "somebody corrected it"}
_KEPT_MOST = 5
"""An import skips spans that were already measured or corrected. At most this many are printed per target."""
_MAX_INCIDENTS = 10
_BILLING_TIMEOUT_S = 10


def review_and_import(
    spans: Sequence[ObservedSpan],
    *,
    author: str,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    ignored_columns: Sequence[str] = (),
    notes: Sequence[Problem] = (),
    known: KnownTargets | None = None,
) -> None:
    """Previews the import of `spans` and its credits, asks at a terminal, and imports unless `dry_run` is
    set. The `known` targets are fetched unless given. Raises an OperatorError."""
    spans = _with_ids(spans, known or read_known_targets(STATUS))
    preview = preview_import(STATUS, BILLING, spans, wall_clock())
    if not as_json:
        _print_preview(preview, ignored_columns, notes)
    is_published = bool(preview.plan.corrections) and not dry_run
    if is_published and not yes and not as_json and is_interactive():
        click.confirm("Import this history?", abort=True)
        if preview_import(STATUS, BILLING, spans, wall_clock()).digest != preview.digest:
            raise OperatorError(
                "Nothing was imported: the history has changed since this preview. Run it again."
            )
    if is_published:
        _publish(preview.plan, author)
    if as_json:
        targets = [_target_as_json(each) for each in preview.plan.targets]
        fields = {"imported": is_published, "events": len(preview.plan.corrections), "targets": targets}
        fields["notes"] = [note.message for note in notes]
        fields["noted_incidents"] = [
            {"note": note.message, "incidents": note.incidents} for note in notes if note.incidents
        ]
        print_json({**fields, "ignored_columns": list(ignored_columns), **credits_as_json(preview.credits)})
    elif not preview.plan.corrections:
        click.echo("There is nothing to import.")
    else:
        click.echo("Imported." if is_published else "Nothing was imported: this is a dry run.")
    if is_published and preview.credits.imported:
        click.echo(
            "Have you already paid the credits that this history earns? They are held until you answer.\n"
            "  If you have paid them: garant credit paid-before\n"
            "  If you still owe them: garant credit release-all --imported --key KEY --reason REASON",
            err=as_json,
        )


def review_correction(span: ObservedSpan | Event, *, dry_run: bool, yes: bool) -> None:
    """Prints the credits that a correction or an exclusion would cause, and asks for confirmation at a
    terminal. Without a preview, a dry run fails. A real run only warns, as the correction needs none."""
    event = correction_event(span, wall_clock()) if isinstance(span, ObservedSpan) else span
    billing = BILLING._replace(timeout_s=_BILLING_TIMEOUT_S)
    try:
        wait_for_subscriptions(billing)
        preview = fetch_preview(STATUS, billing, [event])
        print_credits(preview, err=not dry_run)  # scripts read the correction from standard output
    except OperatorError as error:
        if dry_run:
            raise
        report_unknown(error)
    if not dry_run and not yes and is_interactive():
        click.confirm(
            f"Correct {span.target}?" if isinstance(span, ObservedSpan) else "Continue?", abort=True
        )


def _with_ids(spans: Sequence[ObservedSpan], known: KnownTargets) -> list[ObservedSpan]:
    ids = {name: known.find(name) for name in dict.fromkeys(span.target for span in spans)}
    if unknown := [known.describe_unknown(name) for name, id in ids.items() if id is None]:
        raise ImportRefused(unknown)
    return [replace(span, target=ids[span.target]) for span in spans]


def _publish(plan: ImportPlan, author: str) -> None:
    hidden = not sys.stderr.isatty()
    try:
        with click.progressbar(length=len(plan.corrections), file=sys.stderr, hidden=hidden) as bar:
            publish_import(STATUS._replace(author=author), plan, bar.update)
    except (RequestRefused, KeyboardInterrupt) as error:
        raise OperatorError(
            f"The import was interrupted. {error}\nRun the same command again to complete it. Until then, "
            "outages may be missing from the history."
        ) from None


def _print_preview(preview: ImportPreview, ignored_columns: Sequence[str], notes: Sequence[Problem]) -> None:
    print_plan(preview.plan, ignored_columns)
    print_notes(notes)
    click.echo()
    print_credits(preview.credits)


def print_notes(notes: Sequence[Problem], *, err: bool = False) -> None:
    """Prints each note about an import, with up to ten of the incidents that it concerns."""
    for note in notes:
        lines = [note.message + (":" if note.incidents else ""), *note.incidents[:_MAX_INCIDENTS]]
        if more := note.incidents[_MAX_INCIDENTS:]:
            lines.append(f"and {len(more)} more; --json lists them")
        click.echo("\n  ".join(lines), err=err)


def print_plan(plan: ImportPlan, ignored_columns: Sequence[str]) -> None:
    """Prints what an import does for each target."""
    rows = [
        {
            "target": each.target,
            "outages": each.outages,
            "downtime": format_duration(each.down_ms) if each.down_ms else "",
            "new_history": _format_length(each.new_ms),
        }
        for each in plan.targets
    ]
    print_rows(rows, ("target", "outages", "downtime", "new_history"))
    if ignored_columns:
        click.echo(f"Columns that are not read: {one_line(list(ignored_columns))}")
    for each in plan.targets:
        for one in each.long_outages:
            span = f"{_format_length(one.ends_at - one.starts_at)} from {format_instant(one.starts_at)}"
            click.echo(f"{each.target}: down for {span}; check that the outage lasted that long")
        if each.replaced_ms:
            click.echo(f"{each.target}: replaces {format_duration(each.replaced_ms)} of an earlier import")
        for kept in sorted(each.kept, key=lambda one: -one.differs_ms)[:_KEPT_MOST]:
            span = f"{format_instant(kept.starts_at)} to {format_instant(kept.ends_at)}"
            differs = (
                f"; the import differs for {format_duration(kept.differs_ms)}" if kept.differs_ms else ""
            )
            click.echo(f"{each.target}: {span} is kept, because {_KEPT_BECAUSE[kept.because]}{differs}")
        if len(each.kept) > _KEPT_MOST:
            click.echo(f"{each.target}: {len(each.kept) - _KEPT_MOST} more are kept; --json lists them")


def _format_length(ms: int) -> str:
    return "none" if not ms else format_duration(ms) if ms < 3 * DAY else f"{round(ms / DAY)} days"


def _target_as_json(plan: TargetPlan) -> dict[str, Any]:
    kept = [
        {
            **{name: format_instant(getattr(each, name)) for name in ("starts_at", "ends_at")},
            **{"because": each.because, "differs_ms": each.differs_ms},
        }
        for each in plan.kept
    ]
    long = [
        {"starts_at": format_instant(each.starts_at), "ends_at": format_instant(each.ends_at)}
        for each in plan.long_outages
    ]
    names = ("target", "outages", "down_ms", "new_ms", "replaced_ms")
    return {**{name: getattr(plan, name) for name in names}, "kept": kept, "long_outages": long}
