"""Tell a member of staff at once that what they wrote about a ticket has not reached the customer."""

from __future__ import annotations

from urllib.parse import quote

from sqlalchemy import Connection, func, select

from garant.time import DAY, HOUR
from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.forwards import is_forward
from services.support.people.staff.email_staff import email_staff
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.inbox.classify_email import Decision
from services.support.tickets.inbox.email_context import EmailContext
from services.support.tickets.inbox.received_email import ReceivedEmail
from services.support.tickets.inbox.staff_email import is_written_by_program, went_to_others
from services.support.tickets.ticket_events import get_ticket
from shared.alerts.wording import AlertText, alert_locale
from shared.clock import Clock

_MOST_PER_HOUR = 10
"""This many notices to one person end a loop with an absence notice that passes for a person's email."""


def report_unsent_answer(
    connection: Connection,
    settings: SupportSettings,
    email: ReceivedEmail,
    number: int,
    context: EmailContext,
    decision: Decision,
    clock: Clock,
) -> None:
    """Email the author if email `number` may be meant for the customer, but became a note or went into
    quarantine. The caller holds the inbox's lock, so nobody is erased meanwhile."""
    is_unsent = decision.is_note or decision.state == "quarantined"
    is_new = email.received_at > clock() - DAY
    if not (is_unsent and is_new and _may_be_answer(settings, email, context)):
        return
    c = outgoing_emails.c
    lately = select(func.count()).where(c.recipient == email.sender, c.created_at > clock() - HOUR)
    if connection.execute(lately.where(c.id.startswith("alert/unsent-"))).scalar_one() >= _MOST_PER_HOUR:
        return
    locale, ticket = alert_locale(apply_profile(connection, settings).staff_language), decision.ticket
    if ticket is None:
        title, why, link = locale.text("unsent_answer"), "unsent_in_quarantine", "console"
        path, named = f"/tickets/quarantine/{number}", []
    else:
        title, why, link = locale.text("unsent_answer_to", ticket=ticket), "unsent_as_note", "send_note"
        path, named = (
            f"/tickets/{quote(ticket, safe='')}?note={number}#reply",
            [get_ticket(connection, ticket)],
        )
    text = AlertText(title, [(locale.text("your_email"), locale.text(why))], path, locale.text(link))
    email_staff(
        connection, settings, f"unsent-{number}", "unsent", text, clock, to=[email.sender], named=named
    )


def _may_be_answer(settings: SupportSettings, email: ReceivedEmail, context: EmailContext) -> bool:
    """Whether a member of staff answered our email about a ticket, or wrote about one to the support address
    alone. Whoever forwards an email, or writes to third parties, knows that the customer does not get it."""
    parsed, subject = email.parsed, context.tickets[0].subject if context.tickets else ""
    return (
        (context.answers_staff_email or bool(context.tickets and email.authenticated_domain))
        and email.addressed_to_us
        and (context.answers_staff_email or not went_to_others(email, settings))
        and not is_written_by_program(email, subject)
        and not is_forward(email.fetched.raw, parsed.subject, parsed.text, subject)
        and context.is_from_team
    )
