"""A whole installation on one server while all of its targets flap, and then fail together. Linux only.

The benchmark plays the agent, so that it knows when each change was confirmed. Times are in seconds.
"""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count, cycle
from pathlib import Path
from statistics import median
from unittest.mock import patch

import httpx2 as httpx
import psutil
from aiokafka import AIOKafkaProducer
from sqlalchemy import insert

from bench.one_server import Server, address, empty_server, move_in
from bench.row import Row
from bench.throughput import Line
from bench.workload import record
from garant import events
from garant.choices import LANGUAGES
from garant.client.tokens import environment_token
from garant.events.codec import decode_event
from garant.time import HOUR, Instant
from services.status import tables
from services.status.settings import DATABASE, TOKEN, StatusSettings
from shared.database import open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.kafka.ordered_producer import partition_of
from shared.kafka.publish import publish_events
from shared.kafka.security import aiokafka_arguments
from shared.runtime.shared_process import SHARING_SERVICES
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES

_LOCATION, _CHECK, _INTERVAL_S, _SLOTS_PER_STATE = "bench", "tcp:443", 10, 5
_WARM_UP_SLOTS, _AFTERMATH_S, _PATIENCE_S = 5, 30, 180
_GROUPS = [f"group{number}" for number in range(10)]
_WATCHED = [f"Shop{number}" for number in range(0, _INTERVAL_S * _SLOTS_PER_STATE, 2)]
"""A large front page shows only groups, so each of these targets has a group of its own name."""
_SHOWN = re.compile(r'>shop(\d+)</bdi></a></h3><span class="state (\w+)', re.IGNORECASE)
_OWN_PAGES, _OWN_STATE = 40, re.compile(r'<p class="lead (\w+)')
_LIVE_PORTS = ("SLA", "BILLING", "SUPPORT", "STATUS_API", "STATUS_HEALTH", "CONSOLE", "PORTAL")
_INCIDENT = "Blackout"


def measure(size: int, subscribers: int, minutes: float) -> Line:
    """Lets `size` targets, each with a customer, flap for `minutes`."""
    with empty_server([*_GROUPS, *map(str.lower, _WATCHED)]) as server, patch.dict(os.environ, server.env):
        kafka = KafkaSettings(bootstrap=server.run.bootstrap)
        asyncio.run(publish_events(kafka, _declare_targets(size), "/garant/bench"))
        move_in(server, size, is_invoiced=False)
        day = _Day(server, kafka, size, subscribers, max(round(minutes * 60 / _INTERVAL_S), 1))
        return {"part": "bad-day", "size": size, "subscribers": subscribers, **asyncio.run(day.run())}


