"""The list of customers, found by what people remember of them."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import urlencode

from fastapi.responses import Response

from services.console.screens.customers.screen import SCREEN, address_of
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match

_SHOWN_MOST = 50


@SCREEN.get()
def show(request: StaffRequest, q: str = "", after: str = "") -> Response:
    """The customers, by account."""
    search = q.strip()[:200]
    accounts = request.customers.search(search, after, _SHOWN_MOST + 1)
    more = ""
    if len(accounts) > _SHOWN_MOST:
        accounts = accounts[:_SHOWN_MOST]
        more = urlencode({"q": search, "after": accounts[-1].account})
    return request.render("list.html", accounts=accounts, search=search, more=more, is_first_page=not after)


@SCREEN.search
def find_customer(request: RequestContext, text: str) -> Iterator[Match]:
    """Customers by company, account, subscription, and the name or address of a person."""
    for one in request.customers.search(text):
        name, people = request.customers.name(one.account), ", ".join(one.contacts[:3])
        yield Match(name, address_of(one.account), people or one.account)
