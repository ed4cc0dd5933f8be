"""Finds the probe results that confirmed a change of a target's state: how each location voted."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from typing import Any, Protocol

from garant.client.status.explanations import ConfirmedChange, JournalledEvent, Vote
from garant.events import ProbeResult, ProbeResults, TargetStateChanged
from garant.events.codec import Undecodable, decode_probe_event
from garant.events.origin import Origin, parse_origin
from garant.time import DAY, Instant
from services.sla.projections.states.silence import FIRST_ENDING_STEP
from services.sla.projections.states.uptime_projection import MAX_CLOCK_AHEAD
from services.sla.runtime.fetching.range_reader import RangeReader, open_range_reader
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, open_reader
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, Topic

MAX_CHANGES = 12
"""The most state changes for which probe results are read. A month may have hundreds."""
MAX_FAILURES = 6


class ArchivedRecords(Protocol):
    """The records of an archived partition from a day on, and the offset at which the archive ends."""

    @property
    def end(self) -> int: ...

    @property
    def records(self) -> Iterator[Any]: ...


ReadArchive = Callable[[Topic, int, int], ArchivedRecords | None]
"""Takes (topic, partition, time in ms). Returns the archived records from that day on, or None if absent."""


def find_evidence(
    settings: KafkaSettings,
    changes: Sequence[JournalledEvent],
    read_archive: ReadArchive | None = None,
    reader: OffsetLookup | None = None,
) -> list[ConfirmedChange]:
    """Returns the probe results behind each of the first `MAX_CHANGES` of `changes`, in their order.

    Those that Kafka has deleted are read with `read_archive`, if there is an archive.
    """
    if not any(map(probe_origin, changes[:MAX_CHANGES])):
        return [_evidence(change, ()) for change in changes[:MAX_CHANGES]]
    with (
        nullcontext(reader) if reader is not None else open_reader(settings) as connection,
        open_range_reader(settings) as ranges,
    ):
        return [
            _evidence(change, _read_results(ranges, read_archive, change, connection))
            for change in changes[:MAX_CHANGES]
        ]


def probe_origin(change: JournalledEvent) -> Origin | None:
    """Returns the position of the probe result that caused a change. None if a person or another program
    published the change."""
    origin = parse_origin(change.origin) if change.origin else None
    return origin if origin is not None and origin.stream == PROBE_RESULTS.name else None


def _slots(change: JournalledEvent) -> tuple[str, int, int]:
    """Returns the target, and the first and the last slot that confirmed the change."""
    event = change.event
    assert isinstance(event, TargetStateChanged)  # noqa: S101 - `Explanation.changes` has no others
    return event.target, event.at, event.confirmed_at


def _read_results(
    ranges: RangeReader, read_archive: ReadArchive | None, change: JournalledEvent, reader: OffsetLookup
) -> list[ProbeResult]:
    """Returns the results of the slots that confirmed `change`, in the order in which they were recorded, up
    to the deciding result."""
    if (origin := probe_origin(change)) is None:
        return []
    target, first, last = _slots(change)
    values = _read_values(
        ranges,
        read_archive,
        origin.partition,
        first - MAX_CLOCK_AHEAD,  # no result is recorded long before its slot
        origin.offset,
        reader,
    )
    return [
        result
        for value in values
        for result in results_in(value)
        if result.target == target and first <= result.slot <= last
    ]


def _read_values(
    ranges: RangeReader,
    read_archive: ReadArchive | None,
    partition: int,
    since_ms: int,
    last_offset: int,
    reader: OffsetLookup,
) -> Iterator[bytes]:
    """Yields the records that were appended at `since_ms` or later, up to `last_offset`: from the archive, or
    from Kafka if they are not archived yet."""
    if read_archive is not None:
        archived = read_archive(PROBE_RESULTS, partition, since_ms)
        if archived is not None and archived.end > last_offset:
            for one in archived.records:
                if one.offset > last_offset:
                    return
                yield one.value or b""
            return
    start = offsets_since(ranges.settings, PROBE_RESULTS, since_ms, reader).get(partition)
    # `start` is also None if another producer's origin names a partition that does not exist.
    if start is None or start > last_offset:
        return
    end = min(last_offset + 1, ranges.ends(PROBE_RESULTS)[PROBE_RESULTS][partition])
    for record in ranges.read(PROBE_RESULTS, partition, start, end):
        yield record.value or b""


def results_in(value: bytes) -> Iterator[ProbeResult]:
    """Yields the results in a record of probe.results; none for one that cannot be read."""
    try:
        event = decode_probe_event(value)
    except Undecodable:
        return
    if isinstance(event, ProbeResult):
        yield event
    elif isinstance(event, ProbeResults):
        for one in event.results:
            yield ProbeResult(
                one.target, one.check, event.location, event.slot, one.outcome, one.rtt_us, one.error
            )


def _evidence(change: JournalledEvent, results: Sequence[ProbeResult]) -> ConfirmedChange:
    target, first, last = _slots(change)
    # If a result was published twice, the first one counts.
    by_slot = {(result.slot, result.check, result.location): result for result in reversed(results)}
    in_order = [by_slot[key] for key in sorted(by_slot)]
    counts = Counter((result.check, result.location, result.outcome) for result in in_order)
    note = None
    assert isinstance(change.event, TargetStateChanged)  # noqa: S101 - see `_slots`
    if (origin := probe_origin(change)) is None:
        note = "published by a person or another program, not computed from probe results"
    elif origin.step >= FIRST_ENDING_STEP and change.event.state == "unmeasured" and not in_order:
        note = "the probe results stopped here: the target was removed, or its locations fell silent"
    elif not in_order:
        days = (PROBE_RESULTS.kept_ms or 0) // DAY
        note = f"Kafka keeps probe results for {days} days; read older ones from the archive with --archive"
    return ConfirmedChange(
        target,
        change.event.state,
        Instant(first),
        Instant(last),
        tuple(Vote(*key, count) for key, count in sorted(counts.items())),
        tuple([result for result in in_order if result.outcome != "up"][:MAX_FAILURES]),
        note,
    )
