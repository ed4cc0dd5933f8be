"""Decide which changes of a quota the customer is emailed about, so that every such email is true.

Each time usage crosses a threshold, up or down, a notification is queued. All notifications of a subscription
year wait until the newest is due. Then at most one warning and one retraction are emailed.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant import events
from garant.events.codec import decode_emitted_event
from garant.time import MINUTE
from services.support.mail.sending.outbox import cancel_emails, make_id
from services.support.notifications.pending_notifications import ObsoleteNotification, set_state
from services.support.tables import PENDING, notifications, outgoing_emails

_TAKEN_BACK = "the warning was taken back"

_Notices = list[tuple[Row[Any], events.QuotaWarned]]
"""Rows of `notifications`, each with its event."""


class QuotaUnsettled(Exception):
    """A quota email must wait until `until` (ms). By default the reason is that a newer quota change is
    pending, so staff may still correct the work log."""

    def __init__(self, until: int, reason: str = "waits for corrections of the latest work") -> None:
        super().__init__(reason)
        self.until = until


def settle_quota_notice(
    connection: Connection, row: Row[Any], event: events.QuotaWarned, year: Row[Any], now: int
) -> set[str] | None:
    """Return who gets the due quota notification `row`; None means all contacts. `year` is the quota year's
    row in `quotas`. A warning goes to all contacts. A `QuotaRestored` retracts the warnings that are no
    longer true, and goes only to their recipients. Raises QuotaUnsettled and ObsoleteNotification."""
    c, prefix = notifications.c, make_id("quota", event.subscription, event.year_starts_on) + "/"
    of_year = select(notifications).where(c.notification.startswith(prefix, autoescape=True))
    others: _Notices = [
        (other, cause)
        for other in connection.execute(of_year.where(c.notification != row.notification))
        if isinstance(cause := decode_emitted_event(other.event.encode()), events.QuotaWarned)
        and cause.subscription == event.subscription  # SQLite's LIKE ignores case
    ]
    until = max((other.next_attempt_at for other, _ in others if other.state == "pending"), default=now)
    if until > now:
        raise QuotaUnsettled(until)
    crossed = {int(percent) for percent in year.warned.split(",") if percent}
    if isinstance(event, events.QuotaRestored):
        return _take_back(connection, event, others, crossed, year.used_minutes, now)
    _check_warning(row, event, others, crossed)
    return None


def _list_standing(notices: _Notices) -> _Notices:
    """The warnings that were neither cancelled nor taken back."""
    return [
        (row, cause)
        for row, cause in notices
        if not isinstance(cause, events.QuotaRestored)
        and row.state != "cancelled"
        and row.reason != _TAKEN_BACK
    ]


def _check_warning(row: Row[Any], warned: events.QuotaWarned, others: _Notices, crossed: set[int]) -> None:
    """Raises ObsoleteNotification if the warning is no longer true, or another warning already covers it."""
    if warned.percent not in crossed:
        raise ObsoleteNotification("the quota was restored")
    # If the quota was restored only during the delay, the earlier warning of this threshold still holds.
    # An older one does not count: earlier releases restored quotas without marking their warnings.
    was_brief = any(
        isinstance(cause, events.QuotaRestored) and other.next_attempt_at >= row.recorded_at
        for other, cause in others
    )
    for other, cause in _list_standing(others):
        is_same = cause.percent == warned.percent and (was_brief or other.state in PENDING)
        if is_same or (cause.percent > warned.percent and cause.percent in crossed):
            raise ObsoleteNotification(f"another notification warns of {cause.percent} %")


def _take_back(
    connection: Connection,
    restored: events.QuotaRestored,
    others: _Notices,
    crossed: set[int],
    used: int,
    now: int,
) -> set[str]:
    """Retract the warnings that are no longer true with `used` minutes, and return the contacts who got one.
    Raises ObsoleteNotification if nobody needs to be told."""
    standing = _list_standing(others)
    untrue = [
        (row, warned) for row, warned in standing if row.state == "written" and warned.percent not in crossed
    ]
    if restored.percent not in {warned.percent for _, warned in untrue}:
        raise ObsoleteNotification("no warning has to be taken back")
    for row, _ in untrue:
        cancel_emails(connection, row.notification, _TAKEN_BACK)
        set_state(connection, row.notification, "written", _TAKEN_BACK)
    # A lower warning that was cancelled in favour of the retracted ones is now due after all.
    if crossed and len(untrue) == len(standing):
        for row, warned in others:
            if (
                row.state == "cancelled"
                and type(warned) is events.QuotaWarned
                and warned.percent == max(crossed)
            ):
                set_state(connection, row.notification, "pending", "follows a correction", now + MINUTE)
    # Where only the quota has grown, as with a higher price, the warning was true.
    corrected = [row.notification for row, warned in untrue if used < warned.used_minutes]
    c = outgoing_emails.c
    arrived = select(c.contact).where(c.notification.in_(corrected), c.state == "accepted")
    if contacts := set(connection.scalars(arrived)):
        return contacts
    raise ObsoleteNotification("no contact got a warning about time that was corrected")
