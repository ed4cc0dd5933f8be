"""What `garant backup` and `garant platform check` do when the target is missing, another one, or full."""

from __future__ import annotations

import json
import os
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from pathlib import Path
from threading import Thread
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from cli.archive.manifest import read_manifest
from cli.archive.read_archive import check_files
from cli.archive.storage import Storage
from cli.archive.write_archive import BeyondRepair
from cli.backup import command, databases, dumps, home_files, target
from cli.local.ports import free_port
from cli.main import app
from cli.platform import check, check_backups
from services.status.settings import DATABASE
from shared.database import migrate, open_engine, write_transaction
from shared.database.schema import apply_migrations
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS
from tests.cli.kit.archives import s3  # noqa: F401
from tests.system.faults.small_disk import SmallDisk, mounted, small_disk

Backup = Callable[..., str]
"""Runs `garant backup`, and returns the reason that the support service was given; empty for a success."""


class Support(BaseHTTPRequestHandler):
    """Records what is reported."""

    reports: list[tuple[str, Any]]
    backed_up_at: str | None

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"backed_up_at": self.backed_up_at, "review": None}).encode())

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.reports.append((self.path, json.loads(body or "null")))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(autouse=True)
def home(clean_environment: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Path]:
    Support.reports, Support.backed_up_at = [], None
    (home := tmp_path / "home").mkdir()
    with ThreadingHTTPServer(("127.0.0.1", 0), Support) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        clean_environment.setenv("GARANT_HOME", str(home))
        clean_environment.setenv("GARANT_SUPPORT_URL", f"http://127.0.0.1:{server.server_port}")
        clean_environment.setenv("GARANT_SUPPORT_TOKEN", "t" * 40)
        clean_environment.setenv("GARANT_BACKUP_TARGET", str(tmp_path / "share"))
        yield home
        server.shutdown()


@pytest.fixture
def backup(monkeypatch: pytest.MonkeyPatch) -> Iterator[Backup]:
    nights = (datetime(2027, 1, 1, tzinfo=UTC) + timedelta(days) for days in count())
    monkeypatch.setattr(command, "datetime", SimpleNamespace(now=lambda _: next(nights)))

    def run(*arguments: str, **settings: str) -> str:
        environment = {f"GARANT_BACKUP_{name.upper()}": value for name, value in settings.items()}
        result = CliRunner(env=environment).invoke(app, ["backup", *arguments])
        ((path, body),), Support.reports = Support.reports, []
        assert path == ("/backups/failure" if result.exit_code else "/backups")
        return body["reason"] if result.exit_code else ""

    handler = signal.getsignal(signal.SIGTERM)
    yield run
    signal.signal(signal.SIGTERM, handler)


@pytest.fixture
def installation(home: Path, topics: KafkaSettings) -> None:
    for config, url in databases.find_urls(home).items():
        with write_transaction(engine := open_engine(url, config)) as connection:
            apply_migrations(connection, config)
        engine.dispose()


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_a_target_without_the_last_backup_is_refused_unless_that_is_meant(
    backup: Backup, tmp_path: Path
) -> None:
    share = tmp_path / "share"
    assert not backup()
    share.rename(tmp_path / "first")
    assert "--new-archive" in backup()
    assert "--new-archive" in backup(str(share), target="")
    assert "--new-archive" in backup(target=str(tmp_path / "misspelt"))
    assert not share.exists()
    assert not backup(str(tmp_path / "a copy for once"))
    assert not backup("--new-archive")
    assert not backup()
    shutil.rmtree(share)
    (tmp_path / "first").rename(share)
    assert "does not have this installation's last backup" in backup()


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_an_empty_database_in_place_of_a_lost_one_is_not_backed_up_unless_that_is_meant(
    backup: Backup, home: Path
) -> None:
    assert not backup()
    (config, url), *_ = databases.find_urls(home).items()
    for file in home.glob(f"{config.name}.db*"):
        file.unlink()
    with write_transaction(engine := open_engine(url, config)) as connection:
        apply_migrations(connection, config)
    engine.dispose()
    assert "garant restore --only billing" in backup()
    assert not backup("--new-archive")
    assert not backup()


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_the_database_of_a_waiting_service_is_backed_up_only_once_somebody_goes_on_with_it(
    backup: Backup, home: Path
) -> None:
    assert not backup()
    for file in home.glob("status.db*"):
        file.unlink()
    migrate(engine := open_engine(f"sqlite:///{home}/status.db", DATABASE), DATABASE, marks_new=True)
    engine.dispose()
    assert "The status database is empty" in backup("--new-archive")
    assert CliRunner().invoke(app, ["archive", "align", "status"]).exit_code == 0
    assert not backup()


