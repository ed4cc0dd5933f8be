"""What commit 06bff0f3 has left in `fixture/`, and how a test gets a copy of it.

Two installations lived through `story.py`, one on each kind of database. Each has a folder:

| file | what |
| --- | --- |
| sqlite/home.tar.xz | the folder of `garant up`: Kafka's disk, the databases, the agents' folders |
| postgresql/SERVICE.sql.xz | the dumps of the databases |
| backup.tar.xz | the folder of `garant backup write` with two cuts; the last one matches the databases |
| answers.json.xz | what the APIs answered in the end, by service and path: "billing /invoices" |
| sqlite/history.jsonl.xz, replayed.jsonl.xz | the journal as a replay file, and the output of its replay |

`files/` has samples of what people wrote for it, and in `as-read.json` what it made of the YAML files.
"""

from __future__ import annotations

import json
import lzma
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from sqlalchemy import NullPool, create_engine

from tests.kit.databases import empty_url

FIXTURE = Path(__file__).parents[1] / "format1" / "fixture"
DATABASES = ("billing", "support", "notify", "status")


def unpack_home(folder: Path) -> Path:
    return _unpack("sqlite", "home", folder)


def unpack_backup(kind: str, folder: Path) -> Path:
    """`kind` is "sqlite" or "postgresql", here and below."""
    return _unpack(kind, "backup", folder)


def unpack_replay_file(folder: Path) -> Path:
    file = folder / "history.jsonl"
    file.write_bytes(_read("sqlite", file.name))
    return file


def recorded_replay() -> list[dict[str, Any]]:
    return [json.loads(line) for line in _read("sqlite", "replayed.jsonl").splitlines()]


def recorded_answers(kind: str) -> dict[str, Any]:
    return json.loads(_read(kind, "answers.json"))


@contextmanager
def old_databases(kind: str, folder: Path) -> Iterator[dict[str, str]]:
    """The URL of a copy of each service's database. Those on SQLite are in `folder`/home."""
    if kind == "sqlite":
        home = unpack_home(folder)
        yield {service: f"sqlite:///{home / service}.db" for service in DATABASES}
        return
    with ExitStack() as stack:
        urls = {service: stack.enter_context(empty_url(kind, folder)) for service in DATABASES}
        for service, url in urls.items():
            with create_engine(url, poolclass=NullPool).begin() as connection:
                connection.connection.driver_connection.execute(_read(kind, f"{service}.sql"))
        yield urls


def _read(kind: str, name: str) -> bytes:
    return lzma.decompress((FIXTURE / kind / f"{name}.xz").read_bytes())


def _unpack(kind: str, name: str, folder: Path) -> Path:
    with tarfile.open(FIXTURE / kind / f"{name}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder / name
