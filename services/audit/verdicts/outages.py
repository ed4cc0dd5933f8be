"""Says for each outage how much of it counts against the uptime, and why the rest does not.

An outage is any time that was ever found down, so that one which a correction has removed is explained too.
The projection's own availability decides what counts: this module only names the reasons.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any

from msgspec.structs import replace

from garant.client.status.verdicts import Discounting, OutagePart, OutageReason, OutageVerdict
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
    availability_without_limit,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import DownSpan, clip, subtract, total_ms
from services.sla.projections.measures.credit_keys import outage_period
from services.sla.projections.measures.maintenance import excluded_time
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.sla.projections.promises.outages import find_outages, terms_of_outage

_IN_MAINTENANCE = Availability.EXCLUDED_DOWN, Availability.EXCLUDED_FAILING


class _Parts:
    """Divides an outage among reasons. Time that one reason has taken is not offered to the next."""

    def __init__(self, outage: DownSpan) -> None:
        self._outage, self.left, self.discounts = outage, [outage], list[OutagePart]()

    def take(self, spans: Sequence[DownSpan]) -> list[DownSpan]:
        taken = [part for span in overlapping(spans, *self._outage) for part in clip(self.left, *span)]
        self.left = subtract(self.left, taken)
        return taken

    def discount(self, reason: Discounting, spans: Sequence[DownSpan], **details: Any) -> None:
        if taken := self.take(spans):
            details |= {"ms": total_ms(taken), "starts_at": taken[0][0], "ends_at": taken[-1][1]}
            self.discounts.append(OutagePart(reason=reason, **details))


class PeriodOutages:
    """The outages that reach into a period's `bounds` up to `now` (ms). `measured` is of the subscription
    `whole`, or of one of its targets."""

    def __init__(
        self,
        whole: SubscriptionView,
        measured: Measurement,
        bounds: DownSpan,
        now: int,
        read_corrections: Callable[[str], Iterable[DowntimeCorrected]],
    ) -> None:
        view, start, end = measured.view, bounds[0], min(bounds[1], now)
        self._whole, self._view, self._bounds, self._now = whole, view, bounds, now
        served = target_periods(view, max(start, view.window_start), min(end, view.window_end))
        timelines = {name: view.timeline(name) for *_, names in served for name in names}
        down = {name: _down_spans(view, one, now) for name, one in timelines.items()}
        self._found = {name: _down_spans(view, _without_denials(one), now) for name, one in timelines.items()}
        self._outages = overlapping(_unite(self._found.values()), start, end)
        self._counted = _select(measured.findings.spans, DOWN_STATES)
        self._excused = _select(measured.spans, EXCUSED_STATES)
        self._in_maintenance = _select(measured.spans, _IN_MAINTENANCE)
        self._covered = _unite(clip(down[name], *span) for *span, names in served for name in names)
        self._down = _unite(down.values())
        self._within_notice = _select(availability_without_limit(view, start, end), _IN_MAINTENANCE)
        self._without_notice = _unite(
            subtract(
                clip(overlapping(down[name], *span), *span),
                excluded_time(line, *span, view.zone, view.terms_of),
            )
            for name, line in timelines.items()
            for span in clip(maintenance_spans(line), start, end)
        )
        # The projection ends an outage at each correction or gap, so ours can have several of its pieces.
        pieces = find_outages(measured.spans, now >= view.window_end)
        self._pieces = self._by_outage((one, one.start, one.down_spans[-1][1]) for one in pieces)
        long = findings_since(whole, start, now)[2].long_outages
        self._long = self._by_outage((one[0][0], one[0][0], one[-1][1]) for one in long)
        exclusions = (one for line in timelines.values() for one in line.exclusions.values())
        exclusions = (one for one in exclusions if one.applies_to(view.subscription.subscription))
        self._exclusions = self._by_outage((one, one.starts_at, one.ends_at) for one in exclusions)
        self._probed = _unite(
            _down_spans(view, replace(one, corrections=[]), now) for one in timelines.values()
        )
        corrections = (one for name in timelines for one in read_corrections(name))
        in_order = sorted(corrections, key=attrgetter("at"))[::-1]  # where two overlap, the later one decides
        self._corrections = self._by_outage((one, one.starts_at, one.ends_at) for one in in_order)

    def _by_outage[T](self, items: Iterable[tuple[T, int, int]]) -> dict[DownSpan, list[T]]:
        """Groups `items`, each with its start and end, by the outages that they overlap."""
        grouped = defaultdict(list)
        for item, start, end in items:
            for outage in overlapping(self._outages, start, end):
                grouped[outage].append(item)
        return grouped

    def judge(self, ignored: Discounting | None) -> Iterator[OutageVerdict]:
        """Explains each outage. `ignored` says why none of the downtime counts, if that is so."""
        view = self._view
        for outage in self._outages:
            parts, terms = _Parts(outage), terms_of_outage(view, outage[0]).terms
            in_service = clip([outage], view.window_start, view.window_end)
            parts.discount("other_period", subtract(in_service, [self._bounds]))
            if ignored:
                parts.discount(ignored, self._counted)
            counted = parts.take(self._counted)
            self._discount(parts, outage)
            ids = (
                f"{view.subscription.subscription}/outage/{outage_period(at)}" for at in self._long[outage]
            )
            credits = [
                *filter(None, (describe_earned(self._whole, recalculate(self._whole, id)) for id in ids))
            ]
            over_limit, late = (
                sum(total_ms(clip(counted, *span)) for span in overlapping(spans, *outage))
                for spans in (self._within_notice, self._without_notice)
            )
            rule = terms.uptime and terms.uptime.maintenance
            yield OutageVerdict(
                starts_at=outage[0],
                ends_at=outage[1],
                is_ongoing=outage[1] >= self._now,
                targets=[name for name, spans in self._found.items() if overlapping(spans, *outage)],
                counted_ms=total_ms(counted),
                over_limit_ms=over_limit,
                without_notice_ms=late,
                notice_hours=rule.notice_hours if rule and rule.excluded else None,
                discounts=parts.discounts,
                additions=self._find_additions(outage),
                longer_than_ms=terms.outage.longer_than_ms if terms.outage and terms.uptime else None,
                reason=self._find_reason(outage, has_credit=bool(credits)),
                credits=credits,
            )

    def _find_reason(self, outage: DownSpan, has_credit: bool) -> OutageReason:
        """Says why `outage` has earned a credit of its own, or why not."""
        if has_credit:
            return "earned"
        if self._long[outage]:
            return "no_fee"
        lasts = outage[1] >= self._now or not all(one.ended for one in self._pieces[outage])
        return "lasts" if lasts else "short"

    def _find_additions(self, outage: DownSpan) -> list[OutagePart]:
        parts = _Parts(outage)
        parts.take(self._probed)
        for one in (one for one in self._corrections[outage] if one.state == "down"):
            parts.discount("correction", [(one.starts_at, one.ends_at)], text=one.reason, author=one.author)
        return parts.discounts

    def _discount(self, parts: _Parts, outage: DownSpan) -> None:
        """Finds the reasons for the time of `outage` that does not count."""
        for piece in self._pieces[outage]:
            if uptime := terms_of_outage(self._view, piece.start).terms.uptime:
                is_short = total_ms(piece.down_spans) < uptime.min_outage_minutes * MINUTE
                rule_ms = (uptime.min_outage_minutes if is_short else uptime.step_minutes) * MINUTE
                parts.discount("short" if is_short else "rounded", piece.down_spans, rule_ms=rule_ms)
        for one in self._exclusions[outage]:
            excused = clip(overlapping(self._excused, *outage), one.starts_at, one.ends_at)
            parts.discount("exclusion", excused, text=one.cause, author=one.author)
        parts.discount("maintenance", self._in_maintenance)
        parts.discount("requests", self._covered)
        parts.discount("not_covered", self._down)
        for each in (one for one in self._corrections[outage] if one.state != "down"):
            denied = clip(overlapping(self._found[each.target], *outage), each.starts_at, each.ends_at)
            parts.discount("correction", denied, text=each.reason, author=each.author)


def _unite(lists: Iterable[list[DownSpan]]) -> list[DownSpan]:
    return merge_overlaps(span for spans in lists for span in spans)


def _without_denials(timeline: Timeline) -> Timeline:
    """Returns the timeline without the corrections that take downtime away."""
    return replace(timeline, corrections=[one for one in timeline.corrections if one.state == "down"])


def _down_spans(view: SubscriptionView, timeline: Timeline, now: int) -> list[DownSpan]:
    return [
        span[:2] for span in spans_between(timeline, 0, now, view.bridge_ms) if span[2] is TimelineState.DOWN
    ]


def _select(spans: list[Span], states: Sequence[Availability]) -> list[DownSpan]:
    return [(start, end) for start, end, state in spans if state in states]
