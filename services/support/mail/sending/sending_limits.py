"""Which emails go out first, and how much of the relay's limits bulk email may use.

Bulk email goes to many people at once, or can be triggered by anybody. All other email, such as replies,
sign-in links and alerts, has a person waiting for it, so it goes first and is never held back.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from sqlalchemy import ColumnElement, Connection, func, select

from garant.time import DAY, MINUTE
from services.support.mail.servers.options import SendingLimits
from services.support.tables import HELD_UNTIL, RESTORED_AT, counters, outgoing_emails

_DOCUMENTS = ("invoice", "credit-note", "terms")
_REPORTS = ("statement", "credit")
TO_CUSTOMERS = _DOCUMENTS + _REPORTS
_BY_STAFF = ("status-incident", "status-maintenance", "status-corrected")
AUTOMATIC = ("status-change",)
TO_SUBSCRIBERS = AUTOMATIC + _BY_STAFF
CONFIRMATIONS = ("status-confirm",)
BULK_ORDER = (_DOCUMENTS, _BY_STAFF, _REPORTS, AUTOMATIC, CONFIRMATIONS)
"""The purposes of bulk email, in the order in which they are sent."""
BULK = TO_CUSTOMERS + TO_SUBSCRIBERS + CONFIRMATIONS
_WRITTEN_AGAIN = ("terms", *_REPORTS)
"""The purposes of emails that events cause. Such emails are written again if our database has lost them."""

_c = outgoing_emails.c
LAST_RESTORE = func.coalesce(select(counters.c.last).filter_by(name=HELD_UNTIL).scalar_subquery(), 0)
"""An SQL expression for the time of the restore that awaits review, or 0 if there is none."""

_BULK_PERCENT = 75
_AUTOMATIC_PERCENT = 25  # part of the bulk share, so that flapping components cannot use all of it
_CONFIRMATION_PERCENT = 5


def is_held(also_until: int = 0) -> ColumnElement[bool]:
    """An SQL criterion that selects the emails which wait for the review of a restore, and also all bulk
    emails that were written up to `also_until` (ms)."""
    is_old = (_c.created_at <= LAST_RESTORE) | (_c.created_at <= also_until)
    may_be_repeat = _c.purpose.in_(_WRITTEN_AGAIN) & select(counters).filter_by(name=RESTORED_AT).exists()
    return (_c.purpose.in_(BULK) & is_old) | may_be_repeat


def compute_budget(limit: int, confirmations: int, others: int, *, for_confirmations: bool) -> int:
    """How many more bulk emails may go out under `limit`. `confirmations` and `others` count the emails sent.

    Bulk email may use only a share of the limit. Sign-up confirmations have a separate share, because anybody
    can trigger them. The rest is kept for replies, and for emails that people send from the mailbox by hand.
    """
    share, small_share = (
        max(1, limit * percent // 100) for percent in (_BULK_PERCENT, _CONFIRMATION_PERCENT)
    )
    if for_confirmations:
        return max(0, small_share - confirmations - max(0, others - share))
    return max(0, share - others)


def fit_into_budget(
    connection: Connection,
    limits: SendingLimits,
    now: int,
    purposes: Sequence[str],
    wanted: int,
    in_progress: Collection[str] = (),
) -> int:
    """How many of `wanted` bulk emails with these purposes may go out at `now` (ms). The emails whose ids are
    `in_progress` count as sent."""
    shares = (func.count().filter(_c.purpose.in_(one)) for one in (CONFIRMATIONS, AUTOMATIC))
    counts = select(func.count(), *shares)
    for period, limit in ((MINUTE, limits.per_minute), (DAY, limits.per_day)):
        if limit and wanted:
            # With OR, the database would read each email instead of the index.
            criteria = (_c.sent_at > now - period, _c.id.in_(in_progress))
            rows = [connection.execute(counts.where(one)).one() for one in criteria]
            sent, confirmations, automatic = map(sum, zip(*rows, strict=True))
            left = compute_budget(
                limit, confirmations, sent - confirmations, for_confirmations=purposes == CONFIRMATIONS
            )
            if purposes == AUTOMATIC:
                left = min(left, max(0, max(1, limit * _AUTOMATIC_PERCENT // 100) - automatic))
            wanted = min(wanted, left)
    return wanted


def count_over_budget(connection: Connection, per_day: int, now: int, purposes: Sequence[str]) -> int:
    """How many waiting emails with these purposes exceed what is left of the daily budget at `now` (ms)."""
    query = select(func.count()).where(_c.state == "waiting", _c.purpose.in_(purposes))
    both = query.add_columns(func.count().filter(_c.purpose.in_(AUTOMATIC)))
    (waiting, automatic), limits = connection.execute(both).one(), SendingLimits(per_day)
    wanted = waiting - automatic + fit_into_budget(connection, limits, now, AUTOMATIC, automatic)
    return int(waiting) - fit_into_budget(connection, limits, now, purposes, wanted)
