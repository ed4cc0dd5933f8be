"""An agent over HTTPS: what it sends, what it takes for an answer, and what the server cannot make it do."""

from __future__ import annotations

import asyncio
import errno
import socket
import ssl
from contextlib import asynccontextmanager

import pytest
import requests
import trustme
from structlog.testing import capture_logs

from cli.local.ports import free_port
from garant.client import RequestRefused
from garant.errors import OperatorError
from garant.events import Check, CheckOptions, CheckOutcome, ReferenceHost, TargetConfigured
from garant.time import Instant
from services.probe import remote_app
from services.probe.checks.check_result import SlotResults
from services.probe.configuration.agents_file import parse
from services.probe.configuration.configured_targets import keep
from services.probe.process import AgentRefused
from services.probe.remote.assigned_targets import read_assigned_target, read_trial
from services.probe.remote.client import ReceiverClient
from services.probe.results.records import encode_record
from shared.locations.protocol import MAX_RESULTS_AT_ONCE, Assignment, CheckIn
from tests.kit.waiting import WITHIN_S
from tests.services.probe.kit.scripted_receiver import TOKEN, serve_receiver

UNKNOWN_TOKEN = (401, b'{"detail": "this token is unknown; add the location again"}')
CHECK_IN = CheckIn(Instant(0))
OWN_FILE = """
targets:
- target: app
  name: Own
  host: app.example.ch
  checks: [{kind: https, path: /health, timeout_s: 30, headers: [{name: X-Api-Key, file: /secret}]}]
"""


@pytest.fixture
def receiver():
    with serve_receiver() as server:
        yield server


@pytest.fixture(autouse=True)
def _own_home(tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.setattr(remote_app, "_CHECK_IN_EVERY_S", 0.05)


def assigned(target: str, check: str, host: str = "127.0.0.1", **more) -> TargetConfigured:
    return TargetConfigured(target, "App", host, 1, (Check(check, True),), ("basel",), 2, 2, "anna", **more)


def record(slot: int, count: int) -> bytes:
    results = tuple(CheckOutcome(f"t{number}", "icmp", "up", 1, None) for number in range(count))
    return encode_record(SlotResults(Instant(slot), results))


@asynccontextmanager
async def running(url, path=None, allow=("loopback",), port=0):
    task = asyncio.create_task(remote_app.serve_remote(ReceiverClient(url, TOKEN), path, allow, port))

    async def until(holds):
        async with asyncio.timeout(WITHIN_S):
            while not holds():
                assert not task.done(), task.result()
                await asyncio.sleep(0.02)

    try:
        yield until
    finally:
        task.cancel()
        await asyncio.wait({task})


async def test_a_large_slot_is_split_and_sent_whole_again_if_a_part_fails(receiver):
    client, records = ReceiverClient(receiver.url, TOKEN), [record(0, 2_300), record(1, 700), record(2, 1)]
    receiver.next_answers = [None, (503, b'{"detail": "try again"}')]
    with pytest.raises(RequestRefused):
        await client.send(records)
    receiver.accepted.clear()
    await client.send(records)
    sizes = [[len(slot["results"]) for slot in body] for body in receiver.accepted]
    assert sizes == [[MAX_RESULTS_AT_ONCE], [MAX_RESULTS_AT_ONCE], [300, 700], [1]]
    sent = [one["target"] for body in receiver.accepted for slot in body for one in slot["results"]]
    assert sent == [f"t{number}" for count in (2_300, 700, 1) for number in range(count)]
    assert len(set(receiver.callers)) == 1  # one connection


@pytest.mark.parametrize(
    "answer", [(200, b"<html>Sign in to the Wi-Fi"), (200, b"{}"), (200, b"\xff"), (307, b""), (401, b"Who?")]
)
async def test_only_the_receivers_own_answer_counts(receiver, answer):
    receiver.next_answers = [answer]
    with pytest.raises(RequestRefused, match="is not the receiver's") as refused:
        await ReceiverClient(receiver.url, TOKEN).send([record(0, 1)])
    assert (refused.value.status, len(receiver.callers)) == (0, 1)


@pytest.mark.parametrize(
    ("url", "token", "message"),
    [
        ("http://status.example.ch/receiver", TOKEN, "https://"),
        ("localhost/receiver", TOKEN, "https://"),
        ("https://status.example.ch/receiver", "", "GARANT_AGENT_TOKEN"),
        ("https://status.example.ch/receiver", f"../{TOKEN}", "GARANT_AGENT_TOKEN"),
    ],
)
def test_a_wrong_url_or_token_is_refused_without_showing_the_token(url, token, message):
    with pytest.raises(OperatorError, match=message) as refused:
        ReceiverClient(url, token)
    assert TOKEN not in str(refused.value)


async def test_a_private_authority_and_a_proxy_are_honoured_and_netrc_is_not(tmp_path, monkeypatch):
    authority, tls = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("127.0.0.1").configure_cert(tls)
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    (tmp_path / "netrc").write_text("default login anna password other")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serve_receiver(tls) as receiver:
        with pytest.raises(RequestRefused, match="REQUESTS_CA_BUNDLE"):
            await ReceiverClient(receiver.url, TOKEN).check_in(CHECK_IN)
        monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "ca.pem"))
        await ReceiverClient(receiver.url, TOKEN).check_in(CHECK_IN)
        assert [header for _, header in receiver.callers] == [f"Bearer {TOKEN}"]
        monkeypatch.setenv("no_proxy", "example.ch")
        monkeypatch.setenv("https_proxy", f"http://anna:hunter2@127.0.0.1:{free_port()}")
        with pytest.raises(RequestRefused, match="Connection refused") as refused:
            await ReceiverClient(receiver.url, TOKEN).check_in(CHECK_IN)
        assert "hunter2" not in str(refused.value)


