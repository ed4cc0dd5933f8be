"""People get few messages about components that flap, and the last one is true."""

from __future__ import annotations

import asyncio
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from garant.time import DAY, HOUR, MINUTE, SECOND, format_instant
from services.status.page.content.model import ComponentOutage
from services.status.page.subscribers import dispatch
from services.status.tables import alert_bookmarks
from shared.database import write_transaction
from tests.kit.waiting import until
from tests.services.status.kit.basics import (
    ANNA,
    BEAT,
    NOW,
    ON_BOTH,
    change,
    incident,
    queued_emails,
    site,
    subscribe,
    update,
)
from tests.services.status.kit.subscribers import DOWN, UP, Page


@pytest.mark.parametrize("restarts", [False, True])
def test_a_flapping_component_counts_as_down_until_it_has_settled(engine, restarts):
    page = Page(engine, "api", restarts=restarts)
    page.flap("api", 8)
    page.wait(29 * MINUTE)
    assert page.statuses() == ["down", "up", "down", "up", "down"]
    page.wait(MINUTE)
    assert page.statuses() == ["down", "up"] * 3
    page.wait(HOUR)
    assert (page.chat, len(page.json)) == (["API: down", "API: up"] * 3, 16)


@pytest.mark.parametrize(("pause_ms", "lasted_ms"), [(MINUTE, None), (2 * HOUR, 10 * SECOND)])
def test_back_up_names_no_length_for_the_last_of_a_series_of_outages(engine, pause_ms, lasted_ms):
    page = Page(engine, "api")
    starts = page.clock.now, page.clock.now - pause_ms
    outages = [ComponentOutage("o", "api", at, at + 10 * SECOND, 10 * SECOND, (), False) for at in starts]
    page.components = [replace(page.components[0], outages=tuple(outages))]
    page.flap("api", 1)
    assert page.emails[-1]["components"][0]["lasted_ms"] == lasted_ms


def test_flapping_components_do_not_delay_a_new_outage(engine):
    page = Page(engine, "api", "web", "db")
    page.flap("api", 4)
    page.flap("web", 4)
    page.turn(DOWN, "db")
    assert page.chat[-1] == "DB: down"


def test_a_rolling_failure_makes_few_messages_that_cover_every_component(engine):
    ids = [f"c{number}" for number in range(120)]
    page = Page(engine, *ids, restarts=True)
    for first in range(0, 120, 10):
        page.turn(DOWN, *ids[first : first + 10])
    page.wait(5 * MINUTE)
    assert [(len(one["components"]), one["unlisted"]) for one in page.emails] == [(10, 0)] * 5 + [(50, 20)]
    assert (page.chat[5:], len(page.json)) == (["C50 and 69 more: down"], 120)


@ON_BOTH
def test_a_waiting_message_is_dropped_when_all_of_it_is_outdated(engine):
    page = Page(engine, "api", "web")
    subscribe(engine, BEAT, ["web"], NOW - HOUR)
    page.turn(DOWN, "api", "web", delivers=False)
    page.turn(UP, "web", delivers=False)
    waiting = sorted((who, about["condition"]) for who, about in queued_emails(engine))
    assert waiting == [(ANNA, "down"), (ANNA, "up"), (BEAT, "up")]
    page.turn(UP, "api")
    assert (page.statuses(), page.chat, len(page.json)) == (["up", "up"], ["WEB: up", "API: up"], 4)


@pytest.mark.parametrize(("turns", "truth"), [([DOWN], "up"), ([DOWN, UP], "down")])
def test_a_change_that_leaves_the_page_is_taken_back_unless_the_page_only_lags(engine, turns, truth):
    page = Page(engine, "api")
    for status in turns:
        page.turn(status, "api")
    page.changes.pop()
    page.wait(SECOND)
    assert len(page.emails) == len(turns)
    page.wait(MINUTE)
    page.wait(HOUR)
    assert page.statuses()[len(turns) :] == [truth]


def test_only_new_keys_are_written(engine):
    page = Page(engine, "api")
    page.flap("api", 4)
    with patch.object(dispatch, "insert_missing", wraps=dispatch.insert_missing) as insert:
        page.turn(DOWN, "api")
    assert sum(len(call.args[2]) for call in insert.call_args_list) == 2  # the change, and the first start


async def test_an_incident_does_not_wait_for_changes_to_gather(engine, monkeypatch):
    monkeypatch.setattr(dispatch, "_CHECK_EVERY_S", 0.01)
    pages, beats = [site()], []
    run = Page(engine, "api").dispatcher.run(lambda: pages[-1], 3_600, lambda: beats.append(len(pages)))
    task = asyncio.create_task(run)
    try:
        await until(lambda: beats)
        pages.append(site(changes=[change(DOWN)]))
        await until(lambda: beats.count(2) > 2)
        assert queued_emails(engine) == []
        pages.append(site(changes=[change(DOWN)], incidents=(incident(update()),)))
        await until(lambda: "incident" in [about["kind"] for _, about in queued_emails(engine)])
    finally:
        task.cancel()
        await asyncio.wait({task})


def test_an_outage_from_before_the_bookmarks_gets_its_end_however_long_it_lasts(engine):
    page = Page(engine, "api")
    page.turn(DOWN, "api")
    with write_transaction(engine) as connection:
        connection.execute(alert_bookmarks.delete())  # 0.4.0 kept none for components
    page.restarts = True
    page.wait(100 * DAY)
    page.turn(UP, "api")
    assert page.statuses() == ["down", "up"]


def told_to_beat(page: Page) -> list[str]:
    return [about["condition"] for who, about in queued_emails(page.engine) if who == BEAT]


def test_a_false_recovery_is_also_taken_back_for_those_who_subscribed_during_the_outage(engine):
    page = Page(engine, "api")
    page.turn(DOWN, "api")
    subscribe(engine, BEAT, None, page.clock.now)
    page.turn(UP, "api")
    page.changes.pop()
    page.wait(2 * MINUTE, delivers=False)
    assert told_to_beat(page) == ["down"]


def test_those_who_subscribed_during_flapping_are_told_when_the_component_stays_down(engine):
    page = Page(engine, "api")
    page.flap("api", 3)
    subscribe(engine, BEAT, None, page.clock.now)
    page.turn(DOWN, "api")
    page.wait(30 * MINUTE, delivers=False)
    assert told_to_beat(page) == ["down"]
    page.turn(UP, "api", delivers=False)
    assert told_to_beat(page) == ["up"]


def test_an_outage_that_began_just_before_a_component_seemed_settled_is_told_with_its_own_start(engine):
    page = Page(engine, "api")
    page.flap("api", 3)
    page.wait(30 * MINUTE)
    page.changes.append(change(DOWN, began := page.clock.now - MINUTE))
    page.wait(2 * MINUTE)
    assert page.statuses()[-2:] == ["up", "down"]
    assert page.emails[-1]["components"][0]["at"] == format_instant(began)
