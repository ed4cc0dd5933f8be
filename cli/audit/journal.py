"""`garant journal`: adds skipped events to the journal, and replaces the journal's checkpoints."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

import click
from aiokafka.errors import KafkaError
from kafka.errors import KafkaError as BlockingKafkaError

from cli.audit.journal_repair import AddedEntry, apply_repair, plan_repair
from cli.local.find_broker import connect_kafka
from garant.errors import OperatorError
from garant.events.codec import encode
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.sla_projection import JournalCorrupted
from services.sla.runtime.journal_writer import now_ms
from shared.kafka.permissions import PERMISSION_ERRORS, explain_error
from shared.locales.plurals import counted
from shared.settings import KafkaSettings
from shared.topics import JOURNAL

_SETTLE_MS = 30_000


@click.group()
def app() -> None:
    """Add skipped events to the journal, or replace its checkpoints."""


@app.command()
@click.option("--dry-run", is_flag=True, help="List what would be added, and add nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object for each entry.")
def repair(dry_run: bool, as_json: bool) -> None:
    """Add the events that the journal has skipped.

    They are added at its end, with the later events that depend on them, and count from now on: credits and
    months are revised, and customers may be notified. The services can keep running, and the command can be
    repeated. It needs the Kafka permissions of the SLA service.
    """
    settings = connect_kafka()
    try:
        with _explaining_errors(settings):
            plan = plan_repair(settings, now_ms() - _SETTLE_MS)
            if plan.added and not dry_run:
                asyncio.run(apply_repair(settings, plan, now_ms()))
    except KafkaError as error:
        raise OperatorError(f"Kafka did not accept all entries ({error}). Run this command again.") from error
    for one in plan.added:
        click.echo(encode(_fields(one)) if as_json else _describe(one))
    count = len(plan.added)
    entries = counted(count, "entry", "entries")
    done = f"Would add {entries} to the journal." if dry_run else f"Added {entries} to the journal."
    click.echo(done if count else "The journal has skipped nothing.", err=as_json)
    if waiting := {(one.topic, one.partition, one.offset) for one in plan.waiting}:
        click.echo(
            f"Records that the SLA service has not reached yet: {len(waiting):,}. It records them by itself; "
            "see that it runs.",
            err=as_json,
        )


@app.command("rewrite-checkpoints")
def rewrite_checkpoints() -> None:
    """Replace all checkpoints, by a replay of the journal.

    The journal, the snapshots and what was published stay as they are. The services can keep running, and the
    command can be repeated. It needs the Kafka permissions of the SLA service.
    """
    settings = connect_kafka()
    try:
        with _explaining_errors(settings):
            for partition in range(settings.partitions(JOURNAL)):
                update_checkpoints(settings, partition, rewrite=True)
    except BlockingKafkaError as error:
        raise OperatorError(f"Kafka did not accept a checkpoint ({error}). Run this again.") from error
    click.echo("The checkpoints are replaced. `garant verify` compares them with the journal.")


@contextmanager
def _explaining_errors(settings: KafkaSettings) -> Iterator[None]:
    """Raises OperatorError for a corrupted journal and for a missing permission."""
    try:
        yield
    except JournalCorrupted as error:
        raise OperatorError(str(error)) from error
    except PERMISSION_ERRORS as error:
        raise explain_error(settings, error) from error


def _fields(added: AddedEntry) -> dict[str, object]:
    return {
        "journal_partition": added.journal_partition,
        "source": added.source,
        "type": added.entry.type_name,
        "again": added.again,
    }


def _describe(added: AddedEntry) -> str:
    source = added.source
    what = "a dead letter" if added.problem else ascii(added.entry.type_name)[1:-1]
    again = ", again: it follows a skipped event" if added.again else ""
    record = f"{source.topic}/{source.partition}/{source.offset}"
    return f"{JOURNAL.name}/{added.journal_partition}: {what} from {record}{again}"
