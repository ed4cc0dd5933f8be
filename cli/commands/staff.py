"""`garant staff`: the people who sign in to the console by a passkey or a link."""

from __future__ import annotations

import os
from contextlib import suppress

import click

from cli.terminal.options import json_option
from cli.terminal.output import print_rows
from cli.terminal.typed_values import ADDRESS, SENDER
from garant.choices import Role
from garant.client import SUPPORT, send_request
from garant.client.support import staff

app = click.Group(help="Manage the staff who sign in with passkeys or links.")
_ROLES = click.Choice([*map(str, Role), "all"])
_person_argument = click.argument("person", type=SENDER, metavar="ADDRESS|ID")


@app.command("list")
@json_option
def list_staff(as_json: bool) -> None:
    """List staff, and who of them is invited to sign in."""
    print_rows(SUPPORT.call(staff.LIST_STAFF), ("person", "name", "email", "roles", "invited"), as_json)


@app.command()
@click.argument("address", type=ADDRESS)
@click.option("--role", "roles", type=_ROLES, multiple=True, required=True, help="May be repeated.")
@click.option("--name", default="", help="What colleagues see; the address if left out.")
def invite(address: str, roles: tuple[str, ...], name: str) -> None:
    """Add staff or change their roles, and print a sign-in link."""
    chosen = [one for one in Role if one in roles or "all" in roles]
    body = {"address": address, "name": name, "roles": chosen, "force": True}
    _print_link(SUPPORT.call(staff.INVITE_STAFF_MEMBER, body=body).person)


@app.command()
@_person_argument
def link(person: str) -> None:
    """Print a link for a full session, and for creating a passkey."""
    _print_link(_find(person).person)


@app.command()
@_person_argument
def remove(person: str) -> None:
    """Remove somebody, even the last admin, and end their access."""
    member = _find(person)
    SUPPORT.call(staff.REMOVE_STAFF_MEMBER, member.person, body={"force": True})
    click.echo(
        "Removed." if member.invited else "Removed here. Also end any access at your identity provider."
    )


def _find(person: str) -> staff.StaffMember:
    found = [
        one for one in SUPPORT.call(staff.LIST_STAFF) if one.person == person or one.email == person.lower()
    ]
    if not found:
        raise click.ClickException(
            "nobody has this address or ID: see `garant staff list`, or add them with `garant staff invite`"
        )
    return max(found, key=lambda one: one.invited)


def _print_link(person: str) -> None:
    url = SUPPORT.call(staff.MAKE_STAFF_LINK, person).url
    hint = (
        "This link works once, for one hour, in any browser, and offers to create a passkey. "
        "It replaces the last one. Keep it secret, and do not email it."
    )
    if _lacks_email_sign_in(page := url.rpartition("/link#")[0]):
        url = page
        hint = (
            "This console has no sign-in by email, so an invitation gives no access. Sign in at the address "
            "above, or set GARANT_CONSOLE_EMAIL_SIGN_IN=true, restart Garant and run `garant staff link`."
        )
    click.echo(url)
    click.echo(hint, err=True)


def _lacks_email_sign_in(page: str) -> bool:
    """Whether sign-in links are switched off: the console serves the sign-in `page`, but not `page`/link. The
    console itself is asked, because its settings may differ from this terminal's. In doubt this returns
    False, so that the command still prints a sign-in link, which may be somebody's only way in."""
    if os.environ.get("GARANT_CONSOLE_EMAIL_SIGN_IN") != "true":
        with suppress(OSError):
            statuses = [send_request("GET", url, timeout_s=3).status for url in (page, f"{page}/link")]
            return statuses == [200, 404]
    return False
