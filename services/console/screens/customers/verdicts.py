"""The page that says why a customer's month or ticket has earned a credit, or why not."""

from datetime import date, timedelta
from itertools import count, takewhile
from typing import Any
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.client.billing.credits import LIST_CREDITS
from garant.client.status.verdicts import GET_VERDICTS
from garant.time import format_instant
from services.console.screens.customers.screen import SCREEN
from services.console.staff.request import StaffRequest
from services.console.staff.timeline import read_names
from shared.calendar import add_months, month_of, next_month
from shared.figures.verdict_wording import list_credits, word_verdicts
from shared.pages.forms import Form
from shared.web.refusals import ignore_refusal

_REPLAY_TIMEOUT_S = 120.0


@SCREEN.get("/{account}/why")
def show_verdicts(request: StaffRequest, account: str, month: str = "", ticket: str = "") -> Response:
    """Explains a `month`, by default the last two, or one `ticket`. `as_of` shows what was known at a
    time."""
    form = request.form = Form(request.request.query_params, request.locale)
    as_of = form.moment("as_of", request.zone, required=False)
    if as_of and as_of > request.now:
        form.refuse("as_of", "why_future")
    found = worded = None
    query: dict[str, Any] = {
        "period": None if ticket else month or None,
        "as_of": as_of and format_instant(as_of),
    }
    query |= {"kind": "ticket" if ticket else "account", "timeout_s": as_of and _REPLAY_TIMEOUT_S}
    if not form.errors:
        with ignore_refusal(404, 422):
            found = request.unless_away(lambda: request.status.call(GET_VERDICTS, ticket or account, **query))
    if found:
        account, booked = found.account, None
        if (list_credits(found) or found.withdrawn_credits) and not as_of:  # billing knows only the present
            booked = request.unless_away(lambda: request.billing.read_all(LIST_CREDITS, account=account))
        targets = {name for period in found.periods for one in period.outages for name in one.targets}
        worded = word_verdicts(found, read_names(request, targets), {one.credit: one for one in booked or ()})
    present = month_of(request.today)
    earliest = date.fromisoformat(f"{found.earliest_month}-01") if found else add_months(present, -24)
    months = takewhile(lambda one: one >= earliest, (add_months(present, -back) for back in count()))
    shown = [date.fromisoformat(f"{one}-01") for one in found.months] if found else []
    days = {"from": shown[0], "to": next_month(shown[-1]) - timedelta(days=1)} if shown else {}
    return request.render(
        "why.html",
        account=account,
        ticket=ticket,
        as_of=as_of,
        worded=worded,
        months=[("", request.locale.text("why_recent"))]
        + [(f"{one:%Y-%m}", request.locale.month(one)) for one in months],
        timeline=urlencode({"ticket": ticket} if ticket else {"customer": account, **days}),
    )
