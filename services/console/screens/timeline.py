"""The timeline of a customer or a target: the journal's inputs and results, the newest first."""

from typing import Any
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client.status.events import LIST_EVENTS, name_cursor
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from services.console.staff.timeline import list_lines
from shared.pages.forms import Form, name_choices
from shared.user_input.dates import read_date
from shared.web.refusals import ignore_refusal

SCREEN = Screen("timeline", position=8, shortcut="", parent="reports")

_PAGE = 50
_TYPES = {
    "": [],
    "uptime": ["TargetState", "Downtime", "Exclusion", "Maintenance", "Requests"],
    "credits": ["Credit", "Month"],
    "tickets": ["Ticket", "Severity", "Response", "Resolution", "Deadline", "Work", "Quota"],
    "contract": ["Subscription", "Usage", "Terms"],
    "rejected": ["Rejected"],
}
"""The parts of types' names that each choice of the filter selects."""


@SCREEN.get()
def show(request: StaffRequest, after: str = "") -> Response:
    """Shows a page of the events of one customer, target or ticket."""
    filters = {name: value for name, value in request.request.query_params.items() if name != "after"}
    form = request.form = Form(filters, request.locale)
    account = request.pickers["customers"].read_one("customer", required=False, unknown="accept")
    target = request.pickers["targets"].read_one("target", required=False, unknown="accept")
    ticket = form.line("ticket", 200, required=False)
    first, last = (form.read(name, read_date, required=False) for name in ("from", "to"))
    named = {kind: id for kind, id in {"account": account, "target": target, "ticket": ticket}.items() if id}
    if len(named) > 1:
        form.refuse("ticket" if ticket else "target", "only_one")
    if first and last and last < first:
        form.refuse("to", "before_first_day")
    page = None
    if named and not form.errors:
        query: dict[str, Any] = {"from": first, "to": last, "type": _TYPES.get(filters.get("type", ""))}
        query |= named | {"after": after or None, "limit": _PAGE + 1, "newest_first": True}
        with ignore_refusal(404, 422):
            page = request.unless_away(lambda: request.status.call(LIST_EVENTS, **query))
    lines = list_lines(request, page)
    return request.render(
        "list.html",
        lines=lines[:_PAGE],
        nothing="no_events" if page else "unknown" if named else "choose",
        types=name_choices(request.locale, "type", _TYPES),
        filters=urlencode(filters),
        more=lines[_PAGE:] and urlencode(filters | {"after": name_cursor(lines[_PAGE - 1].event)}),
        is_first_page=not after,
    )
