"""Ticket events: each one changes a ticket's first-response deadline, or the quota that its work uses.

A ticket gets its instants as plain integers, which are stored faster than an `Instant`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, cast

from services.sla.projections import deadlines, quota
from services.sla.projections.deadlines import ResponseTerms, TicketHistory, WorkEntry
from services.sla.projections.history import History, InvalidEvent
from services.sla.projections.subscriptions import SubscriptionHistory, is_active
from services.sla.projections.support_hours import SupportHours
from shared import calendar, events
from shared.events import POSITION_PENDING, EmittedEvent
from shared.terms.model import SupportTerms


class Tickets:
    """Applies ticket events to the tickets of one journal partition.

    `schedule` is called with a ticket's id and history whenever its `timer_at` may have changed.
    """

    def __init__(
        self, history: History, schedule: Callable[[str, TicketHistory], None] = lambda *_: None
    ) -> None:
        self._history = history
        self._schedule = schedule
        self._hours: dict[tuple[str, SupportTerms], SupportHours] = {}
        """By their zone and the terms that they are from."""
        self._response_terms: dict[tuple[int, str | None, str, events.Deployment], ResponseTerms | None] = {}
        """By the number of the terms, the plan, the zone and the deployment."""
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
        """What `apply` does for each type of event."""

    def apply(self, event: events.TicketEvent) -> Sequence[EmittedEvent]:
        """Applies `event` and returns the events that it causes. Raises InvalidEvent."""
        return self.handlers[type(event)](event)

    def on_due(self, name: str) -> EmittedEvent:
        """Returns what happens when the ticket's timer is due."""
        ticket = self._history.tickets[name]
        terms = cast(ResponseTerms, self.terms_of(ticket))  # only a deadline has a timer
        emitted = deadlines.on_due(name, ticket, terms)
        self._save_deadline(name, ticket)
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
        terms = self.terms_of(ticket)
        emitted = [] if terms is None else [deadlines.set_first_deadline(event.ticket, ticket, terms)]
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _change_severity(self, event: events.SeverityChanged) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        emitted = deadlines.change_severity(
            event.ticket, ticket, self.terms_of(ticket), event.severity, event.at
        )
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _record_response(self, event: events.FirstResponseSent) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        emitted = deadlines.record_response(event.ticket, ticket, self.terms_of(ticket), int(event.at))
        self._save_deadline(event.ticket, ticket)
        return emitted

    def _withdraw(self, event: events.TicketWithdrawn) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        deadlines.withdraw(ticket)
        self._save_deadline(event.ticket, ticket)
        return ()

    def _close_or_reopen(self, event: events.TicketClosed | events.TicketReopened) -> Sequence[EmittedEvent]:
        """Closing a ticket is no response, and reopening it starts no new wait."""
        self._ticket(event)
        return ()

    def _classify(self, event: events.TicketClassified) -> Sequence[EmittedEvent]:
        ticket = self._ticket(event)
        ticket.kind = event.kind
        self._history.tickets[event.ticket] = ticket
        if not ticket.covered or not ticket.work:
            return ()
        return quota.reclassify_ticket(self._subscription(ticket), event.ticket, ticket, self._history.terms)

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
        subscription = self._subscription(ticket)
        return quota.record_work(subscription, event.ticket, ticket, before, after, self._history.terms)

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
        """What applies to the ticket: the terms under which it was recorded, for ever. None: no support."""
        key = ticket.terms, ticket.plan, ticket.zone, ticket.deployment
        if key not in self._response_terms:
            self._response_terms[key] = self._find_terms(ticket)
        return self._response_terms[key]

    def _find_terms(self, ticket: TicketHistory) -> ResponseTerms | None:
        version = self._history.terms.numbered(ticket.terms)
        support = version.terms.for_plan(ticket.plan).support
        if support is None:
            return None
        key = support.zone or ticket.zone, support
        if key not in self._hours:
            self._hours[key] = SupportHours(*key)
        return ResponseTerms(version.version, support, self._hours[key], ticket.deployment)
