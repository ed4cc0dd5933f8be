"""`garant backup` and `garant restore`."""

from __future__ import annotations

import fcntl
import os
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path
from typing import get_args

import click

from cli.archive.align_database import Service
from cli.archive.storage import ArchiveDamaged, Storage
from cli.archive.write_archive import BeyondRepair, write_archive
from cli.backup import databases, dumps, home_files
from cli.backup.encryption import choose_encryption
from cli.backup.pace import read_pace, record_pace
from cli.backup.restore import restore_installation, restore_one_database
from cli.backup.settings import BackupSettings, is_local_folder
from cli.backup.target import (
    BackupRefused,
    check_databases,
    check_space,
    check_target,
    copy_own_archive,
    is_compose_folder,
    is_off_own_disk,
    is_on_another_machine,
    last_dump_file,
    note_place,
    open_target,
)
from cli.local.find_broker import connect_kafka, report_waiting
from cli.local.run_state import KNOWN_DATABASES, read_run
from cli.local.settings import LocalSettings
from garant.client import SUPPORT
from garant.client.endpoint import Endpoint
from garant.client.support.backups import REPORT_BACKUP, REPORT_BACKUP_FAILURE
from garant.errors import OperatorError
from garant.home import home_folder
from services.status.settings import DATABASE as STATUS_DATABASE
from shared.clock import wall_clock
from shared.security import backup_passphrase
from shared.security.private_files import make_private_folder, write_atomically

_RESTORED_DUMP = ".restored-dump"
"""The file that names the dump from which GARANT_HOME was restored. That dump is kept like a daily one."""


@click.command()
@click.argument("target", required=False)
@click.option(
    "--new-archive", is_flag=True, help="Accept a target without the last backup, or a new database."
)
@click.option("--scheduled", is_flag=True, help="Run as the hourly backup, which skips hours if it is slow.")
def backup(target: str | None, new_archive: bool = False, scheduled: bool = False) -> None:
    """Back up everything to a folder or s3://BUCKET/PREFIX.

    TARGET defaults to GARANT_BACKUP_TARGET, or else to GARANT_HOME/local-backups. GARANT_BACKUP_PASSPHRASE
    encrypts the databases and files, which then cannot be restored without it.
    """
    if scheduled and not (pace := read_pace(home_folder())).is_due(time.time()):
        click.echo(f"No backup is due. {pace.describe()}")
        return
    signal.signal(signal.SIGTERM, _raise_stopped)
    try:
        report = _back_up(target, new_archive, scheduled)
    except Exception as error:
        if target is None:
            is_lasting = isinstance(error, BackupRefused)
        else:  # the hourly backups of `garant up` would hide a crontab's failures at another target
            is_lasting = not (LocalSettings().backup_apart or sys.stdin.isatty())
        report_failure(error, is_lasting=is_lasting)
        raise
    if (pace := read_pace(home_folder())).every_hours > 1:
        click.echo(pace.describe())
    _tell_support(REPORT_BACKUP, report | ({"every_hours": pace.every_hours} if scheduled else {}))


def _raise_stopped(*_: object) -> None:
    raise OperatorError("The backup was stopped, by a shutdown or a time limit. Run `garant backup` again.")


def report_failure(error: Exception, *, is_lasting: bool = False) -> None:
    """Reports a failed backup to support. An unexpected error's text is withheld, as it might quote data."""
    is_expected = isinstance(error, OperatorError | click.UsageError | OSError)
    unexpected = f"An unexpected {type(error).__name__} occurred. Run `garant backup` to see the details."
    reason = str(error)[:1_000] if is_expected else unexpected
    _tell_support(REPORT_BACKUP_FAILURE, {"reason": reason, "is_lasting": is_lasting})


def _tell_support(endpoint: Endpoint[None], body: dict[str, str | int]) -> None:
    try:
        SUPPORT.call(endpoint, body=body)
    except (OperatorError, OSError) as error:
        click.echo(f"note: the console will not know of this backup. {error}", err=True)


