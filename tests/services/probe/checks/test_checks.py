"""ICMP, TCP and HTTP checks against real sockets and real certificates."""

from __future__ import annotations

import asyncio
import errno
import resource
import socket
import ssl
import struct
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import trustme

from services.probe.check_runner import CheckRunner, Probe
from services.probe.checks import addresses
from services.probe.checks.addresses import Resolver
from services.probe.checks.check_result import CheckResult, failure
from services.probe.checks.icmp import Icmp, PingNotPermitted, open_socket
from services.probe.checks.tcp import Tcp
from services.probe.checks.web.config import Http
from tests.kit.waiting import WITHIN_S

Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@asynccontextmanager
async def server(handler: Handler, tls: ssl.SSLContext | None = None) -> AsyncIterator[int]:
    started = await asyncio.start_server(handler, "127.0.0.1", 0, ssl=tls)
    yield started.sockets[0].getsockname()[1]
    started.close()


def answer(data: bytes) -> Handler:
    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await reader.readuntil(b"\r\n\r\n")
            writer.write(data)
            await writer.drain()
            writer.close()
        except ConnectionError, asyncio.IncompleteReadError:
            writer.close()

    return handle


async def check(
    config: Icmp | Tcp | Http,
    port: int = 0,
    host: str = "127.0.0.1",
    allow: str = "loopback",
    timeout_s: float = WITHIN_S,
) -> CheckResult:
    runner = CheckRunner([allow])
    try:
        return await runner.check(Probe("app", config.check, host, port, config, 10_000, timeout_s))
    finally:
        runner.close()


TCP = Tcp(kind="tcp", port=1)
HTTP = Http(kind="http")


def unused_port() -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return int(free.getsockname()[1])


async def test_a_tcp_connect_that_is_accepted_is_up_with_its_round_trip() -> None:
    async with server(answer(b"")) as port:
        began_ns = time.monotonic_ns()
        result = await check(TCP, port)
        took_us = (time.monotonic_ns() - began_ns) / 1_000
    assert (result.outcome, result.error, result.local) == ("up", None, True)
    assert result.rtt_us is not None
    assert 1 <= result.rtt_us <= took_us


