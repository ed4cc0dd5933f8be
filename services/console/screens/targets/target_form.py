"""The form with which a server is added or changed, and tried from every location before that."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

from fastapi.responses import Response

from services.console.forms import Form
from services.console.people import Role
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.screens.targets.trial import Trial, read_trial
from services.console.staff_request import RequestContext, StaffRequest
from shared.probe_checks import ParsedCheck, parse_check
from shared.target_address import check_of_address, read_target_address
from shared.time import MINUTE, parse_instant
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import read_url

_INTERVALS = (10, 30, 60, 300)
_SCHEMES = ("https", "http")
_LOCATION, _PRESENT_MS = "from-", 10 * MINUTE


@SCREEN.get("/new")
def begin(request: StaffRequest) -> Response:
    """An empty form."""
    return _render_form(request, None, None)


@SCREEN.post("/new", Role.OPERATIONS)
def add(request: StaffRequest) -> Response:
    """Adds a server, or only tries it."""
    return _submit(request, None)


@SCREEN.get("/{target}/change")
def edit(request: StaffRequest, target: str) -> Response:
    """The form as the target is configured now."""
    return _render_form(request, request.status.get(address_of(target)), None)


@SCREEN.post("/{target}/change", Role.OPERATIONS)
def change(request: StaffRequest, target: str) -> Response:
    """Changes how a target is probed, or only tries it."""
    return _submit(request, request.status.get(address_of(target)))


def _submit(request: RequestContext, before: dict[str, Any] | None) -> Response:
    body, form = _read_settings(request, before), request.form
    if before is None and not form.errors:
        _check_is_new(request, body["name"])
    if form.errors:
        return _render_form(request, before, None)
    if form.values.get("then") == "try":
        with form.sending():
            tried = {name: body[name] for name in ("name", "host", "checks", "locations")}
            answer = request.status.post("/trials", tried)
            checks = tuple(one["check"] for one in body["checks"])
            return _render_form(
                request, before, Trial(answer["trial"], request.now, checks, tuple(body["locations"]))
            )
        return _render_form(request, before, None)
    with form.sending():
        if before is None:
            saved = request.status.post("/targets", body)
            return request.redirect(address_of(saved["target"]), request.locale.text("added"))
        saved = request.status.put(address_of(before["target"]), body)
        return request.redirect(address_of(saved["target"]), request.locale.text("saved"))
    return _render_form(request, before, None)


def _check_is_new(request: RequestContext, name: str) -> None:
    """Says who has added a target of that name already."""
    for one in request.status.get("/targets", q=name, limit=20):
        if one["name"].casefold() == name.casefold() and one["configured_at"]:
            who = request.who_and_when(one["author"], one["configured_at"])
            request.form.refuse("name", "done_already", **who)


def _read_settings(request: RequestContext, before: dict[str, Any] | None) -> dict[str, Any]:
    """What was typed. What the form has no field for stays as it was `before`."""
    form = request.form
    name, host = form.line("name", 200), _read_host(form)
    values = form.values
    interval = form.choice("interval", [str(one) for one in _list_intervals(before)])
    locations = [one.removeprefix(_LOCATION) for one in values if one.startswith(_LOCATION)]
    if not locations:
        form.refuse("locations", "form_choose")
    checks = dict.fromkeys([*_read_checks(form), *_further_pages(before)])
    informing = {one["check"] for one in before["checks"] if not one["required"]} if before else set()
    if informing.issuperset(checks):
        informing = set()  # a target is down by some check
    return {
        "name": name,
        "host": host,
        "checks": [{"check": one, "required": one not in informing} for one in checks],
        "locations": locations,
        "interval_s": int(interval or _INTERVALS[0]),
        "page_group": values.get("group") or None,
        **({one: before[one] for one in ("confirm_down", "confirm_up")} if before else {}),
    }


def _list_intervals(target: dict[str, Any] | None) -> list[int]:
    """The seconds between two probes that one can choose; the target's own are among them."""
    own = target and target["interval_s"]
    return sorted({*_INTERVALS, own or _INTERVALS[0]})


def _further_pages(target: dict[str, Any] | None) -> list[str]:
    """The checks of pages beyond the first, which is the one that the form has a field for."""
    checks = [one["check"] for one in target["checks"]] if target else []
    return [one for one in checks if parse_check(one).path][1:]


