"""Emails to the subscribers of the status page. The status service requests them with `POST /notifications`.

The status service retries until it gets an answer. An email with a given id is sent only once.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Any

import structlog
from sqlalchemy import Connection, select

from garant.choices import Language
from garant.client.support.contacts import Recipient
from garant.client.support.notifications import NotificationState
from garant.client.support.staff_alerts import SETTLED_MINUTES
from garant.errors import InvalidRequest
from garant.time import MINUTE, Instant, parse_instant
from services.support.installation.profile.store import apply_profile
from services.support.mail.sending.outbox import cancel_waiting, queue_email
from services.support.mail.writing.compose_email import Email
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.translations import email_locale, format_instant
from services.support.mail.writing.write_email import AUTOMATIC_HEADERS, write_email
from services.support.notifications.paused_addresses import find_paused, resume_address
from services.support.people.contacts.contacts import find_by_address
from services.support.people.contacts.opt_outs import read_opt_outs
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.calendar import UnknownZone
from shared.clock import Clock
from shared.database import lock_name
from shared.locales.durations import format_minutes_nowrap
from shared.requests.support.status_notifications import (
    MAX_NAME_LENGTH,
    MAX_TEXT_LENGTH,
    About,
    ComponentChange,
    ComponentsChanged,
    ConfirmSubscription,
    HistoryCorrected,
    IncidentUpdate,
    MaintenanceUpdate,
    StatusNotification,
)
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_NAMES_IN_SUBJECT = 3


def queue_status_notifications(
    connection: Connection,
    settings: SupportSettings,
    notifications: Sequence[StatusNotification],
    clock: Clock,
) -> list[NotificationState]:
    """Queue emails to subscribers in the caller's transaction, and return the state of each. An email whose
    id is already in the outbox is not queued again."""
    settings = apply_profile(connection, settings)
    if any(one.post for one in notifications):
        lock_name(connection, "contacts")  # the same post may be queued for customers just now
    now = clock()  # each gets a time of its own: the relay gets them in this order
    states = [
        NotificationState(id=one.id, state=_queue(connection, settings, one, Instant(now + number)))
        for number, one in enumerate(notifications)
    ]
    failpoint("status-notifications.queueing")
    return states


def _queue(
    connection: Connection, settings: SupportSettings, notification: StatusNotification, now: Instant
) -> str:
    c = outgoing_emails.c
    ids = [notification.id]  # an earlier release may have queued it under this id, even for a post
    if notification.post:
        ids.append(_choose_id(connection, notification.post, notification))
    state = connection.scalar(select(c.state).where(c.id.in_(ids)))
    if state is not None:
        return str(state)
    if notification.about.kind != "confirm" and (obstacle := _find_obstacle(connection, notification, now)):
        return obstacle
    if notification.replaces:
        outdated = c.id.in_(notification.replaces), c.contact == notification.contact
        cancel_waiting(connection, *outdated, reason="outdated by a later email")
    queue_status_email(connection, settings, notification.model_copy(update={"id": ids[-1]}), now)
    return "waiting"


def _find_obstacle(connection: Connection, notification: StatusNotification, now: int) -> str | None:
    """Why the subscriber gets no email, or None. A confirmed sign-up overrides older opt-outs and bounces."""
    address, signed_up_at = notification.to, notification.signed_up_at or 0
    if any(at >= signed_up_at for at in read_opt_outs(connection, address).values()):
        return "opted_out"
    if not find_paused(connection, now, [address]):
        return None
    resume_address(connection, address, signed_up_at)
    return "bouncing" if find_paused(connection, now, [address]) else None


def contact_email_id(post: str, contact: str) -> str:
    """The id of a contact's email about a post. It is fixed, so the contact gets the post only once."""
    return f"{post}/contact/{contact}"


def _choose_id(connection: Connection, post: str, notification: StatusNotification) -> str:
    """The id of a subscriber's email about a post. A subscriber who is also a customer's contact gets the id
    from `contact_email_id`, so that they are not emailed twice. If that person has subscribed twice, the
    second subscription still gets an email of its own."""
    if contact := find_by_address(connection, notification.to):
        id, c = contact_email_id(post, contact.contact), outgoing_emails.c
        holder = connection.scalar(select(c.contact).where(c.id == id))
        if holder in (None, contact.contact, notification.contact):
            return id
    return f"{post}/{notification.contact}"


def queue_status_email(
    connection: Connection,
    settings: SupportSettings,
    notification: StatusNotification,
    now: Instant,
    account: str | None = None,
) -> bool:
    """Queues the email to a subscriber, or to a contact of `account`. Returns whether it is new."""
    id, kind = notification.id, notification.about.kind
    incident = notification.post.split("/")[1] if notification.post and kind == "incident" else None
    email = write_status_email(settings, notification, now, is_customer=account is not None)
    purpose, contact = f"status-{kind}", notification.contact
    if is_new := queue_email(
        connection, id, purpose, email, contact=contact, account=account, incident=incident
    ):
        log.info("status_notification.queued", email=id, kind=kind)
    return is_new


