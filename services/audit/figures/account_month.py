"""One customer's month, closed or open: uptime, outages, first responses and what used the quota."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

from msgspec.structs import asdict, replace

from garant.client.status.account_month import (
    AccountMonth,
    CorrectedTime,
    ExcludedTime,
    FirstResponse,
    Outage,
    Quota,
    SubscriptionMonth,
    Work,
)
from garant.client.status.late_facts import for_customer
from garant.errors import NotFound
from garant.events import State
from services.audit.figures.consequences import awaits_usage, termination_right, zero_credits
from services.audit.figures.excluded_downtime import compute_cost, find_excluded, find_measured_outages
from services.audit.figures.measured_outages import MeasuredOutage, combine_outages, list_outages
from services.audit.figures.month_uptime import MonthUptimes, claim_deadline, measure_targets, month_uptimes
from services.audit.figures.present_timelines import PresentTimelines
from services.audit.figures.responses import (
    counted_severity,
    promised_due_at,
    resolution_of,
    response_outcome,
)
from services.audit.figures.target_states import present_states
from services.audit.figures.ticket_journal import TicketJournal
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import (
    Availability,
    Span,
    SubscriptionView,
    month_bounds,
    target_periods,
)
from services.sla.projections.measures.credit_amounts import DownSpan, clip, total_ms
from services.sla.projections.measures.periods import has_window, month_name, period_bounds
from services.sla.projections.measures.subscriptions import SubscriptionHistory
from services.sla.projections.measures.timeline import Timeline, TimelineState, spans_between
from services.sla.projections.promises.quota import count_work
from services.sla.projections.promises.uptime import closes_at
from shared import calendar

_STATED: dict[TimelineState, State] = {
    TimelineState.UP: "up",
    TimelineState.DOWN: "down",
    TimelineState.UNMEASURED: "unmeasured",
}


def read_account_month(replica: JournalReplica, account: str, month: date | None, now: int) -> AccountMonth:
    """Returns an account's figures as of `now` (ms) for `month` (its first day), or else the current month.
    Raises NotFound for an account without any subscription or ticket, and Unavailable."""
    with replica.reading() as histories:
        owned = [(histories[number], ids) for number, ids in replica.ids_of(account).items()]
        if not owned:
            raise NotFound(f"account {account} has no subscription and no ticket")
        zone = owned[0][0].terms.zone
        present = calendar.month_of(calendar.local_date(now, zone))
        month = month or present
        subscriptions = [
            (history, history.subscriptions[name])
            for history, ids in owned
            for name in sorted(ids.subscriptions)
        ]
        months = {each for _, subscription in subscriptions for each in _months(subscription, present)}
        journal = TicketJournal(replica)
        responses = [
            one for history, ids in owned for one in _responses(history, journal, ids.tickets, month)
        ]
        late = [
            one
            for one in replica.late_facts(account)
            if not one.ticket or not journal.has_moved(account, one.ticket)
        ]
        tickets = [history.tickets[name] for history, ids in owned for name in ids.tickets]
        times = [one.received_at for one in tickets] + [one.recorded_at for one in late]
        times += [entry.at for one in tickets for entry in one.work.values()]
        overdue = (one for _, its in subscriptions for one in (its.late_tickets or {}).values())
        times += [one.due_at for one in overdue if one.is_missed]  # its credit is on that month's statement
        eventful = {month_name(calendar.local_date(at, zone)) for at in times} | {one.month for one in late}
        measured = {each for its in subscriptions for each in _measured_months(*its, present)}
        return AccountMonth(
            account=account,
            month=month_name(month),
            zone=zone,
            as_of=now,
            months=sorted({*map(month_name, months), *(each.month for each in late)}),
            empty_months=sorted({*map(month_name, months - measured)} - eventful),
            subscriptions=[
                subscription_month(history, subscription, month, now)
                for history, subscription in subscriptions
                if month in _months(subscription, present)
            ],
            responses=sorted(responses, key=lambda each: (each.received_at, each.ticket)),
            late_facts=[
                for_customer(each)
                for each in late
                if month_name(month) in (each.month, month_name(calendar.local_date(each.recorded_at, zone)))
            ],
        )


def _months(subscription: SubscriptionHistory, present: date) -> Iterator[date]:
    month, ends_on = calendar.month_of(subscription.starts_on), subscription.ends_on or date.max
    while month <= present and max(month, subscription.starts_on) < ends_on:
        yield month
        month = calendar.next_month(month)


def _measured_months(history: History, subscription: SubscriptionHistory, present: date) -> Iterator[date]:
    """Yields each closed month that has an uptime figure, and each open month with a target in service."""
    view = SubscriptionView(subscription, history.targets, history.terms)
    for month in _months(subscription, present):
        closed = subscription.months.get(month)
        if (closed.figures.longer or closed.figures).uptime_percent if closed else has_window(view, month):
            yield month


def subscription_month(
    history: History, subscription: SubscriptionHistory, month: date, now: int
) -> SubscriptionMonth:
    """One subscription's figures in the month that begins on `month`, as of `now` (ms)."""
    closed = subscription.months.get(month)
    # A closed month shows what its figures and credits were computed from, and nothing that is assumed.
    timelines = history.targets if closed else PresentTimelines(history.targets, now)
    view = SubscriptionView(subscription, timelines, history.terms.as_promised())
    start, end = month_bounds(view, month)
    start, end = max(start, view.window_start), min(end, view.window_end)
    version = view.terms_of(month)
    promise = version.terms.uptime if has_window(view, month) else None
    judged = measure_targets(view, month, now, is_closed=closed is not None)
    uptimes = month_uptimes(view, judged, month, promise, now) if promise else MonthUptimes()
    measured, listed = [], []
    for own, spans, findings in judged.values():
        counted = {each[0][0]: total_ms(clip(each, start, end)) for each in findings.outages}
        measured += (outages := find_measured_outages(spans, now >= view.window_end))
        down = [span for each, _ in outages for span in each.down_spans]
        excused = {span[:2] for span in spans if span[2] is Availability.EXCUSED_DOWN}
        listed += [
            _outage(own, each, counted, excused)
            for each in combine_outages(_target_outages(own, spans, now), down)
            if clip(each.down_spans, start, end)
        ]
    listed.sort(key=lambda each: each.starts_at)
    # An outage that crosses the period's start or end earns its credit as a whole.
    bounds = period_bounds(view, month)
    touching = [span for each, _ in measured if clip(each.down_spans, *bounds) for span in each.down_spans]
    first, *_, last = sorted(at for span in (bounds, *touching) for at in span)
    until = min(max([end, *(each.ends_at for each in listed)]), now)
    exclusions = [
        ExcludedTime.model_validate(asdict(each) | {"down_ms": each.excluded_ms})
        for each in find_excluded(view, first, until, cut=True)
    ]
    has_cost = exclusions and (version.terms.uptime or version.terms.outage)
    corrections = _corrections(view, start, min(end, now))
    return SubscriptionMonth(
        subscription=subscription.subscription,
        plan=version.plan,
        terms=version.version,
        targets=list(dict.fromkeys(name for *_, names in target_periods(view, start, end) for name in names)),
        states=present_states(view, start, end, now),
        revision=closed.revision if closed else 0,
        closes_at=None if closed or promise is None else closes_at(view, month),
        **asdict(uptimes),
        claim=claim_deadline(history, view, month, now) if promise else None,
        awaits_usage=awaits_usage(subscription, view.period(month)),
        outages=listed,
        corrections=corrections,
        notable_corrections=list(_notable_corrections(view, corrections, listed, start, end)),
        is_imported=any(
            each.imported and each.starts_at < end and start < each.ends_at
            for name in {one.target for one in corrections}
            for each in view.timeline(name).corrections
        ),
        promises_support=version.terms.support is not None,
        quotas=list(_quotas(history, subscription, month)),
        termination=termination_right(view, month),
        zero_credits=zero_credits(SubscriptionView(subscription, history.targets, history.terms), month),
        exclusions=sorted(exclusions, key=lambda each: each.starts_at),
        exclusion_cost=compute_cost(view, month, first, last, now) if has_cost else None,
    )


