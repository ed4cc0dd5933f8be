"""Staff sign-in by a passkey, or by a link as in the portal. The session's id is a secret that support checks
on every request, to learn whether the person still has access, with which roles, and how they signed in."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import Annotated, Any
from urllib.parse import urlencode

import structlog
from fastapi import APIRouter, Depends, Request
from fastapi.responses import JSONResponse, RedirectResponse, Response
from msgspec import structs

from garant.choices import Role
from garant.client import SUPPORT, RequestRefused
from garant.client.support import staff
from garant.client.support.backups import GET_BACKUPS
from garant.time import DAY, HOUR
from services.console.access.sessions import LONGEST_MS, Session
from services.console.people import Person
from services.console.rendering import read_locale
from services.console.staff.request import RequestContext
from shared.pages.browser_security import local_path
from shared.security.link_secrets import LINK_SECRET
from shared.web.refusals import ignore_refusal

log = structlog.get_logger()

ROUTES = APIRouter()
_SUPPORT = SUPPORT._replace(timeout_s=10)


def _as_person(member: staff.StaffMember) -> Person:
    return Person(member.person, member.name, tuple(one for one in Role if one in (member.roles or ())))


async def _refresh(session: Session) -> Session | None:
    body = {"secret": session.id}
    with ignore_refusal(404):
        found = await asyncio.to_thread(lambda: _SUPPORT.call(staff.CHECK_STAFF_SESSION, body=body))
        return structs.replace(session, person=_as_person(found), is_emailed=not found.is_full)
    return None


async def check_at_support(request: Request) -> None:
    """Has the support service revalidate the session before a route. Only sign-out works if it is down."""
    if (session := getattr(request.state, "session", None)) and request.scope["path"] != "/sign-out":
        request.state.session = await _refresh(session)


async def while_unchanged(messages: AsyncGenerator[bytes], session: Session) -> AsyncGenerator[bytes]:
    """Passes live updates on until the session ends or its roles change. The page then reloads itself."""
    with suppress(RequestRefused):
        async with aclosing(messages):
            async for message in messages:
                if await _refresh(session) != session:
                    return
                yield message


async def _read_visitor(request: Request) -> RequestContext:
    form = await request.form(max_files=0, max_fields=10)
    visitor = RequestContext(request, request.app.state.console, None, form)
    visitor.locale = read_locale(visitor.locale.language, "sign-in", "people")
    return visitor


_Visitor = Annotated[RequestContext, Depends(_read_visitor)]


def _read_pending(request: RequestContext) -> dict[str, Any]:
    """Returns this browser's last request for a sign-in link, and the page to open afterwards, or {}."""
    sessions = request.console.sessions
    return sessions.unseal(request.request.cookies.get(f"{sessions.cookie_name}-link", ""), "link") or {}


def _keep_pending(request: RequestContext, response: Response, **values: object) -> None:
    sessions = request.console.sessions
    pending = sessions.seal(_read_pending(request) | values, "link", DAY)
    response.set_cookie(**sessions.cookie_arguments(f"{sessions.cookie_name}-link", pending, DAY))


def send_passkey_options(request: RequestContext, made: staff.PasskeyOptions) -> Response:
    """Answers passkeys.js with the options, and keeps their challenge in a signed cookie. Support checks the
    challenge's age."""
    sessions, response = request.console.sessions, JSONResponse(made.options)
    sealed = sessions.seal({"challenge": made.challenge}, "passkey", HOUR)
    response.set_cookie(**sessions.cookie_arguments(f"{sessions.cookie_name}-passkey", sealed, HOUR))
    return response


def read_passkey_response(request: RequestContext) -> dict[str, Any]:
    """The form's response of a passkey, with the challenge that this browser was given. Support refuses them
    with status 422 if the challenge is missing."""
    sessions = request.console.sessions
    kept = sessions.unseal(request.request.cookies.get(f"{sessions.cookie_name}-passkey", ""), "passkey")
    return {"challenge": kept and kept["challenge"], "response": request.form.values.get("response", "")}


def _are_links_paused() -> bool:
    with suppress(RequestRefused):  # the form also opens while support is away
        review = _SUPPORT.call(GET_BACKUPS).review
        return review is not None and "support" in review.databases
    return False


