"""Staff change, restore and review maintenance in the console and by command."""

from __future__ import annotations

import asyncio

import pytest

from garant.client import STATUS, RequestRefused
from garant.events import RulesCorrected
from garant.time import DAY, HOUR, MINUTE, format_instant
from services.status.page.history.snapshot import follow_decisions
from services.status.page.subscribers.announcements import find_announcements
from services.status.registry.maintenance.notice import find_unreviewed
from tests.cli.kit.commands import garant
from tests.services.console.kit.console import open_form
from tests.services.sla.kit.story import credits, instant, state, totals
from tests.system.outage_histories.installation import running_installation
from tests.system.outage_histories.views import read_console, read_portal, read_public_page, words_of

pytestmark = pytest.mark.slow
STARTS, ENDS = instant("2026-11-03 10:00"), instant("2026-11-03 12:00")


@pytest.fixture
def it(tmp_path, request):
    with running_installation(tmp_path, getattr(request, "param", True)) as installation:
        times = {"starts_at": format_instant(STARTS), "ends_at": format_instant(ENDS)}
        plan = {"title": {"en": "Disks"}, "text": {"en": "New disks."}, "components": ["shop"], **times}
        installation.id = STATUS.post("/maintenance", plan)["maintenance"]
        installation.address = f"/status-page/maintenance/{installation.id}"
        yield installation


def go_down(it, minutes):
    it.wait(STARTS - it.clock())
    it.record(state(STARTS, "down", "shop"))
    it.wait(minutes * MINUTE)


def words(response):
    assert response.status_code == 200, response.text
    return words_of(response.text)


def close_month(it):
    it.wait(30 * DAY)
    return totals(it.story.emitted)


def test_the_form_says_what_an_extension_costs_and_the_announced_time_stays_excluded(it):
    go_down(it, 110)
    form = open_form(it.console, it.address, "maintenance")
    assert "No credit changes" in words(it.console.post(f"{it.address}/cost", data=form))
    form["ends_at"] = "2026-11-03T13:00"
    cost = words(it.console.post(f"{it.address}/cost", data=form))
    assert "Downtime counts from 12:00 to 13:00" in cost
    assert "CHF 4.17 more in credits" in cost
    assert it.console.post(it.address, data=form).status_code == 303
    assert "Downtime counts from 12:00 to 13:00" in words(it.console.get(it.address))
    assert "counts against the SLA in this part: 3 Nov 2026, 12:00 – 13:00" in read_public_page(it).text
    it.wait(70 * MINUTE)
    it.record(state(it.clock(), "up", "shop"))
    assert close_month(it) == {"shop/uptime/2026-11": "4.17"}


def test_the_command_changes_only_what_it_is_given_and_a_dry_run_nothing(it):
    go_down(it, 110)
    later = "--from", format_instant(STARTS + HOUR)
    assert garant("maintenance change", it.id, *later, "--dry-run") == "change in credits: none\n"
    longer = "--until", format_instant(ENDS + HOUR)
    assert garant("maintenance change", it.id, *longer, "--dry-run").endswith("down then: CHF 4.17\n")
    garant("maintenance change", it.id, "--no-notify", "--notify-customers")
    changed = garant("maintenance change", it.id, *longer)
    shown = STATUS.get(f"/maintenance/{it.id}")
    assert (shown["notify_subscribers"], shown["notify_customers"]) == (False, True)
    assert f"from {format_instant(STARTS)} to {format_instant(ENDS + HOUR)}" in changed
    assert f"downtime counts from {format_instant(ENDS)}" in changed
    assert "New disks." in changed


def test_each_cancellation_and_restoration_is_announced_and_the_notice_stays(it):
    keys = []
    it.wait(STARTS - HOUR - it.clock())
    for command in ("cancel", "restore", "restore", "cancel", "restore"):
        garant(f"maintenance {command}", it.id)
        keys += [one.key for one in find_announcements(it.site(), 0) if one.kind == "maintenance"]
        it.wait(MINUTE)
    assert [key.split("/")[2] for key in dict.fromkeys(keys)] == ["cancelled", "announced"] * 2
    assert STATUS.get(f"/maintenance/{it.id}")["excluded"]


