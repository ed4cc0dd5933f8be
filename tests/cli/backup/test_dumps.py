"""What a dump holds, and when it counts."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from sqlalchemy import insert

from cli.archive.storage import ArchiveDamaged, Storage
from cli.backup import databases, dumps, home_files
from services.probe.checks.request_headers import SecretUnavailable
from services.probe.configuration.agents_file import load
from services.support.tables import SUPPORT_DATABASE, outgoing_emails
from shared.runtime.settings_file import read_settings_file
from shared.security.link_secrets import PURPOSE
from tests.kit.databases import migrated_database

PROBES = """
locations: [local]  # the key was hush
targets:
  - target: shop
    name: Bäckerei
    host: shop.example
    checks:
      - {kind: https, path: "/a?key=hush", status: 200, contains: "no"}
      - {kind: https, path: /b, headers: [{name: Accept, value: text/html}, {name: X-Pass, value: hush}]}
      - {kind: https, path: /c, headers: [{name: X-Pass, env: GARANT_SHOP}]}
"""


def write(storage: Storage, folder: Path, day: int) -> str:
    folder.mkdir(exist_ok=True)
    (folder / "a.db").write_bytes(b"0123456789")
    dump = dumps.Dump(f"202701{day:02}T010000Z", "/home", b"")
    dumps.write_dump(storage, dump, folder, "")
    return dump.name


def test_pruning_counts_only_complete_dumps_and_spares_all_else(tmp_path: Path) -> None:
    storage = Storage(str(tmp_path / "target"))
    names = [write(storage, tmp_path / "in", day) for day in (1, 2, 3, 4, 9)]  # a wrong clock made the last
    storage.delete(f"dumps/{names[2]}.index")
    storage.write("dumps/mine.gz", b"")
    dumps.prune_dumps(storage, names[3], keep=2)
    assert {Path(one).name.split(".")[0] for one in storage.list_files()} == {names[1], *names[3:], "mine"}


def test_damage_to_any_piece_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dumps, "_PIECE_BYTES", 4)
    storage = Storage(str(tmp_path / "target"))
    name = write(storage, tmp_path / "in", 1)
    for path in storage.list_files():
        good = storage.read(path)
        for bad in (b"", good[:-3], good[:12] + bytes([good[12] ^ 1]) + good[13:]):
            storage.write(path, bad)
            with pytest.raises(ArchiveDamaged):
                dumps.read_dump(storage, dumps.read_index(storage, name), tmp_path / "out", "")
        storage.write(path, good)
    dumps.read_dump(storage, dumps.read_index(storage, name), tmp_path / "out", "")
    assert (tmp_path / "out/a.db").read_bytes() == b"0123456789"


def test_files_keep_their_settings_and_lose_their_secrets(tmp_path: Path) -> None:
    home, plain = tmp_path / "home", tmp_path / "plain"
    home.mkdir()
    sources = (
        path
        for one in ("cli", "services", "shared")
        for path in (Path(__file__).parents[3] / one).rglob("*.py")
    )
    fields = {one for path in sources for one in re.findall(r"^    (\w+): SecretStr", path.read_text(), re.M)}
    kept = {"GARANT_SUPPORT_ADDRESS": "help@a.example", "GARANT_BACKUP_TARGET": "s3://a/b"}
    secret = {f"GARANT_A_{one.upper()}": "hush" for one in fields}
    secret |= {"GARANT_SHOP": "hush", "https_proxy": "http://me:hush@a.example", "PGPASSWORD": "hush"}
    (home / "garant.env").write_text("# hush\n" + "".join(f"{k}={v}\n" for k, v in (kept | secret).items()))
    (home / "probes.yaml").write_text(PROBES, "utf-16")
    (home / "shop-key").write_text("hush")
    notes = "\n".join(home_files.collect_files(home, plain, tmp_path / "secret"))
    assert all(one in notes for one in (*secret, "shop-key", "X-Pass of shop", "query string"))
    assert "hush" not in notes + "".join(one.read_text() for one in plain.iterdir())
    assert read_settings_file(plain / "garant.env") == kept
    (old,), (new,) = (load(one / "probes.yaml").targets for one in (home, plain))
    for before, check in zip(old.checks, new.checks, strict=True):
        assert check.model_copy(update={"path": before.path, "headers": before.headers}) == before
        with pytest.raises(SecretUnavailable):  # so it is unknown, not down
            check.request_headers()


def test_the_new_home_wins_and_never_gets_the_old_servers(tmp_path: Path) -> None:
    old, home = tmp_path / "old", tmp_path / "home"
    for folder, settings in (
        (old, "AWS_REGION=a GARANT_PROBES=/old/p GARANT_KAFKA_BOOTSTRAP=a:1 GARANT_STATUS_DATABASE_URL=a"),
        (home, "AWS_REGION=b GARANT_PROBES="),
    ):
        folder.mkdir()
        (folder / "garant.env").write_text(settings.replace(" ", "\n"))
        (folder / "p").write_text(folder.name)
    assert home_files.read_new_settings(old, "/old", home) == {"GARANT_PROBES": str(home / "p")}
    assert len(list(home_files.restore_files(old, home))) == 1
    assert [(home / one).read_text() for one in ("p", "p.restored")] == ["home", "old"]


def test_no_sign_in_link_stays_in_the_bytes_of_a_dump(tmp_path: Path) -> None:
    file, secrets = tmp_path / "dump.db", tmp_path / "secrets.db"
    with migrated_database("sqlite", tmp_path, SUPPORT_DATABASE) as engine:
        with engine.begin() as connection:
            connection.exec_driver_sql("PRAGMA secure_delete = OFF")
            row = {"purpose": PURPOSE, "state": "waiting", "attempts": 0, "created_at": 0}
            for id in ("waiting", "sent"):
                connection.execute(
                    insert(outgoing_emails).values(id=id, message_id=id, data=b"hush" * 9_000, **row)
                )
            connection.exec_driver_sql("UPDATE outgoing_emails SET data = NULL WHERE id = 'sent'")
        databases.copy_database(str(engine.url), file, SUPPORT_DATABASE)
    list(databases.split_secrets(file, secrets))
    assert b"hush" not in file.read_bytes()
    databases.prepare_dump(file, secrets, SUPPORT_DATABASE)
    assert b"hush" in file.read_bytes()
