"""A customer's tickets, and the emails of one. Support decides which of them the customer may read."""

from __future__ import annotations

from collections.abc import Sequence

from fastapi import APIRouter
from fastapi.responses import Response

from services.console.portal.customer_request import CustomerContext, CustomerRequest
from services.console.portal.pages.lists import PAGE_LENGTH, After
from services.console.screens.tickets.timeline import split_quote
from shared.contracts.client import quote_path
from shared.contracts.support.portal import GET_OWN_TICKET, LIST_OWN_TICKETS, OwnTicket

ROUTES = APIRouter(prefix="/tickets")

_NAMED_MOST = 200


@ROUTES.get("")
def show_list(request: CustomerRequest, after: After = 0) -> Response:
    found = request.support.call(LIST_OWN_TICKETS, request.account, limit=PAGE_LENGTH, after=after)
    return request.render("tickets.html", is_first_page=not after, found=found)


@ROUTES.get("/{ticket}")
def show(request: CustomerRequest, ticket: str) -> Response:
    found = request.support.call(GET_OWN_TICKET, *request.own_ids(ticket))
    if found.ticket != ticket:  # it was merged into that one
        return request.redirect(f"/tickets/{quote_path(found.ticket)}")
    return request.render("ticket.html", ticket=found, split_quote=split_quote)


@ROUTES.get("/{ticket}/files/{email}/{number}")
def download(request: CustomerRequest, ticket: str, email: str, number: int) -> Response:
    """Nobody has checked the file, so browsers only store it."""
    address = request.own("tickets", ticket, "emails", email, "attachments", number)
    file = request.support.request("GET", address)
    headers = {"Content-Disposition": file.headers["Content-Disposition"]}
    return Response(file.body, media_type="application/octet-stream", headers=headers)


def read_tickets(request: CustomerContext, ids: Sequence[str]) -> dict[str, OwnTicket]:
    """The first of these tickets, by id; none while support is away."""
    if not ids:
        return {}
    found = request.start(
        lambda: request.support.call(
            LIST_OWN_TICKETS, request.account, ticket=ids[:_NAMED_MOST], limit=_NAMED_MOST
        )
    )()
    return {one.ticket: one for one in found.tickets} if found else {}
