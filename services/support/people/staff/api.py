"""The routes for staff members' names, access rights and sign-in. They need support's token, not the
portal's."""

from __future__ import annotations

import secrets
from typing import Annotated

from fastapi import APIRouter, BackgroundTasks, Path, Response
from sqlalchemy import Engine, delete

from garant.client.support.contacts import Recipient
from garant.client.support.fields import StaffId
from garant.client.support.staff import (
    Passkey,
    PasskeyOptions,
    SignedInStaff,
    StaffLink,
    StaffMember,
    StaffSession,
)
from garant.errors import InvalidRequest
from services.support.installation.profile.store import apply_profile
from services.support.mail.sending.outbox import queue_email
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.write_email import write_email
from services.support.people.sign_in import sessions
from services.support.people.sign_in.api import send_afterwards
from services.support.people.staff import passkeys, staff_access
from services.support.people.staff.staff_access import find_staff
from services.support.settings import SupportSettings
from services.support.tables import staff, staff_sessions
from shared.database import Clock, read_transaction, upsert, write_transaction
from shared.requests.support import staff as bodies
from shared.requests.support.portal import Secret
from shared.requests.support.staff import StaffDetails

StaffPath = Annotated[StaffId, Path()]


def staff_routes(engine: Engine) -> APIRouter:
    """The routes for staff names. Events and tables hold only staff ids, and pages look the names up here."""
    routes = APIRouter(prefix="/staff", tags=["people"])

    @routes.get("")
    def list_all() -> list[StaffMember]:
        """List all staff whose name is known, sorted by name."""
        with read_transaction(engine) as connection:
            return find_staff(connection)

    @routes.put("/{person:path}")
    def put(person: StaffPath, body: StaffDetails) -> StaffMember:
        """Store a console user's details, without granting access. Users invited by email are not changed."""
        with write_transaction(engine) as connection:
            upsert(
                connection, staff, {"person": person, **body.model_dump(exclude_unset=True)}, ~staff.c.invited
            )
            return find_staff(connection, person=person)[0]

    @routes.delete("/{person:path}", status_code=204, response_class=Response)
    def erase(person: StaffPath) -> None:
        """Erase the name of somebody who has left. The records of their actions keep their id."""
        with write_transaction(engine) as connection:
            staff_access.note_removal(connection, person)
            for table in (staff, *staff_access.PERSONAL_TABLES):
                connection.execute(delete(table).filter_by(person=person))

    return routes


