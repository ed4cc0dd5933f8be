"""The parts of `make bench`, in the order in which they run: how each is measured, and who knows its rows."""

from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple
from unittest.mock import patch

from bench import (
    backup,
    bad_day,
    billing_rest,
    disk,
    explain,
    figures,
    figures_memory,
    intake,
    invoice_day,
    latency,
    mass_credits,
    memory,
    one_server,
    probe,
    receiver,
    replay_cost,
    restart,
    sent_invoices,
    status_latency,
    status_web,
    streams_comparison,
    support,
    tickets,
    year,
)
from bench.row import DATABASES, Row
from bench.throughput import Line, alone
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings


class Part(NamedTuple):
    """What `--only` chooses, and what has a list of figures on the page."""

    measure: Callable[[KafkaSettings, Namespace], Iterable[Line]]
    """Gets a topic prefix of its own, and the command's options."""
    rows: tuple[Callable[[Line], list[Row]], ...]
    """Each gets every line, and returns nothing for those of others."""
    options: tuple[str, ...] = ()
    """The options that change what it measures."""


def _latency(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield alone(latency.measure, settings, chosen.outages)


def _restart(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield from restart.measure(settings, chosen.targets, chosen.subscriptions)


def _memory(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield memory.measure(chosen.targets, chosen.subscriptions)


def _figures_memory(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield figures_memory.measure(settings, chosen.customers)


def _replay(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    line = replay_cost.measure("1,000 targets", year.replay_lines(year.Vendor().history(1)))
    assert line["digest"] == year.DIGEST, f"the year has another digest: {line}"
    yield line
    for count in (chosen.customers // 10, chosen.customers, chosen.customers * 10):
        lines = year.replay_lines(year.one_server(count))
        yield replay_cost.measure(f"{count:,} subscriptions that share one target", lines)


def _agent(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    ensure_topics(settings)
    for asked in (1_000, 6_000):
        with patch.dict(
            os.environ, GARANT_KAFKA_BOOTSTRAP=settings.bootstrap, GARANT_KAFKA_PREFIX=settings.prefix
        ):
            line = alone(partial(probe.measure, kafka=True), asked, chosen.seconds)
        yield {"part": "agent", "asked_per_second": asked, **line}


def _receiver(settings: KafkaSettings, _: Namespace) -> Iterator[Line]:
    yield receiver.measure(settings)


def _disk(_settings: KafkaSettings, _chosen: Namespace) -> Iterator[Line]:
    yield {"part": "disk", **disk.measure()}
    for targets in (10, 1_000):
        yield disk.measure_spool(targets)


def _support(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield alone(support.measure, chosen.tickets, chosen.tickets)


def _intake(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    for kind in DATABASES:
        yield alone(intake.measure, chosen.emails, kind)


def _tickets(_settings: KafkaSettings, _chosen: Namespace) -> Iterator[Line]:
    for kind in DATABASES:
        yield alone(tickets.measure, 50_000, kind)


def _status(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield status_web.measure()
    yield status_latency.measure(settings, 500, chosen.updates, 0.5)


def _mass_credits(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    for kind in DATABASES:
        own = settings.model_copy(update={"prefix": f"{settings.prefix}{kind}-"})
        yield from mass_credits.measure(own, kind, chosen.customers)


def _kafka_streams(settings: KafkaSettings, _: Namespace) -> Iterator[Line]:
    yield from streams_comparison.measure(settings)


def _explain(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield from explain.measure(settings, chosen.customers)


def _figures(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield from alone(figures.measure, chosen.customers)


def _billing_rest(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield from billing_rest.measure(settings, chosen.customers)


def _invoice_day(settings: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield invoice_day.measure(settings, chosen.invoices)


def _sent_invoices(_settings: KafkaSettings, _chosen: Namespace) -> Iterator[Line]:
    yield sent_invoices.measure()


def _one_server(_settings: KafkaSettings, _chosen: Namespace) -> Iterator[Line]:
    yield from map(one_server.measure, (20, 500))


def _bad_day(_: KafkaSettings, chosen: Namespace) -> Iterator[Line]:
    yield bad_day.measure(chosen.flapping, chosen.subscribers, chosen.minutes)


def _backup(_settings: KafkaSettings, _chosen: Namespace) -> Iterator[Line]:
    yield backup.measure()


PARTS = {
    "one-server": Part(_one_server, (one_server.rows,)),
    "backup": Part(_backup, (backup.rows,)),
    "bad-day": Part(_bad_day, (bad_day.rows,), ("flapping", "subscribers", "minutes")),
    "kafka-streams": Part(_kafka_streams, (streams_comparison.rows,)),
    "latency": Part(_latency, (latency.rows,), ("outages",)),
    "restart": Part(_restart, (restart.rows,), ("targets", "subscriptions")),
    "memory": Part(_memory, (memory.rows,), ("targets", "subscriptions")),
    "figures-memory": Part(_figures_memory, (figures_memory.rows,), ("customers",)),
    "mass-credits": Part(_mass_credits, (mass_credits.rows,), ("customers",)),
    "replay": Part(_replay, (replay_cost.rows,), ("customers",)),
    "explain": Part(_explain, (explain.rows,), ("customers",)),
    "agent": Part(_agent, (probe.rows,), ("seconds",)),
    "receiver": Part(_receiver, (receiver.rows,)),
    "disk": Part(_disk, (disk.rows,)),
    "billing-rest": Part(_billing_rest, (billing_rest.rows,), ("customers",)),
    "invoice-day": Part(_invoice_day, (invoice_day.rows,), ("invoices",)),
    "sent-invoices": Part(_sent_invoices, (sent_invoices.rows,)),
    "support": Part(_support, (support.rows,), ("tickets",)),
    "intake": Part(_intake, (intake.rows,), ("emails",)),
    "tickets": Part(_tickets, (tickets.rows,)),
    "figures": Part(_figures, (figures.rows,), ("customers",)),
    "status": Part(_status, (status_web.rows, status_latency.rows), ("updates",)),
}
