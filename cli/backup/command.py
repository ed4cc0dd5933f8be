"""`garant backup` and `garant restore`."""

from __future__ import annotations

import fcntl
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path

import click

from cli.archive.storage import ArchiveDamaged, Storage
from cli.archive.write_archive import BeyondRepair, write_archive
from cli.backup import databases, dumps, home_files
from cli.backup.restore import restore_installation
from cli.backup.settings import BackupSettings
from cli.local.find_broker import connect_kafka, report_waiting
from cli.local.run_state import read_run
from garant.client import SUPPORT
from garant.client.support.backups import REPORT_BACKUP
from garant.errors import OperatorError
from garant.home import home_folder
from shared.clock import wall_clock
from shared.security.private_files import make_private_folder

_target = click.argument("target", default=lambda: BackupSettings().target)


@click.command()
@_target
def backup(target: str) -> None:
    """Back up everything to a folder or s3://BUCKET/PREFIX.

    TARGET defaults to GARANT_BACKUP_TARGET. Secrets are included only with GARANT_BACKUP_PASSPHRASE.
    """
    home, passphrase = home_folder().absolute(), BackupSettings().read_passphrase()
    if (home / "kafka").exists() and not (read_run(home) or os.environ.get("GARANT_KAFKA_BOOTSTRAP")):
        raise OperatorError(f"Garant is not running in {home}. Start it, or only `garant run kafka`.")
    with _open(target, home) as (storage, folder):
        salt = os.urandom(16) if passphrase else b""
        dump = dumps.Dump(f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}", str(home), salt)
        for config, url in databases.find_urls(home).items():  # first: they must not be newer than Kafka
            databases.copy_database(url, file := folder / f"{config.name}.db", config)
            dump.secrets += databases.split_secrets(file, folder / dumps.SECRETS / file.name)
        dump.signing_keys = databases.read_signing_keys(folder / "status.db")
        for name in dumps.list_dumps(storage):
            with suppress(ArchiveDamaged):
                theirs = dumps.read_index(storage, name).signing_keys
                if theirs and theirs.isdisjoint(dump.signing_keys):
                    raise OperatorError(f"{target} belongs to another installation. Use a new target.")
        dump.secrets += home_files.collect_files(home, folder / "home", folder / dumps.SECRETS / "home")
        try:
            write_archive(connect_kafka(), storage, version("garant"), wall_clock(), report_waiting)
        except BeyondRepair:  # damage to old files must not cost today's dump
            dumps.write_dump(storage, dump, folder, passphrase)
            raise
        dumps.write_dump(storage, dump, folder, passphrase)
        dumps.prune_dumps(storage, dump.name, BackupSettings().keep)
    click.echo(f"Backed up to {storage.location} as dump {dump.name}.")
    lacking = ["Without GARANT_BACKUP_PASSPHRASE it has no secrets. After a restore:", *dump.secrets]
    click.echo("Its secrets are encrypted." if passphrase else "\n  ".join(lacking))
    try:
        SUPPORT.call(REPORT_BACKUP)
    except OperatorError as error:
        click.echo(f"note: the console will not know of this backup. {error}", err=True)


@click.command()
@_target
@click.option("--dump", "name", metavar="NAME", help="The dump to restore. Default: the newest.")
@click.option("--without-secrets", is_flag=True, help="Restore all else, if the passphrase is lost.")
def restore(target: str, name: str | None, without_secrets: bool) -> None:
    """Restore a backup into a new GARANT_HOME, or empty servers."""
    home, passphrase = home_folder().absolute(), ""
    with _open(target, home) as (storage, folder):
        if not (names := dumps.list_dumps(storage)):
            raise OperatorError(f"{target} has no backup. For an archive, use `garant archive restore`.")
        try:
            dump = dumps.read_index(storage, name or names[-1])
            if dump.salt and not without_secrets and not (passphrase := BackupSettings().read_passphrase()):
                if not sys.stdin.isatty():
                    raise OperatorError("Set GARANT_BACKUP_PASSPHRASE. If it is lost, add --without-secrets.")
                passphrase = click.prompt("Passphrase", hide_input=True)
            dumps.read_dump(storage, dump, folder, passphrase)
        except ArchiveDamaged as error:
            raise ArchiveDamaged(f"{error} Nothing was restored. --dump takes: {', '.join(names)}") from None
        for line in restore_installation(storage, home, folder, dump):
            click.echo(line)
    if not passphrase:
        click.echo("\n  ".join(["These secrets were not restored:", *dump.secrets]))
    click.echo(f"Restored dump {dump.name}. Start Garant, and run `garant verify`.")


@contextmanager
def _open(target: str, home: Path) -> Iterator[tuple[Storage, Path]]:
    """Yields the target, and a folder for the unpacked dump. That is not in /tmp, which may be in memory."""
    path, folder = Path(target).expanduser().resolve(), home / ".backup"
    if not target.startswith("s3://") and (not target or "://" in target or path == home.resolve()):
        raise click.UsageError("Give a folder of its own or s3://BUCKET/PREFIX, or set GARANT_BACKUP_TARGET.")
    make_private_folder(home)
    with (home / ".backup.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # a second run waits
        shutil.rmtree(folder, ignore_errors=True)  # of a run that was killed
        make_private_folder(folder / dumps.SECRETS / "home")
        try:
            yield Storage(target if "://" in target else str(path)), folder
        finally:
            shutil.rmtree(folder)