@ROUTES.get("/sign-in")
def show(request: _Visitor, after: str = "/") -> Response:
    """Offers the passkey and an emailed link. A restricted session is told how to get a full one."""
    return _show(request, local_path(after[:1_000]))


def _show(request: RequestContext, after: str, problem: str = "", status: int | None = None) -> Response:
    session, step = request.request.state.session, "ask"
    if session and session.is_restricted(request.now):
        owners = {one.person for one in _SUPPORT.call(staff.LIST_PASSKEYS) if one.is_usable}
        step = "needs_passkey" if session.person.id in owners else "needs_link"
    step = "paused" if _are_links_paused() else step
    values = {"step": step, "problem": problem, "after": after, "stays": session and session.is_lasting}
    response = request.render("people/sign_in.html", status, **values)
    if step != "ask":  # so that a link from an admin leads back to the page, too
        _keep_pending(request, response, after=after)
    return response


@ROUTES.post("/sign-in")
def request_link(request: _Visitor) -> Response:
    """Asks support to email a sign-in link. The response is the same for known and unknown addresses."""
    after = request.form.values.get("after", "/")[:1_000]
    if (found := request.form.address("address")) is None or _are_links_paused():
        return show(request, after)
    # Reuse the browser's secret, so that asking again does not invalidate a link that is on its way.
    browser = _read_pending(request).get("asked", {}).get("browser") or secrets.token_urlsafe(32)
    asked = {"address": found.address, "browser": browser, "language": request.locale.language}
    _SUPPORT.call(staff.REQUEST_STAFF_LINK, body=asked)
    response = request.render("people/sign_in.html", step="sent", address=found.address, after=after)
    _keep_pending(request, response, asked=asked, after=after)
    return response


@ROUTES.api_route("/sign-in/link", methods=["GET", "HEAD"])
def show_link(request: _Visitor) -> Response:
    """The page that the emailed link opens. Only a click on this page uses the link up."""
    return request.render("people/sign_in.html", step="use")


@ROUTES.post("/sign-in/link")
def use_link(request: _Visitor) -> Response:
    """Starts a session. After a link that was not emailed, the next page offers to create a passkey."""
    pending = _read_pending(request)
    secret, after = (
        LINK_SECRET.search(request.form.values.get("link", "")),
        local_path(pending.get("after", "/")),
    )
    body = {"secret": secret[0] if secret else "missing", "asked": pending.get("asked")}
    body["stay_signed_in"] = "stay_signed_in" in request.form.values
    try:
        started = _SUPPORT.call(staff.START_STAFF_SESSION, body=body)
    except RequestRefused as refusal:
        if refusal.status not in (404, 409):
            raise
        status, problem = (410, "link_invalid") if refusal.status == 404 else (409, "other_browser")
        return _show(request, after, problem, status)
    offer = f"/people/passkeys?{urlencode({'after': after})}"
    return _admit(request, started, offer if started.member.is_full else after)


@ROUTES.post("/sign-in/passkey/options")
def begin_passkey_sign_in(request: _Visitor) -> Response:
    return send_passkey_options(request, _SUPPORT.call(staff.BEGIN_PASSKEY_SIGN_IN))


@ROUTES.post("/sign-in/passkey")
def use_passkey(request: _Visitor) -> Response:
    after = local_path(request.form.values.get("after", "/")[:1_000])
    body = read_passkey_response(request) | {"stay_signed_in": "stay_signed_in" in request.form.values}
    with ignore_refusal(404, 409, 422):
        return _admit(request, _SUPPORT.call(staff.START_PASSKEY_SESSION, body=body), after)
    return _show(request, after, "passkey_refused", 403)


def _admit(request: RequestContext, started: staff.StaffSession, after: str) -> Response:
    """Gives the browser the session that support has started, in place of any that it had."""
    sessions, person = request.console.sessions, _as_person(started.member)
    response = RedirectResponse(after, 303)
    log.info("console.signed-in", person=person.id, roles=person.roles)
    if replaced := request.request.state.session:  # a copy of its cookie could otherwise work for days
        with suppress(RequestRefused):  # the link or challenge is used up, so the sign-in must succeed
            _SUPPORT.call(staff.END_STAFF_SESSION, body={"secret": replaced.id})
    session = structs.replace(
        sessions.start(person), id=started.secret, lasts_ms=started.lasts_ms or LONGEST_MS
    )
    response.set_cookie(**sessions.cookie(session))
    return response
