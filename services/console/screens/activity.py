"""The activity log: who changed what, in all services."""

from __future__ import annotations

from urllib.parse import quote, urlencode

from fastapi.responses import Response

from garant.client.activity import Activity
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from shared.activity.listing import between_days, name_action, read_activity
from shared.pages.forms import Form
from shared.user_input.dates import read_date

SCREEN = Screen("activity", position=8, shortcut="a", parent="reports")

_PAGE = 50
_LINKS = {
    **dict.fromkeys(("account", "subscription", "contact", "statement"), "/customers/{account}"),
    **{kind: f"/{kind}s/{{id}}" for kind in ("invoice", "credit", "target", "ticket")},
    "invoice.resent": "/invoices/{id}/pdf",  # a credit note has no page
    "batch": "/batches/{id}",
    "seller": "/system/seller",
    "customer_emails": "/system/emails",
    "incident": "/status-page/incidents/{id}",
    "maintenance": "/status-page/maintenance/{id}",
    "terms": "/terms/versions/{id}",
    "message": "/tickets/quarantine/{id}",
    "email": "/tickets/emails/sent/{id}",
    "person": "/people",
    "template": "/tickets/templates",
    "organization": "/tickets/organizations",
}
"""The URL template of the page that a log entry links to, by its action or kind of object."""


@SCREEN.get()
def show(request: StaffRequest, after: str = "") -> Response:
    """A page of changes, the newest first."""
    filters = {name: value for name, value in request.request.query_params.items() if name != "after"}
    form = request.form = Form(filters, request.locale)
    account = request.pickers["customers"].read_one("customer", required=False, unknown="accept")
    author = form.line("by", 200, required=False)
    first, last = (form.read(name, read_date, required=False) for name in ("from", "to"))
    if first and last and last < first:
        form.refuse("to", "before_first_day")
    changes, following = list[Activity](), None
    if not form.errors:
        namesakes = [id for id, name in request.colleagues.items() if name.casefold() == author.casefold()]
        if len(namesakes) == 1 and author not in request.colleagues:
            author = namesakes[0]
        query = {"account": account, "author": author or None, "after": after}
        changes, following, missing = read_activity(_PAGE, **query, **between_days(first, last, request.zone))
        request.away += [one for one in missing if one not in request.away]
    request.customers.read_names(one.account for one in changes if one.account)
    names: dict[str, dict[str, str]] = {"person": request.colleagues}
    for kind in ("target", "subscription"):
        ids = (one.subject for one in changes if one.subject and one.action.startswith(f"{kind}."))
        names[kind] = request.pickers[f"{kind}s"].read_names(ids)
    return request.render(
        "list.html",
        names=names,
        changes=[(one, name_action(one.action, request.locale.language), _link(one)) for one in changes],
        filters=urlencode(filters),
        more=following and urlencode(filters | {"after": following}),
        is_first_page=not after,
    )


def _link(change: Activity) -> str:
    page = _LINKS.get(change.action) or _LINKS.get(change.action.partition(".")[0], "")
    url = page.format(id=quote(change.subject or ""), account=quote(change.account or ""))
    return "" if url.endswith("/") else url