def test_the_file_decides_where_its_secret_goes_and_the_console_how_often():
    file = parse(OWN_FILE, "probes.yaml", "basel")
    options = (CheckOptions("https:/health", host="other.example.ch"),)
    with capture_logs() as logs:
        target = read_assigned_target(assigned("app", "https:/health", "x.example.ch", options=options), file)
        assert logs == []
        read_assigned_target(assigned("app", "tcp:22"), file)
    assert [entry["event"] for entry in logs] == ["target.checks_differ"]
    (check,) = target.checks
    assert (check.locate(target.host), check.headers[0].file) == (("app.example.ch", 443), "/secret")
    assert (target.interval_s, target.timeout_s(check)) == (1, 0.9)

    known = [assigned("app", "https:/health", "x.example.ch")]
    trials = (assigned("trial/1f", "https:/health", host) for host in ("x.example.ch", "y.example.ch"))
    probed = [read_trial(one, known, file) for one in trials]
    assert [(one.host, len(one.checks[0].headers)) for one in probed] == [
        ("app.example.ch", 1),
        ("y.example.ch", 0),
    ]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("locations: [bern]", "'basel' is not in the configuration"),
        ("# nothing", "allow: "),
        (
            "prometheus: [{location: basel, url: 'http://127.0.0.1:1', requests: "
            "{total: 'increase(a[5m])', failed: 'increase(b[5m])'}}]",
            "remove `requests`",
        ),
    ],
)
async def test_a_file_that_cannot_work_is_refused(receiver, tmp_path, text, message):
    (tmp_path / "probes.yaml").write_text(text)
    with pytest.raises(OperatorError, match=message):
        await remote_app.serve_remote(ReceiverClient(receiver.url, TOKEN), tmp_path / "probes.yaml", (), 0)


async def test_a_target_in_the_file_that_is_not_assigned_is_pointed_out(receiver, tmp_path):
    (tmp_path / "probes.yaml").write_text(OWN_FILE)
    with capture_logs() as logs:
        async with running(receiver.url, tmp_path / "probes.yaml") as until:
            await until(lambda: any(one["event"] == "receiver.answers" for one in logs))
    assert ["app"] in [one["targets"] for one in logs if one["event"] == "targets.not_assigned"]


async def test_a_token_that_is_refused_at_the_start_ends_the_agent(receiver):
    receiver.refusal = UNKNOWN_TOKEN
    with pytest.raises(AgentRefused, match=r"^this token is unknown; add the location again$"):
        await remote_app.serve_remote(ReceiverClient(receiver.url, TOKEN), None, (), 0)


async def test_a_trial_is_run_within_what_this_machine_allows(receiver):
    trial = assigned("trial-1", f"tcp:{receiver.server_port}", trial=True)
    receiver.assignment = Assignment(1, (), (trial,))
    async with running(receiver.url, allow=()) as until:
        await until(lambda: receiver.list_results("trial-1"))
    assert receiver.list_results("trial-1")[0]["error"] == "agent: address not allowed"


