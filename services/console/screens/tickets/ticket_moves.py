"""Moving a ticket to another customer, merging it, and withdrawing it. The last two begin with a preview."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.billing.credits import GET_CREDIT, CreditRecordResponse
from garant.client.endpoint import Endpoint
from garant.client.support.contacts import ADD_DOMAIN, LIST_CONTACTS, NO_CUSTOMER
from garant.client.support.tickets import (
    ADD_SENDER_AS_CONTACT,
    GET_TICKET,
    MERGE_TICKETS,
    REASSIGN_TICKET,
    WITHDRAW_TICKET,
    PreviewedTicket,
    Ticket,
)
from garant.client.tokens import TokenMissing
from services.console.screens.tickets.screen import SCREEN, read_customer
from services.console.screens.tickets.ticket import explain_no_change, show, ticket_address
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.errors import SignInNeeded


@SCREEN.get("/{ticket}/account")
def show_people(request: StaffRequest, account_picked: str = "") -> Response:
    """Renders the contacts of the customer who was picked in the form that moves the ticket."""
    people = request.support.call(LIST_CONTACTS, account=account_picked) if account_picked else []
    return request.render("new_contact.html", people=people)


@SCREEN.post("/{ticket}/account", Role.SUPPORT)
def move_to_account(request: StaffRequest, ticket: str) -> Response:
    """Moves the ticket to the customer that staff chose, where it gets a new number. If the form says so, the
    sender also becomes a contact of that customer, and the sender's email domain one of its domains."""
    if request.is_restricted and request.form.values.keys() & {"add_contact", "add_domain"}:
        raise SignInNeeded  # a new contact could read invoices long after this session has ended
    if request.is_restricted and request.support.call(GET_TICKET, ticket).account != NO_CUSTOMER:
        raise SignInNeeded  # an old ticket could earn each customer to whom it is moved a credit
    if account := request.form.values.get("suggested") or read_customer(request):
        with request.form.sending():
            contact = None if "suggested" in request.form.values else request.form.values.get("contact")
            moved = request.support.call(
                REASSIGN_TICKET, ticket, body={"account": account, "contact": contact or None}
            )
            _add_ticked(request, moved)
            request.announce("tickets")
            text = request.locale.text("moved", ticket=ticket, name=request.customers.name(account))
            return request.redirect(ticket_address(moved.ticket), text)
    return show(request, ticket)


@SCREEN.post("/{ticket}/sender", Role.SUPPORT, is_routine=False)
def add_sender(request: StaffRequest, ticket: str) -> Response:
    """Gives the ticket's customer the sender as a contact, the sender's email domain, or both."""
    with request.form.sending():
        is_added = _add_ticked(request, request.support.call(GET_TICKET, ticket))
        return request.redirect(
            ticket_address(ticket), request.locale.text("sender_added") if is_added else ""
        )
    return show(request, ticket)


def _add_ticked(request: RequestContext, ticket: Ticket) -> bool:
    """Adds the sender or their domain to the ticket's customer, as ticked. Returns whether any was ticked."""
    as_contact, domain = "add_contact" in request.form.values, request.form.values.get("add_domain")
    if as_contact:
        request.support.call(ADD_SENDER_AS_CONTACT, ticket.ticket)
    if domain:
        request.support.call(ADD_DOMAIN, ticket.account, body={"domain": domain})
    request.announce("contacts")
    return as_contact or bool(domain)


@SCREEN.post("/{ticket}/merge", Role.SUPPORT)
def merge(request: StaffRequest, ticket: str) -> Response:
    """Shows what merging this ticket with another does, and merges them once that is confirmed."""
    if other := request.form.text("ticket", 200):
        with request.form.sending():
            body = {"ticket": other}
            if page := _ask_first(request, MERGE_TICKETS, ticket, body):
                return page
            stays = request.support.call(MERGE_TICKETS, ticket, body=body).ticket
            request.announce("tickets")
            gone = other if stays == ticket else ticket
            return request.redirect(ticket_address(stays), request.locale.text("merged", ticket=gone))
    return show(request, ticket)


@SCREEN.post("/{ticket}/withdraw", Role.SUPPORT)
def withdraw(request: StaffRequest, ticket: str) -> Response:
    """Withdraws the ticket for good. If it is spam and so loses a missed deadline, asks first."""
    body = {"spam": "spam" in request.form.values}
    with request.form.sending():
        if page := _ask_first(request, WITHDRAW_TICKET, ticket, body):
            return page
        is_new = request.support.request("POST", WITHDRAW_TICKET.path_to(ticket), body).status == 201
        request.announce("tickets")
        notice = "" if is_new else explain_no_change(request, ticket, "withdraw")
        return request.redirect(ticket_address(ticket), notice)
    return show(request, ticket)


def _ask_first(
    request: StaffRequest, endpoint: Endpoint[PreviewedTicket], ticket: str, body: dict[str, Any]
) -> Response | None:
    """Returns the page that previews a change. If the person has confirmed the present outcome, or there is
    nothing to confirm, returns None and binds the request `body` to that outcome."""
    current = request.support.call(endpoint, ticket, body=body | {"dry_run": True})
    if (preview := current.preview) is None:
        return None
    if preview.lifted and request.is_restricted:
        raise SignInNeeded  # the customer would lose a missed deadline, and any credit for it
    confirmed = request.form.values.get("previewed")
    if confirmed == preview.digest or not (preview.stays or preview.lifted):
        body["previewed"] = preview.digest
        return None
    credits: dict[str, CreditRecordResponse] = {}
    for credit in filter(None, (one.credit for one in preview.lifted)):
        with suppress(RequestRefused, TokenMissing):  # there is no credit, or billing is away
            credits[credit] = request.billing.call(GET_CREDIT, credit)
    return request.render(
        "withdrawal.html",
        ticket=current,
        address=ticket_address(ticket),
        preview=preview,
        credits=credits,
        has_changed=confirmed is not None,
    )
