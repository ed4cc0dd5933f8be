"""Finds a journal partition's late facts: mostly backdated events that changed a result. See `rule.py`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import date
from functools import cache
from heapq import merge
from operator import attrgetter
from typing import cast

from msgspec.structs import replace

from garant import events
from garant.client.status.late_facts import LateFact
from garant.money import Amount
from garant.time import DAY, Instant
from services.sla.late_facts.facts import Fact, Facts
from services.sla.late_facts.outcomes import Fields, Outcome, find_changes, month_outcomes, quota_fields
from services.sla.late_facts.rebuild import rebuild_subscription
from services.sla.late_facts.rule import Step, find_candidates, group_steps, note_merge, offsets_of
from services.sla.late_facts.service_times import (
    Times,
    counts_requests,
    cut_to_times,
    extend_times,
    hide_other_times,
    sift_exclusions,
)
from services.sla.late_facts.shared_facts import SharedFacts
from services.sla.late_facts.tickets import TicketFacts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.marker import without_new_fields
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import month_name
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets
from shared import calendar

_MOST_NAMED = 5
"""Limits the targets, authors or reasons shown per late fact, since an import gives a reason per outage."""


def find_late_facts(facts: Facts, history: History, account: str | None = None) -> list[LateFact]:
    """Returns the late facts (see `rule.py`) of `account` or of all accounts, oldest first. They are judged
    against the results in `history`, even if `facts` already has newer events."""
    accounts = [account or ""]
    if account is None:  # sort accounts with the same targets together, so that they share cached work
        in_order = sorted(history.subscriptions.values(), key=lambda one: sorted(all_targets(one)))
        accounts = list(dict.fromkeys(one.account for one in in_order))
    shared = SharedFacts(facts, history)
    latest: dict[object, int] = {}

    def place(one: LateFact) -> int:
        """Returns a sort key: the recording time, raised if needed to keep a month's facts in order. Each of
        those facts builds on the one before."""
        key = one.subscription, one.month, one.ticket
        latest[key] = max(latest.get(key, 0), one.recorded_at)
        return latest[key]

    return sorted((fact for one in accounts for fact in _of_account(shared, one)), key=place)


def _of_account(shared: SharedFacts, account: str) -> Iterator[LateFact]:
    subscriptions: dict[str, list[Fact]] = {}
    tickets: dict[str, list[Fact]] = {}
    tickets_of: dict[str | None, list[list[Fact]]] = {}
    moved: dict[int, list[list[Fact]]] = {}
    for fact in (_without_ignored_fields(one, shared.history) for one in shared.of_account(account)):
        match event := fact.event:  # what comes before a start or an opening was rejected
            case events.TicketOpened():
                if event.ticket not in tickets:
                    tickets[event.ticket] = [fact]
                    true = shared.history.tickets.get(event.ticket)
                    if true and true.late_cover:
                        tickets_of.setdefault(true.subscription, []).append(tickets[event.ticket])
                    elif event.subscription in subscriptions:
                        tickets_of.setdefault(event.subscription, []).append(tickets[event.ticket])
            case _ if isinstance(event, events.TicketEvent) and event.ticket in tickets:
                tickets[event.ticket].append(fact)
                opening = tickets[event.ticket][0]
                received_at = cast(events.TicketOpened, opening.event).received_at
                if isinstance(event, events.TicketWithdrawn) and event.at == received_at:
                    moved.setdefault(received_at, []).append(tickets[event.ticket])
                if isinstance(event, events.TicketWithdrawn) and event.merged_into in tickets:
                    note_merge(tickets[event.merged_into], fact)
            case events.SubscriptionStarted() if event.price >= 0:
                subscriptions.setdefault(event.subscription, [fact])
            case events.SubscriptionChanged() | events.SubscriptionCancelled() | events.UsageCharged():
                subscriptions.get(event.subscription, []).append(fact)
    for name, own in subscriptions.items():
        if (subscription := shared.history.subscriptions.get(name)) and subscription.account == account:
            inherited = [
                TicketFacts(shared, subscription, facts, subscriptions[predecessor], [], {})
                for predecessor in subscription.predecessors or ()
                for facts in tickets_of.get(predecessor, ())
            ]
            yield from _Finder(shared, subscription, own, tickets_of.get(name, []), moved).find(inherited)


def _without_ignored_fields(fact: Fact, history: History) -> Fact:
    """Before the marker, a withdrawal makes nothing void, so it must not be described as spam or a merge."""
    is_corrected = history.rules_corrected and fact.offset > history.marker_offset
    if is_corrected or not isinstance(fact.event, events.TicketWithdrawn):
        return fact
    return replace(fact, event=without_new_fields(fact.event))


class _Finder:
    """Finds the late facts of one subscription and its `tickets`. `own` has the subscription's events."""

    def __init__(
        self,
        shared: SharedFacts,
        subscription: SubscriptionHistory,
        own: list[Fact],
        tickets: list[list[Fact]],
        moved: dict[int, list[list[Fact]]],
    ) -> None:
        self._shared, self._subscription, self._own, self._zone = shared, subscription, own, shared.zone
        self._later_terms = [one for one in shared.terms if one.offset > own[0].offset]
        self._contract = find_candidates(self._later_terms, self._zone) + find_candidates(own, self._zone)
        self._tickets = [
            one
            for facts in tickets
            if (one := TicketFacts(shared, subscription, facts, own, self._contract, moved)).candidates
            if (true := shared.history.tickets.get(one.opened.ticket))
            and true.account == subscription.account
        ]

    def find(self, inherited: list[TicketFacts]) -> Iterator[LateFact]:
        """`inherited` are the tickets of predecessors. Only their work is judged here, for the quota."""
        yield from self._of_months({one.opened.ticket: one for one in inherited if one.candidates})
        for one in self._tickets:
            yield from self._of_ticket(one)

    def _of_ticket(self, one: TicketFacts) -> Iterator[LateFact]:
        month = calendar.month_of(calendar.local_date(one.opened.received_at, self._zone))
        return self._compare(
            one.opened.ticket, one.candidates, lambda withheld: {month: one.replay(withheld).outcome}
        )

    def _of_months(self, inherited: dict[str, TicketFacts]) -> Iterator[LateFact]:
        """Yields the late facts that changed a month's results or a year's support quota. Ticket credits
        count with their month, because caps and the rule for repeated misses tie them to other credits."""
        shared, true, own, times = self._shared, self._subscription, self._own, self._find_times()
        targets = frozenset(name for fact in own for name in getattr(fact.event, "targets", None) or ())
        cut = {name: [*cut_to_times(shared.candidates_of(name), times[name])] for name in sorted(times)}
        by_requests = counts_requests(true, shared.history.terms)
        of_targets = [
            one for name in cut for one in sift_exclusions(cut[name], times[name], true, by_requests)
        ]
        tickets = {one.opened.ticket: one for one in self._tickets if one.can_change_months()}
        of_tickets = [one for ticket in tickets.values() for one in ticket.candidates]
        of_tickets += [one for old in inherited.values() for one in old.candidates if one.detail == "work"]
        of_account = list({one.fact.offset: one for one in (*self._contract, *of_tickets)}.values())
        for_quota = offsets_of(one for one in of_account if one.kind != "start")
        for_view = offsets_of(of_targets) | {one.offset for one in self._later_terms}
        quotas = cache(lambda withheld: self._quotas(tickets | inherited, withheld) if for_quota else {})

        def outcomes(withheld: frozenset[int]) -> dict[date, Outcome]:
            rebuilt = rebuild_subscription(own, withheld, self._zone)
            late = (true.late_tickets or {}) | {
                name: one.replay(withheld).late for name, one in tickets.items()
            }
            rebuilt.late_tickets = {name: one for name, one in late.items() if one}
            hidden = hide_other_times(times, rebuilt, true, shared.history.terms)
            view = SubscriptionView(rebuilt, *shared.rebuild_view(targets, withheld & for_view, hidden))
            months = month_outcomes(view, shared.history.recorded_at)
            for month, fields in quotas(withheld & for_quota).items():
                outcome = months.get(month, Outcome())
                months[month] = outcome._replace(fields=outcome.fields | fields)
            return months

        return self._compare(None, [*of_targets, *of_account], outcomes)

    def _find_times(self) -> Times:
        times: Times = {}
        own = [one for one in self._own if not isinstance(one.event, events.UsageCharged)]
        # The first terms can bring another time zone.
        for fact in merge(own, self._later_terms, key=attrgetter("offset")):
            known = [one for one in own if one.offset <= fact.offset]
            then = rebuild_subscription(known, (), self._zone)
            times = extend_times(times, fact.recorded_at, [then], self._shared.terms_after(fact.offset))
        return times

    def _quotas(self, tickets: dict[str, TicketFacts], withheld: frozenset[int]) -> dict[date, Fields]:
        history, true = self._shared.history, self._subscription
        worked = {name: history.tickets[name] for names in true.worked_tickets.values() for name in names}
        worked |= {name: one.replay(withheld).ticket for name, one in tickets.items()}
        # Here a withheld change counts from the day on which it was recorded, not from the next. Otherwise
        # each new price that is entered on the day of a renewal would be marked for that year's quota.
        own = [replace(one, recorded_at=one.recorded_at - DAY) for one in self._own]
        rebuilt = rebuild_subscription(own, withheld, self._zone)
        return quota_fields(
            replace(rebuilt, predecessors=true.predecessors, decided_until=true.decided_until),
            true.quota_years,
            {name: one for name, one in worked.items() if one.covered},
            self._shared.terms_after(history.position, withheld),
            history.recorded_at,
        )

    def _compare(
        self,
        ticket: str | None,
        candidates: Step,
        outcomes: Callable[[frozenset[int]], Mapping[date, Outcome]],
    ) -> Iterator[LateFact]:
        """Yields a late fact for each month whose result the `candidates` changed. Results are first computed
        as if no candidate were backdated. The real dates are then restored, one group of events at a time."""
        withheld = offsets_of(candidates)
        after = outcomes(withheld) if candidates else {}
        for step in group_steps(candidates):
            withheld -= offsets_of(step)
            before, after = after, outcomes(withheld)
            for month in sorted({*before, *after}):
                if (old := before.get(month, Outcome())) != (new := after.get(month, Outcome())):
                    yield _late_fact(
                        self._part_about(step, month), self._subscription, ticket, month, old, new
                    )

    def _part_about(self, step: Step, month: date) -> Step:
        """Returns the events of `step` to show for `month`. A step is a group of events, and can span years.

        These are the events dated in the month. If there are none, they are the corrections that reach into
        the month, or else the last event before the month.
        """
        start, end = (calendar.day_start(day, self._zone) for day in (month, calendar.next_month(month)))
        earlier = [one for one in step if one.stated_at < end] or step[:1]
        within = [one for one in earlier if one.stated_at >= start] or [
            one
            for one in earlier
            if isinstance(one.fact.event, events.DowntimeCorrected) and one.fact.event.ends_at > start
        ]
        return [one for one in within if not one.is_outside] or within or earlier[-1:]


