"""Records when another system issued the invoices, whether staff chose that or a setting did."""

from __future__ import annotations

from itertools import pairwise
from sys import maxsize

from sqlalchemy import Connection, func, insert, select

from services.billing.tables import invoices, issuer_times

_TIMES = select(issuer_times.c.since, issuer_times.c.credits_only).order_by(issuer_times.c.sequence)


def note_issuer(connection: Connection, now: int, *, credits_only: bool) -> None:
    """Records who issues the invoices from `now` (ms) on, unless that is on record already."""
    rows = connection.execute(_TIMES).all()
    if not rows or rows[-1].credits_only != credits_only:
        since = now if rows else _guess_switch(connection)
        connection.execute(insert(issuer_times).values(since=since, credits_only=credits_only))


def read_other_times(connection: Connection, *, credits_only: bool) -> list[tuple[int, int]]:
    """Returns the start and end (ms) of each time in which another system issued the invoices.
    `credits_only` is whether it does now."""
    rows = [*map(tuple, connection.execute(_TIMES))] or [(_guess_switch(connection), credits_only)]
    pairs = pairwise([*rows, (maxsize, False)])
    return [(since, until) for (since, is_other), (until, _) in pairs if is_other]


def _guess_switch(connection: Connection) -> int:
    """Release 0.6.0 did not record when the issuer was switched, so Garant's last invoice stands for that. A
    replacement does not count, because it may have been issued after the switch."""
    return connection.scalar(select(func.max(invoices.c.issued_at)).where(invoices.c.edition == 1)) or 0
