"""Error budgets: what uses them, and whose they are."""

from __future__ import annotations

from typing import Annotated
from urllib.parse import urlencode

from fastapi import Query
from fastapi.responses import Response

from services.console.budgets import BudgetWording, address_of_cause, read_budgets
from services.console.screen import Screen
from services.console.staff_request import StaffRequest
from shared.figures.budget import Budget, BudgetCause

SCREEN = Screen("budgets", position=7, shortcut="b")

_SHOWN_MOST = 50


@SCREEN.get()
def show(
    request: StaffRequest,
    cause: str | None = None,
    target: str | None = None,
    after: Annotated[int, Query(ge=0)] = 0,
) -> Response:
    """A line for each cause; or the budgets of one `cause`, or of those who depend on a `target`."""
    chosen = {name: value for name, value in (("cause", cause), ("target", target)) if value is not None}
    page = {"after": after, "limit": _SHOWN_MOST + 1}
    found = request.call_all(
        {
            "causes": lambda: read_budgets(request.status, BudgetCause, "/budget-causes", **(chosen or page)),
            "budgets": lambda: (
                read_budgets(request.status, Budget, "/budgets", **chosen, **page) if chosen else []
            ),
        }
    )
    rows = found["budgets" if chosen else "causes"]
    request.customers.read_names(one.account for one in found["budgets"] or ())
    more = {**chosen, "after": after + _SHOWN_MOST} if len(rows or ()) > _SHOWN_MOST else {}
    return request.render(
        "list.html" if chosen else "causes.html",
        rows=rows and rows[:_SHOWN_MOST],
        causes=found["causes"] or (),
        target=cause or target,
        more=urlencode(more),
        first=f"?{urlencode(chosen)}" if chosen else "",
        is_first_page=not after,
        wording=BudgetWording(request),
        address_of_cause=address_of_cause,
    )
