"""The pages that add, change, remove and erase a customer's contacts."""

from __future__ import annotations

import hashlib
from typing import Any

from fastapi.responses import Response

from garant.choices import LANGUAGES, Role
from garant.client import RequestRefused
from garant.client.support.contacts import (
    FIND_MENTIONS,
    FIND_PERSON,
    GET_CONTACT,
    PREVIEW_ERASURE,
    PUT_CONTACT,
    REMOVE_CONTACT,
    REMOVE_MENTIONS,
    Contact,
)
from garant.client.support.notifications import LIST_PAUSED_ADDRESSES
from services.console.screens.customers.screen import LANGUAGE_CHOICES, SCREEN, address_of
from services.console.staff.request import StaffRequest
from shared.erasure import describe_tickets, erase_person, is_known, with_long_timeout

_NEW = "new"


@SCREEN.get("/{account}/contacts/{contact}")
def show_contact(request: StaffRequest, account: str, contact: str) -> Response:
    """Shows the form for a contact. The id "new" gives an empty form."""
    language = request.profile.language or request.locale.language
    details = Contact(contact, account, addresses=(), name="", language=language)
    if contact != _NEW:
        details = request.support.call(GET_CONTACT, contact)
    paused = request.support.call(LIST_PAUSED_ADDRESSES)
    return request.render(
        "contact.html",
        account=account,
        contact=details,
        id=contact,
        is_paused=any(one.address in details.addresses[:1] for one in paused),
        language_choices=LANGUAGE_CHOICES,
    )


@SCREEN.post("/{account}/contacts/{contact}", Role.SUPPORT, Role.BILLING)
def save_contact(request: StaffRequest, account: str, contact: str) -> Response:
    """Saves the contact, who may then write to support from any of the given email addresses."""
    form = request.form
    addresses = form.addresses("addresses", required=False) or []
    named = next((one.name for one in addresses if one.name), "")
    body = {
        "account": account,
        "name": form.line("name", 300, required=not named) or named,
        "addresses": [one.address for one in addresses],
        "language": form.choice("language", LANGUAGES),
        "notifications": "notifications" in form.values,
        "incident_emails": "incident_emails" in form.values,
        "subscription": form.values.get("subscription") or None,
    }
    if not form.errors:
        id = _new_id(account, form.key) if contact == _NEW else contact
        with form.sending():
            try:
                request.support.call(PUT_CONTACT, id, body=body)
                request.announce("contacts")
                return request.redirect(address_of(account), request.locale.text("contact_saved"))
            except RequestRefused as refusal:
                if refusal.status not in (409, 422) or refusal.fields:
                    raise
                form.refuse("addresses", "address_taken" if refusal.status == 409 else "address_invalid")
    return show_contact(request, account, contact)


@SCREEN.post("/{account}/contacts/{contact}/remove", Role.SUPPORT, Role.BILLING)
def remove_contact(request: StaffRequest, account: str, contact: str) -> Response:
    """Removes somebody who has left the customer."""
    request.support.call(REMOVE_CONTACT, contact)
    request.announce("contacts")
    return request.redirect(address_of(account), request.locale.text("contact_removed"))


@SCREEN.post("/{account}/contacts/{contact}/erase", Role.SUPPORT)
def erase_contact(request: StaffRequest, contact: str) -> Response:
    """Previews the erasure of the contact's personal data, and erases it once that is confirmed."""
    return _erase(request, {"contact": contact})


@SCREEN.get("/people/erase")
def show_erasure(request: StaffRequest) -> Response:
    """The form that erases somebody by email address."""
    return _render_erasure(request)


@SCREEN.post("/people/erase", Role.SUPPORT)
def erase_address(request: StaffRequest) -> Response:
    """Like `erase_contact`, for the email address in the form, such as a subscriber's or ex-contact's."""
    named = request.form.address("address")
    return _erase(request, {"address": named.address}) if named else show_erasure(request)


@SCREEN.post("/people/mentions", Role.SUPPORT)
def remove_mentions(request: StaffRequest) -> Response:
    """Removes the ticked mentions of a name, and lists the others. The name must not be in a URL."""
    form, removed = request.form, None
    account = request.pickers["customers"].read_one("account", required=False)
    query = {"name": form.line("name", 300), "account": account}
    if form.errors:
        return _render_erasure(request)
    if chosen := [key.removeprefix("mention-") for key in form.values if key.startswith("mention-")]:
        removed = with_long_timeout(request.support).call(REMOVE_MENTIONS, body={**query, "mentions": chosen})
    mentions = with_long_timeout(request.support).call(FIND_MENTIONS, body=query)
    return _render_erasure(request, mentions=mentions, removed=removed, chosen=len(chosen), **query)


def _erase(request: StaffRequest, who: dict[str, str]) -> Response:
    support = with_long_timeout(request.support)
    person = support.call(FIND_PERSON, body=who)
    if "confirmed" not in request.form.values:
        preview = support.call(PREVIEW_ERASURE, body=who)
        changes = list(describe_tickets(preview, request.locale))
        return _render_erasure(
            request, who=person, preview=preview, is_known=is_known(preview), changes=changes
        )
    erasure = erase_person(person, request.billing, request.status, request.support)
    request.announce("contacts")
    changes = list(describe_tickets(erasure.support, request.locale)) if erasure.support else []
    query = {"name": person.name, "account": person.account}
    page = _render_erasure(request, erasure=erasure, changes=changes, mentions=erasure.mentions, **query)
    page.headers["HX-Push-Url"] = "/customers/people/erase"  # the contact's page is gone
    return page


def _render_erasure(request: StaffRequest, **values: Any) -> Response:
    absent = dict.fromkeys(("erasure", "preview", "mentions", "removed", "account"))
    return request.render("erasure.html", **{"name": "", **absent, **values})


def _new_id(account: str, key: str) -> str:
    """Returns a contact id without personal data. Sending the form again gives the same id."""
    return f"{account[:80]}-{hashlib.sha256(key.encode()).hexdigest()[:8]}"