def _read_host(form: Form) -> str:
    """The host. What else a pasted URL says moves into the fields for it, where people see what is probed."""
    typed, values = form.text("host", 2_000), form.values
    if "host" in form.errors:
        return ""
    page = _parse_page("http", values.get("page", ""))
    try:
        address = read_target_address(typed)
        if page and page.port and address.path and not (address.scheme or address.port):
            address = address._replace(port=page.port)
        scheme = values["web"] if values.get("web") in _SCHEMES else ""
        check = check_of_address(address, scheme, page.path if page else "")
    except UnreadableValue as error:
        form.refuse("host", "path_too_long" if error.kind == "path" else "host_wrong")
        return ""
    moved = {"host": address.host}
    if check and check.kind == "tcp":
        moved["ports"] = f"{values.get('ports', '')} {check.port}".strip()
    elif check:
        moved["web"] = check.kind
        if page or address.path:  # else the path that was typed keeps its message
            moved["page"] = _format_page(check)
        else:
            moved["host"] = typed
    form.values = {**values, **moved}
    return address.host


def _parse_page(scheme: str, typed: str) -> ParsedCheck | None:
    """The check for "/health" or ":8080/my page"; None for anything else."""
    page = typed.strip() or "/"
    if not page.startswith(("/", ":")):
        return None
    with suppress(ValueError):
        return parse_check(f"{scheme}:{page.removeprefix(':')}")
    with suppress(UnreadableValue):
        return check_of_address(read_url(f"{scheme}://host{page}"))
    return None


def _format_page(check: ParsedCheck) -> str:
    return (f":{check.port}" if check.port else "") + check.path


def _read_checks(form: Form) -> list[str]:
    checks = ["icmp"] if "ping" in form.values else []
    for port in re.findall(r"[^\s,;]+", form.values.get("ports", "")):
        if not re.fullmatch("[1-9][0-9]{0,4}", port) or int(port) > 65_535:  # 8,080 is not 8 and 80
            form.refuse("ports", "ports_wrong")
        checks.append(f"tcp:{port}")
    if scheme := form.choice("web", ("", *_SCHEMES)):
        if page := _parse_page(scheme, form.values.get("page", "")):
            checks.append(page.name)
        else:
            form.refuse("page", "page_wrong")
    if not checks and form.errors.keys().isdisjoint(("host", "page")):
        form.refuse("checks", "check_something")
    return checks


def _render_form(request: RequestContext, target: dict[str, Any] | None, trial: Trial | None) -> Response:
    probing, locale = request.status.get("/probing"), request.locale
    present = [
        one["location"]
        for one in probing["locations"]
        if parse_instant(one["reported_at"]) > request.now - _PRESENT_MS
    ]
    locations = list(dict.fromkeys([*(target["locations"] if target else ()), *present]))
    heading = locale.text("status_page")
    groups = [(one["group"], one["name"][locale.language] or heading) for one in probing["groups"]]
    values = request.form.values
    was_sent = "sent" in values
    chosen, start = target["locations"] if target else present, _first_values(target, groups)
    return request.render(
        "form.html",
        target=target,
        address=f"{address_of(target['target'])}/change" if target else "/targets/new",
        start=start,
        ticked={one: f"{_LOCATION}{one}" in values if was_sent else one in chosen for one in locations},
        ping="ping" in values if was_sent else start["ping"] != "",
        intervals=[(str(one), locale.duration(one * 1_000)) for one in _list_intervals(target)],
        further=_further_pages(target),
        groups=[*groups, ("", locale.text("not_public"))],
        webs=[("https", "https://"), ("http", "http://"), ("", locale.text("no_page"))],
        **(read_trial(request, trial) if trial else {"trial": None}),
    )


def _first_values(target: dict[str, Any] | None, groups: list[tuple[str, str]]) -> dict[str, str]:
    """What stands in the fields at first."""
    if target is None:
        new = dict.fromkeys(("name", "host", "ports", "ping"), "")
        return {**new, "web": "https", "page": "/", "interval": str(_INTERVALS[0]), "group": groups[0][0]}
    checks = [parse_check(one["check"]) for one in target["checks"]]
    page = next((one for one in checks if one.path), None)
    return {
        "name": target["name"],
        "host": target["host"] or "",
        "ping": "icmp" if any(one.kind == "icmp" for one in checks) else "",
        "ports": " ".join(str(one.port) for one in checks if one.kind == "tcp"),
        "web": page.kind if page else "",
        "page": _format_page(page) if page else "/",
        "interval": str(target["interval_s"]),
        "group": target["page_group"] or "",
    }
