"""The forms that edit an incident's texts and post-mortem, choose its outages, and withdraw the incident."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response
from starlette.exceptions import HTTPException

from garant.choices import Language
from garant.client.endpoint import Endpoint
from garant.client.status.incidents import (
    CHOOSE_OUTAGE,
    EDIT_INCIDENT,
    EDIT_UPDATE,
    GET_INCIDENT,
    REINSTATE_INCIDENT,
    WITHDRAW_INCIDENT,
    WRITE_POST_MORTEM,
    IncidentResponse,
)
from garant.client.status.page import GET_PAGE
from services.console.rendering import read_locale
from services.console.screens.status_page.audience import read_audience, read_notify
from services.console.screens.status_page.incidents import show
from services.console.screens.status_page.screen import (
    SCREEN,
    TEXT_MOST,
    TITLE_MOST,
    WRITERS,
    address_of,
    form_values,
    pick,
    read_texts,
)
from services.console.staff.request import RequestContext, StaffRequest
from shared.web.markdown import UnrenderableText, render_whole


@SCREEN.get("/incidents/{incident}/edit/{part}")
def begin_edit(request: StaffRequest, incident: str, part: str) -> Response:
    """The form for a `part`: "title", "post-mortem", or the id of an update."""
    details = request.status.call(GET_INCIDENT, incident)
    written = _read_part(request, details, part)
    reach = None if written else read_audience(request, details.components, details.targets, details)
    return request.render(
        "edit_incident.html",
        **form_values(request, request.status.call(GET_PAGE), [*written]),
        incident=details,
        title=pick(request, details.title),
        address=address_of(incident),
        part=part,
        written=written,
        reach=reach,
    )


@SCREEN.post("/incidents/{incident}/edit/{part}", *WRITERS, is_routine=True)
def edit(request: StaffRequest, incident: str, part: str) -> Response:
    """Replaces the title, the post-mortem or an update's text in all languages."""
    form, old = request.form, _read_part(request, request.status.call(GET_INCIDENT, incident), part)
    new = read_texts(form, "title", TITLE_MOST) if part == "title" else read_texts(form, "text", TEXT_MOST)
    # Text that staff want to remove, such as a customer's name, may remain in another language's tab.
    kept = [language for language, text in old.items() if text.split() == new.get(language, "").split()]
    if kept and len(kept) < len(new):
        names = ", ".join(read_locale(language, "layout").name for language in kept)
        form.ask("languages", names, "edit_all_languages", languages=names)
    if part == "title":
        done = _change(request, EDIT_INCIDENT, incident, title=new)
    elif part == "post-mortem":
        for language, text in new.items():
            try:
                render_whole(text[:TEXT_MOST])  # a longer text has been refused already
            except UnrenderableText as error:
                message = "markdown_extra_cells" if error.line else "markdown_too_complex"
                form.refuse(f"text-{language}", message, line=error.line)
                form.values = {**form.values, "language": language}  # open the tab that has the message
        done = _change(request, WRITE_POST_MORTEM, incident, text=new, **read_notify(form))
    else:
        done = _change(request, EDIT_UPDATE, incident, part, text=new)
    return done or begin_edit(request, incident, part)


@SCREEN.post("/incidents/{incident}/outages", *WRITERS, is_routine=True)
def choose_outage(request: StaffRequest, incident: str) -> Response:
    """Adds a measured outage to the incident, or removes it."""
    values = request.form.values
    outage = {name: values.get(name) or None for name in ("target", "starts_at", "ends_at")}
    return _change(request, CHOOSE_OUTAGE, incident, **outage, included="add" in values) or show(
        request, incident
    )


@SCREEN.post("/incidents/{incident}/withdrawal", *WRITERS, is_routine=True)
def withdraw(request: StaffRequest, incident: str) -> Response:
    """Withdraws the incident from the status page, or reinstates it."""
    endpoint = REINSTATE_INCIDENT if "reinstate" in request.form.values else WITHDRAW_INCIDENT
    return _change(request, endpoint, incident) or show(request, incident)


def _change(
    request: RequestContext, endpoint: Endpoint[Any], incident: str, *ids: str, **body: Any
) -> Response | None:
    """Calls `endpoint` to change the incident, and redirects to it. Returns None if the form has errors."""
    if not request.form.errors:
        with request.form.sending():
            request.status.call(endpoint, incident, *ids, body=body or None)
            request.announce("status-page")
            return request.redirect(address_of(incident), request.locale.text("saved"))
    return None


def _read_part(request: RequestContext, incident: IncidentResponse, part: str) -> dict[Language, str]:
    """Returns the texts of a title, update or post-mortem by language, without duplicates.

    A language that staff left blank is stored as a copy of another. The form hides these copies, so that an
    edit also replaces them. Otherwise a name that staff remove would stay in the copies. If all texts are
    equal, the text is shown in the tab of the signed-in user's language.
    """
    parts = {update.update: update.text for update in incident.updates} | {"title": incident.title}
    parts["post-mortem"] = incident.post_mortem.text if incident.post_mortem else {}
    if (texts := parts.get(part)) is None:
        raise HTTPException(404)
    preferred = request.locale.language if len(set(texts.values())) == 1 else "en"
    first: dict[str, Language] = {}
    for language in sorted(texts, key=lambda one: (one not in request.languages, one != preferred)):
        first.setdefault(texts[language], language)
    return {language: text for text, language in first.items()}
