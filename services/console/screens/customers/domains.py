"""Adds and removes the email domains of a customer."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.support.contacts import ADD_DOMAIN, REMOVE_DOMAIN
from services.console.screens.customers.customer import show
from services.console.screens.customers.screen import SCREEN, address_of
from services.console.staff.request import StaffRequest

_REFUSALS = {409: "domain_refused", 422: "domain_invalid"}


@SCREEN.post("/{account}/domains", Role.SUPPORT, Role.BILLING)
def add_domain(request: StaffRequest, account: str) -> Response:
    """Adds the domain that staff typed, or a suggested domain."""
    typed = request.form.line("domain")
    if not request.form.errors:
        try:
            domain = request.support.call(ADD_DOMAIN, account, body={"domain": typed}).domain
            request.announce("contacts")
            return request.redirect(address_of(account), request.locale.text("domain_added", domain=domain))
        except RequestRefused as refusal:
            if refusal.status not in _REFUSALS:
                raise
            request.form.refuse("domain", _REFUSALS[refusal.status])
    return show(request, account)


@SCREEN.post("/{account}/domains/{domain}/remove", Role.SUPPORT, Role.BILLING)
def remove_domain(request: StaffRequest, account: str, domain: str) -> Response:
    """Removes a domain. Existing tickets keep their customer."""
    request.support.call(REMOVE_DOMAIN, account, domain)
    request.announce("contacts")
    return request.redirect(address_of(account), request.locale.text("domain_removed", domain=domain))
