"""Says for each outage how much of it counts against the uptime, and why the rest does not.

An outage is any time that was ever found down, so that one which a correction has removed is explained too.
The projection's own availability decides what counts: this module only names the reasons.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any

from msgspec.structs import replace

from garant.client.status.verdicts import Discount, Discounting, OutageVerdict
from garant.events import DowntimeCorrected
from garant.time import MINUTE
from services.audit.explanations.recalculation import recalculate
from services.audit.figures.measured_outages import maintenance_spans, overlapping
from services.audit.figures.month_uptime import Measurement
from services.audit.verdicts.earned_credit import describe_earned
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCUSED_STATES,
    Availability,
    Span,
    SubscriptionView,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import DownSpan, clip, subtract, total_ms
from services.sla.projections.measures.credit_keys import outage_period
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.sla.projections.promises.outages import terms_of_outage

_IN_MAINTENANCE = Availability.EXCLUDED_DOWN, Availability.EXCLUDED_FAILING


class _Parts:
    """Divides an outage among reasons. Time that one reason has taken is not offered to the next."""

    def __init__(self, outage: DownSpan) -> None:
        self._outage, self.left, self.discounts = outage, [outage], list[Discount]()

    def take(self, spans: Sequence[DownSpan]) -> list[DownSpan]:
        taken = [part for span in overlapping(spans, *self._outage) for part in clip(self.left, *span)]
        self.left = subtract(self.left, taken)
        return taken

    def discount(self, reason: Discounting, spans: Sequence[DownSpan], **details: Any) -> None:
        if ms := total_ms(self.take(spans)):
            self.discounts.append(Discount(reason=reason, ms=ms, **details))


def judge_outages(
    whole: SubscriptionView,
    measured: Measurement,
    bounds: DownSpan,
    now: int,
    ignored: Discounting | None,
    read_corrections: Callable[[str], Iterable[DowntimeCorrected]],
) -> Iterator[OutageVerdict]:
    """Yields the outages that reach into a period's `bounds` up to `now` (ms). `measured` is of the
    subscription `whole`, or of one of its targets. `ignored` says why none of that downtime counts, if that
    is so."""
    view, (start, end) = measured.view, (bounds[0], min(bounds[1], now))
    served = target_periods(view, max(start, view.window_start), min(end, view.window_end))
    timelines = {name: view.timeline(name) for *_, names in served for name in names}
    down = {name: _down_spans(view, one, now) for name, one in timelines.items()}
    found = {name: _down_spans(view, _without_denials(one), now) for name, one in timelines.items()}
    counted, by_availability = (
        _select(measured.findings.spans, DOWN_STATES),
        _select(measured.spans, DOWN_STATES),
    )
    excused, in_maintenance = (
        _select(measured.spans, EXCUSED_STATES),
        _select(measured.spans, _IN_MAINTENANCE),
    )
    covered = merge_overlaps(
        one for *span, names in served for name in names for one in clip(down[name], *span)
    )
    all_down = merge_overlaps(span for spans in down.values() for span in spans)
    planned = merge_overlaps(span for one in timelines.values() for span in maintenance_spans(one))
    exclusions = [one for line in timelines.values() for one in line.exclusions.values()]
    corrections = [one for name in timelines for one in read_corrections(name) if one.state != "down"]
    corrections.sort(key=attrgetter("at"))  # where two overlap, the later one decides
    long_outages = findings_since(whole, start, now)[2].long_outages

    for outage in overlapping(merge_overlaps(span for spans in found.values() for span in spans), start, end):
        parts, terms = _Parts(outage), terms_of_outage(view, outage[0]).terms
        parts.discount("other_period", subtract([outage], [bounds]))
        if ignored:
            parts.discount(ignored, counted)
        counts, uptime = parts.take(counted), terms.uptime
        if uptime is not None:
            minimum_ms, step_ms = uptime.min_outage_minutes * MINUTE, uptime.step_minutes * MINUTE
            is_short = total_ms(clip(overlapping(by_availability, *outage), *outage)) < minimum_ms
            rule_ms = minimum_ms if is_short else step_ms
            parts.discount("short" if is_short else "rounded", by_availability, rule_ms=rule_ms)
        for one in (one for one in exclusions if one.applies_to(view.subscription.subscription)):
            own = clip(overlapping(excused, *outage), one.starts_at, one.ends_at)
            parts.discount("exclusion", own, text=one.cause, author=one.author)
        parts.discount("maintenance", in_maintenance)
        parts.discount("requests", covered)
        parts.discount("not_covered", all_down)
        for each in reversed(corrections) if parts.left else ():
            parts.discount(
                "correction", [(each.starts_at, each.ends_at)], text=each.reason, author=each.author
            )
        starts = (one[0][0] for one in long_outages if clip(one, *outage))
        ids = (f"{view.subscription.subscription}/outage/{outage_period(at)}" for at in starts)
        yield OutageVerdict(
            starts_at=outage[0],
            ends_at=outage[1],
            is_ongoing=outage[1] >= now,
            targets=[name for name, spans in found.items() if overlapping(spans, *outage)],
            counted_ms=total_ms(counts),
            in_maintenance_ms=sum(total_ms(clip(counts, *span)) for span in overlapping(planned, *outage)),
            discounts=parts.discounts,
            longer_than_ms=terms.outage.longer_than_ms if terms.outage and uptime else None,
            credits=[*filter(None, (describe_earned(whole, recalculate(whole, id)) for id in ids))],
        )


def _without_denials(timeline: Timeline) -> Timeline:
    """Returns the timeline without the corrections that take downtime away."""
    return replace(timeline, corrections=[one for one in timeline.corrections if one.state == "down"])


def _down_spans(view: SubscriptionView, timeline: Timeline, now: int) -> list[DownSpan]:
    return [
        span[:2] for span in spans_between(timeline, 0, now, view.bridge_ms) if span[2] is TimelineState.DOWN
    ]


def _select(spans: list[Span], states: Sequence[Availability]) -> list[DownSpan]:
    return [(start, end) for start, end, state in spans if state in states]
