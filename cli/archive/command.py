"""`garant archive`: writes, checks and restores the archive of the whole history."""

from __future__ import annotations

import time
from importlib.metadata import version
from typing import Any, get_args

import click

from cli.archive.align_database import Service, align_database
from cli.archive.known_locations import check_location, remember_location
from cli.archive.manifest import Manifest, read_manifest, utc_day
from cli.archive.read_archive import check_files, check_records
from cli.archive.restore_archive import restore_archive
from cli.archive.storage import Storage
from cli.archive.write_archive import BeyondRepair, write_archive
from cli.format1.locations import readable_archive
from cli.local.find_broker import connect_kafka
from cli.local.run_state import KNOWN_DATABASES
from cli.terminal.options import json_option
from cli.terminal.output import print_rows
from garant.client import SUPPORT
from garant.client.support.backups import CONFIRM_REVIEW, GET_BACKUPS
from garant.home import home_folder
from shared.conditions.collect import list_empty_databases

archive = click.Group(
    "archive",
    help="Keep the whole history in Parquet files, and restore Kafka from them.\n\n"
    "LOCATION is a folder, or s3://BUCKET/PREFIX with the usual AWS_... variables.",
)

_location_argument = click.argument("location", callback=readable_archive)
_LAST_CHECK = "last-check.txt"
"""The file in the location with the last day (UTC) on which a scheduled run found every file undamaged."""


@archive.command()
@click.argument("location")
@click.option("--quick", is_flag=True, help="Look for damage only in the last file of each partition.")
@click.option(
    "--accept-loss",
    is_flag=True,
    help="Discard the records of damaged files that Kafka no longer has, and keep the others.",
)
@click.option("--scheduled", is_flag=True, help="Read every file once a day, and otherwise act like --quick.")
@click.option("--new-archive", is_flag=True, help="Accept a location that has lost what was written to it.")
def write(location: str, quick: bool, accept_loss: bool, scheduled: bool, new_archive: bool) -> None:
    """Repair damaged files and add new records since the last run.

    Services may run meanwhile. Dump the databases first, with pg_dump. Each installation needs a LOCATION of
    its own.
    """
    if quick and accept_loss:
        raise click.UsageError("--accept-loss needs to read every file: leave out --quick.")
    settings, storage = connect_kafka(), Storage(location)
    if not new_archive:
        check_location(settings, storage, _report)
    now_ms = time.time_ns() // 1_000_000
    today = str(utc_day(now_ms)).encode()
    quick = quick or (scheduled and not accept_loss and storage.read(_LAST_CHECK) == today)
    try:
        written, count = write_archive(
            settings, storage, version("garant"), now_ms, _report, accept_loss=accept_loss, quick=quick
        )
    except BeyondRepair:  # the new records are archived all the same
        remember_location(settings, storage)
        raise
    remember_location(settings, storage)
    if scheduled and not quick:
        storage.write(_LAST_CHECK, today)
    total = sum(file.records for partition in written.partitions for file in partition.files)
    click.echo(f"{count} new records, {total} in total")
    click.echo(f"Restore it only with databases that are no newer than {written.recovery_time}")


@archive.command()
@_location_argument
@click.option(
    "--records", is_flag=True, help="Also read every record, and compute the running digests again."
)
def verify(location: str, records: bool) -> None:
    """Read all files, and compare their checksums.

    Needs no Kafka.
    """
    storage = Storage(location)
    manifest = read_manifest(storage)
    check_files(storage, manifest)
    for partition in manifest.partitions if records else ():
        check_records(storage, partition)
    click.echo(f"Complete and undamaged: {len(manifest.paths())} files, written {manifest.recovery_time}")


@archive.command(name="list")
@_location_argument
@json_option
def list_(location: str, as_json: bool) -> None:
    """List the topics, with days, records and size."""
    manifest = read_manifest(Storage(location))
    rows = [_summarize_topic(manifest, topic) for topic in manifest.partition_counts]
    print_rows(rows, ("topic", "first_day", "last_day", "records", "files", "bytes"), as_json)


def _summarize_topic(manifest: Manifest, topic: str) -> dict[str, Any]:
    files = [file for each in manifest.partitions if each.topic == topic for file in each.files]
    days = sorted(str(file.day) for file in files)
    return {
        "topic": topic,
        "first_day": days[0] if days else None,
        "last_day": days[-1] if days else None,
        "records": sum(file.records for file in files),
        "files": len(files),
        "bytes": sum(file.size for file in files),
    }


@archive.command()
@_location_argument
def restore(location: str) -> None:
    """Restore Kafka: write the records to a broker without topics.

    Do not start any service before everything is restored.
    """
    storage = Storage(location)
    manifest = read_manifest(storage)
    settings = connect_kafka()
    count = restore_archive(settings, storage, manifest, _report)
    click.echo(f"The archive is restored: {count} records, read again and compared")
    click.echo(f"Now restore the databases to a state that is no newer than {manifest.recovery_time}")
    click.echo("Then run:")
    for service in get_args(Service):
        click.echo(f"  garant archive align {service}")


@archive.command()
@click.argument("service", type=click.Choice(get_args(Service)))
@click.option(
    "--last-invoice",
    metavar="NUMBER",
    help="The highest number on an invoice or credit note that customers have: billing continues after it.",
)
def align(service: Service, last_invoice: str | None) -> None:
    """Resynchronise a database with Kafka after a restore.

    Run it before the service starts. It also lets a service that waits with an empty database go on without
    the lost data.
    """
    if last_invoice is not None and service != "billing":
        raise click.UsageError("--last-invoice is for billing only")
    click.echo(align_database(connect_kafka(), service, last_invoice))
    (home_folder() / KNOWN_DATABASES / service).unlink(missing_ok=True)  # so that `garant backup` accepts it
    if service == "support":
        _report("Sessions have ended, and passkeys and emailed links wait for `garant archive review`.")


@archive.command()
@click.option(
    "--confirm", is_flag=True, help="All of it is done: send waiting emails and sign-in links again."
)
@click.option(
    "--discard-news",
    is_flag=True,
    help="With --confirm: do not send the waiting emails about incidents and maintenance.",
)
def review(confirm: bool, discard_news: bool = False) -> None:
    """Review what staff must redo after a restore, and confirm it."""
    from cli.archive.print_review import print_review  # only this command needs the console's texts

    if (pending := SUPPORT.call(GET_BACKUPS).review) is None:
        click.echo("\n".join(list_empty_databases()) or "No restore awaits review.")
        return
    print_review(pending)
    if confirm:
        SUPPORT.call(CONFIRM_REVIEW, discard_news=discard_news or None)
    click.echo("Confirmed." if confirm else "Then run this command with --confirm.")


def _report(text: str) -> None:
    click.echo(text, err=True)
