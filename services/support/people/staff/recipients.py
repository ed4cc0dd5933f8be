"""Chooses the staff who get alerts and ticket emails: those in the settings, or else the invited people."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection, delete, select

from garant.choices import Role
from garant.client.support.staff import TicketEmails
from garant.email_address import is_valid_address
from garant.time import HOUR
from services.support.mail.reading.own_addresses import is_our_mailbox
from services.support.people.sign_in.links import digest_of
from services.support.people.staff.staff_access import find_staff
from services.support.settings import SupportSettings
from services.support.tables import REMOVED_STAFF, outgoing_emails, ticket_email_opt_outs
from shared.database import insert_missing


def list_invited(connection: Connection, role: Role | None) -> list[str]:
    """The addresses of the invited staff who have `role`. If there are none, falls back to the admins, and
    then to staff with any role. If `role` is None, returns all staff with a role other than auditor, or else
    auditors."""
    invited = find_staff(connection, invited=True)
    # Earlier releases invited addresses like anna@example,com, which must not stop the emails to the others.
    people = {one.email: set(one.roles or ()) for one in invited if one.email and is_valid_address(one.email)}
    for wanted in ({role}, {Role.ADMIN}, set(Role)) if role else (set(Role) - {Role.AUDITOR}, set(Role)):
        if addresses := [address for address, roles in people.items() if roles & wanted]:
            return addresses
    return []


def without_removed_staff(connection: Connection, settings: SupportSettings) -> SupportSettings:
    """The settings without the addresses of staff who were removed, and have not come back since."""
    removed = set(REMOVED_STAFF.find(connection, (*settings.staff, *settings.alert_to)))
    if not removed:
        return settings
    present = {one.email.lower() for one in find_staff(connection) if one.email and one.roles != []}
    gone = {address for address in removed if address.lower() not in present}
    lists = {"staff": settings.staff, "alert_to": settings.alert_to}
    kept = {name: tuple(one for one in addresses if one not in gone) for name, addresses in lists.items()}
    return settings.model_copy(update=kept)


def list_alert_recipients(
    connection: Connection, settings: SupportSettings, role: Role | None = None
) -> Sequence[str]:
    """The addresses that get an alert meant for `role`, or an alert meant for everybody if `role` is None."""
    settings = without_removed_staff(connection, settings)
    return _without_mailbox(settings.alert_to or settings.staff or list_invited(connection, role), settings)


def list_ticket_staff(connection: Connection, settings: SupportSettings) -> Sequence[str]:
    """The addresses of the staff who are emailed about tickets' deadlines and handovers."""
    settings = without_removed_staff(connection, settings)
    addresses = settings.staff or list_invited(connection, Role.SUPPORT) or settings.alert_to
    return _without_mailbox(addresses, settings)


def _without_mailbox(addresses: Sequence[str], settings: SupportSettings) -> Sequence[str]:
    """Drop our own support mailbox. Keep it if it is the only address: a one-person vendor may read it."""
    others = [address for address in addresses if not is_our_mailbox(address, settings)]
    return others if 0 < len(others) < len(addresses) else addresses


def list_ticket_emails(connection: Connection, settings: SupportSettings) -> list[TicketEmails]:
    """The lower-case addresses that can get emails about new tickets and replies, except our own mailbox."""
    support = {address.lower() for address in list_ticket_staff(connection, settings)}
    assignable = {one.email.lower() for one in find_staff(connection) if one.email and one.roles != []}
    opted_out = set(connection.scalars(select(ticket_email_opt_outs.c.digest)))
    return [
        TicketEmails(
            address=address, is_on=digest_of(address) not in opted_out, is_support=address in support
        )
        for address in sorted(support | assignable)
        if is_valid_address(address) and not is_our_mailbox(address, settings)
    ]


def switch_ticket_emails(connection: Connection, address: str, *, is_on: bool) -> None:
    row = {"digest": digest_of(address.lower())}
    if is_on:
        connection.execute(delete(ticket_email_opt_outs).filter_by(**row))
    else:
        insert_missing(connection, ticket_email_opt_outs, [row])


def receives_alerts(connection: Connection, address: str, now: int) -> bool:
    """Whether alerts reach `address`. An alert has failed if it was refused, if it bounced, or if it has been
    deferred for over an hour. The address works again once the relay accepts a later alert. After a bounce,
    that later alert must be an hour old, since it may still bounce too."""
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
