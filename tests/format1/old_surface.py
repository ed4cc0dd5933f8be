"""Lists what release 06bff0f3 offered. In a checkout of that commit, with its own Python:

    PYTHONPATH=. .venv/bin/python -P PATH/TO/old_surface.py > PATH/TO/fixture/surface.json

It needs Helm (on the PATH, or named by HELM). The tests use the public functions on today's code, too.
"""

from __future__ import annotations

import inspect
import json
import re
import shlex
import sys
from collections.abc import Iterable, Iterator
from functools import cache, reduce
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

from pydantic_settings import BaseSettings


@cache
def read_old_surface() -> dict[str, Any]:
    return json.loads((Path(__file__).parent / "fixture" / "surface.json").read_text())


def list_fields(schema: Any, document: dict[str, Any], prefix: str = "") -> Iterator[str]:
    """The fields of a JSON schema, with dots that lead into objects and lists."""
    if "$ref" in schema:
        schema = reduce(dict.__getitem__, schema["$ref"].split("/")[1:], document)
    for part in filter(None, (*schema.get("anyOf", ()), *schema.get("oneOf", ()), schema.get("items"))):
        yield from list_fields(part, document, prefix)
    for name, part in schema.get("properties", {}).items():
        yield prefix + name
        yield from list_fields(part, document, f"{prefix}{name}.")


def list_routes(openapi: dict[str, Any]) -> dict[str, dict[str, str]]:
    """The names in the query, body and answer of each route, with blanks between them."""

    def fields(parts: Iterable[Any]) -> str:
        schemas = [one.get("schema", {}) for part in parts for one in part.get("content", {}).values()]
        return " ".join(dict.fromkeys(name for one in schemas for name in list_fields(one, openapi)))

    return {
        f"{method.upper()} {path}": {
            "query": " ".join(one["name"] for one in route.get("parameters", ()) if one["in"] == "query"),
            "body": fields([route.get("requestBody", {})]),
            "answer": fields(one for status, one in route["responses"].items() if status < "300"),
        }
        for path, routes in openapi["paths"].items()
        for method, route in routes.items()
    }


def list_page_patterns(paths: Iterable[str]) -> list[str]:
    """The files of the public page, with `*` for ids, dates and checksums."""
    variable = r"(?<=components/)[^/]+|(?<=groups/)[^/]+|(?<=^../incidents/)[^/]+|(?<=badge/)(?!overall)[^.]+"
    return sorted({re.sub(rf"{variable}|(?<=/)[\d-]+(?=/)|(?<=style\.)\w+", "*", path) for path in paths})


def _call(name: str, **given: Any) -> Any:
    """Applications are only built, so what only a request would use is left out."""
    module, _, attribute = name.partition(":")
    function = getattr(import_module(f"services.{module}"), attribute)
    needed = [one.name for one in inspect.signature(function).parameters.values() if one.default is one.empty]
    return function(**dict.fromkeys(needed, MagicMock()) | given)


def _commands(command: Any, name: str = "") -> Iterator[tuple[str, dict[str, list[str]]]]:
    kinds: dict[str, list[str]] = {}
    for one in command.params:
        is_option = one.opts[0].startswith("--")
        kind = "arguments" if not is_option else "flags" if one.is_flag else "options"
        kinds.setdefault(kind, []).extend([*one.opts, *one.secondary_opts])
        if one.required:
            kinds.setdefault("required", []).append(one.opts[0])
    if name:
        yield name, kinds
    for word in command.list_commands(None) if hasattr(command, "list_commands") else ():
        yield from _commands(command.get_command(None, word), f"{name} {word}".strip())


def _documented_lines() -> list[str]:
    """The command lines in the manual, up to where the shell takes over."""
    pages = [Path("README.md"), *Path("docs").rglob("*.md")]
    text = re.sub(r"\\\n\s*", "", "\n".join(page.read_text() for page in pages))
    found = re.findall(r"`garant ([^`]+)`|^(?: {4,}|\$ )(?:\$ )?(?:\w+=\S+ +)*garant (.+)", text, re.M)
    lines = (re.split(r" [|<>&#\\]| 2>| \.\.\.$", inline or block)[0] for inline, block in found)
    return sorted({shlex.join(shlex.split(line)) for line in lines})


def _container_lines() -> list[str]:
    chart = import_module("tests.chart.rendering")
    pods = [pod["spec"] for values in chart.EVERY_VALUES for _, pod in chart.pods(chart.render(values))]
    containers = [one for pod in pods for one in (*pod["containers"], *pod.get("initContainers", ()))]
    return sorted({shlex.join(one["args"]) for one in containers})


def _settings() -> dict[str, str]:
    logs = import_module("shared.runtime.logs")
    settings = {logs.LEVEL: logs.DEFAULT}
    for file in (*Path("services").rglob("*.py"), *Path("shared").rglob("*.py")):
        if "env_prefix" not in file.read_text():
            continue
        for kind in vars(import_module(".".join(file.with_suffix("").parts))).values():
            is_settings = inspect.isclass(kind) and issubclass(kind, BaseSettings)
            if is_settings and (prefix := kind.model_config["env_prefix"]):
                settings |= {
                    prefix + name.upper(): str(one.default) for name, one in kind.model_fields.items()
                }
    return {name: value.replace(str(Path.home()), "~") for name, value in settings.items()}


def _apis() -> dict[str, Any]:
    apis = {
        "billing": _call("billing.api:build_api"),
        "support": _call("support.api:build_api", settings=_call("support.settings:SupportSettings")),
        "notify": _call("notify.api:build_api"),
        "status": _call("status.staff.api:build_api"),
    }
    _call("notify.bulletin_routes:add_bulletins", api=apis["notify"])
    _call("status.readers.hook_routes:add_hooks", api=apis["status"], may=[])
    return {service: list_routes(api.openapi()) for service, api in apis.items()}


def _plain_routes() -> list[str]:
    """Those without an OpenAPI document. The page's are the links in emails to subscribers."""
    apps = {"page": _call("status.readers.forms:public_routes"), "probe": _call("probe.health:application")}
    routes = [
        f"{service} {method} {route.path}"
        for service, app in apps.items()
        for route in app.routes
        for method in route.methods
    ]
    kafka = import_module("shared.settings").KafkaSettings()
    sla = _call("sla.app.service:build", settings=_call("sla.app.service:SlaSettings"), kafka=kafka)
    return sorted([*routes, *(f"sla GET {path}" for path, _ in sla.routes)])


def _page_files() -> list[str]:
    sites = import_module("tests.status.sites")
    plans = [
        _call("status.pages.plan:plan", site=site, default="en") for site in (sites.one_down(), sites.many())
    ]
    return list_page_patterns(file.path for plan in plans for file in plan)


if __name__ == "__main__":
    root = import_module("typer.main").get_command(import_module("services.cli.main").app)
    values = json.loads(Path("deploy/chart/values.schema.json").read_text())
    surface = {
        "commands": dict(_commands(root)),
        "documented_lines": _documented_lines(),
        "container_lines": _container_lines(),
        "settings": _settings(),
        "apis": _apis(),
        "plain_routes": _plain_routes(),
        "page_files": _page_files(),
        "chart_values": list(list_fields(values, values)),
    }
    sys.stdout.write(json.dumps(surface, indent=1, sort_keys=True, ensure_ascii=False) + "\n")
