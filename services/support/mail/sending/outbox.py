"""The outbox: every email that we send, from the transaction that causes it until its recipient has it.

All emails are queued here, and `delivery.py` hands them to our mail relay. A bounce is matched to its email
by the email's unique return address (VERP), which only the recipient's mail server has seen.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from hashlib import sha256
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, select, update

from garant.client.support.outbox import DeliveryState, EmailWithText, ListedEmail
from garant.errors import InvalidRequest, NotFound
from garant.time import HOUR
from services.support.mail.reading.attachments import list_attachments
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.sending.bounces import new_return_token
from services.support.mail.sending.packed_emails import NO_DATA, read_emails, unpack_dependants, unpack_emails
from services.support.mail.sending.shared_files import delete_unused_files, digest_files, store_files
from services.support.mail.writing.brand_email import brand_email, read_brand
from services.support.mail.writing.compose_email import Email, compose_email, compose_without_files
from services.support.tables import ERASED, outgoing_emails
from shared.database import Clock, insert_missing
from shared.security.link_secrets import PURPOSE as SIGN_IN

UNDELIVERED: tuple[DeliveryState, ...] = ("refused", "bounced")
"""The states of emails that staff have to look at."""

REPLIES = ("reply", "copy")
"""The purposes of a reply to the requester and of its copies."""

TEXT_BYTES = 1_500_000
"""This many bytes at the start of an outgoing email hold all of its text, before any attachments."""

_HEAD_START_MS = {SIGN_IN: 24 * HOUR, "alert": 24 * HOUR}
"""How far (ms) emails with these purposes jump the queue. They are needed in an outage, when many
acknowledgements may be queued."""


_columns = outgoing_emails.c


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
    whole = brand_email(shared or email, read_brand(connection))
    # The files of other emails, such as invoices, are packed with the email.
    is_shared = purpose in REPLIES and whole.attachments
    files = digest_files(ticket, whole.attachments) if is_shared and ticket else None
    data = compose_without_files(whole) if files else compose_email(whole)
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
        "data": data,
        "files": files,
        "state": "waiting",
        "attempts": 0,
        "created_at": email.date_ms,
        # The sender makes an email with shared files due: see `select_due_emails`.
        "next_attempt_at": None if files else email.date_ms - _HEAD_START_MS.get(purpose, 0),
        "return_token": new_return_token(),
    }
    is_new = bool(insert_missing(connection, outgoing_emails, [row]))
    if is_new and files:
        store_files(connection, files, whole.attachments, data)
    return is_new


def get_email(connection: Connection, email: str, *, with_files: bool = True) -> Row[Any]:
    """The row of an email, as `read_emails` gives it. Raises NotFound."""
    rows = list(read_emails(connection, _columns.id == email, with_files=with_files))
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
        "attachments": row.listed or list_attachments(row.data or b""),
    }
    return EmailWithText.model_validate(values)


def is_own_message(connection: Connection, message_id: str) -> bool:
    row = connection.execute(select(_columns.id).where(_columns.message_id == message_id)).first()
    return row is not None


def cancel_emails(connection: Connection, notification: str, reason: str) -> None:
    """Cancel the notification's emails that the relay has not accepted yet."""
    cancel_waiting(connection, _columns.notification == notification, reason=reason)


def cancel_waiting(connection: Connection, *criteria: ColumnElement[bool], **values: object) -> None:
    """Cancel the waiting emails that meet the criteria, and store `values` in their rows."""
    waiting = update(outgoing_emails).where(*criteria, _columns.state == "waiting")
    connection.execute(waiting.values(state="cancelled", next_attempt_at=None, **values))


def erase_recipient(connection: Connection, contact: str) -> int:
    """Erase the address, text and delivery report of every email to the contact, and cancel the waiting
    emails. Return the number of erased emails."""
    theirs = (_columns.contact == contact) & (_columns.data.is_not(None) | _columns.recipient.is_not(None))
    unpack_dependants(connection, theirs)
    cancel_waiting(connection, theirs)
    files = set(connection.scalars(select(_columns.files).where(theirs, _columns.files.is_not(None))))
    erased = (
        update(outgoing_emails).where(theirs).values(recipient=None, reason=ERASED, files=None, **NO_DATA)
    )
    count = connection.execute(erased).rowcount
    delete_unused_files(connection, files)
    return count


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
    row = get_email(connection, email, with_files=False)
    if row.state not in UNDELIVERED or row.data is None:
        raise InvalidRequest(
            f"email {email} is {row.state}; only a refused or bounced one can be sent again, and only if its "
            "text was not erased"
        )
    unpack_emails(connection, _columns.id == email)
    changes = {
        "state": "waiting",
        "next_attempt_at": clock(),
        "reason": "queued again by staff",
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
    if (state := get_email(connection, email, with_files=False).state) not in UNDELIVERED:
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


_PLAIN = re.compile(r"[A-Za-z0-9._:-]{1,60}")


def make_id(*parts: object) -> str:
    """Join the parts into an id. A part that is long or has unusual characters is hashed."""
    texts = [str(part) for part in parts]
    return "/".join(
        text if _PLAIN.fullmatch(text) else "~" + sha256(text.encode()).hexdigest()[:32] for text in texts
    )
