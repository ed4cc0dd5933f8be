"""The condition of a component at each instant, and the changes and outages that follow from it.

A component is down if any of its targets is down, else unmeasured if any target is not known to be up, else
up. Credits follow the same rule, except that the page also shows downtime during excluded maintenance.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from hashlib import sha256

from garant.client.status.targets import Condition
from services.sla.projections.measures.availability import (
    Availability,
    Span,
    SubscriptionView,
    availability_between,
)
from services.sla.projections.measures.credit_amounts import total_ms
from services.sla.projections.promises import outages
from services.status.history.target_history import (
    CorrectionIndex,
    TargetHistory,
    causes_between,
    index_staff_corrections,
    is_imported,
    shown_causes,
    state_index,
)
from services.status.site.model import SHORT_GAP_MS, ComponentOutage, ConditionChange, FailureCause

ConditionSpan = tuple[int, int, Condition]
"""The start and end (ms, half-open) of a component's condition. Adjacent spans have different conditions."""

_CONDITION = {
    Availability.UP: Condition.UP,
    Availability.UNMEASURED: Condition.UNMEASURED,
    Availability.NO_DATA: Condition.UNMEASURED,
    Availability.NO_DATA_SINCE_DOWN: Condition.UNMEASURED,
    Availability.DOWN: Condition.DOWN,
}


def public_id(*parts: object) -> str:
    """An id hashed from `parts`, so it is stable and does not reveal them."""
    return sha256("\0".join(map(str, parts)).encode()).hexdigest()[:20]


def conditions_between(view: SubscriptionView, start: int, end: int) -> list[ConditionSpan]:
    """A component's conditions from `start` to `end`. The condition is "silent" until the first data arrives.
    Remove maintenance from the timelines in `view` first, or else it would hide downtime from the page."""
    spans: list[ConditionSpan] = []
    for begins, ends, availability in availability_between(view, start, end):
        condition = _CONDITION[availability]
        if not spans and availability is Availability.NO_DATA:
            condition = Condition.SILENT
        if spans and spans[-1][2] is condition:
            begins = spans.pop()[0]
        spans.append((begins, ends, condition))
    return spans


def without_short_gaps(
    spans: Sequence[ConditionSpan], targets: Sequence[TargetHistory]
) -> list[ConditionSpan]:
    """Merges each short gap in monitoring into the preceding condition, for the page's list of changes. A gap
    that staff have corrected is kept. Figures still count the gap."""
    kept: list[ConditionSpan] = []
    corrections = index_staff_corrections(targets)
    for begins, ends, condition in spans:
        is_short_gap = (
            condition is Condition.UNMEASURED
            and ends - begins <= SHORT_GAP_MS
            and ends < spans[-1][1]
            and not any(corrections.between(begins, ends))
        )
        if kept and (is_short_gap or kept[-1][2] is condition):
            kept[-1] = kept[-1][0], ends, kept[-1][2]
        else:
            kept.append((begins, ends, condition))
    return kept


def condition_changes(
    component: str, spans: Sequence[ConditionSpan], since: int, targets: Sequence[TargetHistory]
) -> list[ConditionChange]:
    """Returns the component's changes of condition from `since` on, oldest first. Before the first of the
    `spans`, the condition is taken to be "silent"."""
    by_age = sorted(index_staff_corrections(targets).all, key=lambda one: one.at)
    corrected_at = {int(edge): int(one.at) for one in by_age for edge in (one.starts_at, one.ends_at)}
    imports = [(target, CorrectionIndex(target.imported)) for target in targets if target.imported]

    def make_change(at: int, condition: Condition, before: Condition) -> ConditionChange:
        confirmed_at, causes = corrected_at.get(at, 0), set[FailureCause]()
        for target in targets:
            if (index := state_index(target, at)) is not None:
                confirmed_at = max(confirmed_at, target.confirmed_at[index])
                causes.update(target.causes[index])
        return ConditionChange(
            public_id(component, at, condition),
            component,
            at,
            condition,
            before,
            confirmed_at or at,
            shown_causes(causes) if condition is Condition.DOWN else (),
            at in corrected_at,
            at not in corrected_at and any(is_imported(target, at, own) for target, own in imports),
        )

    return [
        make_change(at, condition, spans[index - 1][2] if index else Condition.SILENT)
        for index, (at, _, condition) in enumerate(spans)
        if at >= since and condition is not Condition.SILENT
    ]


def component_outages(
    component: str, spans: list[Span], targets: Sequence[TargetHistory], down_since: int | None
) -> list[ComponentOutage]:
    """The outages in `spans`, as credits count them, the oldest first.

    If the component is down now, `down_since` says since when. That outage has length zero until the next
    report shows how long it has lasted.
    """
    corrections = index_staff_corrections(targets)
    imports = CorrectionIndex(one for target in targets for one in target.imported)

    def make_outage(start: int, end: int, ended: bool, down_ms: int) -> ComponentOutage:
        causes = {cause for each in targets for cause in causes_between(each, start, max(end - 1, start))}
        return ComponentOutage(
            public_id(component, "outage", start),
            component,
            start,
            end if ended else None,
            down_ms,
            shown_causes(causes),
            any(corrections.between(start - 1, end + 1)),
            any(imports.between(start, end)),
        )

    found = [
        make_outage(outage.start, outage.down_spans[-1][1], outage.ended, total_ms(outage.down_spans))
        for outage in outages.find_outages(spans, False)
    ]
    lasting = bool(found) and found[-1].ends_at is None
    if down_since is not None and not lasting:
        index = bisect_right(spans, down_since, key=lambda span: span[0]) - 1
        if index >= 0 and spans[index][2] is Availability.NO_DATA_SINCE_DOWN:
            found.append(make_outage(down_since, down_since, False, 0))
    return found
