"""Measures how long `garant explain` takes after each of the two years of `bench.year`.

The history is written to one journal partition, the hardest case, with the credits that it causes. A
correction adds a revision to the first outage credit. The SLA service's own checkpoint writer follows in a
second process, and has ended before anything is timed. The whole command is timed for the first credit, the
latest, and the one with the most revisions, and once with --full-replay. Kafka has no probe results for these
dates, as for any old credit.
"""

from __future__ import annotations

import asyncio
import logging
import os
import subprocess
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from itertools import islice
from multiprocessing import get_context
from statistics import median
from typing import Any

from faststream.kafka import KafkaBroker

from bench.row import Row
from bench.workload import GARANT
from bench.year import Recorded, Vendor, one_server
from garant import events
from garant.events.codec import encode, encode_entry
from garant.time import DAY, Instant, format_instant, parse_instant
from services.audit.events.api import event_routes
from services.audit.replay.follow_journal import read_checkpoints
from services.audit.replay.past_journal import replay_into_replica
from services.audit.verdicts.api import verdict_routes
from services.sla.checkpoints.store import CATALOG_KEY, CheckpointReader
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.fetching.range_reader import open_range_reader
from services.sla.runtime.journal import KafkaJournal
from shared.clock import fixed_clock
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.cloudevents import ORIGIN
from shared.kafka.ordered_producer import OutgoingRecord, append_records
from shared.kafka.publish import service_broker
from shared.kafka.topic_admin import ensure_topics
from shared.runtime import logs
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, SLA_STATE
from tests.services.status.kit.served_routes import serve_status

_TURNS = 3
_ENTRIES_AT_ONCE = 5_000


class CreditedJournal:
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
            await self._append(broker, [Recorded(now, None, one) for one in self._lengthen_outage(now)])
        finally:
            await broker.stop()

    async def _append(self, broker: KafkaBroker, history: list[Recorded]) -> None:
        entries, credits = [], []
        for at, source, event in history:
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


def measure(settings: KafkaSettings, subscriptions: int) -> Iterator[dict[str, Any]]:
    """Yields a line for the vendor's year, and one for `subscriptions` on one server."""
    years = {
        "1,000 targets": Vendor().history(1),
        f"{subscriptions:,} subscriptions that share one target": one_server(subscriptions),
    }
    with ProcessPoolExecutor(1, get_context("spawn")) as writer:
        for number, (what, history) in enumerate(years.items()):
            own = settings.model_copy(update={"prefix": f"{settings.prefix}{number}-"})
            installation = CreditedJournal(own, writer)
            installation.record(history)
            yield _measure(installation, what)


def _measure(installation: CreditedJournal, what: str) -> dict[str, Any]:
    settings, credits = installation.settings, installation.credits
    writer_cpu_s = installation.finish_checkpoints()
    ((revised, _),) = Counter(one.credit for one in credits).most_common(1)
    latest = [one for one in credits if one.revision == 1][-1].credit
    chosen = {credits[0].credit, latest, revised}
    return {
        "part": "explain",
        "what": what,
        "credits": len(credits),
        "wall_s": max(median(_explain(settings, one) for _ in range(_TURNS)) for one in chosen),
        "full_replay_s": _explain(settings, latest, "--full-replay"),
        **_time_questions(settings, credits[-1]),
        "writer_cpu_s": round(writer_cpu_s, 1),
        "stored_mb": round(_stored_bytes(settings) / 1e6, 1),
    }


def _time_questions(settings: KafkaSettings, credit: events.Credit) -> dict[str, float]:
    """Times the commands about the customer of `credit` that the status service answers from its replica."""
    journal, month = KafkaJournal(settings), credit.period[:7]
    replica = replay_into_replica(journal, saved=read_checkpoints(settings))
    with replica.reading() as histories:
        now = histories[0].recorded_at
    commands = {
        "events_s": ("events", "--account", credit.account),
        "month_s": ("explain", credit.account, month),
        "as_of_s": ("explain", credit.account, month, "--as-of", format_instant(now - DAY)),
    }
    with serve_status(event_routes(replica), verdict_routes(replica, settings, fixed_clock(now))):
        return {
            name: median(_run(settings, *one)[0] for _ in range(_TURNS)) for name, one in commands.items()
        }


def _explain(settings: KafkaSettings, credit: str, *options: str) -> float:
    took, text = _run(settings, "explain", credit, *options)
    assert ("replay agrees: " if options else "replay agrees, from ") in text, text
    assert "WRONG" not in text, text
    return took


def _run(settings: KafkaSettings, *arguments: str) -> tuple[float, str]:
    """Returns the seconds that the command took, and its output."""
    environment = {"GARANT_KAFKA_BOOTSTRAP": settings.bootstrap, "GARANT_KAFKA_PREFIX": settings.prefix}
    environment["PYTHONDONTWRITEBYTECODE"] = ""  # or the source could be compiled in every turn
    began = time.monotonic()
    text = subprocess.run(
        [GARANT, *arguments],
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        check=True,
    ).stdout.decode()
    return round(time.monotonic() - began, 2), text


def _stored_bytes(settings: KafkaSettings) -> int:
    """Returns the size that compaction leaves of the catalog and of the checkpoints that it lists."""
    with open_range_reader(settings) as connection:
        reader = CheckpointReader(connection)
        found = reader.find_catalog(0)
        assert found is not None
        records = reader.read(SLA_STATE, 0, 0, reader.end(SLA_STATE, 0))
        sizes = {record.key: len(record.value or b"") for record in records}
    keys = [f"{one.key}/{number}".encode() for one in found[1].stored for number in range(len(one.pieces))]
    return sum(sizes[key] for key in (CATALOG_KEY, *keys))


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "explain":
        return []
    measured = (
        f"{line['wall_s']:.1f} s, or {line['full_replay_s']:.0f} s with `--full-replay`; "
        f"the checkpoints take {line['stored_mb']:g} MB"
    )
    asked = (
        f"all its events take {line['events_s']:.2f} s, and a month's explanation {line['month_s']:.2f} s, "
        f"or {line['as_of_s']:.0f} s with `--as-of`"
    )
    return [
        Row(f"`garant explain` after a year with {line['what']}", measured),
        Row(f"One customer after a year with {line['what']}", asked),
    ]
