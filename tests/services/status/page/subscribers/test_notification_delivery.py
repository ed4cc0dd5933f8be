"""Notifications are submitted to the real API of support until it has them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Engine, insert, select, update
from sqlalchemy.exc import OperationalError
from structlog.testing import capture_logs

from cli.local.ports import free_port
from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, Instant
from services.status.page.subscribers import notification_delivery
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.notification_delivery import deliver_notifications
from services.status.page.subscribers.notifications import CONFIRM_WITHIN_MS
from services.status.tables import notifications, subscription_requests
from services.support.notifications import api as support_api
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from shared.database.queues import list_set_aside
from shared.web.peer_client import PeerClient
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.databases import SetClock
from tests.kit.waiting import until
from tests.services.status.kit.basics import (
    ANNA,
    BEAT,
    NOW,
    change,
    clock,
    component,
    incident,
    rows,
    site,
    subscribe,
)
from tests.services.status.kit.basics import update as incident_update
from tests.services.support.kit.basics import TOKEN, serve_api, support_database


@pytest.fixture
def support(tmp_path: Path) -> Iterator[Engine]:
    """Support's database."""
    with support_database("sqlite", tmp_path) as engine:
        yield engine


@asynccontextmanager
async def delivering(engine: Engine, url: str, at: SetClock, token: str = TOKEN) -> AsyncIterator[None]:
    client = PeerClient(url, lambda: token, "GARANT_STATUS_SUPPORT")
    task = asyncio.create_task(deliver_notifications(engine, client, at, lambda: None))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait({task})


def notify_two(engine: Engine) -> dict[str, str]:
    """Queues an email to each of two subscribers; returns their ids by address."""
    dispatcher = Dispatcher(engine, clock())
    dispatcher.dispatch(site(component("api")))
    ids = {address: subscribe(engine, address, None, NOW - HOUR) for address in (ANNA, BEAT)}
    assert dispatcher.dispatch(site(component("api"), changes=[change(UptimeStatus.DOWN)])) == 1
    return ids


def recipients(support: Engine) -> list[str]:
    """To whom support sends emails; who was erased is left out."""
    return sorted(row.recipient for row in rows(support, outgoing_emails) if row.recipient)


def store_outgoing(support: Engine, id: str, contact: str, state: str) -> None:
    """An email that support sent, or is to send, to Anna."""
    row: dict[str, Any] = {
        "id": id,
        "purpose": "status-change",
        "contact": contact,
        "recipient": ANNA,
        "data": b"x",
    }
    with write_transaction(support) as connection:
        row |= {"message_id": f"<{id}@x.example>", "state": state, "attempts": 1, "created_at": 0}
        connection.execute(insert(outgoing_emails).values(**row))


async def test_emails_wait_until_support_accepts_them(engine: Engine, support: Engine) -> None:
    notify_two(engine)
    with capture_logs() as logs:
        async with delivering(engine, f"http://127.0.0.1:{free_port()}", clock()):
            await until(lambda: "GARANT_STATUS_SUPPORT_URL" in str(logs))
        with serve_api(support, clock()) as url:
            async with delivering(engine, url, clock(), token="another"):  # noqa: S106
                await until(lambda: "GARANT_STATUS_SUPPORT_TOKEN" in str(logs))
            assert len(rows(engine, notifications)) == 2
            async with delivering(engine, url, clock()):
                await until(lambda: not rows(engine, notifications))
    assert recipients(support) == [ANNA, BEAT]
    assert ANNA not in str(logs)


async def test_a_refused_notification_is_logged_with_the_reason_and_holds_up_no_other(
    engine: Engine, support: Engine
) -> None:
    to_anna = notifications.c.recipient == notify_two(engine)[ANNA]
    with write_transaction(engine) as connection:
        body = connection.execute(select(notifications.c.body).where(to_anna)).scalar_one()
        body["about"]["condition"] = "sideways"
        connection.execute(update(notifications).where(to_anna).values(body=body))
    with serve_api(support, clock()) as url, capture_logs() as logs:
        async with delivering(engine, url, clock()):
            await until(lambda: not rows(engine, notifications))
    (refused,) = [one for one in logs if one["event"] == "status.notification.refused"]
    assert "condition" in refused["reason"]
    assert recipients(support) == [BEAT]


