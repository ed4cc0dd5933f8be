"""The fields for checks in a target's form. The first web page and each other kind of check have a field that
is always visible. Further pages, and each check's options, are in collapsible sections ("folds")."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any, Literal

from msgspec import Struct

from garant.client.status.checks import CheckResponse
from garant.client.status.targets import TargetResponse
from garant.events import MAX_CHECKS
from services.console.screens.targets.check_options import format_options, read_check
from shared.pages.forms import Form
from shared.targets.address import check_of_address
from shared.targets.check_options import COMMON_OPTIONS
from shared.targets.checks import ParsedCheck, parse_check
from shared.targets.kinds import KINDS, list_kinds
from shared.user_input.errors import UnreadableValue
from shared.user_input.urls import read_url

SCHEMES = list_kinds("page")
_FIELDS = {kind: f"check_{kind}" for kind in KINDS} | {"icmp": "ping", "tcp": "ports"}
PORT_FIELDS = {kind: _FIELDS[kind] for kind in list_kinds("port")}
"""The name of the form field that lists the ports, for each kind of check that is defined by a port."""
CHECKBOXES = {kind: _FIELDS[kind] for kind in list_kinds("host")}
_FIRST_PAGE = "web-"


class Fold(Struct, frozen=True):
    """A collapsible section with the fields of one check. The fields' names begin with `prefix`, and `start`
    has their initial values. `check` is the check's name, or empty if there is no check yet."""

    prefix: str
    kind: Literal["first_page", "page", "port", "ping"]
    check: str
    start: dict[str, str]
    is_set: bool
    is_open: bool


def parse_page(scheme: str, typed: str) -> ParsedCheck | None:
    """Parses a page such as "/health" or ":8080/my page" into a check. Returns None if it is invalid."""
    page = typed.strip() or "/"
    if not page.startswith(("/", ":")):
        return None
    if re.fullmatch("[!-~]+", page):
        with suppress(ValueError):
            return parse_check(f"{scheme}:{page.removeprefix(':')}")
    with suppress(UnreadableValue):
        return check_of_address(read_url(f"{scheme}://host{page}"))
    return None


def format_page(check: ParsedCheck) -> str:
    """Formats a check's port and path as a page that `parse_page` can read."""
    return (f":{check.port}" if check.port else "") + check.path


def saved_checks(target: TargetResponse | None) -> dict[str, CheckResponse]:
    """A target's checks by the prefix of their fields."""
    saved, pages = {}, 0
    for check in target.checks if target else ():
        parsed = parse_check(check.check)
        if parsed.path:
            pages += 1
            saved[_page_prefix(pages)] = check
        else:
            saved[f"{parsed.kind}-{parsed.port}-" if parsed.port else f"{parsed.kind}-"] = check
    return saved


def first_values(target: TargetResponse | None) -> dict[str, str]:
    """Returns the initial values of the check fields that are always visible."""
    saved = saved_checks(target)
    values = {"web": "" if target else "https", "page": "/"}
    if _FIRST_PAGE in saved:
        values = _page_values(saved[_FIRST_PAGE])
    parsed = [parse_check(one.check) for one in saved.values()]
    for kind, field in PORT_FIELDS.items():
        values[field] = " ".join(str(one.port) for one in parsed if one.kind == kind)
    return values | {field: kind if f"{kind}-" in saved else "" for kind, field in CHECKBOXES.items()}


def read_checks(form: Form, target: TargetResponse | None, interval_s: int) -> list[dict[str, Any]]:
    """Reads the checks from the form, in the format of the status service's API."""
    saved = saved_checks(target)
    names = {f"{kind}-": kind for kind, field in CHECKBOXES.items() if field in form.values}
    for kind in PORT_FIELDS:
        names |= _read_ports(form, kind, saved)
    for prefix in _page_prefixes(form, saved):
        fields = "" if prefix == _FIRST_PAGE else prefix
        if prefix in saved and f"{fields}web" not in form.values:
            names[prefix] = _parse_saved(saved[prefix]).whole_name
        elif fields and not form.values[f"{fields}web"]:
            continue
        elif fields and not form.values.get(f"{fields}page", "").strip():
            if prefix in saved or _has_options(form, prefix, None):
                form.refuse(f"{fields}page", "page_wrong")
        elif (page := _read_page(form, fields)) and page.whole_name in names.values():
            form.refuse(f"{fields}page", "page_twice")
        elif page:
            names[prefix] = page.whole_name
    checks = [read_check(form, one, name, saved.get(one), interval_s) for one, name in names.items()]
    if not checks and form.errors.keys().isdisjoint(("host", "page", *PORT_FIELDS.values())):
        form.refuse("checks", "check_something")
    elif checks and not any(one["required"] for one in checks):
        form.refuse("checks", "require_something")
    return checks


