"""The page that stands in for the console and the portal while `garant up` prepares the demonstration."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import HTMLResponse
from starlette.types import ASGIApp, Receive, Scope, Send

from shared.pages.context import choose_language
from shared.pages.renderer import Renderer
from shared.runtime.demonstration import STEPS, read_step

_UNAFFECTED = ("/live", "/ready", "/metrics", "/events", "/static/")


def show_preparation(app: ASGIApp, language_cookie: str) -> ASGIApp:
    """Wraps `app`, so that it answers with the progress page until the demonstration is complete. That
    page reloads every second, and so leads on to the page that was asked for."""
    renderer = Renderer()

    async def respond(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or scope["path"].startswith(_UNAFFECTED) or not (step := read_step()):
            return await app(scope, receive, send)
        locale = renderer.read_locale(choose_language(Request(scope), language_cookie), "preparing")
        template = renderer.environment.get_template("preparing/page.html")
        page = template.render(locale=locale, t=locale.text, step=step, steps=STEPS)
        await HTMLResponse(page, 503, {"Refresh": "1"})(scope, receive, send)

    return respond
