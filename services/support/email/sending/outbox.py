"""The outbox: every email that we send, from the transaction that causes it until its recipient has it.

All emails are queued here, and `delivery.py` hands them to our mail relay. A bounce is matched to its email
by the email's unique return address (VERP), which only the recipient's mail server has seen.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from msgspec import Struct
from sqlalchemy import ColumnElement, Connection, Row, case, exists, select, update

from garant.client.support.outbox import DeliveryState, EmailWithText, ListedEmail
from garant.errors import InvalidRequest, NotFound
from garant.time import HOUR, MINUTE, SECOND, Instant
from services.support.email.reading.attachments import list_attachments
from services.support.email.reading.parse_email import parse_email
from services.support.email.sending.bounces import Bounce, new_return_token
from services.support.email.sending.link_secrets import PURPOSE as SIGN_IN
from services.support.email.sending.link_secrets import hide_link_secrets
from services.support.email.sending.packed_emails import (
    NO_DATA,
    read_emails,
    unpack_dependants,
    unpack_emails,
)
from services.support.email.sending.sending_limits import (
    AUTOMATIC,
    BULK,
    BULK_ORDER,
    LAST_RESTORE,
    fit_into_budget,
    is_held,
)
from services.support.email.sending.smtp_client import Accepted, Deferred, Refused, SmtpResult
from services.support.email.writing.brand_email import brand_email, read_brand
from services.support.email.writing.compose_email import Email, compose_email
from services.support.mail_servers.options import NO_LIMITS, SendingLimits
from services.support.tables import ERASED, outgoing_emails
from shared.database import Clock, insert_missing
from shared.database.queues import is_due

UNDELIVERED: tuple[DeliveryState, ...] = ("refused", "bounced")
"""The states of emails that staff have to look at."""

TEXT_BYTES = 1_500_000
"""This many bytes at the start of an outgoing email hold all of its text, before any attachments."""

GIVE_UP_MS = 5 * 24 * HOUR
"""How long the relay may keep deferring an email before the email counts as refused."""

_HEAD_START_MS = {SIGN_IN: 24 * HOUR, "alert": 24 * HOUR}
"""How far (ms) emails with these purposes jump the queue. They are needed in an outage, when many
acknowledgements may be queued."""


class DueEmail(Struct, frozen=True):
    """An email that has to be given to the relay now. `return_token` is None if it goes out with the return
    address that all emails share."""

    id: str
    recipient: str
    data: bytes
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
"""An SQL condition: an earlier email about a status change still waits for the same subscriber. These emails
must go out in order, so that the last one gives the current status."""


def queue_email(
    connection: Connection,
    id: str,
    purpose: str,
    email: Email,
    *,
    ticket: str | None = None,
    contact: str | None = None,
    account: str | None = None,
    notification: str | None = None,
    incident: str | None = None,
    quotes: int | None = None,
    shared: Email | None = None,
) -> bool:
    """Queue an email in the caller's transaction. Returns False, and changes nothing, if `id` exists already.

    `id` prevents duplicates, so derive it from the occasion ("ticket/T-000017/reply/..."). `contact` is the
    person whose data the email holds. `notification` is the notification that caused the email, if any.
    `quotes` is the number of the received email that is quoted.

    To send several recipients the same bytes, pass the common email as `shared`. `email` then only supplies
    the recipient, the time and the row's unique Message-ID. Raises HeaderInjection, InvalidAddress.
    """
    row = {
        "id": id,
        "purpose": purpose,
        "ticket": ticket,
        "contact": contact,
        "account": account,
        "notification": notification,
        "incident": incident,
        "quotes": quotes,
        "recipient": email.to,
        "message_id": email.message_id,
        "data": compose_email(brand_email(shared or email, read_brand(connection))),
        "state": "waiting",
        "attempts": 0,
        "created_at": email.date_ms,
        "next_attempt_at": email.date_ms - _HEAD_START_MS.get(purpose, 0),
        "return_token": new_return_token(),
    }
    return bool(insert_missing(connection, outgoing_emails, [row]))


def get_email(connection: Connection, email: str) -> Row[Any]:
    """The row of an email, with the whole email in `data`. Raises NotFound."""
    rows = list(read_emails(connection, _columns.id == email))
    if not rows:
        raise NotFound(f"no email {email}; `garant outbox list` lists them")
    return rows[0]


def with_text(row: Row[Any]) -> EmailWithText:
    """The email in a row from `get_email` or `read_emails`, with its text."""
    parsed = parse_email(row.data[:TEXT_BYTES]) if row.data and row.purpose != SIGN_IN else None
    values = {
        **row._mapping,
        "subject": parsed and parsed.subject,
        "text": parsed and parsed.text,
        "attachments": list_attachments(row.data) if row.data else [],
    }
    return EmailWithText.model_validate(values)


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
            changes |= {"state": "refused", "reason": f"{code} {text}"}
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


def is_own_message(connection: Connection, message_id: str) -> bool:
    row = connection.execute(select(_columns.id).where(_columns.message_id == message_id)).first()
    return row is not None


def record_bounce(connection: Connection, bounce: Bounce, clock: Clock) -> str | None:
    """Record a bounce and return the id of the email that bounced, or None if that email is not ours.

    The email is identified by its unique return address. The quoted Message-ID is easy to forge, so it is
    used only for emails sent without such an address. A temporary bounce leaves the email's state as it is.
    """
    by_address = _columns.return_token.in_(bounce.tokens)
    by_message_id = _columns.return_token.is_(None) & (_columns.message_id == bounce.message_id)
    query = select(*_columns["id", "state", "recipient", "ticket", "return_token"]).with_for_update()
    row = connection.execute(query.where(by_address | by_message_id).limit(1)).one_or_none()
    if row is None:
        return None
    if row.return_token is None and row.ticket is not None:
        # A reply may share its Message-ID with its copies, so only the report says whose email came back.
        is_copy = _columns.id.startswith("/copy/".join(row.id.rsplit("/reply/", 1)) + ".", autoescape=True)
        copies = connection.execute(query.where(_columns.ticket == row.ticket, is_copy)).all()
        by_recipient = {one.recipient and one.recipient.lower(): one for one in (row, *copies)}
        if named := next((one for one in bounce.addresses if one in by_recipient), None):
            row = by_recipient[named]
        elif None in by_recipient:
            # The report may be about the erased recipient, so its text must not be stored.
            row = by_recipient[None]
        elif copies and b"\r\nCc: " in get_email(connection, row.id).data.partition(b"\r\n\r\n")[0]:
            return str(row.id)  # the ticket shows the bounce, but no recipient's state is guessed
    report = hide_link_secrets(f"{bounce.status} {bounce.diagnostic}".strip())
    changes: dict[str, object] = {"reason": report}
    if not bounce.permanent:
        changes = {"reason": f"delayed: {report}"}
    elif row.state != "cancelled":
        changes |= {"state": "bounced", "bounced_at": clock(), "next_attempt_at": None}
    if row.recipient is None:
        changes["reason"] = ERASED  # the report may name the address
    connection.execute(update(outgoing_emails).where(_columns.id == row.id).values(**changes))
    return str(row.id)


def cancel_emails(connection: Connection, notification: str, reason: str) -> None:
    """Cancel the notification's emails that the relay has not accepted yet."""
    cancel_waiting(connection, _columns.notification == notification, reason=reason)


