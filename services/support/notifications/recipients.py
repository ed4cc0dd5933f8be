"""Which of our own people get an email, unless the settings name them."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection

from garant.choices import Role
from services.support.installation.staff.staff_access import find_staff
from services.support.settings import SupportSettings


def list_invited(connection: Connection, role: Role | None) -> list[str]:
    """The addresses of the invited people with `role`. If nobody has it, those of the admins, and without an
    admin everybody's. Without a role: of everybody who is more than an auditor."""
    people = {one.email: set(one.roles or ()) for one in find_staff(connection, invited=True) if one.email}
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