async def test_an_unconfirmed_address_is_erased_here_and_in_support(engine: Engine, support: Engine) -> None:
    """Also from an email that was on its way to support while the address was erased."""
    late = clock(NOW + CONFIRM_WITHIN_MS)
    with write_transaction(engine) as connection:
        row = {"request": "a1", "token_digest": "x", "address": ANNA, "language": "fr", "requested_at": NOW}
        connection.execute(insert(subscription_requests).values(**row))
    with serve_api(support, late) as url:
        async with delivering(engine, url, late):
            await until(lambda: [row.id for row in rows(engine, notifications)] == ["erase/a1/1"])
            assert rows(engine, subscription_requests) == []
            store_outgoing(support, "confirm/a1", "status-a1", "waiting")
            late.now = Instant(late() + HOUR)
            await until(lambda: not rows(engine, notifications))
    (email,) = rows(support, outgoing_emails)
    assert (email.recipient, email.data) == (None, None)


async def test_outdated_news_is_dropped_in_both_queues_and_an_incident_goes_first(
    engine: Engine, support: Engine
) -> None:
    notify_two(engine)
    history = [
        change(UptimeStatus.DOWN),
        change(UptimeStatus.UP, NOW + 1),
        change(UptimeStatus.DOWN, NOW + 2),
    ]
    with serve_api(support, clock()) as url:
        async with delivering(engine, url, clock()):
            await until(lambda: not rows(engine, notifications))
        for length in (2, 3):
            Dispatcher(engine, clock()).dispatch(site(changes=history[:length]))
        page = site(changes=history, incidents=(incident(incident_update()),))
        Dispatcher(engine, clock(NOW + 5)).dispatch(page)
        async with delivering(engine, url, clock(NOW + 5)):
            await until(lambda: not rows(engine, notifications))
    emails = sorted(rows(support, outgoing_emails), key=lambda row: (row.state, row.created_at))
    assert [(row.purpose, row.state) for row in emails if row.recipient == ANNA] == [
        ("status-change", "cancelled"),
        ("status-incident", "waiting"),
        ("status-change", "waiting"),
    ]


@pytest.mark.parametrize("step", ["here", "in support", "for a day"])
async def test_an_email_that_fails_unexpectedly_holds_up_no_other_and_is_retried_for_a_day(
    engine: Engine, support: Engine, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    notify_two(engine)
    with serve_api(support, clock()) as url:
        async with delivering(engine, url, clock()):
            with monkeypatch.context() as patched:
                if step == "here":
                    break_for(patched, notification_delivery, "addressed", ANNA)
                else:
                    break_for(patched, support_api, "queue_status_notifications", ANNA)
                await until(lambda: len(rows(engine, notifications)) == 1)
                assert recipients(support) == [BEAT]
                if step == "for a day":
                    patched.setattr(notification_delivery, "_GIVE_UP_S", 0)
                    await until(lambda: not rows(engine, notifications))
            retry_set_aside()
            await until(lambda: not rows(engine, notifications))
    assert recipients(support) == ([BEAT] if step == "for a day" else [ANNA, BEAT])


async def test_no_email_is_set_aside_while_the_database_of_support_is_away(
    engine: Engine, support: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    notify_two(engine)
    away = OperationalError(None, None, ConnectionError())
    break_for(monkeypatch, support_api, "queue_status_notifications", "", away)
    with serve_api(support, clock()) as url, capture_logs() as logs:
        async with delivering(engine, url, clock()):
            await until(lambda: "answered 503" in str(logs))
    assert list_set_aside("status.notifications") == []


async def test_an_email_that_was_set_aside_never_follows_later_news_of_the_same_thing(
    engine: Engine, support: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    both = component("api"), component("web")
    Dispatcher(engine, clock()).dispatch(site(*both))
    subscribe(engine, ANNA, None, NOW - HOUR)
    down, first = [change(UptimeStatus.DOWN), change(UptimeStatus.DOWN, of="web")], incident_update("u1")
    other = incident(first, id="i2")
    Dispatcher(engine, clock()).dispatch(site(*both, changes=down, incidents=(incident(first), other)))
    for row in rows(engine, notifications):
        break_for(monkeypatch, notification_delivery, "addressed", row.id)
    up, later = (
        change(UptimeStatus.UP, NOW + 9, before=UptimeStatus.DOWN),
        incident(first, incident_update("u2")),
    )
    Dispatcher(engine, clock(NOW + 10)).dispatch(site(*both, changes=[*down, up], incidents=(later, other)))
    with serve_api(support, clock()) as url:
        async with delivering(engine, url, clock(NOW + 20)):
            await until(lambda: len(rows(engine, notifications)) <= 3)
    assert recipients(support) == [ANNA, ANNA]
    assert [row.id.split("/")[1] for row in rows(engine, notifications)] == ["i2"]