@pytest.mark.slow
@pytest.mark.usefixtures("installation", "s3")
@pytest.mark.parametrize("first", ["", "share"])
def test_backups_leave_the_own_disk_without_a_flag_and_take_the_archive_along(
    backup: Backup, home: Path, tmp_path: Path, first: str, topics: KafkaSettings
) -> None:
    own, bucket = (
        Storage(str(tmp_path / (first or "home/local-backups"))),
        Storage(f"s3://archive/to-{first}"),
    )
    publish_and_expire = expiring_record(topics)
    next(publish_and_expire)
    assert not any(backup(target=first and own.location) for _ in range(3))
    assert len(dumps.list_dumps(own)) == (3 if first else 2)
    next(publish_and_expire, None)
    assert "GARANT_BACKUP_PASSPHRASE" in backup(target=bucket.location)
    assert not backup(target=bucket.location, unencrypted="true")
    assert sum(file.records for one in read_manifest(bucket).partitions for file in one.files) == 1
    check_files(bucket, read_manifest(bucket))
    assert "--new-archive" in backup(target="s3://archive/misspelt", unencrypted="true")
    assert not backup(target="")  # back to the folder beside the data
    for path in bucket.list_files("dumps"):
        bucket.delete(path)
    assert "--new-archive" in backup(target=bucket.location, unencrypted="true")


def expiring_record(kafka: KafkaSettings) -> Iterator[None]:
    """Publishes a record to the topic of probe results, and then deletes it, as retention does."""
    topic, servers = kafka.topic(PROBE_RESULTS), {"bootstrap.servers": kafka.bootstrap}
    with Producer(servers) as producer:
        producer.produce(topic, b"{}", b"shop", partition=0)
    yield
    with AdminClient(servers) as admin:
        assert [
            one.result(30).low_watermark
            for one in admin.delete_records([TopicPartition(topic, 0, 1)]).values()
        ] == [1]


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_a_backup_that_could_fill_the_own_disk_is_skipped_and_loses_no_dump(
    backup: Backup, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert not backup(target="")
    kept = (local := Storage(str(home / "local-backups"))).list_files()
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=2**30))
    assert CliRunner(env={"GARANT_BACKUP_TARGET": ""}).invoke(app, ["backup", "--scheduled"]).exit_code == 1
    ((_, failure),) = Support.reports
    assert (failure["reason"][:22], failure["is_lasting"]) == ("The backup was skipped", True)
    assert local.list_files() == kept


def test_a_backup_that_only_the_support_service_remembers_is_missed(backup: Backup) -> None:
    Support.backed_up_at = "2026-12-01T03:15:00.000Z"
    assert "--new-archive" in backup()


