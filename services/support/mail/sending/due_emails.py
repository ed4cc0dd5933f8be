"""Choose the emails in the outbox that are sent next, and store what the relay answered."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, case, exists, select, update

from garant.time import HOUR, MINUTE, SECOND, Instant
from services.support.mail.sending.outbox import REPLIES
from services.support.mail.sending.sending_limits import (
    AUTOMATIC,
    BULK,
    BULK_ORDER,
    LAST_RESTORE,
    fit_into_budget,
    is_held,
)
from services.support.mail.sending.smtp_client import Accepted, Deferred, Refused, SmtpResult
from services.support.mail.servers.options import NO_LIMITS, SendingLimits
from services.support.tables import ERASED, outgoing_emails
from shared.database.queues import is_due
from shared.security.link_secrets import PURPOSE as SIGN_IN
from shared.security.link_secrets import hide_link_secrets

GIVE_UP_MS = 5 * 24 * HOUR
"""How long the relay may keep deferring an email before the email counts as refused."""


class DueEmail(Struct, frozen=True):
    """An email that has to be given to the relay now. `return_token` is None if it goes out with the return
    address that all emails share."""

    id: str
    recipient: str
    return_token: str | None
    attempts: int
    deferred_at: int | None


_columns, _earlier = outgoing_emails.c, outgoing_emails.alias().c
_WOULD_OVERTAKE = _columns.purpose.in_(AUTOMATIC) & exists().where(
    _earlier.recipient == _columns.recipient,
    _earlier.created_at.between(_columns.created_at - GIVE_UP_MS, _columns.created_at - 1),
    _earlier.created_at > LAST_RESTORE,  # a held email is dropped if a later one overtakes it
    # With the plain columns, the database would search all waiting emails instead of the recipient's.
    (_earlier.state + _earlier.purpose) == "waiting" + _columns.purpose,
)
"""An SQL criterion: an earlier email about a status change still waits for the same subscriber. These emails
must go out in order, so that the last one gives the current status."""


def select_due_emails(
    connection: Connection,
    now: Instant,
    limit: int,
    in_progress: Collection[str],
    limits: SendingLimits = NO_LIMITS,
    bulk_limit: int | None = None,
    held_until: int = 0,
) -> list[DueEmail]:
    """Return up to `limit` emails to send next, except the ids in `in_progress`. Bulk emails come last. They
    are added only as `limits` allow, and only while the result has fewer than `bulk_limit` emails. Bulk
    emails are held back if they date from `held_until` (ms) or earlier, or from before a restore that awaits
    review."""
    _make_due(connection)
    due = sorted(_find_first_of_each_purpose(connection, now, limit, in_progress, held_until))
    chosen = [row.id for row in due if row.purpose not in BULK][:limit]
    most = limit if bulk_limit is None else min(limit, bulk_limit)
    for purposes in BULK_ORDER:
        ids = [row.id for row in due if row.purpose in purposes][: max(0, most - len(chosen))]
        chosen += ids[: fit_into_budget(connection, limits, now, purposes, len(ids), [*in_progress, *chosen])]
    query = select(_columns.state, *(_columns[name] for name in DueEmail.__struct_fields__))
    rows = connection.execute(query.where(_columns.id.in_(chosen)))
    emails = [DueEmail(*row[1:]) for row in rows if row.state == "waiting"]  # not if it was erased meanwhile
    return sorted(emails, key=lambda email: chosen.index(email.id))


def _make_due(connection: Connection) -> None:
    """Make the new replies with shared files due. Only the sender may do so: during an upgrade it may still
    be a process that knows nothing of shared files, and would send such a reply without them."""
    is_new = _columns.state == "waiting", _columns.next_attempt_at.is_(None), _columns.files.is_not(None)
    new = select(_columns.id).where(*is_new, _columns.purpose.in_(REPLIES))
    for id in connection.scalars(new.with_for_update(skip_locked=True)).all():
        due = update(outgoing_emails).where(_columns.id == id).values(next_attempt_at=_columns.created_at)
        connection.execute(due)


def _find_first_of_each_purpose(
    connection: Connection, now: Instant, limit: int, in_progress: Collection[str], held_until: int
) -> Iterator[Row[Any, Any, Any]]:
    """For each purpose, yield up to `limit` due emails in queue order, as (due time, id, purpose). The query
    steps through the index from one purpose to the next, so that a long queue is as quick as a short one."""
    due = (
        select(_columns.next_attempt_at, _columns.id, _columns.purpose)
        .where(_columns.state == "waiting", is_due(outgoing_emails, now), _columns.id.not_in(in_progress))
        .where(~is_held(held_until), ~_WOULD_OVERTAKE)
        .order_by(_columns.purpose, _columns.next_attempt_at, _columns.id)
        .limit(limit)
    )
    purpose = ""
    while rows := connection.execute(due.where(_columns.purpose > purpose)).all():
        purpose = rows[0].purpose
        yield from (row for row in rows if row.purpose == purpose)


def record_result(connection: Connection, email: DueEmail, result: SmtpResult, now: Instant) -> None:
    """Store what the relay answered, and when to try again if that is necessary."""
    changes: dict[str, object] = {
        "reason": result.text,
        "next_attempt_at": None,
        "return_token": email.return_token,
    }
    states = ["waiting"]
    match result:
        case Accepted():
            changes |= {"state": "accepted", "sent_at": now}
            states.append("cancelled")  # too late: it was on its way already
        case Refused(code, text):
            changes |= {"state": "refused", "reason": text if code is None else f"{code} {text}"}
        case Deferred(relay_available=False):
            changes = {"reason": result.text}
        case Deferred(code, text):
            since = email.deferred_at or now
            changes |= {"deferred_at": since, "reason": text if code is None else f"{code} {text}"}
            if now - since >= GIVE_UP_MS:
                changes |= {"state": "refused", "reason": f"given up after five days: {changes['reason']}"}
            else:
                first_wait = SECOND if code is None else MINUTE
                changes["next_attempt_at"] = now + min(HOUR, first_wait << min(email.attempts, 12))
    if not (isinstance(result, Deferred) and not result.relay_available):
        changes["attempts"] = email.attempts + 1
    # The answer may name the address of a recipient who was erased meanwhile.
    changes["reason"] = case(
        (_columns.recipient.is_(None), ERASED), else_=hide_link_secrets(str(changes["reason"]))
    )
    if "state" in changes and email.id.startswith(f"{SIGN_IN}/"):
        changes["data"] = None
    connection.execute(
        update(outgoing_emails).where(_columns.id == email.id, _columns.state.in_(states)).values(**changes)
    )
