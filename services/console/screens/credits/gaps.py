"""Lists the unmonitored times in a credit's period, with links to the forms that can correct them."""

from __future__ import annotations

from typing import Any, TypedDict
from urllib.parse import urlencode

from garant.client import RequestRefused, quote_path
from garant.client.billing.credits import CreditResponse
from garant.client.status.account_month import LIST_GAPS, MonitoringGap
from garant.client.status.targets import GET_MEASURING
from garant.time import format_instant
from services.console.staff.request import RequestContext
from shared.calendar import local_date
from shared.terms.credit_periods import period_dates

_SHOWN_MOST = 20
_TIMEOUT_S = 60.0


class GapRow(TypedDict):
    """A monitoring gap, its target's status, and the URLs to correct the gap or change the subscription."""

    span: MonitoringGap
    status: str
    correct: str
    change: str


def describe_gaps(request: RequestContext, credit: CreditResponse) -> dict[str, Any]:
    """Returns the values for `gaps.html`. `gaps` has the longest gaps, and `more` counts the rest. If the
    gaps cannot be read, there is only `problem`, the error message."""
    if (dates := period_dates(credit.period)) is None:
        return {"gaps": [], "more": 0}
    try:
        ids = credit.account, credit.subscription
        gaps = request.status.call(LIST_GAPS, *ids, since=dates[0], until=dates[1], timeout_s=_TIMEOUT_S)
    except RequestRefused as error:
        return {"problem": str(error)}
    shown = gaps[:_SHOWN_MOST]
    measuring = (
        request.status.call(GET_MEASURING, target=sorted({one.target for one in shown})) if shown else {}
    )
    rows = [
        _describe(request, credit.subscription, one, measuring.get(one.target, "unknown")) for one in shown
    ]
    return {"gaps": rows, "more": len(gaps) - len(shown)}


def _describe(request: RequestContext, subscription: str, gap: MonitoringGap, status: str) -> GapRow:
    times = urlencode({"start": format_instant(gap.starts_at), "end": format_instant(gap.ends_at)})
    day = local_date(gap.starts_at, request.zone)
    return {
        "span": gap,
        "status": status,
        "correct": f"/targets/{quote_path(gap.target)}/correct?{times}",
        "change": f"/customers/subscriptions/{quote_path(subscription)}/change?on={day}",
    }
