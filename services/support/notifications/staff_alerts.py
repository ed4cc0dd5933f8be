"""Emails the status service's alerts to staff."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Row, select

from garant.choices import Role
from garant.client.support.notifications import AlertReceipt
from garant.client.support.staff_alerts import (
    MAX_LISTED,
    ConditionChanged,
    IbanChanged,
    StaffAlert,
    UrgentTickets,
)
from services.support.installation.profile.store import apply_profile
from services.support.notifications.customer_names import read_customer_names
from services.support.people.staff.email_staff import email_staff
from services.support.people.staff.recipients import list_alert_recipients
from services.support.settings import SupportSettings
from services.support.tables import (
    OUTAGE_RAISE_KEY,
    outgoing_emails,
    staff,
    staff_email_tickets,
    ticket_events,
    tickets,
)
from shared.alerts.kinds import parse_kinds
from shared.alerts.wording import alert_locale, describe_alert
from shared.database import Clock, lock_name
from shared.database.long_lists import select_in
from shared.database.text_search import is_storable

log = structlog.get_logger()

_ROLES = {
    "target": Role.OPERATIONS,
    "outage": Role.OPERATIONS,
    "budget": Role.OPERATIONS,
    "ticket": Role.SUPPORT,
}
"""The role that each kind of alert is meant for. A test and a change of IBAN are meant for everybody."""


def queue_alert(
    connection: Connection, settings: SupportSettings, alert: StaffAlert, clock: Clock
) -> AlertReceipt:
    """Queue the alert's email for each recipient in the caller's transaction, unless it is already in the
    outbox. Raises InvalidRequest."""
    has_own_email = isinstance(alert.about, ConditionChanged) and alert.about.condition.has_own_email
    if has_own_email or not alert.is_among(parse_kinds(settings.alert_kinds)):
        return AlertReceipt(state="off")
    settings = apply_profile(connection, settings)
    if isinstance(about := alert.about, IbanChanged) and is_storable(about.author or ""):
        name = connection.scalar(select(staff.c.name).where(staff.c.person == about.author))
        if name not in (None, about.author):  # staff IDs say nothing to the reader
            named = about.model_copy(update={"author": f"{name} ({about.author})"})
            alert = alert.model_copy(update={"about": named})
    text = describe_alert(alert, settings.staff_language)
    role = (
        about.condition.role if isinstance(about, ConditionChanged) else _ROLES.get(about.type.split(".")[0])
    )
    to = list_alert_recipients(connection, settings, role)
    if isinstance(about, UrgentTickets):
        ids = _email_urgent_tickets(connection, settings, alert, about, clock, to)
    else:
        ids = email_staff(connection, settings, alert.alert, about.type, text, clock, to=to)
    return AlertReceipt(state="queued" if to else "no recipient", emails=ids)


def list_told(connection: Connection, ticket_ids: Iterable[str]) -> list[Row[Any]]:
    """The waiting and sent emails to staff that name one of the tickets. Each row has the email's `id`,
    `recipient` and `created_at`, the `ticket`, and the `severity` that the ticket had then."""
    sent, named = outgoing_emails.c, staff_email_tickets.c
    query = select(sent.id, sent.recipient, sent.created_at, named.ticket, named.severity)
    query = query.join(staff_email_tickets, named.email == sent.id)
    return select_in(
        connection, query.where(sent.state.in_(("waiting", "accepted"))), named.ticket, ticket_ids
    )


def _email_urgent_tickets(
    connection: Connection,
    settings: SupportSettings,
    alert: StaffAlert,
    about: UrgentTickets,
    clock: Clock,
    to: Sequence[str],
) -> list[str]:
    """Queue the alert with the tickets' subjects. It leaves out the tickets that a recipient already knows
    to be urgent, usually from the email about a new ticket. A ticket that was raised only because its outage
    became known is no news either to those who were told of it."""
    lock_name(connection, "contacts")
    urgent = [*about.tickets, *about.unlisted]
    listed = {one.ticket: one for one in urgent if is_storable(one.ticket + one.account)}
    found = select_in(connection, select(tickets), tickets.c.ticket, listed)
    rows = {row.ticket: row for row in found if row.account == listed[row.ticket].account}
    names = read_customer_names(connection, (one.account for one in listed.values())) | alert.customer_names
    e, keys = ticket_events.c, [OUTAGE_RAISE_KEY + ticket for ticket in rows]
    raises = select_in(connection, select(e.ticket, e.recorded_at), e.idempotency_key, keys)
    by_outage = {row.ticket for row in raises if row.recorded_at >= listed[row.ticket].at}
    known = {
        (told.recipient, told.ticket)
        for told in list_told(connection, rows)
        if told.ticket in by_outage or (told.severity == "down" and told.created_at >= listed[told.ticket].at)
    }
    locale, unnamed, ids = alert_locale(settings.staff_language), about.count - len(urgent), []
    for address in dict.fromkeys(one.lower() for one in to):
        news = [one for one in urgent if (address, one.ticket) not in known]
        if not news and unnamed <= 0:
            continue
        news = news or about.tickets  # nothing says whether the recipient knows of the unnamed tickets
        theirs = about.model_copy(update={"tickets": news[:MAX_LISTED], "count": len(news) + unnamed})
        text = describe_alert(
            alert.model_copy(update={"about": theirs, "customer_names": names}), locale.language
        )
        named, lines = [rows[one.ticket] for one in news if one.ticket in rows], list(text.rows)
        for place, one in enumerate(theirs.tickets):  # the text begins with a row for each ticket
            if one.ticket in rows and (subject := rows[one.ticket].subject):
                lines[place] = lines[place][0], f"{locale.text('quoted', text=subject)}. {lines[place][1]}"
        text = replace(text, rows=lines)
        ids += email_staff(
            connection, settings, alert.alert, about.type, text, clock, to=[address], named=named
        )
    return ids
