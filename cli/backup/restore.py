"""Fills Kafka, the databases and GARANT_HOME from the archive and an unpacked dump."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from cli.archive.align_database import align_database
from cli.archive.hold_after_restore import hold_after_restore
from cli.archive.manifest import read_manifest
from cli.archive.restore_archive import NotEmpty, restore_archive
from cli.archive.storage import Storage
from cli.backup import databases, home_files
from cli.backup.dumps import SECRETS, Dump
from cli.format1.brokers import open_new_kafka
from cli.local.find_broker import report_waiting
from cli.local.run_state import UNFINISHED_RESTORE, lock_home
from services.billing.restore.hold import hold_invoicing
from services.status import restore_watch as status
from services.support.tickets.restore_database import pause_sign_in
from shared.database import DatabaseConfig, parsed_url, redacted_url
from shared.runtime.failpoints import failpoint
from shared.runtime.settings_file import SETTINGS_FILE, update_settings_file
from shared.security.private_files import write_atomically
from shared.settings import KAFKA_DEFAULTS_NAME
from shared.topics import JOURNAL, PROBE_RESULTS


def restore_installation(storage: Storage, home: Path, folder: Path, dump: Dump) -> Iterator[str]:
    """Restores Kafka, the databases and GARANT_HOME, and yields notes for the operator. While it runs, a
    marker file lists the servers that it fills. After a failure, a retry can thus tell the failed attempt's
    data from somebody else's."""
    manifest, marker, urls = read_manifest(storage), home / UNFINISHED_RESTORE, databases.find_urls(home)
    shutil.copytree(folder / SECRETS / "home", folder / "home", dirs_exist_ok=True)
    settings = home_files.read_new_settings(folder / "home", dump.home, home)
    content = f"{dump.name} secrets={any((folder / SECRETS).glob('*.db'))}"
    for config in urls:
        databases.prepare_dump(folder / f"{config.name}.db", folder / SECRETS / f"{config.name}.db", config)
    with lock_home(home, restores=True):
        earlier = marker.read_text().splitlines() if marker.exists() else []
        claims = list(_claim_databases(home, urls, content, earlier))
        write_atomically(marker, "\n".join(claims + earlier[len(claims) :]).encode())
        for spread, topic in (("TARGET", PROBE_RESULTS), ("ACCOUNT", JOURNAL)):
            layout = {f"GARANT_KAFKA_{spread}_PARTITIONS": str(manifest.partition_counts[topic.name])}
            update_settings_file(home / KAFKA_DEFAULTS_NAME, layout)
        with open_new_kafka(home) as kafka:
            claims.append(f"{manifest.began_at} {kafka.bootstrap}/{kafka.prefix}")
            with suppress(*[NotEmpty] if claims[-1] in earlier else []):
                restore_archive(kafka, storage, manifest, report_waiting)
            write_atomically(marker, "\n".join(claims).encode())
            for config, url in urls.items():
                if databases.is_empty(url, config):
                    databases.copy_database(folder / f"{config.name}.db", url, config)
                failpoint("restore.database.filled")
            yield from home_files.restore_files(folder / "home", home)
            for name in settings:
                if name.startswith("GARANT_BILLING_"):  # aligning billing depends on who issues invoices
                    os.environ.setdefault(name, settings[name])
            yield align_database(kafka, "billing", dumped_at=dump.dumped_at)
            align_database(kafka, "status")
            yield align_database(kafka, "support")
        yield hold_after_restore(dump.dumped_at)
        update_settings_file(home / SETTINGS_FILE, settings)
        marker.unlink()


def restore_one_database(home: Path, folder: Path, dump: Dump, service: str) -> None:
    """Fills the empty database of a stopped service, and notes the restore in it. The service catches up
    with Kafka when it starts. Raises NotEmpty."""
    config, url = next(
        (config, url) for config, url in databases.find_urls(home).items() if config.name == service
    )
    with lock_home(home):
        databases.delete_unused_file(url, config)
        if not databases.is_empty(url, config):
            raise NotEmpty(
                f"The {service} database still exists. Move {home / service}.db* away or, on PostgreSQL, "
                f"set {config.setting} to an empty database."
            )
        databases.prepare_dump(file := folder / f"{service}.db", folder / SECRETS / file.name, config)
        databases.copy_database(file, url, config)
        if service == "billing":
            hold_invoicing(home, dump.dumped_at)
        elif service == "support":
            pause_sign_in(home, dump.dumped_at)
        else:
            status.align_stopped(home)


def _claim_databases(
    home: Path, urls: Mapping[DatabaseConfig, str], dump: str, earlier: list[str]
) -> Iterator[str]:
    """Raises NotEmpty unless `home` and the databases are unused or hold only a failed restore's data. Yields
    a line for each database, for the file that marks an unfinished restore. `earlier` has the lines that a
    failed restore left in that file. If there are any, Kafka's and SQLite's files in `home` are deleted."""
    for path in [*home.glob("kafka"), *(file for one in urls for file in home.glob(f"{one.name}.db*"))]:
        if not earlier:
            raise NotEmpty(f"{home} already holds an installation. Move it away, or set GARANT_HOME.")
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    for config, url in urls.items():
        claim = f"{dump} {redacted_url(parsed_url(url, config))}"
        if [*urls.values()].count(url) > 1 or not (claim in earlier or databases.is_empty(url, config)):
            raise NotEmpty(f"Set {config.setting} to a database of its own, without tables.")
        yield claim
