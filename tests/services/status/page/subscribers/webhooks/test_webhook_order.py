"""Each webhook gets its calls in order, whatever fails in between."""

from __future__ import annotations

import pytest
from sqlalchemy import Engine

from garant.client.status.targets import UptimeStatus
from garant.time import DAY, HOUR, MINUTE, SECOND, Instant
from services.status.page.subscribers.announcements import Announcement
from services.status.page.subscribers.webhooks.delivery import _due_calls, _note_result, post
from services.status.page.subscribers.webhooks.store import queue_calls
from shared.database import write_transaction
from tests.kit.webhook_receiver import WebhookReceiver
from tests.services.status.kit.basics import NOW, ON_BOTH, change
from tests.services.status.kit.webhooks import PAGE, attempt, local, queue, states

URL = "https://hooks.demo.example/"


def announce(engine: Engine, after_ms: int, key: str) -> None:
    with write_transaction(engine) as connection:
        news = [Announcement(key, NOW, (), change(UptimeStatus.UP))]
        queue_calls(connection, PAGE, news, Instant(NOW + after_ms))


@ON_BOTH
def test_calls_keep_their_order_within_a_millisecond_and_when_the_clock_goes_back(engine):
    queue(engine, URL, number=8)
    announce(engine, -SECOND, "change/8")
    assert attempt(engine, 0) == [f"change/{n}" for n in range(9)]


@pytest.mark.parametrize("status", [None, 307, 400, 404, 429, 500])
def test_no_call_overtakes_one_that_failed(engine, status):
    queue(engine, URL, number=2)
    assert attempt(engine, 0, status) == ["change/0"]
    assert attempt(engine, 5 * SECOND) == ["change/0", "change/1"]


async def test_retry_after_holds_back_new_calls_too(engine, tmp_path):
    async with WebhookReceiver(tmp_path).listening() as receiver:
        receiver.answer = b"HTTP/1.1 429 Slow\r\nRetry-After: 90\r\nContent-Length: 0\r\n\r\n"
        queue(engine, receiver.url)
        (call,) = _due_calls(engine, NOW, set())
        _note_result(engine, call, await post(call, local(receiver), NOW), NOW)
    announce(engine, SECOND, "change/1")
    assert attempt(engine, 90 * SECOND - 1) == []
    assert attempt(engine, 90 * SECOND) == ["change/0", "change/1"]


def test_new_calls_cut_a_pause_short_and_do_not_lengthen_the_next(engine):
    queue(engine, URL)
    for n in range(1, 10):
        announce(engine, n * SECOND, f"change/{n}")
        assert attempt(engine, n * SECOND, 503) == ["change/0"]
    assert attempt(engine, 39 * SECOND) == [f"change/{n}" for n in range(10)]


def test_a_call_with_refused_content_makes_way_once_another_waits(engine):
    queue(engine, URL)
    for n in range(4):
        assert attempt(engine, n * HOUR, 400) == ["change/0"]
    announce(engine, 4 * HOUR, "change/1")
    assert attempt(engine, 4 * HOUR, 400) == ["change/0", "change/1"]
    assert attempt(engine, 5 * HOUR) == ["change/1"]
    assert states(engine)[0] == ("given up", 5, "given up to let later calls through: answered 400")


@ON_BOTH
def test_the_backlog_of_a_receiver_that_is_away_expires_after_a_day(engine):
    queue(engine, URL, number=3)
    announce(engine, HOUR, "change/3")
    assert attempt(engine, DAY + MINUTE, 429) == ["change/0", "change/3"]
    assert [state for state, _, _ in states(engine)] == [*["given up"] * 3, "waiting"]


def test_failing_receivers_do_not_take_the_turn_of_a_working_one(engine):
    queue(engine, *[URL] * 20)
    attempt(engine, 0, None)
    working = queue(engine, URL, number=0)
    announce(engine, MINUTE, "change/1")
    assert _due_calls(engine, Instant(NOW + MINUTE), set())[0].hook == working
