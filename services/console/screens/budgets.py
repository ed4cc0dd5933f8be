"""The Error budgets screen: the causes that use up budgets, and the customers whose budgets they use."""

from __future__ import annotations

from typing import Annotated
from urllib.parse import urlencode

from fastapi import Query
from fastapi.responses import Response

from garant.client.status.budgets import LIST_BUDGET_CAUSES, LIST_BUDGETS
from services.console.lookups.budgets import TIGHT, BudgetWording, address_of_cause, fetch_budgets
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen

SCREEN = Screen("budgets", position=4, shortcut="b", parent="targets", needs="uptime")

_SHOWN_MOST = 50


@SCREEN.get()
def show(
    request: StaffRequest,
    cause: str | None = None,
    target: str | None = None,
    tight: bool = False,
    after: Annotated[int, Query(ge=0)] = 0,
) -> Response:
    """Lists the causes that use up error budgets. With a `cause` or `target`, lists the affected budgets
    instead. `tight` keeps only the budgets that need attention, which the Today page counts."""
    chosen = {name: value for name, value in (("cause", cause), ("target", target)) if value is not None}
    query = {**chosen, **TIGHT} if tight else chosen
    page = {"after": after, "limit": _SHOWN_MOST + 1}
    filters = query if chosen else page
    causes = request.start(lambda: fetch_budgets(request.status, LIST_BUDGET_CAUSES, **filters))
    budgets = None
    if chosen:
        budgets = request.start(lambda: fetch_budgets(request.status, LIST_BUDGETS, **query, **page))()
    rows = budgets if chosen else causes()
    targets = [id for one in causes() or () for id in one.unmeasured_targets]
    for one in budgets or ():
        targets += [one.target or "", *one.down_targets, *one.unmeasured_targets]
    first = {**chosen, "tight": "true"} if tight else chosen
    return request.render(
        "list.html" if chosen else "causes.html",
        rows=rows and rows[:_SHOWN_MOST],
        causes=causes() or (),
        target=cause or target,
        names={one.target: one.target_name for one in causes() or ()},
        more=urlencode({**first, "after": after + _SHOWN_MOST}) if len(rows or ()) > _SHOWN_MOST else "",
        first=f"?{urlencode(first)}",
        whole=f"/budgets?{urlencode(chosen)}" if tight else "",
        is_first_page=not after,
        wording=BudgetWording(request.locale.language, request.pickers["targets"].read_names(targets)),
        address_of_cause=address_of_cause,
    )
