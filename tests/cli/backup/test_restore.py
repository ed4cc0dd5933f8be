"""`garant backup` and `garant restore` with real servers."""

from __future__ import annotations

import gzip
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import NullPool, create_engine

from cli.archive.storage import Storage
from cli.backup import databases, dumps
from cli.local.ports import free_port
from garant.client import SUPPORT
from garant.client.support.backups import GET_BACKUPS
from services.billing.tables import BILLING_DATABASE
from shared.runtime.settings_file import read_settings_file
from tests.cli.kit.archives import s3  # noqa: F401
from tests.cli.kit.commands import refusal, run
from tests.kit.garant_up import garant_in, new_environment, running, running_with_history
from tests.system.upgrade.releases import database_settings, empty_databases, unpack

pytestmark = pytest.mark.usefixtures("clean_environment")


def query(file: Path, sql: str) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        return db.execute(sql).fetchall()


def read_tables(file: Path) -> dict[object, set[tuple[object, ...]]]:
    ours = "type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'ticket_words_*'"
    names = query(file, f"SELECT name FROM sqlite_master WHERE {ours}")  # noqa: S608
    return {name: set(query(file, f"SELECT * FROM {name}")) for (name,) in names}  # noqa: S608


@pytest.mark.slow
@pytest.mark.needs("postgresql")
def test_the_databases_of_a_release_go_to_postgresql_and_back_unchanged(tmp_path: Path) -> None:
    home = unpack("0.2.0", "home", tmp_path)
    with empty_databases(tmp_path) as urls:
        for config in databases.find_urls(home):
            file = home / f"{config.name}.db"
            databases.prepare_dump(file, tmp_path / "no-secrets.db", config)
            if config is BILLING_DATABASE:
                query(file, "UPDATE sqlite_sequence SET seq = 41")
            databases.copy_database(file, urls[config.name], config)
            databases.copy_database(urls[config.name], tmp_path / file.name, config)
            assert read_tables(tmp_path / file.name) == read_tables(file)
        with create_engine(urls["status"], poolclass=NullPool).connect() as connection:
            step = "SELECT nextval('incident_updates_number_seq') - max(number) FROM incident_updates"
            assert connection.exec_driver_sql(step).scalar() == 1
    assert ("credit_queue", 41) in query(tmp_path / "billing.db", "SELECT * FROM sqlite_sequence")
    search = "SELECT rowid FROM ticket_words WHERE words LIKE '%the%'"
    assert query(tmp_path / "support.db", search) == query(home / "support.db", search) != []


@pytest.mark.slow
def test_one_lost_database_is_restored_beside_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home, target = unpack("0.2.0", "home", tmp_path), tmp_path / "target"
    monkeypatch.setenv("GARANT_HOME", str(home))
    (folder := tmp_path / "dump").mkdir()
    for config in databases.find_urls(home):
        databases.copy_database(home / f"{config.name}.db", folder / f"{config.name}.db", config)
    dumps.write_dump(Storage(str(target)), dumps.Dump("20270105T031500Z", str(home), b""), folder, "")
    invoices, support = read_tables(home / "billing.db")["invoices"], (home / "support.db").read_bytes()
    assert "billing database still exists" in refusal("restore --only billing", str(target))
    for file in home.glob("billing.db*"):
        file.unlink()
    assert "Start Garant" in run("restore --only billing", str(target)).output
    assert read_tables(home / "billing.db")["invoices"] == invoices != set()
    assert (home / "support.db").read_bytes() == support
    assert query(home / "billing.db", "SELECT count(*) FROM unconfirmed_restores") != [(0,)]
    for service in ("billing", "status", "support"):
        for file in home.glob(f"{service}.db*"):
            file.unlink()
        run(f"restore --only {service}", str(target))
        assert query(
            home / f"{service}.db", "SELECT subject FROM activity WHERE action = 'restore.noticed'"
        ) == [(service,)]


