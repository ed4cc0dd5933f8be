"""`garant verify`: checks the whole chain, from the probe results to what invoices have deducted."""

from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path

import click
from kafka.errors import KafkaError
from sqlalchemy.exc import SQLAlchemyError

from cli.audit.checks.advice import WHAT_TO_DO
from cli.audit.checks.findings import Difference, Findings
from cli.audit.checks.whole_chain import ChainOptions, check_chain
from cli.audit.late_facts import print_late_facts
from cli.audit.replay_progress import ReplayProgress
from cli.format1.locations import archive_option
from cli.terminal.options import processes_option
from cli.terminal.typed_values import TypedValue
from garant.client import SUPPORT
from garant.client.support.backups import GET_BACKUPS
from garant.errors import OperatorError
from garant.events.codec import encode
from services.sla.projections.engine.sla_projection import JournalCorrupted
from shared.conditions.collect import list_empty_databases
from shared.locales.plurals import counted
from shared.runtime.checkout import link_docs
from shared.user_input.durations import read_seconds

_LATEST_STATED = 20


@click.command()
@click.option(
    "--settle",
    "settle_s",
    type=TypedValue("seconds", read_seconds, is_usage_error=True),
    default=30.0,
    show_default=True,
    metavar="SECONDS",
    help="Do not report events as missing whose cause is younger than this.",
)
@click.option(
    "--known",
    type=click.Path(path_type=Path, dir_okay=False),
    help="A file with the ids of differences to ignore, one a line.",
)
@click.option(
    "--from-snapshot",
    is_flag=True,
    help="Compare only events since the SLA service's last snapshots.",
)
@archive_option(help="Read the topics from this archive instead of Kafka.")
@click.option(
    "--probe-days",
    type=click.IntRange(min=1),
    metavar="DAYS",
    help="Replay only the probe results of the last DAYS days, not all that are kept.",
)
@click.option(
    "--all-stated",
    is_flag=True,
    help=f"List every late fact and every stated state, not only the last {_LATEST_STATED}.",
)
@processes_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object for each difference.")
def verify(
    settle_s: float,
    known: Path | None,
    from_snapshot: bool,
    processes: int | None,
    as_json: bool,
    archive: str | None = None,
    probe_days: int | None = None,
    all_stated: bool = False,
) -> None:
    """Check the chain from probe results to deductions.

    Probe results and the journal are replayed; nothing is changed. The output lists what was compared, and
    what could not be. Exit status 0 if there is no difference, 1 if there are differences, and 2 if something
    could not be read.
    """
    if from_snapshot and archive is not None:
        raise click.UsageError("--from-snapshot goes on from the snapshots in Kafka: leave out --archive.")
    try:
        if archive is None and (lost := list_empty_databases()):
            raise OperatorError("\n".join(lost))
        known_ids = set() if known is None else _read_ids(known)
        with ReplayProgress() as progress:
            options = ChainOptions(settle_s, archive, from_snapshot, probe_days, processes)
            findings = check_chain(options, progress)
    except (OperatorError, JournalCorrupted, KafkaError, SQLAlchemyError, OSError) as error:
        click.echo(link_docs(f"error: {getattr(error, 'orig', None) or error}"), err=True)
        raise SystemExit(2) from None
    if archive is None:
        _note_restore(findings)
    differences = [each for each in findings.differences if each.id not in known_ids]
    if as_json:
        sys.stdout.buffer.writelines(encode(each) + b"\n" for each in differences)
        sys.stdout.buffer.flush()
    else:
        _print_differences(differences)
    _print_scope(findings, len(findings.differences) - len(differences), as_json)
    if not as_json:
        click.echo(f"{_verdict(differences, findings)} {progress.events:,} journal entries were replayed.")
    _print_entered(findings, all_stated, as_json)
    if differences:
        raise SystemExit(1)


def _note_restore(findings: Findings) -> None:
    """Adds a note if staff have yet to review a restore. Does nothing if support cannot be asked. An auditor
    may have no access to support."""
    with suppress(OperatorError):
        if SUPPORT.call(GET_BACKUPS, timeout_s=5.0).review:
            findings.left_out.append(
                "Primary data, such as bank details, contacts and incidents, which only the databases have. "
                "A restore awaits review, and may have lost some of it: run `garant archive review`."
            )


def _read_ids(file: Path) -> set[str]:
    """Returns the ids in `file`; anything after a # is a comment."""
    return {line.partition("#")[0].strip() for line in file.read_text("utf-8").splitlines()}


def _print_differences(differences: list[Difference]) -> None:
    for kind, advice in WHAT_TO_DO.items():
        of_kind = [each for each in differences if each.kind == kind]
        if of_kind:
            click.echo(f"{link_docs(advice)}\n")
            for each in of_kind:
                click.echo(f"  {each.id}\n    {each.about}" + (f"\n    {each.detail}" if each.detail else ""))
            click.echo()


def _print_scope(findings: Findings, known: int, as_json: bool) -> None:
    """Prints what was compared and what was not. The counts go to standard error, like a replay's summary,
    because programs read standard output."""
    ignored = [f"{counted(known, 'known difference')} ignored"] if known else []
    _print_list("Written by an earlier release on a Python newer than 3.11:", findings.notes, err=as_json)
    _print_list("Compared:", [*findings.compared, *ignored], err=True)
    _print_list("Not compared:", findings.left_out, err=as_json)


def _print_entered(findings: Findings, all_stated: bool, as_json: bool) -> None:
    """Prints the stated states and the late facts, which a replay cannot judge."""
    if findings.stated or any(facts for facts, _ in findings.late):
        click.echo(err=as_json)
    stated = findings.stated if all_stated else findings.stated[-_LATEST_STATED:]
    if earlier := len(findings.stated) - len(stated):
        stated = [f"{earlier:,} earlier ones: --all-stated lists them", *stated]
    _print_list("Stated by a person or a program, not computed from probe results:", stated, err=as_json)
    print_late_facts(findings.late, None if all_stated else _LATEST_STATED, err=as_json)


def _print_list(title: str, lines: list[str], err: bool) -> None:
    if lines:
        click.echo(link_docs("\n  ".join([title, *lines])) + "\n", err=err)


def _verdict(differences: list[Difference], findings: Findings) -> str:
    if differences:
        return f"{counted(len(differences), 'difference')}."
    return "No differences, but not everything was compared." if findings.left_out else "Everything agrees."
