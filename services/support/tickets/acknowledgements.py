"""Acknowledge a new ticket by an email that says when the first response is due, or that none is promised.

The email waits for the deadline that the SLA service works out, unless the terms promise none
(`without_support.py`). It does not count as a first response.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, func, select

from garant.choices import Language
from garant.client.support.contacts import NO_CUSTOMER, Recipient
from garant.client.support.outages import TicketIncident, TicketOutage
from garant.time import HOUR
from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.threads import reply_subject
from services.support.mail.writing.render_email import RenderedEmail, render_email
from services.support.mail.writing.translations import email_locale, format_instant, severity_names
from services.support.mail.writing.write_email import NO_AUTOMATIC_REPLIES
from services.support.metrics import AcknowledgementResult
from services.support.people.contacts.tagged_addresses import find_by_sender
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.participants.participant_choices import address_digest
from services.support.tickets.participants.participants import read_participants
from services.support.tickets.subscriptions.accepted_terms import local_zone, read_severity_words
from services.support.tickets.ticket_emails import queue_ticket_email
from services.support.tickets.ticket_events import update_ticket
from shared.clock import Clock
from shared.database.queues import report_failure

_PURPOSES = ("acknowledgement", "uncovered")
_HEADERS = (("Auto-Submitted", "auto-replied"), NO_AUTOMATIC_REPLIES)
"""The headers that suppress automatic replies. RFC 3834 asks for Auto-Submitted. Microsoft Exchange ignores
that header and needs X-Auto-Response-Suppress."""


def acknowledge_ticket(
    connection: Connection, settings: SupportSettings, ticket: Row[Any], due_at: int | None, clock: Clock
) -> AcknowledgementResult:
    """Email an acknowledgement, once, to the person who opened the ticket (a row of `tickets`). It gives the
    deadline `due_at` (ms) or, if that is None, says that no subscription covers the ticket. If the terms
    include no support, it only confirms receipt. One address gets at most `acknowledgements_per_hour`."""
    if ticket.acknowledged:
        return "unwanted"
    update_ticket(connection, ticket.ticket, acknowledged=True)
    if ticket.responded_at is not None or ticket.status == "withdrawn":
        return "unwanted"
    try:
        with connection.begin_nested():
            return _acknowledge_people(connection, settings, ticket, due_at, clock)
    except Exception as error:  # the ticket still gets its deadline, and the customer gets the reply
        report_failure("support.acknowledgements", ticket.ticket, error)
        return "failed"


def _acknowledge_people(
    connection: Connection, settings: SupportSettings, ticket: Row[Any], due_at: int | None, clock: Clock
) -> AcknowledgementResult:
    people = read_participants(connection, settings, ticket)
    to = people.recipient
    if to is None:
        return "nobody"
    # Only for a known account, or any stranger could make us write to a list of people with one email.
    for address in people.also_asked if ticket.account != NO_CUSTOMER else ():
        other = Recipient(address, "", to.language, to.contact)
        _queue_acknowledgement(
            connection, settings, ticket, other, due_at, clock, address_digest(address)[:24]
        )
    return _queue_acknowledgement(connection, settings, ticket, to, due_at, clock)


def _queue_acknowledgement(
    connection: Connection,
    settings: SupportSettings,
    ticket: Row[Any],
    to: Recipient,
    due_at: int | None,
    clock: Clock,
    key: str = "",
) -> AcknowledgementResult:
    if _count_recent(connection, to.address, clock) >= settings.acknowledgements_per_hour:
        return "too-many"
    purpose = "uncovered" if due_at is None and not ticket.without_support else "acknowledgement"
    zone, settings, now = local_zone(connection, settings), apply_profile(connection, settings), clock()
    names = read_severity_words(connection, now)[to.language]
    reader = find_by_sender(connection, to.address) if ticket.incident else None
    is_contact = reader is not None and reader.account == ticket.account
    rendered = render_acknowledgement(
        settings, ticket, to, due_at, now, zone, ticket.without_support, names, is_contact=is_contact
    )
    queued = queue_ticket_email(connection, settings, ticket, to, purpose, rendered, clock, key, _HEADERS)
    return "written" if queued else "nobody"


def render_acknowledgement(
    settings: SupportSettings,
    ticket: Row[Any],
    to: Recipient,
    due_at: int | None,
    now: int,
    zone: str = "",
    without_support: bool = False,
    own_names: dict[str, str] | None = None,
    *,
    is_contact: bool = False,
) -> RenderedEmail:
    """Render the email that confirms a ticket and gives its deadline `due_at` (ms). If `due_at` is None, the
    email says that no subscription covers the ticket. With `without_support`, it just omits the deadline.
    `zone` defaults to the settings' zone. `own_names` are the vendor's names for the severities. `is_contact`
    says that the recipient is the customer's contact."""
    zone = zone or settings.zone
    values: dict[str, Any] = {
        "subject": reply_subject(ticket.ticket, ticket.subject or ""),
        "name": to.name,
        "ticket": ticket.ticket,
        "sender": settings.sender_name,
    }
    if due_at is None and not without_support:
        values["subscription_ended"] = ticket.account != NO_CUSTOMER
        return render_email("uncovered", to.language, values)
    values |= {
        "severity": (severity_names(to.language) | (own_names or {}))[ticket.severity],
        "is_down": ticket.severity == "down",
        "due": "" if due_at is None else format_instant(due_at, zone, to.language),
        "zone": zone,
        "late": due_at is not None and due_at <= now,
        "outage": _describe_outage(ticket, to.language, zone),
        "incident": _describe_incident(settings, ticket, to.language, zone, is_contact=is_contact),
    }
    return render_email("acknowledgement", to.language, values)


def _describe_outage(ticket: Row[Any], language: Language, zone: str) -> dict[str, str] | None:
    if (stored := getattr(ticket, "outage", None)) is None:  # a caller's own row may lack the column
        return None
    outage = TicketOutage.model_validate(stored)
    return {
        "down": email_locale(language).listing(outage.names[language]),
        "since": format_instant(outage.starts_at, zone, language),
        "until": format_instant(outage.ends_at, zone, language) if outage.ends_at else "",
    }


def _describe_incident(
    settings: SupportSettings, ticket: Row[Any], language: Language, zone: str, *, is_contact: bool
) -> dict[str, str] | None:
    """The template values for the incident noted on the ticket, if any. An incident without a public page may
    be private, so only contacts are told of it, with a link to the portal."""
    if (stored := getattr(ticket, "incident", None)) is None:
        return None
    incident = TicketIncident.model_validate(stored)
    if not incident.url and not is_contact:
        return None
    in_portal = settings.portal_url and f"{settings.portal_url}/incidents/{incident.incident}"
    return {
        "title": incident.title.get(language, ""),
        "opened": format_instant(incident.opened_at, zone, language),
        "url": incident.url.get(language, in_portal),
    }


def _count_recent(connection: Connection, address: str, clock: Clock) -> int:
    """How many acknowledgements the address got within the last hour."""
    c = outgoing_emails.c
    return connection.execute(
        select(func.count()).where(
            c.recipient == address, c.created_at > clock() - HOUR, c.purpose.in_(_PURPOSES)
        )
    ).scalar_one()
