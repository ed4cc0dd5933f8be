"""Emails with the alerts that the status service finds for staff."""

from __future__ import annotations

from collections.abc import Sequence

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, select

from garant.choices import Role
from garant.client.support.contacts import Recipient
from garant.client.support.notifications import AlertReceipt
from garant.client.support.staff_alerts import ConditionChanged, IbanChanged, StaffAlert, UrgentTickets
from services.support.email.sending.outbox import queue_email
from services.support.email.writing.render_email import render_email
from services.support.email.writing.write_email import write_email
from services.support.installation.profile.store import apply_profile
from services.support.notifications.pending_notifications import make_id
from services.support.notifications.recipients import list_alert_recipients
from services.support.settings import SupportSettings
from services.support.tables import staff, tickets
from shared.alerts.kinds import parse_kinds
from shared.alerts.wording import AlertText, alert_locale, describe_alert
from shared.database import Clock, lock_name
from shared.database.text_search import is_storable

log = structlog.get_logger()

_LONGEST_VALUE = 1_000
_ROLES = {
    "target": Role.OPERATIONS,
    "outage": Role.OPERATIONS,
    "budget": Role.OPERATIONS,
    "ticket": Role.SUPPORT,
}
"""Whom each kind of alert is meant for. A test and a change of IBAN are meant for everybody."""


def queue_alert(
    connection: Connection, settings: SupportSettings, alert: StaffAlert, clock: Clock
) -> AlertReceipt:
    """Queue an email to each recipient in the caller's transaction, unless the outbox has it. Raises
    InvalidRequest."""
    has_own_email = isinstance(alert.about, ConditionChanged) and alert.about.condition.has_own_email
    if has_own_email or not alert.is_among(parse_kinds(settings.alert_kinds)):
        return AlertReceipt(state="off")
    settings = apply_profile(connection, settings)
    if isinstance(about := alert.about, IbanChanged) and is_storable(about.author or ""):
        name = connection.scalar(select(staff.c.name).where(staff.c.person == about.author))
        if name not in (None, about.author):  # staff IDs say nothing to the reader
            named = about.model_copy(update={"author": f"{name} ({about.author})"})
            alert = alert.model_copy(update={"about": named})
    text, locale = describe_alert(alert, settings.staff_language), alert_locale(settings.staff_language)
    subject, contact = _find_subject(connection, alert)
    if subject:
        text = replace(text, rows=[*text.rows, (locale.text("subject"), subject)])
    role = (
        about.condition.role if isinstance(about, ConditionChanged) else _ROLES.get(about.type.split(".")[0])
    )
    to = list_alert_recipients(connection, settings, role)
    ids = email_staff(connection, settings, alert.alert, about.type, text, clock, contact, to)
    return AlertReceipt(state="queued" if ids else "no recipient", emails=ids)


def email_staff(
    connection: Connection,
    settings: SupportSettings,
    alert: str,
    kind: str,
    text: AlertText,
    clock: Clock,
    contact: str | None = None,
    to: Sequence[str] = (),
) -> list[str]:
    """Queue `text` for `to`, or else the recipients of alerts, once for `alert`. Returns the emails' ids."""
    settings = apply_profile(connection, settings)
    addresses = dict.fromkeys(one.lower() for one in to or list_alert_recipients(connection, settings))
    language, locale = settings.staff_language, alert_locale(settings.staff_language)
    values = {
        "title": text.title,
        "rows": list(text.rows),
        "link_label": text.link_label + locale.text("colon"),
        "url": settings.console_url and settings.console_url + text.path,
    }
    rendered = render_email("alert", language, values, _LONGEST_VALUE)
    ids = [make_id("alert", alert, f"staff:{address}") for address in addresses]
    for id, address in zip(ids, addresses, strict=True):
        email = write_email(settings, "alert", id, Recipient(address, "", language), rendered, clock())
        if queue_email(connection, id, "alert", email, contact=contact):
            log.info("alert.queued", email=id, type=kind)
    return ids


def _find_subject(connection: Connection, alert: StaffAlert) -> tuple[str, str | None]:
    """The subject of the alert's ticket, and the contact who wrote it. An email is erased with one contact,
    so one about several tickets, or about a stranger's, has no subject."""
    if not isinstance(alert.about, UrgentTickets) or alert.about.count > 1:
        return "", None
    lock_name(connection, "contacts")  # nobody may be erased meanwhile
    c, ticket = tickets.c, alert.about.tickets[0]
    if not is_storable(ticket.ticket + ticket.account):
        return "", None
    is_it = (c.ticket == ticket.ticket) & (c.account == ticket.account) & c.contact.is_not(None)
    row = connection.execute(select(c.subject, c.contact).where(is_it)).one_or_none()
    return (row.subject, row.contact) if row and row.subject else ("", None)
