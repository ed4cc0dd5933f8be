"""What programs can rely on: commands, routes, settings, metrics, chart values, topics, events, and the
Python names that the manual shows. Run as a script, it prints that of the Garant which its Python imports.
So it imports nothing of the tests: a release's Python runs it, too.

A line has a thing, a tab, and its features. A later version must have each thing with each feature. Features
that begin with `!` are what a caller must give: those may go away, but none may be added.
"""

from __future__ import annotations

import inspect
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, get_args
from unittest.mock import MagicMock

import click
import msgspec.inspect
import yaml
from fastapi import FastAPI
from fastapi.routing import iter_route_contexts
from prometheus_client import CollectorRegistry
from prometheus_client.metrics import MetricWrapperBase
from pydantic_settings import BaseSettings

Surface = dict[str, set[str]]
Things = Iterator[tuple[str, Iterable[str]]]

PACKAGES = ("cli", "garant", "services", "shared")
PORTAL_ONLY = ("own_incident_routes", "portal_evidence_routes", "portal_explanation_routes")
_NAMED_IN_TEXT = {
    "garant.client": "BILLING SUPPORT STATUS ServiceAway",
    "garant.client.fields": "Money MoneyText Time TimeText",
    "garant.client.support.contacts": "NO_CUSTOMER",
    "garant.events.codec": "Undecodable decode_emitted_event",
    "garant.events.repeats": "HistoryRewound",
    "garant.replay": "ReplayFailed replay_journal",
    "shared.topics": "CREDITS DEADLINES JOURNAL MONTHS NOTICES QUOTA REJECTED",
}
"""The Python names that the manual shows without importing them in an example."""


def find_breaks(released: Surface, now: Surface) -> list[str]:
    """What would break a program that was written against `released`."""
    breaks = []
    for thing, features in released.items():
        if thing not in now:
            breaks.append(f"{thing}: is gone")
            continue
        breaks += [f"{thing}: has lost {one}" for one in sorted(features - now[thing]) if one[0] != "!"]
        breaks += [
            f"{thing}: now requires {one[1:]}" for one in sorted(now[thing] - features) if one[0] == "!"
        ]
    return breaks


def parse_surface(text: str) -> Surface:
    lines = (line.partition("\t") for line in text.splitlines())
    return {thing: set(features.split()) for thing, _, features in lines}


def gather(things: Iterable[tuple[str, Iterable[str]]]) -> Surface:
    surface: Surface = {}
    for thing, features in things:
        surface.setdefault(thing, set()).update(re.sub(r"\s", "_", one) for one in features)
    return surface


def read_surface() -> Surface:
    root = Path(import_module("shared").__path__[0]).parent
    files = sorted(file for name in PACKAGES for file in (root / name).rglob("*.py"))
    names = (file.relative_to(root).with_suffix("").parts for file in files if "migrations" not in file.parts)
    modules = [import_module(".".join(parts).removesuffix(".__init__")) for parts in names]
    return gather(
        [
            *_commands(import_module("cli.main").app, "garant"),
            *_routes(),
            *_settings(modules),
            *_metrics(modules),
            *_chart_values(root / "deploy" / "chart"),
            *_topics(),
            *_python_names(modules, root / "docs"),
        ]
    )


def _commands(command: click.Command, name: str) -> Things:
    features, place = [], 0
    for parameter in command.params:
        words = [*parameter.opts, *parameter.secondary_opts]
        if isinstance(parameter, click.Argument):
            words, place = [f"argument{place}"], place + 1
        features += words
        features += [f"{words[0]}={choice}" for choice in getattr(parameter.type, "choices", ())]
        features += [f"{words[0]}..."] if parameter.multiple or parameter.nargs == -1 else []
        features += [f"!{words[0]}"] if parameter.required else []
    yield f"command {name}", features
    if isinstance(command, click.Group):
        for word in command.commands:
            yield from _commands(command.get_command(click.Context(command), word), f"{name} {word}")


