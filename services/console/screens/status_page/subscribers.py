"""The pages for the status page's subscribers. All staff may see them, and the `WRITERS` may change them."""

from __future__ import annotations

from base64 import b64encode
from contextlib import suppress
from hashlib import sha256
from typing import Any
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused, ServiceAway
from garant.client.status.page import GET_PAGE
from garant.client.status.subscribers import (
    EXPORT_SUBSCRIBERS,
    IMPORT_SUBSCRIBERS,
    REMOVE_SUBSCRIBER,
    SEARCH_SUBSCRIBERS,
)
from garant.client.support.notifications import LIST_PAUSED_ADDRESSES, RESUME_ADDRESS
from services.console.rendering import read_locale
from services.console.screens.customers.screen import LANGUAGE_CHOICES
from services.console.screens.status_page.screen import SCREEN, WRITERS, name_components
from services.console.staff.column_questions import ColumnQuestions
from services.console.staff.request import StaffRequest
from shared.imports.customers.gone_contacts import find_gone_contacts
from shared.pages.forms import describe_refusal
from shared.user_input.sheets.tables import MAX_TABLE_BYTES

_PAGE = 50


@SCREEN.get("/subscribers")
@SCREEN.post("/subscribers", *Role, is_routine=True)
def list_subscribers(request: StaffRequest, after: str = "") -> Response:
    """Lists a page of subscribers. A search is sent by POST, so that no email address appears in a URL."""
    search = request.form.values.get("search", "").strip()[:200]
    found = request.status.call(SEARCH_SUBSCRIBERS, body={"search": search}, after=after, limit=_PAGE + 1)
    more = urlencode({"after": found[_PAGE - 1].position}) if found[_PAGE:] else ""
    paused = []
    with suppress(RequestRefused):  # the subscribers can be managed without the support service
        paused = request.support.call(LIST_PAUSED_ADDRESSES)
    matching = {one.address: one for one in paused if search.lower() in one.address.lower()}
    return _render(
        request, "list", subscribers=found[:_PAGE], paused=matching, search=search, more=more, after=after
    )


@SCREEN.post("/subscribers/resume", *WRITERS)
def resume_address(request: StaffRequest) -> Response:
    """Resumes sending emails to a paused address."""
    request.support.call(RESUME_ADDRESS, body={"address": request.form.values.get("address", "")})
    notice = read_locale(request.locale.language, "subscribers").text("address_resumed")
    return request.redirect("/status-page/subscribers", notice)


@SCREEN.post("/subscribers/{subscriber}/remove", *WRITERS)
def remove_subscriber(request: StaffRequest, subscriber: str) -> Response:
    """Unsubscribes somebody."""
    request.status.call(REMOVE_SUBSCRIBER, subscriber)
    notice = read_locale(request.locale.language, "subscribers").text("subscriber_removed")
    return request.redirect("/status-page/subscribers", notice)


@SCREEN.post("/subscribers/export", *WRITERS, is_routine=True)
def export_subscribers(request: StaffRequest) -> Response:
    """All subscribers as a CSV file."""
    headers = {"Content-Disposition": 'attachment; filename="subscribers.csv"'}
    return Response(request.status.call(EXPORT_SUBSCRIBERS).csv, media_type="text/csv", headers=headers)


@SCREEN.get("/subscribers/import")
def show_import(request: StaffRequest) -> Response:
    """Shows the form for uploading a file of subscribers."""
    return _render(request, "import", result=None, problem="")


@SCREEN.post("/subscribers/import", *WRITERS)
def import_subscribers(request: StaffRequest) -> Response:
    """Previews the uploaded file, or imports it if the `seen` digest confirms a preview of the same file and
    choices. The browser sends the file both times."""
    values, data = request.form.values, request.read_sheet()
    if data is None:
        return show_import(request)
    prefix = "component-"
    chosen = {name.removeprefix(prefix): id for name, id in values.items() if name.startswith(prefix) and id}
    questions = ColumnQuestions(values, data)
    try:
        language = values.get("language") or request.status.call(GET_PAGE).language
        body: dict[str, Any] = {"file": b64encode(data).decode(), "language": language, "components": chosen}
        body |= {"columns": dict(sorted(questions.chosen.items())), "hidden_rows": request.hidden_rows.answer}
        seen = sha256(repr(body).encode()).hexdigest()
        is_done = values.get("seen") == seen
        result = request.status.call(
            IMPORT_SUBSCRIBERS, body=body | {"dry_run": not is_done, "list_undecided": True}
        )
    except ServiceAway:
        raise
    except RequestRefused as refusal:
        problem = describe_refusal(refusal, request.locale)
        return _render(request, "import", result=None, problem=problem, questions=questions)
    questions.undecided = result.undecided_columns
    request.hidden_rows.ask(result.undecided_rows)
    shown = {"seen": seen, "is_done": is_done, "language_choices": LANGUAGE_CHOICES}
    shown["gone_contacts"] = find_gone_contacts(result, request.support)
    return _render(request, "import", result=result, problem="", questions=questions, **shown)


def _render(request: StaffRequest, template: str, **values: Any) -> Response:
    request.locale = read_locale(request.locale.language, "status-page", "subscribers")
    components = name_components(request, request.status.call(GET_PAGE))
    path = f"subscribers/{template}.html"
    return request.render(path, components=components, max_bytes=MAX_TABLE_BYTES, **values)
