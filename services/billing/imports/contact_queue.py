"""Sends the contacts of imported rows and of Stripe's customers to the support service, which owns contacts.

They are queued in the same transaction as their rows, so that no row stays half applied, and are deleted once
support has them.
"""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import Callable
from functools import partial

import structlog
from sqlalchemy import Connection, Engine, Row, delete, insert, select

from garant.choices import LANGUAGES
from garant.client.support.contacts import IMPORT_CONTACTS, ContactOutcome
from garant.time import SECOND
from services.billing.imports.plan_rows import ImportPlan
from services.billing.tables import contact_handovers
from shared.database import Clock, read_transaction, write_transaction
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import is_not_set_aside, setting_aside
from shared.web.peer_client import PeerClient, Refusal

log = structlog.get_logger()

_QUEUE = "billing.contacts"
_LEFT_TO_REQUEST_MS = 20 * SECOND
_CHECK_EVERY_S = 10.0


def list_contacts(plan: ImportPlan) -> list[dict[str, str]]:
    """Returns the contacts of the accepted rows, in the format of the support service's contact import."""
    return [
        {
            "account": one.result.account,
            "language": one.row.language or _known_language(one.subscription.started.language),
            **contact.model_dump(),
        }
        for one in plan.rows
        for contact in one.row.contacts
    ]


def _known_language(language: str) -> str:
    """Returns the supported language for a tag, or "en". Another system may have published any tag."""
    return language[:2] if language[:2] in LANGUAGES else "en"


def queue_contacts(connection: Connection, contacts: list[dict[str, str]], clock: Clock) -> str:
    """Queues the contacts for the support service, and returns the id of the queue's entry."""
    id = secrets.token_hex(16)
    connection.execute(
        insert(contact_handovers).values(handover=id, contacts=json.dumps(contacts), queued_at=clock())
    )
    return id


def remove_queued(engine: Engine, id: str) -> None:
    """Deletes the queue's entry `id`, once the support service has its contacts."""
    with write_transaction(engine) as connection:
        connection.execute(delete(contact_handovers).where(contact_handovers.c.handover == id))


async def send_queued(engine: Engine, support: PeerClient, id: str, contacts: object) -> list[ContactOutcome]:
    """Sends the entry `id`, and returns each contact's outcome, or none after a refusal. Raises PeerAway."""
    answer = await support.call(IMPORT_CONTACTS, body={"contacts": contacts})
    if isinstance(answer, Refusal) or any(one.outcome == "taken" for one in answer.contacts):
        log.error("billing.contacts.refused", advice="import the file again to see which")
    await asyncio.to_thread(remove_queued, engine, id)
    return [] if isinstance(answer, Refusal) else answer.contacts


async def keep_sending_contacts(
    engine: Engine, support: PeerClient, clock: Clock, beat: Callable[[], None]
) -> None:
    """Sends the entries that no request has sent, until it is cancelled or the database fails. Several
    instances may run at once: support adds a contact only once."""
    send = partial(send_oldest, engine, support, clock)
    await run_peer_queue(_QUEUE, send, beat, lambda: asyncio.sleep(_CHECK_EVERY_S))


async def send_oldest(engine: Engine, support: PeerClient, clock: Clock) -> bool:
    """Sends the oldest entry. Returns False if there is none. Raises PeerAway if support is unreachable."""
    left = await asyncio.to_thread(read_overdue, engine, clock)
    if left is None:
        return False
    with setting_aside(_QUEUE, left.handover):
        await send_queued(engine, support, left.handover, json.loads(left.contacts))
    return True


def read_overdue(engine: Engine, clock: Clock) -> Row[str, str] | None:
    """The oldest entry that its own request has not sent in time, if there is one."""
    c, queued_by = contact_handovers.c, clock() - _LEFT_TO_REQUEST_MS
    oldest = select(c.handover, c.contacts).where(c.queued_at <= queued_by).order_by(c.queued_at).limit(1)
    with read_transaction(engine) as connection:
        return connection.execute(oldest.where(is_not_set_aside(_QUEUE, c.handover))).first()