def _back_up(target: str | None, new_archive: bool, scheduled: bool) -> dict[str, str | int]:
    """Makes a backup. Returns its place and encryption for support, unless it went to a one-off target."""
    home, settings = home_folder().absolute(), BackupSettings()
    target = settings.usual_target if target is None else target
    passphrase, urls = settings.read_passphrase(), databases.find_urls(home)
    if (home / "kafka").exists() and not (read_run(home) or os.environ.get("GARANT_KAFKA_BOOTSTRAP")):
        raise OperatorError(f"Garant is not running in {home}. Start it, or only `garant run kafka`.")
    with _open(target, home) as (storage, folder), record_pace(home):
        is_default, leaves_disk = target == settings.usual_target, is_off_own_disk(storage, home)
        check_target(storage, home, is_default=is_default, new_archive=new_archive)
        identities = {config.name: databases.read_identity(url, config) for config, url in urls.items()}
        check_databases(home, identities, new_archive=new_archive)
        salt = os.urandom(backup_passphrase.SALT_BYTES) if passphrase else b""
        dump = dumps.Dump(f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}", str(home), salt)
        dump.signing_keys = databases.read_signing_keys(urls[STATUS_DATABASE])
        names = dumps.list_dumps(storage)
        previous = max((name for name in names if name < dump.name), default="")
        dump.is_hourly = scheduled and previous[:8] == dump.name[:8]
        hourly, last = {dump.name} if dump.is_hourly else set(), None
        for name in names:
            with suppress(ArchiveDamaged):
                last = theirs = dumps.read_index(storage, name)
                if theirs.signing_keys and theirs.signing_keys.isdisjoint(dump.signing_keys):
                    raise OperatorError(f"{target} belongs to another installation. Use a new target.")
                if theirs.is_hourly and name != _read_name(home / _RESTORED_DUMP):
                    hourly.add(name)
        encryption = choose_encryption(home, passphrase, last, leaves_disk, accepts_none=settings.unencrypted)
        dump.is_all_encrypted, dump.is_exempt = encryption == "all", leaves_disk and encryption == "none"
        dumps.prune_dumps(storage, dump.name, settings.keep, hourly)  # frees space on a full target
        is_local = is_local_folder(storage.location) and not leaves_disk  # it may be a link to a share
        if is_local or is_compose_folder(storage):
            check_space(storage, home, sum(databases.read_size(url, config) for config, url in urls.items()))
        copied = "" if new_archive else copy_own_archive(storage, home)
        for config, url in urls.items():  # first: dumps must not be newer than the archive
            databases.copy_database(url, file := folder / f"{config.name}.db", config)
            dump.secrets += databases.split_secrets(file, folder / dumps.SECRETS / file.name)
        dump.secrets += home_files.collect_files(home, folder / "home", folder / dumps.SECRETS / "home")
        # The folder beside the data is as private as the secrets' own files, so it keeps them.
        if dump.is_all_encrypted or (is_local and not passphrase):
            dump.secrets = []
        elif not passphrase:
            shutil.rmtree(folder / dumps.SECRETS)
        # Only daily runs read the whole archive, and those after a run that found damage beyond repair.
        quick = dump.is_hourly and previous == _read_name(last_dump_file(storage, home))
        try:
            kafka = connect_kafka()
            write_archive(kafka, storage, version("garant"), wall_clock(), report_waiting, quick=quick)
        except BeyondRepair:  # damage to old files must not cost today's dump
            dumps.write_dump(storage, dump, folder, passphrase)
            raise
        dumps.write_dump(storage, dump, folder, passphrase)
        write_atomically(last_dump_file(storage, home), dump.name.encode())
        dumps.prune_dumps(storage, dump.name, settings.keep, hourly)
        if is_default:
            note_place(storage, home)
    if copied and is_default:
        click.echo(f"The archive was copied from {copied}, which is now needed only for its older dumps.")
    if encryption == "secrets":
        click.echo("Only the secrets are encrypted, until an admin types the passphrase again: see Today.")
    elif dump.secrets:
        lacking = ["Without GARANT_BACKUP_PASSPHRASE it has no secrets. After a restore:", *dump.secrets]
        click.echo("\n  ".join(lacking))
    kind = "encrypted dump" if dump.is_all_encrypted else "dump"
    click.echo(f"Backed up to {storage.location} as {kind} {dump.name}.")
    report: dict[str, str | int] = {
        "is_elsewhere": is_on_another_machine(storage, home),
        "encryption": encryption,
    }
    return report if is_default else {}


