"""Prints what a customer import did, or would do."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import click
from msgspec import to_builtins
from rich.console import Console
from rich.progress import Progress as ProgressBar

from cli.terminal.output import one_line, print_json
from garant.client import SUPPORT
from shared.imports.customers.columns import ADDRESS_COLUMNS
from shared.imports.customers.findings import Finding
from shared.imports.customers.report import PlannedInvoice, Report, RowResult, sum_totals
from shared.imports.customers.run_import import Progress
from shared.imports.customers.sla_preview import add_sla_preview

_HEADINGS = {
    "due": "Issued automatically, within a day",
    "waiting": "Waiting for your decision, because they began before the import",
    "approval": "Waiting for approval (`garant invoice drafts`)",
    "blocked": "Blocked",
    "later": "Issued later, on the first date shown or after it",
}


@contextmanager
def show_progress() -> Iterator[Progress]:
    """Yields a callback that updates a progress bar on standard error, if that is a terminal."""
    console = Console(stderr=True)
    with ProgressBar(console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task("customers", total=None)
        yield lambda done, total: bar.update(task, completed=done, total=total)


def print_results(report: Report, *, is_preview: bool) -> None:
    """Prints the rows' problems and warnings on standard error. Prints the outcome of each row without
    problems on standard output, if this is a preview or the import was applied."""
    for row in report.rows:
        for problem in (one for one in row.problems if not one.is_question):
            click.echo(one_line(f"line {row.line}: {problem.message}"), err=True)
        for warning in row.warnings:
            click.echo(one_line(f"warning: line {row.line}: {warning.message}"), err=True)
        if not row.problems and (is_preview or report.is_applied):
            click.echo(f"{row.subscription}: {_describe_row(row)}")
            if is_preview and (price := row.price):
                monthly = f"{price.currency} {price.per_month} per month, " if price.term != "month" else ""
                name = "".join(f"{one.after}: " for one in row.changes if one.column == "name")
                click.echo(one_line(f"  {name}{monthly}{price.currency} {price.amount} per {price.term}"))
            for change in row.changes if is_preview and not row.is_new else ():
                click.echo(one_line(f"  {change.column}: {change.before or '-'} -> {change.after or '-'}"))
    for warning in (one for one in report.warnings if not one.is_question):
        click.echo(one_line(f"warning: {warning.message}"), err=True)
    for question in report.questions:
        click.echo(one_line(f"question: {question.message}"), err=True)


def _describe_row(row: RowResult) -> str:
    """Describes what the import does with a row, like "started". Keep the wording: scripts parse it."""
    names = ["address" if one.column in ADDRESS_COLUMNS else one.column for one in row.changes]
    changed = " and ".join(dict.fromkeys(name for name in names if name != "ends_on"))
    done = ["started"] if row.is_new else [f"changed {changed}"] if changed else []
    done += [
        f"ends on {one.after}" if one.after else "continues" for one in row.changes if one.column == "ends_on"
    ]
    return ", ".join(done) or "unchanged"


def print_documents(report: Report) -> None:
    for state, heading in _HEADINGS.items():
        if invoices := [one for one in report.invoices if one.state == state]:
            totals = sum_totals(invoices).items()
            sums = ", ".join(f"{currency} {total}" for currency, total in totals)
            click.echo(f"\n{heading}: {sum(one.count for one in invoices)}, {sums}")
            _print_invoices(invoices)
    if not any(one.state == "due" for one in report.invoices):
        click.echo("\nNo invoice is issued now.")
    click.echo(f"\nEmails: {len(report.emails) or 'none'}")
    for email in report.emails:
        about = (
            f"document of {email.subscription}" if email.kind == "invoice" else f"{email.kind} notification"
        )
        click.echo(f"  {email.to}: {about}")


def _print_invoices(invoices: Sequence[PlannedInvoice]) -> None:
    """Prints a line for each invoice. It avoids `print_rows`, which for 10,000 invoices would take longer
    than the import itself."""
    width = max(len(one.subscription) for one in invoices)
    for one in invoices:
        notes = [one.kind.replace("-", " ")] if one.kind != "invoice" else []
        notes += [f"{one.count} invoices"] if one.count > 1 else []
        notes += [f"with {one.price_settlement} for price changes"] if one.price_settlement != "0.00" else []
        notes.append(one.blocked_by or (f"to {one.email}" if one.email else "not emailed"))
        period = f"{one.term_start} to {one.term_end}"
        click.echo(
            one_line(
                f"  {one.subscription:{width}}  {period}  {one.currency} {one.total:>12}  {'; '.join(notes)}"
            )
        )


def print_preview(report: Report, *, as_json: bool) -> None:
    """Prints a preview with the resulting credits. In JSON, the credits are null if Kafka cannot be read."""
    from cli.outages import credit_report  # these load the projections
    from shared.previews.credit_preview import CreditPreview

    preview = credit_report.try_preview(report.events) if report.events else CreditPreview()
    if preview is not None:
        report = add_sla_preview(report, SUPPORT, preview.credited, preview.quota_warnings)
    if as_json:
        credits = None if preview is None else credit_report.credits_as_json(preview)["credits"]
        print_json(report_as_json(report) | {"credits": credits})
        return
    print_results(report, is_preview=True)
    print_documents(report)
    if preview is not None and report.events:
        click.echo()
        credit_report.print_credits(preview)
    click.echo(f"\nDry run: {describe_counts(report)}. Nothing was changed.")


def describe_counts(report: Report) -> str:
    """Summarizes the rows' outcomes, like "3 started, 1 refused"."""
    return ", ".join(f"{count} {outcome}" for outcome, count in sorted(report.counts.items())) or "no rows"


def report_as_json(report: Report) -> dict[str, Any]:
    return {
        "applied": report.is_applied,
        "counts": dict(report.counts),
        "rows": [
            {
                **to_builtins(row),
                "outcome": row.outcome,
                "problems": _with_messages(row.problems),
                "warnings": _with_messages(row.warnings),
            }
            for row in report.rows
        ],
        "warnings": _with_messages(report.warnings),
        "questions": _with_messages(report.questions),
        "invoices": to_builtins(report.invoices),
        "emails": to_builtins(report.emails),
    }


def _with_messages(findings: Sequence[Finding]) -> list[dict[str, Any]]:
    return [{**to_builtins(one), "message": one.message} for one in findings]
