"""What subscribers and customers are told of downtime around a maintenance."""

from __future__ import annotations

from functools import partial

import pytest
from msgspec.structs import replace

from garant.client import STATUS
from garant.time import DAY, HOUR, MINUTE, format_instant
from services.status.page.subscribers.customer_posts import CUSTOMERS, find_parts
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.tables import notifications
from tests.cli.kit.commands import garant
from tests.services.sla.kit.story import instant, state
from tests.services.status.kit.basics import ANNA, rows, subscribe
from tests.system.outage_histories import views
from tests.system.outage_histories.installation import running_installation, settings_of

pytestmark = pytest.mark.slow
STARTS, ENDS = instant("2026-11-03 10:00"), instant("2026-11-03 12:00")


@pytest.fixture
def it(tmp_path):
    with running_installation(tmp_path) as installation:
        installation.sent = set()
        dispatch(installation)
        subscribe(installation.engine, ANNA, None, installation.clock() - 1)
        yield installation


def plan(it, **subject):
    times = {"starts_at": format_instant(STARTS), "ends_at": format_instant(ENDS)}
    body = {"title": {"en": "Disks"}, "text": {"en": "New."}, **times, **subject}
    it.id = STATUS.post("/maintenance", body)["maintenance"]
    dispatch(it)


def dispatch(it, at=None):
    """Waits until `at`, and returns what a new dispatcher then tells subscribers, and what customers."""
    it.wait((at or it.clock()) - it.clock())
    site = replace(it.site(), url="https://status.example")
    private = partial(it.projection.private_maintenance, it.clock(), it.written.texts.maintenance)
    Dispatcher(it.engine, it.clock, partial(find_parts, it.projection.config, str), private).dispatch(site)
    new = [row for row in rows(it.engine, notifications) if row.id not in it.sent and row.purpose == "change"]
    it.sent |= {row.id for row in new}
    public = [row.body["about"] for row in new if row.recipient != CUSTOMERS]
    own = [row.body["texts"]["en"]["about"]["phase"] for row in new if row.recipient == CUSTOMERS]
    return [about.get("phase") or about["condition"] for about in public], own


def turn(it, target, status, at):
    it.wait(at - it.clock())
    it.record(state(at, status, target))
    return dispatch(it, at + MINUTE)


def test_customers_hear_of_a_hidden_targets_overrun_and_subscribers_do_not(it):
    plan(it, components=["shop"], targets=["own"], notify_customers=True)
    assert turn(it, "own", "down", STARTS) == (["running"], ["running"])
    assert dispatch(it, ENDS) == (["done"], [])
    assert dispatch(it, ENDS + 5 * MINUTE) == ([], ["overrunning"])
    (post,) = (row.body for row in rows(it.engine, notifications) if "/overrunning/" in row.id)
    assert [target for part in post["parts"] for target in part["targets"]] == ["own"]
    assert turn(it, "own", "up", ENDS + HOUR) == ([], ["done"])
    assert dispatch(it) == ([], [])


def test_downtime_that_a_postponed_maintenance_leaves_behind_is_an_outage(it):
    plan(it, components=["shop"])
    turn(it, "shop", "down", STARTS)
    start, end = format_instant(STARTS + DAY), format_instant(ENDS + DAY)
    garant("maintenance change", it.id, "--from", start, "--until", end)
    assert dispatch(it, STARTS + 5 * MINUTE) == (["announced"], [])
    assert dispatch(it, STARTS + 6 * MINUTE) == (["down"], [])
    assert turn(it, "shop", "up", ENDS) == (["up"], [])


def test_the_overrun_of_a_private_maintenance_is_an_outage_once_its_target_is_shown(it):
    plan(it, targets=["own"])
    STATUS.put("/targets/own", settings_of("own", True))
    dispatch(it)
    assert turn(it, "own", "down", STARTS) == ([], [])
    assert dispatch(it, ENDS + 5 * MINUTE) == (["down"], [])
    assert turn(it, "own", "up", ENDS + HOUR) == (["up"], [])


def test_an_outage_from_before_a_maintenance_stays_an_outage_on_every_page(it):
    plan(it, components=["shop"])
    turn(it, "shop", "down", STARTS - 3 * HOUR)
    dispatch(it, STARTS + HOUR)
    public = views.read_component(it, "shop", views.read_public_page(it))
    shown = views.read_console(it, "shop"), views.read_portal(it, "shop"), public
    assert [one.state for one in shown] == ["down"] * 3
