"""Finds the support service's operational problems ("conditions") in its database and mailbox. The other
conditions in `conditions.toml` are derived from metrics."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from functools import partial

from sqlalchemy import Connection, Engine, func, select

from garant.client.conditions import ConditionCase
from garant.time import DAY, HOUR, MINUTE, SECOND
from services.support import metrics
from services.support.gauges import select_oldest_waiting
from services.support.installation.backups.review import BACKED_UP_AT, LASTING_FAILURE_AT, is_review_open
from services.support.installation.profile.store import is_outage_severity_unchosen
from services.support.mail.imap.mailbox import MailboxState
from services.support.mail.sending.bounce_causes import find_cause
from services.support.mail.sending.outbox import UNDELIVERED
from services.support.mail.sending.sending_limits import TO_CUSTOMERS, TO_SUBSCRIBERS, count_over_budget
from services.support.people.staff.recipients import list_alert_recipients, receives_alerts
from services.support.settings import SupportSettings
from services.support.tables import backup_failures, counters, messages, outgoing_emails, staff, tickets
from services.support.tickets.help_desks.organizations import count_unmatched
from services.support.tickets.help_desks.polling import list_polls
from services.support.tickets.inbox.store import list_quarantined_accounts
from services.support.tickets.inbox.watch_mailbox import mailbox_problems
from services.support.tickets.worklist import read_undelivered
from shared.conditions.declarations import Finding
from shared.conditions.watch import ConditionWatch
from shared.database import Clock, read_transaction
from shared.database.outbox_restore import read_counter
from shared.web.api import Check

_BACKUP_OLD_MS = 36 * HOUR
_BACKUP_RETRIED_MS = 150 * MINUTE  # an hourly backup may fail once without causing an alert
_FAILURE_SHOWN_MS = 4 * DAY  # longer than a weekend, since the alert email may have bounced too
_MAX_FAILURES_READ = 1_000


def watch_conditions(
    engine: Engine, settings: SupportSettings, clock: Clock, ready: Check, mailbox: MailboxState
) -> ConditionWatch:
    """Returns the watch for support's operational problems. `ready` lists why the service is not ready."""

    def list_other_problems() -> list[str]:
        own_conditions = mailbox_problems(settings, mailbox, watched=True)
        return [one for one in ready() if one not in own_conditions]

    def find() -> list[Finding]:
        with read_transaction(engine) as connection:
            return [
                *_find_in_backups(connection, clock()),
                *_find_in_email(connection, settings, mailbox, clock()),
                *_find_in_bounces(connection, clock()),
                *_find_in_tickets(connection, settings, clock()),
            ]

    find_in_thread = partial(asyncio.to_thread, find)
    return ConditionWatch("support", metrics.REGISTRY, list_other_problems, find_in_thread, clock)


def _find_in_backups(connection: Connection, now: int) -> Iterator[Finding]:
    backed_up_at = read_counter(connection, counters, BACKED_UP_AT)
    if failure := connection.execute(select(backup_failures)).first():
        day = failure.at - failure.at % DAY  # however often it fails, staff are alerted once a day
        is_lasting = read_counter(connection, counters, LASTING_FAILURE_AT) == failure.at
        waits = 0 <= now - backed_up_at < _BACKUP_RETRIED_MS and not is_lasting
        case = ConditionCase(value=failure.at / SECOND, detail=failure.reason, stage=day, is_pending=waits)
        yield "backup_failed", case
    # While a failed backup is reported, the next two conditions stay pending. They need no alert of their
    # own, but must not appear to have ended.
    if backed_up_at and now - backed_up_at > _BACKUP_OLD_MS:
        yield "backup_old", ConditionCase(value=backed_up_at / SECOND, is_pending=failure is not None)
    elif not backed_up_at and os.environ.get("GARANT_BACKUP_TARGET"):
        yield "backup_missing", ConditionCase(is_pending=failure is not None)
    if is_review_open(connection):
        yield "restore_unreviewed", ConditionCase()