def _routes() -> Things:
    """The applications are built, and never started: what only a request would use is left out."""
    kafka = import_module("shared.settings").KafkaSettings()
    support = import_module("services.support.settings").SupportSettings()
    console = import_module("services.console.settings").ConsoleSettings()
    sla = import_module("services.sla.settings").SlaSettings()
    billing = _build("services.billing.api:build_api")
    for routes in _added_routes("billing"):
        billing.include_router(routes)
    status = _build("services.status.api:build_api", more_routes=_added_routes("status"))
    yield from api_routes("billing", billing.openapi())
    yield from api_routes("support", _build("services.support.api:build_api", settings=support).openapi())
    yield from api_routes("status", status.openapi())
    with tempfile.TemporaryDirectory() as home:
        pages = _build("services.console.app:build_app", settings=console, home=Path(home))
    for service, app in {
        "console": pages,
        "page": _build("services.status.page.subscribers.forms:build_forms"),
        "probe": _build("services.probe.health:application"),
    }.items():
        routes = iter_route_contexts(app.routes) if isinstance(app, FastAPI) else app.routes
        for route in routes:
            for method in getattr(route, "methods", None) or {"GET"}:
                if method == "GET" or service != "console":  # emails link to its pages, but not to its forms
                    yield _route_name(service, method, route.path), ()
    for path, _ in _build("services.sla.app:build_app", settings=sla, kafka=kafka).routes:
        yield _route_name("sla", "GET", path), ()


def find_added_routes(service: str) -> dict[str, Any]:
    """The functions, by name, that build the routers which a service's process adds to its API."""
    modules = [import_module(f"services.{service}.app")]
    if service == "status":  # each of its groups adds its own
        modules += [one for name, one in sys.modules.items() if re.fullmatch(r"services\..*\.wiring", name)]
    return {
        name: build
        for module in modules
        for name, build in vars(module).items()
        if name.endswith("_routes") and build.__module__.startswith("services.")
    }


def _added_routes(service: str) -> list[Any]:
    """The routers that a service's process adds to its API, except those only for the portal."""
    found = find_added_routes(service).items()
    return [_build(f"{build.__module__}:{name}") for name, build in found if name not in PORTAL_ONLY]


def _build(name: str, **given: Any) -> Any:
    module, _, attribute = name.partition(":")
    function = getattr(import_module(module), attribute)
    parameters = inspect.signature(function).parameters.values()
    return function(**{one.name: MagicMock() for one in parameters if one.default is one.empty} | given)


def _route_name(service: str, method: str, path: str) -> str:
    return f"route {service} {method.upper()} {re.sub(r'{[^}]*}', '{}', path)}"


def api_routes(service: str, openapi: dict[str, Any]) -> Things:
    """The routes in an OpenAPI document, with their parameters and the fields of bodies and answers."""
    for path, operations in openapi["paths"].items():
        for method, operation in operations.items():
            name = _route_name(service, method, path)
            parameters = [one for one in operation.get("parameters", ()) if one["in"] != "path"]
            answers = {status: one for status, one in operation["responses"].items() if status < "300"}
            yield name, [*answers, *(f"{one['in']}:{one['name']}" for one in parameters)]
            yield name, [f"!{one['in']}:{one['name']}" for one in parameters if one.get("required")]
            for content in operation.get("requestBody", {}).get("content", {}).values():
                yield from _fields(f"{name} body", content.get("schema", {}), openapi, is_input=True)
            for answer in answers.values():
                for content in answer.get("content", {}).values():
                    yield from _fields(f"{name} answer", content.get("schema", {}), openapi, is_input=False)


_LATER_ALERTS = [
    {"$ref": f"#/components/schemas/{one}"}
    for one in ("IbanChanged", "EmailsQuarantined", "TerminationRightsGained", "ConditionChanged")
]
"""The alternatives of a union are merged. These are kept apart: other alerts do not need their fields."""


def _fields(
    name: str, schema: Any, document: dict[str, Any], *, is_input: bool, inside: tuple[str, ...] = ()
) -> Things:
    """The fields of a JSON schema and of the objects in it, and the values that a field is limited to."""
    if not isinstance(schema, dict) or schema.get("$ref") in inside:
        return
    if reference := schema.get("$ref"):
        inside, target = (*inside, reference), document
        for part in reference.split("/")[1:]:
            target = target[part]
        yield from _fields(name, target, document, is_input=is_input, inside=inside)
    parts = [one for key in ("anyOf", "oneOf", "allOf") for one in schema.get(key, ())]
    for part in (*parts, schema.get("items"), schema.get("additionalProperties")):
        label = f"{name}({part['$ref'].rpartition('/')[2]})" if part in _LATER_ALERTS else name
        yield from _fields(label, part, document, is_input=is_input, inside=inside)
    if values := schema.get("enum", [schema["const"]] if "const" in schema else []):
        yield name, [f"={value}" for value in values]
    if properties := schema.get("properties"):
        yield name, [*properties, *(f"!{one}" for one in schema.get("required", ()) if is_input)]
        for field, part in properties.items():
            yield from _fields(f"{name}.{field}", part, document, is_input=is_input, inside=inside)


