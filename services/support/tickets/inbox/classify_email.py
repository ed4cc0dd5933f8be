"""Decide what becomes of an email, from the email itself and what the database knows about it."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.inbox import MessageState
from garant.email_address import domain_of
from garant.events import FirstResponseSent, Severity, TicketEvent, TicketReopened
from garant.time import DAY, Instant
from services.support.mail.reading.attachments import list_attachments
from services.support.mail.reading.own_addresses import is_colleague, is_our_mailbox, is_staff
from services.support.mail.reading.reactions import REACTION
from services.support.settings import SupportSettings
from services.support.tickets.inbox.email_context import EmailContext, ReferencedTicket
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.inbox.staff_email import (
    find_why_internal,
    is_written_by_program,
    went_to_customer,
)
from services.support.tickets.requester import Requester


class UrgentReply(Struct, frozen=True):
    """A reply to the ticket `answered` that opens its own. `severity` is None if an outage is the reason."""

    answered: str
    requester: Requester
    severity: Severity | None


class Decision(Struct, frozen=True):
    """What to do with a received email: its state, and the reason in words for staff.

    `ticket` is the existing ticket that the email belongs to, and `event` the change to that ticket.
    `forward` sends the text and attachments on to the customer. `is_note` marks an internal email.
    `is_repeated` marks an email that was already handled before a restore, so staff have seen it.
    """

    state: MessageState
    reason: str
    ticket: str | None = None
    event: TicketEvent | None = None
    forward: bool = False
    is_note: bool = False
    is_repeated: bool = False
    urgent: UrgentReply | None = None


def classify_email(email: ReceivedEmail, context: EmailContext, settings: SupportSettings) -> Decision:
    """Decide what becomes of the email. Only an authenticated sender can open, join or answer a ticket.

    A machine-generated email can open a ticket if it comes from a contact or a customer's domain. The reason
    is that monitoring, a customer's ticket system or a mailing list may report a problem. Such an email can
    also join a ticket. Bounces, reports and automatic replies never count as requests.
    """
    parsed, authenticated = email.parsed, email.authenticated_domain is not None
    joinable = _joinable_tickets(email, context, settings)
    if _asks_for_nothing(email, context, settings):
        ticket = _first(joinable)
        return Decision(
            "automatic", _kind_of_machine(email), ticket.ticket if ticket and authenticated else None
        )
    if (earlier := context.earlier) is not None:
        # A forged copy that came first must not make the true email a repeat, unless the bytes are identical.
        may_be_forged = earlier.state in ("quarantined", "discarded")
        if not (may_be_forged and authenticated and email.raw_digest != earlier.raw_digest):
            return Decision("repeat", f"a copy of email {earlier.message}", earlier.ticket)
    if email.unreadable is not None:
        return Decision("quarantined", f"unreadable: {email.unreadable}")
    if not email.sender:
        return Decision("quarantined", "it does not have exactly one From address, so its sender is unknown")
    if not authenticated:
        if not settings.verifies_senders():
            return Decision("quarantined", "no sender can be verified: GARANT_SUPPORT_AUTHSERV_ID is not set")
        return Decision("quarantined", "our mail server did not verify the sender")
    if parsed.own and email.sender == settings.address.lower():
        return Decision("quarantined", "its Message-ID looks like ours, but we never used it")
    if parsed.is_reaction:
        return _classify_reaction(email, context, settings)
    if not is_for_outsider(email, settings):
        if is_staff(email.sender, settings) or _is_direct_answer(email, context):
            return _classify_staff_email(email, context, settings)
        if (ticket := _find_internal_discussion(email, context, settings)) is not None:
            return _note("it is a part of an internal discussion", ticket)
    if (ticket := _first(one for one in joinable if _can_be_joined(one, email, settings))) is not None:
        return _join(email, ticket)
    if parsed.automatic is not None and not context.is_from_customer:
        return Decision("quarantined", f"{_kind_of_machine(email)}, from an unknown sender")
    if context.answers_staff_email and context.contact is None:
        return Decision("quarantined", "it answers an email to staff, and belongs to no open ticket")
    if context.opened_lately >= settings.tickets_per_hour:
        why = f"this sender opened {context.opened_lately} tickets within an hour: is it a machine?"
        return Decision("quarantined", why)
    if context.domain_accounts:
        return Decision("opened", "a ticket from a customer's domain")
    return Decision("opened", "a ticket " + ("of a contact" if context.contact else "of an unknown sender"))


def is_for_outsider(email: ReceivedEmail, settings: SupportSettings) -> bool:
    """Whether one of our addresses sent the email on behalf of an outsider, as a web form does."""
    is_ours = is_colleague(email.sender, settings) and email.sender not in settings.staff
    return is_ours and any(
        not is_colleague(one, settings) and not is_our_mailbox(one, settings) for one in email.parsed.reply_to
    )


def _is_direct_answer(email: ReceivedEmail, context: EmailContext) -> bool:
    """Whether somebody who was invited as staff wrote to the ticket's customer. Their other emails are notes,
    because only those in GARANT_SUPPORT_STAFF expect that we forward what they write."""
    is_ours = context.is_from_team and context.contact is None
    return is_ours and bool(context.tickets) and all(went_to_customer(email, one) for one in context.tickets)


def _asks_for_nothing(email: ReceivedEmail, context: EmailContext, settings: SupportSettings) -> bool:
    """Whether the email is a bounce, a report, an automatic reply, or from one of our own services."""
    parsed, domain = email.parsed, email.authenticated_domain
    if parsed.automatic is None:
        return False
    if parsed.automatic_because == "Return-Path" and parsed.return_path == "":
        # Bounces have an empty return path, but so do the notifications of many ticket systems.
        return not context.is_from_customer or domain is None
    if parsed.own and domain == domain_of(settings.address):
        return True
    return parsed.automatic in ("auto-reply", "bounce", "report")


def _kind_of_machine(email: ReceivedEmail) -> str:
    return f"{email.parsed.automatic} ({email.parsed.automatic_because})"


def _joinable_tickets(
    email: ReceivedEmail, context: EmailContext, settings: SupportSettings
) -> list[ReferencedTicket]:
    """The referenced tickets that the sender may join. A contact may join the account's tickets. Anybody may
    join a ticket that they take part in, or that they opened without being a contact. Writing from a
    customer's domain gives no access to other people's tickets."""

    def is_joinable(ticket: ReferencedTicket) -> bool:
        if _is_of_account(context, ticket):
            return True
        if is_for_outsider(email, settings):  # our web form has one sender for all visitors
            return False
        has_asked = (ticket.requester or "").lower() == email.sender
        if has_asked and ticket.account in (NO_CUSTOMER, *context.domain_accounts):
            return True
        return email.sender in ticket.members

    return [one for one in context.tickets if is_joinable(one)]


def _is_of_account(context: EmailContext, ticket: ReferencedTicket) -> bool:
    return context.contact is not None and context.contact.account == ticket.account != NO_CUSTOMER


def _find_internal_discussion(
    email: ReceivedEmail, context: EmailContext, settings: SupportSettings
) -> ReferencedTicket | None:
    """The ticket that the email discusses internally, or None. An email is internal if it comes from a
    colleague, or from a supplier to whom the ticket was forwarded, and not from the customer."""

    def is_internal(ticket: ReferencedTicket) -> bool:
        if _is_of_account(context, ticket) or (ticket.requester or "").lower() == email.sender:
            return False
        if email.sender in ticket.members:
            return ticket.answers_note and domain_of(email.sender) != domain_of(ticket.requester or "")
        return ticket.answers_note or email.sender in ticket.insiders or is_colleague(email.sender, settings)

    ticket = _first(one for one in context.tickets if _can_be_joined(one, email, settings))
    return ticket if ticket is not None and is_internal(ticket) else None


def _can_be_joined(ticket: ReferencedTicket, email: ReceivedEmail, settings: SupportSettings) -> bool:
    if ticket.status == "closed":
        reopenable_until = (ticket.closed_at or email.received_at) + settings.reopen_days * DAY
        return email.received_at <= reopenable_until
    return ticket.status == "open"


def _first(tickets: Iterable[ReferencedTicket]) -> ReferencedTicket | None:
    return next(iter(tickets), None)


def _join(email: ReceivedEmail, ticket: ReferencedTicket) -> Decision:
    if ticket.status == "open":
        return Decision("joined", "belongs to a ticket", ticket.ticket)
    # The email may have come in before the ticket was closed, and have been read only now.
    at = Instant(max(email.received_at, ticket.closed_at or 0))
    reopened = TicketReopened(ticket.account, ticket.ticket, at)
    return Decision("joined", "reopens a ticket", ticket.ticket, reopened)


def _note(why: str, ticket: ReferencedTicket) -> Decision:
    return Decision("staff", f"a note: {why}", ticket.ticket, is_note=True)


def _classify_reaction(email: ReceivedEmail, context: EmailContext, settings: SupportSettings) -> Decision:
    """Classify an emoji reaction. It is kept with its ticket, but never opens, reopens or answers one. A
    customer's reaction joins the ticket like any email, because it may be the "yes" that staff wait for."""
    if is_staff(email.sender, settings):
        ticket = _first(context.tickets)
    elif (ticket := _find_internal_discussion(email, context, settings)) is None and (
        joined := _first(_joinable_tickets(email, context, settings))
    ):
        return Decision("joined", REACTION, joined.ticket)
    return Decision("automatic", REACTION, ticket.ticket if ticket else None)


