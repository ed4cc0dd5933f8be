"""Staff learn of checks that stay unknown, and of warnings."""

from __future__ import annotations

from structlog.testing import capture_logs

from services.probe.check_runner import CheckRunner
from services.probe.checks.check_result import CheckResult
from services.probe.metrics import Metrics
from services.probe.results.check_notices import CheckNotices
from tests.services.probe.kit.agent import configuration, running

KEY = ("app", "https:/")
UP, DOWN = CheckResult("up", 10), CheckResult("down", error="refused")
WARNED = UP._replace(warning="tls: intermediate certificate missing")


def series(gauge):
    return [
        (sample.labels["reason"], sample.value) for family in gauge.collect() for sample in family.samples
    ]


def unknown(reason):
    return CheckResult("unknown", error=reason)


def test_a_check_is_unknown_since_its_first_such_result_whatever_the_reasons():
    metrics = Metrics()
    notices = CheckNotices(metrics)
    notices.note(KEY, 1_000, unknown("agent: dns slow"))
    notices.note(KEY, 2_000, unknown("agent: dns unavailable"))
    assert series(metrics.check_unknown_since) == [("agent: dns unavailable", 1)]
    notices.note(KEY, 3_000, DOWN)
    assert series(metrics.check_unknown_since) == []
    notices.note(KEY, 4_000, unknown("agent: dns slow"))
    assert series(metrics.check_unknown_since) == [("agent: dns slow", 4)]
    notices.forget([KEY])
    assert series(metrics.check_unknown_since) == []


def test_reasons_make_a_bounded_number_of_labels():
    metrics = Metrics()
    notices = CheckNotices(metrics)
    for number in range(100):
        notices.note((f"a{number}", "icmp"), 0, unknown(f"prometheus: query failed: at {number}"))
        notices.note((f"b{number}", "icmp"), 0, unknown(f'prometheus: no data for instance="{number}"'))
    assert set(dict(series(metrics.check_unknown_since))) == {
        "prometheus: query failed",
        "prometheus: no data",
    }
    for number in range(100):
        notices.note((f"c{number}", "icmp"), 0, unknown(f"reason {number}"))
    assert len(dict(series(metrics.check_unknown_since))) == 51


def test_a_warning_is_logged_once_and_lasts_until_the_check_is_up_without_it():
    metrics = Metrics()
    notices = CheckNotices(metrics)
    with capture_logs() as logged:
        for result in (UP, WARNED, WARNED, DOWN, WARNED, unknown("agent: stalled")):
            notices.note(KEY, 0, result)
        assert series(metrics.check_warning) == [(WARNED.warning, 1)]
        notices.note(KEY, 0, UP)
    assert series(metrics.check_warning) == []
    assert [line["event"] for line in logged] == ["check.warning", "check.warning_ended"]


async def test_an_agent_publishes_a_warning_with_its_results_and_trials(monkeypatch):
    async def check(*_):
        return WARNED

    monkeypatch.setattr(CheckRunner, "check", check)
    wanted = configuration(1, checks=[{"kind": "https"}])
    async with running(wanted) as (agent, published):
        await agent.try_target("trial/1", wanted.targets[0])
        await published.until(2)
        assert series(published.metrics.check_warning) == [(WARNED.warning, 1)]
        agent.configure(configuration())
        assert series(published.metrics.check_warning) == []
    assert {(one.target, one.outcome, one.rtt_us, one.error) for one in published.results} == {
        (target, "up", 10, WARNED.warning) for target in ("trial/1", "app-0")
    }


async def test_an_agent_with_default_settings_reports_its_failed_resolver(name_server):
    name_server.fault = "SERVFAIL"
    async with running(configuration(80, target={"host": "app.example"})) as (_, published):
        await published.until(1)
    first = published.results[0]
    assert first.outcome == "unknown"
    assert series(published.metrics.check_unknown_since) == [("agent: dns unavailable", first.slot / 1_000)]
