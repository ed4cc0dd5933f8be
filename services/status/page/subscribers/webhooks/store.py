"""Stores webhooks, and builds and queues the calls to them."""

from __future__ import annotations

import base64
import secrets
from collections.abc import Mapping, Sequence
from hashlib import sha256
from typing import Any

import msgspec
from sqlalchemy import ColumnElement, Connection, Row, delete, func, insert, select, update

from garant.client.status.webhooks import (
    WebhookCallResponse,
    WebhookResponse,
    hide_signature,
    is_workflow_url,
)
from garant.client.support.staff_alerts import StaffAlert
from garant.errors import NotFound
from garant.time import DAY, Instant, format_instant
from services.status.page.content.model import (
    Correction,
    MaintenanceWindow,
    PostedUpdate,
    Scope,
    Site,
    StatusChange,
)
from services.status.page.subscribers.announcements import (
    Announcement,
    corrected_periods,
    ended_outage,
    group_for_email,
)
from services.status.page.subscribers.paced_changes import PREFIX, PacedMessage
from services.status.page.subscribers.webhooks.chat import announcement_chat_body, chat_body
from services.status.page.subscribers.webhooks.options import PUBLIC_JSON, WebhookOptions
from services.status.runtime.idempotency import find_repeated
from services.status.tables import webhook_calls, webhooks
from shared.alerts.wording import alert_locale, describe_alert
from shared.clock import Clock
from shared.database.queues import setting_aside

KEPT_MS = 30 * DAY
"""How long delivered and given-up calls are kept."""
ALERT_PREFIX = "alert/"
"""The prefix of a call's `announcement` key if the call carries an alert to staff."""
TEST_PREFIX = "test/"
_ONLY_FOR_PEOPLE = (
    *("iban.changed", "ticket.quarantined", "budget.may_terminate"),
    *("condition.began", "condition.ended"),
)
"""The types of alerts that go to chats and emails, but not to JSON webhooks."""
_CALLS_SHOWN = 50
_SECRET_BYTES = 32
_NOT_FOR_TEAMS = (
    "This URL is a Microsoft workflow's. To post in Teams, remove the webhook, and add it again with the "
    "format teams. In a shell, put the URL in quotes."
)
_QUEUE = "status.new-webhook-calls"
_ACTIVE = select(webhooks).where(webhooks.c.stopped.is_(None)).order_by(webhooks.c.hook)
"""Selects the webhooks that are not stopped. Sorting prevents deadlocks when queueing calls."""


def add_webhook(
    connection: Connection,
    url: str,
    components: Sequence[str] | None,
    key: str | None,
    clock: Clock,
    options: WebhookOptions = PUBLIC_JSON,
) -> tuple[str, str, bool]:
    """Adds a webhook, and returns its id, its secret (whsec_...) and whether it is new. A repeated
    idempotency `key` returns the existing webhook. Raises Conflict if the key was for another webhook."""
    chosen = None if components is None else sorted(set(components))
    request = [url, chosen] if options == PUBLIC_JSON else [url, chosen, options]
    digest = sha256(msgspec.json.encode(request)).hexdigest()
    if (known := find_repeated(connection, webhooks, key, digest)) is not None:
        return known.hook, known.secret, False
    hook = secrets.token_hex(10)
    secret = "whsec_" + base64.b64encode(secrets.token_bytes(_SECRET_BYTES)).decode()
    connection.execute(
        insert(webhooks).values(
            hook=hook,
            url=url,
            secret=secret,
            components=chosen,
            created_at=clock(),
            idempotency_key=key,
            request_digest=digest,
            **msgspec.structs.asdict(options),
        )
    )
    return hook, secret, True


def list_webhooks(connection: Connection) -> list[WebhookResponse]:
    """Every webhook, the oldest first."""
    c = webhook_calls.c
    counts = select(c.hook, c.state, func.count().label("number")).group_by(c.hook, c.state)
    numbers = {(row.hook, row.state): row.number for row in connection.execute(counts)}
    rows = connection.execute(select(webhooks).order_by(webhooks.c.created_at, webhooks.c.hook))
    return [
        WebhookResponse(
            **{**row._mapping, "url": hide_signature(row.url) if row.format == "teams" else row.url},
            warning=_NOT_FOR_TEAMS if row.format != "teams" and is_workflow_url(row.url) else None,
            waiting=numbers.get((row.hook, "waiting"), 0),
            given_up=numbers.get((row.hook, "given up"), 0),
        )
        for row in rows
    ]


def find_webhook(connection: Connection, hook: str) -> WebhookResponse:
    """Returns the webhook with the id `hook`. Raises NotFound if there is none."""
    found = next((one for one in list_webhooks(connection) if one.hook == hook), None)
    if found is None:
        raise _not_found(hook)
    return found


