"""Open a ticket from the portal's form. The text is stored as an email from the contact, so it is shown,
searched, answered and erased like any other request."""

from __future__ import annotations

from hashlib import sha256

from msgspec.structs import replace
from sqlalchemy import Connection, func, select

from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.profile import Profile
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import TicketOpened
from garant.time import HOUR
from services.support.installation.profile.store import read_profile
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.received_emails import lock_inbox
from services.support.mail.reading.threads import link_message
from services.support.mail.writing.compose_email import Email, compose_email, make_message_id
from services.support.people.contacts.contacts import get_contact
from services.support.people.contacts.portal_access import check_session
from services.support.people.sign_in.links import find_quoted_links, revoke_links
from services.support.settings import SupportSettings
from services.support.tables import messages, subscriptions
from services.support.tickets.help_desks.registry import desks_in_use
from services.support.tickets.inbox.ingest_email import NO_UID
from services.support.tickets.inbox.received_email import parse_received_email
from services.support.tickets.inbox.store import HandledEmail, store_message
from services.support.tickets.requester import find_requester
from services.support.tickets.subscriptions.accepted_terms import local_zone
from services.support.tickets.subscriptions.plans import plan_on, read_plans
from services.support.tickets.ticket_events import NewTicket, email_origin, event_with_key, open_ticket
from shared.calendar import local_date
from shared.database import Clock, next_number
from shared.requests.support.portal import OpenOwnTicket
from shared.user_input.encoded_words import sanitize_header

_MAILBOX = "portal"
_MOST_PER_HOUR = 10


def can_open_tickets(settings: SupportSettings, profile: Profile, account: str) -> bool:
    """Whether the portal offers the account its ticket form. By default the form is on only if support has a
    mailbox and no external help desk is in use; otherwise staff work in another tool. An installation whose
    profile has no time zone predates the form, and must opt in."""
    is_help_desk = settings.receives_email() and not desks_in_use(settings)
    is_on = (
        (is_help_desk and bool(profile.zone)) if settings.portal_tickets is None else settings.portal_tickets
    )
    return is_on and account != NO_CUSTOMER


def read_active_plans(
    connection: Connection, settings: SupportSettings, account: str, now: int
) -> dict[str, str | None]:
    """The plan of each of the account's subscriptions that is active at `now` (ms)."""
    c, today = subscriptions.c, local_date(now, local_zone(connection, settings))
    is_active = (c.starts_on <= today) & (c.ends_on.is_(None) | (c.ends_on > today))
    plans = read_plans(connection, c.account == account, is_active)
    return {one: plan_on(plans[one], today) for one in sorted(plans)}


def open_portal_ticket(
    connection: Connection, settings: SupportSettings, account: str, form: OpenOwnTicket, clock: Clock
) -> tuple[str, bool]:
    """Opens a ticket, and returns its id and whether it is new. Raises NotFound without a session of this
    contact and account, InvalidRequest for a wrong subscription, and Conflict for too many tickets."""
    lock_inbox(connection)
    c, now = messages.c, clock()
    contact = get_contact(connection, check_session(connection, form.secret, now).contact)
    if (contact.contact, contact.account) != (form.contact, account):
        raise NotFound("this session is not of that contact and account")
    if not can_open_tickets(settings, read_profile(connection), account):
        raise NotFound("the portal opens no tickets; see GARANT_SUPPORT_PORTAL_TICKETS")
    # The content is part of the key: somebody who goes back and writes another request means a new ticket.
    key = sha256(form.model_dump_json().encode()).hexdigest()
    if isinstance(opened := event_with_key(connection, key), TicketOpened):
        return opened.ticket, False
    lately = (c.contact == contact.contact) & (c.mailbox == _MAILBOX) & (c.received_at > now - HOUR)
    if connection.execute(select(func.count()).where(lately)).scalar_one() >= _MOST_PER_HOUR:
        raise Conflict(f"a contact can open {_MOST_PER_HOUR} tickets an hour; wait, or write an email")
    if form.subscription not in (None, *read_active_plans(connection, settings, account, now)):
        raise InvalidRequest("choose one of the account's active subscriptions")
    number = next_number(connection, "messages")
    who = find_requester(connection, settings, account, contact, now)
    who = replace(who, subscription=form.subscription or who.subscription)
    subject = sanitize_header(form.subject)  # every reply repeats it in a header
    new = NewTicket(who, form.severity, now, email_origin(number), subject=subject, acknowledge=True)
    ticket, _ = open_ticket(connection, new, clock, key)

    message_id = make_message_id(_MAILBOX, key, settings.id_domain())
    sender = sanitize_header(contact.name), contact.addresses[0]
    raw = compose_email(Email(message_id, *sender, "", settings.address, subject, form.text, now))
    email = parse_received_email(FetchedEmail(0, NO_UID, now, len(raw), raw), settings, clock)
    handled = HandledEmail("opened", "written in the portal", ticket, contact.contact)
    store_message(connection, _MAILBOX, number, email, handled, clock)
    link_message(connection, message_id, ticket)
    revoke_links(connection, find_quoted_links(connection, raw, form.text, now))  # staff can read them now
    return ticket, True
