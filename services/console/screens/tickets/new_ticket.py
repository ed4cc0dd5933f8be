"""The form that opens a ticket for a request that did not come by email, such as a phone call."""

from __future__ import annotations

from collections.abc import Iterator

from fastapi.responses import Response

from garant.choices import Role
from garant.client import quote_path
from garant.client.support.contacts import LIST_CONTACTS, Contact
from garant.client.support.tickets import GET_LIMITS, LIST_TICKETS, OPEN_TICKET, RESPOND
from garant.time import Instant, format_instant
from services.console.screens.tickets.screen import KINDS, SCREEN, SEVERITIES, read_customer, read_past_moment
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match
from shared.pages.forms import name_choices
from shared.user_input.words import matches

_ADDRESS = "/tickets/new"
_OPEN_MOST = 5
"""How many of the customer's open tickets are shown."""


@SCREEN.get("/new")
def show(
    request: StaffRequest, account: str = "", q: str = "", account_picked: str | None = None
) -> Response:
    """Shows the form for the customer `account`, or for the only customer who matches `q`. When the picker
    reloads the form, `account_picked` is the customer and `account` is the typed search text."""
    if account_picked is not None:
        account, q = account_picked, account
    elif q.strip() and not account:
        account = request.customers.find_account(q.strip()[:100]) or ""
    people = request.support.call(LIST_CONTACTS, account=account) if account else []
    open_tickets = (
        request.support.call(LIST_TICKETS, account=account, status="open", limit=_OPEN_MOST)
        if account
        else []
    )
    return request.render(
        "new_ticket.html",
        account=account,
        people=people,
        likely_caller=_guess_caller(people, q),
        open_tickets=open_tickets,
        severities=request.severity_choices(),
        kinds=name_choices(request.locale, "kind", KINDS),
        limits=request.support.call(GET_LIMITS),
    )


@SCREEN.post("/new", Role.SUPPORT)
def open_ticket(request: StaffRequest) -> Response:
    """Opens a ticket. If the customer's name was only typed, first shows the form again to ask who called."""
    form, sent = request.form, request.form.values
    typed = sent.get("account", "")
    # A caller's name is enough here, because the form comes back with the customer that it found.
    found = typed.strip() and request.customers.find_account(typed.strip()[:100])
    form.values = {**sent, "account": found or typed}
    account = read_customer(request)
    if account and typed not in ("", account):
        form.values = {name: value for name, value in form.values.items() if name != "contact"}
        response = show(request, account, typed)
        response.headers["garant-draft"] = "keep"
        return response
    severity, kind = form.choice("severity", SEVERITIES), form.choice("kind", KINDS)
    received_at = read_past_moment(request, "received_at")
    ticket = {
        "account": account,
        "contact": form.values.get("contact") or None,
        "subject": form.line("subject", 300),
        "text": form.text("text", 100_000, required=False) or None,
        "attachments": request.read_files("files"),
        "severity": severity,
        "kind": kind,
        "received_at": None if received_at is None else format_instant(Instant(received_at)),
        "acknowledge": "acknowledge" in form.values and "answered" not in form.values,
    }
    if not form.errors:
        with form.sending():
            opened = request.support.call(OPEN_TICKET, body=ticket, key=form.key)
            address = f"/tickets/{quote_path(opened.ticket)}"
            if "answered" in form.values:
                answer = {"at": format_instant(opened.received_at)}
                request.support.call(RESPOND, opened.ticket, body=answer, key=f"{form.key}.answered")
            return request.redirect(address, request.locale.text("ticket_opened"))
    return show(request, account or "")


@SCREEN.search
def find_form(request: RequestContext, text: str) -> Iterator[Match]:
    """Lets the console's search find the form for a new ticket."""
    title, detail = request.locale.text("new_ticket"), request.locale.text("new_ticket_text")
    if request.person.has(Role.SUPPORT) and matches(text, f"{title} {detail}"):
        yield Match(title, _ADDRESS, detail)


def _guess_caller(people: list[Contact], typed: str) -> str:
    """Returns the contact whose name or address matches `typed`, else the only contact, else ""."""
    named = [one.contact for one in people if typed and matches(typed, " ".join((one.name, *one.addresses)))]
    return next(iter(named), people[0].contact if len(people) == 1 else "")
