"""What staff decide about an email: release it from quarantine, discard it, or split it from its ticket."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, Row, func, select, update

from garant.client.author import current_author
from garant.client.support.contacts import NO_CUSTOMER, Contact
from garant.email_address import domain_of
from garant.errors import InvalidRequest, NotFound
from garant.events import Severity, TicketReopened
from garant.time import Instant
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.forwards import find_forwarded_sender
from services.support.mail.reading.own_addresses import is_staff
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import get_message, lock_inbox, read_raw_message
from services.support.mail.reading.severity import parse_severity
from services.support.mail.reading.threads import (
    automated_thread_digest,
    link_automated_thread,
    link_message,
    message_id_digest,
    referenced_ticket_ids,
)
from services.support.people.contacts.contacts import get_contact
from services.support.people.contacts.tagged_addresses import find_by_sender
from services.support.people.staff.recipients import without_removed_staff
from services.support.settings import SupportSettings
from services.support.tables import messages, ticket_message_ids
from services.support.tickets.full_text import index_ticket
from services.support.tickets.inbox.classify_email import classify_email, is_for_outsider
from services.support.tickets.inbox.email_context import (
    EmailContext,
    find_domain_accounts,
    read_referenced_tickets,
)
from services.support.tickets.inbox.erased_quotes import remove_erased_people
from services.support.tickets.inbox.ingest_email import apply_decision
from services.support.tickets.inbox.received_email import ReceivedEmail, parse_received_email
from services.support.tickets.inbox.store import RELEASABLE
from services.support.tickets.inbox.urgent_replies import route_urgent_reply
from services.support.tickets.participants.participant_choices import copy_choices
from services.support.tickets.requester import Requester, choose_account, contact_of_account, find_requester
from services.support.tickets.restored_tickets import complete_ticket, find_restored_ticket
from services.support.tickets.subscriptions.accepted_terms import read_severity_words
from services.support.tickets.ticket_events import (
    NewTicket,
    email_origin,
    lock_current_ticket,
    lock_ticket,
    note_customer_message,
    open_ticket,
    record_event,
)
from shared.clock import Clock

_SPLIT = "split off by a person"


def release_email(
    connection: Connection,
    settings: SupportSettings,
    message: int,
    clock: Clock,
    *,
    contact: str | None = None,
    account: str | None = None,
    subscription: str | None = None,
    severity: Severity | None = None,
    ticket: str | None = None,
) -> tuple[str | None, bool]:
    """Release a quarantined, automatic or discarded email. Returns its ticket and whether the ticket is new.

    The email joins `ticket`, or else the ticket that it answers, or else opens a ticket whose deadlines run
    from when our server received the email. A missing `contact`, `account` or `subscription` is looked up by
    the sender's address, or by the original sender's if staff forwarded the email. Raises NotFound, or
    InvalidRequest if the email was handled already or releasing it would have no effect.
    """
    lock_inbox(connection)
    row = get_message(connection, message)
    if row.state == "released":
        return row.ticket, False
    if row.state not in RELEASABLE:
        states = ", ".join(RELEASABLE)
        raise InvalidRequest(f"email {message} is {row.state}; only these can be released: {states}")
    sender, settings = (row.sender or "").lower(), without_removed_staff(connection, settings)
    # Our own address is the sender of web forms, too, and earlier releases stored it for our Google group.
    is_by_staff = sender in settings.staff
    if not is_by_staff and is_staff(sender, settings):
        email = parse_again(connection, settings, row, clock)
        is_by_staff = is_staff(email.sender, settings) and not is_for_outsider(email, settings)
    if ticket is not None:
        joined = lock_current_ticket(connection, ticket)
        return _join_ticket(connection, row, joined, clock, is_note=is_by_staff), False
    forwarded = find_forwarded_sender(row.text or "") if is_by_staff else None
    if account is None and subscription is None and severity is None:
        is_request = forwarded is not None and not referenced_ticket_ids(
            connection, parse_again(connection, settings, row, clock).parsed
        )
        if not is_request:
            return _release_as_authenticated(connection, settings, row, contact, clock, is_by_staff)
    if contact is None and sender:
        known = find_by_sender(connection, forwarded or sender)
        if known is not None and account in (None, known.account):
            contact = known.contact
    if account is None:
        known = get_contact(connection, contact) if contact is not None else None
        account = _find_account(connection, settings, row, known, clock)
    if row.automatic is not None and (thread := _find_automated_thread(connection, row, account)):
        return _join_ticket(connection, row, thread, clock, is_note=is_by_staff), False
    person = contact_of_account(connection, account, contact)
    requester = find_requester(connection, settings, account, person, row.received_at)
    if subscription is not None:
        requester = replace(requester, subscription=subscription)
    released, new = _open_ticket(connection, settings, row, requester, severity, clock)
    _mark_released(connection, row, row.reason, released, contact, clock, is_note=is_by_staff)
    return released, new


def _find_automated_thread(connection: Connection, row: Row[Any], account: str) -> Row[Any] | None:
    """The account's open ticket for the thread of an automated email (a row of `messages`), if any."""
    if row.sender is None:  # it was erased
        return None
    digest = automated_thread_digest(parse_email(read_raw_message(connection, row.message)))
    linked = connection.scalar(select(ticket_message_ids.c.ticket).filter_by(digest=digest))
    ticket = lock_current_ticket(connection, linked) if linked else None
    return ticket if ticket is not None and (ticket.account, ticket.status) == (account, "open") else None


