"""What the status service tells support about outages and incidents."""

import asyncio

import pytest
from msgspec.structs import replace

from garant.events import DowntimeCorrected
from garant.time import DAY, HOUR, MINUTE
from services.sla.projections.measures.timeline import PlannedMaintenance, Timeline, add_correction
from services.status.impact import report_outages as reporting
from services.status.impact.report_outages import find_downtime, report_outages
from services.status.page.history.projection import PageProjection
from services.status.page.history.target_history import TargetHistory
from services.status.page.text_watcher import TextWatcher, WrittenTexts
from shared.web.peer_client import PeerAway
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import Story, instant, started
from tests.services.status.kit.basics import incident, update
from tests.services.status.kit.projected_page import page_config

NOW = instant("2026-11-20 12:00")


def timeline(*changes, through=0):
    """`changes` are a state and the minute, counted from `NOW`, at which it began."""
    return Timeline([NOW + at * MINUTE for _, at in changes], [state for state, _ in changes], NOW + through)


def minutes(line, interval_ms=0):
    found = find_downtime(TargetHistory(line), interval_ms, NOW)
    return [[((start - NOW) // MINUTE, (end - NOW) // MINUTE) for start, end in one.spans] for one in found]


def test_outages_of_the_last_day_are_found_and_one_that_lasts_is_vouched_for_five_minutes():
    line = timeline(("down", -3_000), ("up", -2_900), ("down", -60), ("up", -50), ("down", -10))
    assert minutes(line) == [[(-60, -50)], [(-10, 5)]]
    assert [one.ends_at for one in find_downtime(TargetHistory(line), 0, NOW)] == [NOW - 50 * MINUTE, None]


def test_a_gap_in_the_measurements_raises_nothing_and_does_not_end_the_outage():
    line = timeline(("down", -60), ("unmeasured", -50), ("down", -10), ("unmeasured", -5))
    assert minutes(line) == [[(-60, -50), (-10, -5)]]
    assert [(one.starts_at, one.ends_at) for one in find_downtime(TargetHistory(line), 0, NOW)] == [
        (NOW - HOUR, None)
    ]


def test_a_long_outage_keeps_its_start_although_its_state_was_repeated():
    (outage,) = find_downtime(
        TargetHistory(timeline(("up", -9_000), ("down", -5_000), ("down", -3_000))), 0, NOW
    )
    assert outage.starts_at == NOW - 5_000 * MINUTE


def test_an_outage_ends_with_its_last_report_if_reports_are_overdue():
    assert minutes(timeline(("down", -300), through=-2 * HOUR)) == [[(-300, -120)]]


def test_a_customer_may_notice_an_outage_one_probing_interval_before_the_probes():
    assert minutes(timeline(("down", -10)), MINUTE) == [[(-11, 5)]]
    assert minutes(timeline(("down", -10)), DAY) == [[(-15, 5)]]


@pytest.mark.parametrize(
    ("window", "expected"),
    [
        ((-30, 30, None), []),
        ((-30, -10, None), [(-10, 5)]),
        ((-10, -5, None), [(-21, -10), (-5, 5)]),
        ((-30, 30, -8), [(-8, 5)]),
        ((-30, 30, -40), [(-21, 5)]),
        ((60, 90, None), [(-21, 5)]),
    ],
)
def test_announced_maintenance_is_left_out(window, expected):
    line, (start, end, cancelled) = timeline(("down", -20)), (at and NOW + at * MINUTE for at in window)
    line.maintenance["m"] = PlannedMaintenance(start, end, NOW - DAY, cancelled)
    assert minutes(line, MINUTE) == ([expected] if expected else [])


def test_a_correction_is_no_outage():
    line = timeline(("up", -600))
    add_correction(line, DowntimeCorrected("app", NOW - HOUR, NOW, "down", "logs", "olga", NOW))
    assert minutes(line) == []


class Support:
    """It is away at the first call."""

    def __init__(self):
        self.was_called, self.reports = False, asyncio.Queue()

    async def call(self, _endpoint, body):
        was_called, self.was_called = self.was_called, True
        if not was_called:
            raise PeerAway("away")
        self.reports.put_nowait(body)


def test_each_change_is_reported_with_the_subscriptions_that_it_concerns(tmp_path, monkeypatch):
    for pause in ("_LOOK_EVERY_S", "_RETRY_S"):
        monkeypatch.setattr(reporting, pause, 0.01)
    story = Story().at("2026-11-01 00:00")
    story.record(started(), started("S-2", "A-2", ["own"]))
    config = page_config({"api": ["app"]}).model_copy(update={"url": "https://status.example"})
    projection, written = PageProjection(config, NOW, HOUR), TextWatcher(tmp_path / "texts")
    projection.state.targets["app"] = TargetHistory(timeline(("down", -10)))
    public = incident(update(at=NOW))
    private = replace(public, id="i2", components=(), targets=("own",), is_private=True)

    async def collect():
        support = Support()
        arguments = projection, written, replica_of(story), support, lambda: True, lambda: NOW
        task = asyncio.create_task(report_outages(*arguments))
        first = await support.reports.get()
        written.texts = WrittenTexts((public,), private_incidents=(private,))
        second = await support.reports.get()
        task.cancel()
        return first, second

    first, second = asyncio.run(collect())
    (target,) = first["targets"]
    assert (target["subscriptions"], first["incidents"]) == (["S-1"], [])
    assert target["names"] == config.components[0].name
    assert [
        (one["subscriptions"], one["span"][0], one["about"]["url"].get("fr")) for one in second["incidents"]
    ] == [
        (["S-1"], NOW - 15 * MINUTE, "https://status.example/fr/incidents/i1/"),
        (["S-2"], NOW - HOUR, None),
    ]
