"""Decide what to do with an email that may have been handled before the database was lost and restored.

After a restore, the mailbox is read again from the position in the backup. The effects of those emails on
tickets have been restored from Kafka, so the emails are only attached to their tickets again. If an email
would now cause something that Kafka has no trace of, it goes into quarantine for staff to decide.
"""

from __future__ import annotations

from msgspec.structs import replace
from sqlalchemy import Connection

from garant.events import SeverityChanged, TicketReopened
from services.support.tables import REREAD_SINCE, REREAD_UNTIL, counters
from services.support.tickets.inbox.classify_email import Decision
from services.support.tickets.inbox.email_context import EmailContext
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.requester import choose_account
from services.support.tickets.restored_tickets import LAST_RESTORED_AT, find_restored_ticket
from services.support.tickets.ticket_events import get_ticket
from shared.database.outbox_restore import read_counter

_IN_DOUBT = Decision("quarantined", "it was read again after a restore, and may have been handled before")


def revise_decision(
    connection: Connection, email: ReceivedEmail, context: EmailContext, decision: Decision
) -> Decision:
    """Returns `decision` without the effects that the email already had before a restore."""
    at, opens = email.received_at, decision.state == "opened"
    if decision.state in ("opened", "joined", "quarantined", "automatic"):  # staff can split and release
        account = choose_account(context.contact, context.domain_accounts)
        # If the email had reopened a ticket that was already closed, Kafka would have that event.
        is_in_doubt = not (opens or (isinstance(decision.event, TicketReopened) and decision.event.at == at))
        if ticket := find_restored_ticket(connection, account, at, is_in_doubt=is_in_doubt):
            why = "it returned to its ticket after a restore"
            return Decision("opened", why, ticket, is_repeated=True, urgent=decision.urgent)
    if (
        not read_counter(connection, counters, REREAD_SINCE)
        <= at
        < read_counter(connection, counters, REREAD_UNTIL)
    ):
        return decision
    if at > read_counter(connection, counters, LAST_RESTORED_AT):
        # Follow-ups and second answers leave no event in Kafka. And a follow-up's ticket may since have been
        # merged, or its sender added.
        is_follow_up = (
            opens and not decision.urgent and any(one.status != "closed" for one in context.tickets)
        )
        is_second_answer = decision.forward and get_ticket(connection, decision.ticket or "").responded_at
        return _IN_DOUBT if is_follow_up or is_second_answer else decision
    if (urgent := decision.urgent) and (get_ticket(connection, urgent.answered).responded_at or 0) > at:
        return Decision("joined", "it came before the first response", urgent.answered, is_repeated=True)
    if opens:
        return _IN_DOUBT
    if decision.ticket is not None and decision.event is not None:
        row = get_ticket(connection, decision.ticket)
        was_closed_later = isinstance(decision.event, TicketReopened) and row.closed_at >= at
        if was_closed_later or isinstance(decision.event, SeverityChanged) or row.status == "withdrawn":
            decision = replace(decision, event=None)
        elif decision.forward and (row.responded_at is None or row.responded_at > at):
            return _IN_DOUBT
    return replace(decision, forward=False, is_repeated=True)
