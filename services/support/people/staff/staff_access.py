"""Who may sign in to the console by a link, and in which browser.

Others may read the Sent folder, so an emailed link works only in the browser that asked for it, and starts
only a restricted session. A stranger could ask from many browsers and flood the mailbox, but a hard limit
would lock the owner out. So once an address has a few unused links, all further browsers share a single link.
Earlier links are unaffected.
"""

from __future__ import annotations

import secrets

from sqlalchemy import Connection, delete, func, select, update

from garant.choices import Role
from garant.client.support.contacts import Recipient
from garant.client.support.staff import SignedInStaff, StaffMember, StaffSession
from garant.email_address import is_valid_address
from garant.errors import Conflict, NotFound
from garant.time import DAY
from services.support.people.sign_in import links, sessions
from services.support.people.sign_in.links import digest_of
from services.support.settings import SupportSettings
from services.support.tables import (
    REMOVED_STAFF,
    staff,
    staff_links,
    staff_passkeys,
    staff_sessions,
    staff_signatures,
)
from shared.database import lock_name, upsert
from shared.requests.support.staff import Invitation, StaffLinkRequest, StaffLinkUse

_UNSHARED_A_DAY = 5
PERSONAL_TABLES = (staff_links, staff_passkeys, staff_sessions, staff_signatures)
"""The tables whose rows are deleted when their person is removed or erased."""


def find_staff(connection: Connection, **values: object) -> list[StaffMember]:
    """The staff members whose columns have the given values, sorted by name."""
    rows = connection.execute(select(staff).filter_by(**values).order_by(staff.c.name, staff.c.person))
    return [StaffMember.model_validate(row) for row in rows]


def get_invited(connection: Connection, person: str) -> StaffMember:
    """Returns a staff member who was invited to sign in by email. Raises NotFound for anybody else."""
    if not (found := find_staff(connection, person=person, invited=True)):
        raise NotFound("this person has no access by email: invite them first")
    return found[0]


def invite(connection: Connection, body: Invitation) -> StaffMember:
    """Gives an address access to the console. Somebody already known from an identity provider keeps their
    id. Raises Conflict if the address has access already, unless `body.force` is set."""
    lock_name(connection, "staff")
    address = body.address.lower()
    known = max(find_staff(connection, email=address), key=lambda one: one.invited, default=None)
    if known and known.invited and not body.force:
        raise Conflict("this address has access already: change the person's roles instead")
    person, name = (known.person, known.name) if known else (f"staff-{secrets.token_hex(6)}", address[:200])
    row = {"person": person, "name": body.name or name, "email": address, "roles": body.roles}
    upsert(connection, staff, {**row, "invited": True})
    return get_invited(connection, person)


def set_roles(connection: Connection, person: str, roles: list[Role], *, force: bool) -> None:
    """Sets a person's roles. An empty list removes the person and keeps only their name. Raises NotFound, or
    Conflict if no admin would be left and `force` is not set."""
    lock_name(connection, "staff")
    admins = [one.person for one in find_staff(connection, invited=True) if Role.ADMIN in (one.roles or ())]
    if admins == [person] and Role.ADMIN not in roles and not force:
        raise Conflict("this is the last admin: make somebody else an admin first")
    change = update(staff).filter_by(person=person).values(roles=roles)
    if roles:
        get_invited(connection, person)
    else:
        note_removal(connection, person)
        change = change.values(email=None, invited=False)
        for table in PERSONAL_TABLES:
            connection.execute(delete(table).filter_by(person=person))
    if not connection.execute(change).rowcount:
        raise NotFound("there is no such person: see `garant staff list`")


def make_unemailed_link(connection: Connection, person: str, console_url: str, now: int) -> str:
    """Returns a link that starts a full session in any browser. It replaces the person's earlier link of this
    kind, so that one that went astray can be taken back. Raises NotFound."""
    lock_name(connection, "staff")
    get_invited(connection, person)
    connection.execute(delete(staff_links).filter_by(person=person, browser_digest=None))
    return links.make_link(connection, staff_links, {"person": person}, console_url, now)


def note_removal(connection: Connection, person: str) -> None:
    """Keeps a keyed hash of the person's address before it is erased, as the settings may still name it."""
    addresses = [one.email for one in find_staff(connection, person=person) if one.email]
    REMOVED_STAFF.add(connection, addresses, at=0)


def find_due_link(connection: Connection, asked: StaffLinkRequest, now: int) -> dict[str, str] | None:
    """The column values of the sign-in link to send for a request at `now` (ms), or None to send none."""
    address, c = asked.address.lower(), staff_links.c
    if not is_valid_address(address) or not (found := find_staff(connection, email=address, invited=True)):
        return None
    own = (c.person == found[0].person) & (c.created_at > now - DAY)
    unused = connection.execute(select(func.count(c.browser_digest)).where(own)).scalar_one()
    browser = digest_of(asked.browser if unused < _UNSHARED_A_DAY else address)
    is_due = links.is_link_due(connection, staff_links, own & (c.browser_digest == browser), now)
    return {"person": found[0].person, "browser_digest": browser} if is_due else None


def send_link(connection: Connection, settings: SupportSettings, asked: StaffLinkRequest, now: int) -> None:
    """Emails an invited address a sign-in link, unless it has had enough links or links are paused."""
    lock_name(connection, "staff")
    if row := find_due_link(connection, asked, now):
        to = Recipient(asked.address.lower(), "", asked.language, None)
        links.email_link(connection, settings, staff_links, row, to, now)


def start_session(connection: Connection, use: StaffLinkUse, now: int) -> StaffSession:
    """Uses up a sign-in link and starts a session. Raises NotFound for an invalid link, and Conflict in the
    wrong browser, in which case the rollback keeps the link usable."""
    lock_name(connection, "staff")  # or the session could outlive a removal at this moment
    if (link := links.use_link(connection, use.secret, now, staff_links)) is None:
        raise NotFound("this link is unknown, used or expired; ask for a new one")
    proofs = (use.asked.browser, use.asked.address.lower()) if use.asked else ()
    if link.browser_digest not in (None, *map(digest_of, proofs)):
        raise Conflict("open this link in the browser that asked for it")
    is_full = link.browser_digest is None
    return open_session(connection, link.person, now, is_full=is_full, stays=use.stay_signed_in)


def open_session(
    connection: Connection, person: str, now: int, *, is_full: bool, stays: bool
) -> StaffSession:
    """Starts a session for a person who has proved who they are. Raises NotFound unless they are invited."""
    lasts_ms = sessions.LASTING_SESSION_MS if stays else None
    ends_at = now + lasts_ms if lasts_ms else None
    secret = sessions.store_session(
        connection, staff_sessions, now, person=person, ends_at=ends_at, is_full=is_full
    )
    return StaffSession(secret=secret, member=check_session(connection, secret, now), lasts_ms=lasts_ms)


def check_session(connection: Connection, secret: str, now: int) -> SignedInStaff:
    """Returns a session's person with their current roles. Raises NotFound once the session has ended."""
    session = sessions.get_session(connection, staff_sessions, secret, now)
    return SignedInStaff(**get_invited(connection, session.person).model_dump(), is_full=session.is_full)
