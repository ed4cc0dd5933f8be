"""The collapsible fields of a target's form, which hold the options of each check.

The fields of one check share a prefix. A field that was not sent, or not touched, leaves its option exactly
as it was.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from garant.client.status.checks import CheckResponse, OptionsResponse
from garant.time import SECOND
from shared.locales.locale import Locale
from shared.pages.forms import Form
from shared.targets import check_options as rules
from shared.targets.address import read_host

_REDIRECTS = {"": None, "yes": True, "no": False}


def format_options(check: CheckResponse | None) -> dict[str, str]:
    """Returns the form values for a saved check's options, by field name without the prefix."""
    if check is None or (options := check.options) is None:
        options = OptionsResponse.model_validate({})
    return {
        "status": options.status or "",
        "contains": "\n".join(options.contains),
        "not_contains": "\n".join(options.not_contains),
        "follow_redirects": {True: "yes", False: "no", None: ""}[options.follow_redirects],
        "headers": "\n".join(f"{one.name}: {one.value}" for one in options.headers),
        "host": options.host or "",
        "ca_pem": options.ca_pem or "",
        "certificate_days": "" if options.certificate_days is None else str(options.certificate_days),
        "timeout_s": "" if options.timeout_s is None else f"{options.timeout_s:g}",
        "query": options.query or "",
        "required": "yes" if check is None or check.required else "no",
    }


def list_options(locale: Locale, check: CheckResponse) -> list[tuple[str, str]]:
    """The label and value of each option that a check has."""
    fields = format_options(check)
    lines = [(locale.text("if_failing"), locale.text("required_no"))] if fields["required"] == "no" else []
    for name in filter(fields.get, READERS):
        value = locale.text(f"redirects_{fields[name]}") if name == "follow_redirects" else fields[name]
        lines += [
            (locale.text(f"option_{name}"), one) for one in ("" if name == "ca_pem" else value).split("\n")
        ]
    return lines


def read_check(
    form: Form, prefix: str, name: str, before: CheckResponse | None, interval_s: int
) -> dict[str, Any]:
    """Reads the check `name` from the form, for the status service. `before` is the saved check, if any."""
    start = format_options(before)
    options = dict(before.options) if before and before.options else {}  # a newer service's options, too
    for option, read in READERS.items():
        field = prefix + option
        if field in form.values and form.values[field].replace("\r\n", "\n") != start[option]:
            options[option] = read(form, field) if form.values[field].strip() else None
    options = {option: value for option, value in options.items() if value is not None}
    if text := rules.find_contradiction(options.get("contains", ()), options.get("not_contains", ())):
        form.refuse(f"{prefix}not_contains", "text_contradicts", text=text)
    if options.get("timeout_s", 0) > (most := interval_s * rules.MAX_TIMEOUT_SHARE):
        form.refuse(f"{prefix}timeout_s", "timeout_too_long", most=f"{most:g}")
    check = {"check": name, "required": form.values.get(f"{prefix}required", start["required"]) != "no"}
    return check | {"options": options}


def _reader(read: Callable[[str], str], message: str, most: int) -> Callable[[Form, str], str | None]:
    def read_field(form: Form, field: str) -> str | None:
        try:
            return read(form.text(field, most))
        except ValueError:
            form.refuse(field, message)
            return None

    return read_field


def _read_statuses(typed: str) -> str:
    return rules.read_statuses(typed.replace("–", "-").replace(";", ","))


def _lines(form: Form, field: str) -> list[str]:
    return [line.strip() for line in form.values[field].split("\n") if line.strip()]


def _read_texts(form: Form, field: str) -> list[str] | None:
    try:
        if len(texts := [rules.read_body_text(line) for line in _lines(form, field)]) <= rules.MAX_TEXTS:
            return texts
    except ValueError:
        pass
    form.refuse(field, "texts_wrong", lines=rules.MAX_TEXTS, most=rules.MAX_TEXT_LENGTH)
    return None


def _read_headers(form: Form, field: str) -> list[dict[str, str]]:
    headers = [rules.split_header(line) for line in _lines(form, field)]
    for number, (name, value) in enumerate(headers, 1):
        if rules.is_agents_header(name):
            form.refuse(field, "header_not_allowed", name=name)
        try:
            if rules.is_secret_header(rules.read_header_name(name), rules.read_header_value(value)):
                form.refuse(field, "header_secret", name=name)
        except ValueError:
            form.refuse(field, "header_wrong", line=number)
    if len(headers) > rules.MAX_HEADERS or rules.find_repeated_header([name for name, _ in headers]):
        form.refuse(field, "headers_repeated", most=rules.MAX_HEADERS)
    return [{"name": name, "value": value} for name, value in headers]


def _read_timeout(form: Form, field: str) -> float | None:
    if (ms := form.duration(field, SECOND)) is None:
        return None
    if not rules.MIN_TIMEOUT_S <= ms / SECOND <= rules.MAX_TIMEOUT_S:
        form.refuse(field, "timeout_wrong")
    return ms / SECOND


READERS: dict[str, Callable[[Form, str], object]] = {
    "status": _reader(_read_statuses, "status_wrong", 200),
    "contains": _read_texts,
    "not_contains": _read_texts,
    "follow_redirects": lambda form, field: _REDIRECTS[form.choice(field, list(_REDIRECTS)) or ""],
    "headers": _read_headers,
    "host": _reader(read_host, "host_wrong", 253),
    "ca_pem": _reader(rules.read_certificates, "authority_wrong", 100_000),
    "certificate_days": lambda form, field: form.number(field, 0, rules.MAX_CERTIFICATE_DAYS),
    "timeout_s": _read_timeout,
    "query": lambda form, field: form.text(field, rules.MAX_QUERY_LENGTH),
}
"""The parser for each option's field, which is called only if the field is not empty."""