def write_status_email(
    settings: SupportSettings, notification: StatusNotification, now: Instant, *, is_customer: bool = False
) -> Email:
    """Write a status page email, with an unsubscribe link in its text and headers (RFC 2369). An https link
    works with one click (RFC 8058). Raises InvalidRequest if the time zone is unknown."""
    about, unsubscribe_url = notification.about, notification.unsubscribe_url
    purpose = f"status-{about.kind}"
    values = notification.model_dump(include={"vendor", "product", "zone", "page_url", "unsubscribe_url"})
    values |= _values(about, notification.language, notification.zone)
    values |= {"is_customer": is_customer, "support_address": settings.address}
    post_mortem = about.post_mortem if isinstance(about, IncidentUpdate) else ""
    rendered = render_email(purpose, notification.language, values, MAX_TEXT_LENGTH, post_mortem)
    headers = list(AUTOMATIC_HEADERS)
    if unsubscribe_url:
        headers.append(("List-Unsubscribe", f"<{unsubscribe_url}>"))
        if unsubscribe_url.startswith("https://"):
            headers.append(("List-Unsubscribe-Post", "List-Unsubscribe=One-Click"))
    return write_email(
        settings,
        purpose,
        notification.id,
        Recipient(notification.to, "", notification.language, notification.contact),
        rendered,
        now,
        sender_name=settings.vendor,
        headers=tuple(headers),
    )


def _values(about: About, language: Language, zone: str) -> dict[str, Any]:
    def moment(text: str) -> str:
        try:
            return format_instant(parse_instant(text), zone, language)
        except UnknownZone as error:
            raise InvalidRequest(f"zone: {error}") from None

    match about:
        case ConfirmSubscription():
            return {
                "confirm_url": about.confirm_url,
                "hours": about.hours,
                "components": _names_for_subject(about.components, language),
            }
        case ComponentsChanged():
            names = [one.name for one in about.components] + [""] * about.unlisted
            return {
                "down": about.condition == "down",
                "names": _names_for_subject(names, language),
                "unlisted": about.unlisted,
                "minutes": SETTLED_MINUTES,
                "several": len(about.components) > 1,
                "changes": [_change(one, moment(one.at)) for one in about.components],
            }
        case IncidentUpdate():
            return {
                "title": about.title,
                "status": about.status,
                "is_post_mortem": about.is_post_mortem,
                "paragraphs": () if about.post_mortem else about.paragraphs,
                "at": moment(about.at),
                "components": _all_names(about.components, language),
                "url": about.url,
            }
        case MaintenanceUpdate():
            return {
                "phase": about.phase,
                "moved": about.moved,
                "title": about.title,
                "paragraphs": about.paragraphs if about.phase in ("announced", "running") else (),
                "starts": moment(about.starts_at),
                "ends": moment(about.ends_at),
                "names": _names_for_subject(about.components, language),
                "components": _all_names(about.components, language),
            }
        case HistoryCorrected():
            return {
                "names": _names_for_subject(about.components, language),
                "components": _all_names(about.components, language),
                "periods": [_format_period(one, language) for one in about.periods],
            }


def _change(component: ComponentChange, at: str) -> dict[str, str]:
    def length(ms: int) -> str:  # rounded as on the status page
        return format_minutes_nowrap(max((ms + MINUTE // 2) // MINUTE, 1))

    lasted = "" if component.lasted_ms is None else length(component.lasted_ms)
    gap = length(component.gap_ms) if component.gap_ms else ""
    return {"name": component.name, "at": at, "lasted": lasted, "gap": gap}


def _format_period(text: str, language: Language) -> str:
    """A day ("2026-11-20") or a month ("2026-11") in words."""
    if len(text) == len("2026-11"):
        return email_locale(language).month(date.fromisoformat(f"{text}-01"))
    return email_locale(language).day(date.fromisoformat(text))


def _names_for_subject(names: Sequence[str], language: Language) -> str:
    """Join the first few names, shortened for a subject line, and add the count of the others."""
    return _join_names(
        [one if len(one) <= 60 else one[:59] + "…" for one in names], _NAMES_IN_SUBJECT, language
    )


def _all_names(names: Sequence[str], language: Language) -> str:
    """Join as many names as fit into a template value, and add the count of the others."""
    return _join_names(names, MAX_TEXT_LENGTH // MAX_NAME_LENGTH, language)


def _join_names(names: Sequence[str], most: int, language: Language) -> str:
    if len(names) > most:
        return f"{', '.join(names[:most])}, +{len(names) - most}"
    return email_locale(language).listing(names)