def latest_calls(connection: Connection, hook: str) -> list[WebhookCallResponse]:
    """The latest calls of a webhook, the newest first."""
    c = webhook_calls.c
    columns = [c[name] for name in WebhookCallResponse.model_fields]
    latest = select(*columns).where(c.hook == hook).order_by(c.created_at.desc(), c.call).limit(_CALLS_SHOWN)
    return [WebhookCallResponse(**row._mapping) for row in connection.execute(latest)]


def remove_webhook(connection: Connection, hook: str) -> None:
    """Removes the webhook and the calls that were still waiting. Raises NotFound."""
    connection.execute(delete(webhook_calls).where(webhook_calls.c.hook == hook))
    if connection.execute(delete(webhooks).where(webhooks.c.hook == hook)).rowcount == 0:
        raise _not_found(hook)


def stop_webhook(connection: Connection, hook: str, why: str, now: Instant) -> None:
    """Stops all deliveries to the webhook, and gives up its waiting calls."""
    connection.execute(update(webhooks).where(webhooks.c.hook == hook).values(stopped=why))
    waiting = update(webhook_calls).where(is_waiting_for(hook))
    connection.execute(waiting.values(state="given up", next_attempt_at=None, ended_at=now, reason=why))


def queue_calls(
    connection: Connection, site: Site, announcements: Sequence[Announcement], now: Instant
) -> None:
    """Queues calls to the webhooks that the announcements concern, in the caller's transaction. Chat webhooks
    get all corrections in one message, and get up/down changes from `queue_chat_message` instead."""
    hooks = connection.execute(_ACTIVE.where(webhooks.c.announcements)).all()
    for hook in hooks:
        own = [one for one in announcements if one.concerns(hook.components, hook.created_at)]
        is_json = hook.format == "json"
        groups = (
            [(one,) for one in own]
            if is_json
            else group_for_email(one for one in own if one.kind != "change")
        )
        wanted = {}
        for first, *others in groups:
            with setting_aside(_QUEUE, f"{first.key}/{hook.hook}"):
                wanted[first.key] = (
                    _announcement_body(site, first, now)
                    if is_json
                    else announcement_chat_body(site, first, hook.language, *others, format=hook.format)
                )
        if wanted:
            with setting_aside(_QUEUE, hook.hook, connection):
                _append_calls(connection, hook, wanted, now)


def rewrite_calls(connection: Connection, site: Site, edited: Mapping[str, Announcement]) -> None:
    """Rebuilds the bodies of the waiting calls about the `edited` announcements, which are given by key."""
    c = webhook_calls.c
    query = select(c.call, c.announcement, c.created_at, webhooks.c.format, webhooks.c.language).join(
        webhooks
    )
    for call in connection.execute(query.where(c.state == "waiting", c.announcement.in_(edited))).all():
        news = edited[call.announcement]
        with setting_aside(_QUEUE, call.call, connection):
            if call.format == "json":
                body = _announcement_body(site, news, call.created_at)
            else:
                body = announcement_chat_body(site, news, call.language, format=call.format)
            connection.execute(update(webhook_calls).where(c.call == call.call).values(body=body))


def queue_chat_message(connection: Connection, site: Site, message: PacedMessage, now: Instant) -> None:
    """Queues the message for each chat that it concerns, and drops the waiting calls that it supersedes."""
    chats = _ACTIVE.where(webhooks.c.announcements, webhooks.c.format != "json")
    for hook in connection.execute(chats).all():
        changes, outdated = message.select(hook.components, hook.created_at)
        if changes:
            with setting_aside(_QUEUE, f"{PREFIX}{message.number}/{hook.hook}", connection):
                is_outdated = webhook_calls.c.announcement.in_([f"{PREFIX}{number}" for number in outdated])
                connection.execute(delete(webhook_calls).where(is_waiting_for(hook.hook), is_outdated))
                body = announcement_chat_body(
                    site, changes[0], hook.language, *changes[1:], format=hook.format
                )
                _append_calls(connection, hook, {f"{PREFIX}{message.number}": body}, now)


def queue_alert_calls(connection: Connection, alert: StaffAlert, console_url: str) -> None:
    """Queues a call to each webhook that subscribes to this kind of alert, in the caller's transaction."""
    key, now = f"{ALERT_PREFIX}{alert.alert}", Instant(alert.at)
    for hook in connection.execute(_ACTIVE).all():
        if hook.format == "json" and alert.about.type in _ONLY_FOR_PEOPLE:
            continue
        if alert.is_among(hook.alerts or ()):
            with setting_aside(_QUEUE, f"{key}/{hook.hook}", connection):
                text = describe_alert(alert, hook.language)
                url = console_url + text.path if console_url else None
                if hook.format == "json":
                    data = alert.about.model_dump(mode="json", exclude={"type", "unlisted"}) | {
                        "title": text.title,
                        "url": url,
                    }
                    body = _body(f"alert.{alert.about.type}", key, now, data)
                else:
                    link = (text.link_label, url) if url else None
                    body = chat_body(text.title, text.lines(hook.language), link, hook.format)
                _append_calls(connection, hook, {key: body}, now)


