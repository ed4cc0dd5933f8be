"""Signing in and out, and the choice of a language."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING

import structlog
from fastapi import APIRouter, Request
from fastapi.responses import RedirectResponse, Response

from garant.choices import LANGUAGES
from garant.client import SUPPORT, RequestRefused
from garant.client.support.staff import END_STAFF_SESSION, PUT_STAFF_MEMBER
from garant.client.tokens import TokenMissing
from garant.time import DAY, MINUTE
from services.console.access.sign_in_errors import GroupsMissing, NoRole, SignInFailed
from services.console.people import Person
from services.console.staff.request import LANGUAGE_COOKIE, Console, RequestContext, StaffRequest
from shared.pages.browser_security import local_path

if TYPE_CHECKING:
    from services.console.access.openid_connect import IdentityProvider

log = structlog.get_logger()

_PENDING_COOKIE, _PENDING_MS = "garant-sign-in", 10 * MINUTE
"""The name and lifetime of the cookie that holds a sign-in's state during the visit to the provider."""
_LANGUAGE_MS = 365 * DAY


def sign_in_routes(console: Console) -> APIRouter:
    routes, settings, sessions = APIRouter(include_in_schema=False), console.settings, console.sessions

    @cache
    def provider() -> IdentityProvider:
        from services.console.access.openid_connect import IdentityProvider  # its libraries take 6 MB

        return IdentityProvider(settings, settings.callback_url)

    def answer(request: Request, problem: str = "", status: int = 200, after: str = "/") -> Response:
        context = RequestContext(request, console, None)
        values = {"problem": problem, "after": after, "issuer": settings.oidc_issuer}
        people = () if settings.oidc_issuer else settings.local_people
        return context.render("layout/sign_in.html", status, people=people, **values)

    def start_session(person: Person, after: str) -> Response:
        log.info("console.signed-in", person=person.id, roles=person.roles)
        with suppress(RequestRefused, TokenMissing):  # people also sign in while support is away
            details = {"name": person.name, "email": person.email, "roles": person.roles}
            SUPPORT._replace(timeout_s=3).call(PUT_STAFF_MEMBER, person.id, body=details)
        response = RedirectResponse(local_path(after), 303)
        response.set_cookie(**sessions.cookie(sessions.start(person)))
        return response

    @routes.get("/sign-in")
    def show(request: Request, after: str = "/") -> Response:
        return answer(request, after=local_path(after))

    @routes.get("/sign-in/begin")
    def begin(request: Request, after: str = "/") -> Response:
        try:
            return go_to_provider(*provider().begin(), after)
        except SignInFailed as failure:
            return fail(request, failure)

    def go_to_provider(url: str, secret: dict[str, str], after: str) -> Response:
        pending = sessions.seal({"secret": secret, "after": after}, "sign-in", _PENDING_MS)
        response = RedirectResponse(url, 303)
        response.set_cookie(**sessions.cookie_arguments(_PENDING_COOKIE, pending, _PENDING_MS))
        return response

    @routes.get("/sign-in/callback")
    def finish(request: Request) -> Response:
        pending = sessions.unseal(request.cookies.get(_PENDING_COOKIE, ""), "sign-in")
        if pending is None:
            return answer(request, "sign_in_late", 400)
        try:
            return admit(request, pending["secret"], pending["after"])
        except SignInFailed as failure:
            return fail(request, failure)

    def admit(request: Request, secret: dict[str, str], after: str) -> Response:
        query = request.url.query
        if again := provider().begin_again(query, secret):
            return go_to_provider(*again, after)
        try:
            person = provider().finish(query, secret)
        except NoRole as refusal:
            if again := provider().begin_again(query, secret, isinstance(refusal, GroupsMissing)):
                return go_to_provider(*again, after)
            log.warning("console.sign-in.no-role", reason=str(refusal))
            return answer(request, "sign_in_no_role", 403)
        response = start_session(person, after)
        response.delete_cookie(_PENDING_COOKIE)
        return response

    def fail(request: Request, failure: SignInFailed) -> Response:
        log.error("console.sign-in.failed", reason=str(failure))
        return answer(request, "sign_in_failed", 502)

    if settings.email_sign_in:
        routes = APIRouter()  # without the routes above: `email_sign_in.py` has its own
    elif not settings.oidc_issuer:

        @routes.post("/sign-in")
        async def choose(request: Request) -> Response:
            form = await request.form()
            person = next((one for one in settings.local_people if one.id == form.get("person")), None)
            if person is None:
                return answer(request)
            return await asyncio.to_thread(start_session, person, str(form.get("after", "/")))

    @routes.post("/sign-out")
    async def sign_out(context: StaffRequest) -> Response:
        if context.session is not None:
            sessions.end(context.session)
            if settings.email_sign_in:
                with suppress(RequestRefused):  # the cookie is deleted in any case
                    body = {"secret": context.session.id}
                    await asyncio.to_thread(lambda: SUPPORT.call(END_STAFF_SESSION, body=body))
        response = RedirectResponse("/sign-in", 303)
        # Browsers ignore a change to a __Host- cookie unless it has the Secure attribute.
        response.delete_cookie(sessions.cookie_name, secure=settings.secure, httponly=True)
        return response

    @routes.post("/language")
    async def choose_language(request: Request) -> Response:
        form = await request.form()
        response = RedirectResponse(local_path(str(form.get("after", "/"))), 303)
        if (language := form.get("language")) in LANGUAGES:
            response.set_cookie(**sessions.cookie_arguments(LANGUAGE_COOKIE, str(language), _LANGUAGE_MS))
        return response

    return routes
