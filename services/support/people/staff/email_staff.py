"""Writes an email to members of staff."""

from collections.abc import Sequence
from typing import Any

import structlog
from msgspec.structs import replace
from sqlalchemy import Connection, Row

from garant.client.support.contacts import Recipient
from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.threads import ticket_ids_in
from services.support.mail.sending.outbox import make_id, queue_email
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.write_email import write_email
from services.support.people.staff.named_tickets import record_named_tickets
from services.support.people.staff.recipients import list_alert_recipients
from services.support.settings import SupportSettings
from shared.alerts.wording import AlertText, alert_locale
from shared.database import Clock

log = structlog.get_logger()

_LONGEST_VALUE = 1_000


def email_staff(
    connection: Connection,
    settings: SupportSettings,
    alert: str,
    kind: str,
    text: AlertText,
    clock: Clock,
    contact: str | None = None,
    to: Sequence[str] = (),
    named: Sequence[Row[Any]] = (),
    footer: Sequence[str] = (),
) -> list[str]:
    """Queue an email with `text` for each address in `to`, by default the recipients of alerts, and return
    the emails' ids. An address gets only one email for each `alert` key.

    `named` are the rows of the tickets that the text names; see `record_named_tickets` for the lock that the
    caller needs. `footer` are the paragraphs at the end.
    """
    settings = apply_profile(connection, settings)
    addresses = dict.fromkeys(one.lower() for one in to or list_alert_recipients(connection, settings))
    language, locale = settings.staff_language, alert_locale(settings.staff_language)
    values = {
        "title": text.title,
        "rows": list(text.rows),
        "link_label": text.link_label + locale.text("colon"),
        "url": settings.console_url and settings.console_url + text.path,
        "footer": [locale.text("reply_is_internal"), *footer] if named else footer,
    }
    rendered = render_email("alert", language, values, _LONGEST_VALUE)
    if ticket_ids_in(rendered.subject):  # with "[T-000017]", a reply could be passed on to that customer
        rendered = replace(rendered, subject=rendered.subject.replace("[", "(").replace("]", ")"))
    ids = [make_id("alert", alert, f"staff:{address}") for address in addresses]
    for id, address in zip(ids, addresses, strict=True):
        email = write_email(settings, "alert", id, Recipient(address, "", language), rendered, clock())
        if queue_email(connection, id, "alert", email, contact=contact):
            record_named_tickets(connection, id, rendered.subject, named)
            log.info("alert.queued", email=id, type=kind)
    return ids
