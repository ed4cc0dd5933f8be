"""How long `garant explain` takes: `python -m bench.explain [YEARS [SUBSCRIPTIONS [THEIR_YEARS]]]`, and how
its checkpoints grow: `python -m bench.explain growth`.

The history of `bench.year` is written to one journal partition, the hardest case, with the credits that it
causes. Every year, a correction adds a revision to the first outage credit. The SLA service's own writer
follows in a second process, and has ended before anything is timed. After the first year and after the last,
the whole command is timed for the first credit, the latest, and the one with the most revisions; after the
first year also once with --full-replay. Then the same is done for a year of subscriptions on one server.
Kafka has no probe results for these dates, as for any credit older than 35 days.

Growth is measured over ten years of smaller installations of both kinds, with today's code and with the
baseline's. After the first year, a writer is stopped before it saves its catalog.
"""

from __future__ import annotations

import asyncio
import logging
import os
import resource
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from contextlib import suppress
from datetime import date
from itertools import groupby, islice
from multiprocessing import get_context
from typing import Any
from unittest.mock import patch

import msgspec
from faststream.kafka import KafkaBroker

from bench.baseline import NO_BASELINE, call_in_baseline
from bench.row import Row
from bench.workload import GARANT
from bench.year import FIRST_YEAR, Recorded, Vendor
from services.sla.checkpoints.store import CATALOG_KEY, CheckpointReader, CheckpointStore
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.fetching.range_reader import open_range_reader
from services.sla.projections.history import History
from services.sla.projections.sla_projection import SlaProjection
from shared import calendar, events
from shared.events.codec import encode, encode_entry
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.cloudevents import ORIGIN
from shared.kafka.ordered_producer import OutgoingRecord, append_records
from shared.kafka.publish import service_broker
from shared.kafka.topic_admin import ensure_topics, open_admin
from shared.money import Amount
from shared.runtime import logs
from shared.settings import KafkaSettings
from shared.terms.model import BUILT_IN
from shared.time import DAY, HOUR, MINUTE, Instant, parse_instant
from shared.topics import CREDITS, JOURNAL, SLA_STATE

GOAL_S = 2.0
GROWTH_YEARS = 10
_MAX_GROWTH = 1.25
"""What the last year may add to the checkpoints, beside the first."""
_SMALL_VENDOR: dict[str, Any] = {
    "TARGETS": 100,
    "SUBSCRIPTIONS": 80,
    "WITH_ONE_TARGET": 70,
    "OUTAGES": 600,
    "TICKETS": 1_000,
    "TARGET_PARTITIONS": 1,
}
"""In place of the constants of `bench.year`."""
_SMALL_SERVER = 200
"""Subscriptions."""
_TURNS = 3
_ENTRIES_AT_ONCE = 5_000