def reschedule_calls(connection: Connection, hook: str, at: int) -> None:
    """Moves the next attempt of all the webhook's waiting calls to `at` (ms)."""
    connection.execute(update(webhook_calls).where(is_waiting_for(hook)).values(next_attempt_at=at))


def is_waiting_for(hook: str) -> ColumnElement[bool]:
    """The SQL criterion for the calls in a webhook's queue."""
    return (webhook_calls.c.hook == hook) & (webhook_calls.c.state == "waiting")


def queue_test(connection: Connection, hook: str, now: Instant) -> str:
    """Queues a test call, whatever the webhook subscribes to, and restarts the webhook if it was stopped.
    Returns the call's id. Raises NotFound for an unknown webhook."""
    if connection.execute(update(webhooks).where(webhooks.c.hook == hook).values(stopped=None)).rowcount == 0:
        raise _not_found(hook)
    announcement = f"{TEST_PREFIX}{secrets.token_hex(10)}"
    row = connection.execute(select(webhooks).where(webhooks.c.hook == hook)).one()
    if row.format == "json":
        body = _body("test", announcement, now, {})
    else:
        body = chat_body(alert_locale(row.language).text("test_call"), format=row.format)
    return _append_calls(connection, row, {announcement: body}, now)[0]


def delete_old_calls(connection: Connection, now: Instant) -> None:
    """Deletes the calls that ended more than 30 days ago."""
    connection.execute(delete(webhook_calls).where(webhook_calls.c.ended_at < now - KEPT_MS))


def _append_calls(
    connection: Connection, hook: Row[Any], bodies: Mapping[str, str], now: Instant
) -> list[str]:
    """Appends calls to a webhook's queue, and returns their ids. `bodies` maps announcement keys to bodies.

    Earlier calls are retried at once, so that new calls do not wait behind them for hours after the receiver
    has recovered. A pause that the receiver has asked for is still respected.
    """
    due_at = max(now, hook.paused_until)
    reschedule_calls(connection, hook.hook, due_at)
    last = connection.scalar(select(func.max(webhook_calls.c.created_at)).where(is_waiting_for(hook.hook)))
    calls = [
        {
            "call": "msg_" + sha256(f"{hook.hook}/{announcement}".encode()).hexdigest()[:40],
            "hook": hook.hook,
            "announcement": announcement,
            "body": body,
            "created_at": created_at,
            "state": "waiting",
            "attempts": 0,
            "next_attempt_at": due_at,
            "reason": "",
        }
        for created_at, (announcement, body) in enumerate(bodies.items(), max(now, (last or 0) + 1))
    ]
    connection.execute(insert(webhook_calls), calls)
    return [one["call"] for one in calls]


def _announcement_body(site: Site, one: Announcement, now: Instant) -> str:
    subject = one.subject
    match subject:
        case StatusChange():
            kind, outage = "component.changed", ended_outage(site, subject)
            data = {
                **_component(site, subject.component),
                "condition": subject.status,
                "before": subject.before,
                "at": format_instant(subject.at),
                "confirmed_at": format_instant(subject.confirmed_at),
                "causes": subject.causes,
                "lasted_ms": outage and outage.down_ms,
                "gap_ms": outage and outage.gap_ms,
                "maintenance": subject.planned,
            }
        case PostedUpdate(incident, posted):
            kind = "incident.updated"
            data = {
                "incident": incident.id,
                "title": incident.title,
                "impact": incident.impact,
                "components": _components(site, incident.components, incident.scope),
                "former_components": _components(site, incident.former_components, incident.scope),
                "status": posted.status,
                "text": posted.text,
                "at": format_instant(posted.at),
            }
        case MaintenanceWindow():
            kind = f"maintenance.{subject.shown_phase}"
            data = {
                "maintenance": subject.id,
                "title": subject.title,
                "text": subject.text,
                "components": _components(site, subject.components, subject.scope),
                "starts_at": format_instant(subject.starts_at),
                "ends_at": format_instant(subject.ends_at),
                "excluded": subject.excluded,
            }
        case Correction():
            kind = "component.corrected"
            data = {**_component(site, subject.component), "periods": corrected_periods(site, subject)}
    return _body(kind, one.key, now, data)


def _component(site: Site, id: str) -> dict[str, Any]:
    found = site.components.get(id)
    return {"component": id, "name": found.name if found else {}}


def _components(site: Site, ids: Sequence[str], scope: Scope) -> list[dict[str, Any]]:
    return [{"component": id, "name": name} for id, name in site.name_components(ids, scope).items()]


def _body(kind: str, announcement: str, now: Instant, data: dict[str, Any]) -> str:
    body = {"type": kind, "timestamp": format_instant(now), "announcement": announcement, "data": data}
    return msgspec.json.encode(body).decode()


def _not_found(hook: str) -> NotFound:
    return NotFound(f"no webhook {hook}; `garant webhook list` lists them")
