"""Replays a ticket as if some events had not been backdated. `rebuild.py` calls those events withheld."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from typing import Any, NamedTuple, cast

from msgspec.structs import replace

from garant import events
from garant.money import Amount
from garant.time import DAY
from services.sla.late_facts.facts import Fact
from services.sla.late_facts.outcomes import Outcome, ticket_outcome
from services.sla.late_facts.rebuild import Withheld, rebuild_subscription
from services.sla.late_facts.rule import (
    GRACE_MS,
    SLIP,
    Candidate,
    Step,
    find_candidates,
    find_details,
    offsets_of,
)
from services.sla.late_facts.shared_facts import SharedFacts
from services.sla.projections.engine.history import History, InvalidEvent
from services.sla.projections.engine.marker import effective_event
from services.sla.projections.engine.tickets import Tickets
from services.sla.projections.measures.subscriptions import (
    LateTicket,
    SubscriptionHistory,
    start_subscription,
)
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import (
    OutsideChange,
    Resolution,
    ResponseTerms,
    TicketHistory,
    WorkEntry,
    is_higher,
)
from services.sla.projections.promises.quota import count_work


class ReplayedTicket(NamedTuple):
    """A replayed ticket, its outcome, and its entry in the subscription's `late_tickets`, if any."""

    ticket: TicketHistory
    outcome: Outcome
    late: LateTicket | None


class TicketFacts:
    """A ticket's events (`facts`, the opening first), for replays that show what backdating has changed.

    `own` are the events of the ticket's subscription, and `true` is the actual state of that subscription or
    of a successor. `contract` has the possible late facts among the events of the subscription and the terms.

    Moving a ticket withdraws it and opens a new ticket with the same time of receipt. `moved` has the
    events of such withdrawn tickets, by that time. A new ticket counts as a lowering if it opens with a
    lower severity, or restores a ticket that was lowered. If it repeats a timely response, it has not
    backdated that.
    """

    def __init__(
        self,
        shared: SharedFacts,
        true: SubscriptionHistory,
        facts: list[Fact],
        own: list[Fact],
        contract: Step,
        moved: Mapping[int, list[list[Fact]]],
    ) -> None:
        self._shared, self._true, self._facts, self._own = shared, true, facts, own
        self._replayed: dict[frozenset[int], ReplayedTicket] = {}
        self.opened = opened = cast(events.TicketOpened, facts[0].event)
        earlier = [one for one in moved.get(opened.received_at, ()) if one[0].offset < facts[0].offset]
        timely = {
            (type(fact.event), at)
            for its in earlier
            for fact in its
            if fact.recorded_at - (at := getattr(fact.event, "at", -NEVER)) <= GRACE_MS
        }
        # Work is often logged a day later, which matters only across the end of a year or of the service.
        self.candidates = [
            one
            for one in find_candidates(facts, shared.zone)
            if one.detail or one.kind == "withdrawal" or (type(one.fact.event), one.stated_at) not in timely
            if one.detail != "work"
            or self._count_work(one.stated_at) != self._count_work(one.fact.recorded_at)
        ]
        self._first_severity = opened.severity
        self._home: TicketFacts | None = None
        known = shared.history.tickets
        for its in earlier:
            first = cast(events.TicketOpened, its[0].event)
            if first.ticket == opened.restores and _have_one_subscription(known, first.ticket, opened.ticket):
                self._home = TicketFacts(shared, true, its, own, [], moved)
            if is_higher(first.severity, self._first_severity):
                self._first_severity = first.severity
        if self._home.lowerings if self._home else self._first_severity != opened.severity:
            self.candidates.append(Candidate("severity", facts[0].recorded_at, facts[0], "lowering"))
        self.lowerings: frozenset[int] = offsets_of(
            one for one in self.candidates if one.detail == "lowering"
        )
        # A withheld change applies from the next midnight, so it cannot reach a ticket two days later.
        self.candidates += [
            one
            for one in contract
            if one.kind != "start" and one.fact.offset < facts[0].offset
            if opened.received_at < one.fact.recorded_at + 2 * DAY
        ]
        self._offsets = offsets_of(self.candidates)

    def replay(self, withheld: frozenset[int]) -> ReplayedTicket:
        """Replays the ticket up to now, as if the events at the offsets `withheld` were not backdated."""
        withheld &= self._offsets
        if withheld not in self._replayed:
            shared, name, offset = self._shared, self.opened.ticket, self._facts[0].offset
            history = History(recorded_at=shared.history.recorded_at)

            def learn(until: int) -> None:
                history.terms = shared.terms_after(until, withheld)
                if known := [one for one in self._own if one.offset <= until]:
                    subscription = rebuild_subscription(known, withheld, shared.zone)
                    history.subscriptions[subscription.subscription] = subscription

            severity = self._first_severity if offset in withheld else None
            if self._home and severity:
                home = self._home.replay(self._home.lowerings).ticket
                history.tickets[self._home.opened.ticket], severity = home, home.severity
            emitted = replay_ticket(Tickets(history), learn, self._facts, withheld, shared.history, severity)
            ticket = history.tickets[name]
            late = (
                (history.subscriptions[ticket.subscription].late_tickets or {}).get(name)
                if ticket.covered
                else None
            )
            self._replayed[withheld] = ReplayedTicket(ticket, ticket_outcome(ticket, emitted), late)
        return self._replayed[withheld]

    def can_change_months(self) -> bool:
        """Whether any of the ticket's possible late facts (`candidates`) can change a credit or a quota."""
        offsets = sorted(self._offsets)
        replays = (self.replay(frozenset(offsets[index:])) for index in range(len(offsets) + 1))
        has_work = any(one.detail == "work" for one in self.candidates)
        return has_work or len({(one.late, one.ticket.covered) for one in replays}) > 1

    def _count_work(self, at: int) -> object:
        opened_under = cast(events.SubscriptionStarted, self._own[0].event).subscription
        return count_work(self._true, opened_under, WorkEntry(1, at), self._shared.history.terms)