async def test_a_connection_reset_after_it_was_accepted_is_up() -> None:
    async def reset(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        accepted = writer.get_extra_info("socket")
        accepted.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        writer.transport.abort()

    async with server(reset) as port:
        assert (await check(TCP, port)).outcome == "up"


async def test_a_refused_connect_is_down() -> None:
    assert await check(TCP, unused_port()) == CheckResult("down", None, "refused", True)


@asynccontextmanager
async def deaf_port() -> AsyncIterator[int]:
    """A port whose queue of connections is full: it neither accepts nor refuses."""
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        deaf.listen(0)
        waiting = []
        for _ in range(8):
            one = socket.socket()
            one.setblocking(False)
            one.connect_ex(deaf.getsockname())
            waiting.append(one)
        await asyncio.sleep(0.1)
        yield int(deaf.getsockname()[1])
        for one in waiting:
            one.close()


async def test_a_connect_without_answer_is_down_when_its_time_is_over() -> None:
    loop = asyncio.get_running_loop()
    async with deaf_port() as port:
        began = loop.time()
        assert await check(TCP, port, timeout_s=0.3) == CheckResult("down", None, "timeout", True)
        assert 0.25 < loop.time() - began < 30


async def test_no_open_file_left_is_the_agents_fault_and_unknown() -> None:
    runner = CheckRunner(["loopback"])
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        async with server(answer(b"")) as port:
            await asyncio.sleep(0)
            resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
            probe = Probe("app", "tcp:1", "127.0.0.1", port, TCP, 10_000, WITHIN_S)
            result = await runner.check(probe)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        runner.close()
    assert (result.outcome, result.error) == ("unknown", "agent: too many open files")


@pytest.mark.parametrize(
    ("number", "outcome", "error"),
    [
        (errno.ECONNREFUSED, "down", "refused"),
        (errno.ENETUNREACH, "down", "network unreachable"),
        (errno.EADDRNOTAVAIL, "unknown", "agent: out of local ports"),
        (errno.EPERM, "unknown", "agent: not permitted"),
        (errno.EPROTO, "down", "error EPROTO"),
        (None, "down", "failed"),
    ],
)
def test_errors_of_the_system_have_short_stable_reasons(number: int | None, outcome: str, error: str) -> None:
    assert failure(number) == CheckResult(outcome, None, error)  # type: ignore[arg-type]


async def test_an_address_that_is_not_allowed_is_never_connected_to() -> None:
    arrived = asyncio.Event()

    async def note(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        arrived.set()
        writer.close()

    async with server(note) as port:
        for config in (TCP, HTTP, Icmp(kind="icmp")):
            for host in ("127.0.0.1", "localhost", "::ffff:127.0.0.1"):
                result = await check(config, port, host, allow="private")
                assert (result.outcome, result.error) == ("unknown", "agent: address not allowed")
    assert not arrived.is_set()


async def test_a_name_that_does_not_exist_is_down(name_server) -> None:
    assert await check(TCP, 80, "nowhere.invalid") == CheckResult("down", None, "dns: no such name")


async def test_names_without_answer_never_make_another_target_down(monkeypatch, name_server) -> None:
    name_server.zone_fault = "silent"
    over = threading.Event()

    def answer_one(host: str) -> list[str]:
        if host != "app.example":
            over.wait()
        return ["127.0.0.1"]

    monkeypatch.setattr(addresses, "_getaddrinfo", answer_one)
    runner = CheckRunner(["loopback"])
    few_threads = CheckRunner(["loopback"])
    few_threads.resolver = Resolver(frozenset(["loopback"]), threads=16)

    def start(runner: CheckRunner, host: str, port: int, timeout_s: float) -> asyncio.Task[CheckResult]:
        return asyncio.create_task(runner.check(Probe(host, "tcp:1", host, port, TCP, 10_000, timeout_s)))

    try:
        async with server(answer(b"")) as port:
            silent = [start(runner, f"silent-{number}.example", port, 2) for number in range(100)]
            assert (await start(runner, "app.example", port, 30)).outcome == "up"
            assert {(await one).error for one in silent} == {"dns: no answer"}
            silent = [start(few_threads, f"silent-{number}.example", port, 2) for number in range(16)]
            result = await start(few_threads, "app.example", port, 2)
            assert result == CheckResult("unknown", None, "agent: too many lookups")
            assert {(await one).outcome for one in silent} == {"down"}
    finally:
        over.set()
        runner.close()
        few_threads.close()


@pytest.mark.parametrize(
    ("data", "outcome", "error"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", "up", None),
        (b"HTTP/1.0 204\r\n\r\n", "up", None),
        (b"HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n", "down", "redirect loop"),
        (b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", "up", None),
        (b"HTTP/1.1 503 Unavailable\r\n\r\n", "down", "status 503"),
        (b"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 500 No\r\n\r\n", "down", "status 500"),
        (b"SSH-2.0-OpenSSH\r\n", "down", "not http"),
        (b"HTTP/1.1 2x0 OK\r\n\r\n", "down", "not http"),
        (b"HTTP/1.1 200", "down", "not http"),
        (b"x" * 20_000, "down", "not http"),
        (b"HTTP/1.1 100 Continue\r\n\r\n" * 500, "down", "not http"),
        (b"", "down", "closed without an answer"),
    ],
)
async def test_the_status_line_decides(data: bytes, outcome: str, error: str | None) -> None:
    async with server(answer(data)) as port:
        result = await check(HTTP, port)
    assert (result.outcome, result.error) == (outcome, error)


async def test_only_the_configured_statuses_are_up() -> None:
    async with server(answer(b"HTTP/1.1 401 No\r\n\r\n")) as port:
        assert (await check(Http(kind="http", status="200, 400-401"), port)).outcome == "up"
        assert (await check(Http(kind="http", status="200"), port)).error == "status 401"


async def test_a_server_that_says_nothing_is_down_when_its_time_is_over() -> None:
    async def silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        writer.close()

    async with server(silent) as port:
        assert await check(HTTP, port, timeout_s=0.3) == CheckResult("down", None, "timeout", True)


async def test_the_request_names_the_host_and_no_more_than_needed() -> None:
    received: list[bytes] = []

    async def note(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        received.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        writer.close()

    async with server(note) as port:
        assert (await check(Http(kind="http", path="/health?deep=1"), port, "localhost")).outcome == "up"
    assert received[0].startswith(f"GET /health?deep=1 HTTP/1.1\r\nHost: localhost:{port}\r\n".encode())


AUTHORITY = trustme.CA()


@pytest.fixture
def ca_file(tmp_path: Path) -> str:
    AUTHORITY.cert_pem.write_to_path(path := str(tmp_path / "ca.pem"))
    return path


def certificate(name: str, days: int) -> ssl.SSLContext:
    """A server's side with a certificate for `name` that ends in `days` days."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    AUTHORITY.issue_cert(name, not_after=datetime.now(UTC) + timedelta(days)).configure_cert(context)
    return context


OK = answer(b"HTTP/1.1 200 OK\r\n\r\n")


async def test_a_trusted_certificate_is_up_and_its_end_is_reported(ca_file: str) -> None:
    async with server(OK, certificate("localhost", 10)) as port:
        result = await check(Http(kind="https", ca_file=ca_file), port, "localhost")
    assert (result.outcome, result.error) == ("up", None)
    assert result.certificate_ends is not None
    assert result.certificate_ends % 1_000 == 0


@pytest.mark.parametrize(
    ("name", "days", "trusted", "error"),
    [
        ("localhost", -1, True, "tls: certificate expired"),
        ("elsewhere.example", 10, True, "tls: certificate for another name"),
        ("localhost", 10, False, "tls: certificate issuer unknown"),
    ],
)
async def test_a_certificate_that_is_not_good_is_down(
    ca_file: str, name: str, days: int, trusted: bool, error: str
) -> None:
    config = Http(kind="https", ca_file=ca_file if trusted else None)
    async with server(OK, certificate(name, days)) as port:
        result = await check(config, port, "localhost")
    assert (result.outcome, result.error) == ("down", error)


async def test_a_renewed_ca_file_is_used_at_once_and_a_missing_one_is_the_agents_fault(
    tmp_path: Path,
) -> None:
    trusted = tmp_path / "trusted.pem"
    config = Http(kind="https", ca_file=str(trusted))
    trusted.write_bytes(trustme.CA().cert_pem.bytes())
    async with server(OK, certificate("localhost", 10)) as port:
        assert (await check(config, port, "localhost")).outcome == "down"
        trusted.write_bytes(AUTHORITY.cert_pem.bytes())
        assert (await check(config, port, "localhost")).outcome == "up"
        for spoil in (lambda: trusted.write_text("no certificate"), trusted.unlink):
            spoil()
            result = await check(config, port, "localhost")
            assert (result.outcome, result.error) == ("unknown", "agent: ca_file not readable")


async def test_https_to_a_port_that_speaks_no_tls_is_down() -> None:
    async with server(answer(b"HTTP/1.1 200 OK\r\n\r\n")) as port:
        result = await check(Http(kind="https"), port, timeout_s=1)
    assert result.outcome == "down"


async def test_a_ping_of_loopback_is_up_wherever_pings_are_permitted() -> None:
    permitted = True
    try:
        open_socket(socket.AF_INET)[0].close()
    except PingNotPermitted:
        permitted = False
    result = await check(Icmp(kind="icmp"))
    if permitted:
        assert (result.outcome, result.error, result.rtt_us is None) == ("up", None, False)
    else:
        assert result == CheckResult("unknown", None, "agent: icmp not permitted")


async def test_without_permission_a_ping_is_unknown_and_the_settings_are_named(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def refuse(*_: object) -> socket.socket:
        raise PermissionError(errno.EPERM, "Operation not permitted")

    monkeypatch.setattr("services.probe.checks.icmp.socket.socket", refuse)
    with pytest.raises(PingNotPermitted, match=r"net\.ipv4\.ping_group_range.*CAP_NET_RAW"):
        open_socket(socket.AF_INET)
    monkeypatch.undo()


async def test_many_connects_at_once_each_get_their_own_answer() -> None:
    async with server(answer(b"")) as open_port, deaf_port() as deaf:
        closed = unused_port()
        runner = CheckRunner(["loopback"])
        ports = [open_port, closed, deaf] * 100
        timeouts = {open_port: WITHIN_S, closed: WITHIN_S, deaf: 0.5}
        probes = [Probe("app", "tcp:1", "127.0.0.1", port, TCP, 10_000, timeouts[port]) for port in ports]
        result = await asyncio.gather(*map(runner.check, probes))
        runner.close()
    assert [one.error for one in result] == [None, "refused", "timeout"] * 100
