"""What programs can rely on: commands, routes, settings, metrics, chart values, topics, events, and the
public names of the Python packages. Run as a script, it prints that of the Garant which its Python imports.
So it imports nothing of the tests: a release's Python runs it, too, and it names modules by their oldest
paths.

A line has a thing, a tab, and its features. A later version must have each thing with each feature. Features
that begin with `!` are what a caller must give: those may go away, but none may be added.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, Protocol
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


def read_surface(*, with_imports: bool) -> Surface:
    """A release promises the names that a module defines. `with_imports` adds those that it imports and
    the old paths, because what has moved keeps the promise in these ways."""
    root = Path(import_module("shared").__path__[0]).parent
    files = sorted(file for name in PACKAGES for file in (root / name).rglob("*.py"))
    names = (file.relative_to(root).with_suffix("").parts for file in files if "migrations" not in file.parts)
    paths = [".".join(parts).removesuffix(".__init__") for parts in names]
    if with_imports:
        moved = import_module("shared.old_paths.table")
        paths += sorted({*moved.MODULES, *moved.NAMES} - set(paths))
    modules = [import_module(path) for path in paths]
    return gather(
        [
            *_commands(import_module("cli.main").app, "garant"),
            *_routes(),
            *_settings(modules),
            *_metrics(modules),
            *_chart_values(root / "deploy" / "chart"),
            *_topics(),
            *(thing for path in paths for thing in _python_names(path, with_imports)),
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
    status_routes = [
        _build(f"services.status.{name}")
        for name in (
            *("targets.routes:target_routes", "maintenance_api:maintenance_routes"),
            *("terms_api:terms_routes", "preview:preview_routes"),
        )
    ]
    kafka = import_module("shared.settings").KafkaSettings()
    support = import_module("services.support.settings").SupportSettings()
    console = import_module("services.console.settings").ConsoleSettings()
    sla = import_module("services.sla.settings").SlaSettings()
    yield from api_routes("billing", _build("services.billing.api:build_api").openapi())
    yield from api_routes("support", _build("services.support.api:build_api", settings=support).openapi())
    yield from api_routes(
        "status", _build("services.status.api:build_api", more_routes=status_routes).openapi()
    )
    with tempfile.TemporaryDirectory() as home:
        pages = _build("services.console.app:build_app", settings=console, kafka=kafka, home=Path(home))
    for service, app in {
        "console": pages,
        "page": _build("services.status.subscribers.forms:build_forms"),
        "probe": _build("services.probe.health:application"),
    }.items():
        routes = iter_route_contexts(app.routes) if isinstance(app, FastAPI) else app.routes
        for route in routes:
            for method in getattr(route, "methods", None) or {"GET"}:
                yield _route_name(service, method, route.path), ()
    for path, _ in _build("services.sla.app:build_app", settings=sla, kafka=kafka).routes:
        yield _route_name("sla", "GET", path), ()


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
"""The alternatives of a union are merged. These are kept apart: no older program has to send their fields."""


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
    yield f"setting {import_module('shared.logs').LEVEL}", ()  # read before the others


def _metrics(modules: list[ModuleType]) -> Things:
    registry = CollectorRegistry()
    import_module("shared.metrics").register_process_metrics(registry, "any")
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
    yield from fields(msgspec.inspect.type_info(import_module("shared.terms").Terms))


def _parts(info: Any) -> list[Any]:
    """The types in a union, a collection or an annotation."""
    single = (getattr(info, name, None) for name in ("type", "item_type", "key_type", "value_type"))
    return [*getattr(info, "types", ()), *getattr(info, "item_types", ()), *filter(None, single)]


def _literals(info: Any) -> list[Any]:
    return [*getattr(info, "values", ()), *(value for part in _parts(info) for value in _literals(part))]


def _python_names(path: str, with_imports: bool) -> Things:
    module = import_module(path)
    is_package = hasattr(module, "__path__")  # its imports are there to be used
    names = set(dir(module)) if with_imports else set(_defined_names(module, is_package))
    public = sorted(name for name in names if not name.startswith("_") and hasattr(module, name))
    yield f"python {path}", public
    for name in public:
        value, thing = getattr(module, name), f"python {path}.{name}"
        if not _is_ours(value):
            continue
        if inspect.isclass(value):
            yield from _class_members(thing, value)
        elif inspect.isfunction(inspect.unwrap(value)):
            yield f"{thing}()", _arguments(value)


def _defined_names(module: ModuleType, is_package: bool) -> Iterator[str]:
    for node in ast.parse(Path(module.__file__).read_text()).body:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                yield from (one.id for one in ast.walk(target) if isinstance(one, ast.Name))
        elif is_package and isinstance(node, ast.ImportFrom) and (node.module or "").startswith(PACKAGES):
            yield from (one.asname or one.name for one in node.names)


def _is_ours(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).split(".")[0] in PACKAGES


def _class_members(thing: str, kind: type) -> Things:
    ours = [base for base in kind.__mro__ if _is_ours(base)]
    names = {name for base in ours for name in (*vars(base), *inspect.get_annotations(base))}
    public = sorted(name for name in names if not name.startswith(("_", "model_")))
    caught_as = [f"is:{base.__name__}" for base in kind.__mro__[1:-3] if issubclass(kind, Exception)]
    yield thing, [*public, *caught_as]
    has_own_init = any("__init__" in vars(base) for base in ours)
    is_builtin = issubclass(kind, BaseException | Enum | dict | int | str)
    if (has_own_init or not is_builtin) and Protocol not in kind.__bases__:
        yield f"{thing}()", _arguments(kind)
    for name in public:
        if inspect.isfunction(method := getattr(kind, name, None)) or inspect.ismethod(method):
            yield f"{thing}.{name}()", _arguments(method)


def _arguments(function: Callable[..., Any]) -> Iterator[str]:
    """`name` can be given by its name, `0:name` in that place."""
    yield from ["async"] if inspect.iscoroutinefunction(function) else []
    for place, one in enumerate(_parameters(function)):
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield "*" if one.kind is one.VAR_POSITIONAL else "**"
        elif not one.name.startswith("_"):
            yield from [one.name] if one.kind is not one.POSITIONAL_ONLY else []
            yield from [f"{place}:{one.name}"] if one.kind is not one.KEYWORD_ONLY else []
            yield from [f"!{one.name}"] if one.default is one.empty else []


def _parameters(function: Any) -> Iterator[inspect.Parameter]:
    if not (inspect.isclass(function) and issubclass(function, msgspec.Struct)):
        yield from inspect.signature(function).parameters.values()
        return
    # A struct's signature evaluates its annotations, and fails on what is imported for type checks only.
    defaults = dict(
        zip(reversed(function.__struct_fields__), reversed(function.__struct_defaults__), strict=False)
    )
    for name in function.__struct_fields__:
        is_placed, default = name in function.__match_args__, defaults.get(name, msgspec.NODEFAULT)
        yield inspect.Parameter(
            name,
            inspect.Parameter.POSITIONAL_OR_KEYWORD if is_placed else inspect.Parameter.KEYWORD_ONLY,
            default=inspect.Parameter.empty if default is msgspec.NODEFAULT else default,
        )


if __name__ == "__main__":
    for thing, features in sorted(read_surface(with_imports="--with-imports" in sys.argv).items()):
        sys.stdout.write(f"{thing}\t{' '.join(sorted(features))}".rstrip() + "\n")
