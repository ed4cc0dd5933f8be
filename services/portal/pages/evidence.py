"""The page where customers download their evidence file, which the status service builds."""

from fastapi import APIRouter
from fastapi.responses import Response

from garant.client.status.evidence import GET_OWN_EVIDENCE
from services.portal.customer_request import CustomerRequest
from shared.pages.credits.evidence_files import evidence_download, request_evidence

ROUTES = APIRouter(prefix="/evidence")


@ROUTES.get("")
def show(request: CustomerRequest, since: int = 0) -> Response:
    """Offers the file, or polls until it is ready. `since` is when the customer opened the page (ms)."""
    since, is_poll = since or request.now, since > 0
    task = request_evidence(request.status, GET_OWN_EVIDENCE, request.account, request.now - since, is_poll)
    return request.render("evidence.html", task=task, since=since)


@ROUTES.get("/file")
def download(request: CustomerRequest, since: int = 0) -> Response:
    since = since or request.now
    task = request_evidence(request.status, GET_OWN_EVIDENCE, request.account, request.now - since, wait=True)
    if task.evidence:
        return evidence_download(request.account, task.evidence)
    response = request.render("evidence.html", task=task, since=since)
    if not task.problem:  # another instance of the status service may have built the file that was offered
        response.headers["Refresh"] = f"0; url=/evidence/file?since={since}"
    return response
