"""A customer's tickets and their emails. Support decides what the customer may read."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, get_args

from fastapi import APIRouter, HTTPException
from fastapi.responses import Response

from garant.choices import Severity
from garant.client import RequestRefused, quote_path
from garant.client.endpoint import Endpoint
from garant.client.status.account_month import GET_PORTAL_CHANGES, TicketChanges
from garant.client.support.portal import GET_OWN_TICKET, LIST_OWN_TICKETS, OPEN_OWN_TICKET, OwnTicket
from services.portal.customer_request import CustomerContext, CustomerRequest
from services.portal.pages.lists import PAGE_LENGTH, After
from shared.figures.late_wording import late_locale
from shared.profile.subscription_names import name_subscriptions
from shared.terms.wording.locale import terms_locale
from shared.web.refusals import ignore_refusal

ROUTES = APIRouter(prefix="/tickets")

_NAMED_MOST = 200


@ROUTES.get("")
def show_list(request: CustomerRequest, after: After = 0) -> Response:
    found = request.support.call(LIST_OWN_TICKETS, request.account, limit=PAGE_LENGTH, after=after)
    changes = _read_changes(request, [one.ticket for one in found.tickets])
    postponed = {ticket: word_postponements(request, one) for ticket, one in changes.items()}
    return request.render("tickets.html", is_first_page=not after, found=found, postponed=postponed)


@ROUTES.api_route("/new", methods=["GET", "POST"])
def open_ticket(request: CustomerRequest) -> Response:
    """Shows the form for a new ticket, and sends it to support, which checks the session again."""
    found, form = request.support.call(LIST_OWN_TICKETS, request.account, limit=1), request.form
    if not found.can_open:
        raise HTTPException(404)
    severities, plans = terms_locale(request.locale.language).severity_names, found.subscriptions
    severities |= request.severity_words()
    if form.values and request.session:
        body = {"secret": request.session.secret, "contact": request.contact.contact, "key": form.key}
        typed = {
            "subject": form.line("subject", 200),
            "text": form.text("text", 50_000),
            "severity": form.choice("severity", list(severities)),
            "subscription": form.choice("subscription", list(plans)) if len(plans) > 1 else None,
        }
        if not form.errors:
            try:
                ticket = request.support.call(OPEN_OWN_TICKET, request.account, body=body | typed).ticket
                return request.redirect(f"/tickets/{ticket}", request.locale.text("ticket_received"))
            except RequestRefused as refusal:  # an error page would lose the text
                problem = "ticket_too_many" if refusal.status == 409 else "ticket_not_sent"
                form.refuse("", problem, address=found.write_to.address)
    named = list(name_subscriptions(plans, request.vendor.product, request.products).items())
    return request.render("new_ticket.html", found=found, severities=severities, subscriptions=named)


@ROUTES.get("/{ticket}")
def show(request: CustomerRequest, ticket: str) -> Response:
    found = request.support.call(GET_OWN_TICKET, *request.own_ids(ticket))
    if found.ticket != ticket:  # the ticket was merged into another
        return request.redirect(f"/tickets/{quote_path(found.ticket)}")
    changes = _read_changes(request, [ticket]).get(ticket)
    postponed = word_postponements(request, changes)
    return request.render("ticket.html", ticket=found, changes=changes, postponed=postponed)


def word_postponements(request: CustomerContext, changes: TicketChanges | None) -> list[str]:
    """Describes the ticket changes that gave the vendor more time. Pages show these uncollapsed."""
    if changes is None:
        return []
    rank, name, shared = get_args(Severity).index, request.name_severity, late_locale(request.locale.language)
    latest = {kind: at for one in changes.severities for kind, at in one.deadlines.items()}
    return [
        request.locale.text("severity_lowered", old=name(one.before), new=name(one.severity))
        for one in changes.severities
        if one.deadlines and rank(one.severity) > rank(one.before)
        if changes.first_deadlines or one is changes.severities[-1]  # otherwise it was taken back
    ] + [
        shared.text(f"first_{kind}_due", time=request.locale.recent(first, request.now, request.zone))
        for kind, first in sorted(changes.first_deadlines.items(), reverse=True)
        if (at := latest.get(kind)) is None or at > first
    ]


def _read_changes(request: CustomerContext, ids: list[str]) -> dict[str, TicketChanges]:
    """Returns the changes by ticket. If the status service is down, returns {} and the page says so."""
    return request.unless_away(lambda: ask_status(request, GET_PORTAL_CHANGES, ticket=ids)) or {}


@ROUTES.get("/{ticket}/files/{email}/{number}")
def download(request: CustomerRequest, ticket: str, email: str, number: int) -> Response:
    """Serves an email's attachment. Nobody has checked the file, so browsers may only save it."""
    address = request.own("tickets", ticket, "emails", email, "attachments", number)
    file = request.support.request("GET", address)
    headers = {"Content-Disposition": file.headers["Content-Disposition"]}
    return Response(file.body, media_type="application/octet-stream", headers=headers)


def ask_status[T](request: CustomerContext, endpoint: Endpoint[T], *ids: str, **query: Any) -> T | None:
    """Calls the status service for the contact's account. Returns None if the account is unknown."""
    with ignore_refusal(404):
        return request.status.call(endpoint, *request.own_ids(*ids), **query)
    return None


def read_tickets(request: CustomerContext, ids: Sequence[str]) -> dict[str, OwnTicket]:
    """Returns up to 200 of these tickets, keyed by id. Empty if support is unreachable."""
    if not (ids := list(dict.fromkeys(ids))[:_NAMED_MOST]):
        return {}
    found = request.unless_away(
        lambda: request.support.call(LIST_OWN_TICKETS, request.account, ticket=ids, limit=_NAMED_MOST)
    )
    return {one.ticket: one for one in found.tickets} if found else {}
