"""Summarises each location's probe results during an outage, coarsely enough for a chart."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby, pairwise

from garant.client.status.explanations import Explanation, LocationResults, LocationSpan
from garant.events import ProbeResult
from garant.time import DAY, MINUTE, Instant
from services.audit.explanations.explanation import CONTEXT
from services.audit.explanations.probe_evidence import probe_origin, results_in
from services.sla.projections.states.uptime_projection import MAX_CLOCK_AHEAD
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, read_partition
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS

_STEPS = 400
"""The most steps into which a chart's time is divided."""
_LONGEST = 14 * DAY
"""The longest stretch of an outage for which probe results are read (ms)."""


def find_location_results(
    settings: KafkaSettings, found: Explanation, reader: OffsetLookup
) -> tuple[LocationResults, ...]:
    """Reads each location's results for the checks that failed in the outage that `found` explains. Returns
    nothing for a period's credit, or if Kafka no longer has the probe results."""
    origins = [origin for change in found.changes if (origin := probe_origin(change)) is not None]
    if found.figures is not None or not origins:
        return ()
    last_offsets: dict[int, int] = {}
    for origin in origins:
        last_offsets[origin.partition] = max(origin.offset, last_offsets.get(origin.partition, 0))
    since = min([found.starts_at - CONTEXT, *(one.down_from for one in found.exclusions)])
    until = max([found.ends_at + CONTEXT, *(one.down_until for one in found.exclusions)])
    until = min(until, since + _LONGEST)
    failing = {vote.check for period in found.target_periods for vote in period.because}
    seen: defaultdict[tuple[str, str], defaultdict[int, set[str]]] = defaultdict(lambda: defaultdict(set))
    targets = {period.target for period in found.target_periods if period.because}
    for result in _read_results(settings, last_offsets, since, until, reader):
        if result.target in targets and result.check in failing and since <= result.slot < until:
            seen[result.target, result.location][result.slot].add(result.outcome)
    return tuple(
        LocationResults(target, location, tuple(_join_slots(slots, since, until)))
        for (target, location), slots in sorted(seen.items())
    )


def _read_results(
    settings: KafkaSettings, last_offsets: dict[int, int], since: int, until: int, reader: OffsetLookup
) -> Iterator[ProbeResult]:
    """Yields the probe results from `since` until `until` (ms). Some may have been recorded much later, so
    each partition is read at least up to its offset in `last_offsets`."""
    starts = offsets_since(settings, PROBE_RESULTS, since - MAX_CLOCK_AHEAD, reader)
    for partition in last_offsets.keys() & starts.keys():
        for record in read_partition(settings, PROBE_RESULTS, partition, starts[partition]):
            results = list(results_in(record.value or b""))
            if record.offset > last_offsets[partition] and results and results[0].slot >= until:
                break
            yield from results


def _join_slots(slots: dict[int, set[str]], since: int, until: int) -> Iterator[LocationSpan]:
    """Condenses probe results into spans for a chart. `slots` maps each probe time to its outcomes. The time
    is cut into equal steps, each step gets its most frequent outcome, and equal neighbours are merged."""
    step = max(-(-(until - since) // _STEPS), MINUTE)
    interval = min((later - slot for slot, later in pairwise(sorted(slots))), default=step)
    steps: defaultdict[int, list[str]] = defaultdict(list)
    for slot, outcomes in slots.items():
        worst = next(one for one in ("down", "unknown", "up") if one in outcomes)
        end = min(slot + interval, until)
        for number in range((slot - since) // step, -(-(end - since) // step)):
            steps[number].append(worst)
    mostly = {number: max(sorted(set(seen)), key=seen.count) for number, seen in sorted(steps.items())}
    numbered = enumerate(mostly.items())
    for _, group in groupby(numbered, key=lambda one: (one[1][0] - one[0], one[1][1])):
        numbers = [(number, outcome) for _, (number, outcome) in group]
        (first, outcome), (last, _) = numbers[0], numbers[-1]
        yield LocationSpan(Instant(since + first * step), Instant(since + (last + 1) * step), outcome)