def _target_outages(view: SubscriptionView, spans: list[Span], now: int) -> Iterator[MeasuredOutage]:
    """The outages of the subscription's targets in the time of `spans`, while it had those targets."""
    for since, until, names in target_periods(view, spans[0][0], spans[-1][1]) if spans else ():
        for name in names:
            yield from list_outages(view.timeline(name), since, until, view.bridge_ms, is_final=until < now)


def _outage(
    view: SubscriptionView, outage: MeasuredOutage, counted: dict[int, int], excused: set[DownSpan]
) -> Outage:
    down = outage.down_spans
    begins, ends = outage.starts_at, down[-1][1]
    targets = {
        name: None
        for since, until, names in target_periods(view, begins, ends)
        for name in names
        for *_, state in spans_between(view.timeline(name), since, until, view.bridge_ms)
        if state is TimelineState.DOWN
    }
    # A correction that says "up" and only touches the outage has moved its beginning or its end.
    touching = [each for each in _corrections(view, begins - 1, ends + 1) if each.target in targets]
    return Outage(
        starts_at=begins,
        ends_at=outage.ends_at or ends,
        is_ongoing=outage.ends_at is None,
        down_ms=outage.down_ms,
        gap_ms=outage.gap_ms,
        maintenance=outage.maintenance,
        counted_ms=sum(counted.get(start, 0) for start, _ in down),
        excluded_ms=total_ms(excused.intersection(down)),
        targets=list(targets),
        is_corrected=bool(touching),
        is_imported={each.is_imported for each in touching} == {True},
    )


