"""The list of customers, found by what people remember of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client.billing.subscriptions import LIST_SUMMARIES, SubscriptionSummary
from garant.client.status.budgets import LIST_UPTIMES, CurrentUptime
from services.console.lookups.budgets import BudgetWording, fetch_budgets
from services.console.screens.customers.customer_rows import SORT_KEYS, build_rows, sort_rows
from services.console.screens.customers.screen import SCREEN, address_of, unless_missing
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match

_SHOWN_MOST = 50


@SCREEN.get()
def show(request: StaffRequest, q: str = "", after: str = "", sort: str = "name") -> Response:
    """The page of customers after the account `after`. `sort` is a column, with "-" for descending order."""
    search, sort = q.strip()[:200], sort if sort.removeprefix("-") in SORT_KEYS else "name"
    column, today = sort.removeprefix("-"), request.today
    names = request.customers.find_all(search)
    # Only the column that decides the order is read for all customers.
    sold = _read_subscriptions(request)() if column in ("plan", "price") else None
    uptimes = _read_uptimes(request)() if column == "uptime" else None
    ordered = sort_rows(build_rows(names, sold or [], uptimes or [], today), column, sort != column)
    first = next((number for number, row in enumerate(ordered, 1) if row.account == after), 0)
    shown = {row.account: row.name for row in ordered[first : first + _SHOWN_MOST]}
    accounts = {}
    if shown:
        wait_for_sold, wait_for_uptimes = _read_subscriptions(request, *shown), _read_uptimes(request, *shown)
        accounts = request.customers.read_accounts(list(shown))
        sold, uptimes = wait_for_sold(), uptimes or wait_for_uptimes()
    query, has_more = {"q": search, "sort": sort}, first + _SHOWN_MOST < len(ordered)
    return request.render(
        "list.html",
        rows=build_rows(shown, sold or [], uptimes or [], today),
        accounts=accounts,
        is_incomplete=sold is None or uptimes is None,
        wording=BudgetWording(request.locale.language),
        search=search,
        sort=sort,
        first_page=f"?{urlencode(query)}",
        more=urlencode({**query, "after": list(shown)[-1]}) if has_more else "",
        is_first_page=not first,
    )


def _read_subscriptions(
    request: RequestContext, *accounts: str
) -> Callable[[], list[SubscriptionSummary] | None]:
    return request.start(
        lambda: unless_missing(lambda: request.billing.call(LIST_SUMMARIES, account=list(accounts)))
    )


def _read_uptimes(request: RequestContext, *accounts: str) -> Callable[[], list[CurrentUptime] | None]:
    return request.start(lambda: fetch_budgets(request.status, LIST_UPTIMES, account=list(accounts)))


@SCREEN.search
def find_customer(request: RequestContext, text: str) -> Iterator[Match]:
    """Customers by company, account, subscription, and the name or address of a person."""
    for one in request.customers.search(text):
        name, people = request.customers.name(one.account), ", ".join(one.contacts[:3])
        yield Match(name, address_of(one.account), people or one.account)