def staff_access_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes for invitations, roles and staff sign-in, which the console and `garant staff` use."""
    routes = APIRouter(prefix="/staff", tags=["people"])

    def require_console_url() -> str:
        if not settings.console_url:
            raise InvalidRequest("Set GARANT_SUPPORT_CONSOLE_URL to the address of the console.")
        return settings.console_url

    @routes.post("", status_code=201)
    def invite(body: bodies.Invitation) -> StaffMember:
        """Invite somebody to sign in by email. The invitation links to the console, but signs nobody in."""
        with write_transaction(engine) as connection:
            values = {"vendor": apply_profile(connection, settings).vendor, "link": require_console_url()}
            member, key = staff_access.invite(connection, body), secrets.token_hex(12)
            if body.language:
                to = Recipient(body.address, body.name, body.language, None)
                rendered = render_email("invitation", body.language, values)
                email = write_email(settings, "invitation", key, to, rendered, clock())
                queue_email(connection, f"invitation/{key}", "invitation", email)
            return member

    @routes.post("/{person:path}/roles", status_code=204, response_class=Response)
    def set_roles(person: StaffPath, body: bodies.StaffRoles) -> None:
        """Replace the roles of somebody who was invited. The change also applies to their open sessions."""
        with write_transaction(engine) as connection:
            staff_access.set_roles(connection, person, body.roles, force=body.force)

    @routes.post("/{person:path}/remove", status_code=204, response_class=Response)
    def remove(person: StaffPath, body: bodies.StaffChange) -> None:
        """Revoke a person's links, passkeys and sessions, and erase their email address. The name stays."""
        with write_transaction(engine) as connection:
            staff_access.set_roles(connection, person, [], force=body.force)

    @routes.post("/{person:path}/link", status_code=201)
    def make_link(person: StaffPath) -> StaffLink:
        """Make a sign-in link that starts a full session, once, in any browser. The link is not emailed, and
        replaces the person's earlier one."""
        with write_transaction(engine) as connection:
            return StaffLink(
                url=staff_access.make_unemailed_link(connection, person, require_console_url(), clock())
            )

    @routes.get("/passkeys")
    def list_passkeys() -> list[Passkey]:
        """List the passkeys of all staff, oldest first."""
        with read_transaction(engine) as connection:
            return passkeys.list_passkeys(connection, settings.console_url)

    @routes.post("/{person:path}/passkey-options")
    def begin_registration(person: StaffPath) -> PasskeyOptions:
        """Make the options with which a browser creates a passkey. Nothing is stored."""
        with read_transaction(engine) as connection:
            return passkeys.begin_registration(connection, require_console_url(), person, clock())

    @routes.post("/{person:path}/passkeys", status_code=204, response_class=Response)
    def add_passkey(person: StaffPath, body: bodies.NewPasskey) -> None:
        """Verify and store a passkey. Answers 409 unless the session is this person's, and full."""
        with write_transaction(engine) as connection:
            passkeys.add_passkey(connection, require_console_url(), person, body, clock())

    @routes.post("/{person:path}/remove-passkeys", status_code=204, response_class=Response)
    def remove_passkeys(person: StaffPath, body: bodies.PasskeyRemoval) -> None:
        """Remove one of a person's passkeys, or all. This also ends their sessions and revokes their link."""
        with write_transaction(engine) as connection:
            passkeys.remove_passkeys(connection, person, body)

    @routes.post("/sign-in-links", status_code=202, response_class=Response)
    def request_link(body: bodies.StaffLinkRequest, afterwards: BackgroundTasks) -> None:
        """Email a sign-in link to an invited address. Neither response nor timing reveals who is invited."""
        require_console_url()
        send_afterwards(
            afterwards,
            engine,
            lambda connection: staff_access.find_due_link(connection, body, clock()),
            lambda connection: staff_access.send_link(connection, settings, body, clock()),
        )

    @routes.post("/sessions", status_code=201)
    def start_session(body: bodies.StaffLinkUse) -> StaffSession:
        """Exchange a sign-in link's secret for a session's secret. Each link works once. Answers 409 if the
        link is bound to another browser."""
        with write_transaction(engine) as connection:
            return staff_access.start_session(connection, body, clock())

    @routes.post("/sessions/options")
    def begin_sign_in() -> PasskeyOptions:
        """Make the options with which a browser uses a passkey. Nothing is stored."""
        return passkeys.begin_sign_in(require_console_url(), clock())

    @routes.post("/sessions/passkey", status_code=201)
    def start_passkey_session(body: bodies.PasskeyUse) -> StaffSession:
        """Exchange a passkey's response for the secret of a full session. Answers 404 if the response is
        refused, and 409 while a restore is under review."""
        with write_transaction(engine) as connection:
            return passkeys.start_session(connection, require_console_url(), body, clock())

    @routes.post("/sessions/check")
    def check_session(body: Secret) -> SignedInStaff:
        """Return a session's staff member with their current roles, or 404 if the session has ended."""
        with read_transaction(engine) as connection:
            return staff_access.check_session(connection, body.secret, clock())

    @routes.post("/sessions/end", status_code=204, response_class=Response)
    def end_session(body: Secret) -> None:
        """Sign out: end the session, also for copies of its cookie."""
        with write_transaction(engine) as connection:
            sessions.end_session(connection, body.secret, staff_sessions)

    return routes
