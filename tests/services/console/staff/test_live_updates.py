"""The console asks the status service for changes, and passes them on to the browsers."""

from __future__ import annotations

import asyncio
from contextlib import aclosing
from types import SimpleNamespace

import pytest
from structlog.testing import CapturingLogger

from garant.client import ServiceAway
from garant.client.status.events import Changes
from services.console.staff import live_updates
from services.console.staff.live_updates import LiveUpdates
from tests.kit.waiting import until


@pytest.fixture
async def console(monkeypatch):
    """Running live updates. Status gives the `answers` in turn, and then is away. `asked` has the cursors."""
    answers, asked, log = [], [], CapturingLogger()

    def call(_endpoint, after, **_):
        asked.append(after)
        if not answers:
            raise ServiceAway("The status service does not answer")
        return answers.pop(0)

    monkeypatch.setattr(live_updates, "STATUS", SimpleNamespace(call=call))
    monkeypatch.setattr(live_updates, "log", log)
    monkeypatch.setattr(live_updates, "_RETRY_S", 0.01)
    monkeypatch.setattr(live_updates, "_GATHER_S", 0.01)
    live = LiveUpdates(dict)
    running = asyncio.create_task(live.run())
    yield SimpleNamespace(
        connect=lambda: aclosing(live.stream(lambda: True)), answers=answers, asked=asked, log=log
    )
    assert not running.done()
    running.cancel()
    await asyncio.wait({running})


async def test_status_is_asked_only_for_a_browser_and_from_where_the_last_one_left(console):
    await asyncio.sleep(0.1)
    assert console.asked == []
    for ticket in ("T-1", "T-2"):
        console.asked.clear()
        console.answers.append(Changes(subjects=["tickets"], cursor=f"after {ticket}"))
        async with console.connect() as browser:
            await anext(browser)
            assert await anext(browser) == b'data: ["tickets"]\n\n'
        await asyncio.sleep(0.1)
    assert console.asked[0] == "after T-1"


async def test_each_absence_of_status_is_logged_once_and_loses_no_change(console):
    async with console.connect() as browser:
        await anext(browser)
        await until(lambda: len(console.asked) >= 3)
        assert len(console.log.calls) == 1
        console.answers.append(Changes(subjects=["credits"], cursor="later"))
        assert await anext(browser) == b'data: ["credits"]\n\n'
        await until(lambda: console.asked[-3:] == ["later"] * 3)
        assert len(console.log.calls) == 2


async def test_a_console_that_stops_ends_its_streams():
    live = LiveUpdates(dict)
    browser = live.stream(lambda: True)
    await anext(browser)
    waiting = asyncio.ensure_future(anext(browser, "ended"))
    await asyncio.sleep(0)
    live.close()
    assert await waiting == "ended"