def _declare_targets(size: int) -> Iterator[events.TargetConfigured | events.TargetDeclared]:
    probing = _INTERVAL_S, (events.Check(_CHECK, True),), (_LOCATION,), 2, 2
    for number in range(size):
        name, target = f"Shop{number}", f"shop{number}"
        group = target if name in _WATCHED else _GROUPS[number * len(_GROUPS) // size]
        yield events.TargetConfigured(target, name, "localhost", *probing, "bench", group)
        yield events.TargetDeclared(target, name, *probing, Instant(wall_clock() - HOUR))


def _subscribe(home: Path, addresses: Iterable[str]) -> None:
    """Writes to the database, because the public form takes only 20 requests an hour from one machine."""
    engine = open_engine(StatusSettings().engine_url(home), DATABASE)
    with write_transaction(engine) as connection:
        for number, email in enumerate(addresses):
            own = {"subscriber": f"s{number}", "address": email, "unsubscribe_token": f"{number:043}"}
            connection.execute(insert(tables.subscribers).values(language="en", confirmed_at=0, **own))
    engine.dispose()


class _Lag:
    """Measures how long one kind of page takes to show the changes of the targets with these `numbers`."""

    def __init__(self, numbers: Iterable[int]) -> None:
        self._confirmed = dict.fromkeys(numbers, "up")
        self.unseen: dict[int, list[tuple[str, float]]] = {number: [] for number in self._confirmed}
        """For each target, the changes that the page has not shown yet, with their times."""
        self._behind: list[float] = []

    def note_confirmed(self, number: int, state: str) -> None:
        if self._confirmed.get(number, state) != state:
            self._confirmed[number] = state
            self.unseen[number].append((state, time.time()))

    def note_shown(self, number: int, state: str) -> None:
        changes = self.unseen.get(number)
        if changes and changes[0][0] == state:  # the page may have skipped an outage since
            while state in dict(changes):
                self._behind.append(time.time() - changes.pop(0)[1])

    def count_unseen(self) -> int:
        return sum(map(len, self.unseen.values()))

    def summarize(self) -> dict[str, float]:
        """A change that was never shown counts with its age."""
        behind = self._behind + [time.time() - at for changes in self.unseen.values() for _, at in changes]
        return {"median": median(behind), "worst": max(behind)}


class _Day:
    """The load and its observers. Slots from 0 confirm the flapping, and from `slots` every probe fails."""

    def __init__(self, server: Server, kafka: KafkaSettings, size: int, subscribers: int, slots: int) -> None:
        self.server, self.kafka, self.size, self.slots = server, kafka, size, slots
        self.readers = [f"reader{number}@r{number}.example" for number in range(subscribers)]
        self.start = (int(time.time()) // _INTERVAL_S + _WARM_UP_SLOTS) * _INTERVAL_S
        limits = httpx.Limits(keepalive_expiry=2)  # sooner than the servers close an idle connection
        self.client = httpx.AsyncClient(trust_env=False, limits=limits, timeout=_PATIENCE_S)
        self.all_failed = asyncio.Event()
        self.front = _Lag(number for number in range(size) if f"Shop{number}" in _WATCHED)
        # An odd step spreads the sample over the seconds in which targets change.
        self.own = _Lag(range(size - 1, -1, -(size // _OWN_PAGES + 2 | 1)))
        self.slowest_live = dict.fromkeys(_LIVE_PORTS, 0.0)
        self.not_live = Counter[str]()

    async def run(self) -> Line:
        async with self.client, asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._probe())]
            await asyncio.sleep(self.start - 1 - time.time())
            _subscribe(self.server.folder / "home", self.readers)
            self.server.relay.accepted.clear()
            observers = self._read_front_page(), self._read_own_pages(), *map(self._ask_live, _LIVE_PORTS)
            tasks += map(group.create_task, observers)
            cores = await _count_cores(self.server, self.slots * _INTERVAL_S)
            await self.all_failed.wait()
            aftermath = group.create_task(_count_cores(self.server, _AFTERMATH_S))
            arrivals = await self._post_incident()
            await aftermath
            for task in tasks:
                task.cancel()
        behind, own_behind = self.front.summarize(), self.own.summarize()
        emails = Counter(to for one in self.server.relay.accepted for to in one.recipients)
        return {
            "seconds": self.slots * _INTERVAL_S,
            "changes": self._count_changes(),
            "cores": cores,
            "cores_after": aftermath.result(),
            "behind_s": behind,
            "never_shown": self.front.count_unseen(),
            "own_behind_s": own_behind,
            "own_never_shown": self.own.count_unseen(),
            "incident_emails": len(arrivals),
            "incident_s": arrivals[:1] + arrivals[-1:],
            "slowest_live_s": self.slowest_live,
            "not_live": dict(self.not_live),
            "emails_per_subscriber": max((emails[one] for one in self.readers), default=0),
            "emails_for_staff": emails[self.server.env["GARANT_SUPPORT_STAFF"]],
        }

    def _outcome(self, number: int, slot: int) -> events.ProbeOutcome:
        since_first_failure = slot + 1 - number // _INTERVAL_S % _SLOTS_PER_STATE
        is_flapped = since_first_failure >= 0 and since_first_failure // _SLOTS_PER_STATE % 2 == 0
        return "down" if is_flapped or slot >= self.slots else "up"

    async def _probe(self) -> None:
        """Publishes a tenth of a slot's results each second, and all at once when everything has failed."""
        login = aiokafka_arguments(self.kafka)
        async with AIOKafkaProducer(bootstrap_servers=self.kafka.bootstrap, acks="all", **login) as producer:
            for second in count(-_WARM_UP_SLOTS * _INTERVAL_S):
                await asyncio.sleep(self.start + second - time.time())
                slot, turn = divmod(second, _INTERVAL_S)
                if slot >= self.slots and turn:
                    continue
                numbers = range(turn, self.size, _INTERVAL_S if slot < self.slots else 1)
                for number in numbers:
                    if (state := self._outcome(number, slot)) == self._outcome(number, slot - 1):
                        self.front.note_confirmed(number, state)
                        self.own.note_confirmed(number, state)
                await self._publish(producer, numbers, slot)
                if slot > self.slots:
                    self.all_failed.set()

    async def _publish(self, producer: AIOKafkaProducer, numbers: range, slot: int) -> None:
        results, sent = defaultdict(list), []
        for number in numbers:
            target, outcome = f"shop{number}", self._outcome(number, slot)
            rtt_us, error = (2_000, None) if outcome == "up" else (None, "timeout")
            partition = partition_of(target.encode(), self.kafka.partitions(PROBE_RESULTS))
            results[partition].append(events.CheckOutcome(target, _CHECK, outcome, rtt_us, error))
        at, topic = Instant((self.start + slot * _INTERVAL_S) * 1_000), self.kafka.topic(PROBE_RESULTS)
        for partition, outcomes in results.items():
            _, data, headers = record(events.ProbeResults(_LOCATION, at, tuple(outcomes)))
            sent.append(await producer.send(topic, data, partition=partition, headers=headers))
        await asyncio.gather(*sent)

    def _count_changes(self) -> int:
        """Counts the changes that the SLA service has confirmed in the slots of the flapping."""
        published = (decode_event(one.value or b"") for one in read_topic(self.kafka, UPTIME_CHANGES))
        changes = (one for one in published if isinstance(one, events.TargetStateChanged))
        return sum(0 <= one.confirmed_at / 1_000 - self.start < self.slots * _INTERVAL_S for one in changes)

    async def _fetch_page(self, path: str) -> str:
        return (await self.client.get(f"{address(self.server.env, 'STATUS')}/{path}")).raise_for_status().text

    async def _read_front_page(self) -> None:
        while True:
            for number, shown in _SHOWN.findall(await self._fetch_page("en/")):
                self.front.note_shown(int(number), shown)
            await asyncio.sleep(0.2)

    async def _read_own_pages(self) -> None:
        """Fetches the pages that have a change to show. The sample has pages in every language."""
        while True:
            for (number, changes), language in zip(self.own.unseen.items(), cycle(LANGUAGES)):
                if changes:
                    (shown,) = _OWN_STATE.findall(
                        await self._fetch_page(f"{language}/components/shop{number}/")
                    )
                    self.own.note_shown(number, shown)
            await asyncio.sleep(0.5)

    async def _ask_live(self, port: str) -> None:
        while True:
            began = time.monotonic()
            try:
                if (answer := await self.client.get(f"{address(self.server.env, port)}/live")).is_error:
                    self.not_live[f"{port} {answer.text}"] += 1
            finally:  # a request that still hangs at the end counts, too
                self.slowest_live[port] = max(self.slowest_live[port], round(time.monotonic() - began, 2))
            await asyncio.sleep(1)

    async def _post_incident(self) -> list[float]:
        """Returns how long each of its emails took, once all have arrived and the pages are up to date."""
        began, arrivals, accepted = time.monotonic(), list[float](), self.server.relay.accepted
        posted = await self.client.post(
            f"{address(self.server.env, 'STATUS_API')}/incidents",
            json={"title": {"en": _INCIDENT}, "text": {"en": "All shops are down."}, "impact": "critical"},
            headers={"Authorization": f"Bearer {environment_token(TOKEN)}"},
        )
        assert posted.is_success, posted.text
        while (waited := time.monotonic() - began) < _PATIENCE_S:
            told = {one.recipients[0] for one in accepted if _INCIDENT.encode() in one.raw}
            arrivals += [waited] * (len(told.intersection(self.readers)) - len(arrivals))
            if len(arrivals) == len(self.readers) and not (
                self.front.count_unseen() or self.own.count_unseen()
            ):
                break
            await asyncio.sleep(0.2)
        return arrivals


async def _count_cores(server: Server, seconds: float) -> dict[str, float]:
    """The cores that are used in the next `seconds`: by Kafka, by all else ("sum"), and by each service."""
    before, began = _processor_s(server), time.monotonic()
    await asyncio.sleep(seconds)
    after, took = _processor_s(server), time.monotonic() - began
    cores: dict[str, float] = defaultdict(float)
    for (name, task), used in after.items():
        cores[name] += (used - before.get((name, task), 0)) / took
    cores["others"] = cores["sum"] - sum(cores[name] for name in (*SHARING_SERVICES, "public page"))
    return {name: round(used, 2) for name, used in cores.items()}


def _processor_s(server: Server) -> dict[tuple[str, int], float]:
    """Processor time so far, by name and by the id of the process or thread. The services that share a
    process are told apart by the names of their threads."""
    used = {("public page", 0): float(sum(server.roots[-1].cpu_times()[:4]))}
    for process in (one for root in server.roots for one in (root, *root.children(recursive=True))):
        with suppress(psutil.NoSuchProcess):
            used["kafka" if process.name() == "java" else "sum", process.pid] = sum(process.cpu_times()[:4])
            for thread in process.threads():
                with suppress(OSError):  # it has ended
                    if (name := Path(f"/proc/{thread.id}/comm").read_text().strip()) in SHARING_SERVICES:
                        used[name, thread.id] = thread.user_time + thread.system_time
    return used


def rows(line: Line) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "bad-day":
        return []

    def cores(used: dict[str, float]) -> str:
        each = ", ".join(f"{name} {used[name]:.2f}" for name in (*SHARING_SERVICES, "public page", "others"))
        return f"{used['sum']:.2f} ({each}), and {used['kafka']:.2f} for Kafka"

    def behind(lag: dict[str, float], unseen: int) -> str:
        never = f"; {unseen} changes were never shown" if unseen else ""
        return f"median {lag['median']:.1f} s, at worst {lag['worst']:.1f} s{never}"

    changes = f"{line['changes']:,} in {line['seconds']} s"
    incident = f"{line['incident_emails']} of {line['subscribers']} arrived"
    if line["incident_s"]:
        incident += ", the first after {:.1f} s and the last after {:.1f} s".format(*line["incident_s"])
    live = f"{max(line['slowest_live_s'].values()):.2f} s; {sum(line['not_live'].values())} were errors"
    emails = f"at most {line['emails_per_subscriber']} for a subscriber, {line['emails_for_staff']} for staff"
    return [
        Row(f"Confirmed changes of {line['size']:,} public targets with as many customers", changes),
        Row("Cores used meanwhile", cores(line["cores"])),
        Row(f"Cores used in the {_AFTERMATH_S} s after all targets have failed", cores(line["cores_after"])),
        Row("How far the front page is behind", behind(line["behind_s"], line["never_shown"])),
        Row(
            "How far a component's own page is behind", behind(line["own_behind_s"], line["own_never_shown"])
        ),
        Row("The incident's emails to subscribers", incident),
        Row("The slowest answer to `/live`", live),
        Row("Emails in the whole run", emails),
    ]
