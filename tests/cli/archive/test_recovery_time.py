"""The time that `garant archive` prints can be pasted into PostgreSQL's `recovery_target_time`."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import closing
from datetime import datetime

import psycopg
import pytest
from psycopg import sql

from cli.archive.manifest import read_manifest
from cli.archive.storage import Storage
from shared.settings import KafkaSettings
from tests.cli.kit.archives import Garant, archive, garant, other  # noqa: F401 - fixtures
from tests.kit.postgres_server import PostgresServer

# ruff: noqa: F811 - the fixtures are arguments


@pytest.mark.needs("initdb")
def test_postgresql_takes_the_printed_time_as_its_recovery_target(
    other: Callable[[], KafkaSettings], garant: Garant, archive: str
) -> None:
    outputs = [garant("archive", command, archive).stdout for command in ("write", "verify")]
    other()
    outputs.append(garant("archive", "restore", archive).stdout)
    printed, *others = (re.findall(r"(?:no newer than|written) (.*)", output)[0] for output in outputs)
    assert others == [printed, printed]

    stored = read_manifest(Storage(archive)).began_at
    set_target = sql.SQL("ALTER SYSTEM SET recovery_target_time = {}").format
    with (
        closing(PostgresServer()) as server,
        psycopg.connect(server.url.replace("+psycopg", ""), autocommit=True) as connection,
    ):
        connection.execute("SET timezone = 'Europe/Zurich'")
        connection.execute(set_target(printed))
        (read,) = connection.execute("SELECT %s::timestamptz", [printed]).fetchall()[0]
        assert read == datetime.fromisoformat(stored)
        # A starting server reads the setting before it has loaded the zones' abbreviations, such as Z.
        server.kill()
        server.start()
