"""Hand a ticket over to a colleague: they get an email, and the ticket waits for their reply."""

from __future__ import annotations

from typing import Any
from urllib.parse import quote

from sqlalchemy import Connection, Row, select

from services.support.email.writing.translations import severity_names
from services.support.installation.profile.overrides import apply_profile
from services.support.notifications.staff_alerts import email_staff
from services.support.settings import SupportSettings
from services.support.subscriptions.accepted_terms import local_zone
from services.support.tables import outgoing_emails, staff
from services.support.tickets.ticket_events import get_ticket, note_customer_message
from shared.alerts.wording import AlertText, alert_locale
from shared.clock import Clock


def hand_over(connection: Connection, settings: SupportSettings, ticket: str, clock: Clock) -> None:
    """Tell a ticket's new assignee, unless they took it themselves. The caller holds the lock "contacts"."""
    settings = apply_profile(connection, settings)
    row, locale = get_ticket(connection, ticket), alert_locale(settings.staff_language)
    if row.assignee in (None, row.assigned_by):
        return
    note_customer_message(connection, ticket)
    (name, address), (by, _) = (_find_person(connection, one) for one in (row.assignee, row.assigned_by))
    is_due = row.due_at is not None and row.responded_at is None
    values = {
        "subject": row.contact and row.subject,  # an email is erased with a contact, never with a stranger
        "severity": severity_names(locale.language)[row.severity],
        "response_due": is_due and locale.instant(row.due_at, local_zone(connection, settings)),
        "assigned_by": by,
    }
    # With the ticket's number in brackets, a reply to this email would be passed on to the customer.
    title = locale.text("assigned", ticket=ticket, account=row.account, name=name)
    rows = [(locale.text(key), value) for key, value in values.items() if value]
    text = AlertText(title, rows, f"/tickets/{quote(ticket, safe='')}", locale.text("console"))
    key, to = f"{ticket} {row.assignee} {row.assigned_at}", [address] if address else settings.staff
    email_staff(connection, settings, key, "assigned", text, clock, row.contact, to)


def awaits_assignee(connection: Connection, ticket: Row[Any], author: str | None, sender: str = "") -> bool:
    """Whether a ticket that was handed over still needs its assignee after a reply such as "Max will look
    into it". The reply has an `author` or an email's `sender`; `ticket` is the row from before it."""
    if ticket.waiting_for_customer or ticket.assignee in (None, ticket.assigned_by):
        return False
    is_other_sender = sender and _find_person(connection, ticket.assignee)[1] not in (None, sender)
    if author in (None, ticket.assignee) and not is_other_sender:
        return False
    c = outgoing_emails.c
    theirs = select(c.id).filter_by(ticket=ticket.ticket, purpose="reply", author=ticket.assignee)
    return connection.scalar(theirs.where(c.created_at > ticket.assigned_at)) is None


def _find_person(connection: Connection, person: str | None) -> tuple[str | None, str | None]:
    """The name and address of a member of staff. Somebody who was removed has no address."""
    if (row := connection.execute(select(staff).filter_by(person=person)).first()) is None:
        return person, None
    return row.name, row.email.lower() if row.email and row.roles != [] else None