def _late_fact(
    step: Step, subscription: SubscriptionHistory, ticket: str | None, month: date, old: Outcome, new: Outcome
) -> LateFact:
    def named(field: str) -> tuple[str, ...]:
        values = (getattr(source, field, "") for one in step for source in (one.fact, one.fact.event))
        return tuple(dict.fromkeys(filter(None, values)))[:_MOST_NAMED]

    changes = find_changes(old, new)
    credits = {one[0] for one in old.credits ^ new.credits} | {one.credit for one in changes if one.credit}
    only_counting = old.down_ms == new.down_ms and old.counted_ms != new.counted_ms
    return LateFact(
        kind=step[0].kind,
        recorded_at=Instant(step[-1].fact.recorded_at),
        stated_at=Instant(min(one.stated_at for one in step)),
        subscription=subscription.subscription,
        month=month_name(month),
        missed_before=old.is_missed,
        missed_after=new.is_missed,
        down_before_ms=old.counted_ms if only_counting else old.down_ms,
        down_after_ms=new.counted_ms if only_counting else new.down_ms,
        credit_before=Amount(sum(total for _, total in old.credits)),
        credit_after=Amount(sum(total for _, total in new.credits)),
        currency=subscription.currency,
        credits=tuple(sorted(credits)),
        ticket=ticket,
        targets=named("target"),
        authors=named("author"),
        reasons=named("reason"),
        resolution_missed_before=old.is_resolution_missed,
        resolution_missed_after=new.is_resolution_missed,
        changes=changes,
        detail=step[0].detail,
        cause=step[0].cause,
    )
