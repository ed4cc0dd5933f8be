"""Chooses the staff who get alerts and ticket emails: those in the settings, or else the invited people."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection, select

from garant.choices import Role
from garant.email_address import is_valid_address
from garant.time import HOUR
from services.support.installation.staff.staff_access import find_staff
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails


def list_invited(connection: Connection, role: Role | None) -> list[str]:
    """The addresses of the invited people with `role`. If nobody has it, the admins take their place, and
    without an admin everybody does. With no `role`, it is everybody who is not just an auditor."""
    invited = find_staff(connection, invited=True)
    # Earlier releases invited addresses like anna@example,com, which must not stop the emails to the others.
    people = {one.email: set(one.roles or ()) for one in invited if one.email and is_valid_address(one.email)}
    for wanted in ({role}, {Role.ADMIN}, set(Role)) if role else (set(Role) - {Role.AUDITOR}, set(Role)):
        if addresses := [address for address, roles in people.items() if roles & wanted]:
            return addresses
    return []


def list_alert_recipients(
    connection: Connection, settings: SupportSettings, role: Role | None = None
) -> Sequence[str]:
    """Who gets an alert that is meant for `role`; without one, who gets any alert."""
    return settings.alert_to or settings.staff or list_invited(connection, role)


def list_ticket_staff(connection: Connection, settings: SupportSettings) -> Sequence[str]:
    """Who is told of tickets' deadlines and handovers."""
    return settings.staff or list_invited(connection, Role.SUPPORT) or settings.alert_to


def receives_alerts(connection: Connection, address: str, now: int) -> bool:
    """False if an alert to `address` was refused, has bounced or is being put off, and no later one has
    arrived. After a bounce, a later one counts only once it has had an hour to bounce, too."""
    c = outgoing_emails.c
    theirs = select(c.state, c.created_at).where(c.recipient == address.lower(), c.purpose == "alert")
    is_put_off = (c.state == "waiting") & (c.deferred_at < now - HOUR)
    failures = theirs.where(c.state.in_(("refused", "bounced")) | is_put_off).order_by(c.created_at.desc())
    if (failure := connection.execute(failures.limit(1)).first()) is None:
        return True
    later = theirs.where(c.state == "accepted", c.created_at > failure.created_at)
    if failure.state == "bounced":
        later = later.where(c.created_at < now - HOUR)
    return connection.execute(later.limit(1)).first() is not None
