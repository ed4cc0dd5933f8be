"""The form that adds or changes a target, and can try its checks from every location before saving."""

from __future__ import annotations

import re
from typing import Any

from fastapi.responses import Response
from markupsafe import Markup

from garant.choices import Role
from garant.client.status.locations import LIST_LOCATIONS
from garant.client.status.targets import (
    ADD_TARGET,
    BEGIN_TRIAL,
    CHANGE_TARGET,
    GET_PROBING,
    GET_REFERENCE_HOSTS,
    GET_TARGET,
    LIST_TARGETS,
    TargetDetailsResponse,
)
from garant.time import DAY, SECOND
from services.console.screens.targets.check_fields import (
    CHECKBOXES,
    PORT_FIELDS,
    SCHEMES,
    first_values,
    format_page,
    list_folds,
    parse_page,
    read_checks,
)
from services.console.screens.targets.reference_hosts import save_answer
from services.console.screens.targets.screen import SCREEN, address_of, list_present
from services.console.screens.targets.trial import Trial, read_trial
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.forms import Form
from shared.targets.address import check_of_address, read_target_address
from shared.targets.check_options import MAX_QUERY_LENGTH
from shared.targets.checks import TARGET, parse_check
from shared.targets.reference_hosts import SUGGESTED_HOSTS
from shared.user_input.errors import UnreadableValue

_INTERVALS = (10, 30, 60, 300)
_USUAL_SETTINGS = {"confirm_down": "2", "confirm_up": "2", "query": ""}
_LOCATION = "from-"


@SCREEN.get("/new")
def begin(request: StaffRequest) -> Response:
    """Shows an empty form for a new target."""
    return _render_form(request, None, None)


@SCREEN.post("/new", Role.OPERATIONS)
def add(request: StaffRequest) -> Response:
    """Adds a target, or only runs a trial of its checks if the person chose to try them."""
    return _submit(request, None)


@SCREEN.get("/{target}/change")
def edit(request: StaffRequest, target: str) -> Response:
    """Shows the form with the target's current settings."""
    return _render_form(request, request.status.call(GET_TARGET, target), None)


@SCREEN.post("/{target}/change", Role.OPERATIONS)
def change(request: StaffRequest, target: str) -> Response:
    """Saves a target's new settings, or only runs a trial of its checks if the person chose to try them."""
    return _submit(request, request.status.call(GET_TARGET, target))


def _submit(request: RequestContext, before: TargetDetailsResponse | None) -> Response:
    monitors = {one.location for one in request.status.call(LIST_LOCATIONS) if one.monitor}
    body, form = _read_settings(request, before, monitors), request.form
    is_trial = form.values.get("then") == "try"
    if is_trial and not form.errors:
        body["locations"] = [one for one in body["locations"] if one not in monitors]  # they run no checks
        if not body["locations"]:
            form.refuse("locations", "nothing_to_try")
    if before is None and not form.errors:
        _check_is_new(request, body["name"])
    if not is_trial:
        save_answer(request)
    if form.errors:
        return _render_form(request, before, None)
    if is_trial:
        with form.sending():
            tried = {name: body[name] for name in ("name", "host", "checks", "locations", "query")}
            answer = request.status.call(BEGIN_TRIAL, body=tried)
            checks = tuple(parse_check(one["check"]).name for one in body["checks"])
            timeout_s = max(one.get("options", {}).get("timeout_s", 0) for one in body["checks"])
            trial = Trial(answer.trial, request.now, checks, tuple(body["locations"]), round(timeout_s))
            return _render_form(request, before, trial)
        return _render_form(request, before, None)
    with form.sending():
        if before is None:
            saved = request.status.call(ADD_TARGET, body=body)
            return request.redirect(address_of(saved.target), request.locale.text("added"))
        saved = request.status.call(CHANGE_TARGET, before.target, body=body)
        return request.redirect(address_of(saved.target), request.locale.text("saved"))
    return _render_form(request, before, None)


def _check_is_new(request: RequestContext, name: str) -> None:
    """Adds a form error if staff have already configured a target with this name, and links to it."""
    for one in request.status.call(LIST_TARGETS, q=name, limit=20):
        if one.name.casefold() == name.casefold() and one.configured_at:
            request.form.errors["name"] = Markup('{} <a href="{}">{}</a>').format(
                request.locale.text("target_name_taken"), address_of(one.target), one.name
            )


def _read_settings(
    request: RequestContext, before: TargetDetailsResponse | None, monitors: set[str]
) -> dict[str, Any]:
    """Reads the target's settings from the form. A field that was not sent keeps its value from `before`. The
    target gets no checks if its host is blank and all its locations are external `monitors`."""
    form = request.form
    locations = [one.removeprefix(_LOCATION) for one in form.values if one.startswith(_LOCATION)]
    has_checks = not (locations and monitors.issuperset(locations)) or form.values.get("host", "").strip()
    name, host = form.line("name", 200), _read_host(form, is_new=not before) if has_checks else None
    form.values = values = {**_first_settings(before), **form.values}
    interval_s = _read_interval(form, before)
    if not locations:
        form.refuse("locations", "form_choose")
    query = form.text("query", MAX_QUERY_LENGTH, required=False)
    return {
        "target": None if before else _read_id(form),
        "name": name,
        "host": host,
        "checks": read_checks(form, before, interval_s) if has_checks else [],
        "locations": locations,
        "interval_s": interval_s,
        "page_group": values.get("group") or None,
        "confirm_down": form.number("confirm_down", 1, 100),
        "confirm_up": form.number("confirm_up", 1, 100),
        "query": query if query or (before and before.query) else None,
    }


