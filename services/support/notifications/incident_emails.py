"""Emails about incidents and maintenance to customers' contacts: who gets them, and who got them."""

from __future__ import annotations

import secrets
from collections import Counter, defaultdict
from collections.abc import Callable, Collection

import structlog
from sqlalchemy import Connection, func, select, update

from garant.client.support.contacts import Contact
from garant.client.support.notifications import IncidentEmails, QueuedEmails, ToldContact
from garant.email_address import InvalidAddress
from garant.errors import InvalidRequest
from garant.time import Instant
from services.support.installation.profile.store import apply_profile
from services.support.mail.writing.compose_email import HeaderInjection
from services.support.notifications.paused_addresses import find_paused
from services.support.notifications.status_page import contact_email_id, queue_status_email
from services.support.people.contacts.contacts import is_notified, list_contacts_of
from services.support.people.contacts.opt_outs import record_opt_out
from services.support.settings import SupportSettings
from services.support.tables import contacts, outgoing_emails
from shared.clock import Clock, wall_clock
from shared.database import lock_name
from shared.database.long_lists import select_in
from shared.requests.support.status_notifications import CustomerNotifications, StatusNotification

log = structlog.get_logger()


def choose_recipients(
    connection: Connection, accounts: Collection[str], now: int
) -> tuple[list[Contact], dict[str, str]]:
    """Returns the contacts who get incident emails, and for each account that has none, the reason."""
    left = list_contacts_of(connection, accounts)
    bouncing = find_paused(connection, now, [address for one in left for address in one.addresses[:1]])
    rules: dict[str, Callable[[Contact], object]] = {
        "no_contacts": lambda contact: contact.addresses,
        "no_announcements": is_notified,
        "opted_out": lambda contact: contact.incident_emails,
        "bouncing": lambda contact: contact.addresses[0] not in bouncing,
    }
    reasons: dict[str, str] = {}
    for reason, is_kept in rules.items():
        left = list(filter(is_kept, left))
        reasons = dict.fromkeys(set(accounts) - {contact.account for contact in left}, reason) | reasons
    return left, reasons


def queue_customer_emails(
    connection: Connection, settings: SupportSettings, request: CustomerNotifications, now: int
) -> QueuedEmails:
    """Queues an email for each contact who does not have the post yet, in the caller's transaction."""
    lock_name(connection, "contacts")  # nobody may be erased while an email to them is written
    settings, queued = apply_profile(connection, settings), 0
    for contact in choose_recipients(connection, request.customers, now)[0]:
        subscribed = [request.languages[one] for one in contact.addresses if one in request.languages]
        language = subscribed[0] if subscribed else contact.language
        text = request.texts[language]
        own: dict[str, object] = {"components": request.customers[contact.account].get(language, ())}
        if text.about.kind == "incident" and not text.about.url and settings.portal_url:
            own["url"] = f"{settings.portal_url}/incidents/{request.post.split('/')[1]}"
        notification = StatusNotification.model_construct(
            id=contact_email_id(request.post, contact.contact),
            contact=contact.contact,
            to=contact.addresses[0],
            language=language,
            vendor=text.vendor,
            product=text.product,
            zone=text.zone,
            page_url="" if request.is_private else text.page_url,
            unsubscribe_url=text.page_url and f"{text.page_url}unsubscribe/{_token(connection, contact)}",
            about=text.about.model_copy(update=own),
            post=request.post,
        )
        try:
            queued += queue_status_email(connection, settings, notification, Instant(now), contact.account)
        except (InvalidAddress, HeaderInjection) as error:  # it must not hold up the other customers
            log.error("notification.invalid_address", email=notification.id, error=str(error))
    return QueuedEmails(queued=queued)


def _token(connection: Connection, contact: Contact) -> str:
    """The secret of the contact's opt-out link, created on first use. See `OPT_OUT_TOKEN`."""
    token = func.coalesce(contacts.c.opt_out_token, f"contact{secrets.token_hex(20)}")
    change = update(contacts).where(contacts.c.contact == contact.contact).values(opt_out_token=token)
    return str(connection.scalar(change.returning(contacts.c.opt_out_token)))


def opt_out(connection: Connection, token: str, clock: Clock = wall_clock) -> None:
    """Stops incident and maintenance emails, including waiting ones, for the contact whose opt-out link has
    the token. Raises InvalidRequest if no contact has it."""
    c = contacts.c
    lock_name(connection, "contacts")  # an email to the contact may be queued just now
    owner = select(c.contact).where(c.opt_out_token == token, c.erased_at.is_(None))
    if not (contact := connection.scalar(owner)):
        raise InvalidRequest("no contact has this token; ask staff to switch these emails off")
    record_opt_out(connection, contact, clock())


def read_incident_emails(connection: Connection, incident: str) -> IncidentEmails:
    """Returns who was emailed about the incident. An index covers this query of the outbox."""
    c, counts = outgoing_emails.c, defaultdict[str, Counter[str]](Counter)
    emails = select(c.id, c.state, c.created_at).where(c.incident == incident).order_by(c.created_at)
    latest: dict[str, dict[str, object]] = {}
    for id, state, at in connection.execute(emails):
        _, _, update_id, recipient = id.split("/", 3)
        counts[update_id][state] += 1
        if recipient.startswith("contact/"):
            latest[recipient.removeprefix("contact/")] = {"update": update_id, "state": state, "at": at}
    people = select(contacts.c.account, contacts.c.contact, contacts.c.name)
    rows = sorted(select_in(connection, people, contacts.c.contact, latest), key=lambda row: row[:2])
    told = [ToldContact.model_validate(row._asdict() | latest[row.contact]) for row in rows]
    return IncidentEmails(contacts=told, updates={id: dict(states) for id, states in counts.items()})