def list_folds(form: Form, target: TargetResponse | None) -> list[Fold]:
    """Returns the form's collapsible sections. The last section for a web page is always empty."""
    saved, values = saved_checks(target), form.values

    def fold(prefix: str, kind: Any, check: str = "") -> Fold:
        start = format_options(saved.get(prefix))
        is_set = _has_options(form, prefix, saved.get(prefix))
        is_open = any(re.fullmatch(rf"{prefix}[a-z_]+", field) for field in form.errors)
        return Fold(prefix, kind, check, start | _page_values(saved.get(prefix)), is_set, is_open)

    folds = [fold(_FIRST_PAGE, "first_page")]
    prefixes = _page_prefixes(form, saved)[1:]
    for prefix in prefixes:
        now = {one: values.get(prefix + one, text) for one, text in _page_values(saved.get(prefix)).items()}
        page = parse_page(now["web"], now["page"]) if now["web"] in SCHEMES and now["page"].strip() else None
        folds.append(fold(prefix, "page", page.name if page else ""))
    if not prefixes or prefixes[-1] in saved or values.get(f"{prefixes[-1]}page", "").strip():
        folds.append(fold(_page_prefix(len(prefixes) + 2), "page"))
    for kind, field in PORT_FIELDS.items():
        ports = filter(_is_port, _typed_ports(values.get(field, first_values(target)[field])))
        folds += [fold(f"{kind}-{one}-", "port", f"{kind}:{one}") for one in ports] or [
            fold(f"{kind}-", "port")
        ]
    return folds + [fold(f"{kind}-", "ping", kind) for kind in CHECKBOXES]


def _has_options(form: Form, prefix: str, check: CheckResponse | None) -> bool:
    start = format_options(check)
    return any(
        form.values.get(prefix + one, start[one]) != usual for one, usual in format_options(None).items()
    )


def _page_prefix(number: int) -> str:
    return _FIRST_PAGE if number == 1 else f"web{number}-"


def _page_prefixes(form: Form, saved: dict[str, CheckResponse]) -> list[str]:
    every = (_page_prefix(number) for number in range(1, MAX_CHECKS + 2))
    return [one for one in every if one == _FIRST_PAGE or one in saved or f"{one}web" in form.values]


def _parse_saved(check: CheckResponse) -> ParsedCheck:
    parsed = parse_check(check.check)
    return parsed._replace(path=check.path or parsed.path)


def _page_values(check: CheckResponse | None) -> dict[str, str]:
    page = _parse_saved(check) if check else None
    return (
        {"web": page.kind, "page": format_page(page)} if page and page.path else {"web": "https", "page": ""}
    )


def _read_page(form: Form, fields: str) -> ParsedCheck | None:
    typed = form.values.get(f"{fields}page", "")
    if not (scheme := form.choice(f"{fields}web", ("", *SCHEMES))):
        return None
    if not (page := parse_page(scheme, typed)):
        form.refuse(f"{fields}page", "page_wrong")
    return page


def _read_ports(form: Form, kind: str, saved: dict[str, CheckResponse]) -> dict[str, str]:
    """Reads the ports to check, and maps field prefixes to check names, like {"tcp-22-": "tcp:22"}. If as
    many ports were added as removed, each new port inherits the options of a removed port."""
    typed = {f"{kind}-{port}-": port for port in _typed_ports(form.values.get(PORT_FIELDS[kind], ""))}
    added = [one for one in typed if one not in saved]
    removed = [one for one in saved if one.startswith(f"{kind}-") and one not in typed]
    replaced = dict(zip(added, removed, strict=True)) if len(added) == len(removed) else {}
    for prefix in added:
        if not _is_port(typed[prefix]):
            form.refuse(PORT_FIELDS[kind], "ports_wrong")
        elif prefix in replaced:
            _hand_on_options(form, prefix, replaced[prefix], format_options(saved[replaced[prefix]]))
        else:
            _hand_on_options(form, prefix, f"{kind}-", {})
    return {prefix: f"{kind}:{port}" for prefix, port in typed.items() if _is_port(port)}


def _typed_ports(text: str) -> list[str]:
    return list(dict.fromkeys(re.findall(r"[^\s,;]+", text)))[: MAX_CHECKS + 1]


def _is_port(text: str) -> bool:
    return bool(re.fullmatch("[1-9][0-9]{0,4}", text)) and int(text) <= 65_535  # 8,080 is not 8 and 80


def _hand_on_options(form: Form, prefix: str, source: str, start: dict[str, str]) -> None:
    """Fills in a new port's options (the fields that begin with `prefix`) from the form's section `source`.
    That is the replaced port's section, or the section without a port. `start` supplies missing fields."""
    fields = {one: form.values.get(source + one, start.get(one)) for one in ("required", *COMMON_OPTIONS)}
    form.values = {**{prefix + one: text for one, text in fields.items() if text is not None}, **form.values}
