"""Match a bounce to the email in the outbox that it is about, and record it there."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Any

from sqlalchemy import Connection, Row, select, update

from garant.time import MINUTE
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.sending.bounces import Bounce
from services.support.mail.sending.outbox import get_email
from services.support.tables import ERASED, outgoing_emails
from shared.database import Clock
from shared.security.link_secrets import hide_link_secrets

_CLOCK_DIFFERENCE_MS = MINUTE
_columns = outgoing_emails.c


def record_bounce(
    connection: Connection, bounce: Bounce, clock: Clock, believed: Collection[str] = ()
) -> str | None:
    """Record a bounce and return the id of the email that bounced, or None if that email is not ours.

    The email is identified by its unique return address. The quoted Message-ID is easy to forge, so it is
    used only for emails sent without such an address, or together with a recipient about whom the report's
    sender is `believed`. A temporary bounce leaves the email's state as it is.
    """
    wanted = _columns["id", "state", "recipient", "ticket", "return_token", "attempts", "sent_at"]
    query = select(*wanted).with_for_update()
    row = connection.execute(query.where(_columns.return_token.in_(bounce.tokens))).first()
    if row is None:
        row = connection.execute(query.where(_columns.message_id == bounce.message_id)).first()
        # A bounce to a return address that is no longer in use is about an earlier attempt.
        if row is None or (row.return_token is not None and (bounce.tokens or not believed)):
            return None
        # A reply may share its Message-ID with its copies, so only the report says whose email came back.
        reply = re.sub(r"/copy/([^/]+)\.[^./]+$", r"/reply/\1", row.id)
        is_copy = _columns.id.startswith("/copy/".join(reply.rsplit("/reply/", 1)) + ".", autoescape=True)
        of_reply = query.where(
            _columns.ticket == row.ticket, is_copy | (_columns.id == reply), _columns.id != row.id
        )
        copies = connection.execute(of_reply).all() if row.ticket else []
        if reply != row.id:  # a copy holds a shared Message-ID only if the relay named that id for it first
            copies = [one for one in copies if one.recipient and one.recipient.lower() in bounce.addresses]
        by_recipient = {one.recipient and one.recipient.lower(): one for one in (row, *copies)}
        addresses = bounce.addresses if row.return_token is None else believed
        if named := next((one for one in addresses if one in by_recipient), None):
            row = by_recipient[named]
        elif None in by_recipient:
            # The report may be about the erased recipient, so its text must not be stored.
            row = by_recipient[None]
        elif row.return_token is not None:
            return None
        elif copies and parse_headers(get_email(connection, row.id, with_files=False).data)[0].first("cc"):
            return str(row.id)  # the ticket shows the bounce, but no recipient's state is guessed
        if _is_about_earlier_attempt(bounce, row):
            return str(row.id)
    if row.state == "bounced":  # a second report, or a late notice of a delay, adds nothing
        return str(row.id)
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


def _is_about_earlier_attempt(bounce: Bounce, row: Row[Any]) -> bool:
    """Whether staff have resent the email since the attempt that bounced. It keeps its Message-ID then."""
    if row.sent_at is None:
        return False
    is_older = bounce.sent_by is not None and bounce.sent_by < row.sent_at - _CLOCK_DIFFERENCE_MS
    return bool(row.state == "waiting" or (row.attempts > 1 and is_older))
