"""Signing in by an emailed link, signing out, and the choice of a language.

The link's secret is in the URL fragment, so a mail scanner that opens the link neither sends the secret nor
uses it up. A script puts the secret into a form, and only the person's click sends it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated
from urllib.parse import quote, urlencode

import structlog
from fastapi import APIRouter, Depends, Request
from fastapi.responses import RedirectResponse, Response
from starlette.concurrency import run_in_threadpool

from garant.choices import LANGUAGES
from garant.client import RequestRefused
from garant.client.support.portal import END_SESSION, REQUEST_SIGN_IN_LINK, START_SESSION
from garant.time import DAY
from services.portal.customer_request import LANGUAGE_COOKIE, CustomerContext, CustomerRequest, read_session
from services.portal.sessions import Session
from shared.pages.browser_security import cookie_arguments, local_path
from shared.security.link_secrets import LINK_SECRET
from shared.web.refusals import ignore_refusal

log = structlog.get_logger()

ROUTES = APIRouter()
_LONGEST_PAGE = 1_000


async def _read_visitor(request: Request) -> CustomerContext:
    form = await request.form(max_files=0, max_fields=10) if request.method == "POST" else None
    return await run_in_threadpool(CustomerContext, request, None, form)  # it may wait for support


Visitor = Annotated[CustomerContext, Depends(_read_visitor)]
"""A request that needs no sign-in."""


@ROUTES.get("/sign-in")
def show(
    request: Visitor, session: Annotated[Session | None, Depends(read_session)], after: str = "/"
) -> Response:
    """Shows the sign-in form. Redirects a visitor who is already signed in, perhaps from another tab."""
    return _show_form(request, after) if session is None else RedirectResponse(_own_page(after), 303)


@ROUTES.post("/sign-in")
def request_link(request: Visitor) -> Response:
    """Asks support to email a sign-in link. The response is the same for known and unknown addresses."""
    page = _own_page(request.form.values.get("after", "/"))
    if (found := request.form.address("address")) is None:
        return _show_form(request, page)
    request.support.call(REQUEST_SIGN_IN_LINK, body={"address": found.address, "page": page})
    return request.render("link_sent.html", address=found.address, here=_form_address(page))


@ROUTES.api_route("/sign-in/link", methods=["GET", "HEAD"])
def show_link(request: Visitor) -> Response:
    """The page that the emailed sign-in link opens."""
    return request.render("link.html")


@ROUTES.post("/sign-in/link")
def use_link(request: Visitor) -> Response:
    """Signs in with the link's secret, even if another browser requested the link."""
    started = None
    if secret := LINK_SECRET.search(request.form.values.get("link", "")):
        with ignore_refusal(404):
            started = request.support.call(START_SESSION, body={"secret": secret[0]})
    if not started:
        return _show_form(request, "/", is_link_refused=True)
    with suppress(RequestRefused):  # the link is used up, so the new session must reach the browser
        if earlier := read_session(request.request):
            request.support.call(END_SESSION, body={"secret": earlier.secret})
    log.info("portal.signed-in", contact=started.contact)
    portal, response = request.portal, RedirectResponse(_own_page(started.page), 303)
    secure = portal.settings.secure
    response.set_cookie(**cookie_arguments(portal.cookie_name, started.secret, started.lasts_ms, secure))
    return response


@ROUTES.post("/sign-out")
def sign_out(request: CustomerRequest) -> Response:
    """Ends the session, also for copies of its cookie."""
    if request.session is not None:
        request.support.call(END_SESSION, body={"secret": request.session.secret})
    response = RedirectResponse("/sign-in", 303)
    response.delete_cookie(request.portal.cookie_name, secure=request.portal.settings.secure, httponly=True)
    return response


@ROUTES.post("/language")
def choose_language(request: Visitor) -> Response:
    """Sets the portal's language for this browser. The language of the contact's emails does not change."""
    response = RedirectResponse(_own_page(request.form.values.get("after", "/")), 303)
    if (language := request.form.values.get("language", "")) in LANGUAGES:
        response.set_cookie(
            **cookie_arguments(LANGUAGE_COOKIE, language, 365 * DAY, request.portal.settings.secure)
        )
    return response


def _show_form(request: CustomerContext, after: str, *, is_link_refused: bool = False) -> Response:
    page, status = _own_page(after), 410 if is_link_refused else None
    return request.render(
        "sign_in.html", status, after=page, here=_form_address(page), is_link_refused=is_link_refused
    )


def _form_address(page: str) -> str:
    return "/sign-in" if page == "/" else f"/sign-in?{urlencode({'after': page})}"


def _own_page(address: str) -> str:
    """Returns `address` if it is a path within the portal and not too long, and otherwise "/"."""
    page = quote(local_path(address), safe="/:@?&=%+")
    return page if len(page) <= _LONGEST_PAGE else "/"