def _settings(modules: list[ModuleType]) -> Things:
    for module in modules:
        for kind in vars(module).values():
            if inspect.isclass(kind) and issubclass(kind, BaseSettings) and kind.model_config["env_prefix"]:
                for name in kind.model_fields:
                    yield f"setting {(kind.model_config['env_prefix'] + name).upper()}", ()
    yield f"setting {import_module('shared.runtime.logs').LEVEL}", ()  # read before the others


def _metrics(modules: list[ModuleType]) -> Things:
    registry = CollectorRegistry()
    import_module("shared.runtime.metrics").register_process_metrics(registry, "any")
    owners = [*modules, import_module("services.probe.metrics").Metrics()]
    for metric in (*(one for owner in owners for one in vars(owner).values()), *registry._collector_to_names):
        if isinstance(metric, MetricWrapperBase):
            (described,) = metric.describe()
            yield f"metric {described.name}", [f"type={described.type}", *metric._labelnames]


def _chart_values(chart: Path) -> Things:
    def defaults(name: str, values: Any) -> Things:
        if isinstance(values, dict) and values:
            yield name, values
            for key, value in values.items():
                yield from defaults(f"{name}.{key}", value)

    schema = yaml.safe_load((chart / "values.schema.json").read_text())
    yield from _fields("chart schema", schema, schema, is_input=True)
    yield from defaults("chart values", yaml.safe_load((chart / "values.yaml").read_text()))


def _topics() -> Things:
    seen: set[type] = set()

    def fields(info: Any) -> Things:
        if isinstance(info, msgspec.inspect.StructType) and info.cls not in seen:
            seen.add(info.cls)
            for field in info.fields:
                words = [f"{field.encode_name}={value}" for value in _literals(field.type)]
                required = [f"!{field.encode_name}"] if field.required else []
                yield f"event {info.tag or info.cls.__name__}", [field.encode_name, *words, *required]
                yield from fields(field.type)
        for part in _parts(info):
            yield from fields(part)

    for topic in import_module("shared.topics").TOPICS:
        yield f"topic {topic.name}", [f"key={topic.key}", *(record.__name__ for record in topic.records)]
        for record in topic.records:
            yield from fields(msgspec.inspect.type_info(record))
    # `TermsPublishedV3` decodes its terms itself, so its type does not lead to them.
    yield from fields(msgspec.inspect.type_info(import_module("garant.terms").Terms))


def _parts(info: Any) -> list[Any]:
    """The types in a union, a collection or an annotation."""
    single = (getattr(info, name, None) for name in ("type", "item_type", "key_type", "value_type"))
    return [*getattr(info, "types", ()), *getattr(info, "item_types", ()), *filter(None, single)]


def _literals(info: Any) -> list[Any]:
    return [*getattr(info, "values", ()), *(value for part in _parts(info) for value in _literals(part))]


def _python_names(modules: list[ModuleType], manual: Path) -> Things:
    """The names in the manual, the client's endpoints with their response classes, and the events' classes.
    The fields of these classes are those of the routes and events."""
    shown = [(path, names.split()) for path, names in _NAMED_IN_TEXT.items()]
    for page in manual.rglob("*.md"):
        for path, names in re.findall(r"^from ((?:garant|shared)[\w.]*) import (.*)", page.read_text(), re.M):
            shown.append((path, names.split(", ")))
    loaded = {module.__name__: vars(module) for module in modules}
    for path, names in shown:
        if path in loaded:  # the examples also import the reader's own modules
            yield f"python {path}", loaded[path].keys() & names
    for path, values in loaded.items():
        for name, value in values.items():
            if path.startswith("garant.client.") and isinstance(value, loaded["garant.client"]["Endpoint"]):
                yield f"python {path}", [name]
                yield from ((f"python {one.__module__}", [one.__name__]) for one in _classes(value.answer))
            elif path == "garant.events" and inspect.isclass(value) and issubclass(value, msgspec.Struct):
                yield f"python {path}", [name]


def _classes(kind: Any) -> Iterator[type]:
    """The client's classes in a type like `list[Credit]`."""
    if inspect.isclass(kind) and kind.__module__.startswith("garant.client."):
        yield kind
    for part in get_args(kind):
        yield from _classes(part)


if __name__ == "__main__":
    for thing, features in sorted(read_surface().items()):
        sys.stdout.write(f"{thing}\t{' '.join(sorted(features))}".rstrip() + "\n")
