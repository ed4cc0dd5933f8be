"""One agent in this process, against real servers: slots, order, overload, stalls, lost networks."""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any

import trustme

from services.probe.configuration.agents_file import Configuration
from tests.kit.waiting import WITHIN_S, until
from tests.services.probe.kit.agent import configuration, running


def with_timeout(wanted: Configuration, timeout_s: float = WITHIN_S) -> Configuration:
    """Gives every check a timeout, which may be longer than its interval. No file may say that."""
    targets = []
    for target in wanted.targets:
        checks = tuple(check.model_copy(update={"timeout_s": timeout_s}) for check in target.checks)
        targets.append(target.model_copy(update={"checks": checks}))
    return wanted.model_copy(update={"targets": tuple(targets)})


async def close_at_once(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.close()


async def say_nothing(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.read()
    writer.close()


@asynccontextmanager
async def serving(handler: Any = close_at_once) -> AsyncIterator[int]:
    """A server in this process; its port."""
    server = await asyncio.start_server(handler, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1]
    server.close()


def bound() -> socket.socket:
    """A port of the test's own that refuses connections until it listens."""
    found = socket.socket()
    found.bind(("127.0.0.1", 0))
    return found


async def test_results_have_aligned_slots_in_order_and_follow_the_server() -> None:
    server = await asyncio.start_server(close_at_once, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with running(with_timeout(configuration(port))) as (_, published):
        await published.until(2)
        server.close()
        await until(lambda: any(result.outcome == "down" for result in published.results))
    slots = [result.slot for result in published.results]
    assert slots == sorted(set(slots))  # a machine that stands still for a second leaves one out
    assert [slot % 1_000 for slot in slots] == [0] * len(slots)
    assert [result.outcome for result in published.results[:2]] == ["up", "up"]
    last = [result for result in published.results if result.error != "agent: stalled"][-1]
    assert (last.target, last.check, last.location) == ("app-0", f"tcp:{port}", "geneva")
    assert (last.outcome, last.rtt_us, last.error) == ("down", None, "refused")


async def test_results_of_a_slot_are_published_together_in_a_fixed_order() -> None:
    servers = [await asyncio.start_server(close_at_once, "127.0.0.1", 0) for _ in range(3)]
    ports = [server.sockets[0].getsockname()[1] for server in servers]
    checks = [{"kind": "tcp", "port": port} for port in ports]
    async with running(configuration(1, 2, 3, 4, checks=checks)) as (_, published):
        await published.until(36)
        await until(lambda: any(len(record.results) == 12 for record in published.records))
    for server in servers:
        server.close()
    every = [
        (f"app-{number}", check) for number in range(4) for check in sorted(f"tcp:{one}" for one in ports)
    ]
    found = [[(result.target, result.check) for result in record.results] for record in published.records]
    assert every in found
    assert found == [sorted(results) for results in found]


async def test_a_slow_check_does_not_hold_the_others_back_until_it_ends() -> None:
    async with serving(say_nothing) as port:
        checks = [{"kind": "tcp", "port": port}, {"kind": "http", "port": port, "timeout_s": 1.8}]
        async with running(configuration(port, checks=checks, target={"interval_s": 2})) as (_, published):

            def came_one_by_one() -> bool:
                return any(
                    first.slot == second.slot
                    and [(one.check, one.outcome) for one in first.results] == [(f"tcp:{port}", "up")]
                    and [(one.check, one.outcome) for one in second.results] == [(f"http:{port}/", "down")]
                    for first, second in pairwise(published.records)
                )

            await until(came_one_by_one)


async def test_a_check_never_runs_twice_at_once_and_the_lost_slot_is_counted() -> None:
    async with serving(say_nothing) as port:
        wanted = configuration(port, checks=[{"kind": "http", "port": port, "timeout_s": 0.9}])
        async with running(with_timeout(wanted, 1.5)) as (_, published):  # runs overlap their next slot
            await published.until(2)
    assert published.results[1].slot - published.results[0].slot >= 2_000
    assert published.metric('garant_probe_slots_missed_total{reason="busy"}') >= 1


async def test_beyond_the_concurrency_checks_wait_their_turn() -> None:
    async with serving() as port:
        wanted = with_timeout(configuration(*[port] * 40, concurrency=5))
        async with running(wanted) as (_, published):
            await published.until(80)
    assert {result.outcome for result in published.results} == {"up"}
    assert len({(result.target, result.slot) for result in published.results}) == len(published.results)


async def test_a_stall_of_the_loop_is_noticed_and_makes_no_target_down() -> None:
    asked = asyncio.Event()

    async def slow(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readline()
        asked.set()
        await asyncio.sleep(0.2)
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        writer.close()

    async with serving(slow) as port:
        wanted = configuration(port, checks=[{"kind": "http", "port": port, "timeout_s": 0.8}])
        async with running(wanted) as (_, published):
            await published.until(1)
            asked.clear()
            await asked.wait()
            time.sleep(1.2)  # noqa: ASYNC251 - the stall this test is about
            await published.until(3)
    assert "down" not in {result.outcome for result in published.results}
    assert "agent: stalled" in {result.error for result in published.results}
    assert published.metric('garant_probe_loop_stall_seconds_bucket{le="1.0"}') < published.metric(
        "garant_probe_loop_stall_seconds_count"
    )


async def test_a_silent_reference_excuses_a_failure_only_if_it_has_answered_before(name_server, tmp_path):
    kept = tmp_path / "reached"

    async def first_failure() -> tuple[str, str | None, float, float]:
        """Restarts the agent, and returns its first result and its two gauges about references."""
        async with running(wanted, kept) as (_, published):
            first = await until(
                lambda: next((one for one in published.results if one.error != "agent: stalled"), None)
            )
        gauges = (published.metric(f"garant_probe_{one}") for one in ("network_gone", "reference_problem"))
        return first.outcome, first.error, *gauges

    with bound() as reference:
        endpoint = {"kind": "tcp", "host": "127.0.0.1", "port": reference.getsockname()[1]}
        references = {"endpoints": [endpoint], "interval_s": 0.2}
        wanted = with_timeout(configuration(80, references=references, target={"host": "nowhere.invalid"}))
        assert await first_failure() == ("down", "dns: no such name", 0, 1)
        reference.listen()
        async with running(wanted, kept):
            await until(kept.exists)
    assert await first_failure() == ("unknown", "agent: no network", 1, 1)


async def test_a_new_configuration_is_used_from_the_next_slot_on() -> None:
    async with serving() as port, running(configuration(port)) as (agent, published):
        await published.until(1)
        agent.configure(configuration(port, port))
        await published.until(4)
        await until(lambda: any(result.target == "app-1" for result in published.results))
    assert {result.target for result in published.results} == {"app-0", "app-1"}
    assert len({(result.target, result.slot) for result in published.results}) == len(published.results)


async def test_the_certificate_of_a_removed_target_is_no_longer_reported(tmp_path: Path) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        writer.close()

    authority, tls = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    authority.issue_cert("localhost").configure_cert(tls)
    server = await asyncio.start_server(answer, "127.0.0.1", 0, ssl=tls)
    port = server.sockets[0].getsockname()[1]
    checks = [{"kind": "https", "port": port, "ca_file": str(tmp_path / "ca.pem")}]
    wanted = with_timeout(configuration(port, port, target={"host": "localhost"}, checks=checks))
    async with running(wanted) as (agent, published):

        def reported() -> set[str]:
            (metric,) = published.metrics.certificate_ends.collect()
            return {sample.labels["target"] for sample in metric.samples}

        await until(lambda: reported() == {"app-0", "app-1"})
        agent.configure(wanted.model_copy(update={"targets": wanted.targets[:1]}))
        assert reported() == {"app-0"}
    server.close()