class Installation:
    """The journal and the credits, as the SLA service leaves them."""

    def __init__(self, settings: KafkaSettings, writer: Executor) -> None:
        ensure_topics(settings)
        self.settings = settings
        self.credits: list[events.Credit] = []
        self._projection = SlaProjection(History())
        self._writer = writer
        self._writings: list[Future[float]] = []

    def record(self, history: Iterable[Recorded]) -> None:
        """Appends `history` to the journal, and then a correction that lengthens the first long outage."""
        asyncio.run(self._record(iter(history)))
        ends = partition_offsets(self.settings, JOURNAL, CREDITS)
        assert ends[JOURNAL][0][1] == self._projection.history.position + 1, "entries were lost or repeated"
        assert ends[CREDITS][0][1] == len(self.credits), "credits were lost or repeated"

    def finish_checkpoints(self) -> float:
        """Waits until the writer has caught up. Returns its processor time so far."""
        self._writings.append(self._writer.submit(_write_checkpoints, self.settings))
        return sum(one.result() for one in self._writings)

    async def _record(self, history: Iterator[Recorded]) -> None:
        broker = service_broker(self.settings, "bench")
        await broker.start()
        try:
            while some := list(islice(history, _ENTRIES_AT_ONCE)):
                await self._append(broker, some)
                if not self._writings or self._writings[-1].done():
                    self._writings.append(self._writer.submit(_write_checkpoints, self.settings))
            now = self._projection.history.recorded_at
            await self._append(broker, [Recorded(now, None, one, None) for one in self._lengthen_outage(now)])
        finally:
            await broker.stop()

    async def _append(self, broker: KafkaBroker, history: list[Recorded]) -> None:
        entries, credits = [], []
        for at, source, event, _ in history:
            data = encode_entry(at, encode(event), source)
            is_change = isinstance(event, events.TargetStateChanged)
            entries.append(OutgoingRecord(data, {ORIGIN: "probe.results/0/0/0"} if is_change else {}))
            for emitted, value in self._projection.apply(self._projection.history.position + 1, data):
                if isinstance(emitted, events.CreditGranted):
                    credits.append(OutgoingRecord(value, {}, emitted.account.encode()))
                    self.credits.append(emitted)
        await append_records(broker, self.settings.topic(JOURNAL), 0, entries)
        await append_records(broker, self.settings.topic(CREDITS), 0, credits)

    def _lengthen_outage(self, now: int) -> Iterator[events.DowntimeCorrected]:
        if (first := next((one for one in self.credits if one.cause == "outage"), None)) is not None:
            last = [one for one in self.credits if one.credit == first.credit][-1]
            end = parse_instant(last.calculation["ends_at"])
            target = self._projection.history.subscriptions[first.subscription].targets.values[0][0]
            yield events.DowntimeCorrected(target, end, Instant(end + DAY), "down", "", "anna", Instant(now))


def _write_checkpoints(settings: KafkaSettings) -> float:
    logs.configure(logging.WARNING)
    began = time.process_time()
    update_checkpoints(settings, 0)
    return time.process_time() - began


def _kill_writer(settings: KafkaSettings) -> None:
    """Leaves the pieces of a round behind, as a signal would."""
    with patch.object(CheckpointStore, "save_catalog", side_effect=SystemExit), suppress(SystemExit):
        update_checkpoints(settings, 0, rewrite=True)


def one_server(subscriptions: int, years: int) -> Iterator[Recorded]:
    """So many subscriptions on a server that is down for 70 minutes a week, which earns a credit a month."""
    start = calendar.day_start(date(FIRST_YEAR, 1, 1), BUILT_IN.zone)

    def changed(at: int, state: events.State) -> Recorded:
        return Recorded(at, None, events.TargetStateChanged("app", Instant(at), state, Instant(at), ()), None)

    yield changed(start, "up")
    for number in range(subscriptions):
        price, day = Amount((1_200 + number) * 100), date(FIRST_YEAR, 1, 2 + number % 27)
        started = events.SubscriptionStarted(
            f"a{number}", f"s{number}", "cloud", ("app",), price, "CHF", "year", day, "fr"
        )
        yield Recorded(start, None, started, started.account)
    for hour in range(1, years * 365 * 24):
        at = start + hour * HOUR
        yield Recorded(at, None, events.TargetsObserved(("app",), Instant(at)), None)
        if hour % 168 == 0:
            yield changed(at + 50 * MINUTE, "down")
        elif hour % 168 == 1 and hour > 1:
            yield changed(at + 60 * MINUTE, "up")


def measure(
    settings: KafkaSettings, years: int = 1, subscriptions: int = 10_000, server_years: int = 1
) -> Iterator[dict[str, Any]]:
    """Yields a line after the first year, after the last, and for the subscriptions on one server. Its topics
    begin with the prefix of `settings`."""
    with ProcessPoolExecutor(1, get_context("spawn")) as writer:
        installation = Installation(_alone(settings, "year-"), writer)
        for number, history in _by_year(Vendor().history(years)):
            installation.record(history)
            if number in (1, years):
                yield _measure(installation, "1,000 targets", number, full_replay=number == 1)
        if subscriptions:
            installation = Installation(_alone(settings, "server-"), writer)
            installation.record(one_server(subscriptions, server_years))
            what = f"{subscriptions:,} subscriptions on one server"
            yield _measure(installation, what, server_years, full_replay=server_years == 1)


