"""Keeps a service waiting if its database is new, although Kafka shows that it has had one before.

Such a database was lost, or its URL is wrong. A database counts as new from its creation until Kafka has
shown that it is the service's first, or until a restore is noted in it. Nothing is stored in it meanwhile.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, suppress

import structlog
from sqlalchemy import Connection, Engine, inspect, select
from sqlalchemy.exc import DBAPIError
from starlette.responses import JSONResponse, Response
from starlette.types import ASGIApp, Receive, Scope, Send

from garant.client.conditions import ConditionCase
from shared.conditions.collect import DATABASE_EMPTY
from shared.conditions.declarations import group_findings, read_declarations
from shared.database import (
    DatabaseConfig,
    DatabaseUnusable,
    lock_database_file,
    migrate,
    read_transaction,
    write_transaction,
)
from shared.database.schema import COUNTERS, IS_NEW
from shared.kafka.blocking_reader import open_reader, read_topic
from shared.kafka.permissions import ACCESS, PermissionMissing
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.wait import reach_broker
from shared.runtime.checkout import link_docs
from shared.runtime.stop_signal import on_stop_signal
from shared.service.service_runner import serve_http
from shared.settings import KafkaSettings
from shared.topics import LEAVERS

log = structlog.get_logger()

_EMPTY = (
    "The {name} database is empty, but Kafka shows that this installation has had one, so the {name} service "
    "waits. Check GARANT_HOME and {setting}. To restore the database on one server, stop Garant and run "
    "`garant restore --only {name}`; on PostgreSQL, stop the service and recover the database. To go on "
    "without its data, run `garant archive align {name}`. See docs/operations/recover.md."
)
_NOT_COMPARED = "The {name} database is new, so the service waits until Kafka shows whether it had another."
_HEALTH = ("/live", "/ready", "/serving", "/metrics", "/conditions")
_POLL_S = 1.0


def is_new_database(connection: Connection) -> bool:
    """Whether a service has created this database, but has not begun to use it. It then holds nothing that
    is worth a backup. A database without tables gives False."""
    has_counters = inspect(connection).has_table(COUNTERS.name)
    return has_counters and connection.execute(select(COUNTERS).where(IS_NEW)).first() is not None


def had_database(kafka: KafkaSettings, service: str) -> bool:
    """Whether Kafka has a record that `service` has published. Every start leaves one on `restore.leavers`.
    The archive and release 0.5.0 lack that topic, so the service's events count too."""
    access, source = ACCESS[service], f"/garant/{service}"
    with open_reader(kafka) as reader:
        with suppress(PermissionMissing):  # the topic is optional
            keys = (one.key or b"" for one in read_topic(kafka, LEAVERS, reader=reader))
            if any(key.startswith(f"{service}/".encode()) for key in keys):
                return True
        topics = (topic for topic in access.writes if topic in access.reads)
        records = (one for topic in topics for one in read_topic(kafka, topic, reader=reader))
        return any(one.headers.get("ce_source") == source for one in records)


class NewDatabaseGate:
    """Opens a service's database, and refuses requests while the service has to wait. `problem` then says
    why, and `condition` names the last such problem. Requests are held back while `decided` is not set. The
    database's lock is put on `locks`."""

    def __init__(
        self, kafka: KafkaSettings, engine: Engine, config: DatabaseConfig, locks: ExitStack
    ) -> None:
        self._kafka, self._engine, self._config, self._locks = kafka, engine, config, locks
        self.problem, self.condition, self.decided = "", "", asyncio.Event()

    async def open(self, wait_s: float = 0, *, creates_topics: bool = False) -> None:
        """Locks and migrates the database, and returns once the service may use it. Raises the errors of
        `migrate`, and for a new database those of `reach_broker`, `ensure_topics` and `read_topic`."""
        while True:
            with ExitStack() as lock:
                lock.enter_context(lock_database_file(self._engine, self._config))
                await asyncio.to_thread(migrate, self._engine, self._config, wait_s, marks_new=True)
                if not await asyncio.to_thread(self._is_new) or await self._is_first(creates_topics):
                    self._locks.enter_context(lock.pop_all())
                    self.problem = ""
                    self.decided.set()
                    return
            self._refuse(DATABASE_EMPTY, _EMPTY)
            log.error("database.empty", service=self._config.name, error=self.problem)
            while not await asyncio.to_thread(self._is_aligned):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_S)

    async def open_serving(self, address: tuple[str, int], wait_s: float) -> bool:
        """Like `open`, for a service that starts its API only afterwards. While it waits, `address` answers
        with the reason. Returns False if the service was asked to stop meanwhile."""

        async def explain() -> None:
            await self.decided.wait()
            if self.problem:
                on_stop_signal(lambda _: opening.cancel())
                await serve_http(self.guard(Response(status_code=503)), address)

        opening = asyncio.create_task(self.open(wait_s, creates_topics=True))
        explaining = asyncio.create_task(explain())
        try:
            await asyncio.wait([opening])
        finally:
            opening.cancel()
            explaining.cancel()
            await asyncio.wait([opening, explaining])
        return not opening.cancelled() and opening.result() is None

    def guard(self, app: ASGIApp) -> ASGIApp:
        """Wraps `app`, so that a waiting service answers with the reason instead."""

        async def application(scope: Scope, receive: Receive, send: Send) -> None:
            if scope["path"] not in _HEALTH:
                await self.decided.wait()
            is_refused = self.problem and scope["path"] != "/serving"
            await (self._explain(scope["path"]) if is_refused else app)(scope, receive, send)

        return application

    def _explain(self, path: str) -> Response:
        if path == "/live":
            return JSONResponse({"ok": True, "wrong": []})
        if path == "/ready":
            return JSONResponse({"ok": False, "wrong": [self.problem], "condition": self.condition}, 503)
        if path == "/conditions":
            case = ConditionCase(subject=self._config.name, services=[self._config.name])
            found = group_findings(read_declarations(), [(self.condition, case)])
            return JSONResponse([one.model_dump(mode="json") for one in found])
        return JSONResponse({"detail": self.problem}, 503, {"Retry-After": "5"})

    def _refuse(self, condition: str, text: str) -> None:
        self.condition = condition
        self.problem = link_docs(text.format(name=self._config.name, setting=self._config.setting))
        self.decided.set()

    async def _is_first(self, creates_topics: bool) -> bool:
        """Asks Kafka whether the new database is the service's first, and if so, takes it into use."""

        def report_waiting(reason: str) -> None:
            log.warning("kafka.waiting", reason=reason)
            self._refuse("not_ready", _NOT_COMPARED)

        if not self.problem:
            self.decided.clear()
        try:
            await reach_broker(self._kafka, report=report_waiting)
            if creates_topics:
                await asyncio.to_thread(ensure_topics, self._kafka, ACCESS[self._config.name])
            return await asyncio.to_thread(self._use_if_first)
        except Exception:
            self._refuse("not_ready", _NOT_COMPARED)
            raise

    def _use_if_first(self) -> bool:
        if had_database(self._kafka, self._config.name):
            return not self._is_new()  # the records may come from a replica that started a moment earlier
        with write_transaction(self._engine) as connection:
            connection.execute(COUNTERS.delete().where(IS_NEW))
        return True

    def _is_new(self) -> bool:
        with read_transaction(self._engine) as connection:
            return is_new_database(connection)

    def _is_aligned(self) -> bool:
        """Whether the database is no longer new, and `garant archive align` has released its lock."""
        with suppress(DatabaseUnusable, DBAPIError):
            if not self._is_new():
                with lock_database_file(self._engine, self._config):
                    return True
        return False
