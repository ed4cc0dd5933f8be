"""Finds the uncovered tickets that a subscription turns out to cover, such as after a late renewal."""

from __future__ import annotations

from collections import defaultdict
from datetime import date

from services.sla.projections.engine.history import History
from services.sla.projections.measures.subscriptions import SubscriptionHistory, is_active
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.deadlines import TicketHistory
from shared import calendar


class UncoveredTickets:
    """An index of one journal partition's tickets that are neither covered nor withdrawn."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._received_at: dict[str, dict[str, int]] = defaultdict(dict)
        """By account and id, when each ticket was received (ms)."""

    def note(self, name: str, ticket: TicketHistory) -> None:
        """Adds the ticket to the index, or takes it out. Call this whenever it may have changed."""
        if not ticket.covered and not ticket.withdrawn:
            self._received_at[ticket.account][name] = ticket.received_at
        elif ticket.account in self._received_at:
            self._received_at[ticket.account].pop(name, None)

    def list_all(self) -> list[str]:
        return [name for _, names in sorted(self._received_at.items()) for name in sorted(names)]

    def offer(self, subscription: SubscriptionHistory, since: date) -> list[str]:
        """Offers a subscription whose service has changed from the date `since` on to the tickets that it now
        serves, and returns their sorted ids. A ticket keeps the first subscription that serves it."""
        tickets, served = self._history.tickets, []
        for name, received_at in sorted(self._received_at.get(subscription.account, {}).items()):
            day = calendar.local_date(received_at, self._history.terms.zone)
            if since <= day and is_active(subscription, day):
                served.append(name)
                if not self._is_served(ticket := tickets[name]):
                    ticket.served_by = subscription.subscription
                    tickets[name] = ticket
        return served

    def can_be_covered(self, ticket: TicketHistory) -> bool:
        """Whether the corrected rules cover the ticket now: it is open, and was received in service."""
        is_open = ticket.ending is not None and ticket.ending.closed_at == NEVER and not ticket.withdrawn
        return self._history.rules_corrected and is_open and not ticket.covered and self._is_served(ticket)

    def _is_served(self, ticket: TicketHistory) -> bool:
        subscription = self._history.subscriptions.get(ticket.served_by or "")
        day = calendar.local_date(ticket.received_at, self._history.terms.zone)
        return subscription is not None and is_active(subscription, day)