@pytest.mark.scenario
@pytest.mark.needs("postgresql")
@pytest.mark.usefixtures("s3")
def test_an_installation_moves_to_a_new_home_and_on_to_postgresql(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    old, new, target = tmp_path / "old", tmp_path / "new", "s3://archive/garant"
    old.mkdir()
    (old / "garant.env").write_text(
        f"GARANT_BACKUP_TARGET={target}\nGARANT_BACKUP_PASSPHRASE=hush é\n"
        "GARANT_STATUS_WEBHOOK_ALLOW_HTTP=true\nGARANT_STATUS_WEBHOOK_ALLOW_PRIVATE=true\n"
        'GARANT_SECRET_SHOP=it\'s "hush"\n'
    )
    with running_with_history(old) as environment:
        garant = garant_in(environment)
        garant("webhook", "add", f"http://127.0.0.1:{environment['GARANT_DEMO_HTTP_PORT']}/hush-hush")
        assert "encrypted" in garant("backup")
        assert SUPPORT.call(GET_BACKUPS).backed_up_at
        keys = garant("evidence", "keys", "list")
    ((key, private),) = query(old / "status.db", "SELECT key, private_key FROM signing_keys")
    storage, token = Storage(target), (old / "console.token").read_text()
    for path in storage.list_files():
        data = gzip.decompress(storage.read(path)) if path.endswith((".gz", ".index")) else storage.read(path)
        hidden = ("hush é", "hush-hush", "whsec_", private, token, "SQLite format", "emily.ward@")
        assert not any(one.encode() in data for one in hidden), path

    environment = environment | {
        "GARANT_HOME": str(new),
        "GARANT_PUBLIC_APART": "true",
        "GARANT_STATUS_ORIGIN_PORT": str(free_port()),
    }
    environment = {name: value for name, value in environment.items() if "PARTITIONS" not in name}

    def restore(*options: str, status: int = 0, **settings: str) -> str:
        settings = {f"GARANT_{k}": v for k, v in ({"BACKUP_PASSPHRASE": "hush e\u0301"} | settings).items()}
        return garant_in(environment | settings)("restore", target, *options, status=status)

    assert "already holds" in restore(HOME=str(old), status=1)
    assert "Wrong passphrase" in restore(BACKUP_PASSPHRASE="other", status=1)  # noqa: S106
    assert [one.name for one in new.iterdir()] == [".backup.lock"]
    (new / "support.token").mkdir()  # so that it fails late
    restore(status=1)
    assert "has not finished" in garant_in(environment)("up", status=1)
    (new / "support.token").rmdir()
    assert "Invoicing waits" in restore()
    assert (new / "console.token").read_text() == token
    assert [(new / ".restored-dump").read_text()] == dumps.list_dumps(storage)
    assert read_settings_file(new / "garant.env")["GARANT_SECRET_SHOP"] == 'it\'s "hush"'  # noqa: S105
    with running(environment) as garant:
        elsewhere = garant_in(environment | {"GARANT_BACKUP_TARGET": str(tmp_path / "share")})
        assert "--new-archive" in elsewhere("backup", status=1)
        assert "--new-archive" in str(query(new / "support.db", "SELECT reason FROM backup_failures"))
        garant("verify")
        assert garant("evidence", "keys", "list") == keys
        assert query(new / "status.db", "SELECT * FROM webhooks")
        garant_in(environment | {"GARANT_BACKUP_KEEP": "1"})("backup")
        assert len(dumps.list_dumps(storage)) == 1
        query(old / "status.db", "UPDATE signing_keys SET key = 'other'")
        stranger = garant_in(environment | {"GARANT_STATUS_DATABASE_URL": f"sqlite:///{old}/status.db"})
        assert "another installation" in stranger("backup", status=1)
        assert "tickets, emails, invoices" in restore("--without-secrets", HOME=str(tmp_path / "x"), status=1)
        (new / ".backup-passphrase").unlink()  # as after an upgrade
        assert "Only the secrets are encrypted" in garant("backup")

    request.getfixturevalue("topics")
    with empty_databases(tmp_path) as urls:
        environment = new_environment(tmp_path / "pod") | database_settings(urls)
        restore("--without-secrets", FAILPOINTS="restore.database.filled:2", status=-9)
        assert "webhooks: add them again" in restore("--without-secrets")
        assert "without tables" in restore(status=1)
        with running(environment) as garant:
            garant("verify")
            assert key in garant("evidence", "keys", "list", "--json")
            assert "GARANT_BACKUP_UNENCRYPTED" in garant("backup", status=1)
            assert "has no secrets" in garant_in(environment | {"GARANT_BACKUP_UNENCRYPTED": "true"})(
                "backup"
            )
