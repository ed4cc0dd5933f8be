"""The list of credits, filtered by status."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.credits import (
    LIST_CREDIT_STATUSES,
    LIST_CREDITS,
    MAX_CREDITS_AT_ONCE,
    RELEASE_CREDITS,
    BookedCreditResponse,
)
from garant.money import format_amount, parse_amount
from services.console.screens.credits.claim import read_claim, send_claim
from services.console.screens.credits.screen import SCREEN, read_reason
from services.console.staff.paging import cut_page
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match
from shared.pages.credits.explanation import address_of
from shared.terms.credit_periods import period_dates

_SHOWN_MOST = 50
_SHOWN = "credit:"
"""The name prefix of the form fields that hold each listed credit's amount."""


@SCREEN.get()
def show(
    request: StaffRequest, status: str = "", q: str = "", account: str = "", before: int = 0
) -> Response:
    """The credits, the newest first: all, or those with one status."""
    statuses = tuple(request.billing.call(LIST_CREDIT_STATUSES))
    search, status = q.strip()[:200], status if status in statuses else ""
    # One outage may hold a credit of every customer, and all that are shown can be released together.
    most = MAX_CREDITS_AT_ONCE if status == "held" else _SHOWN_MOST
    credits = request.billing.call(
        LIST_CREDITS,
        status=status or None,
        search=search or None,
        account=account or None,
        after=before,
        limit=most + 1,
    )
    filters = {name: value for name, value in (("q", search), ("account", account)) if value}
    credits, more = cut_page(credits, most, lambda last: {**filters, "status": status, "before": last.number})
    return request.render(
        "list.html",
        credits=credits,
        chosen=status,
        statuses=statuses,
        today=request.today.isoformat(),
        total=_total([one for one in credits if not one.awaits_approval]),
        search=search,
        account=account,
        filters=urlencode(filters),
        more=more,
        is_first_page=not before,
    )


@SCREEN.post("/claim", Role.BILLING)
def claim_ahead(request: StaffRequest) -> Response:
    """Records a claim for a month, quarter or year, even if the period has no credit yet."""
    form = request.form
    subscription = request.pickers["subscriptions"].read_one("subscription")
    period = form.line("period").upper()
    if (dates := period_dates(period)) is None:
        form.refuse("period", "claim_period_unreadable")
    asked = read_claim(request, dates[0] if dates else None, None)
    if subscription and not form.errors:
        with form.sending():
            send_claim(request, subscription, f"{subscription}/uptime/{period}", asked)
            return request.redirect("/credits?status=claimable", request.locale.text("claim_recorded"))
    return show(request, "claimable")


@SCREEN.post("/release", Role.BILLING)
def release_all(request: StaffRequest) -> Response:
    """Releases the held credits that the list showed, skipping any credit that has changed since. An outage
    that hits all customers can leave hundreds of credits on hold."""
    form = request.form
    reason = read_reason(form, "release_reason")
    shown = {name.removeprefix(_SHOWN): open for name, open in form.values.items() if name.startswith(_SHOWN)}
    if form.errors:
        return show(request, "held", form.values.get("q", ""), form.values.get("account", ""))
    body = {"release": f"console-{form.key}", "credits": shown, "author": request.person.id, "reason": reason}
    released = len(request.billing.call(RELEASE_CREDITS, body=body).credits)
    request.announce("credits")
    return request.redirect("/credits?status=held", request.locale.count("released", released))


@SCREEN.search
def find_credit(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds credits by a part of their customer, subscription or month."""
    credits = request.billing.call(LIST_CREDITS, search=text, limit=8)
    request.customers.read_names(one.account for one in credits)
    for one in credits:
        amount = request.locale.money(one.granted, one.currency)
        title = request.name_credit(one.cause, one.period, one.credit)
        yield Match(title, address_of(one.credit), f"{request.customers.name(one.account)} · {amount}")


def _total(credits: Sequence[BookedCreditResponse]) -> str | None:
    """The sum of the credits' open amounts, or None unless they have exactly one currency."""
    if len({one.currency for one in credits}) != 1:
        return None
    return format_amount(sum(parse_amount(one.open) for one in credits))
