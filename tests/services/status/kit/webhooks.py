"""Queues calls to webhooks, and attempts them."""

from __future__ import annotations

from typing import Any

from sqlalchemy import Engine, select

from garant.client.status.targets import UptimeStatus
from garant.time import Instant
from services.status.page.subscribers.announcements import Announcement
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.page.subscribers.webhooks.delivery import CallResult, _due_calls, _note_result
from services.status.page.subscribers.webhooks.store import add_webhook, queue_calls
from services.status.tables import webhook_calls
from shared.database import read_transaction, write_transaction
from tests.kit.webhook_receiver import WebhookReceiver
from tests.services.status.kit.basics import NOW, change, clock, component, site


def attempt(engine: Engine, after_ms: int, status: int | None = 200) -> list[str]:
    """Answers calls with `status` until none is due; returns their announcements."""
    now, posted = Instant(NOW + after_ms), []
    while due := _due_calls(engine, now, set()):
        _note_result(engine, due[0], CallResult(status, f"answered {status}"), now)
        posted.append(due[0].announcement)
    return posted


PAGE = site(component("api"), component("web"))


async def here(_host: str) -> list[str]:
    """DNS of the tests: every name is this machine."""
    return ["127.0.0.1"]


def local(receiver: WebhookReceiver, **more: Any) -> AddressRules:
    return AddressRules(**{"allow_private": True, "ca_file": receiver.ca_file, "lookup": here, **more})


def queue(engine: Engine, *urls: str, number: int = 1) -> str:
    """Webhooks for everything, and so many entries for them; the last webhook's id."""
    with write_transaction(engine) as connection:
        for url in urls:
            hook, _, _ = add_webhook(connection, url, None, None, clock(NOW - 1))
        announced = [
            Announcement(f"change/{n}", NOW + n, ("api",), change(UptimeStatus.DOWN, NOW + n))
            for n in range(number)
        ]
        queue_calls(connection, PAGE, announced, NOW)
    return hook


def states(engine: Engine) -> list[tuple[str, int, str]]:
    c = webhook_calls.c
    with read_transaction(engine) as connection:
        rows = connection.execute(select(c.state, c.attempts, c.reason).order_by(c.announcement))
        return [(row.state, row.attempts, row.reason) for row in rows]