def measure_growth(settings: KafkaSettings) -> Iterator[dict[str, Any]]:
    """Yields a line for the small vendor, and one for the subscriptions on one server."""
    for kind in ("vendor", "server"):
        new = follow_years(settings.bootstrap, f"{settings.prefix}new-{kind}-", kind)
        old = call_in_baseline(follow_years, settings.bootstrap, f"{settings.prefix}old-{kind}-", kind)
        yield {"part": "checkpoint growth", "new": new, "old": old}


def follow_years(bootstrap: str, prefix: str, kind: str) -> dict[str, Any]:
    """Returns the line after the last year, with the bytes that the first year and the last have added."""
    settings, stored = KafkaSettings(bootstrap=bootstrap, prefix=prefix), []
    with (
        ProcessPoolExecutor(1, get_context("spawn")) as writer,
        patch.multiple("bench.year", **_SMALL_VENDOR),
    ):
        installation = Installation(settings, writer)
        what, history = f"{_SMALL_VENDOR['TARGETS']} targets", Vendor().history(GROWTH_YEARS)
        if kind == "server":
            what = f"{_SMALL_SERVER} subscriptions on one server"
            history = one_server(_SMALL_SERVER, GROWTH_YEARS)
        for number, its_history in _by_year(history):
            installation.record(filter(_is_kept, its_history))
            if number in (1, GROWTH_YEARS - 1, GROWTH_YEARS):
                installation.finish_checkpoints()
                stored.append(_stored_bytes(settings)[0])
            if number == 1:
                _kill_writer(settings)
        line = _measure(installation, what, GROWTH_YEARS, full_replay=False)
    return line | {"first_year_bytes": stored[0], "last_year_bytes": stored[2] - stored[1]}


def _is_kept(recorded: Recorded) -> bool:
    """Hourly observations would take most of the time. One in four hours is kept."""
    return not isinstance(recorded.event, events.TargetsObserved) or recorded.event.through % (4 * HOUR) == 0


def _by_year(history: Iterable[Recorded]) -> Iterator[tuple[int, Iterator[Recorded]]]:
    return groupby(history, key=lambda one: calendar.local_date(one.at, BUILT_IN.zone).year - FIRST_YEAR + 1)


def _alone(settings: KafkaSettings, name: str) -> KafkaSettings:
    return settings.model_copy(update={"prefix": settings.prefix + name})


