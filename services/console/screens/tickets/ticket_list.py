"""The list of tickets. It shows a view such as "mine", which filters and a search can narrow down."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client import quote_path
from garant.client.support.help_desks import GET_HELP_DESKS
from garant.client.support.tickets import COUNT_TICKETS, LIST_TICKETS
from services.console.screens.tickets.screen import KINDS, SCREEN
from services.console.staff.paging import cut_page
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match
from shared.pages.forms import name_choices

_SHOWN_MOST = 50
_CUSTOMERS_MOST = 3

VIEWS: dict[str, dict[str, Any]] = {
    "open": {"status": "open"},
    "mine": {"status": "open"},
    "unassigned": {"status": "open", "assigned": False},
    "overdue": {"overdue": True},
    "waiting_for_customer": {"waiting_for_customer": True},
    "set_aside": {"set_aside": True},
    "closed": {"status": "closed"},
    "all": {"moved": False},
}
"""For each view, the query parameters that fetch its tickets from the support service."""


@SCREEN.get()
def show(
    request: StaffRequest,
    view: str = "open",
    severity: str = "",
    kind: str = "",
    account: str = "",
    q: str = "",
    before: str = "",
) -> Response:
    """The tickets of a view, the newest first."""
    view = view if view in VIEWS else "open"
    typed = {"severity": severity, "kind": kind, "account": account.strip(), "q": q.strip()}
    filters = {name: value for name, value in typed.items() if value}
    query: dict[str, Any] = {**VIEWS[view], **filters, "limit": _SHOWN_MOST + 1}
    if view == "mine":
        query["assignee"] = request.person.id
    if view in ("open", "mine", "unassigned") and not filters:  # a search also finds what is set aside
        query["set_aside"] = False
    if before:
        query["before"] = before
    listed = request.start(lambda: request.support.call(LIST_TICKETS, **query))
    counts = request.start(lambda: _count_tickets(request))
    customers = request.start(lambda: _find_customers(request, typed))
    help_desks = request.start(lambda: request.support.call(GET_HELP_DESKS))
    tickets = listed() or []
    request.customers.read_names(ticket.account for ticket in tickets)
    tickets, more = cut_page(
        tickets, _SHOWN_MOST, lambda last: {"view": view, **filters, "before": last.ticket}
    )
    return request.render(
        "list.html",
        tickets=tickets,
        counts=counts() or {},
        views={name: "?" + urlencode({"view": name, **filters}) for name in VIEWS},
        view=view,
        customers=customers() or [],
        filters=typed,
        is_filtered=bool(filters),
        severities=request.severity_choices(),
        kinds=name_choices(request.locale, "kind", KINDS),
        more=more,
        is_first_page=not before,
        has_help_desk=bool((status := help_desks()) and status.desks),
    )


def _count_tickets(request: RequestContext) -> dict[str, int]:
    """The numbers beside the names of the views, and beside the link to the quarantine."""
    counts = request.support.call(COUNT_TICKETS)
    return {
        "open": counts.open,
        "mine": counts.mine,
        "unassigned": counts.unassigned,
        "overdue": counts.overdue,
        "waiting_for_customer": counts.waiting_for_customer,
        "set_aside": counts.set_aside,
        "quarantined": counts.quarantined,
    }


def _find_customers(request: RequestContext, typed: dict[str, str]) -> list[str]:
    """Returns the accounts that match the search text, since tickets do not contain company names."""
    if not typed["q"] or typed["account"]:
        return []
    return [one.account for one in request.customers.search(typed["q"], limit=_CUSTOMERS_MOST)]


@SCREEN.search
def find_ticket(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds tickets by number, by words in their emails and notes, or by who wrote them."""
    for ticket in request.support.call(LIST_TICKETS, q=text, limit=8):
        title = ticket.subject or ticket.ticket
        status = request.locale.text(f"ticket_{ticket.status}")
        yield Match(title, f"/tickets/{quote_path(ticket.ticket)}", f"{ticket.ticket} · {status}")
