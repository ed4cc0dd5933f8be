"""The page with each customer's remaining support quota, and the work that does not count against it yet."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.support.worklist import GET_WORKLIST
from services.console.screens.customers.screen import SCREEN
from services.console.staff.request import StaffRequest


@SCREEN.get("/subscriptions/quotas")
def list_quotas(request: StaffRequest) -> Response:
    """Shows the quotas, most used up first, and the unclassified tickets, whose work is not counted yet."""
    worklist = request.support.call(GET_WORKLIST)
    quotas, unclassified = worklist.quotas, worklist.unclassified
    request.customers.read_names([one.account for one in quotas] + [one.account for one in unclassified])
    return request.render("quotas.html", quotas=quotas, unclassified=unclassified)
