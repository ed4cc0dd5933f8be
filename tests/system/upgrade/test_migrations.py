"""Migrations lead from the database of every release to today's, and keep each row."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from alembic.script import ScriptDirectory
from sqlalchemy import Engine, column, inspect, select, table

from services.billing.tables import BILLING_DATABASE
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.mail.sending.packed_emails import pack_next_email, read_emails
from services.support.tables import SUPPORT_DATABASE, outgoing_emails
from shared.database import DatabaseConfig, migrate, open_engine, wanted_schema
from tests.kit.databases import KINDS, empty_url
from tests.system.upgrade.releases import (
    FIXTURES,
    RELEASES,
    ROOT,
    checksum_migrations,
    load_dump,
    unpack_database,
)

each_database = pytest.mark.parametrize(
    "config", [BILLING_DATABASE, SUPPORT_DATABASE, STATUS_DATABASE], ids=lambda config: config.name
)

MENDED_IMPORTS = {
    # v20261225_price_rises.py; tests/services/billing/invoices/test_waived_before_upgrade.py shows its
    # effect.
    "0eeee910c1295d04ce3ac0f855b4af85db3aeacdeb47a993f339bb2d3ecdcff2": (
        "8633a93a4346a0fa50936c3781f2a284c23e635d1a3faa3fba33e01258cb6037"
    ),
}
"""The checksums of released migrations whose imports have changed: as released, and now."""


@pytest.mark.parametrize("release", RELEASES)
def test_released_migrations_keep_their_bytes(release: str) -> None:
    released = (FIXTURES / release / "migrations.sha256").read_text()
    for old, new in MENDED_IMPORTS.items():
        released = released.replace(old, new)
    assert released
    assert set(released.splitlines()) - set(checksum_migrations(ROOT).splitlines()) == set()


@each_database
def test_each_service_has_one_newest_migration(config: DatabaseConfig) -> None:
    assert len(wanted_schema(config)) == 1


@each_database
def test_no_new_migration_can_be_mistaken_for_a_numbered_one(config: DatabaseConfig) -> None:
    """Databases from before 0.1.0 say 0001 to 0004, and mean other tables. Alembic also takes the beginning
    of an id for the id, and its column has 32 characters."""
    for script in ScriptDirectory(str(config.migrations)).walk_revisions():
        if script.down_revision is not None:
            assert re.fullmatch(r"20\d{6}_[a-z0-9_]{1,23}", script.revision)
            assert Path(script.path).name == f"v{script.revision}.py"
        else:
            assert Path(script.path).name == "v0001_initial.py"


@each_database
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.slow  # `make check` runs it, too
def test_migrations_keep_every_row_of_a_release(
    release: str, kind: str, config: DatabaseConfig, tmp_path: Path
) -> None:
    with empty_url(kind, tmp_path) as url:
        if kind == "sqlite":
            url = unpack_database(release, config.name, tmp_path)
        else:
            load_dump(release, config.name, url)
        engine = open_engine(url, config)
        try:
            found = inspect(engine)
            names = set(found.get_table_names()) - {"alembic_version"}
            columns = {name: [one["name"] for one in found.get_columns(name)] for name in names}
            before = read_rows(engine, columns)
            migrate(engine, config)
            assert before
            assert before - read_rows(engine, columns) == Counter()
            versions = read_rows(engine, {"alembic_version": ["version_num"]})
            assert {version for _, version in versions} == {repr(one) for one in wanted_schema(config)}
        finally:
            engine.dispose()


@pytest.mark.parametrize("release", ["0.1.0", "0.2.0"])  # later ones have packed their own
@pytest.mark.slow  # `make check` runs it, too
def test_the_emails_of_a_release_are_packed_and_read_as_before(release: str, tmp_path: Path) -> None:
    engine = open_engine(unpack_database(release, "support", tmp_path), SUPPORT_DATABASE)
    try:
        with engine.connect() as connection:
            before = dict(connection.execute(select(outgoing_emails.c.id, outgoing_emails.c.data)).all())
        migrate(engine, SUPPORT_DATABASE)
        assert pack_next_email(engine)
        while pack_next_email(engine):
            pass
        with engine.connect() as connection:
            assert {row.id: row.data for row in read_emails(connection)} == before
    finally:
        engine.dispose()


def read_rows(engine: Engine, columns: dict[str, list[str]]) -> Counter[tuple[Any, ...]]:
    with engine.connect() as connection:
        return Counter(
            (name, *map(repr, row))
            for name, names in columns.items()
            for row in connection.execute(select(table(name, *map(column, names))))
        )