def discard_email(connection: Connection, message: int, reason: str, clock: Clock) -> None:
    """Discard a quarantined email, which is kept with the `reason`. Raises NotFound, or InvalidRequest if the
    email is not in quarantine."""
    lock_inbox(connection)
    row = get_message(connection, message)
    if row.state == "discarded":
        return
    if row.state != "quarantined":
        raise InvalidRequest(
            f"email {message} is {row.state}, not in quarantine; there is nothing to discard"
        )
    _record_decision(connection, messages.c.message == message, clock, state="discarded", reason=reason)


def discard_sender(connection: Connection, sender: str, reason: str, clock: Clock) -> int:
    """Discard everything in quarantine that came from one address; returns how many emails."""
    lock_inbox(connection)
    c = messages.c
    theirs = (c.state == "quarantined") & (func.lower(c.sender) == sender.lower())
    return _record_decision(connection, theirs, clock, state="discarded", reason=reason)


def _record_decision(
    connection: Connection, which: ColumnElement[bool], clock: Clock, **values: object
) -> int:
    """Store a staff decision, its time and its author on the selected emails. Returns their number."""
    decided = update(messages).where(which).values(decided_at=clock(), decided_by=current_author(), **values)
    return connection.execute(decided).rowcount


def split_email(
    connection: Connection, settings: SupportSettings, message: int, severity: Severity | None, clock: Clock
) -> tuple[str, bool]:
    """Move an email out of the ticket that it joined, into a new ticket with the email's time of receipt. The
    new ticket is opened for the sender, because staff may have added the email to another customer's ticket.
    Returns its id and whether it is new. Raises NotFound, or InvalidRequest if the email joined no ticket."""
    lock_inbox(connection)
    row = get_message(connection, message)
    if row.state == "opened" and row.reason == _SPLIT:
        return row.ticket, False
    old = None if row.ticket is None else lock_ticket(connection, row.ticket)
    was_added = row.state == "released" and old is not None and old.origin != email_origin(message)
    if old is None or not (row.state == "joined" or was_added):
        raise InvalidRequest(
            f"email {message} is {row.state}: only one that joined a ticket can be split off"
        )
    person = _find_sender(connection, row)
    account = _find_account(connection, settings, row, person, clock)
    if account == NO_CUSTOMER and person is None and not was_added:
        account = old.account
    requester = find_requester(
        connection, settings, account, person, row.received_at, preferred=old.subscription
    )
    ticket, new = _open_ticket(connection, settings, row, requester, severity, clock)
    move_email(connection, row, ticket, state="opened", reason=_SPLIT, contact=requester.contact)
    copy_choices(connection, old.ticket, ticket)
    return ticket, new


def move_email(connection: Connection, row: Row[Any], ticket: str, **values: object) -> None:
    """Move an email (a row of `messages`) to `ticket`, where replies to it follow. Also sets `values`."""
    connection.execute(update(messages).filter_by(message=row.message).values(ticket=ticket, **values))
    if row.message_id is not None:
        own_link = ticket_message_ids.c.digest == message_id_digest(row.message_id)
        connection.execute(update(ticket_message_ids).where(own_link).values(ticket=ticket))
    for changed in (row.ticket, ticket):
        index_ticket(connection, changed)


def _find_sender(connection: Connection, row: Row[Any]) -> Contact | None:
    """The contact who wrote an email (a row of `messages`)."""
    if row.contact is not None:
        return get_contact(connection, row.contact)
    return find_by_sender(connection, row.sender or "")


def _find_account(
    connection: Connection, settings: SupportSettings, row: Row[Any], contact: Contact | None, clock: Clock
) -> str:
    """Return the account for a new ticket from an email (a row of `messages`), as ingestion chooses it."""
    if contact is not None or row.sender is None:  # an erased email has no sender and cannot be parsed
        return choose_account(contact, ())
    email = parse_again(connection, settings, row, clock)
    return choose_account(None, find_domain_accounts(connection, email))


def _open_ticket(
    connection: Connection,
    settings: SupportSettings,
    row: Row[Any],
    requester: Requester,
    severity: Severity | None,
    clock: Clock,
) -> tuple[str, bool]:
    """Open a ticket for an email (a row of `messages`), or reuse the one that it opened before a restore.
    Returns the id and whether the ticket is new. `severity` defaults to the one that the email names."""
    origin = email_origin(row.message)
    if restored := find_restored_ticket(connection, requester.account, row.received_at):
        return complete_ticket(connection, restored, origin, row.subject, requester), False
    names = read_severity_words(connection, row.received_at).values()
    severity = severity or parse_severity(row.subject or "", (), settings.address, names)
    if severity is None:
        with suppress(InvalidRequest):  # it was erased
            email = parse_again(connection, settings, row, clock)
            severity = email.severity if email.names_severity else None
    new = NewTicket(
        requester,
        severity or settings.default_severity,
        row.received_at,
        origin,
        subject=row.subject,
        acknowledge=row.sender is not None and row.automatic is None,
        severity_is_assumed=severity is None and row.automatic is None,
    )
    return open_ticket(connection, new, clock)


