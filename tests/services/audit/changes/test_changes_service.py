"""The status service tells changes from a real broker."""

from __future__ import annotations

import asyncio

from garant.events import TicketClosed
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.status.kit.service import StatusPage


def test_new_events_are_told_and_a_cursor_outlives_a_restart(topics, tmp_path):
    page = StatusPage(tmp_path, garant_kafka_bootstrap=topics.bootstrap, garant_kafka_prefix=topics.prefix)
    cursor = ""

    def close_ticket(ticket):
        asyncio.run(publish_events(topics, [TicketClosed("A-1", ticket, wall_clock())], "/test"))

    def start():
        page.start()
        eventually(lambda: page.ask("GET", "/changes").status_code == 200)

    def ask():
        nonlocal cursor
        changes = page.ask("GET", f"/changes?after={cursor}").json()
        cursor = changes["cursor"]
        return changes["subjects"]

    close_ticket("T-1")
    try:
        start()
        assert ask() == ["tickets"]  # earlier records are not read
        close_ticket("T-2")
        assert eventually(ask) == ["tickets"]
        page.process.terminate()
        assert page.process.wait(WITHIN_S) == 0
        close_ticket("T-3")
        start()
        assert [ask(), ask()] == [["tickets"], []]
    finally:
        page.stop()
