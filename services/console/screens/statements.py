"""The sent statements that are outdated, with the buttons that send or dismiss their corrections."""

from __future__ import annotations

from typing import Literal

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.statements import DISMISS_CORRECTIONS, LIST_OUTDATED_STATEMENTS, SEND_CORRECTIONS
from garant.client.support.deliveries import SEARCH_DELIVERIES
from garant.time import format_instant
from services.console.staff.paging import cut_page
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from shared.figures.month_wording import name_period

SCREEN = Screen("statements", position=5, shortcut="", parent="customers")

_PAGE = 50


@SCREEN.get()
def show(request: StaffRequest, after: str = "") -> Response:
    """A page of outdated statements, each with what has changed."""
    statements = request.billing.call(LIST_OUTDATED_STATEMENTS, after=after, limit=_PAGE + 1)
    statements, more = cut_page(statements, _PAGE, lambda last: {"after": last.statement})
    search = {"kind": "statement", "keys": [statement.statement for statement in statements]}
    deliveries = request.start(
        lambda: request.support.call(SEARCH_DELIVERIES, body=search) if statements else {}
    )
    request.customers.read_names(statement.account for statement in statements)
    changed = {change.subscription for statement in statements for change in statement.changes}
    return request.render(
        "outdated.html",
        statements=statements,
        named=request.pickers["subscriptions"].describe(changed),
        deliveries=deliveries() or {},
        more=more,
        is_first_page=not after,
        shown_at=format_instant(request.now),
        name_period=name_period,
    )


@SCREEN.post("/{action}", Role.BILLING)
def decide(request: StaffRequest, action: Literal["send", "dismiss"]) -> Response:
    """Sends or dismisses one corrected statement, or all. Skips any that changed since the page was shown."""
    body = {name: request.form.values.get(name) for name in ("account", "month", "outdated_by")}
    endpoint = SEND_CORRECTIONS if action == "send" else DISMISS_CORRECTIONS
    count = len(request.billing.call(endpoint, body=body).statements)
    return request.redirect(
        "/statements", request.locale.text(f"done_{action if count else 'none'}", n=count)
    )
