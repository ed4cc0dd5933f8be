"""The list of customers, found by what people remember of them."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from datetime import date
from functools import lru_cache, partial
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client.billing.subscriptions import LIST_SUMMARIES
from garant.client.status.budgets import LIST_UPTIMES, CurrentUptime
from services.console.lookups.budgets import BudgetWording, fetch_budgets
from services.console.screens.customers.customer_rows import SORT_KEYS, CustomerRow, build_rows, sort_accounts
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
    uptimes = _read_uptimes(request)() if column == "uptime" else None
    rows = {row.account: row for row in build_rows(names, [], uptimes, today)} if uptimes else {}
    if column in ("plan", "price"):
        read_all = partial(request.billing.request, "GET", LIST_SUMMARIES.path)
        answer = request.unless_away(lambda: unless_missing(read_all))
        rows = _build_all_rows(answer.body, today) if answer else {}
    ordered = sort_accounts(names, rows, column, sort != column)
    first = ordered.index(after) + 1 if after in names else 0
    shown = {account: names[account] for account in ordered[first : first + _SHOWN_MOST]}
    accounts, sold = {}, None
    if shown:
        read_sold = partial(request.billing.call, LIST_SUMMARIES, account=list(shown))
        wait_for_sold = request.start(lambda: unless_missing(read_sold))
        wait_for_uptimes = _read_uptimes(request, *shown)
        accounts = request.customers.read_accounts(list(shown))
        sold, uptimes = wait_for_sold(), uptimes or wait_for_uptimes()
    query, has_more = {"q": search, "sort": sort}, first + _SHOWN_MOST < len(ordered)
    return request.render(
        "list.html",
        rows=build_rows(shown, sold or [], uptimes or [], today),
        names=list(names.values()),
        accounts=accounts,
        is_incomplete=sold is None or uptimes is None,
        wording=BudgetWording(request.locale.language),
        search=search,
        sort=sort,
        first_page=f"?{urlencode(query)}",
        more=urlencode({**query, "after": list(shown)[-1]}) if has_more else "",
        is_first_page=not first,
    )


@lru_cache(maxsize=1)  # billing's answer seldom changes between two pages, and reading it takes longest
def _build_all_rows(summaries: bytes, today: date) -> dict[str, CustomerRow]:
    sold = LIST_SUMMARIES.read(json.loads(summaries))
    return {row.account: row for row in build_rows({one.account: "" for one in sold}, sold, [], today)}


def _read_uptimes(request: RequestContext, *accounts: str) -> Callable[[], list[CurrentUptime] | None]:
    return request.start(lambda: fetch_budgets(request.status, LIST_UPTIMES, account=list(accounts)))


@SCREEN.search
def find_customer(request: RequestContext, text: str) -> Iterator[Match]:
    """Customers by company, account, subscription, and the name or address of a person."""
    for one in request.customers.search(text):
        name, people = request.customers.name(one.account), ", ".join(one.contacts[:3])
        yield Match(
            name,
            address_of(one.account),
            one.account if request.customers.has_namesake(one.account) else people,
        )
