"""Outages as every page, screen and email shows them: from when a target went down until it was seen up.

Credits cut an outage at each gap in the monitoring that the terms do not bridge. People would take that for a
recovery, so here a gap is part of the outage. Times are in ms.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Sequence
from operator import itemgetter

from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.maintenance import PlannedDowntime
from garant.time import DAY, MINUTE
from services.sla.projections.measures.credit_amounts import DownSpan, clip, total_ms
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import NEVER, Timeline, TimelineState, spans_between

AFTER_MAINTENANCE_MS = 5 * MINUTE
"""The least grace time after maintenance ends. It takes a few probes to confirm that a target is up again."""
LONGEST_GAP_MS = 3 * DAY
"""A target that is unmeasured for longer is no longer monitored, and its outage ends where its data ends."""
_DOWN = (TimelineState.DOWN, TimelineState.NO_DATA_SINCE_DOWN)
_WORST_FIRST: tuple[PlannedDowntime | None, ...] = (None, "overrun", "within")


class MeasuredOutage(Struct, frozen=True):
    """An outage, which lasts while `ends_at` is None. `down_spans` is the time that counts as down, and
    `gaps` the time without data. A gap that the terms bridge is in both. `maintenance` is set if the outage
    began in a maintenance. `is_abandoned` means that it ended because the monitoring did. `unplanned_from` is
    its start, or the end of the grace time if it overran a maintenance, or else NEVER."""

    starts_at: int
    ends_at: int | None
    down_spans: list[DownSpan]
    gaps: list[DownSpan]
    maintenance: PlannedDowntime | None = None
    is_abandoned: bool = False
    unplanned_from: int = NEVER

    @property
    def down_ms(self) -> int:
        return total_ms(self.down_spans)

    @property
    def gap_ms(self) -> int:
        return total_ms(clip(self.gaps, self.starts_at, NEVER))


def list_outages(
    line: Timeline,
    start: int,
    end: int,
    bridge_ms: Callable[[int], int],
    is_final: bool = False,
    grace_ms: Callable[[int], int] = lambda _: AFTER_MAINTENANCE_MS,
) -> list[MeasuredOutage]:
    """The target's outages from `start` to `end` (usually now), the oldest first. `bridge_ms` is as for
    `spans_between`. `is_final` means that no more data will come, so that no outage lasts. `grace_ms`
    returns the grace time after a maintenance, given its end."""
    if line.changed_at and line.through <= line.changed_at[-1]:
        line = replace(line, through=line.changed_at[-1] + 1)  # or the newest state would cover no time
    runs: list[list[DownSpan]] = []
    recovered_at: dict[int, int] = {}
    stated_ends = {one.ends_at for one in line.corrections if one.state == "down"}
    abandoned, lasts = set[int](), False
    for begins, ends, state in spans_between(line, start, end, bridge_ms):
        if state is TimelineState.DOWN:
            runs += [] if lasts else [[]]
            runs[-1].append((begins, ends))
            lasts = True
        elif lasts and (state is TimelineState.UP or (begins in stated_ends and state not in _DOWN)):
            recovered_at[len(runs) - 1], lasts = begins, False
        elif lasts and ends - runs[-1][-1][1] > LONGEST_GAP_MS:
            abandoned.add(len(runs) - 1)
            lasts = False
    if lasts and is_final:
        abandoned.add(len(runs) - 1)
    measured = spans_between(line, runs[0][0][0], end, lambda _: 0) if runs else []
    gaps = [span[:2] for span in measured if span[2] in (TimelineState.UNMEASURED, TimelineState.NO_DATA)]
    planned, outages = maintenance_spans(line), []
    for index, down in enumerate(runs):
        starts_at, ends_at = down[0][0], down[-1][1] if index in abandoned else recovered_at.get(index)
        maintenance: PlannedDowntime | None = None
        since = starts_at
        for _, until in overlapping(planned, starts_at, starts_at + 1):
            since = until + grace_ms(until)
            maintenance, since = ("within", NEVER) if (ends_at or end) < since else ("overrun", since)
        own_gaps = clip(overlapping(gaps, starts_at, ends_at or end), starts_at, ends_at or end)
        outages.append(
            MeasuredOutage(starts_at, ends_at, down, own_gaps, maintenance, index in abandoned, since)
        )
    return outages


def combine_outages(outages: Iterable[MeasuredOutage], counted: Sequence[DownSpan]) -> list[MeasuredOutage]:
    """The outages of a component or subscription, from its targets' `outages`. Those that overlap become one.

    `counted` is the time that counts as down, in order. It leaves out excluded maintenance, so an outage
    begins with its first counted span, and is dropped if it has none.
    """
    every = sorted(outages, key=lambda one: one.starts_at)
    starts, combined = [one.starts_at for one in every], []
    for start, end in merge_overlaps((one.starts_at, one.ends_at or NEVER) for one in every):
        if down := clip(overlapping(counted, start - 1, end), start - 1, end):
            parts = every[bisect_left(starts, start) : bisect_left(starts, end)]
            gaps = merge_overlaps(gap for one in parts for gap in one.gaps)
            maintenance = min((one.maintenance for one in parts), key=_WORST_FIRST.index)
            combined.append(
                MeasuredOutage(down[0][0], None if end == NEVER else end, down, gaps, maintenance)
            )
    return combined


def maintenance_spans(line: Timeline) -> list[DownSpan]:
    """When the target is under any announced maintenance, in order."""
    return merge_overlaps(span for one in line.maintenance.values() for span in one.spans)


def overlapping(spans: Sequence[DownSpan], start: int, end: int) -> Sequence[DownSpan]:
    """The ordered `spans` that overlap [start, end). A target can have thousands, too many to scan."""
    return spans[bisect_right(spans, start, key=itemgetter(1)) : bisect_left(spans, end, key=itemgetter(0))]
