"""Keeps billing from changing anything until it has compared its database with Kafka. The database may have
been restored, and would then lack the payments since its dump."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from contextlib import suppress

from sqlalchemy import Engine
from starlette.responses import JSONResponse
from starlette.types import ASGIApp, Receive, Scope, Send

from services.billing.restore.invoices import UNCONFIRMED, is_restore_unconfirmed
from shared.database import read_transaction
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.security import UNREACHABLE, check_connection
from shared.runtime.checkout import link_docs
from shared.settings import KafkaSettings

_WAIT_S = 30.0
"""How long a request waits for the startup comparison of the database with Kafka, in seconds."""
_MOVES_MONEY = re.compile(
    r"/invoices(/.*)?|/lost-.*|/seller/issuer|/invoice-hold/.*"
    r"|/(credit-batches|declines|goodwill|paid-before|settlements|releases).*"
    r"|/subscriptions/.*/(settlements|releases|waivers|final-invoice)"
)
_ISSUES_DOCUMENT = re.compile(r"/invoices(/.*/void)?|/seller/issuer|/subscriptions/.*/final-invoice")
_NOT_COMPARED = (
    "billing has not compared its database with Kafka since it started, so it cannot know what was paid "
    "already; try again once Kafka answers"
)


class StartupGate:
    """Blocks changes at startup. The gate opens once the database has all of billing's events from Kafka."""

    def __init__(self, kafka: KafkaSettings, engine: Engine) -> None:
        self._kafka, self._engine, self._open = kafka, engine, asyncio.Event()

    async def open_after(self, restore: Callable[[], None]) -> None:
        """Calls `restore` in a thread, and then opens the gate. The gate stays closed if `restore` raises."""
        await asyncio.to_thread(restore)
        self._open.set()

    def is_open(self) -> bool:
        """Whether the gate is open. A GET route that writes must check this, as `guard` lets GETs in."""
        return self._open.is_set()

    async def wait(self, beat: Callable[[], None]) -> None:
        """Waits until the gate is open. Calls `beat` meanwhile, for the liveness check."""
        while not await self._opens_within(1):
            beat()

    def guard(self, app: ASGIApp) -> ASGIApp:
        """Wraps `app`, so that requests that change something wait for the gate to open, or are refused.
        While Kafka is unreachable, changes that move no money are let through."""

        async def application(scope: Scope, receive: Receive, send: Send) -> None:
            changes = scope["type"] == "http" and scope["method"] not in ("GET", "HEAD")
            problem = await self._find_problem(scope["path"]) if changes else None
            await (problem or app)(scope, receive, send)

        return application

    async def _find_problem(self, path: str) -> JSONResponse | None:
        if not self._open.is_set():
            if await self._is_kafka_away():
                # Subscription events can wait in the outbox. The comparison detects reused event numbers.
                return _unavailable(_NOT_COMPARED) if _MOVES_MONEY.fullmatch(path) else None
            if not await self._opens_within(_WAIT_S):
                return _unavailable(_NOT_COMPARED)
        return await asyncio.to_thread(self._check_hold) if _ISSUES_DOCUMENT.fullmatch(path) else None

    async def _is_kafka_away(self) -> bool:
        try:
            await check_connection(self._kafka)
        except (*UNREACHABLE, BrokerRefused):
            return True
        return False

    async def _opens_within(self, seconds: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._open.wait()
        return self._open.is_set()

    def _check_hold(self) -> JSONResponse | None:
        with read_transaction(self._engine) as connection:
            is_held = is_restore_unconfirmed(connection)  # the console shows the reason for a 409
            return JSONResponse({"detail": link_docs(UNCONFIRMED)}, 409) if is_held else None


def _unavailable(reason: str) -> JSONResponse:
    return JSONResponse({"detail": reason}, 503, {"Retry-After": "5"})