def _read_name(file: Path) -> str:
    return file.read_text() if file.exists() else ""


@click.command()
@click.argument("target", default=lambda: BackupSettings().usual_target)
@click.option("--dump", "name", metavar="NAME", help="The dump to restore. Default: the newest.")
@click.option(
    "--without-secrets",
    is_flag=True,
    help="Use no passphrase, for a dump in which it encrypts only the secrets.",
)
@click.option(
    "--only", type=click.Choice(get_args(Service)), help="Restore one lost database, and keep all else."
)
def restore(target: str, name: str | None, without_secrets: bool, only: Service | None = None) -> None:
    """Restore a backup into a new GARANT_HOME or onto empty servers."""
    home = home_folder().absolute()
    with _open(target, home) as (storage, folder):
        if not (names := dumps.list_dumps(storage)):
            raise OperatorError(f"{target} has no backup. For an archive, use `garant archive restore`.")
        try:
            dump = dumps.read_index(storage, name or names[-1])
            passphrase = _ask_passphrase(dump, without_secrets)
            dumps.read_dump(storage, dump, folder, passphrase)
        except ArchiveDamaged as error:
            raise ArchiveDamaged(f"{error} Nothing was restored. --dump takes: {', '.join(names)}") from None
        if only:
            restore_one_database(home, folder, dump, only)
        else:
            for line in restore_installation(storage, home, folder, dump):
                click.echo(line)
            write_atomically(last_dump_file(storage, home), names[-1].encode())
            note_place(storage, home)
            backup_passphrase.confirm(home)  # any passphrase on a new machine was entered there
        shutil.rmtree(home / KNOWN_DATABASES, ignore_errors=True)  # an old dump gets a new identity
        write_atomically(home / _RESTORED_DUMP, dump.name.encode())
    if dump.secrets and not passphrase:
        click.echo("\n  ".join(["These secrets were not restored:", *dump.secrets]))
    click.echo(f"Restored dump {dump.name}. Start Garant, and run `garant verify`.")


def _ask_passphrase(dump: dumps.Dump, without_secrets: bool) -> str:
    """Returns the passphrase for a dump from the settings or the terminal, or "" if none is to be used."""
    if not dump.salt or (without_secrets and not dump.is_all_encrypted):
        return ""
    if not without_secrets:
        if passphrase := BackupSettings().read_passphrase():
            return passphrase
        if sys.stdin.isatty():
            return str(click.prompt("Passphrase", hide_input=True))
    if not dump.is_all_encrypted:
        raise OperatorError("Set GARANT_BACKUP_PASSPHRASE. If it is lost, add --without-secrets.")
    raise OperatorError(
        f"Dump {dump.name} is encrypted: set GARANT_BACKUP_PASSPHRASE. If it is lost, so are the dump's "
        "tickets, emails, invoices, people and settings. The history in the archive stays readable: see "
        "docs/operations/recover.md#the-passphrase-is-lost."
    )


@contextmanager
def _open(target: str, home: Path) -> Iterator[tuple[Storage, Path]]:
    """Yields the backup's storage, and a folder for the unpacked dump. The folder is in GARANT_HOME, because
    /tmp may be in memory."""
    storage, folder = open_target(target, home), home / ".backup"
    make_private_folder(home)
    with (home / ".backup.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # a second run waits
        shutil.rmtree(folder, ignore_errors=True)  # left by a run that was killed
        make_private_folder(folder / dumps.SECRETS / "home")
        try:
            yield storage, folder
        finally:
            shutil.rmtree(folder)
