"""The pages that open, update and resolve an incident."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from fastapi.responses import Response

from garant.choices import LANGUAGES
from garant.client.status.incidents import GET_INCIDENT, OPEN_INCIDENT, UPDATE_INCIDENT, IncidentResponse
from garant.client.status.page import GET_PAGE, PageResponse
from garant.client.status.targets import GET_TARGET
from garant.time import HOUR, parse_instant
from services.console.rendering import read_locale
from services.console.screens.status_page.audience import read_audience, read_notify
from services.console.screens.status_page.impact import MAX_LISTED, read_impact
from services.console.screens.status_page.screen import (
    SCREEN,
    TEXT_MOST,
    TITLE_MOST,
    WRITERS,
    Chosen,
    address_of,
    form_values,
    pick,
    pick_targets,
    read_components,
    read_texts,
)
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.forms import name_choices
from shared.targets.components import implied_targets
from shared.web.markdown import render_markdown

IMPACTS = ("minor", "major", "critical", "none")
STATUSES = ("investigating", "identified", "monitoring", "resolved")
_MAX_NAMED = 3


@SCREEN.get("/incidents/new")
def begin(request: StaffRequest, component: Chosen = (), target: Chosen = ()) -> Response:
    """Shows the form for a new incident. Ticks each `component`, and suggests texts for an outage of each
    `target`."""
    page = request.status.call(GET_PAGE)
    own = [one for one in page.components if not set(target).isdisjoint(one.targets)]
    # A target need not be listed if all targets of its component are affected.
    implied = {name for one in own if set(one.targets) <= set(target) for name in one.targets}
    components, targets = (
        [*component, *(one.component for one in own)],
        [one for one in target if one not in implied],
    )
    single = (
        request.unless_away(lambda: request.status.call(GET_TARGET, *target)) if len(target) == 1 else None
    )
    ended_at = single.outages[0].ends_at if single and single.outages and single.state != "down" else None
    titles = {}
    for language in request.languages if target else ():
        locale = read_locale(language, SCREEN.name)
        names = [one.name.get(language, one.component) for one in own]  # a target's name may be private
        is_named = 0 < len(names) <= _MAX_NAMED
        titles[language] = locale.text("outage_of" if is_named else "outage", names=locale.listing(names))
    return request.render(
        "new_incident.html",
        **_describe_form(request, page, components, targets),
        titles=titles,
        has_recovered=ended_at and parse_instant(ended_at) > request.now - HOUR,
    )


def _describe_form(
    request: RequestContext,
    page: PageResponse,
    components: Sequence[str],
    targets: Sequence[str],
    incident: IncidentResponse | None = None,
) -> dict[str, Any]:
    """The values of a form for an incident or its update, in which `components` and `targets` are ticked."""
    is_sent = "status" in request.form.values
    return form_values(request, page, kept=incident.component_details if incident else ()) | {
        "reach": read_audience(request, components, targets, incident),
        "targets": request.pickers["targets"].read_names(targets),
        "chosen": () if is_sent else components,
        "impacts": name_choices(request.locale, "impact", IMPACTS),
        "statuses": name_choices(request.locale, "status", STATUSES),
        "sentences": _list_sentences(),
    }


def _list_sentences() -> dict[str, dict[str, str]]:
    """Returns the suggested message for each status, by language and then by status."""
    locales = (read_locale(language, SCREEN.name) for language in LANGUAGES)
    return {one.language: {status: one.text(f"sentence_{status}") for status in STATUSES} for one in locales}


def choose_texts(
    typed: Mapping[str, str], status: str, sentences: Mapping[str, Mapping[str, str]]
) -> dict[str, str]:
    """Returns the texts to publish. Any text that the person wrote replaces the suggested sentences in all
    languages, as those may contradict it. If they wrote nothing, the suggestions for `status` are used."""
    own = {language: text for language, text in typed.items() if text not in sentences[language].values()}
    return own or {language: sentences[language].get(status, text) for language, text in typed.items()}


def _read_post(request: RequestContext, status: str | None) -> dict[str, Any]:
    """Reads the fields that incidents and updates share."""
    form = request.form
    post = {
        "text": choose_texts(read_texts(form, "text", TEXT_MOST), status or "", _list_sentences()),
        "impact": form.choice("impact", IMPACTS),
        "components": read_components(form),
    }
    return post | read_notify(form) | {"targets": pick_targets(request)}


@SCREEN.post("/incidents/new", *WRITERS, is_routine=True)
def open_incident(request: StaffRequest) -> Response:
    """Publishes a new incident, and notifies subscribers and customers as chosen in the form."""
    form = request.form
    titles = read_texts(form, "title", TITLE_MOST)
    # Once the person has written a title, the suggestions in other tabs no longer translate it.
    own = {
        language: title
        for language, title in titles.items()
        if title != form.line(f"suggested-{language}", required=False)
    }
    status = form.choice("status", STATUSES)
    body = _read_post(request, status) | {"title": own or titles, "status": status}
    if not form.errors:
        with form.sending():
            opened = request.status.call(OPEN_INCIDENT, body=body, key=form.key)
            request.announce("status-page")
            return request.redirect(address_of(opened.incident), request.locale.text("published"))
    return begin(request)


@SCREEN.get("/incidents/{incident}")
def show(request: StaffRequest, incident: str) -> Response:
    """Shows an incident with its updates, a form for the next update, and its impact on customers."""
    details, page = request.status.call(GET_INCIDENT, incident), request.status.call(GET_PAGE)
    if request.is_merging:  # publishing must not wait for the services that know the impact
        values = _describe_form(request, page, details.components, (), details)
        return request.render("update_form.html", **values, incident=details, address=address_of(incident))
    impact, targets = read_impact(request, details), details.targets
    named = (*details.components, *details.former_components)
    if named or targets:  # an added outage's customers should get the next update, too
        implied = implied_targets((one.targets for one in details.component_details), targets)
        targets = sorted({*targets, *(outage.target for outage in impact["outages"])} - implied)
    return request.render(
        "incident.html",
        **_describe_form(request, page, details.components, targets, details),
        **impact,
        max_listed=MAX_LISTED,
        post_mortem=details.post_mortem and render_markdown(pick(request, details.post_mortem.text)),
        incident=details,
        title=pick(request, details.title),
        texts={one.update: pick(request, one.text) for one in details.updates},
        address=address_of(incident),
    )


@SCREEN.post("/incidents/{incident}", *WRITERS, is_routine=True)
def update(request: StaffRequest, incident: str) -> Response:
    """Adds an update to the incident, and resolves the incident if the field `then` is "resolve"."""
    form = request.form
    resolves = form.values.get("then") == "resolve"
    status = "resolved" if resolves else form.choice("status", STATUSES)
    is_same = status == form.values.get("status_before")  # an unchanged status is not sent
    body: dict[str, Any] = _read_post(request, status) | {"status": None if is_same else status}
    _check_seen(request, incident, body["text"])
    if not form.errors:
        with form.sending():
            request.status.call(UPDATE_INCIDENT, incident, body=body, key=form.key)
            request.announce("status-page")
            return request.redirect(address_of(incident), request.locale.text("published"))
    return show(request, incident)


def _check_seen(request: RequestContext, incident: str, text: Mapping[str, str]) -> None:
    """Adds a form error if an update was posted since the form was opened, because `text` may contradict it.
    The person's own update with this text does not count: it is this form's, whose response was lost."""
    latest = request.status.call(GET_INCIDENT, incident).updates[0]
    is_repeated = latest.author == request.person.id and text.items() <= latest.text.items()
    if request.form.values.get("seen", "") not in ("", latest.update) and not is_repeated:
        who = request.who_and_when(latest.author, latest.at)
        request.form.errors[""] = request.locale.text("updated_meanwhile", **who)
