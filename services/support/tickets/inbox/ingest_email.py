"""Ingest an email: one transaction stores it with all its effects, and advances its mailbox's position.

An email can open a ticket, join a ticket or go into quarantine. It can also be a bounce, or a copy of our own
email. A duplicate is recognised by its position in the mailbox and by its content. An email that cannot be
handled goes into quarantine unchanged, so that it does not block other emails.
"""

from __future__ import annotations

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, select
from sqlalchemy.exc import DBAPIError

from services.support import metrics
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.attachments import read_attachments
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.reactions import REACTION
from services.support.mail.reading.received_emails import lock_inbox
from services.support.mail.reading.severity import parse_severity
from services.support.mail.reading.threads import find_linked_ticket, link_automated_thread, link_message
from services.support.mail.sending.outbox import is_own_message
from services.support.mail.sending.record_bounce import record_bounce
from services.support.people.sign_in.links import find_quoted_links, revoke_links, revoke_unemailed_links
from services.support.people.staff.recipients import without_removed_staff
from services.support.settings import SupportSettings
from services.support.tables import ERASED, ERASURES, outgoing_emails
from services.support.tickets.inbox.classify_email import Decision, UrgentReply, classify_email
from services.support.tickets.inbox.continued_tickets import link_continuation
from services.support.tickets.inbox.email_context import EmailContext, read_context
from services.support.tickets.inbox.erased_quotes import remove_erased_people
from services.support.tickets.inbox.forwarded_bounces import find_bounces
from services.support.tickets.inbox.received_email import ReceivedEmail, parse_received_email
from services.support.tickets.inbox.reread_email import revise_decision
from services.support.tickets.inbox.store import HandledEmail, advance_position, store_message
from services.support.tickets.inbox.unsent_answers import report_unsent_answer
from services.support.tickets.inbox.urgent_replies import route_urgent_reply
from services.support.tickets.participants.reply_recipients import forward_key
from services.support.tickets.replies import queue_reply
from services.support.tickets.requester import Requester, choose_account, find_requester
from services.support.tickets.restored_tickets import complete_ticket
from services.support.tickets.subscriptions.accepted_terms import read_severity_words
from services.support.tickets.ticket_commands import awaits_assignee
from services.support.tickets.ticket_events import (
    NewTicket,
    email_origin,
    get_ticket,
    note_customer_message,
    open_ticket,
    record_event,
)
from shared.database import Clock, next_number, write_transaction
from shared.database.errors import is_database_failure
from shared.database.long_lists import select_in
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

NO_UID = 0
"""The UID of an email that came by SMTP or LMTP and so from no mailbox."""
_ATTEMPTS = 5
_CONFLICTS = ("40P01", "40001")
"""The SQLSTATEs of a deadlock and of a serialization failure, after which a transaction is retried."""


def ingest_email(
    engine: Engine, settings: SupportSettings, mailbox: str, fetched: FetchedEmail, clock: Clock
) -> HandledEmail | None:
    """Ingest the email and return what became of it; None if it was ingested before.

    If the database itself fails, its error is raised and nothing has been changed.
    """
    email = parse_received_email(fetched, settings, clock)
    problem = ""
    for _ in range(_ATTEMPTS):
        try:
            with write_transaction(engine) as connection:
                ingested = _ingest(connection, settings, mailbox, email, problem, clock)
                failpoint("support.inbox.handled")
        except Exception as error:
            if isinstance(error, DBAPIError) and getattr(error.orig, "sqlstate", None) in _CONFLICTS:
                continue
            if is_database_failure(error) or problem:
                raise
            log.error("support.email.failed", kind=type(error).__name__)
            problem = f"unreadable: {type(error).__name__} while it was handled"
            email = replace(email, parsed=parse_email(b""))  # the database may refuse something in it
            continue
        failpoint("support.inbox.committed")
        if ingested is None:
            return None
        number, handled = ingested
        metrics.EMAILS_RECEIVED.labels(handled.state).inc()
        log.info("support.email.ingested", message=number, state=handled.state, ticket=handled.ticket)
        return handled
    raise RuntimeError(f"other transactions won {_ATTEMPTS} times")


def _ingest(
    connection: Connection,
    settings: SupportSettings,
    mailbox: str,
    email: ReceivedEmail,
    problem: str,
    clock: Clock,
) -> tuple[int, HandledEmail] | None:
    """Handle and store the email. Returns its number and outcome, or None if it was ingested before."""
    lock_inbox(connection)
    if email.fetched.uid != NO_UID and not advance_position(connection, mailbox, email):
        return None
    number = next_number(connection, "messages")
    if problem:
        handled = HandledEmail("quarantined", problem)
    else:
        handled = _handle_email(connection, settings, email, number, clock)
        if email.fetched.problem and email.fetched.raw:
            handled = replace(handled, reason=f"{handled.reason}; {email.fetched.problem}")
    handled = _protect_sign_in_links(connection, email, handled, clock())
    failpoint("support.inbox.deciding")
    store_message(connection, mailbox, number, email, handled, clock)
    if handled.ticket is not None:
        remove_erased_people(connection, settings, email, handled.ticket)
    return number, handled


def _protect_sign_in_links(
    connection: Connection, email: ReceivedEmail, handled: HandledEmail, now: int
) -> HandledEmail:
    """Keep staff from using a sign-in link that is quoted in a received email. Usually the link is revoked.
    An automatic reply or a copy of our own email is stored without its content instead: some mailboxes return
    every email that we send, so revoking would lock their owners out."""
    if not (quoted := find_quoted_links(connection, email.fetched.raw, email.parsed.text, now)):
        return handled
    if handled.state in ("sent-by-us", "automatic"):
        revoke_unemailed_links(connection, quoted)  # whoever reads the mailbox can see them there
        return replace(handled, reason=ERASED, erased=True)
    revoke_links(connection, quoted)
    return handled


