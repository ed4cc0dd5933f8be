"""Write the emails of pending notifications, choosing the recipients and using the current figures."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any
from urllib.parse import quote

import structlog
from sqlalchemy import Connection, Engine, Row, select

from garant import events
from garant.choices import Language
from garant.client.support.contacts import Recipient
from garant.events.codec import decode_emitted_event
from garant.time import MINUTE, SECOND, Instant
from services.support import metrics
from services.support.installation.profile.store import apply_profile
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.sending.outbox import get_email, make_id
from services.support.notifications.customer_emails import queue_notice
from services.support.notifications.customer_names import read_customer_names
from services.support.notifications.pending_notifications import ObsoleteNotification, set_state
from services.support.notifications.quota_notices import QuotaUnsettled, settle_quota_notice
from services.support.notifications.template_values import deadline_values, quota_values, terms_values
from services.support.notifications.terms_notices import PlanAwaited, TermsUnknown, find_notice
from services.support.notifications.ticket_news import announce_tickets
from services.support.people.contacts.contacts import list_notified_contacts
from services.support.people.staff.named_tickets import record_named_tickets
from services.support.people.staff.recipients import list_ticket_staff
from services.support.settings import SupportSettings
from services.support.tables import PENDING, notifications, quotas, subscriptions, tickets
from services.support.tickets.apply_events import is_about_resolution
from services.support.tickets.subscriptions.accepted_terms import (
    accepted_terms,
    keeps_built_in_terms,
    local_zone,
    read_severity_words,
)
from services.support.tickets.subscriptions.plans import read_subscription_names, read_terms
from shared.alerts.wording import alert_locale, name_customer
from shared.calendar import add_months, local_date, term_of
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.database.queues import report_failure, rest_until_work, run_queue, select_due
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_QUEUE = "support.notifications"
_MOST_AT_ONCE = 50
_LOOK_EVERY_S = 1.0
_YEAR_MONTHS = 12
_RETRY_RECIPIENT_MS = MINUTE
_RETRY_FAILED_MS = 10 * MINUTE
_RETRY_TERMS_MS = 2 * SECOND
_RETRY_UNCHOSEN_MS = 10 * MINUTE

Values = Callable[[Language], dict[str, Any]]
IsReleased = Callable[[str], bool]
"""Takes the id of a notification about new terms, and says if its email may be queued. See `NoticeGate`."""


async def write_notifications(
    engine: Engine,
    settings: SupportSettings,
    clock: Clock,
    progress: Callable[[], None],
    is_released: IsReleased = lambda _: True,
) -> None:
    """Queue emails until cancelled: the pending notifications, and the emails that tell staff of new tickets
    and replies. Database errors are raised."""

    def write() -> int:
        announce_tickets(engine, settings, clock)
        return write_due_notifications(engine, settings, clock, is_released)

    await run_queue(
        _QUEUE, partial(asyncio.to_thread, write), progress, rest_until_work(engine, _LOOK_EVERY_S)
    )


def write_due_notifications(
    engine: Engine, settings: SupportSettings, clock: Clock, is_released: IsReleased = lambda _: True
) -> int:
    """Write the emails of due notifications in one transaction. Returns the number of notifications."""
    now, c = clock(), notifications.c
    due = select_due(notifications, now).where(c.state.in_(PENDING))
    with read_transaction(engine) as connection:
        if connection.scalar(due.with_only_columns(c.notification).order_by(None).limit(1)) is None:
            return 0
    with write_transaction(engine) as connection:
        lock_name(connection, "contacts")  # nobody may be erased while an email to them is written
        # Skip a notification that another transaction is cancelling: waiting for it could deadlock.
        rows = connection.execute(due.limit(_MOST_AT_ONCE).with_for_update(skip_locked=True)).all()
        for row in rows:
            if row.kind == "terms" and not is_released(row.notification):
                reason = "waits for the latest terms and subscriptions"
                set_state(connection, row.notification, row.state, reason, now + _RETRY_TERMS_MS)
                continue
            try:
                with connection.begin_nested():
                    _write_notification(connection, settings, row, now)
            except Exception as error:
                reason = report_failure(_QUEUE, row.notification, error)
                set_state(connection, row.notification, row.state, reason, now + _RETRY_FAILED_MS)
        failpoint("notifications.writing")
    return len(rows)


def _write_notification(
    connection: Connection, settings: SupportSettings, row: Row[Any], now: Instant
) -> None:
    try:
        values, recipients = _find_content(connection, settings, row, now)
    except QuotaUnsettled as unsettled:
        set_state(connection, row.notification, "pending", str(unsettled), unsettled.until)
        return
    except TermsUnknown:
        retry_at = now + _RETRY_TERMS_MS
        set_state(connection, row.notification, "pending", "waits for the terms document", retry_at)
        return
    except PlanAwaited as awaited:
        wait_ms = _RETRY_TERMS_MS if now - row.recorded_at < MINUTE else MINUTE
        set_state(connection, row.notification, "pending", str(awaited), now + wait_ms)
        return
    except ObsoleteNotification as obsolete:
        set_state(connection, row.notification, "cancelled", str(obsolete))
        metrics.NOTIFICATIONS.labels("cancelled").inc()
        return
    settings = apply_profile(connection, settings)
    written = [_write_email(connection, settings, row, recipient, values, now) for recipient in recipients]
    if not any(written):
        reason = "there is no recipient with a valid address"
        set_state(connection, row.notification, "no-recipient", reason, now + _RETRY_RECIPIENT_MS)
        return
    set_state(connection, row.notification, "written")
    metrics.NOTIFICATIONS.labels("written").inc()
    log.info("notification.written", notification=row.notification, emails=sum(written))


def _list_contacts(connection: Connection, account: str) -> list[Recipient]:
    return [
        Recipient(contact.addresses[0], contact.name, contact.language, contact.contact)
        for contact in list_notified_contacts(connection, account)
    ]


def _find_content(
    connection: Connection, settings: SupportSettings, row: Row[Any], now: Instant
) -> tuple[Values, Sequence[Recipient]]:
    """The current template values of a notification's email, and its recipients. Raises ObsoleteNotification
    if no email is needed, and TermsUnknown, PlanAwaited or QuotaUnsettled if the email has to wait."""
    event, zone = decode_emitted_event(row.event.encode()), local_zone(connection, settings)
    match event:
        case events.QuotaWarned():
            return _find_quota(connection, settings, row, event, now)
        case (
            events.ResponseAtRisk()
            | events.ResponseMissed()
            | events.ResolutionAtRisk()
            | events.ResolutionMissed()
        ):
            ticket = connection.execute(select(tickets).where(tickets.c.ticket == event.ticket)).one_or_none()
            if ticket is not None:
                _check_warning(row, ticket, is_about_resolution(event))
            severity = None if ticket is None else ticket.severity
            names, url = read_severity_words(connection, now), settings.console_url
            language = apply_profile(connection, settings).staff_language
            values = deadline_values(event, severity, language, zone, url, names[language])
            customers = read_customer_names(connection, [event.account])
            values["account"] = name_customer(event.account, customers, alert_locale(language))
            values["ticket_subject"] = ticket and ticket.subject
            staff = [Recipient(address, "", language) for address in list_ticket_staff(connection, settings)]
            return lambda _: values, staff
        case events.TermsNoticeDue():
            notice = find_notice(connection, event, local_date(now, zone))
            default = apply_profile(connection, settings).default_language
            return (
                lambda one: terms_values(event, notice.terms, one, notice.before, notice.plans, default),
                _list_contacts(connection, row.account),
            )
    raise AssertionError(f"nobody is notified of {type(event).__name__}")


def _check_warning(row: Row[Any], ticket: Row[Any], is_resolution: bool) -> None:
    """Raises ObsoleteNotification if a warning about a ticket's deadline is no longer needed. For example,
    staff may have answered, and the SLA service may not know that yet."""
    if not is_resolution and ticket.responded_at is not None:
        raise ObsoleteNotification("the ticket was answered")
    if not is_resolution and ticket.without_support:
        raise ObsoleteNotification("no response time was promised")
    if (is_resolution and ticket.status != "open") or (ticket.status, row.kind) == ("withdrawn", "at-risk"):
        raise ObsoleteNotification(f"the ticket was {ticket.status}")
    if ticket.status != "open" and row.state == "no-recipient":
        raise ObsoleteNotification(f"the ticket was {ticket.status} before there was a recipient")


def _find_quota(
    connection: Connection, settings: SupportSettings, row: Row[Any], event: events.QuotaWarned, now: Instant
) -> tuple[Values, Sequence[Recipient]]:
    """A quota email's current values and recipients. Raises ObsoleteNotification and QuotaUnsettled."""
    versions = accepted_terms(connection)
    if not versions.is_promised_on(event.year_starts_on):
        raise ObsoleteNotification("no quota was promised for that year")
    c = quotas.c
    same_year = (c.subscription == event.subscription) & (c.year_starts_on == event.year_starts_on)
    year = connection.execute(select(quotas).where(same_year)).one()
    misinformed = settle_quota_notice(connection, row, event, year, now)
    recipients = _list_contacts(connection, row.account)
    if misinformed and not (recipients := [one for one in recipients if one.contact in misinformed]):
        raise ObsoleteNotification("the contacts who were warned get no notifications any more")
    subscription = connection.execute(
        select(subscriptions).where(subscriptions.c.subscription == event.subscription)
    ).one_or_none()
    year_ends_on, ends_on = add_months(event.year_starts_on, _YEAR_MONTHS), None
    if subscription is not None:
        _, year_ends_on = term_of(event.year_starts_on, subscription.starts_on, _YEAR_MONTHS)
        ends_on = subscription.ends_on
    renews = ends_on is None or ends_on > year_ends_on
    until = year_ends_on if ends_on is None else min(year_ends_on, ends_on)
    zone = local_zone(connection, settings)
    today = local_date(now, zone)
    if until <= today:
        raise ObsoleteNotification("the subscription year is over")
    # A warning that an earlier release has sent is taken back even while no terms are chosen.
    if not (misinformed or versions.on(event.year_starts_on).number or keeps_built_in_terms(connection)):
        raise QuotaUnsettled(now + _RETRY_UNCHOSEN_MS, "waits until somebody chooses the built-in terms")
    response_times = read_terms(connection, event.subscription, today).support is not None
    if renews and read_terms(connection, event.subscription, year_ends_on).quota is None:
        renews = response_times = False  # other terms follow, of which this email says nothing
    names = read_subscription_names(connection, event.account, today)

    def values(language: Language) -> dict[str, Any]:
        return quota_values(
            names.get(event.subscription, event.subscription),
            event.percent,
            year.used_minutes,
            year.quota_minutes,
            event.year_starts_on,
            until,
            renews=renews,
            as_of=now,
            language=language,
            zone=zone,
            response_times=response_times,
            is_corrected=bool(misinformed),
        ) | {"hours_path": f"/hours/{event.year_starts_on}/{quote(event.subscription)}"}

    return values, recipients


def _write_email(
    connection: Connection,
    settings: SupportSettings,
    row: Row[Any],
    to: Recipient,
    values: Values,
    now: Instant,
) -> bool:
    """Queue the email to one person. Returns False if none can be sent to that address."""
    id = f"{row.notification}/{make_id(to.contact or 'staff:' + to.address)}"
    about = {"account": row.account, "notification": row.notification}
    is_new = queue_notice(connection, settings, id, row.kind, to, values(to.language), now, (), **about)
    if is_new and row.ticket is not None:
        named = connection.execute(select(tickets).where(tickets.c.ticket == row.ticket)).all()
        subject = parse_email(get_email(connection, id).data).subject
        record_named_tickets(connection, id, subject, named)
    return is_new is not None
