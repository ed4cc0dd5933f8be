"""The People screen lists the console's users. Without an identity provider, admins invite, change and
remove them, and each person manages their own passkeys."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import urlencode

from fastapi import HTTPException
from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.support import staff
from services.console.staff.email_sign_in import read_passkey_response, send_passkey_options
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from shared.pages.browser_security import local_path
from shared.web.refusals import ignore_refusal

SCREEN = Screen("people", position=11, shortcut="u", parent="settings")


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    people = [one for one in request.support.call(staff.LIST_STAFF) if one.roles != []]
    switches = _list_own_switches(request, people)
    passkeys = request.support.call(staff.LIST_PASSKEYS) if request.console.settings.email_sign_in else []
    return request.render("list.html", people=people, roles=list(Role), switches=switches, passkeys=passkeys)


def _require_own_sign_in(request: StaffRequest) -> str:
    """Returns the session's secret. Answers 404 unless Garant itself signs people in."""
    if not request.console.settings.email_sign_in or request.session is None:
        raise HTTPException(404)
    return request.session.id


@SCREEN.get("/passkeys")
def show_passkeys(request: StaffRequest, after: str = "") -> Response:
    """Lists the person's passkeys, and offers to create one. `after` is the page to go on to, if any."""
    _require_own_sign_in(request)
    own = [one for one in request.support.call(staff.LIST_PASSKEYS) if one.person == request.person.id]
    return request.render("passkeys.html", passkeys=own, after=after and local_path(after))


@SCREEN.post("/passkeys/options", *Role)
def begin_passkey(request: StaffRequest) -> Response:
    _require_own_sign_in(request)
    made = request.support.call(staff.BEGIN_PASSKEY_REGISTRATION, request.person.id)
    return send_passkey_options(request, made)


@SCREEN.post("/passkeys", *Role)
def add_passkey(request: StaffRequest) -> Response:
    # The device has stored the passkey already, so a long name is shortened and not refused.
    name = request.form.line("name", required=False)[:100] or "Passkey"
    body = read_passkey_response(request) | {"secret": _require_own_sign_in(request), "name": name}
    after = request.form.values.get("after", "")
    with ignore_refusal(404, 409, 422):
        request.support.call(staff.ADD_PASSKEY, request.person.id, body=body)
        return _done(request, "passkey_added", local_path(after or "/people/passkeys"))
    request.form.refuse("", "passkey_not_added")
    return show_passkeys(request, after)


@SCREEN.post("/passkeys/remove", *Role)
def remove_passkey(request: StaffRequest) -> Response:
    """Removes one of the person's own passkeys, and ends their other sessions."""
    values = request.form.values
    body = {"passkey": values.get("passkey", ""), "kept_session": _require_own_sign_in(request)}
    with ignore_refusal(404):  # it was removed already
        request.support.call(staff.REMOVE_PASSKEYS, request.person.id, body=body)
    return _done(
        request, "passkey_removed", f"/people/passkeys?{urlencode({'after': values.get('after', '')})}"
    )


@SCREEN.post("/ticket-emails", *Role)
def switch_ticket_emails(request: StaffRequest) -> Response:
    """Switches the emails about new tickets and replies on or off for one of the person's own addresses."""
    address, is_on = request.form.values.get("address"), "on" in request.form.values
    with request.form.sending():
        people = request.support.call(staff.LIST_STAFF)
        if address not in {one.address for one in _list_own_switches(request, people)}:
            raise HTTPException(404)
        request.support.call(staff.SWITCH_TICKET_EMAILS, body={"address": address, "is_on": is_on})
        return _done(request, "ticket_emails_on" if is_on else "ticket_emails_off")
    return show(request)


def _list_own_switches(
    request: StaffRequest, people: Sequence[staff.StaffMember]
) -> list[staff.TicketEmails]:
    """Returns the addresses for which the user may switch ticket emails on or off: normally only their own.
    An admin, or a user who has no address, may also switch ownerless addresses such as a team's list."""
    if not request.uses("tickets"):
        return []
    known = {one.person: one.email.lower() for one in people if one.email and one.roles != []}
    own = known.get(request.person.id)
    may_switch_others = own is None or request.person.has(Role.ADMIN)
    return [
        one
        for one in request.support.call(staff.LIST_TICKET_EMAILS)
        if one.address == own or (may_switch_others and one.address not in known.values())
    ]


@SCREEN.post("", Role.ADMIN)
def change(request: StaffRequest) -> Response:
    """Invites a new person. Or, for the form's `person`, saves their roles, shows a sign-in link, removes
    their passkeys, or removes them."""
    secret = _require_own_sign_in(request)
    form, support = request.form, request.support
    person, roles = form.values.get("person"), [one for one in Role if one in form.values]
    with form.sending():
        try:
            if person and "remove" in form.values:
                support.call(staff.REMOVE_STAFF_MEMBER, person, body={})
                return _done(request, "person_removed")
            if person and "link" in form.values:
                return _show_link(request, person, is_new=False)
            if person and "remove_passkeys" in form.values:
                with ignore_refusal(404):  # they were removed already
                    support.call(staff.REMOVE_PASSKEYS, person, body={"kept_session": secret})
                return _done(request, "passkeys_removed")
            if not roles:
                form.refuse("", "choose_role")
            elif person:
                support.call(staff.SET_STAFF_ROLES, person, body={"roles": roles})
                return _done(request, "roles_saved")
            else:
                to, name = form.address("address"), form.line("name", 200, required=False)
                if to and not form.errors:
                    body = {"address": to.address, "name": name or to.name, "roles": roles}
                    invited = support.call(
                        staff.INVITE_STAFF_MEMBER,
                        body={**body, "language": request.profile.language or request.locale.language},
                    )
                    request.announce("people")
                    return _show_link(request, invited.person, is_new=True)
        except RequestRefused as refusal:
            if refusal.status != 409:
                raise
            form.refuse("", "last_admin" if person else "already_invited")
    return show(request)


def _show_link(request: StaffRequest, person: str, *, is_new: bool) -> Response:
    """Makes a link that starts a full session, and renders the only page that shows it."""
    link = request.support.call(staff.MAKE_STAFF_LINK, person).url
    return request.render("link.html", name=request.name_colleague(person), link=link, is_new=is_new)


def _done(request: StaffRequest, notice: str, url: str = "/people") -> Response:
    request.announce("people")  # any update makes open pages check their sessions
    return request.redirect(url, request.locale.text(notice))