def _corrections(view: SubscriptionView, start: int, end: int) -> list[CorrectedTime]:
    """Returns the corrected spans in [start, end) of the targets that the subscription had at the time. Where
    corrections overlap, the latest wins: an import first says "up" for its period, then adds its outages."""
    found = [
        _corrected_time(view, name, begins, ends, _STATED[state])
        for since, until, names in (target_periods(view, start, end) if start < end else ())
        for name in names
        for begins, ends, state in spans_between(
            Timeline(corrections=view.timeline(name).corrections), since, until, view.bridge_ms
        )
        if state in _STATED
    ]
    return sorted(found, key=lambda each: (each.starts_at, each.target))


def _corrected_time(view: SubscriptionView, target: str, start: int, end: int, state: State) -> CorrectedTime:
    by_people = (one for one in view.timeline(target).corrections if not one.imported)
    is_imported = not any(one.starts_at < end and start < one.ends_at for one in by_people)
    return CorrectedTime(target=target, starts_at=start, ends_at=end, state=state, is_imported=is_imported)


def _notable_corrections(
    view: SubscriptionView, corrections: list[CorrectedTime], outages: list[Outage], start: int, end: int
) -> Iterator[CorrectedTime]:
    """Yields the corrections that are worth showing. A "down" correction is left out if it only repeats one
    of the `outages`. An imported "up" correction is shown only where it overlaps measured downtime, imported
    downtime, or a correction by staff."""
    repeated = {("down", max(one.starts_at, start), min(one.ends_at, end)) for one in outages}
    disputed = {}  # by target, a timeline that is down wherever an "up" correction must be shown
    for name in {one.target for one in corrections}:
        stated = (one for one in view.timeline(name).corrections if not (one.imported and one.state == "up"))
        disputed[name] = replace(view.timeline(name), corrections=[replace(x, state="down") for x in stated])
    for one in corrections:
        if one.state == "up":
            spans = spans_between(disputed[one.target], one.starts_at, one.ends_at, view.bridge_ms)
            for begins, ends, state in spans:
                if state is TimelineState.DOWN:
                    yield _corrected_time(view, one.target, begins, ends, "up")
        elif (one.state, one.starts_at, one.ends_at) not in repeated:
            yield one


def _quotas(history: History, subscription: SubscriptionHistory, month: date) -> Iterator[Quota]:
    following = calendar.next_month(month)
    for starts_on, year in sorted(subscription.quota_years.items()):
        year_ends_on = calendar.term_of(starts_on, subscription.starts_on, 12)[1]
        ends_on = min(year_ends_on, subscription.ends_on or date.max)
        if ends_on <= month or starts_on >= following or not (year.quota_minutes or year.used_minutes):
            continue
        if not history.terms.is_promised_on(starts_on):
            continue
        work = []
        for ticket in (name for name, minutes in year.minutes_by_ticket.items() if minutes):
            state = history.tickets[ticket]
            for name, entry in state.work.items():
                counts_in, minutes = count_work(subscription, state.counts_under, entry, history.terms)
                done_on = calendar.local_date(entry.at, history.terms.zone)
                if counts_in == starts_on and minutes and done_on < following:
                    work.append(Work(ticket=ticket, entry=name, done_on=done_on, minutes=minutes))
        yield Quota(
            starts_on=starts_on,
            ends_on=ends_on,
            quota_minutes=year.quota_minutes,
            used_minutes=sum(each.minutes for each in work),
            work=sorted(work, key=lambda each: (each.done_on, each.ticket)),
        )


def _responses(
    history: History, journal: TicketJournal, tickets: list[str], month: date
) -> Iterator[FirstResponse]:
    for name in tickets:
        ticket = history.tickets[name]
        received_in = calendar.month_of(calendar.local_date(ticket.received_at, history.terms.zone))
        if received_in == month and journal.is_request(name, ticket):
            yield first_response(history, journal, name)


def first_response(history: History, journal: TicketJournal, name: str) -> FirstResponse:
    """The deadlines of the ticket `name`, and what became of them."""
    ticket = history.tickets[name]
    return FirstResponse(
        ticket=name,
        subscription=ticket.subscription or None,
        severity=counted_severity(ticket),
        received_at=ticket.received_at,
        due_at=promised_due_at(ticket, history.terms),
        responded_at=ticket.response_at,
        outcome=response_outcome(ticket, history.terms),
        resolution=resolution_of(ticket),
        changes=journal.read_changes(ticket.account, name),
    )
