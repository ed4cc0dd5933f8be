"""Answers several GET requests as one. Sending and routing a small request costs several times more than
answering it, and a console page sends up to ten requests to one service."""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import cache, partial
from threading import Lock
from typing import Annotated, NamedTuple, cast
from urllib.parse import unquote

from fastapi import APIRouter, FastAPI, HTTPException, Query, Request, Response
from fastapi.dependencies.models import Dependant
from fastapi.dependencies.utils import solve_dependencies
from fastapi.exceptions import RequestValidationError
from fastapi.routing import APIRoute, RouteContext, iter_route_contexts
from starlette.concurrency import run_in_threadpool

from garant.client.batch import BATCH_MOST, GET_BATCH, BatchedResponse

_listing = Lock()
"""FastAPI changes the process's warning filters while it lists routes, so two APIs must take turns."""


class _Route(NamedTuple):
    """A GET route. `dependant` is FastAPI's record of its parameters and dependencies. It omits the
    dependencies that the batch route has already run."""

    match: Callable[[str], re.Match[str] | None]
    context: RouteContext
    dependant: Dependant


def batch_routes(api: FastAPI) -> APIRouter:
    """Returns a router with the batch route, which can call the JSON GET routes of `api`. Each route's own
    access checks still run. Include this router first, because FastAPI tries routes one by one."""
    routes = APIRouter(tags=["batch"])
    list_routes = cache(partial(_list_routes, api))  # called at the first request, when all routes exist

    async def prepare(batch: Request, address: str, stack: AsyncExitStack) -> Callable[[], Response]:
        """Resolves one request's route and parameters. Returns a function, to be run in a thread, that gives
        the response. An async route is awaited at once, and the function only serializes its result."""
        raw_path, _, query = address.partition("?")
        path = unquote(raw_path)
        found, route, dependant = _find_route(list_routes(), path)
        if route.response_field is None or route.path == GET_BATCH.path:
            raise HTTPException(400, f"{route.path} cannot be part of a batch; request it by itself.")
        own = {"path": path, "path_params": found, "query_string": query.encode()}
        solved = await solve_dependencies(
            request=Request({**batch.scope, **own}),
            dependant=dependant,
            async_exit_stack=stack,
            embed_body_fields=False,
        )
        if solved.errors:
            raise RequestValidationError(solved.errors)
        call = partial(route.dependant.call, **solved.values)
        if inspect.iscoroutinefunction(call):
            return partial(_serialize, route, await call(), solved.response)
        return lambda: _serialize(route, call(), solved.response)

    @routes.get(GET_BATCH.path, response_model=list[BatchedResponse])
    async def batch(
        request: Request,
        get: Annotated[list[str], Query(max_length=BATCH_MOST, description="A path with its query")],
    ) -> Response:
        """The responses to several GET requests, in order. A refused request does not affect the others."""
        steps: list[Callable[[], Response] | Exception] = []
        async with AsyncExitStack() as stack:
            for address in get:
                try:
                    steps.append(await prepare(request, address, stack))
                except Exception as error:
                    steps.append(error)
            outcomes = await run_in_threadpool(lambda: [_attempt(step) for step in steps])
        responses = [one if isinstance(one, Response) else await _refuse(request, one) for one in outcomes]
        return Response(b"[%b]" % b",".join(map(_encode, responses)), media_type="application/json")

    return routes


def _list_routes(api: FastAPI) -> list[_Route]:
    with _listing:
        every = list(iter_route_contexts(api.routes))
    found = [
        one for one in every if isinstance(one.original_route, APIRoute) and "GET" in (one.methods or ())
    ]
    batch = next(one for one in found if one.path == GET_BATCH.path)
    passed = [one.call for one in batch.dependant.dependencies]
    routes = []
    for one in found:
        left = [each for each in one.dependant.dependencies if each.call not in passed]
        routes.append(_Route(one.path_regex.match, one, replace(one.dependant, dependencies=left)))
    return routes


def _find_route(routes: list[_Route], path: str) -> tuple[dict[str, str], RouteContext, Dependant]:
    """Returns the path parameters, context and dependant of the first route that matches. Raises a 404."""
    for route in routes:
        if found := route.match(path):
            return found.groupdict(), route.context, route.dependant
    raise HTTPException(404)


def _attempt(step: Callable[[], Response] | Exception) -> Response | Exception:
    try:
        return step if isinstance(step, Exception) else step()
    except Exception as error:
        return error


def _serialize(route: RouteContext, result: object, response: Response) -> Response:
    """Serializes `result` as FastAPI would, into `response`, which already has the route's headers."""
    if isinstance(result, Response):
        return result
    value, errors = route.response_field.validate(result)
    if errors:
        raise TypeError(f"the answer of {route.path} does not fit its model")
    response.status_code = response.status_code or 200
    response.body = route.response_field.serialize_json(
        value,
        exclude_unset=route.response_model_exclude_unset,
        exclude_defaults=route.response_model_exclude_defaults,
        exclude_none=route.response_model_exclude_none,
    )
    return response


async def _refuse(request: Request, error: Exception) -> Response:
    """Returns the API's usual response to `error`. Re-raises the error if the API has no handler for it."""
    handlers = request.app.exception_handlers
    handler = next((handlers[kind] for kind in type(error).__mro__ if kind in handlers), None)
    if handler is None:
        raise error
    response = handler(request, error)
    return cast(Response, await response if inspect.isawaitable(response) else response)


def _encode(response: Response) -> bytes:
    headers, body = json.dumps(dict(response.headers)).encode(), bytes(response.body) or b"null"
    return b'{"status":%d,"headers":%b,"body":%b}' % (response.status_code, headers, body)