def test_not_even_the_first_backup_goes_to_a_share_that_is_not_mounted(
    backup: Backup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    line = f"nas:/backups {tmp_path}/my\\040share/ nfs nofail 0 0\n"
    for name, text in (("_FSTAB", f"# a comment\n\n/dev/a / ext4\n{line}"), ("_MOUNTED", "")):
        monkeypatch.setattr(target, name, tmp_path / name)
        (tmp_path / name).write_text(text)
    folder = str(tmp_path / "my share/garant")
    assert "is not mounted" in backup(folder) == backup(folder, "--new-archive")
    assert "is not mounted" not in backup(str(tmp_path / "my share 2"))
    (tmp_path / "_MOUNTED").write_text(line)
    assert "is not mounted" not in backup(folder)


@pytest.mark.parametrize(("kind", "is_remote"), [("nfs4", True), ("fuse.sshfs", True), ("ext4", False)])
def test_a_second_disk_is_not_another_machine(home: Path, monkeypatch, kind: str, is_remote: bool) -> None:
    monkeypatch.setattr(target, "_MOUNTED", home / "mounts")
    (home / "mounts").write_text(f"a /mnt cifs\nb /mnt/b autofs\nb /mnt/b {kind}\n")
    monkeypatch.setattr(target, "_find_device", lambda path: path.is_relative_to("/mnt/b"))
    assert target.is_on_another_machine(Storage("/mnt/b/garant"), home) == is_remote
    assert not target.is_on_another_machine(Storage("/mnt/b/home/local-backups"), Path("/mnt/b/home"))


@pytest.mark.parametrize(("apart", "is_lasting"), [("", True), ("true", False)])
def test_hourly_backups_do_not_hide_a_crontabs_failure(backup: Backup, apart: str, is_lasting: bool) -> None:
    CliRunner(env={"GARANT_BACKUP_APART": apart or None}).invoke(app, ["backup", "ftp://nas/garant"])
    assert [failure["is_lasting"] for _, failure in Support.reports] == [is_lasting]


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_a_folder_that_is_moved_to_a_share_needs_a_passphrase_and_gets_no_secrets(
    backup: Backup, home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert not backup(target="")
    (home / "local-backups").rename(share := tmp_path / "nas")
    (home / "local-backups").symlink_to(share)
    monkeypatch.setattr(target, "_find_device", lambda path: path == share)
    assert "GARANT_BACKUP_PASSPHRASE" in backup(target="") == backup(target=str(share))
    assert not backup(target="", unencrypted="true")
    first, second = (
        dumps.read_index(Storage(str(share)), one) for one in dumps.list_dumps(Storage(str(share)))
    )
    assert [any(file.startswith(dumps.SECRETS) for file in one.files) for one in (first, second)] == [
        True,
        False,
    ]
    assert "GARANT_BACKUP_PASSPHRASE" in backup(target="")


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    with small_disk(tmp_path / "share", 4) as mounted_disk:
        yield mounted_disk


@mounted
@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_keeping_fewer_frees_a_full_target_but_never_costs_the_newest_dump(
    backup: Backup, tmp_path: Path, disk: SmallDisk, request: pytest.FixtureRequest
) -> None:
    storage = Storage(str(disk.folder))
    request.getfixturevalue("clean_environment").setenv("GARANT_BACKUP_UNENCRYPTED", "true")
    assert not any(backup() for _ in range(3))
    disk.fill()
    assert "lower GARANT_BACKUP_KEEP" in backup()
    assert len(dumps.list_dumps(storage)) == 3
    assert not backup(keep="1")
    (newest,) = dumps.list_dumps(storage)
    disk.fill()
    assert "No space left" in backup(keep="1")
    dumps.read_dump(storage, dumps.read_index(storage, newest), tmp_path / "out", "")


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_hourly_dumps_are_extra_and_do_not_read_the_whole_archive(
    backup: Backup, home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_archive, checked, storage = command.write_archive, [], Storage(str(tmp_path / "share"))

    def run(*times: str, scheduled: bool = True, keep: str = "4", is_damaged: bool = False) -> list[str]:
        def write(*arguments: Any, quick: bool) -> None:
            write_archive(*arguments, quick=quick)
            checked.extend([] if quick else [at])
            if is_damaged:
                raise BeyondRepair("An old file is damaged.")

        monkeypatch.setattr(command, "write_archive", write)
        for at in times:
            now = datetime.fromisoformat(f"2027-01-{at}:15Z")
            monkeypatch.setattr(command, "datetime", SimpleNamespace(now=lambda _, now=now: now))
            assert bool(backup(*["--scheduled"] * scheduled, keep=keep)) == is_damaged
        return [name[6:11] for name in dumps.list_dumps(storage)]

    run("01T22", "01T23", "05T00", "05T01")
    (home / ".restored-dump").write_text("20270105T011500Z")
    run("05T02", scheduled=False)
    kept = run("05T03", "05T04", "05T05", "05T06")
    assert kept == ["01T22", "05T00", "05T01", "05T02", "05T04", "05T05", "05T06"]
    run("06T00", is_damaged=True)
    run("06T01")
    assert run("06T02", keep="1") == ["06T02"]
    assert checked == ["01T22", "05T00", "05T02", "06T00", "06T01"]


@pytest.mark.slow
@pytest.mark.usefixtures("installation")
def test_slow_backups_skip_hours_and_say_so_but_always_run_by_hand(
    backup: Backup, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "cli.backup.pace.time", SimpleNamespace(time=time.time, monotonic=count(0, 1_000).__next__)
    )
    assert not backup("--scheduled")
    assert "only every 4 hours" in CliRunner().invoke(app, ["backup", "--scheduled"]).output
    assert Support.reports.pop() == (
        "/backups",
        {"every_hours": 4, "is_elsewhere": False, "encryption": "none"},
    )
    skipped = CliRunner().invoke(app, ["backup", "--scheduled"])
    assert (skipped.exit_code, skipped.output[:17], Support.reports) == (0, "No backup is due.", [])
    assert not backup()


def test_wrong_settings_are_reported_as_a_failed_backup(backup: Backup, home: Path) -> None:
    assert "a folder of its own" in backup(target=str(home))
    assert "GARANT_BACKUP_KEEP" in backup(keep="none")
    assert "no-such-file" in backup(passphrase_file="no-such-file")  # noqa: S106
    assert "Check GARANT_HOME" in backup()
    assert len(backup(passphrase_file="long/" * 300)) == 1_000
    (home / "kafka").mkdir()
    assert "Garant is not running" in backup()


def test_a_defect_and_a_shutdown_are_reported_too(backup: Backup, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(databases, "find_urls", lambda _: int("hush"))
    assert backup() == "An unexpected ValueError occurred. Run `garant backup` to see the details."
    monkeypatch.setattr(databases, "find_urls", lambda _: signal.raise_signal(signal.SIGTERM))
    assert "was stopped" in backup()


def test_the_lost_and_found_of_a_disk_in_the_home_is_left_out(home: Path, tmp_path: Path) -> None:
    Storage(str(home)).write("disk/lost+found/#12", b"")
    assert list(home_files.collect_files(home, tmp_path / "plain", tmp_path / "secret")) == []


@pytest.fixture
def checked(monkeypatch: pytest.MonkeyPatch) -> Callable[..., str]:
    """Runs `garant platform check` without Kafka, and returns its line about backups."""
    monkeypatch.setattr(check, "check_kafka", lambda *_: [])

    def run(*arguments: str, **environment: str) -> str:
        result = CliRunner(env=environment).invoke(app, ["platform", "check", "sla", *arguments])
        line = "".join(one for one in result.output.splitlines() if ": backups: " in one)
        assert result.exit_code == line.startswith("error"), result.output
        return line

    return run


@pytest.mark.slow
def test_the_check_fails_only_for_a_malformed_setting(
    checked: Callable[..., str], home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert checked(GARANT_BACKUP_TARGET="") == checked("--no-outside") == ""
    for wrong in (
        {"GARANT_BACKUP_TARGET": "ftp://a"},
        {"GARANT_BACKUP_TARGET": "s3://"},
        {"GARANT_BACKUP_KEEP": "0"},
    ):
        assert checked(**wrong).startswith("error")
    with monkeypatch.context() as patch:
        patch.setattr(os, "access", lambda path, mode: mode != os.W_OK and Path(path).exists())
        assert "may not write" in check_backups._try_target().text
    assert checked(GARANT_BACKUP_TARGET="/no-such-share/garant").startswith("warning")
    (home / ".last-dumps").mkdir()
    assert checked().startswith("warning: backups: target: /")
    assert "last backup" in checked()


def test_the_check_warns_of_a_target_that_does_not_answer_in_time(
    checked: Callable[..., str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(check_backups, "_WAIT_S", 0)
    assert checked().startswith("warning: backups: target: it does not answer")


@pytest.mark.slow
@pytest.mark.usefixtures("s3", "installation")
def test_the_check_tries_a_bucket(
    checked: Callable[..., str], backup: Backup, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GARANT_BACKUP_TARGET", "s3://archive/garant")
    assert "Set GARANT_BACKUP_PASSPHRASE" in checked()
    monkeypatch.setenv("GARANT_BACKUP_UNENCRYPTED", "true")
    assert checked().endswith("is on record yet: run `garant backup`.")
    assert not backup()
    assert checked() == "ok: backups: target: s3://archive/garant has the last backup"
    (home / ".backup-pace").write_text('{"took_s": [700, 900]}')
    assert checked().endswith("only every 3 hours.")
    assert checked(GARANT_BACKUP_TARGET="s3://misspelt/garant").startswith("warning")
    assert checked(AWS_SECRET_ACCESS_KEY="wrong").startswith("warning")  # noqa: S106
    assert checked(AWS_ENDPOINT_URL=f"http://127.0.0.1:{free_port()}").startswith("warning")
