"""The searchable list of customers."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client import RequestRefused
from garant.client.billing.customers import SEARCH_CUSTOMERS, CustomerPage
from garant.client.billing.subscriptions import LIST_SUMMARIES
from garant.client.status.budgets import LIST_UPTIME_RANKS, LIST_UPTIMES
from garant.client.tokens import TokenMissing
from services.console.lookups.budgets import BudgetWording, fetch_budgets
from services.console.screens.customers.screen import SCREEN, address_of
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match
from shared.figures.customer_rows import SORT_KEYS, build_rows, cut_customer_page, sort_accounts

_SHOWN_MOST = 50


@SCREEN.get()
def show(request: StaffRequest, q: str = "", after: str = "", sort: str = "name") -> Response:
    """The page of customers after the account `after`. `sort` is a column, with "-" for descending order."""
    search, sort = q.strip()[:200], sort if sort.removeprefix("-") in SORT_KEYS else "name"
    page, order = _find_page(request, search, sort, after)
    shown, accounts, sold, uptimes = list(page.names), {}, None, None
    if shown:
        wait_for_sold = request.start(lambda: request.billing.call(LIST_SUMMARIES, account=shown))
        wait_for_uptimes = request.start(lambda: fetch_budgets(request.status, LIST_UPTIMES, account=shown))
        accounts = request.customers.read_accounts(shown)
        sold, uptimes = wait_for_sold(), wait_for_uptimes()
    query = {"q": search, "sort": order}
    return request.render(
        "list.html",
        rows=build_rows(page.names, sold or [], uptimes or [], request.today),
        namesakes=page.namesakes,
        accounts=accounts,
        is_incomplete=sold is None or uptimes is None,
        is_sorted=order == sort,
        wording=BudgetWording(request.locale.language),
        search=search,
        sort=order,
        first_page=f"?{urlencode(query)}",
        more=urlencode({**query, "after": shown[-1]}) if page.has_more else "",
        is_first_page=page.is_first,
    )


def _find_page(request: RequestContext, search: str, sort: str, after: str) -> tuple[CustomerPage, str]:
    """Returns a page of customers and its actual order. The order is `sort`, or "name" if the service that
    owns the column is unavailable."""
    accounts, ranks = request.customers.find_ids(search), None
    if sort.endswith("uptime"):  # ties are sorted by name, so billing paginates this order too
        ranks = request.unless_away(lambda: fetch_budgets(request.status, LIST_UPTIME_RANKS))
        if ranks is None:
            sort = "name"
        elif sort == "-uptime":
            ranks = ranks[::-1]
    query = {"accounts": accounts, "ranks": ranks, "after": after, "limit": _SHOWN_MOST}
    with suppress(RequestRefused, TokenMissing):
        query["sort"] = sort if ranks is None else "name"
        return request.billing.call(SEARCH_CUSTOMERS, body=query), sort
    if sort.endswith(("plan", "price")):
        sort = "name"
    names = request.customers.name_all(accounts)
    by_name = sort_accounts(names, {}, "name", sort == "-name")
    return cut_customer_page(by_name, names, ranks or [], after, _SHOWN_MOST), sort


@SCREEN.search
def find_customer(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds customers by company, account, subscription, or a contact's name or email address."""
    for one in request.customers.search(text):
        name, people = request.customers.name(one.account), ", ".join(one.contacts[:3])
        yield Match(
            name,
            address_of(one.account),
            one.account if request.customers.has_namesake(one.account) else people,
        )
