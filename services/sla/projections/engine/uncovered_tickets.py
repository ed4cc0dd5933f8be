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
        """Adds the subscription to the `offers` of each ticket that was received in its service, on or after
        the date `since`. Returns the sorted ids of these tickets."""
        tickets, served = self._history.tickets, []
        for name, received_at in sorted(self._received_at.get(subscription.account, {}).items()):
            day = calendar.local_date(received_at, self._history.terms.zone)
            if since <= day and is_active(subscription, day):
                served.append(name)
                if subscription.subscription not in (ticket := tickets[name]).offers:
                    ticket.offers += (subscription.subscription,)
                    tickets[name] = ticket
        return served

    def find_cover(self, ticket: TicketHistory) -> str | None:
        """Returns the subscription that now covers an open, uncovered ticket by the corrected rules, or None.
        It is the first of those offered that is still in service on the ticket's day."""
        history, ending = self._history, ticket.ending
        is_open = ending is not None and ending.closed_at == NEVER and not ticket.withdrawn
        if not history.rules_corrected or not is_open or ticket.covered:
            return None
        day = calendar.local_date(ticket.received_at, history.terms.zone)
        offered = (history.subscriptions[name] for name in ticket.offers if name in history.subscriptions)
        return next((one.subscription for one in offered if is_active(one, day)), None)
