"""Has FastAPI build a route when it is first used.

Most tests build an application of their own, with a hundred routes, and call a few. FastAPI would analyse
each route when it is declared, and again for the router that includes it. Here a route has only what it takes
to match a request, until something reads another attribute. Services in other processes build all routes.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import fields
from functools import cache, partial
from typing import Any

from fastapi.routing import APIRoute, _EffectiveRouteContext
from starlette.routing import compile_path, get_name

_compile_path = cache(compile_path)
_build_route = APIRoute.__init__
_build_included_route = _EffectiveRouteContext.from_api_route
_lock = threading.RLock()


def build_routes_lazily() -> None:
    """Applies to all routes that this process declares from now on."""
    APIRoute.__init__ = _declare_route
    _EffectiveRouteContext.from_api_route = staticmethod(_declare_included_route)
    APIRoute.__getattr__ = _EffectiveRouteContext.__getattr__ = _build_and_read
    for field in fields(_EffectiveRouteContext):  # a default of the class would be found before `__getattr__`
        if field.name in vars(_EffectiveRouteContext):
            delattr(_EffectiveRouteContext, field.name)


def _declare_route(route: APIRoute, path: str, endpoint: Callable[..., Any], **options: Any) -> None:
    methods = {method.upper() for method in options.get("methods") or ["GET"]}
    _make_matchable(route, path, endpoint, options.get("name") or get_name(endpoint), methods)
    route._build = partial(_build_route, route, path, endpoint, **options)


def _declare_included_route(
    *, original_route: APIRoute, include_context: Any, **more: Any
) -> _EffectiveRouteContext:
    def build() -> None:
        built = _build_included_route(original_route=original_route, include_context=include_context, **more)
        vars(route).update(vars(built))

    route, path = object.__new__(_EffectiveRouteContext), include_context.path_for(original_route)
    _make_matchable(route, path, original_route.endpoint, original_route.name, original_route.methods)
    route.original_route, route.starlette_route, route._build = original_route, None, build
    return route


def _make_matchable(
    route: Any, path: str, endpoint: Callable[..., Any], name: str, methods: set[str]
) -> None:
    route.path, route.endpoint, route.name, route.methods = path, endpoint, name, methods
    route.path_regex, route.path_format, route.param_convertors = _compile_path(path)


def _build_and_read(route: Any, attribute: str) -> Any:
    with _lock:
        if build := vars(route).pop("_build", None):
            build()
    return object.__getattribute__(route, attribute)
