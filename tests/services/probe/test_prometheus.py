"""A Prometheus as a location: its configuration, its requests, and what its series mean. The tests against a
real Prometheus are in tests/services/probe/prometheus."""

import base64
import json
import re
import ssl
from pathlib import Path

import pytest
import trustme
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st
from structlog.testing import capture_logs

from services.probe.app import check_location
from services.probe.check_runner import probes_of
from services.probe.checks.check_result import CheckResult
from services.probe.configuration.agents_file import parse
from services.probe.configuration.prometheus import RequestQueries
from services.probe.prometheus.readings import Reading, read_series, unknown
from services.probe.prometheus.scrape_votes import ScrapeVotes
from services.sla.projections.states.state_confirmation import Effects, TargetStatus, apply_slot
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.services.probe.kit.agent import running
from tests.services.probe.kit.prometheus_answers import HIDDEN, NOW, configuration, serving, try_once, vector


def check_query(**more):
    return probes_of(configuration(**more), "geneva")[0].prometheus


@pytest.mark.parametrize(
    ("written", "message"),
    [
        (f"url: 'http://anna:{HIDDEN}@prom'", "url: must not contain credentials"),
        (f"url: 'http://prom/?token={HIDDEN}'", "url: is not allowed"),
        ("url: prom:9090", "use a URL such as"),
        ("url: 'http://prom:99999'", "use a URL such as"),
        (f"url: 'http://prom', bearer_token: {HIDDEN}", "use {file: PATH} or {env: VARIABLE}"),
        (f"url: 'http://prom', basic_auth: 'anna:{HIDDEN}'", "write basic_auth as"),
        (f"url: 'http://prom', basic_auth: {{username: a, password: {HIDDEN}}}", "must not be written"),
        (f"url: 'http://prom', headers: ['Authorization: {HIDDEN}']", "write headers as a list"),
        (f"url: 'http://prom', headers: [{{name: Authorization, value: {HIDDEN}}}]", "must not be written"),
        ("url: 'http://prom', bearer_token: {env: A, file: b}", "either `file` or `env`"),
        (
            "url: 'http://p', bearer_token: {env: A}, basic_auth: {username: a, password: {env: B}}",
            "only one",
        ),
        ("url: 'http://prom', selector: 'min(probe_success)'", "belongs in the `query`"),
        ("url: 'http://prom', label: 'a=\"b\"'", "the name of a label"),
        ("url: 'http://prom', scrape_intervall_s: 15", "scrape_interval_s"),
        ("url: 'http://prom', scrape_interval_s: 600", "300"),
    ],
)
def test_a_mistake_is_explained_without_showing_a_secret(written, message):
    with pytest.raises(ConfigurationInvalid, match="f:3: ") as refused:
        parse(f"locations: [prom]\nprometheus:\n- {{location: prom, {written}}}", "f")
    assert message in str(refused.value)
    assert HIDDEN not in str(refused.value)


def test_a_prometheus_is_one_of_the_locations_and_a_query_needs_one():
    with pytest.raises(ConfigurationInvalid, match="add it to `locations`"):
        parse("locations: [a]\nprometheus: [{location: b, url: 'http://prom'}]", "f")
    text = "locations: [a]\ntargets: [{target: t, name: T, host: h, query: up, checks: [{kind: icmp}]}]"
    assert "t: `query` is not used" in parse(text, "f").warnings()[0]
    assert configuration().warnings() == []


def test_pings_need_no_permission_where_they_are_only_read(monkeypatch):
    monkeypatch.setattr("services.probe.app.open_socket", lambda _: pytest.fail("opened a socket"))
    check_location(configuration(), "geneva")


@pytest.mark.parametrize(
    ("host", "check", "instances"),
    [
        ("App.ch", {"kind": "icmp"}, "App.ch app.ch"),
        ("2001:db8::1", {"kind": "tcp", "port": 22}, "[2001:db8::1]:22"),
        ("a.ch", {"kind": "https"}, "https://a.ch/ https://a.ch https://a.ch:443/ https://a.ch:443"),
        ("a.ch", {"kind": "http", "port": 81, "path": "/x?y=1", "host": "b"}, "http://b:81/x?y=1 b:81/x?y=1"),
    ],
)
def test_a_check_is_found_under_the_exporters_usual_labels(host, check, instances):
    assert check_query(hosts=[host], checks=[check]).instances == tuple(instances.split())