def _read_id(form: Form) -> str | None:
    id = form.line("target", required=False)
    if id and (id == "new" or not re.fullmatch(TARGET, id)):
        form.refuse("target", "target_id_wrong")
    return id or None


def _read_interval(form: Form, before: TargetDetailsResponse | None) -> int:
    """Returns the probe interval in seconds: the custom value if one was typed, else the selected value."""
    chosen = int(form.choice("interval", [str(one) for one in _list_intervals(before)]) or _INTERVALS[0])
    if (ms := form.duration("interval_s", SECOND, required=False)) is None:
        return chosen
    if ms % SECOND or not SECOND <= ms <= DAY:
        form.refuse("interval_s", "own_interval_wrong")
        return chosen
    return ms // SECOND


def _list_intervals(target: TargetDetailsResponse | None) -> list[int]:
    """The probe intervals to offer, in seconds, including the target's current interval."""
    own = target.interval_s if target else None
    return sorted({*_INTERVALS, own or _INTERVALS[0]})


def _read_host(form: Form, *, is_new: bool) -> str:
    """Reads the host. The scheme, port and path of a pasted URL move into their own, visible fields."""
    typed, values = form.text("host", 3_000), form.values
    if "host" in form.errors:
        return ""
    page = parse_page("http", values.get("page", ""))
    try:
        address = read_target_address(typed)
        if page and page.port and address.path and not (address.scheme or address.port):
            address = address._replace(port=page.port)
        scheme = values["web"] if values.get("web") in SCHEMES else ""
        check = check_of_address(address, scheme, page.path if page else "")
    except UnreadableValue as error:
        message = {"path": "path_too_long", "url": "host_wrong"}.get(error.kind, f"host_{error.kind}_wrong")
        form.refuse("host", message, typed=error.typed)
        return ""
    moved = {"host": address.host}
    if check and check.kind == "tcp":
        moved["ports"] = f"{values.get('ports', '')} {check.port}".strip()
        if is_new and values.get("page") == "/":  # the preset web check would report a database as down
            moved["web"] = ""
    elif check:
        moved["web"] = check.kind
        if page or address.path:  # otherwise the invalid path stays, with its error
            moved["page"] = format_page(check)
        else:
            moved["host"] = typed
    form.values = {**values, **moved}
    return address.host


def _render_form(
    request: RequestContext, target: TargetDetailsResponse | None, trial: Trial | None
) -> Response:
    probing, locale = request.status.call(GET_PROBING), request.locale
    present = list_present(probing.locations, request.now)
    added = {one.location: one for one in request.status.call(LIST_LOCATIONS)}
    locations = list(dict.fromkeys([*(target.locations if target else ()), *present, *added]))
    heading = locale.text("status_page")
    groups = [(one.group, one.name[locale.language] or heading) for one in probing.groups]
    values = request.form.values
    was_sent = "sent" in values
    chosen, start = target.locations if target else present, _first_values(target, groups)
    folds, wrong = list_folds(request.form, target), request.form.errors.keys()
    has_settings = any(values.get(one, start[one]) != usual for one, usual in _USUAL_SETTINGS.items())
    has_wrong_setting = not wrong.isdisjoint({*_USUAL_SETTINGS, "interval_s", "target"})
    return request.render(
        "form.html",
        target=target,
        address=f"{address_of(target.target)}/change" if target else "/targets/new",
        start=start,
        added=added,
        references=None if target else request.status.call(GET_REFERENCE_HOSTS),
        suggested=SUGGESTED_HOSTS,
        ticked={one: f"{_LOCATION}{one}" in values if was_sent else one in chosen for one in locations},
        port_fields=PORT_FIELDS,
        checkboxes=CHECKBOXES,
        checked=[one for one in CHECKBOXES.values() if (one in values if was_sent else start[one])],
        intervals=[(str(one), locale.duration(one * 1_000)) for one in _list_intervals(target)],
        folds=folds,
        has_settings=has_settings,
        has_wrong_setting=has_wrong_setting,
        has_options=has_settings or any(one.is_set or (one.kind == "page" and one.check) for one in folds),
        has_wrong_option=has_wrong_setting or any(one.is_open for one in folds),
        groups=[*groups, ("", locale.text("not_public"))],
        webs=[*((one, f"{one}://") for one in SCHEMES), ("", locale.text("no_page"))],
        **(read_trial(request, trial) if trial else {"trial": None}),
    )


def _first_values(target: TargetDetailsResponse | None, groups: list[tuple[str, str]]) -> dict[str, str]:
    values = first_values(target) | _first_settings(target)
    if target is None:
        return values | {"name": "", "host": "", "interval": str(_INTERVALS[0]), "group": groups[0][0]}
    return values | {
        "name": target.name,
        "host": target.host or "",
        "interval": str(target.interval_s),
        "group": target.page_group or "",
    }


def _first_settings(target: TargetDetailsResponse | None) -> dict[str, str]:
    if target is None:
        return _USUAL_SETTINGS
    own = {"confirm_down": target.confirm_down, "confirm_up": target.confirm_up, "query": target.query}
    return _USUAL_SETTINGS | {name: str(value) for name, value in own.items() if value}
