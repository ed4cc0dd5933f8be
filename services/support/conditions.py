"""Finds those conditions of `conditions.toml` that no metric shows."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from functools import partial

from sqlalchemy import Connection, Engine, select

from garant.client.conditions import ConditionCase
from garant.time import HOUR, SECOND
from services.support import metrics
from services.support.email.imap.mailbox import MailboxState
from services.support.email.sending.sending_limits import TO_CUSTOMERS, TO_SUBSCRIBERS, count_over_budget
from services.support.help_desks.organizations import count_unmatched
from services.support.help_desks.polling import list_polls
from services.support.inbox.watch_mailbox import mailbox_problems
from services.support.installation.backups.review import BACKED_UP_AT, are_links_paused
from services.support.notifications.recipients import list_alert_recipients
from services.support.settings import SupportSettings
from services.support.tables import backup_failures, counters, outgoing_emails, staff, tickets
from shared.conditions.declarations import Finding
from shared.conditions.watch import ConditionWatch
from shared.database import Clock, read_transaction
from shared.database.outbox_restore import read_counter
from shared.web.api import Check

_BACKUP_OLD_MS = 36 * HOUR


def watch_conditions(
    engine: Engine, settings: SupportSettings, clock: Clock, ready: Check, mailbox: MailboxState
) -> ConditionWatch:
    """The conditions of the support service. `ready` returns why it is not ready."""

    def list_other_problems() -> list[str]:
        own_conditions = mailbox_problems(settings, mailbox, watched=True)
        return [one for one in ready() if one not in own_conditions]

    def find() -> list[Finding]:
        with read_transaction(engine) as connection:
            return [
                *_find_in_backups(connection, clock()),
                *_find_in_email(connection, settings, mailbox, clock()),
                *_find_in_tickets(connection, settings, clock()),
            ]

    find_in_thread = partial(asyncio.to_thread, find)
    return ConditionWatch("support", metrics.REGISTRY, list_other_problems, find_in_thread, clock)


def _find_in_backups(connection: Connection, now: int) -> Iterator[Finding]:
    backed_up_at = read_counter(connection, counters, BACKED_UP_AT)
    if failure := connection.execute(select(backup_failures)).first():
        yield (
            "backup_failed",
            ConditionCase(value=failure.at / SECOND, detail=failure.reason, stage=failure.at),
        )
    # Beside a failure these two are no news, but they are not resolved either.
    if backed_up_at and now - backed_up_at > _BACKUP_OLD_MS:
        yield "backup_old", ConditionCase(value=backed_up_at / SECOND, is_pending=failure is not None)
    elif not backed_up_at and os.environ.get("GARANT_BACKUP_TARGET"):
        yield "backup_missing", ConditionCase(is_pending=failure is not None)
    if are_links_paused(connection, for_staff=True):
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
    c = outgoing_emails.c
    latest = select(c.state).where(c.purpose == "alert", c.state != "waiting").order_by(c.created_at.desc())
    states = [
        connection.scalar(latest.where(c.recipient == address.lower()).limit(1))
        for address in list_alert_recipients(connection, settings)
    ]
    if undelivered := sum(state in ("refused", "bounced") for state in states):
        yield "alerts_undelivered", ConditionCase(value=undelivered, stage=undelivered)


def _find_in_tickets(connection: Connection, settings: SupportSettings, now: int) -> Iterator[Finding]:
    c, roles = tickets.c, dict(connection.execute(select(staff.c.person, staff.c.roles)).all())
    assigned = select(c.ticket, c.assignee).where(c.status == "open", c.assignee.is_not(None))
    for ticket, person in connection.execute(assigned):
        # Somebody who was invited and later erased has left only their id.
        if roles.get(person, [] if person.startswith("staff-") else None) == []:
            yield "assignee_removed", ConditionCase(subject=ticket)
    for poll in list_polls(connection, settings, now):
        if poll.is_failing:
            yield "help_desk_failing", ConditionCase(subject=poll.title, detail=poll.problem)
        if poll.uncertain_tickets:
            yield "help_desk_uncertain", ConditionCase(subject=poll.title, value=len(poll.uncertain_tickets))
    if unmatched := count_unmatched(connection):
        yield "organizations_unmatched", ConditionCase(value=unmatched)
