"""The People screen lists the console's users. With email sign-in, admins invite, change and remove them."""

from __future__ import annotations

from collections.abc import Sequence

from fastapi import HTTPException
from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.support import staff
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen

SCREEN = Screen("people", position=11, shortcut="u", parent="settings")


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    people = [one for one in request.support.call(staff.LIST_STAFF) if one.roles != []]
    switches = _list_own_switches(request, people)
    return request.render("list.html", people=people, roles=list(Role), switches=switches)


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
    """Invites a new person, saves the roles of the form's `person`, or removes that person."""
    if not request.console.settings.email_sign_in:
        raise HTTPException(404)
    form, support = request.form, request.support
    person, roles = form.values.get("person"), [one for one in Role if one in form.values]
    with form.sending():
        try:
            if person and "remove" in form.values:
                support.call(staff.REMOVE_STAFF_MEMBER, person, body={})
                return _done(request, "person_removed")
            if not roles:
                form.refuse("", "choose_role")
            elif person:
                support.call(staff.SET_STAFF_ROLES, person, body={"roles": roles})
                return _done(request, "roles_saved")
            else:
                to, name = form.address("address"), form.line("name", 200, required=False)
                if to and not form.errors:
                    body = {"address": to.address, "name": name or to.name, "roles": roles}
                    support.call(
                        staff.INVITE_STAFF_MEMBER,
                        body={**body, "language": request.profile.language or request.locale.language},
                    )
                    return _done(request, "person_invited")
        except RequestRefused as refusal:
            if refusal.status != 409:
                raise
            form.refuse("", "last_admin" if person else "already_invited")
    return show(request)


def _done(request: StaffRequest, notice: str) -> Response:
    request.announce("people")  # any update makes open pages check their sessions
    return request.redirect("/people", request.locale.text(notice))
