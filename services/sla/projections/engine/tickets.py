"""Applies ticket events, which change a ticket's deadlines, its late credit, or the quota that it uses.

Instants are stored in a ticket as plain integers, because these are encoded faster than an `Instant`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import date
from typing import Any, cast

from garant import events
from garant.events import POSITION_PENDING, EmittedEvent
from garant.time import MINUTE
from services.sla.projections.engine.history import History, InvalidEvent
from services.sla.projections.engine.uncovered_tickets import UncoveredTickets
from services.sla.projections.measures.subscriptions import SubscriptionHistory, is_active
from services.sla.projections.measures.support_hours import support_hours
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises import deadlines, quota
from services.sla.projections.promises.deadlines import (
    OutsideChange,
    Resolution,
    ResponseTerms,
    TicketEnding,
    TicketHistory,
    WorkEntry,
)
from services.sla.projections.promises.late_credits import note_lateness
from services.sla.projections.promises.resolution import ResolutionClock
from shared import calendar


class Tickets:
    """Applies ticket events to the tickets of one journal partition. It has three callbacks:

    - `schedule(ticket_id, ticket)` is called whenever a `timer_at` of the ticket may have changed.
    - `update_credits(subscription, due_at, now)` is called whenever the credit for the response deadline
      `due_at` may have changed. Both times are in ms.
    - `link(subscription, times)` is called with the time (ms) of new work, and may set the subscription's
      `successors`.
    """

    def __init__(
        self,
        history: History,
        schedule: Callable[[str, TicketHistory], None] = lambda *_: None,
        update_credits: Callable[[SubscriptionHistory, int, int], Sequence[EmittedEvent]] = lambda *_: (),
        link: Callable[[SubscriptionHistory, Sequence[int]], object] = lambda *_: None,
    ) -> None:
        self.history = history
        self._schedule = schedule
        self._update_credits = update_credits
        self._link = link
        self._uncovered = UncoveredTickets(history)
        self._response_terms: dict[tuple[int, str | None, str, events.Deployment], ResponseTerms | None] = {}
        """The cache of `terms_of`, by the number of the terms' version, the plan, the zone and the
        deployment."""
        self.handlers: dict[type[Any], Callable[[Any], Sequence[EmittedEvent]]] = {
            events.TicketOpened: self._open,
            events.SeverityChanged: self._change_severity,
            events.FirstResponseSent: self._record_response,
            events.TicketWithdrawn: self._withdraw,
            events.TicketClassified: self._classify,
            events.WorkLogged: self._record_work,
            events.WorkCorrected: self._record_work,
            events.TicketClosed: self._close_or_reopen,
            events.TicketReopened: self._close_or_reopen,
        }

    def apply(self, event: events.TicketEvent) -> Sequence[EmittedEvent]:
        """Applies `event` and returns the events that it causes. Raises InvalidEvent."""
        return self.handlers[type(event)](event)

    def watch(self, name: str, ticket: TicketHistory) -> None:
        """Sets the ticket's timers, and notes whether a subscription may still cover it. Call this for each
        ticket of a restored history."""
        self._schedule(name, ticket)
        self._uncovered.note(name, ticket)

    def service_changed(self, subscription: SubscriptionHistory, since: date) -> list[EmittedEvent]:
        """Covers the open tickets that a subscription serves, after it started or its end moved, with effect
        from the date `since`."""
        return [
            event for name in self._uncovered.offer(subscription, since) for event in self._try_cover(name)
        ]

    def correct_rules(self, running: Iterable[str]) -> list[EmittedEvent]:
        """At the marker, corrects the deadlines of the `running` tickets, and covers what is in service."""
        change = OutsideChange(self.history.position, self.history.recorded_at)
        corrected = [event for name in running for event in self.apply_outside(name, change)]
        return corrected + [event for name in self._uncovered.list_all() for event in self._try_cover(name)]

    def apply_outside(self, name: str, change: OutsideChange) -> list[EmittedEvent]:
        """Applies what an entry that is not about the ticket does to it, and returns the events caused."""
        ticket = self.history.tickets[name]
        if change.covered_by is not None:
            emitted = (
                []
                if ticket.covered
                else self._cover_late(name, ticket, change.covered_by, change.recorded_at)
            )
        elif (merged := change.merged) is not None:
            emitted = self._resolve(name, ticket, lambda clock: clock.take_over(merged))
        else:
            emitted = deadlines.correct_deadline(name, ticket, cast(ResponseTerms, self.terms_of(ticket)))
            emitted += self._resolve(name, ticket, ResolutionClock.correct)
        if emitted:
            ticket.outside_changes += (change,)
            self._save_deadline(name, ticket)
        return emitted

    def on_due(self, name: str) -> EmittedEvent:
        """Handles the timer of the ticket's first response. Returns `ResponseAtRisk` or `ResponseMissed`."""
        ticket = self.history.tickets[name]
        terms = cast(ResponseTerms, self.terms_of(ticket))  # only a deadline has a timer
        emitted = deadlines.on_due(name, ticket, terms)
        self._save_deadline(name, ticket)
        return emitted

    def on_resolution_due(self, name: str) -> Sequence[EmittedEvent]:
        """Handles the timer of the ticket's resolution. Returns `ResolutionAtRisk` or `ResolutionMissed`."""
        ticket = self.history.tickets[name]
        emitted = self._resolve(name, ticket, ResolutionClock.on_due)
        self._save_deadline(name, ticket)
        return emitted

    def credit_lateness(self, name: str, ticket: TicketHistory, now: int) -> Sequence[EmittedEvent]:
        """Updates the credit for the ticket's late first response at `now` (ms). Returns the credit
        events."""
        if ticket.ending is None or not ticket.covered:
            return ()
        if cast(ResponseTerms, self.terms_of(ticket)).terms.late_credit is None:
            return ()
        subscription = self.history.subscriptions[ticket.subscription]
        is_news = note_lateness(subscription, name, ticket, ticket.ending)
        return self._update_credits(subscription, ticket.due_at, now) if is_news else ()

    def _resolve(
        self, name: str, ticket: TicketHistory, step: Callable[[ResolutionClock], list[EmittedEvent]]
    ) -> list[EmittedEvent]:
        """Calls `step` on the ticket's `ResolutionClock`, updates the timer, and returns the events of
        `step`.

        Does nothing if the ticket's terms have no resolution times.
        """
        if ticket.resolution is None:
            return []
        terms = cast(ResponseTerms, self.terms_of(ticket))
        clock = ResolutionClock(name, ticket, ticket.resolution, terms, self.history.rules_corrected)
        emitted = step(clock)
        clock.set_timer()
        return emitted

    def _open(self, event: events.TicketOpened) -> Sequence[EmittedEvent]:
        history = self.history
        if event.ticket in history.tickets:
            raise InvalidEvent(f"ticket {event.ticket} was opened before")
        ticket = TicketHistory(event.account, "", False, event.kind, event.severity, int(event.received_at))
        ticket.timers_from = history.recorded_at + MINUTE if event.moved else 0
        day = calendar.local_date(event.received_at, history.terms.zone)
        subscription = history.subscriptions.get(event.subscription or "")
        if subscription is not None and (
            subscription.account != event.account or not is_active(subscription, day)
        ):
            subscription = None
        emitted: list[EmittedEvent] = [events.TicketUncovered(event.account, event.ticket, POSITION_PENDING)]
        if home := self._find_home(event):
            ticket = deadlines.restore_ticket(home, ticket)
            if home.covered:
                emitted = self._announce_restored(event.ticket, ticket, home)
            elif subscription is not None:  # it may have been renewed while the ticket was away
                ticket.offers += (subscription.subscription,)
        elif subscription is not None:
            emitted = self._cover(event.ticket, ticket, subscription, ticket.received_at)
        else:
            ticket.ending = TicketEnding()
        self._save_deadline(event.ticket, ticket)
        return emitted + self._try_cover(event.ticket) if ticket.offers else emitted

    def _find_home(self, event: events.TicketOpened) -> TicketHistory | None:
        """The ticket that `event` restores, if that was the same request and has been withdrawn."""
        if event.restores is None or (home := self.history.tickets.get(event.restores)) is None:
            return None
        is_same = (home.account, home.received_at) == (event.account, event.received_at)
        is_same &= not home.covered or home.subscription == event.subscription
        return home if is_same and home.withdrawn and not home.void else None

    def _announce_restored(self, name: str, ticket: TicketHistory, home: TicketHistory) -> list[EmittedEvent]:
        emitted: list[EmittedEvent] = []
        if home.has_deadline:
            emitted.append(
                deadlines.revise_deadline(name, ticket, cast(ResponseTerms, self.terms_of(ticket)))
            )
        return emitted + self._resolve(name, ticket, ResolutionClock.announce)

    def _cover(
        self, name: str, ticket: TicketHistory, subscription: SubscriptionHistory, since: int
    ) -> list[EmittedEvent]:
        """Gives the ticket the terms of its day under `subscription`, with deadlines from `since` (ms)."""
        ticket.covered, ticket.subscription = True, subscription.subscription
        ticket.zone = self.history.terms.zone
        day = calendar.local_date(ticket.received_at, ticket.zone)
        ticket.deployment, ticket.plan = subscription.deployments.on(day), subscription.plan_on(day)
        ticket.terms, ending, ticket.ending = self.history.terms.on(day).number, ticket.ending, None
        if (terms := self.terms_of(ticket)) is None:
            return []
        due = deadlines.set_first_deadline(name, ticket, terms, since)
        emitted: list[EmittedEvent] = [due] if ticket.revision else []
        if terms.terms.late_credit or terms.terms.resolution:
            ticket.ending = ending or TicketEnding()
            ticket.resolution = Resolution() if terms.terms.resolution else None
        return emitted + self._resolve(name, ticket, ResolutionClock.start)

    def _try_cover(self, name: str) -> list[EmittedEvent]:
        history = self.history
        if (covered_by := self._uncovered.find_cover(history.tickets[name])) is None:
            return []
        return self.apply_outside(name, OutsideChange(history.position, history.recorded_at, covered_by))

    def _cover_late(self, name: str, ticket: TicketHistory, covered_by: str, now: int) -> list[EmittedEvent]:
        """Covers an uncovered ticket from `now` (ms). An earlier response is in time, and all work counts."""
        answered_at, ticket.covered_at = cast(TicketEnding, ticket.ending).answered_at, now
        emitted = self._cover(name, ticket, self.history.subscriptions[covered_by], now)
        if not ticket.has_deadline:  # otherwise nothing would say that the ticket is covered
            emitted.insert(0, deadlines.response_lifted(name, ticket))
        if answered_at < NEVER:
            emitted += deadlines.record_response(name, ticket, self.terms_of(ticket), answered_at)
        return emitted + self._count_work(name, ticket)

    def _change_severity(self, event: events.SeverityChanged) -> Sequence[EmittedEvent]:
        ticket, at, corrected = self._ticket(event), int(event.at), self.history.rules_corrected
        before, ticket.severity = ticket.severity, event.severity
        emitted: list[EmittedEvent] = [
            *deadlines.change_severity(event.ticket, ticket, self.terms_of(ticket), before, at, corrected),
            *self._resolve(event.ticket, ticket, lambda clock: clock.change_severity(before, at)),
        ]
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _record_response(self, event: events.FirstResponseSent) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        emitted: Sequence[EmittedEvent]
        emitted = deadlines.record_response(event.ticket, ticket, self.terms_of(ticket), int(event.at))
        if (ending := ticket.ending) is not None:
            ending.answered_at = min(ending.answered_at, int(event.at))
            emitted = [*emitted, *self.credit_lateness(event.ticket, ticket, self.history.recorded_at)]
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _withdraw(self, event: events.TicketWithdrawn) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        emitted = self._merge(ticket, event) if event.merged_into else []
        deadlines.withdraw(ticket)
        if event.void:
            emitted += deadlines.make_void(event.ticket, ticket)
            emitted += self._resolve(event.ticket, ticket, ResolutionClock.make_void)
        if (ending := ticket.ending) is not None:
            ending.withdrawn_at = min(ending.withdrawn_at, int(event.at))
        if ticket.resolution is not None:
            ticket.resolution.timer_at = None
        self._save_deadline(event.ticket, ticket)
        return [*emitted, *self.credit_lateness(event.ticket, ticket, self.history.recorded_at)]

    def _merge(self, merged: TicketHistory, event: events.TicketWithdrawn) -> list[EmittedEvent]:
        """Passes on to the ticket that stays what its own events cannot state: an earlier resolution
        deadline, and that work from before a change of subscription counts."""
        history, name = self.history, cast(str, event.merged_into)
        stays = history.tickets.get(name)
        if stays is None or stays.account != merged.account or name == event.ticket or merged.withdrawn:
            return []
        emitted: list[EmittedEvent] = []
        if merged.covered and merged.work and merged.counts_under != stays.counts_under:
            self._link(earlier := history.subscriptions[merged.counts_under], (history.recorded_at,))
            if stays.counts_under in (earlier.successors or ()):
                stays.predecessor = earlier.subscription
                emitted += self._count_work(name, stays)
        # A miss that stays on record must not count a second time.
        if (state := merged.resolution) and state.resolved_at == NEVER and (event.void or not state.missed):
            change = OutsideChange(history.position, history.recorded_at, merged=state)
            emitted += self.apply_outside(name, change)
        return emitted

    def _close_or_reopen(self, event: events.TicketClosed | events.TicketReopened) -> Sequence[EmittedEvent]:
        """Applies the closing or reopening of a ticket.

        Closing does not count as a first response, and reopening does not start a new response deadline.
        """
        ticket = self._ticket(event)
        # The support service keeps these events in the order of their times only if the terms depend on them.
        if (ending := ticket.ending) is None or (ticket.covered and event.at < ending.status_at):
            return ()
        at = ending.status_at = int(event.at)
        is_closed = isinstance(event, events.TicketClosed)
        ending.closed_at = at if is_closed else NEVER
        emitted = self._resolve(
            event.ticket, ticket, lambda one: one.close(at) if is_closed else one.reopen(at)
        )
        self._save_deadline(event.ticket, ticket)
        if not ticket.covered:
            return self._try_cover(event.ticket)
        return [*emitted, *self.credit_lateness(event.ticket, ticket, self.history.recorded_at)]

    def _classify(self, event: events.TicketClassified) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        ticket.kind = event.kind
        return self._count_work(event.ticket, ticket)

    def _count_work(self, name: str, ticket: TicketHistory) -> list[EmittedEvent]:
        """Stores the ticket, and counts all its work anew."""
        history = self.history
        history.tickets[name] = ticket
        if not ticket.covered or not ticket.work:
            return []
        self._link(history.subscriptions[ticket.counts_under], [entry.at for entry in ticket.work.values()])
        return [
            emitted
            for one in self._with_successors(ticket)
            for emitted in quota.recount_ticket(one, name, ticket, history.terms)
        ]

    def _record_work(self, event: events.WorkLogged | events.WorkCorrected) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        before = ticket.work.get(event.entry)
        if before is None and isinstance(event, events.WorkCorrected):
            raise InvalidEvent(f"ticket {event.ticket} has no entry {event.entry}")
        if before is not None and isinstance(event, events.WorkLogged):
            raise InvalidEvent(
                f"ticket {event.ticket} already has an entry {event.entry}; correct it instead"
            )
        if event.minutes < 0:
            raise InvalidEvent("minutes cannot be negative")
        ticket.work[event.entry] = after = WorkEntry(event.minutes, int(event.at))
        self.history.tickets[event.ticket] = ticket
        if not ticket.covered:
            return ()
        self._link(self.history.subscriptions[ticket.counts_under], (after.at,))
        return [
            emitted
            for one in self._with_successors(ticket)
            for emitted in quota.record_work(one, event.ticket, ticket, before, after, self.history.terms)
        ]

    def _with_successors(self, ticket: TicketHistory) -> list[SubscriptionHistory]:
        """The subscriptions for which the work on a covered ticket can count, sorted by id."""
        known = self.history.subscriptions
        names = ticket.counts_under, *(known[ticket.counts_under].successors or ())
        return [known[name] for name in sorted(names)]

    def _ticket(self, event: events.TicketEvent) -> TicketHistory:
        """Returns a copy of the event's ticket. Raises InvalidEvent."""
        try:
            ticket = self.history.tickets[event.ticket]
        except KeyError:
            raise InvalidEvent(f"ticket {event.ticket} was never opened") from None
        if ticket.account != event.account:
            raise InvalidEvent(f"ticket {event.ticket} does not belong to account {event.account}")
        return ticket

    def _save_deadline(self, name: str, ticket: TicketHistory) -> None:
        self.history.tickets[name] = ticket
        self.watch(name, ticket)

    def terms_of(self, ticket: TicketHistory) -> ResponseTerms | None:
        """Returns the support terms that the ticket got when it was covered; None if they promise no
        support."""
        key = ticket.terms, ticket.plan, ticket.zone, ticket.deployment
        if key not in self._response_terms:
            self._response_terms[key] = self._find_terms(ticket)
        return self._response_terms[key]

    def _find_terms(self, ticket: TicketHistory) -> ResponseTerms | None:
        version = self.history.terms.numbered(ticket.terms)
        support = version.terms.for_plan(ticket.plan).support
        if support is None:
            return None
        hours = support_hours(support.zone or ticket.zone, support)
        return ResponseTerms(version.version, support, hours, ticket.deployment)