def _release_as_authenticated(
    connection: Connection,
    settings: SupportSettings,
    row: Row[Any],
    contact: str | None,
    clock: Clock,
    is_by_staff: bool,
) -> tuple[str | None, bool]:
    """Process a released email, skipping the checks for a forged sender and for automatic emails. But the
    sender's domain selects a customer only if our mail server authenticated the sender."""
    email = received = parse_again(connection, settings, row, clock)
    sender = email.parsed.sender
    if contact is not None:
        person = get_contact(connection, contact)
        if not person.addresses:
            raise InvalidRequest(f"contact {contact} has no address; add the one this email came from")
        sender = person.addresses[0]
    # Whoever releases a reaction that was already filed as one wants it to count as an email.
    is_reaction = email.parsed.is_reaction and row.state != "automatic"
    # `reply_unwanted` stays: the sender may still be a machine, which must not get an automatic answer.
    email = replace(
        email,
        parsed=replace(email.parsed, sender=sender, automatic=None, is_reaction=is_reaction),
        authenticated_domain=domain_of(sender or "") or None,
        # A machine's ticket keeps its severity during an outage, just as if the email had named it.
        names_severity=email.names_severity or row.automatic is not None,
    )
    context = EmailContext(
        find_by_sender(connection, email.sender),
        read_referenced_tickets(connection, received.parsed, settings),
        domain_accounts=find_domain_accounts(connection, received) if contact is None else (),
    )
    as_written = replace(email, parsed=replace(email.parsed, automatic=received.parsed.automatic))
    decision = classify_email(email, context, settings)
    decision = route_urgent_reply(connection, settings, as_written, row.message, context, decision)
    if decision.state in ("quarantined", "automatic") and decision.ticket is None:
        raise InvalidRequest(f"nothing follows from email {row.message}: {decision.reason}")
    restored = None
    if decision.state == "opened":
        account = choose_account(context.contact, context.domain_accounts)
        restored = find_restored_ticket(connection, account, row.received_at)
        decision = replace(decision, ticket=restored)
    handled = apply_decision(connection, settings, email, row.message, context, decision, clock)
    reason = f"released: {decision.reason}"
    is_note = decision.is_note or decision.state == "automatic" or (is_by_staff and decision.state != "staff")
    _mark_released(connection, row, reason, handled.ticket, handled.contact, clock, is_note=is_note)
    if handled.ticket is not None:
        remove_erased_people(connection, settings, email, handled.ticket)
    return handled.ticket, decision.state == "opened" and restored is None


def parse_again(
    connection: Connection, settings: SupportSettings, row: Row[Any], clock: Clock
) -> ReceivedEmail:
    """Parse a stored email (a row of `messages`). Raises InvalidRequest if it was erased."""
    try:
        raw = read_raw_message(connection, row.message)
    except NotFound as error:
        raise InvalidRequest(str(error)) from None
    return parse_received_email(
        FetchedEmail(row.uidvalidity, row.uid, Instant(row.received_at), row.size, raw), settings, clock
    )


def _join_ticket(
    connection: Connection, row: Row[Any], ticket: Row[Any], clock: Clock, *, is_note: bool
) -> str:
    """Add the email to the ticket, which is reopened if it was closed."""
    if ticket.status == "withdrawn":
        raise InvalidRequest(f"ticket {ticket.ticket} was withdrawn; release the email without it")
    if ticket.status == "closed":
        record_event(connection, TicketReopened(ticket.account, ticket.ticket, clock()), clock)
    if not is_note:
        note_customer_message(connection, ticket.ticket)
    sender = find_by_sender(connection, row.sender or "")
    # Store the sender, not the ticket's contact: erasing a contact also erases their emails.
    contact = sender.contact if sender else None
    _mark_released(connection, row, row.reason, ticket.ticket, contact, clock, is_note=is_note)
    return str(ticket.ticket)


def _mark_released(
    connection: Connection,
    row: Row[Any],
    reason: str,
    ticket: str | None,
    contact: str | None,
    clock: Clock,
    *,
    is_note: bool,
) -> None:
    outcome = {"reason": reason, "ticket": ticket, "contact": contact, "is_note": is_note}
    _record_decision(connection, messages.c.message == row.message, clock, state="released", **outcome)
    if ticket is not None:
        index_ticket(connection, ticket)
        if row.message_id is not None:
            link_message(connection, row.message_id, ticket)
        if row.automatic is not None and row.sender is not None and not is_note:
            link_automated_thread(connection, parse_email(read_raw_message(connection, row.message)), ticket)
