"""How long the hourly backup of a running server takes when support's database holds many emails."""

from __future__ import annotations

import base64
import os
import subprocess
import tempfile
import zlib
from pathlib import Path
from unittest.mock import patch

from sqlalchemy import insert

from bench.row import Row
from bench.throughput import Line
from services.support.tables import SUPPORT_DATABASE, messages, raw_messages
from shared.clock import wall_clock
from shared.database import open_engine, write_transaction
from shared.database.schema import apply_migrations
from tests.kit.garant_up import GARANT, empty_environment, running

_EMAILS, _ATTACHMENT_BYTES = 10_000, 200_000


def measure() -> Line:
    """Times the second scheduled backup to a folder, with a passphrase."""
    ours = {name: value for name, value in os.environ.items() if not name.startswith("GARANT_")}
    with patch.dict(os.environ, ours, clear=True), tempfile.TemporaryDirectory() as folder:
        home = Path(folder) / "home"
        env = {name: one for name, one in empty_environment(home).items() if not name.endswith("_PARTITIONS")}
        env |= {"GARANT_BACKUP_TARGET": f"{folder}/target", "GARANT_BACKUP_PASSPHRASE": "bench"}
        size = _store_emails(home / "support.db")
        with running(env):
            _back_up(ours | env)
            return {"part": "backup", "bytes": size, **_back_up(ours | env)}


def _back_up(env: dict[str, str]) -> dict[str, int]:
    before = os.times()
    subprocess.run([GARANT, "backup", "--scheduled"], env=env, check=True, stdout=subprocess.DEVNULL)
    _, _, user_s, system_s, took_s = (now - then for now, then in zip(os.times(), before, strict=True))
    return {"took_s": round(took_s), "cpu_s": round(user_s + system_s)}


def _store_emails(file: Path) -> int:
    """Stores emails whose attachment is random, like a photo. Returns their size in the database."""
    # The same 100 emails (20 MB) repeat. A dump's compression looks back only 2 MiB, so it cannot notice.
    emails = [zlib.compress(base64.encodebytes(os.urandom(_ATTACHMENT_BYTES))) for _ in range(100)]
    row = {"mailbox": "bench", "uidvalidity": 1, "state": "discarded", "reason": "", "attachment_count": 1}
    row |= {"size": len(emails[0]), "received_at": wall_clock(), "ingested_at": wall_clock()}
    engine = open_engine(f"sqlite:///{file}", SUPPORT_DATABASE)
    with write_transaction(engine) as connection:
        apply_migrations(connection, SUPPORT_DATABASE)
    for number in range(1, _EMAILS + 1):
        own = {"message": number, "uid": number, "raw_digest": str(number), "content_digest": str(number)}
        with write_transaction(engine) as connection:
            connection.execute(insert(messages), row | own)
            connection.execute(
                insert(raw_messages), {"message": number, "data": emails[number % len(emails)]}
            )
    engine.dispose()
    return _EMAILS * len(emails[0])


def rows(line: Line) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "backup":
        return []
    what = f"An hourly backup with {line['bytes'] / 1e9:.1f} GB of emails"
    return [Row(what, f"{line['took_s']} s, with {line['cpu_s']} s of processor time")]
