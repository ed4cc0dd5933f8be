"""Previews draft terms as the SLA page that customers will see. The status service renders the page."""

from __future__ import annotations

from garant.client import RequestRefused
from garant.events import TermsPublished
from services.console.screens.status_page.preview import ASSETS
from services.console.staff.request import RequestContext
from shared.terms.drafts.preview import request_body


def fetch_customer_page(request: RequestContext, terms: TermsPublished, plan: str = "") -> str:
    """Returns the SLA page's HTML for the base terms or `plan`; "" if the service is unavailable."""
    query = {"language": request.locale.language, "assets": ASSETS, "plan": plan}
    try:
        return request.status.request("POST", "/previews/terms", request_body(terms), query=query).text
    except RequestRefused:
        return ""