def _find_in_email(
    connection: Connection, settings: SupportSettings, mailbox: MailboxState, now: int
) -> Iterator[Finding]:
    if mailbox.error and not (mailbox.connected or mailbox.elsewhere):
        yield "mailbox_unread", ConditionCase(detail=mailbox.error)
    if settings.receives_email() and not settings.verifies_senders():
        yield "senders_unverified", ConditionCase()
    per_day = settings.sending_limits().per_day
    if per_day and (held_back := count_over_budget(connection, per_day, now, TO_CUSTOMERS + TO_SUBSCRIBERS)):
        yield "emails_over_limit", ConditionCase(value=held_back)
    # A deferred email does not mean that other emails are stuck. It therefore has its own condition, which
    # does not stop the heartbeat to the vendor's monitor.
    is_deferred = outgoing_emails.c.deferred_at.is_not(None)
    oldest = select_oldest_waiting(settings.sending_limits())
    is_from_person = (messages.c.state == "quarantined") & messages.c.automatic.is_(None)
    for name, since, most_ms in (
        ("emails_waiting", oldest.where(~is_deferred, outgoing_emails.c.reason.is_not(None)), MINUTE),
        ("emails_waiting", oldest.where(~is_deferred), 10 * MINUTE),  # even if the relay has not failed
        ("emails_deferred", oldest.where(is_deferred), HOUR),
        ("emails_quarantined", select(func.min(messages.c.ingested_at)).where(is_from_person), 4 * HOUR),
    ):
        if (waited_ms := now - (connection.scalar(since) or now)) > most_ms:
            yield name, ConditionCase(value=waited_ms / SECOND)
    # These cases are pending because they cause a prompt alert of their own. A later email raises the stage.
    for one in list_quarantined_accounts(connection, now - DAY):
        waited_s = (now - one.at) / SECOND
        case = ConditionCase(subject=one.account, value=waited_s, stage=one.at, is_pending=True)
        yield "emails_quarantined", case
    recipients = list_alert_recipients(connection, settings)
    if failing := sum(not receives_alerts(connection, address, now) for address in recipients):
        yield "alerts_undelivered", ConditionCase(value=failing, stage=failing)
    undelivered = read_undelivered(connection, now)
    if replies := [one for one in undelivered if one.purpose == "reply" and one.state != "waiting"]:
        yield "replies_undelivered", ConditionCase(value=len(replies), stage=replies[0].created_at)


def _find_in_bounces(connection: Connection, now: int) -> Iterator[Finding]:
    """Finds recent emails that bounced or were refused for a reason unrelated to their recipient. The
    findings omit the mail servers' replies, which can name people, because findings are posted to chats."""
    c = outgoing_emails.c
    failed_at = func.coalesce(c.bounced_at, c.created_at)
    failed = select(c.reason, c.purpose, failed_at).where(c.state.in_(UNDELIVERED), c.recipient.is_not(None))
    recent = failed.where(failed_at > now - _FAILURE_SHOWN_MS).order_by(failed_at.desc())
    latest: dict[str, int] = {}
    for reason, purpose, at in connection.execute(recent.limit(_MAX_FAILURES_READ)):
        if (cause := find_cause(reason or "")) == "authentication":
            latest.setdefault("emails_unauthenticated", at)
        elif cause == "other" and purpose not in ("alert", "reply"):  # these two have their own conditions
            latest.setdefault("emails_rejected", at)
    yield from ((name, ConditionCase(value=at / SECOND)) for name, at in latest.items())


def _find_in_tickets(connection: Connection, settings: SupportSettings, now: int) -> Iterator[Finding]:
    c, roles = tickets.c, dict(connection.execute(select(staff.c.person, staff.c.roles)).all())
    assigned = select(c.ticket, c.assignee).where(c.status == "open", c.assignee.is_not(None))
    for ticket, person in connection.execute(assigned):
        # An invited person ("staff-...") without a row was erased, and counts as removed.
        if roles.get(person, [] if person.startswith("staff-") else None) == []:
            yield "assignee_removed", ConditionCase(subject=ticket)
    for poll in list_polls(connection, settings, now):
        if poll.is_failing:
            yield "help_desk_failing", ConditionCase(subject=poll.title, detail=poll.problem)
        if poll.uncertain_tickets:
            yield "help_desk_uncertain", ConditionCase(subject=poll.title, value=len(poll.uncertain_tickets))
    if is_outage_severity_unchosen(connection):
        yield "outage_severity_unchosen", ConditionCase()
    if unmatched := count_unmatched(connection):
        yield "organizations_unmatched", ConditionCase(value=unmatched)
