"""The page where customers download their evidence file, which is built in the background and cached."""

from __future__ import annotations

from fastapi import APIRouter
from fastapi.responses import Response

from garant.client.billing.portal import LIST_OWN_CREDITS
from services.portal.customer_request import CustomerContext, CustomerRequest
from shared.pages.credits.evidence_files import EvidenceFiles, EvidenceTask, evidence_download

ROUTES = APIRouter(prefix="/evidence")

_WAIT_S = 5.0
"""How long a request waits for the file. The browser asks again."""


@ROUTES.get("")
def show(request: CustomerRequest) -> Response:
    is_asked_again = "hx-request" in request.request.headers
    task = _prepare(request, _WAIT_S if is_asked_again else 1, again=not is_asked_again)
    return request.render("evidence.html", task=task)


@ROUTES.get("/file")
def download(request: CustomerRequest) -> Response:
    task = _prepare(request, _WAIT_S)
    if task.evidence is None:
        return request.redirect("/evidence")
    return evidence_download(request.account, task.evidence, unsigned=bool(task.why_unsigned))


def _prepare(request: CustomerContext, wait_s: float, *, again: bool = False) -> EvidenceTask:
    """Starts or joins the task that makes the account's evidence file, and waits up to `wait_s` for it. The
    task's key contains no user input, so a customer cannot have more than one file made."""
    files: EvidenceFiles = request.request.app.state.evidence
    credits = request.billing.read_all(LIST_OWN_CREDITS, *request.own_ids())
    return files.prepare(
        request.account, tuple((one.credit, one.granted) for one in credits), wait_s, again=again
    )
