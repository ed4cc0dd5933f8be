"""Explains why a credit was granted: the promise, what happened, the terms, the calculation and the proof.

States, outages, terms and the calculation come from the projection that `credit_revisions` has replayed. So
there is no second implementation of the rules here.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date

from msgspec.structs import astuple, replace

from garant import events
from garant.client.status.explanations import (
    OVER_LIMIT,
    Explanation,
    JournalledEvent,
    MaintenanceLine,
    PeriodFigures,
    StatedTime,
    TargetPeriod,
)
from garant.client.status.late_facts import LateFact
from garant.errors import OperatorError
from garant.events import Credit
from garant.events.codec import encode
from garant.terms import Terms
from garant.time import HOUR, Instant, parse_instant
from services.audit.explanations.fee_and_cap import derive_cap, derive_fee
from services.audit.explanations.late_ticket import find_lateness
from services.audit.explanations.promise import describe_promise, describe_terms
from services.audit.explanations.recalculation import judge_period, recalculate
from services.audit.explanations.request_sums import sum_requests
from services.audit.explanations.revision_causes import list_revisions
from services.audit.figures.excluded_downtime import find_excluded
from services.audit.figures.period_figures import period_figures
from services.sla.checkpoints.credit_revisions import CreditRevision, ReplayedCredit
from services.sla.late_facts.finder import find_late_facts
from services.sla.projections.measures.availability import (
    DOWN_STATES,
    EXCUSED_STATES,
    Span,
    SubscriptionView,
    availability_between,
    availability_without_limit,
    known_until,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import total_ms
from services.sla.projections.measures.maintenance import maintenance_rule
from services.sla.projections.measures.periods import idle_time, month_name
from services.sla.projections.measures.standing_windows import standing_time
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.sla.projections.promises.outages import Outage, find_outages, terms_of_outage
from services.sla.projections.promises.worst_target import target_views
from shared.calendar import day_start, local_date
from shared.figures.credit_calculation import calculation_steps
from shared.terms.credit_periods import period_dates
from shared.terms.rules import excluded_is_up, excludes_maintenance, measured_time
from shared.terms.versions import TermsVersion

CONTEXT = HOUR
"""How much time before and after an outage is shown (ms)."""


class CreditNotInJournal(OperatorError):
    """A credit was published on Kafka, but replaying the journal does not grant it."""


def explain_credit(revisions: Sequence[CreditRevision], replay: ReplayedCredit) -> Explanation:
    """Explains a credit from its revisions, in ascending order, and the journal up to the last of them.

    Raises CreditNotInJournal.
    """
    credit = revisions[-1].credit
    history = replay.history
    if replay.revisions == [] or credit.subscription not in history.subscriptions:
        raise CreditNotInJournal(
            f"Credit {credit.credit} does not follow from the journal: partition {credit.journal.partition}, "
            f"replayed up to offset {credit.journal.offset}, does not grant it. Do not pay it, and find out "
            "who published it."
        )
    view = SubscriptionView(history.subscriptions[credit.subscription], history.targets, history.terms)
    credit = replace(credit, calculation=(recalculate(view, credit.credit) or credit).calculation)
    measured_ms, forgiven_ms, idle_ms, ticket = 0, 0, 0, None
    of_all_targets, (target, claim_from) = view, judge_period(view, credit.period)
    if credit.cause == "response":
        ticket, version = find_lateness(history, credit)
        start = end = shown_from = shown_until = int(ticket.due_at)  # an empty span, so no target is shown
        down_ms, is_ongoing, figures = 0, False, None
    elif (dates := period_dates(credit.period)) is None:
        start, end, down_ms, outage = _find_outage(view, credit, revisions)
        is_ongoing = outage is not None and not outage.ended
        if outage is not None and outage.ended and "down_ms" in credit.calculation:
            end, forgiven_ms = outage.down_spans[-1][1], total_ms(outage.down_spans) - down_ms
        version, figures = terms_of_outage(view, start), None
        shown_from, shown_until = start - CONTEXT, max(end, min(end + CONTEXT, known_until(view)))
    else:
        view = target_views(view, dates[0])[target] if target else view
        start = max(day_start(dates[0], view.zone), view.window_start)
        end = min(day_start(dates[1], view.zone), view.window_end)
        is_ongoing, version = False, view.terms_of(dates[0])
        figures = PeriodFigures(*astuple(period_figures(view, credit.period)))
        down_ms, shown_from, shown_until = figures.down_ms, start, end
        if (uptime := version.terms.uptime) is not None:
            measured_ms = measured_time(figures, excluded_is_up(uptime))
            idle_ms = idle_time(view, dates[0], uptime)[1] if figures.window_ms else 0
        if figures.met is not None:
            forgiven_ms = _downtime(availability_between(view, start, end)) - down_ms
    terms = replace(version.terms, plans={})  # hide the plans promised to other customers
    # A correction that has shortened an outage is adjacent to it, so a margin of 1 ms is needed to find it.
    corrections = tuple(_corrections(view, replay, start, end, margin=1 if figures is None else 0))
    exclusions = tuple(find_excluded(view, start, end))
    whole = [start, end]
    if figures is None:  # an exclusion may have cut off the beginning or the end of the outage
        whole += [at for one in exclusions for at in (one.down_from, one.down_until)]
        shown_from, shown_until = min(shown_from, *whole), max(shown_until, *whole)
    stated = tuple(_stated_times(view, replay, shown_from, shown_until))
    periods = list(_target_periods(view, replay, shown_from, shown_until, stated))
    if figures is None:
        periods = [one for one in periods if one.ends_at >= min(whole) and one.starts_at <= max(whole)]
    else:
        periods = [period for period in periods if period.state != "up"]
    return Explanation(
        credit=credit,
        zone=view.zone,
        promise=describe_promise(credit.cause, terms),
        starts_at=Instant(start),
        ends_at=Instant(end),
        down_ms=down_ms,
        is_ongoing=is_ongoing,
        counted_ms=credit.calculation.get("counted_ms", credit.calculation.get("down_ms", 0)),
        figures=figures,
        target_periods=tuple(periods),
        corrections=corrections,
        maintenance=tuple(_maintenance(view, start, end)),
        terms=terms,
        terms_used=describe_terms(credit.cause, version, view.bridge_ms(start) // HOUR),
        steps=calculation_steps(credit),
        revisions=tuple(list_revisions(of_all_targets, revisions, replay, (start, end))),
        replay_agrees=None
        if replay.revisions is None
        else replay.revisions == [revision.data for revision in revisions],
        replayed_entries=replay.entries,
        changes=tuple(_changes(view, replay, min(whole), max(whole), periods)),
        checkpoints=replay.checkpoints,
        measured_ms=measured_ms,
        forgiven_ms=forgiven_ms,
        stated_times=stated,
        late_facts=tuple(_late_facts(replay, credit, min(whole), max(whole))),
        fee=derive_fee(view, credit),
        cap=derive_cap(of_all_targets, credit),
        ticket=ticket,
        requests=tuple(sum_requests(view, start, end)),
        idle_ms=idle_ms,
        standing_ms=total_ms(standing_time(start, end, view.zone, view.terms_of)),
        over_limit_ms=_downtime(availability_between(view, start, end))
        - _downtime(availability_without_limit(view, start, end)),
        as_granted={
            name: value
            for name, value in revisions[-1].credit.calculation.items()
            if encode(credit.calculation.get(name)) != encode(value)
        },
        exclusions=exclusions,
        exclusion_ms=_downtime(availability_between(view, start, end), EXCUSED_STATES),
        target=target,
        claim_from=claim_from if _gives_deadline(claim_from, terms, credit) else None,
    )


def _gives_deadline(day: date | None, terms: Terms, credit: Credit) -> bool:
    """Whether the claim deadline counts from `day`. False if a previous, later deadline still applies."""
    claim, stated = terms.credits.claim, credit.calculation.get("claim", {})
    return bool(day and claim and credit.total and str(claim.deadline(day)) == stated.get("until"))


def _late_facts(replay: ReplayedCredit, credit: Credit, start: int, end: int) -> Iterator[LateFact]:
    first, last = (month_name(local_date(at, replay.history.terms.zone)) for at in (start, end - 1))
    for one in find_late_facts(replay.facts, replay.history, credit.account) if replay.facts else ():
        is_within = first <= one.month <= last and (credit.cause == "uptime" or start <= one.stated_at <= end)
        uptime = {(one.down_before_ms, one.missed_before), (one.down_after_ms, one.missed_after)}
        is_about_uptime = not one.ticket and (len(uptime) > 1 or one.credits or not one.changes)
        if credit.credit in one.credits or (
            is_within and one.subscription == credit.subscription and is_about_uptime
        ):
            yield one


def _downtime(spans: list[Span], states: Sequence[int] = DOWN_STATES) -> int:
    return total_ms((start, end) for start, end, state in spans if state in states)


def _find_outage(
    view: SubscriptionView, credit: Credit, revisions: Sequence[CreditRevision]
) -> tuple[int, int, int, Outage | None]:
    """Returns the outage's start, end and downtime (ms), and the `Outage` if the history still has it.

    The first three are taken from the last calculation that granted something, because an outage that was
    removed by a correction is no longer in the history.
    """
    start = parse_instant(credit.period)
    calculations = [credit.calculation, *(revision.credit.calculation for revision in reversed(revisions))]
    granted = next((calculation for calculation in calculations if "ends_at" in calculation), None)
    end = parse_instant(granted["ends_at"]) if granted else start
    down_ms = int(granted["down_ms"]) if granted else 0
    evaluated_at = view.subscription.evaluated_at
    spans = availability_between(view, start, max(known_until(view), evaluated_at) + 1)
    outages = find_outages(spans, window_is_over=view.window_end <= evaluated_at)
    return start, end, down_ms, next((outage for outage in outages if outage.start == start), None)


_STATE = {
    TimelineState.UP: "up",
    TimelineState.DOWN: "down",
    TimelineState.UNMEASURED: "unmeasured",
    TimelineState.NO_DATA: "unmeasured",
    TimelineState.NO_DATA_SINCE_DOWN: "unmeasured",
}


def _target_periods(
    view: SubscriptionView, replay: ReplayedCredit, start: int, end: int, stated: Sequence[StatedTime]
) -> Iterator[TargetPeriod]:
    for target in _targets(view, start, end):
        timeline = view.targets.get(target) or Timeline()
        for begins, ends, state in spans_between(timeline, start, end, view.bridge_ms):
            is_stated = any(one.target == target and one.starts_at <= begins < one.ends_at for one in stated)
            evidence = (
                () if is_stated else _last_evidence(replay.target_events.get(target, []), begins, state)
            )
            yield TargetPeriod(target, Instant(begins), Instant(ends), _STATE[state], evidence)


def _last_evidence(
    target_events: Sequence[JournalledEvent], at: int, state: TimelineState
) -> tuple[events.Evidence, ...]:
    """Returns the probe results behind the last change to `state` at or before `at`. Empty for "up"."""
    if state not in (TimelineState.DOWN, TimelineState.UNMEASURED):
        return ()
    changes = {
        journalled.event.at: journalled.event
        for journalled in target_events
        if isinstance(journalled.event, events.TargetStateChanged) and journalled.event.at <= at
    }
    votes, before = tuple[events.Evidence, ...](), None
    for _, change in sorted(changes.items()):
        # A change that withdraws the end of a state repeats that state without its votes.
        if change.state == _STATE[state] and (change.because or change.state != before):
            votes = change.because
        before = change.state
    return votes


def _targets(view: SubscriptionView, start: int, end: int) -> list[str]:
    """Returns the targets that the subscription depends on at any time from `start` to `end`."""
    start, end = max(start, view.window_start), min(end, view.window_end)
    names = [name for _, _, targets in target_periods(view, start, end) for name in targets]
    return list(dict.fromkeys(names))


def _changes(
    view: SubscriptionView, replay: ReplayedCredit, start: int, end: int, periods: Sequence[TargetPeriod]
) -> Iterator[JournalledEvent]:
    """Yields the changes of state at which downtime began or ended, in chronological order. If there are
    several for the same instant, the last one counts."""
    edges = {
        (period.target, at)
        for period in periods
        if period.state == "down"
        for at in (period.starts_at, period.ends_at)
        if start <= at <= end
    }
    changes = {
        (target, journalled.event.at): journalled
        for target in _targets(view, start, end)
        for journalled in replay.target_events.get(target, ())
        if isinstance(journalled.event, events.TargetStateChanged)
    }
    yield from (changes[edge] for edge in sorted(edges & changes.keys(), key=lambda edge: (edge[1], edge[0])))


def _corrections(
    view: SubscriptionView, replay: ReplayedCredit, start: int, end: int, margin: int
) -> Iterator[events.DowntimeCorrected]:
    for target in _targets(view, start, end):
        for journalled in replay.target_events.get(target, ()):
            event = journalled.event
            if not isinstance(event, events.DowntimeCorrected) or replay.history.is_held(journalled.offset):
                continue
            if max(event.starts_at, start - margin) < min(event.ends_at, end + margin):
                yield event


def _stated_times(
    view: SubscriptionView, replay: ReplayedCredit, start: int, end: int
) -> Iterator[StatedTime]:
    """Yields the intervals in which a correction or an import decides a target's state.

    The corrections are taken from the timeline, which may have newer ones than `replay.target_events`.
    Overlaps are resolved on a scratch timeline, in which "up" stands for imported and "down" for corrected.
    """
    for target in _targets(view, start, end):
        imported = {
            (one.event.at, one.event.starts_at, one.event.ends_at)
            for one in replay.target_events.get(target, ())
            if isinstance(one.event, events.DowntimeCorrected) and one.event.imported
        }
        sources = [
            replace(one, state="up" if (one.at, one.starts_at, one.ends_at) in imported else "down")
            for one in view.timeline(target).corrections
        ]
        for begins, ends, state in spans_between(Timeline(corrections=sources), start, end, view.bridge_ms):
            if state is TimelineState.UP:
                yield StatedTime(target, Instant(begins), Instant(ends), "imported")
            elif state is TimelineState.DOWN:
                yield StatedTime(target, Instant(begins), Instant(ends), "corrected")


def _maintenance(view: SubscriptionView, start: int, end: int) -> Iterator[MaintenanceLine]:
    for target in _targets(view, start, end):
        timeline = view.targets.get(target) or Timeline()
        for name, planned in timeline.maintenance.items():
            if planned.first_start >= end or planned.ends_at <= start:
                continue
            lines: list[MaintenanceLine] = []
            for begins, ends, notice_ms in planned.notices or [(planned.starts_at, planned.starts_at, 0)]:
                terms = view.terms_of(local_date(max(begins, start), view.zone).replace(day=1))
                excluded, span = _explain_exclusion(terms, notice_ms, ends > begins), (view, begins, ends)
                if excluded == "yes" and availability_between(*span) != availability_without_limit(*span):
                    excluded = OVER_LIMIT
                if lines and (lines[-1].ends_at, lines[-1].excluded) == (begins, excluded):
                    begins = lines.pop().starts_at
                lines.append(MaintenanceLine(target, name, Instant(begins), Instant(ends), excluded))
            yield from (
                one for one in lines if len(lines) == 1 or (one.starts_at < end and one.ends_at > start)
            )


def _explain_exclusion(version: TermsVersion, notice_ms: int, took_place: bool) -> str:
    rule = maintenance_rule(version)
    if not rule.excluded:
        return f"no: terms {version.version} count maintenance like any other time"
    if not took_place:
        return "no: cancelled before it began"
    if not excludes_maintenance(rule, notice_ms):
        return f"no: announced less than {rule.notice_hours} h before"
    return "yes"
