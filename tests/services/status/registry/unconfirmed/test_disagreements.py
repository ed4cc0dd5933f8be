"""Times in which one location saw a target down while another saw it up, from probe results to the API."""

from types import SimpleNamespace

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.events import Check, ProbeResult, TargetConfigured
from garant.events.codec import encode
from garant.time import HOUR, MINUTE, parse_instant
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.unconfirmed.disagreements import (
    disagreement_routes,
    find_disagreements,
    interval_of,
)
from shared.locations.monitors import NO_OUTAGE_REPORTED
from shared.settings import KafkaSettings
from tests.services.sla.kit.story import (
    announced,
    corrected,
    instant,
    maintenance_cancelled,
    observed,
    published,
    state,
    terms_with,
)
from tests.services.status.kit.projected_page import ProjectedPage

START = instant("2026-11-02 00:00")
CHECKS = Check("tcp:443", True), Check("tcp:80", True), Check("icmp", False)
LOCATIONS = "bern", "paris", "rome"
VOTES = {
    "u": ("up", None),
    "d": ("down", "refused"),
    "p": ("unknown", NO_OUTAGE_REPORTED),
    "k": ("unknown", "x"),
}


def at(minute):
    return instant(START + minute * MINUTE)


class Service:
    """The parts of a status service that deal with disagreements. Its targets count as up."""

    def __init__(self, engine, targets=("app",), interval_s=60):
        self.engine, self.page, self.now = engine, ProjectedPage({"shop": list(targets)}), START
        for name in targets:
            configured = TargetConfigured(
                name, name, "app.example", interval_s, CHECKS, LOCATIONS, 2, 2, "anna"
            )
            self.page.record(configured, replace(state(START, "up"), target=name))
        app = FastAPI()
        app.include_router(disagreement_routes(engine, self.page.projection, lambda: self.now))
        self.http = TestClient(app)
        self.is_sla_lagging = False
        self.restart()

    def restart(self):
        projection = self.page.projection
        self.results = LatestResults(
            KafkaSettings(), lambda: self.now, print, lambda one: interval_of(projection.state, one)
        )

    def probe(self, minutes, votes, target="app", check="tcp:443"):
        for minute in minutes:
            self.now = max(self.now, at(minute + 1))
            for location, letter in zip(LOCATIONS, votes, strict=False):
                if letter == "-":
                    continue
                outcome, error = VOTES[letter]
                result = ProbeResult(target, check, location, at(minute), outcome, None, error)
                self.results._apply(SimpleNamespace(value=encode(result), timestamp=self.now, headers=()))

    async def cases(self):
        if not self.is_sla_lagging:
            self.page.record(observed(self.now - self.now % HOUR))
        found = await find_disagreements(self.engine, self.page.projection.state, self.results, self.now)
        return [case for _, case in found]

    async def listed(self):
        await self.cases()
        return [
            tuple((parse_instant(one[name]) - START) // MINUTE for name in ("starts_at", "ends_at"))
            for one in self.http.get("/disagreements").json()
        ]

    def dismiss(self):
        ids = [one["id"] for one in self.http.get("/disagreements").json()]
        assert self.http.post("/disagreements/dismiss", json={"ids": ids}).status_code == 204


@pytest.mark.parametrize(
    ("minutes", "votes", "check", "listed"),
    [
        pytest.param(range(10, 16), "du", "tcp:443", [(10, 16)], id="tie"),
        pytest.param(range(10, 16), "duu", "tcp:443", [(10, 16)], id="minority"),
        pytest.param(range(10, 15), "du", "tcp:443", [], id="five minutes"),
        pytest.param(range(10, 16), "du", "icmp", [], id="optional check"),
        pytest.param(range(10, 16), "dp", "tcp:443", [], id="the other measured nothing"),
        pytest.param(range(10, 16), "dd", "tcp:443", [], id="agreement"),
        pytest.param([10, 40], "du", "tcp:443", [], id="no results in between"),
    ],
)
async def test_a_disagreement_needs_two_measurements_and_over_five_minutes(
    engine, minutes, votes, check, listed
):
    service = Service(engine)
    service.probe(minutes, votes, check=check)
    assert await service.listed() == listed


async def test_rare_probes_disagree_from_their_second_failure_on(engine):
    service = Service(engine, interval_s=1_800)
    service.probe([0], "du")
    assert await service.listed() == []
    service.probe([30], "du")
    assert await service.listed() == [(0, 31)]


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
async def test_one_disagreement_spans_two_checks_and_a_restart_until_it_is_recorded(engine):
    service = Service(engine)
    service.probe(range(10, 30), "du")
    service.probe(range(12, 30), "du", check="tcp:80")
    assert await service.listed() == [(10, 30)]
    service.restart()
    assert await service.listed() == [(10, 30)]
    service.probe(range(22, 40), "du")
    assert await service.listed() == [(10, 40)]
    service.page.record(corrected(at(10), at(40), "down"))
    assert await service.listed() == []


async def test_the_rest_of_a_recorded_disagreement_waits_for_staff_without_a_new_alert(engine):
    service = Service(engine)
    service.probe(range(10, 30), "du")
    first = await service.cases()
    service.page.record(corrected(at(10), at(30), "down"))
    service.probe(range(30, 32), "du")
    service.probe([32], "uu")
    assert await service.cases() == first
    service.probe([9_000], "uu")
    assert [await service.listed(), await service.listed()] == [[(30, 32)]] * 2


async def test_time_that_counts_as_downtime_is_no_disagreement(engine):
    service = Service(engine)
    service.page.record(state(at(12), "down"), state(at(30), "up"))
    service.probe(range(10, 40), "du")
    assert await service.listed() == [(30, 40)]


async def test_a_dismissal_holds_while_the_disagreement_lasts_but_not_for_the_next(engine):
    service = Service(engine)
    service.probe(range(10, 20), "du")
    await service.cases()
    service.dismiss()
    service.restart()
    service.probe(range(15, 200), "du")
    assert await service.cases() == []
    service.probe([200], "uu")
    service.probe(range(201, 210), "du")
    assert await service.listed() == [(201, 210)]


async def test_a_location_that_fails_on_many_targets_alerts_once_and_again_for_a_later_fault(engine):
    service = Service(engine, ("app", "api", "db"))
    service.probe(range(10, 20), "duu")
    (first,) = await service.cases()
    service.probe(range(14, 24), "duu", "api")
    (second,) = await service.cases()
    service.probe(range(60, 70), "duu", "db")
    (third,) = await service.cases()
    assert [(one.subject, one.value) for one in (first, second, third)] == [("bern", n) for n in (1, 2, 3)]
    assert first.stage == second.stage < third.stage


@pytest.mark.parametrize(("fifth", "listed"), [("ku", [(0, 59)]), ("dk", [(0, 60)]), ("uu", []), ("pu", [])])
async def test_only_a_recovery_ends_a_run_of_failures(engine, fifth, listed):
    service = Service(engine)
    for minute in range(60):
        service.probe([minute], fifth if minute % 5 == 4 else "du")
    assert await service.listed() == listed


@pytest.mark.parametrize("is_restarted", [False, True])
async def test_failures_that_arrive_hours_late_are_listed_and_stay_dismissed(engine, is_restarted):
    service = Service(engine)
    service.probe(range(290), "-u")
    if is_restarted:
        service.restart()
    service.probe(range(290, 299), "-u")
    service.probe([299], "-d")
    for minute in range(300):
        service.probe([minute], "d" if 10 <= minute < 70 or 80 <= minute < 90 or minute % 2 else "u")
    assert await service.listed() == [(9, 70), (79, 90)]
    service.dismiss()
    assert [await service.listed(), await service.listed()] == [[], []]


@pytest.mark.parametrize("other", "dk-")
async def test_an_outage_that_nobody_disputed_does_not_alert_while_the_sla_service_lags(engine, other):
    service = Service(engine)
    service.is_sla_lagging = True
    service.probe(range(10), "uu")
    service.probe(range(10, 12), "du")
    service.probe(range(12, 30), "d" + other)
    service.probe(range(30, 40), "uu")
    assert await service.cases() == []


async def test_a_disagreement_waits_for_an_overdue_sla_service(engine):
    service = Service(engine)
    service.is_sla_lagging = True
    service.probe(range(100, 120), "du")
    assert await service.cases() == []
    service.probe([400], "uu")
    assert await service.cases() == []
    service.is_sla_lagging = False
    assert await service.listed() == [(100, 120)]


async def test_excluded_maintenance_is_no_disagreement(engine):
    service = Service(engine)
    service.page.record(announced(at(12), at(60)))
    service.probe(range(10, 40), "du")
    assert await service.cases() != []
    service.page.record(published(terms_with(excluded=True, notice_hours=0)))
    assert await service.cases() == []
    service.page.record(maintenance_cancelled(at(30)))
    assert await service.listed() == [(30, 40)]
