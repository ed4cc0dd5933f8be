"""New databases of each kind that the product runs on, and a clock that the test sets."""

from __future__ import annotations

import os
import shutil
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from sqlalchemy import Engine, create_engine, event, make_url, text

from garant.time import Instant, parse_instant
from shared.database import DatabaseConfig, migrate, open_engine
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.containers import POSTGRES_IMAGE, choose_image, postgres_container
from tests.kit.plugins.selection import refuse_in_quick_suite
from tests.kit.plugins.shared_servers import shared_server, until_the_end
from tests.kit.postgres_server import PostgresServer

KINDS = ("sqlite", "postgresql")


class SetClock:
    """A clock that shows what the test sets."""

    def __init__(self, now: str = "2026-01-15T12:00:00.000Z") -> None:
        self.now: int = parse_instant(now)

    def __call__(self) -> Instant:
        return Instant(self.now)


def postgres() -> str:
    """A real PostgreSQL: the one that GARANT_TEST_POSTGRES names, else one that all workers share until the
    run ends: in a container where Docker has the image, else on this machine."""
    refuse_in_quick_suite("postgresql")
    return os.environ.get("GARANT_TEST_POSTGRES") or shared_server(_running_postgres)


@contextmanager
def _running_postgres() -> Iterator[str]:
    if image := choose_image("GARANT_TEST_POSTGRES_IMAGE", POSTGRES_IMAGE):
        with postgres_container(image) as url:
            yield url
    else:
        with closing(PostgresServer()) as server:
            yield server.url


@contextmanager
def empty_url(kind: str, directory: Path) -> Iterator[str]:
    """The URL of a database of `kind` without any table, gone afterwards."""
    if kind == "sqlite":
        yield f"sqlite:///{directory / 'billing.db'}"
    else:
        with _postgres_database("template1") as url:
            yield url


@contextmanager
def migrated_database(kind: str, directory: Path, config: DatabaseConfig) -> Iterator[Engine]:
    """An engine on a new database with the empty tables of a service, gone afterwards. In billing's, the
    built-in terms are chosen."""
    if kind == "sqlite":
        file = directory / f"{config.name}.db"
        shutil.copyfile(_sqlite_template(config), file)
        engine = _open_engine(f"sqlite:///{file}", config)
        try:
            yield engine
        finally:
            engine.dispose()
        return
    with _postgres_database(_postgres_template(config)) as url:
        engine = _open_engine(url, config)
        try:
            yield engine
        finally:
            engine.dispose()


class _CompiledStatements(dict[Any, Any]):
    """SQLAlchemy's cache of statements, for all engines of one kind. Its keys begin with the dialect object,
    of which each engine has its own: every test would compile its statements again."""

    def get(self, key: Any, default: Any = None) -> Any:
        return super().get((key[0].name, *key[1:]), default)

    def __setitem__(self, key: Any, statement: Any) -> None:
        super().__setitem__((key[0].name, *key[1:]), statement)


_compiled_statements = _CompiledStatements()


def _open_engine(url: str, config: DatabaseConfig) -> Engine:
    engine = open_engine(url, config)
    engine.update_execution_options(compiled_cache=_compiled_statements)
    if engine.dialect.name == "sqlite":  # no test cuts the power, so none has to wait for the disk
        event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA synchronous=OFF"))
    return engine


@contextmanager
def recorded_statements(engine: Engine) -> Iterator[list[str]]:
    """The statements that `engine` runs inside the block; one that is sent with many rows counts once."""
    statements: list[str] = []

    def record(_connection: object, _cursor: object, statement: str, *_: object) -> None:
        statements.append(statement)

    event.listen(engine, "before_cursor_execute", record)
    try:
        yield statements
    finally:
        event.remove(engine, "before_cursor_execute", record)


@contextmanager
def _postgres_database(template: str) -> Iterator[str]:
    name = f"test_{uuid.uuid4().hex}"
    _administer(f"CREATE DATABASE {name} TEMPLATE {template}")
    try:
        yield _postgres_url(name)
    finally:
        _administer(f"DROP DATABASE {name} WITH (FORCE)")


def _postgres_url(database: str) -> str:
    server = make_url(postgres()).set(drivername="postgresql+psycopg")
    return server.set(database=database).render_as_string(hide_password=False)


def _administer(statement: str) -> None:
    with _administrator().connect() as connection:
        connection.execute(text(statement))


@cache
def _administrator() -> Engine:
    server = make_url(postgres()).set(drivername="postgresql+psycopg")
    engine = create_engine(server, isolation_level="AUTOCOMMIT")
    until_the_end.callback(engine.dispose)
    return engine


@cache
def _sqlite_template(config: DatabaseConfig) -> Path:
    """A file with the tables: to copy it is quicker than to migrate for each test."""
    home = Path(tempfile.mkdtemp(prefix="garant-sqlite-"))
    until_the_end.callback(shutil.rmtree, home, ignore_errors=True)
    _migrate(f"sqlite:///{home / 'template.db'}", config)
    return home / "template.db"


@cache
def _postgres_template(config: DatabaseConfig) -> str:
    name = f"template_{uuid.uuid4().hex}"
    _administer(f"CREATE DATABASE {name}")
    until_the_end.callback(_administer, f"DROP DATABASE {name}")
    _migrate(_postgres_url(name), config)
    return name


def _migrate(url: str, config: DatabaseConfig) -> None:
    engine = open_engine(url, config)
    migrate(engine, config)
    engine.dispose()
    if config.name == "billing":
        keep_terms_in_billing(url)
