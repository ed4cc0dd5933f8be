"""Middleware that adds security headers to every response, and loads the session of every request."""

from __future__ import annotations

from urllib.parse import urlsplit

from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import HTTPConnection
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from services.console.access.sessions import Sessions
from services.console.settings import SIGN_IN_ADVICE, ConsoleSettings
from shared.pages.browser_security import add_security_headers, is_same_origin
from shared.security.proxies import is_from_this_machine

_FOR_MACHINES = ("/live", "/ready", "/metrics")
_FOR_CUSTOMERS = ("/credits/shared/", "/static/", "/language")
"""The path prefixes that a customer needs in order to open a shared link to a credit."""
_LOCAL_ONLY = (
    "This console has no passwords, so it opens only at 127.0.0.1 or localhost, on its own machine or "
    f"through a tunnel, and not through a proxy. {SIGN_IN_ADVICE}\n"
)
LIVE_HEADER = "garant-live"
"""The header on a page's background requests, which do not count as activity in the session."""


class BrowserSecurity:
    """Middleware that reads the session into `request.state.session` and renews its cookie. It refuses forms
    from other sites. A console without passwords also refuses unknown host names, and lets other machines
    open only shared links to credits (`_FOR_CUSTOMERS`)."""

    def __init__(self, app: ASGIApp, sessions: Sessions, settings: ConsoleSettings) -> None:
        self._app, self._sessions, self._settings = app, sessions, settings

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or scope["path"] in _FOR_MACHINES:
            await self._app(scope, receive, send)
            return
        headers, request = Headers(scope=scope), HTTPConnection(scope)
        is_outsider = self._settings.is_local_only and not is_from_this_machine(scope)
        session = None if is_outsider else self._sessions.read(request.cookies)
        scope.setdefault("state", {})["session"] = session
        # An EventSource cannot send a header, and connects again by itself.
        by_itself = LIVE_HEADER in headers or scope["path"] == "/events"
        renewed = None if session is None or by_itself else self._sessions.used(session)

        async def respond(message: Message) -> None:
            if message["type"] == "http.response.start":
                sent = MutableHeaders(scope=message)
                add_security_headers(sent, self._settings.secure)
                if renewed is not None and "set-cookie" not in sent:
                    cookie = Response()
                    cookie.set_cookie(**self._sessions.cookie(renewed))
                    sent.append("Set-Cookie", cookie.headers["set-cookie"])
            await send(message)

        if not self._is_our_name(headers):
            await PlainTextResponse(_LOCAL_ONLY, 421)(scope, receive, respond)
        elif is_outsider and not scope["path"].startswith(_FOR_CUSTOMERS):
            await PlainTextResponse(_LOCAL_ONLY, 403)(scope, receive, respond)
        elif scope["method"] not in ("GET", "HEAD") and not is_same_origin(headers):
            refusal = PlainTextResponse("This form is not from the console.\n", 403)
            await refusal(scope, receive, respond)
        else:
            await self._app(scope, receive, respond)

    def _is_our_name(self, headers: Headers) -> bool:
        names = self._settings.own_names
        return not names or urlsplit(f"//{headers.get('host', '')}").hostname in names