@pytest.mark.parametrize(
    ("samples", "outcome", "reason"),
    [
        ([(1, 0)], "up", ""),
        ([(0, 91)], "down", "probe failed"),
        ([], "unknown", 'no data for instance="app.example.ch"'),
        ([(1, 92)], "unknown", "stale sample"),
        ([(0, 299)], "unknown", "stale sample"),
        ([(float("nan"), 0)], "unknown", "the value is nan"),
        ([(0.5, 0)], "unknown", "the value is 0.5"),
        ([(1, 0), (0, 0), (0, 5)], "down", "probe failed"),
        ([(1, 0), (0, 0)], "unknown", "series disagree: 1 up, 1 down"),
        ([(1, 0), (0, 200), (0, 200), (2, 0)], "up", ""),
    ],
)
def test_fresh_ones_and_zeros_vote_and_all_else_is_unknown(samples, outcome, reason):
    found = [{"value": {NOW: value}, "time": {NOW: NOW / 1_000 - age_s}} for value, age_s in samples]
    result = read_series(check_query(), found, NOW).result
    assert result.outcome == outcome
    assert reason in (result.error or "")


def test_a_reason_has_no_query_string_and_fits_into_an_event():
    check = check_query(checks=[{"kind": "https", "path": f"/health?key={HIDDEN}"}])
    assert read_series(check, [], NOW).result.error.endswith('"https://app.example.ch/health?..."')
    assert len(read_series(check_query(hosts=["a" * 250]), [], NOW).result.error) == 200


def votes_of(scrapes, slots_each):
    """The outcomes of the slots, where each scrape ("u", "d", or "?" for none) is read by several."""
    check, votes, outcomes = check_query(), ScrapeVotes(), []
    for number, letter in enumerate(scrapes):
        result = CheckResult("up" if letter == "u" else "down")
        reading = unknown("no data") if letter == "?" else Reading(result, number, number)
        outcomes += [votes.vote(check, reading).outcome for _ in range(slots_each)]
    return outcomes


def confirmed_changes(outcomes):
    status, effects = TargetStatus(1), Effects()
    for slot, outcome in enumerate(outcomes):
        apply_slot(status, slot, outcome.replace("unknown", "unmeasured"), (), 1, 2, 2, effects)
    return [(change.at, change.state) for change in effects.changes]


@pytest.mark.parametrize("scrapes", ["uuduu", "duu", "uu?duu", "uududu"])
def test_one_failed_scrape_is_no_outage_however_many_slots_read_it(scrapes):
    assert "down" not in dict(confirmed_changes(votes_of(scrapes, 6))).values()


def test_an_outage_of_three_scrapes_is_as_long_as_they_are():
    assert confirmed_changes(votes_of("uuddduuu", 6)) == [(0, "up"), (18, "down"), (36, "up")]


@settings(max_examples=50, derandomize=True)
@given(st.text("ud?", max_size=20))
def test_where_each_slot_has_a_scrape_of_its_own_the_results_are_the_samples(scrapes):
    assert votes_of(scrapes, 1) == [{"u": "up", "d": "down", "?": "unknown"}[one] for one in scrapes]


async def test_requests_have_the_prefix_the_tenant_and_the_token_as_it_is_now(tmp_path, monkeypatch):
    monkeypatch.setenv("TENANT", "007")
    source = {
        "bearer_token": {"file": str(tmp_path / "token")},
        "headers": [{"name": "X-Scope-OrgID", "env": "TENANT"}],
    }
    async with serving() as (port, heads):
        url = f"http://127.0.0.1:{port}/prometheus/api/v1/"
        assert (await try_once(url, **source)).error == "prometheus: bearer_token: cannot be read as text"
        for token in ("first", "second"):
            (tmp_path / "token").write_text(f"{token}\n")
            assert (await try_once(url, **source)).outcome == "up"
            assert f"Authorization: Bearer {token}\r\n" in heads[-1]
        (tmp_path / "token").write_text(f"{HIDDEN}\nX-Other: 1")
        assert (await try_once(url, **source)).error.endswith("must be one line of ASCII")
    assert heads[0].startswith("POST /prometheus/api/v1/query HTTP/1.1\r\n")
    assert "X-Scope-OrgID: 007\r\n" in heads[0]
    assert len(heads) == 2