def _classify_staff_email(email: ReceivedEmail, context: EmailContext, settings: SupportSettings) -> Decision:
    """Classify an email from our staff as an answer or an internal note. An answer is forwarded, unless
    the customer was already a recipient."""
    ticket = _first(context.tickets)
    if ticket is None:
        return Decision("quarantined", "an email by staff that belongs to no ticket")
    # A request may bear another ticket's number in its subject, and then so does the answer to it.
    named = ticket.ticket
    ticket = (
        _first(
            one for one in context.tickets if not one.answers_unknown_email and named in one.subject.upper()
        )
        or ticket
    )
    if is_written_by_program(email, ticket.subject):
        return _note("it was written automatically, so it does not count as an answer", ticket)
    has_arrived = went_to_customer(email, ticket)
    if not has_arrived:
        if why := find_why_internal(email, ticket, settings):
            return _note(why, ticket)
        if ticket.requester is None:
            return Decision("quarantined", "an answer by staff, but the person who asked is unknown")
        if sum(one.size for one in list_attachments(email.fetched.raw)) > settings.max_attachment_bytes:
            why = "an answer with attachments that are too large: send it to the customer, with us in copy"
            return Decision("quarantined", why)
    response = FirstResponseSent(ticket.account, ticket.ticket, Instant(email.received_at))
    why = "an answer to the customer" if has_arrived else "an answer, forwarded to the customer"
    return Decision("staff", why, ticket.ticket, response, forward=not has_arrived)
