"""Give a customer's reply a deadline of its own if it is more urgent than the ticket that it answers.

People report a problem by answering any old email, but an answered ticket gets no new deadline. A reply is
urgent if it names a higher severity, or if it names none and comes during an outage that has no ticket yet.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Row, select

from garant.client.support.contacts import NO_CUSTOMER
from garant.events import Severity, SeverityChanged
from garant.events.codec import decode_event
from garant.time import HOUR, Instant
from services.support.mail.reading.reactions import REACTION
from services.support.mail.reading.severity import SEVERITIES, parse_new_severity
from services.support.settings import SupportSettings
from services.support.tables import messages, ticket_events, tickets
from services.support.tickets.inbox.classify_email import Decision, UrgentReply
from services.support.tickets.inbox.continued_tickets import list_continuations
from services.support.tickets.inbox.email_context import EmailContext
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.participants.thread_emails import read_thread_emails
from services.support.tickets.requester import find_requester
from services.support.tickets.restored_tickets import find_restored_ticket
from services.support.tickets.subscriptions.accepted_terms import read_severity_words
from services.support.tickets.subscriptions.outages import KnownOutages
from services.support.tickets.ticket_events import follow_move, get_ticket, lock_current_ticket


def route_urgent_reply(
    connection: Connection,
    settings: SupportSettings,
    email: ReceivedEmail,
    number: int,
    context: EmailContext,
    decision: Decision,
) -> Decision:
    """Return `decision`, unless it adds email `number` to a ticket as a customer's urgent reply. Such a reply
    joins the open ticket of an earlier urgent reply, raises a ticket that still waits for its first response,
    or else opens a ticket."""
    if decision.state != "joined" or decision.reason == REACTION:
        return decision
    ticket, at, contact = get_ticket(connection, decision.ticket or ""), email.received_at, context.contact
    if ticket.account == NO_CUSTOMER or not _is_of_customer(email, context, ticket):
        return decision
    named, known = read_new_severity(connection, settings, email, number, ticket), KnownOutages(connection)
    who = find_requester(connection, settings, ticket.account, contact, at)
    of_thread = find_requester(
        connection, settings, ticket.account, None, at, ticket.subscription
    ).subscription
    is_assumed = not named and email.parsed.automatic is None and known.raises_tickets
    is_down = is_assumed or named == "down"
    affected = [one for one in (of_thread, who.subscription) if is_down and known.find_outage(one, at)]
    who = replace(who, subscription=next(iter(affected), of_thread))
    outage = known.find_outage(who.subscription, at) if affected else None
    opened = Decision("opened", "an urgent reply", urgent=UrgentReply(ticket.ticket, who, named))
    # After a restore, the tickets already show what the email has caused.
    restored = find_restored_ticket(connection, ticket.account, at)
    if restored and (named or outage or get_ticket(connection, restored).severity == "down"):
        return opened
    is_higher = SEVERITIES.index(named or ticket.severity) < SEVERITIES.index(ticket.severity)
    is_new_report = is_higher or (named, ticket.status) == ("down", "closed")
    if not outage and not is_new_report:
        return decision
    down = _list_down_tickets(connection, ticket.account, outage.starts_at) if outage else []
    reported = {one.ticket for one in down if known.find_outage(one.subscription, at)}
    for one in list_continuations(connection, ticket):
        later = lock_current_ticket(connection, one)
        fits = (later.account, later.status) == (ticket.account, "open") and (named or one in reported)
        if fits and (contact or email.sender in read_participants(connection, settings, later).members):
            joined = Decision("joined", "follows an urgent reply", later.ticket)
            return route_urgent_reply(connection, settings, email, number, context, joined)
    if reported and not is_new_report:
        return decision
    if ticket.status == "open" and ticket.responded_at is None:
        since = Instant(max(at, ticket.received_at))
        return replace(decision, event=SeverityChanged(ticket.account, ticket.ticket, named or "down", since))
    return opened if context.opened_lately < settings.tickets_per_hour else decision


def _is_of_customer(email: ReceivedEmail, context: EmailContext, ticket: Row[Any]) -> bool:
    """Whether the sender may ask for the ticket's customer. An outsider who is only in copy may not."""
    if context.contact is not None:
        return bool(context.contact.account == ticket.account)
    asked = {(one.requester or "").lower() for one in context.tickets if one.account == ticket.account}
    return ticket.account in context.domain_accounts or email.sender in asked


def read_new_severity(
    connection: Connection, settings: SupportSettings, email: ReceivedEmail, number: int, ticket: Row[Any]
) -> Severity | None:
    """The severity that email `number` names, unless it was kept from the ticket's earlier emails."""
    c, names = messages.c, read_severity_words(connection, email.received_at).values()
    before = select(c.subject).where(c.ticket == ticket.ticket, c.message < number).distinct()
    subjects = [one for one in (ticket.subject, *connection.scalars(before)) if one]
    thread = read_thread_emails(connection, settings, ticket.ticket) if email.names_severity else []
    used = {to for one in thread if one.message < number for to in (*one.recipients, *one.delivered_to)}
    recipients = [one for one in email.recipients if one.lower() not in used]
    return parse_new_severity(email.parsed.subject, subjects, recipients, settings.address, names)


def _list_down_tickets(connection: Connection, account: str, since: int) -> list[Row[Any]]:
    """The account's tickets that got the severity `down` after `since` (ms) or in the hour before, even if
    staff have lowered it. Withdrawn tickets and those that were closed before `since` are left out."""
    e = ticket_events.c
    lately = select(e.ticket, e.event).join(tickets).where(tickets.c.account == account)
    rows = (
        get_ticket(connection, follow_move(connection, ticket))
        for ticket, event in connection.execute(lately.where(e.recorded_at >= since - HOUR)).all()
        if getattr(decode_event(event.encode()), "severity", None) == "down"
    )
    own = (row for row in rows if row.account == account and row.status != "withdrawn")
    return [row for row in own if row.status == "open" or row.closed_at >= since]
