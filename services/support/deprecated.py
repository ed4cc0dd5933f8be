"""Functions that Garant no longer uses, but keeps because earlier releases exposed them."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import structlog
from sqlalchemy import Connection, Engine
from sqlalchemy.exc import DBAPIError

from garant.client.support.contacts import Recipient
from garant.time import DAY
from services.support.installation.profile.store import apply_profile
from services.support.notifications.staff_alerts import email_staff
from services.support.settings import SupportSettings
from services.support.subscriptions.accepted_terms import local_zone
from services.support.tickets.people.participants import read_participants
from services.support.tickets.ticket_events import get_ticket
from shared.alerts.kinds import parse_kinds
from shared.alerts.wording import AlertText, alert_locale, describe_expiry
from shared.database import Clock, write_transaction
from shared.security.certificate_watch import RUNBOOK, Expiry, list_expiring

log = structlog.get_logger()

_CHECK_EVERY_S = 10.0
_REMINDERS_MS = (7 * DAY, DAY, 0)
"""The times before a certificate's expiry at which staff get a reminder email."""


async def alert_of_certificates(engine: Engine, settings: SupportSettings, clock: Clock) -> None:
    """Emails staff about expiring certificates. Checks every 10 seconds until the task is cancelled."""
    while True:
        if (expiring := list_expiring()) and parse_kinds(settings.alert_kinds):
            try:
                await asyncio.to_thread(queue_certificate_alerts, engine, settings, expiring, clock)
            except DBAPIError as error:
                log.warning("support.certificate-alerts.waiting", kind=type(error).__name__)
        await asyncio.sleep(_CHECK_EVERY_S)


def queue_certificate_alerts(
    engine: Engine, settings: SupportSettings, expiring: Sequence[Expiry], clock: Clock
) -> None:
    """Queues the alert or reminder that is due for each expiring certificate, unless it was queued before."""
    with write_transaction(engine) as connection:
        locale, now = alert_locale(apply_profile(connection, settings).staff_language), clock()
        rows = [(locale.text("certificate_advice"), RUNBOOK)]
        for one in expiring:
            title = describe_expiry(one.name, one.at, now, local_zone(connection, settings), locale.language)
            reminder = sum(one.at - now <= left for left in _REMINDERS_MS)
            text = AlertText(title, rows, "/system", locale.text("console"))
            email_staff(connection, settings, f"{one.name} {one.at} {reminder}", "certificate", text, clock)


def find_others(connection: Connection, settings: SupportSettings, ticket: str, to: Recipient) -> list[str]:
    """The email addresses of the ticket's participants, except our own addresses and the recipient `to`."""
    others = read_participants(connection, settings, get_ticket(connection, ticket)).others
    return [one for one in others if one != to.address.lower()]