async def test_basic_authentication_over_tls_with_an_own_authority(tmp_path, monkeypatch):
    monkeypatch.setenv("PASSWORD", "pässword")
    authority, tls = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("127.0.0.1").configure_cert(tls)
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    login = {"username": "anna", "password": {"env": "PASSWORD"}}
    async with serving(tls=tls) as (port, heads):
        url = f"https://127.0.0.1:{port}"
        assert "certificate not trusted" in (await try_once(url, basic_auth=login)).error
        assert (await try_once(url, basic_auth=login, ca_file=str(tmp_path / "ca.pem"))).outcome == "up"
    (head,) = heads
    assert f"Authorization: Basic {base64.b64encode('anna:pässword'.encode()).decode()}\r\n" in head


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        ((401, HIDDEN), "HTTP 401; check the credentials"),
        ((302, ""), "redirects are not followed"),
        ((502, f"<p>{HIDDEN}"), "HTTP 502, but not a response of the query API"),
        ((200, '{"status":"success","data":{"result":[1,"0"]}}'), "not a response of the query API"),
        ((422, json.dumps({"status": "error", "error": f"who is\n{HIDDEN}"})), "query failed: who is ***"),
        (None, "no response in time"),
    ],
)
async def test_a_failed_query_is_unknown_and_says_why_without_the_secret(answer, reason, monkeypatch):
    monkeypatch.setenv("TOKEN", HIDDEN)
    source = {"bearer_token": {"env": "TOKEN"}, "timeout_s": 30 if answer else 0.1}
    async with serving(lambda _: answer) as (port, _):
        with capture_logs() as logs:
            result = await try_once(f"http://127.0.0.1:{port}", **source)
    assert result.outcome == "unknown"
    assert reason in result.error
    assert [entry["event"] for entry in logs] == ["prometheus.query_failed"]
    assert HIDDEN not in repr((result, logs))


async def test_one_query_a_slot_serves_all_targets_and_nothing_is_probed():
    hosts, times = [f"app-{n}.invalid" for n in range(300)], []

    def respond(form):
        times.extend(form["time"])
        return vector(form, {host: n % 2 for n, host in enumerate(hosts)})

    async with serving(respond) as (port, _):
        wanted = configuration(f"http://127.0.0.1:{port}", hosts=hosts, delay_s=7)
        async with running(wanted.model_copy(update={"concurrency": 1})) as (agent, published):
            await published.until(300)
            while published.results[-1].outcome == "unknown":  # a busy machine may be too slow for a slot
                await published.until(len(published.results) + 300)
            assert agent.prometheus_status == "answers"
    known = [one for one in published.results if one.outcome != "unknown"]
    assert all(one.outcome == ("down", "up")[int(one.target[4:]) % 2] for one in known)
    assert len(times) == len(set(times))
    assert {f"{one.slot / 1_000 - 7:.3f}" for one in known} <= set(times)
    assert published.metric('garant_probe_prometheus_queries_total{outcome="succeeded"}') >= 1


def test_the_configurations_in_the_manual_are_valid():
    page = (Path(__file__).parents[3] / "docs" / "how-to" / "prometheus.md").read_text()
    file, requests, chart = re.findall(r"```yaml\n(.*?)```", page, re.S)
    assert RequestQueries(**yaml.safe_load(requests)["requests"]).interval_s == 300
    (probe,) = probes_of(parse(file, "agent.yaml"), "monitoring")
    assert f'probe_success{{instance="{probe.prometheus.instances[0]}"}}' in file
    assert parse(yaml.safe_dump(yaml.safe_load(chart)["probe"]["config"]), "values.yaml").prometheus
