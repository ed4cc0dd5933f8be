"""Hand a ticket over to a colleague: they get an email, and the ticket waits for their reply."""

from __future__ import annotations

from urllib.parse import quote

from sqlalchemy import Connection

from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.own_addresses import is_our_mailbox
from services.support.mail.writing.translations import severity_names
from services.support.notifications.customer_names import read_customer_names
from services.support.people.staff.email_staff import email_staff
from services.support.people.staff.recipients import list_ticket_staff
from services.support.settings import SupportSettings
from services.support.tickets.subscriptions.accepted_terms import local_zone, read_severity_words
from services.support.tickets.ticket_commands import find_person
from services.support.tickets.ticket_events import get_ticket, note_customer_message
from shared.alerts.wording import AlertText, alert_locale, name_origin
from shared.clock import Clock


def hand_over(connection: Connection, settings: SupportSettings, ticket: str, clock: Clock) -> None:
    """Email a ticket's new assignee, unless they took the ticket. The caller holds the lock "contacts"."""
    settings = apply_profile(connection, settings)
    row, locale = get_ticket(connection, ticket), alert_locale(settings.staff_language)
    if row.assignee in (None, row.assigned_by):
        return
    note_customer_message(connection, ticket)
    (name, address), (by, _) = (find_person(connection, one) for one in (row.assignee, row.assigned_by))
    is_due = row.due_at is not None and row.responded_at is None
    names = severity_names(locale.language) | read_severity_words(connection, clock())[locale.language]
    values = {
        "subject": row.subject,
        "severity": names[row.severity],
        "response_due": is_due and locale.instant(row.due_at, local_zone(connection, settings)),
        "assigned_by": by,
    }
    origin = name_origin(row.account, read_customer_names(connection, [row.account]), locale)
    title = locale.text("assigned", ticket=ticket, origin=origin, name=name)
    rows = [(locale.text(key), value) for key, value in values.items() if value]
    text = AlertText(title, rows, f"/tickets/{quote(ticket, safe='')}", locale.text("console"))
    key = f"{ticket} {row.assignee} {row.assigned_at}"
    to = (
        [address]
        if address and not is_our_mailbox(address, settings)
        else list_ticket_staff(connection, settings)
    )
    email_staff(connection, settings, key, "assigned", text, clock, to=to, named=[row])
