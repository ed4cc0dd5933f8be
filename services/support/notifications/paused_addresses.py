"""Addresses that get no emails about incidents and the status page for now, because the emails would bounce.

A pause is not stored. It follows from the bounces in the outbox, so it ends when they expire or are erased.
An email that our own relay refuses because it does not know the recipient counts as a bounce.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, exists, func, select, update

from garant.client.support.notifications import PausedAddress
from garant.time import DAY, MINUTE
from services.support.mail.sending.bounce_causes import find_cause
from services.support.mail.sending.outbox import UNDELIVERED
from services.support.tables import addresses, outgoing_emails
from shared.database.long_lists import select_in

MOST_BOUNCES = 3
"""An address is paused after this many bounces that blame the address itself."""
_BOUNCE_EXPIRES_MS = 30 * DAY
_c, _sent = outgoing_emails.c, outgoing_emails.alias().c


def find_paused(
    connection: Connection, now: int, among: Collection[str] | None = None
) -> dict[str, PausedAddress]:
    """The paused addresses `among` the given ones, or by default among all subscribers and contacts."""
    query = select(_c.recipient, _c.created_at, _c.reason).order_by(_c.created_at.desc())
    query = query.where((_c.state + "" == "bounced") | _is_singled_out(now - _BOUNCE_EXPIRES_MS))
    query = query.where(_c.created_at > now - _BOUNCE_EXPIRES_MS, _c.resumed_at.is_(None))
    if among is None:
        is_reader = _c.contact.startswith("status-s") | _c.recipient.in_(select(addresses.c.address))
        rows = [*connection.execute(query.where(_c.state.in_(UNDELIVERED), is_reader))]
    else:
        # With the plain column, the database might search all bounces instead of the recipients' emails.
        rows = [*select_in(connection, query.where((_c.state + "").in_(UNDELIVERED)), _c.recipient, among)]
    bounces = defaultdict[str, list[Row[Any]]](list)
    for row in rows:
        if find_cause(row.reason or "") == "address":
            bounces[row.recipient].append(row)
    return {
        address: PausedAddress(
            address=address, reason=own[0].reason, until=own[MOST_BOUNCES - 1].created_at + _BOUNCE_EXPIRES_MS
        )
        for address, own in sorted(bounces.items())
        if len(own) >= MOST_BOUNCES
    }


def _is_singled_out(since: int) -> ColumnElement[bool]:
    """An SQL criterion on a refused email: the relay does not know this recipient, but knows others.

    Refusals other than 5.1.1 may be due to the relay's resolver or our account. And a relay that accepted
    nothing at the time may have lost its list of users, unless it has refused only one address in that way.
    """
    is_unknown = _c.reason.like("5__ 5.1.1%")
    accepted_others = exists().where(_sent.sent_at.between(_c.created_at, _c.created_at + 2 * MINUTE))
    doubtful = select(_c.recipient).where(_c.state == "refused", _c.created_at > since).correlate(None)
    doubtful = doubtful.where(is_unknown, ~accepted_others)
    are_several = doubtful.where(_c.recipient != doubtful.limit(1).scalar_subquery()).exists()
    return is_unknown & (accepted_others | ~are_several)


def resume_address(connection: Connection, address: str, at: int) -> bool:
    """Make earlier bounces no longer count towards pausing the address. This applies to the emails written up
    to `at` (ms). Returns whether any of them had bounced."""
    bounced = update(outgoing_emails).where(_c.state.in_(UNDELIVERED), _c.created_at <= at)
    own = bounced.where(func.lower(_c.recipient) == address.lower())
    return connection.execute(own.values(resumed_at=at)).rowcount > 0