def test_an_early_end_can_be_undone_until_the_planned_end(it):
    go_down(it, 30)
    garant("maintenance cancel", it.id)
    it.wait(10 * MINUTE)
    form = open_form(it.console, it.address, "restore")
    assert it.console.post(f"{it.address}/restore", data=form).status_code == 303
    assert STATUS.get(f"/maintenance/{it.id}")["ends_at"] == format_instant(ENDS)
    garant("maintenance cancel", it.id)
    it.wait(2 * HOUR)
    with pytest.raises(RequestRefused, match="has passed"):
        STATUS.post(f"/maintenance/{it.id}/restore", {})


def test_an_overrun_can_be_reworded_and_extended(it):
    go_down(it, 130)
    form = open_form(it.console, it.address, "maintenance") | {"text-en": "It takes longer."}
    assert it.console.post(it.address, data=form).status_code == 303
    assert STATUS.get(f"/maintenance/{it.id}")["overrunning"]
    assert "Downtime after the planned end counts" in read_public_page(it).text
    assert "a target is still down" in words(it.console.get(it.address))
    form = open_form(it.console, it.address, "maintenance") | {"ends_at": "2026-11-03T13:00"}
    assert "Downtime counts from 12:00 to 13:00" in words(it.console.post(f"{it.address}/cost", data=form))
    assert it.console.post(it.address, data=form).status_code == 303
    shown = STATUS.get(f"/maintenance/{it.id}")
    assert (shown["phase"], shown["counted"][0]["starts_at"]) == ("running", format_instant(ENDS))


def test_the_outage_of_a_removed_target_has_ended_everywhere(it):
    it.record(state(it.clock(), "down", "api"))
    it.wait(HOUR)
    STATUS.request("DELETE", "/targets/api?force=true")
    it.record(state(it.clock(), "unmeasured", "api"))
    it.wait(MINUTE, ["shop"])
    assert read_portal(it, "api").outages == read_console(it, "api").outages != []
    assert "no longer monitored" in words(it.console.get("/targets/api"))


def upgrade(it):
    """Records the marker, and lets the status service learn which maintenance it has left as it was."""

    async def follow():
        following = asyncio.create_task(follow_decisions(it.projection, it.reported.replica))
        while not (lost := await find_unreviewed(it.engine, it.projection.state)):
            assert not (await asyncio.wait([following], timeout=0.01))[0]
        following.cancel()
        return lost

    it.record(RulesCorrected())
    return asyncio.run(follow())


@pytest.mark.parametrize("it", [False], indirect=True)
@pytest.mark.parametrize(
    ("choice", "credit", "down_minutes"), [({"exclude": "on"}, "4.17", 60), ({}, "12.50", 180)]
)
def test_maintenance_that_lost_its_notice_waits_for_one_decision(it, choice, credit, down_minutes):
    go_down(it, 110)
    garant("maintenance change", it.id, "--until", format_instant(ENDS + 2 * HOUR))
    it.wait(70 * MINUTE)
    it.record(state(it.clock(), "up", "shop"))
    garant("maintenance cancel", it.id)
    assert close_month(it) == {"shop/uptime/2026-11": "12.50"}
    assert upgrade(it) == {it.id: 2 * HOUR}
    assert "lost its notice when it was changed, so 2" in words(it.console.get("/today"))
    assert "CHF 8.33 less in credits" in words(it.console.get(it.address))
    form = open_form(it.console, it.address, "review")
    assert it.console.post(f"{it.address}/review", data=form | choice).status_code == 303
    assert "reviewed already" in it.console.post(f"{it.address}/review", data=form | {"exclude": "on"}).text
    assert [total for _, _, total in credits(it.story.emitted)] == list(dict.fromkeys(["12.50", credit]))
    assert STATUS.get(f"/maintenance/{it.id}")["ends_at"] == format_instant(ENDS + HOUR)
    assert asyncio.run(find_unreviewed(it.engine, it.projection.state)) == {}
    assert it.site().components["shop"].months[1].figure.down_ms == down_minutes * MINUTE