def _handle_email(
    connection: Connection, settings: SupportSettings, email: ReceivedEmail, number: int, clock: Clock
) -> HandledEmail:
    names = email.sender, email.content_digest, *email.parsed.recipients
    # An email can be much older than an erasure only after a restore, when the mailbox is read again.
    erased = {name for name, at in ERASURES.find(connection, names).items() if at > email.received_at}
    if not erased.isdisjoint(names[:2]):
        return HandledEmail("discarded", ERASED, erased=True)
    message_id = email.parsed.message_id
    if message_id and email.sender == settings.address.lower() and is_own_message(connection, message_id):
        return HandledEmail(
            "sent-by-us", "a copy of our own email", find_linked_ticket(connection, message_id)
        )
    if (handled := _handle_bounce(connection, settings, email, clock)) is not None:
        return handled
    context = read_context(connection, email, settings)
    decision = classify_email(email, context, without_removed_staff(connection, settings))
    decision = as_classified = route_urgent_reply(connection, settings, email, number, context, decision)
    if email.fetched.uid != NO_UID:
        decision = revise_decision(connection, email, context, decision)
    handled = apply_decision(connection, settings, email, number, context, decision, clock)
    if decision is as_classified:  # otherwise it may have been handled before a restore
        report_unsent_answer(connection, settings, email, number, context, decision, clock)
    if erased and handled.state in ("opened", "joined"):  # a customer's email stays, but adds no copies
        return replace(handled, is_repeated=True)
    return replace(handled, reason=ERASED, erased=True) if erased else handled


def apply_decision(
    connection: Connection,
    settings: SupportSettings,
    email: ReceivedEmail,
    number: int,
    context: EmailContext,
    decision: Decision,
    clock: Clock,
) -> HandledEmail:
    ticket, message_id = decision.ticket, email.parsed.message_id
    contact = context.contact if email.authenticated_domain or decision.state == "opened" else None
    if decision.state == "opened":
        account = choose_account(contact, context.domain_accounts)
        urgent, at = decision.urgent, email.received_at
        who = urgent.requester if urgent else find_requester(connection, settings, account, contact, at)
        if ticket is None:
            ticket = _open_ticket(connection, settings, email, number, who, urgent, clock)
        else:
            ticket = complete_ticket(connection, ticket, email_origin(number), email.parsed.subject, who)
        if urgent and urgent.answered != ticket:  # staff may have merged them before a restore
            link_continuation(connection, settings, urgent.answered, ticket, number, email.sender, at)
    needs_us = decision.state == "joined"
    if ticket is not None and decision.is_repeated:
        needs_us &= (get_ticket(connection, ticket).responded_at or 0) < email.received_at
    if ticket is not None and decision.state == "staff":
        needs_us = awaits_assignee(connection, get_ticket(connection, ticket), None, email.sender)
    if decision.event is not None:
        record_event(connection, decision.event, clock)
    if ticket is not None and needs_us:
        note_customer_message(connection, ticket)
    if ticket is not None and decision.forward:
        files, key = read_attachments(email.fetched.raw), forward_key(email.raw_digest)
        people = next(one.forward_to for one in context.tickets if one.ticket == ticket)
        queue_reply(
            connection, settings, ticket, people, email.parsed.text, key, clock, files, is_forwarded=True
        )
    is_in_thread = decision.state in ("opened", "joined", "staff") or decision.reason == REACTION
    if ticket is not None and message_id and is_in_thread:
        link_message(connection, message_id, ticket)
    if ticket is not None and decision.state in ("opened", "joined"):
        link_automated_thread(connection, email.parsed, ticket)
    author = contact.contact if contact else None
    return HandledEmail(
        decision.state,
        decision.reason,
        ticket,
        author,
        is_note=decision.is_note,
        is_repeated=decision.is_repeated,
    )


def _open_ticket(
    connection: Connection,
    settings: SupportSettings,
    email: ReceivedEmail,
    number: int,
    who: Requester,
    urgent: UrgentReply | None,
    clock: Clock,
) -> str:
    names = read_severity_words(connection, email.received_at).values()
    named = parse_severity(email.parsed.subject, (), settings.address, names)
    named = urgent.severity if urgent else named or (email.severity if email.names_severity else None)
    new = NewTicket(
        who,
        named or settings.default_severity,
        email.received_at,
        email_origin(number),
        subject=email.parsed.subject,
        acknowledge=email.wants_acknowledgement,
        severity_is_assumed=not (named or email.parsed.automatic),
    )
    ticket, _ = open_ticket(connection, new, clock)
    return ticket


def _handle_bounce(
    connection: Connection, settings: SupportSettings, email: ReceivedEmail, clock: Clock
) -> HandledEmail | None:
    """Record that emails of ours bounced. Returns None if this email is not a bounce."""
    bounces = list(find_bounces(email, settings))
    bounced = [record_bounce(connection, bounce, clock, believed) for bounce, believed in bounces]
    c = outgoing_emails.c
    query = select(c.id, c.message_id, c.recipient, c.contact)
    if rows := sorted(select_in(connection, query, c.id, set(filter(None, bounced)))):
        ticket = find_linked_ticket(connection, rows[0].message_id)
        contact, *others = {row.contact for row in rows if row.contact} or {None}
        # A stored report is erased with one contact, so a report about several is not stored at all.
        if others or any(row.recipient is None for row in rows):
            return HandledEmail("bounce", ERASED, ticket, contact, erased=True)
        return HandledEmail("bounce", f"email {rows[0].id} did not arrive", ticket, contact)
    if bounces and email.parsed.automatic == "bounce":
        return HandledEmail("bounce", "it names none of the emails that we sent")
    return None
