"""Downtime that only other monitors have reported, which puts the figures that rest on it under review."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import NamedTuple

from services.sla.projections.measures.credit_amounts import clip
from services.sla.projections.measures.exclusions import excused_time
from services.sla.projections.measures.spans import merge_overlaps, overlay
from services.sla.projections.measures.timeline import NEVER, Timeline


class ReportedSpan(NamedTuple):
    """Downtime that only the locations in `monitors` reported. Like the downtime behind credits, it ends no
    later than the target's last observation. If a monitor's report expired, the unmeasured time that follows
    is included, because the outage may have continued."""

    target: str
    starts_at: int
    ends_at: int
    monitors: Collection[str]


def leave_out_corrected(
    spans: Iterable[ReportedSpan], timeline_of: Callable[[str], Timeline], subscription: str = ""
) -> Iterator[ReportedSpan]:
    """Yields the parts of `spans` that no correction has confirmed or denied. Time that is excluded for
    everybody, or for the `subscription`, is left out too, because no credit depends on it."""
    for target, own in groupby(spans, attrgetter("target")):
        line = timeline_of(target)
        excluded = excused_time(line, subscription, -NEVER, NEVER)
        corrected = merge_overlaps([*excluded, *((one.starts_at, one.ends_at) for one in line.corrections)])
        for span in own:
            # Use binary search: each confirmed outage has a correction, so there can be many.
            first = bisect_right(corrected, span.starts_at, key=itemgetter(1))
            inside = corrected[first : bisect_left(corrected, span.ends_at, key=itemgetter(0))]
            whole = span.starts_at, span.ends_at
            for start, end, is_open in overlay([(*whole, True)], clip(inside, *whole), False):
                if is_open:
                    yield span._replace(starts_at=start, ends_at=end)
