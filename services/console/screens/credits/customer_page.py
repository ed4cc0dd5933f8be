"""The page that explains a credit to its customer. It needs no sign-in, but its URL cannot be guessed.

The URL contains a link number and the console's signature. The console checks the signature first, so forged
links never reach billing. Billing maps the number to the credit, and can switch the link off.
"""

from __future__ import annotations

from hmac import compare_digest

from fastapi import Request
from fastapi.responses import Response
from starlette.exceptions import HTTPException

from garant.client import BILLING, RequestRefused
from garant.client.billing.credits import GET_CREDIT, GET_CREDIT_LINK, CreditRecordResponse
from services.console.screens.credits.screen import SCREEN
from services.console.staff.request import Console, RequestContext
from shared.pages.credits.explanation import add_explanation

_TIMEOUT_S = 10.0


def link_address(console: Console, number: int) -> str:
    """The signed URL of the page that explains a credit to its customer. `number` identifies the link."""
    return f"{console.settings.customer_page_url}/credits/shared/{number}-{_sign(console, number)}"


def _sign(console: Console, number: int | str) -> str:
    return console.sessions.sign_address(f"credit link {number}")


@SCREEN.get("/shared/{link}")
def show(request: Request, link: str) -> Response:
    """Shows why the customer got a credit, and leaves out details that only staff should see."""
    context, record = _open(request, link)
    response = context.render("customer_page.html", **add_explanation(context, record))
    response.headers["X-Robots-Tag"] = "noindex"
    return response


@SCREEN.get("/shared/{link}/explanation")
def show_explanation(request: Request, link: str, after: int = 0) -> Response:
    """The credit's explanation, which the page loads separately because it is slow to calculate."""
    context, record = _open(request, link)
    return context.render("explanation.html", **add_explanation(context, record, after, may_wait=True))


def _open(request: Request, link: str) -> tuple[RequestContext, CreditRecordResponse]:
    """Returns an anonymous context and the link's credit. Raises HTTPException for a bad or disabled link."""
    console: Console = request.app.state.console
    number, _, signature = link.partition("-")
    if not compare_digest(signature.encode(), _sign(console, number).encode()):
        raise HTTPException(404)
    billing = BILLING._replace(timeout_s=_TIMEOUT_S)
    try:
        credit = billing.call(GET_CREDIT_LINK, number).credit
        record = billing.call(GET_CREDIT, credit)
    except RequestRefused as refusal:
        raise HTTPException(404 if refusal.status == 404 else 503) from None
    return RequestContext(request, console, None), record
