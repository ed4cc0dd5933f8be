"""A service finds its conditions in its metrics, and others collect them."""

from __future__ import annotations

import asyncio
import socket

import pytest
from fastapi import FastAPI
from fastapi.responses import JSONResponse
from prometheus_client import CollectorRegistry, Counter, Gauge

from garant.client import BILLING, SLA, send_request
from garant.client.conditions import ConditionCase
from garant.time import DAY, HOUR, MINUTE
from shared.conditions.collect import collect_conditions, drop_pending
from shared.conditions.watch import ConditionWatch, describe_certificate
from shared.web.api import add_conditions
from tests.cli.kit.commands import serve_api
from tests.services.status.kit.basics import clock as new_clock


class Service:
    def __init__(self, name):
        self.registry, self.clock, self.problems, self.found = CollectorRegistry(), new_clock(), [], []
        self.watch = ConditionWatch(name, self.registry, lambda: self.problems, self.find, self.clock)
        self.api = FastAPI()
        add_conditions(self.api, self.watch)

    async def find(self):
        return [*self.found]

    def gauge(self, name, *labels):
        return Gauge(name, "", labels, registry=self.registry)

    def cases(self, after_ms=0):
        self.clock.now += after_ms
        found = drop_pending(asyncio.run(self.watch.read()))
        return [(one.name, case.subject, case.stage) for one in found for case in one.cases]


def test_each_further_limit_is_a_further_stage():
    service = Service("sla")
    disk = service.gauge("garant_disk_used_ratio")
    for used, stages in ((0.85, []), (0.86, [1]), (0.96, [2]), (float("nan"), [])):
        disk.set(used)
        assert service.cases() == [("disk_filling", "", stage) for stage in stages]


def test_a_case_must_last_without_a_break():
    service = Service("sla")
    silent = service.gauge("garant_sla_silent_targets", "location").labels("zurich")
    silent.set(2)
    assert service.cases() == service.cases(14 * MINUTE) == []
    silent.set(0)
    assert service.cases() == []
    silent.set(2)
    assert service.cases() == service.cases(14 * MINUTE) == []
    assert service.cases(MINUTE) == [("location_silent", "zurich", 1)]


def test_a_subject_has_the_value_of_its_worst_series():
    service = Service("sla")
    age = service.gauge("garant_sla_projection_age_seconds", "projection", "partition")
    for partition, seconds in enumerate((70, 400, 0, 90)):
        age.labels("uptime", partition).set(seconds)
    [behind] = asyncio.run(service.watch.read())
    assert [(case.subject, case.value) for case in behind.cases] == [("uptime", 400)]


def test_labels_choose_the_series():
    agent, support = Service("probe"), Service("support")
    unknown = agent.gauge("garant_probe_check_unknown_since_timestamp_seconds", "target", "reason")
    unknown.labels("shop", "agent: no network").set(1)
    unknown.labels("app", "agent: dns unavailable").set(1)
    support.gauge("garant_support_tickets", "response").labels("met").set(3)
    assert agent.cases() + agent.cases(15 * MINUTE) + support.cases() == [("check_unknown", "app", 1)]


def test_a_counter_is_a_condition_for_an_hour_after_it_has_grown():
    agent = Service("probe")
    dropped = Counter("garant_probe_dropped_records", "", registry=agent.registry)
    assert agent.cases() == []
    dropped.inc()
    assert agent.cases() == agent.cases(HOUR - 1) == [("results_lost", "", 1)]
    assert agent.cases(1) == []


def test_a_certificate_gets_worse_a_week_and_a_day_before_and_at_its_expiry():
    assert [describe_certificate("", 20 * DAY, day * DAY).stage for day in (7, 13, 19, 20)] == [0, 1, 2, 3]


def test_a_service_that_cannot_look_is_not_ready_and_still_reads_its_metrics():
    service = Service("billing")
    service.gauge("garant_disk_used_ratio").set(0.9)
    service.found = None
    assert service.cases() == [("disk_filling", "", 1), ("not_ready", "billing", 0)]


@pytest.mark.usefixtures("clean_environment")
class TestCollecting:
    def test_a_shared_disk_is_one_case_and_a_silent_service_is_a_condition(self):
        sla, billing = Service("sla"), Service("billing")
        sla.gauge("garant_disk_used_ratio").set(0.9)
        billing.gauge("garant_disk_used_ratio").set(0.97)
        billing.found = [("imported_invoices", ConditionCase(value=2))]
        with serve_api(sla.api, "sla"), serve_api(billing.api, "billing"):
            found = collect_conditions(
                [("sla", SLA.url), ("billing", BILLING.url), ("probe", "http://127.0.0.1:1")]
            )
        assert [(one.name, case.services, case.value) for one in found for case in one.cases] == [
            ("disk_filling", ["billing", "sla"], 0.97),
            ("unreachable", ["probe"], 0),
            ("imported_invoices", ["billing"], 2),
        ]

    def test_a_public_process_is_asked_whether_it_is_ready_and_words_nothing(self):
        public = FastAPI()
        public.add_api_route("/ready", lambda: JSONResponse({"wrong": ["Kafka is away"]}, 503))
        with serve_api(public, "sla"):
            [found] = collect_conditions([("portal", SLA.url)])
        assert found.name == "not_ready"
        assert [(one.subject, one.detail) for one in found.cases] == [("portal", "")]

    @pytest.mark.parametrize("answer", ["text", {"ok": True}, [{"name": 1}], None])
    def test_another_program_at_the_address_does_not_count_as_well(self, answer):
        other = FastAPI()
        other.add_api_route("/conditions", lambda: answer)
        with serve_api(other, "sla"):
            assert [one.name for one in collect_conditions([("sla", SLA.url)])] == ["unreachable"]

    def test_every_address_of_a_name_is_asked(self, monkeypatch):
        service, resolve = Service("sla"), socket.getaddrinfo
        service.problems = ["it is starting"]

        def resolve_pods(host, *more):
            hosts = ("127.0.0.0", "127.0.0.1") if host == "pods" else (host,)
            return [found for one in hosts for found in resolve(one, *more)]

        monkeypatch.setattr(socket, "getaddrinfo", resolve_pods)
        with serve_api(service.api, "sla"):
            found = collect_conditions([("sla", SLA.url.replace("127.0.0.1", "pods"))])
        assert [one.name for one in found] == ["not_ready", "instances_unreachable"]

    def test_the_public_is_refused(self):
        with serve_api(Service("sla").api, "sla"):
            assert (
                send_request("GET", f"{SLA.url}/conditions", None, {"X-Forwarded-For": "192.0.2.1"}).status
                == 403
            )