def cancel_waiting(connection: Connection, *conditions: ColumnElement[bool], **values: object) -> None:
    """Cancel the waiting emails that meet the conditions, and store `values` in their rows."""
    waiting = update(outgoing_emails).where(*conditions, _columns.state == "waiting")
    connection.execute(waiting.values(state="cancelled", next_attempt_at=None, **values))


def erase_recipient(connection: Connection, contact: str) -> int:
    """Erase the address, text and delivery report of every email to the contact, and cancel the waiting
    emails. Return the number of erased emails."""
    theirs = (_columns.contact == contact) & (_columns.data.is_not(None) | _columns.recipient.is_not(None))
    unpack_dependants(connection, theirs)
    cancel_waiting(connection, theirs)
    erased = update(outgoing_emails).where(theirs).values(recipient=None, reason=ERASED, **NO_DATA)
    return connection.execute(erased).rowcount


def erase_statements(connection: Connection, accounts: Collection[str]) -> None:
    """Erase the text of these accounts' statement emails, whoever received them, and cancel the waiting ones.
    A statement contains the customer's address and the subjects of all the account's tickets."""
    theirs = _columns.account.in_(accounts), _columns.purpose == "statement", _columns.data.is_not(None)
    unpack_dependants(connection, *theirs)
    cancel_waiting(connection, *theirs, reason=ERASED)
    connection.execute(update(outgoing_emails).where(*theirs).values(NO_DATA))


def resend_email(connection: Connection, email: str, clock: Clock) -> None:
    """Queue a refused or bounced email again at the request of staff. Raises NotFound, or InvalidRequest if
    the email is in another state or its text was erased."""
    row = get_email(connection, email)
    if row.state not in UNDELIVERED or row.data is None:
        raise InvalidRequest(
            f"email {email} is {row.state}; only a refused or bounced one can be sent again, and only if its "
            "text was not erased"
        )
    unpack_emails(connection, _columns.id == email)
    changes = {
        "state": "waiting",
        "next_attempt_at": clock(),
        "reason": "sent again by staff",
        "deferred_at": None,
        "bounced_at": None,
        "resumed_at": None,
        # A late bounce of the first attempt must not count against this attempt.
        "return_token": new_return_token(),
    }
    unchanged = (_columns.id == email) & (_columns.state == row.state)  # another request may resend it too
    connection.execute(update(outgoing_emails).where(unchanged).values(**changes))


def give_up_email(connection: Connection, email: str) -> None:
    """Cancel a refused or bounced email, which takes it off staff's list of undelivered emails. Raises
    NotFound, and InvalidRequest if the email is in another state."""
    if (state := get_email(connection, email).state) not in UNDELIVERED:
        raise InvalidRequest(f"email {email} is {state}, neither refused nor bounced")
    connection.execute(update(outgoing_emails).where(_columns.id == email).values(state="cancelled"))


def list_emails(
    connection: Connection,
    states: Sequence[DeliveryState] | None = None,
    account: str | None = None,
    limit: int = 100,
) -> list[ListedEmail]:
    query = select(*(_columns[name] for name in ListedEmail.model_fields))
    if states is not None:
        query = query.where(_columns.state.in_(states))
    if account is not None:
        query = query.where(_columns.account == account)
    rows = connection.execute(query.order_by(_columns.created_at.desc(), _columns.id.desc()).limit(limit))
    return [ListedEmail.model_validate(row, from_attributes=True) for row in rows]
