"""A short history of one subscription: its journal, the events that it causes, and the credits among them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from datetime import date
from decimal import Decimal

from msgspec import Raw, Struct
from msgspec.structs import replace

from garant.client.status.explanations import Explanation
from garant.events import (
    ClockAdvanced,
    CreditGranted,
    EmittedEvent,
    Event,
    Evidence,
    JournalEntry,
    State,
    SubscriptionStarted,
    TargetsObserved,
    TargetStateChanged,
    TermsPublished,
)
from garant.events.codec import encode
from garant.events.origin import ORIGIN
from garant.money import Amount
from garant.terms import BUILT_IN, Exact, StartedDay, Terms, Tier, Tiers
from garant.time import parse_instant
from services.audit.explanations.explanation import explain_credit
from services.sla.checkpoints.credit_revisions import CreditRevision, replay_records
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.kafka.blocking_reader import Record
from shared.topics import JOURNAL
from tests.kit.ordered_producer import ordered_producer

OUTAGE = "S-1/outage/2026-10-10T00:00:00.000Z"
UPTIME = "S-1/uptime/2026-10"
BECAUSE = (Evidence("tcp:443", "geneva", "refused"), Evidence("tcp:443", "zurich", "refused"))

Recorded = Sequence[tuple[str, Event]]
"""Events, each with when it was recorded."""


def changed(at: str, state: State) -> TargetStateChanged:
    because = BECAUSE if state == "down" else ()
    instant = parse_instant(at)
    return TargetStateChanged("shop", instant, state, instant, because)


def started(**fields: object) -> SubscriptionStarted:
    event = SubscriptionStarted(
        "A-1", "S-1", "cloud", ("shop",), Amount(120_000), "CHF", "year", date(2026, 10, 1), "fr"
    )
    return replace(event, **fields)


def october_with_outages() -> list[tuple[str, Event]]:
    """An outage of thirty hours and one of five in October 2026; the month closes on 1 November."""
    return [
        ("2026-09-30T22:00:00.000Z", started()),
        ("2026-09-30T22:00:00.000Z", changed("2026-09-30T22:00:00.000Z", "up")),
        ("2026-10-10T00:01:00.000Z", changed("2026-10-10T00:00:00.000Z", "down")),
        ("2026-10-11T06:01:00.000Z", changed("2026-10-11T06:00:00.000Z", "up")),
        ("2026-10-20T08:01:00.000Z", changed("2026-10-20T08:00:00.000Z", "down")),
        ("2026-10-20T13:01:00.000Z", changed("2026-10-20T13:00:00.000Z", "up")),
        ("2026-11-01T04:00:00.000Z", TargetsObserved(("shop",), parse_instant("2026-11-01T04:00:00.000Z"))),
        ("2026-11-01T05:00:00.000Z", ClockAdvanced()),
    ]


def terms(rule: str, **uptime: object) -> TermsPublished:
    """Terms from the beginning, under which both kinds of credit are computed by `rule`."""
    rules = {
        "started-day": StartedDay(),
        "exact": Exact(),
        "tiers": Tiers((Tier(Decimal("99.5"), Decimal("12.5")), Tier(Decimal("90"), Decimal("50")))),
    }
    outage = BUILT_IN.outage if rule == "tiers" else replace(BUILT_IN.outage, credit=rules[rule])
    document: Terms = replace(
        BUILT_IN, uptime=replace(BUILT_IN.uptime, credit=rules[rule], **uptime), outage=outage
    )
    return TermsPublished(f"with-{rule}", date(2026, 1, 1), False, document)


def journal(history: Recorded) -> list[Record]:
    """The history as records of journal partition 0; changes of state have a probe result as their origin."""
    records = []
    for offset, (recorded_at, event) in enumerate(history):
        instant = parse_instant(recorded_at)
        headers = {ORIGIN: f"probe.results/2/{offset}/0"} if isinstance(event, TargetStateChanged) else {}
        entry = JournalEntry(instant, None, Raw(encode(event)))
        records.append(Record(0, offset, instant, None, encode(entry), headers))
    return records


def emitted_events(records: Sequence[Record]) -> list[tuple[EmittedEvent, bytes]]:
    """Every event that the journal causes, with its bytes."""
    projection = SlaProjection(History())
    return [emitted for record in records for emitted in projection.apply(record.offset, record.value or b"")]


def credits(records: Sequence[Record]) -> dict[str, list[CreditRevision]]:
    """Every credit that the journal causes, with its revisions."""
    revisions: dict[str, list[CreditRevision]] = {}
    for event, data in emitted_events(records):
        if isinstance(event, CreditGranted):
            revisions.setdefault(event.credit, []).append(CreditRevision(event, data))
    return revisions


def explanation(history: Recorded, credit: str = OUTAGE) -> Explanation:
    """The explanation of a credit that the history causes."""
    records = journal(history)
    revisions = credits(records)[credit]
    return explain_credit(revisions, replay_records(records, revisions))


Publish = Callable[..., str]


class JournalInMemory(Struct):
    """A journal with these entries, partition by partition."""

    partitions: list[list[bytes]]

    def partition_sizes(self) -> dict[int, int]:
        return {partition: len(entries) for partition, entries in enumerate(self.partitions)}

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        for offset, entry in enumerate(self.partitions[partition]):
            if offset >= start:
                yield Record(partition, offset, 0, None, entry, {})


def write_journal(kafka, entries):
    producer = ordered_producer(kafka.bootstrap)
    for entry in entries:
        producer.send(kafka.topic(JOURNAL), entry, partition=0).get(60)
    producer.close()