def _measure(installation: Installation, what: str, years: int, full_replay: bool) -> dict[str, Any]:
    settings, credits = installation.settings, installation.credits
    writer_cpu_s = installation.finish_checkpoints()
    revised, revisions = Counter(one.credit for one in credits).most_common(1)[0]
    first, latest = (one.credit for one in (credits[0], [one for one in credits if one.revision == 1][-1]))
    chosen = {"first": first, "latest": latest, "revised": revised}
    timed = {one: sorted(_explain(settings, one) for _ in range(_TURNS)) for one in set(chosen.values())}
    quick = {name: timed[one] for name, one in chosen.items()}
    listed, left_over = _stored_bytes(settings)
    return {
        "part": "explain",
        "what": what,
        "years": years,
        "credits": len(credits),
        "revisions": revisions,
        "wall_s": {name: turns[_TURNS // 2][0] for name, turns in quick.items()},
        "cpu_s": {name: turns[_TURNS // 2][1] for name, turns in quick.items()},
        "full_replay_s": _explain(settings, latest, "--full-replay")[0] if full_replay else None,
        "writer_cpu_s": round(writer_cpu_s, 1),
        "stored_mb": round(listed / 1e6, 1),
        "left_over_bytes": left_over,
    }


def _explain(settings: KafkaSettings, credit: str, *options: str) -> tuple[float, float]:
    """Returns the seconds that the command took, by the clock and of the processor."""
    environment = {"GARANT_KAFKA_BOOTSTRAP": settings.bootstrap, "GARANT_KAFKA_PREFIX": settings.prefix}
    environment["PYTHONDONTWRITEBYTECODE"] = ""  # or the baseline would be compiled in every turn
    began, used = time.monotonic(), _children_cpu_s()
    text = subprocess.run(
        [GARANT, "explain", credit, *options],
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        check=True,
    ).stdout.decode()
    took = round(time.monotonic() - began, 2), round(_children_cpu_s() - used, 2)
    assert ("replay agrees: " if options else "replay agrees, from ") in text, text
    assert "WRONG" not in text, text
    return took


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _stored_bytes(settings: KafkaSettings) -> tuple[int, int]:
    """What compaction leaves of the catalog with all that it lists, and of all other pieces."""
    with open_range_reader(settings) as connection:
        reader = CheckpointReader(connection)
        found = reader.find_catalog(0)
        assert found is not None
        records = reader.read(SLA_STATE, 0, 0, reader.end(SLA_STATE, 0))
        sizes = {record.key: len(record.value or b"") for record in records}
    keys = [f"{one.key}/{number}".encode() for one in found[1].stored for number in range(len(one.pieces))]
    listed = sum(sizes[key] for key in (CATALOG_KEY, *keys))
    return listed, sum(sizes.values()) - listed


def rows(line: dict[str, Any]) -> list[Row]:
    """The rows for a line of `measure` or `measure_growth`; none for any other."""
    if line.get("part") == "checkpoint growth":
        return _growth_rows(line["new"], line["old"])
    return [_time_row(line)] if line.get("part") == "explain" else []


def _growth_rows(new: dict[str, Any], old: dict[str, Any] | None) -> list[Row]:
    def beside_baseline(describe: Callable[[dict[str, Any]], str]) -> str:
        return f"{describe(new)}; baseline: {describe(old) if old else NO_BASELINE}"

    def growth(line: dict[str, Any]) -> str:
        first, last = line["first_year_bytes"] / 1e3, line["last_year_bytes"] / 1e3
        return f"{last / first:.2f} ({last:,.0f} kB and {first:,.0f} kB), {line['stored_mb']:g} MB in all"

    timed = _time_row(new)
    return [
        Row(
            f"Checkpoints of {new['what']}: what year {new['years']} adds, compared with the first year",
            f"about 1 (<= {_MAX_GROWTH})",
            beside_baseline(growth),
            new["last_year_bytes"] <= _MAX_GROWTH * new["first_year_bytes"],
        ),
        Row(
            "What is left of a writer that was killed after the first of those years",
            "nothing",
            beside_baseline(lambda line: f"{line['left_over_bytes']:,} bytes"),
            new["left_over_bytes"] == 0,
        ),
        timed._replace(reached=beside_baseline(_describe_times)),
    ]


def _time_row(line: dict[str, Any]) -> Row:
    years = "a year" if line["years"] == 1 else f"{line['years']} years"
    what = f"`garant explain` after {years} of {line['what']}"
    reached = f"{_describe_times(line)}; {line['stored_mb']:g} MB of checkpoints"
    return Row(what, f"{GOAL_S:g} s", reached, max(line["wall_s"].values()) <= GOAL_S)


def _describe_times(line: dict[str, Any]) -> str:
    took = line["wall_s"]
    reached = f"{took['first']:.1f} s for the first credit, {took['latest']:.1f} s for the latest"
    if line["revisions"] > 1:
        reached += f", {took['revised']:.1f} s for one with {line['revisions']} revisions"
    if line["full_replay_s"] is not None:
        reached += f"; --full-replay {line['full_replay_s']:.0f} s"
    return reached


def main() -> None:
    """Prints the lines, measured on the Kafka of GARANT_KAFKA_BOOTSTRAP, and deletes their topics."""
    settings = KafkaSettings(prefix=f"bench-explain-{os.getpid()}-")
    try:
        is_growth = sys.argv[1:] == ["growth"]
        for line in measure_growth(settings) if is_growth else measure(settings, *map(int, sys.argv[1:])):
            print(msgspec.json.encode(line).decode(), flush=True)
    finally:
        with open_admin(settings) as admin:
            admin.delete_topics([name for name in admin.list_topics() if name.startswith(settings.prefix)])


if __name__ == "__main__":
    main()