def replay_ticket(
    tickets: Tickets,
    learn: Callable[[int], None],
    facts: Sequence[Fact],
    withheld: Withheld,
    true: History,
    severity: events.Severity | None = None,
) -> list[events.EmittedEvent]:
    """Replays a ticket into the history of `tickets` up to that history's time, and returns the events
    caused, except credits. `facts` begin with the opening. `learn(offset)` must put the subscription and the
    terms that were known at that offset into the history. `true` is the history of the whole journal.
    `severity` overrides the opening's severity.

    Events at the `withheld` offsets lose their backdating: they count no earlier than they were recorded. A
    withheld lowering of the severity is skipped, and a withheld withdrawal makes nothing void. A withheld
    closing of an unanswered ticket waits for the first response.
    """
    history, opened = tickets.history, cast(events.TicketOpened, facts[0].event)
    learn(facts[0].offset)
    name, closing, has_risen, now = opened.ticket, None, False, history.recorded_at
    history.recorded_at = facts[0].recorded_at
    history.rules_corrected = true.rules_corrected and facts[0].offset >= true.marker_offset
    opened = cast(events.TicketOpened, effective_event(history, opened, None))
    if severity is None and opened.restores and opened.restores != name and opened.restores in true.tickets:
        # The replay has only the ticket's own subscription, so it cannot count work for a predecessor.
        history.tickets[opened.restores] = replace(true.tickets[opened.restores], predecessor=None)
    emitted = [*tickets.apply(replace(opened, severity=severity or opened.severity))]
    history.recorded_at = now
    outside = [
        (one, "") for one in true.tickets[name].outside_changes if one.recorded_at <= history.recorded_at
    ]
    steps: list[tuple[Fact | OutsideChange, str]] = [*list(find_details(facts))[1:], *outside]

    def advance_clock(now: int) -> None:
        while _is_due(history.tickets[name], now):
            emitted.append(tickets.on_due(name))
            tickets.credit_lateness(name, history.tickets[name], now)
        while _is_due(history.tickets[name].resolution, now):
            emitted.extend(tickets.on_resolution_due(name))

    for fact, detail in sorted(steps, key=lambda step: step[0].offset):
        advance_clock(fact.recorded_at)
        history.rules_corrected = true.rules_corrected and fact.offset >= true.marker_offset
        if isinstance(fact, OutsideChange):
            if fact.covered_by and not history.tickets[name].covered:
                learn(fact.offset)
            emitted += tickets.apply_outside(name, fact)
            continue
        event: Any = effective_event(history, fact.event, None)
        if is_withheld := fact.offset in withheld:
            event = replace(event, at=max(event.at, fact.recorded_at))
            if isinstance(event, events.TicketWithdrawn):
                event = replace(event, void=False)
        if isinstance(event, events.SeverityChanged):
            # If an earlier lowering is withheld, a later "rise" may be a lowering, and a slip undoes nothing.
            may_fall = (detail == "lowering" and not is_withheld) or (detail == SLIP and has_risen)
            has_risen = is_higher(event.severity, history.tickets[name].severity)
            if not (has_risen or may_fall):
                continue
        elif is_withheld and detail == "unanswered":
            closing = event
            continue
        with suppress(InvalidEvent):
            emitted += tickets.apply(event)
        if closing and isinstance(event, events.FirstResponseSent):
            emitted += tickets.apply(replace(closing, at=max(closing.at, event.at)))
        if isinstance(event, events.FirstResponseSent | events.TicketReopened):
            closing = None
    advance_clock(history.recorded_at)
    return emitted


def rebuild_ticket(facts: Sequence[Fact], true: History, terms: ResponseTerms, now: int) -> TicketHistory:
    """Replays a ticket of the history `true` up to `now` (ms) under the given `terms`. `facts` begin with its
    opening."""

    class UnderTerms(Tickets):
        def terms_of(self, *_: object, **__: object) -> ResponseTerms:
            return terms

    history, name = History(recorded_at=now), cast(events.TicketOpened, facts[0].event).ticket
    ticket, always = true.tickets[name], date(1970, 1, 1)
    start = events.SubscriptionStarted(
        ticket.account, ticket.subscription, terms.deployment, (), Amount(0), "", "year", always, ""
    )

    def learn(until: int) -> None:
        if ticket.late_cover is None or until >= ticket.late_cover.offset:
            history.subscriptions[ticket.subscription] = start_subscription(start)

    replay_ticket(UnderTerms(history), learn, facts, (), true)
    return history.tickets[name]


def _have_one_subscription(known: Mapping[str, TicketHistory], *names: str) -> bool:
    return all(name in known for name in names) and len({known[name].subscription for name in names}) == 1


def _is_due(deadline: TicketHistory | Resolution | None, now: int) -> bool:
    return deadline is not None and deadline.timer_at is not None and deadline.timer_at <= now
