"""Finds outages, determines how much of each outage counts, and computes the credits for long outages.

An outage is a stretch of downtime. It continues through excluded maintenance and exclusions if the target
stays down, but that time does not count as downtime.
"""

from __future__ import annotations

from msgspec import Struct

from garant.terms import Exact
from garant.time import format_instant
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCLUDED_STATES,
    Availability,
    Span,
    SubscriptionView,
)
from services.sla.projections.measures.credit_amounts import (
    CreditAmount,
    DownSpan,
    by_exact_rule,
    by_started_day,
    clip,
    credit_amount,
    settlement_fields,
    total_ms,
)
from shared import calendar
from shared.terms.rules import counted_length, is_long_outage
from shared.terms.versions import TermsVersion


class Outage(Struct, frozen=True):
    """An outage: its down spans in order of time, and whether it has ended."""

    down_spans: list[DownSpan]
    ended: bool

    @property
    def start(self) -> int:
        return self.down_spans[0][0]


_INCONCLUSIVE_STATES = (Availability.NO_DATA_SINCE_DOWN, *EXCLUDED_STATES)
_CONCLUSIVE_STATES = (Availability.UP, Availability.UNMEASURED, Availability.EXCUSED_FAILING, *DOWN_STATES)


def find_outages(spans: list[Span], window_is_over: bool) -> list[Outage]:
    """Returns every outage in `spans`.

    `spans` must not begin in the middle of an outage, and must extend beyond the last report about the
    targets. An outage is marked as ended once a report shows that the downtime has stopped, or once the
    service window is over. Reports during excluded maintenance are not enough to mark an outage as ended.
    """
    outages: list[Outage] = []
    down_spans: list[DownSpan] = []
    following = 0  # the index of the first span after the last downtime

    for index, (start, end, state) in enumerate(spans):
        if state is Availability.DOWN:
            down_spans.append((start, end))
            following = index + 1
        elif down_spans and state not in (Availability.EXCLUDED_DOWN, Availability.EXCUSED_DOWN):
            outages.append(Outage(down_spans, window_is_over or _has_ended(spans[following:])))
            down_spans = []
    if down_spans:
        outages.append(Outage(down_spans, window_is_over or _has_ended(spans[following:])))
    return outages


def _has_ended(after: list[Span]) -> bool:
    if after and after[0][2] not in _INCONCLUSIVE_STATES:
        return True
    return any(state in _CONCLUSIVE_STATES for _, _, state in after)


def down_spans_to_credit(outages: list[Outage], closed_until: int | None) -> list[list[DownSpan]]:
    """Returns, for each outage, the down spans that can be credited so far.

    An outage that has ended is returned in full. An ongoing outage is cut off at `closed_until` (ms), the end
    of the last closed month, and is left out if no month has closed.
    """
    result = []
    for outage in outages:
        if outage.ended:
            result.append(outage.down_spans)
        elif closed_until is not None and (closed := clip(outage.down_spans, outage.start, closed_until)):
            result.append(closed)
    return result


def counted_downtime(view: SubscriptionView, down_spans: list[DownSpan]) -> list[DownSpan]:
    """Returns the part of an outage that counts as downtime, by the terms of the day on which it began. The
    rest of the outage counts as up.

    An outage shorter than `min_outage_minutes` does not count at all. Any other outage is cut at its end to a
    multiple of `step_minutes`: with a step of 5, an outage of 13 minutes counts as its first 10 minutes.
    """
    uptime = terms_of_outage(view, down_spans[0][0]).terms.uptime
    if uptime is None or not (uptime.min_outage_minutes or uptime.step_minutes):
        return down_spans
    left_ms = counted_length(total_ms(down_spans), uptime)
    counted = []
    for start, end in down_spans:
        if left_ms > 0:
            counted.append((start, min(end, start + left_ms)))
        left_ms -= end - start
    return counted


def is_long(view: SubscriptionView, down_spans: list[DownSpan]) -> bool:
    """Whether an outage is long enough for a credit of its own, by the terms of the day on which it began."""
    rule = terms_of_outage(view, down_spans[0][0]).terms.outage
    return is_long_outage(total_ms(down_spans), rule)


def terms_of_outage(view: SubscriptionView, start: int) -> TermsVersion:
    """The terms that apply to an outage that began at `start` (ms): those in force on that day."""
    return view.terms_on(calendar.local_date(start, view.zone))


def outage_credit(
    view: SubscriptionView, down_spans: list[DownSpan], ended_at: int | None = None
) -> CreditAmount:
    """Computes the credit for a long outage.

    If `step_minutes` has shortened `down_spans`, pass the outage's real end as `ended_at` (ms), because the
    time to claim the credit runs from the real end.
    """
    version = terms_of_outage(view, down_spans[0][0])
    rule = version.terms.outage
    assert rule is not None  # noqa: S101 - or the outage would not be long
    if isinstance(rule.credit, Exact):
        exact, rates = by_exact_rule(view, down_spans, rule.credit)
    else:
        exact, lines = by_started_day(view, down_spans)
        rates = {"days": lines}
    return credit_amount(
        exact,
        version.version,
        {
            "rule": "exact" if isinstance(rule.credit, Exact) else "started-day",
            "starts_at": format_instant(down_spans[0][0]),
            "ends_at": format_instant(down_spans[-1][1]),
            "down_ms": total_ms(down_spans),
            "longer_than_ms": rule.longer_than_ms,
            **rates,
            # For an outage that was cut off at a month's end, this date is the first of the next month.
            **settlement_fields(version, calendar.local_date(ended_at or down_spans[-1][1], view.zone)),
        },
        version.terms.credits,
    )
