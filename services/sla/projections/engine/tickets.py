"""Applies ticket events, which change a ticket's deadlines, its late credit, or the quota that it uses.

Instants are stored in a ticket as plain integers, because these are encoded faster than an `Instant`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, cast

from garant import events
from garant.events import POSITION_PENDING, EmittedEvent
from services.sla.projections.engine.history import History, InvalidEvent
from services.sla.projections.measures.subscriptions import SubscriptionHistory, is_active
from services.sla.projections.measures.support_hours import support_hours
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises import deadlines, quota
from services.sla.projections.promises.deadlines import (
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
        self._history = history
        self._schedule = schedule
        self._update_credits = update_credits
        self._link = link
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

    def on_due(self, name: str) -> EmittedEvent:
        """Handles the timer of the ticket's first response. Returns `ResponseAtRisk` or `ResponseMissed`."""
        ticket = self._history.tickets[name]
        terms = cast(ResponseTerms, self.terms_of(ticket))  # only a deadline has a timer
        emitted = deadlines.on_due(name, ticket, terms)
        self._save_deadline(name, ticket)
        return emitted

    def on_resolution_due(self, name: str) -> Sequence[EmittedEvent]:
        """Handles the timer of the ticket's resolution. Returns `ResolutionAtRisk` or `ResolutionMissed`."""
        ticket = self._history.tickets[name]
        emitted = self._resolve(name, ticket, ResolutionClock.on_due)
        self._save_deadline(name, ticket)
        return emitted

    def credit_lateness(self, name: str, ticket: TicketHistory, now: int) -> Sequence[EmittedEvent]:
        """Updates the credit for the ticket's late first response at `now` (ms). Returns the credit
        events."""
        if ticket.ending is None or cast(ResponseTerms, self.terms_of(ticket)).terms.late_credit is None:
            return ()
        subscription = self._subscription(ticket)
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
        clock = ResolutionClock(name, ticket, ticket.resolution, cast(ResponseTerms, self.terms_of(ticket)))
        emitted = step(clock)
        clock.set_timer()
        return emitted

    def _open(self, event: events.TicketOpened) -> Sequence[EmittedEvent]:
        history = self._history
        if event.ticket in history.tickets:
            raise InvalidEvent(f"ticket {event.ticket} was opened before")
        zone = history.terms.zone
        day = calendar.local_date(event.received_at, zone)
        subscription = history.subscriptions.get(event.subscription or "")
        if subscription is None or subscription.account != event.account or not is_active(subscription, day):
            history.tickets[event.ticket] = TicketHistory(
                event.account, "", False, event.kind, event.severity, event.received_at
            )
            return [events.TicketUncovered(event.account, event.ticket, POSITION_PENDING)]
        ticket = TicketHistory(
            event.account,
            subscription.subscription,
            True,
            event.kind,
            event.severity,
            int(event.received_at),
            subscription.deployments.on(day),
            history.terms.on(day).number,
            plan=subscription.plan_on(day),
            zone=zone,
        )
        emitted: list[EmittedEvent] = []
        if (terms := self.terms_of(ticket)) is not None:
            due = deadlines.set_first_deadline(event.ticket, ticket, terms)
            emitted = [due] if ticket.revision else []
            if terms.terms.late_credit or terms.terms.resolution:
                ticket.ending = TicketEnding()
                ticket.resolution = Resolution() if terms.terms.resolution else None
                emitted += self._resolve(event.ticket, ticket, ResolutionClock.start)
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _change_severity(self, event: events.SeverityChanged) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        before, terms = ticket.severity, self.terms_of(ticket)
        emitted: list[EmittedEvent] = [
            *deadlines.change_severity(event.ticket, ticket, terms, event.severity, event.at),
            *self._resolve(event.ticket, ticket, lambda clock: clock.change_severity(before, event.at)),
        ]
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _record_response(self, event: events.FirstResponseSent) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        emitted: Sequence[EmittedEvent]
        emitted = deadlines.record_response(event.ticket, ticket, self.terms_of(ticket), int(event.at))
        if (ending := ticket.ending) is not None:
            ending.answered_at = min(ending.answered_at, int(event.at))
            emitted = [*emitted, *self.credit_lateness(event.ticket, ticket, self._history.recorded_at)]
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _withdraw(self, event: events.TicketWithdrawn) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        deadlines.withdraw(ticket)
        if (ending := ticket.ending) is not None:
            ending.withdrawn_at = min(ending.withdrawn_at, int(event.at))
        if ticket.resolution is not None:
            ticket.resolution.timer_at = None
        self._save_deadline(event.ticket, ticket)
        return self.credit_lateness(event.ticket, ticket, self._history.recorded_at)

    def _close_or_reopen(self, event: events.TicketClosed | events.TicketReopened) -> Sequence[EmittedEvent]:
        """Applies the closing or reopening of a ticket.

        Closing does not count as a first response, and reopening does not start a new response deadline.
        """
        ticket = self._ticket(event)
        if (ending := ticket.ending) is None or event.at < ending.status_at:
            return ()
        ending.status_at = int(event.at)
        ending.closed_at = ending.status_at if isinstance(event, events.TicketClosed) else NEVER
        emitted = self._resolve(event.ticket, ticket, lambda clock: clock.close(ending.closed_at))
        self._save_deadline(event.ticket, ticket)
        return [*emitted, *self.credit_lateness(event.ticket, ticket, self._history.recorded_at)]

    def _classify(self, event: events.TicketClassified) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        ticket.kind = event.kind
        self._history.tickets[event.ticket] = ticket
        if not ticket.covered or not ticket.work:
            return ()
        return [
            emitted
            for one in self._with_successors(ticket)
            for emitted in quota.reclassify_ticket(one, event.ticket, ticket, self._history.terms)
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
        self._history.tickets[event.ticket] = ticket
        if not ticket.covered:
            return ()
        self._link(self._subscription(ticket), (after.at,))
        return [
            emitted
            for one in self._with_successors(ticket)
            for emitted in quota.record_work(one, event.ticket, ticket, before, after, self._history.terms)
        ]

    def _with_successors(self, ticket: TicketHistory) -> list[SubscriptionHistory]:
        """The subscriptions for which the work on a covered ticket can count, sorted by id."""
        names = ticket.subscription, *(self._subscription(ticket).successors or ())
        return [self._history.subscriptions[name] for name in sorted(names)]

    def _ticket(self, event: events.TicketEvent) -> TicketHistory:
        """Returns a copy of the event's ticket. Raises InvalidEvent."""
        try:
            ticket = self._history.tickets[event.ticket]
        except KeyError:
            raise InvalidEvent(f"ticket {event.ticket} was never opened") from None
        if ticket.account != event.account:
            raise InvalidEvent(f"ticket {event.ticket} does not belong to account {event.account}")
        return ticket

    def _save_deadline(self, name: str, ticket: TicketHistory) -> None:
        self._history.tickets[name] = ticket
        self._schedule(name, ticket)

    def _subscription(self, ticket: TicketHistory) -> SubscriptionHistory:
        return self._history.subscriptions[ticket.subscription]

    def terms_of(self, ticket: TicketHistory) -> ResponseTerms | None:
        """Returns the support terms that the ticket got when it was recorded; None if they promise no
        support."""
        key = ticket.terms, ticket.plan, ticket.zone, ticket.deployment
        if key not in self._response_terms:
            self._response_terms[key] = self._find_terms(ticket)
        return self._response_terms[key]

    def _find_terms(self, ticket: TicketHistory) -> ResponseTerms | None:
        version = self._history.terms.numbered(ticket.terms)
        support = version.terms.for_plan(ticket.plan).support
        if support is None:
            return None
        hours = support_hours(support.zone or ticket.zone, support)
        return ResponseTerms(version.version, support, hours, ticket.deployment)
