"""What the HTTP APIs of all services have in common: authentication, errors, health checks and metrics."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping
from typing import Annotated, Any, cast

from fastapi import APIRouter, Depends, FastAPI, Header, HTTPException, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse, PlainTextResponse
from fastapi.security import HTTPAuthorizationCredentials, HTTPBearer
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest
from pydantic import BaseModel, Field, StringConstraints
from starlette.datastructures import Headers
from starlette.types import Scope

from garant.client.author import set_author
from garant.client.conditions import ActiveCondition
from garant.client.tokens import Token, TokenMissing, environment_token
from garant.errors import Conflict, InvalidRequest, NotFound, Unavailable
from shared.conditions.watch import ConditionWatch
from shared.locales.mistakes import summarize_mistake, word_in_english
from shared.security.certificate_watch import report_expiring
from shared.security.proxies import refuse_public
from shared.security.tokens import PORTAL_TOKEN
from shared.web.api_document import describe_errors
from shared.web.limits import limit_bodies

Check = Callable[[], list[str]]
"""A health check. It returns a list of problems, which is empty if all is well."""
IdempotencyKey = Annotated[str | None, Header(alias="Idempotency-Key", min_length=1, max_length=200)]
"""A request that is repeated with the same key is carried out once."""
Author = Annotated[str | None, Header(alias="Garant-Author", min_length=1, max_length=200)]
"""The staff id of the person who sends a request, or None for a program. The rows that the request inserts
store this id in their `author` column."""
Text = Annotated[str, StringConstraints(max_length=1_000, pattern=r"^[^\x00]*$")]
"""A string of at most 1,000 characters without NUL, which PostgreSQL cannot store."""
AnyId = Annotated[Text, StringConstraints(min_length=1)]
"""An id in a path, a query or a body."""
ShortText = Annotated[Text, StringConstraints(max_length=200)]
"""A string for a column of 200 characters. `name: Text = Field(max_length=200)` would not work, because the
type's limit overrides the field's."""


PORTAL_PREFIX = "/portal"


def new_api(title: str) -> FastAPI:
    """Creates an API without routes. Its OpenAPI document is at /openapi.json. FastAPI's documentation pages
    are turned off, because they load scripts from other servers."""
    api = FastAPI(title=title, version="1", docs_url=None, redoc_url=None)
    api.add_exception_handler(RequestValidationError, _report_wrong_fields)
    answer_errors(api, {NotFound: 404, Conflict: 409, InvalidRequest: 422, Unavailable: 503})
    describe_errors(api)
    return api


def _report_wrong_fields(_request: Request, error: Exception) -> Response:
    """Returns a 422 response that says which fields are invalid, and why. It omits their values, which may be
    personal data or not representable in JSON."""
    wrong = []
    for one in cast(RequestValidationError, error).errors():
        entry = summarize_mistake(one) | {"sentence": word_in_english(one)}
        place = [_printable(part) for part in one["loc"]]
        wrong.append({"loc": place} | {key: _printable(value) for key, value in entry.items()})
    return JSONResponse({"detail": wrong}, 422)


def _printable(part: object) -> object:
    """Replaces lone surrogates, which a message may quote from a request and which UTF-8 cannot encode."""
    return part.encode("utf-8", "replace").decode() if isinstance(part, str) else part


def file_responses(*media_types: str) -> dict[int | str, dict[str, Any]]:
    """Returns the `responses` of a route that answers with a file of one of these types."""
    return {200: {"content": {one: {} for one in media_types}}}


def guarded(token: Token, value: str) -> list[Any]:
    """Returns the route dependencies that require the header `Authorization: Bearer <value>`."""
    bearer = HTTPBearer(auto_error=False, description=token.setting)

    # This is a coroutine, because a switch to a thread would take longer than the check.
    async def allowed(shown: HTTPAuthorizationCredentials | None = Depends(bearer)) -> None:  # noqa: B008
        _check_bearer(token, value, "" if shown is None else shown.credentials)

    return [Depends(allowed), Depends(_note_author)]


def add_portal_routes(api: FastAPI, *routers: APIRouter) -> None:
    """Adds routes below `/portal`, which accept only the portal's token. These routes must return only data
    that a customer may see."""
    bearer = HTTPBearer(auto_error=False, description=PORTAL_TOKEN.setting, scheme_name="Portal")

    def allowed(shown: HTTPAuthorizationCredentials | None = Depends(bearer)) -> None:  # noqa: B008
        _check_portal("" if shown is None else shown.credentials)

    for routes in routers:
        api.include_router(routes, prefix=PORTAL_PREFIX, dependencies=[Depends(allowed)])


def _check_portal(shown: str) -> None:
    try:  # Read the token on every request: on one machine, the portal may create its file after we start.
        value = environment_token(PORTAL_TOKEN)
    except TokenMissing:
        value = ""
    _check_bearer(PORTAL_TOKEN, value, shown)


async def _note_author(author: Author = None) -> None:
    """Sets the author of the rows that this request inserts (see `garant/client/author.py`). This must be a
    coroutine, because a dependency that runs in a thread loses the context variables that it sets."""
    set_author(author)


def guard_bodies(
    api: FastAPI,
    token: Token,
    value: str,
    signed: Mapping[str, int] | None = None,
    larger: Mapping[str, int] | None = None,
) -> None:
    """Checks the token before a request's body is read, and limits bodies (see `limit_bodies`).

    `signed` has the paths whose requests carry a signature instead of the token. `larger` has patterns for
    paths that need the token, but accept larger bodies. Both map to the maximum body size in bytes.
    """
    open_paths = signed or {}

    def check_sender(scope: Scope) -> None:
        if scope["path"] not in open_paths:
            kind, _, shown = Headers(scope=scope).get("authorization", "").partition(" ")
            shown = shown.strip() if kind.lower() == "bearer" else ""
            if scope["path"].startswith(f"{PORTAL_PREFIX}/"):
                _check_portal(shown)
            else:
                _check_bearer(token, value, shown)

    api.add_middleware(limit_bodies, check_sender, {**open_paths, **(larger or {})})


def _check_bearer(token: Token, value: str, shown: str) -> None:
    if not value or not secrets.compare_digest(shown.encode(), value.encode()):
        how = f"Send the {token.service} service's token: `Authorization: Bearer ...` ({token.setting})."
        raise HTTPException(401, how, {"WWW-Authenticate": "Bearer"})


def answer_errors(api: FastAPI, statuses: Mapping[type[Exception], int]) -> None:
    """Makes `api` answer each exception type in `statuses` with that status and the exception's message. The
    messages of these exceptions must be meant for the caller."""

    def respond(status: int) -> Callable[[Request, Exception], JSONResponse]:
        headers = {"Retry-After": "5"} if status == 503 else None
        return lambda _request, error: JSONResponse({"detail": _printable(str(error))}, status, headers)

    for kind, status in statuses.items():
        api.add_exception_handler(kind, respond(status))


class Health(BaseModel):
    """Whether all is well, and what is wrong."""

    ok: bool
    wrong: list[str]
    expiring_certificates: dict[str, str] = Field(
        default={}, description="In /ready: when each expires, by its setting"
    )


_HEALTH: dict[int | str, dict[str, Any]] = {
    200: {"model": Health, "description": "Yes"},
    503: {"model": Health, "description": "No; `wrong` says what"},
}


def add_health(api: FastAPI, live: Check, ready: Check, registry: CollectorRegistry) -> None:
    """Adds GET /live and /ready (200 or 503, with what is wrong), and /metrics."""

    def respond(wrong: list[str], **more: object) -> JSONResponse:
        return JSONResponse({"ok": not wrong, "wrong": wrong, **more}, 503 if wrong else 200)

    @api.get("/live", tags=["health"], responses=_HEALTH)
    async def is_live() -> Response:
        """Whether the service makes progress; if not, restart it."""
        return respond(live())

    @api.get("/ready", tags=["health"], responses=_HEALTH)
    async def is_ready(request: Request) -> Response:
        """Whether the service is ready for work; if not, the response lists the problems."""
        return respond(ready(), **report_expiring(request.scope))

    @api.get("/metrics", tags=["health"], response_class=PlainTextResponse)
    async def metrics(request: Request) -> Response:
        """The service's metrics, for Prometheus."""
        if refusal := refuse_public(request.scope):
            return refusal
        return Response(generate_latest(registry), media_type=CONTENT_TYPE_LATEST)


def add_conditions(api: FastAPI, watch: ConditionWatch) -> None:
    """Adds GET /conditions. Like /metrics it needs no token, and is refused to the public."""
    api.get("/conditions", tags=["health"], response_model=list[ActiveCondition])(watch.respond)


def only_when(check: Callable[[], None], routes: APIRouter) -> APIRouter:
    """Wraps `routes` so that each request first calls `check`, on the event loop."""

    async def checked() -> None:
        check()

    outer = APIRouter()
    outer.include_router(routes, dependencies=[Depends(checked)])
    return outer
