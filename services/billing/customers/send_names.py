"""Sends the customers' names to support, whose copy names the customers in emails and alerts to staff."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from time import monotonic

import structlog
from sqlalchemy import Engine

from garant.client.support.notifications import PUT_CUSTOMER_NAMES
from services.billing.customers.store import list_names
from shared.database import read_transaction
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import rest_until_work
from shared.web.peer_client import PeerClient, Refusal

log = structlog.get_logger()

_NAMES_PER_PAGE = 2_000
_PAUSE_S, _CHECK_EVERY_S = 5.0, 30.0
_REPEAT_S = 3_600.0
"""Seconds after which unchanged names are sent again, because support's database may have been replaced."""


async def keep_sending_names(engine: Engine, support: PeerClient, beat: Callable[[], None]) -> None:
    """Sends all customer names to support after each change, until cancelled or the database fails."""
    sent: list[tuple[str, str]] | None = None
    sent_at = 0.0

    async def send() -> None:
        nonlocal sent, sent_at
        names = await asyncio.to_thread(_read_names, engine)
        if names != sent or monotonic() - sent_at > _REPEAT_S:
            sent = None  # until the last page has arrived
            for start in range(0, len(names) or 1, _NAMES_PER_PAGE):
                page = {"names": dict(names[start : start + _NAMES_PER_PAGE]), "is_first": not start}
                if isinstance(answer := await support.call(PUT_CUSTOMER_NAMES, body=page), Refusal):
                    log.error("billing.names.refused", status=answer.status)
                beat()
            sent, sent_at = names, monotonic()
        await asyncio.sleep(_PAUSE_S)  # otherwise a busy service would read all names after every write

    await run_peer_queue("billing.names", send, beat, rest_until_work(engine, _CHECK_EVERY_S), _PAUSE_S)


def _read_names(engine: Engine) -> list[tuple[str, str]]:
    with read_transaction(engine) as connection:
        return [(row.account, row.name) for row in list_names(connection, (), limit=None)]