@pytest.mark.slow
async def test_results_wait_through_a_refusal_and_a_restart_and_arrive_in_order(receiver, tmp_path):
    (path := tmp_path / "probes.yaml").write_text(OWN_FILE.replace("app.example.ch", "127.0.0.1"))
    receiver.assignment = Assignment(7, (assigned("shop", f"tcp:{receiver.server_port}"),))
    port = free_port()

    def count_spooled() -> int:
        return sum(file.read_bytes().count(b"\n") for file in (tmp_path / "probe/basel/spool").glob("[0-9]*"))

    with capture_logs() as logs:
        async with running(receiver.url, path, port=port) as until:
            await until(lambda: receiver.list_results("shop"))
            receiver.refusal = UNKNOWN_TOKEN
            await until(lambda: count_spooled() >= 2)
            ready = await asyncio.to_thread(requests.get, f"http://127.0.0.1:{port}/ready", timeout=WITHIN_S)
    assert "token is unknown" in ready.json()["receiver"]
    assert [one["call"] for one in logs if one["event"] == "receiver.failed"] == [
        "/agent/check-in",
        "/agent/results",
    ]
    assert "kafka" not in f"{logs}{ready.text}".lower()
    assert TOKEN not in str(logs)
    assert [one["version"] for one in receiver.check_ins[:2]] == [None, 7]

    receiver.refusal, delivered, spooled = (502, b""), len(receiver.list_results("shop")), count_spooled()
    async with running(receiver.url, path) as until:
        await until(lambda: count_spooled() > spooled)
        receiver.refusal = None
        await until(lambda: len(receiver.list_results("shop")) > delivered + spooled)
    slots = [one["slot"] for one in receiver.list_results("shop")]
    assert slots == sorted(slots)
    assert receiver.list_results("app") == []  # only the file has it


@pytest.mark.slow
async def test_an_agent_that_may_not_ping_starts_and_reports_its_conditions(receiver, tmp_path, monkeypatch):
    real = socket.socket.__init__

    def refuse_icmp(self, family=-1, type=-1, proto=-1, fileno=None):
        if proto == socket.IPPROTO_ICMP:
            raise PermissionError(errno.EPERM, "not permitted")
        real(self, family, type, proto, fileno)

    monkeypatch.setattr(socket.socket, "__init__", refuse_icmp)
    monkeypatch.setattr(remote_app, "_CONDITIONS_EVERY_S", 0)
    minutes = [0]
    watch = remote_app.ConditionWatch
    monkeypatch.setattr(watch.__init__, "__defaults__", (lambda: minutes[0] * 60_000,))
    receiver.assignment = Assignment(1, (assigned("shop", "icmp"),))
    (tmp_path / "probe/basel").mkdir(parents=True)
    await keep(tmp_path / "probe/basel/targets.jsonl", receiver.assignment.targets)

    def list_unknown() -> list[str]:
        sent = [case for one in receiver.check_ins for case in one["conditions"]]
        return [case["subject"] for case in sent if case["name"] == "check_unknown"]

    async with running(receiver.url) as until:
        await until(lambda: len(receiver.list_results("shop")) >= 2)
        assert list_unknown() == []  # it is still pending
        minutes[0] = 16
        await until(list_unknown)
    assert {one["outcome"] for one in receiver.list_results("shop")} == {"unknown"}
    assert set(list_unknown()) == {"shop"}


async def test_reference_hosts_arrive_while_the_agent_runs_and_outlast_a_restart(receiver, tmp_path):
    calls, kept = [], tmp_path / "probe/basel/references.jsonl"

    def answer(_, writer):
        calls.append(1)
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        hosts = (ReferenceHost(*server.sockets[0].getsockname()),)
        async with running(receiver.url) as until:
            await until(lambda: receiver.check_ins)
            receiver.assignment = Assignment(1, references=hosts)
            await until(lambda: calls and kept.exists())
            receiver.assignment, seen = Assignment(1), len(receiver.check_ins)  # a receiver of 0.6.0
            await until(lambda: len(receiver.check_ins) > seen + 1)
        receiver.refusal = (502, b"")
        calls.clear()
        async with running(receiver.url) as until:
            await until(lambda: len(calls) > 1)
