"""An installation that nobody has told where to back up, from its first start to a bucket."""

from __future__ import annotations

import os
import sqlite3
import time
from contextlib import closing
from pathlib import Path

import httpx2
import pytest

from cli.archive.storage import Storage
from cli.backup import dumps
from services.status.settings import DATABASE
from shared.database import migrate, open_engine
from shared.runtime.settings_file import update_settings_file
from tests.cli.kit.archives import s3  # noqa: F401
from tests.kit.garant_up import STAFF, empty_environment, garant_in, running
from tests.kit.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("clean_environment", "s3", "kafka")]


def leave_empty_database(home: Path) -> None:
    """Does what the status service does when it starts without its database."""
    migrate(engine := open_engine(f"sqlite:///{home}/status.db", DATABASE), DATABASE, marks_new=True)
    engine.dispose()


def test_backups_begin_beside_the_data_and_move_to_a_bucket_without_a_flag(tmp_path: Path) -> None:
    home = tmp_path / "home"
    environment = empty_environment(home) | {"GARANT_BACKUP_APART": ""}
    local, bucket = Storage(str(home / "local-backups")), Storage("s3://archive/moved")

    def let_an_hour_pass() -> None:
        os.utime(home / ".backup-started", (time.time() - 3_601,) * 2)

    with (
        running(environment) as garant,
        httpx2.Client(base_url=f"http://127.0.0.1:{environment['GARANT_CONSOLE_PORT']}", timeout=60) as web,
    ):
        web.post("/sign-in", data={"person": STAFF}, headers={"Sec-Fetch-Site": "same-origin"})
        eventually(lambda: "Back up to another machine" in web.get("/today").text)
        assert "On this machine only" in web.get("/system").text
        assert "would be lost with this machine" in garant("platform", "check")
        garant("backup")
        keys = garant("evidence", "keys", "list")

    (home / "status.db").unlink()
    leave_empty_database(home)
    assert "not restored" not in garant_in(environment)("restore", "--only", "status")
    update_settings_file(home / "garant.env", {"GARANT_BACKUP_PASSPHRASE": "replaced while Garant runs"})
    with closing(sqlite3.connect(home / "status.db")) as db:
        assert db.execute("SELECT count(private_key) FROM signing_keys").fetchall() == [(1,)]

    with (
        running(environment) as garant,
        httpx2.Client(base_url=f"http://127.0.0.1:{environment['GARANT_CONSOLE_PORT']}", timeout=60) as web,
    ):
        web.post("/sign-in", data={"person": STAFF}, headers={"Sec-Fetch-Site": "same-origin"})
        assert garant("evidence", "keys", "list") == keys
        # The edited settings make a backup due at the start, which must not race with the edits below.
        eventually(lambda: dumps.read_index(local, dumps.list_dumps(local)[-1]).is_all_encrypted)
        update_settings_file(home / "garant.env", {"GARANT_BACKUP_TARGET": bucket.location})
        update_settings_file(home / "garant.env", {"GARANT_BACKUP_PASSPHRASE": ""})
        assert "GARANT_BACKUP_PASSPHRASE" in garant("backup", status=1)
        assert bucket.list_files() == []
        update_settings_file(home / "garant.env", {"GARANT_BACKUP_PASSPHRASE": "several random words"})
        let_an_hour_pass()
        eventually(lambda: "Back up to another machine" not in web.get("/today").text)
        dump = dumps.read_index(bucket, *dumps.list_dumps(bucket))
        assert dump.is_all_encrypted
        dumps.read_dump(bucket, dump, tmp_path / "opened", "several random words")
        assert len(dumps.list_dumps(local)) == 2
        assert "ok: backups" in garant("platform", "check")

        settings = (home / "garant.env").read_text()
        (home / "garant.env").write_text(f"{settings}GARANT_BACKUP_KEEP='3\n")

        def shows_the_mistake() -> bool:
            let_an_hour_pass()
            return "write one setting on each line" in web.get("/system").text

        eventually(shows_the_mistake)
        (home / "garant.env").write_text(settings)
