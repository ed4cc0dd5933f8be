"""The page of a customer's month: the current month, which refreshes itself, or an earlier month."""

from __future__ import annotations

from contextlib import suppress
from datetime import date
from typing import Annotated

from fastapi import APIRouter, Path
from fastapi.responses import Response
from starlette.exceptions import HTTPException

from garant.client import RequestRefused
from garant.client.billing.credits import GET_OWN_REVIEWS
from garant.client.billing.portal import CLAIM_OWN_PERIOD, GET_OWN_ACCOUNT, LIST_OWN_CREDITS
from garant.client.status.account_month import GET_PORTAL_MONTH, AccountMonth, FirstResponse
from garant.client.status.budgets import LIST_PORTAL_BUDGETS
from garant.money import format_amount
from services.portal.customer_request import CustomerContext, CustomerRequest
from services.portal.pages.incidents import explains, read_incidents
from services.portal.pages.lists import read_settlements
from services.portal.pages.tickets import ask_status, read_tickets, word_postponements
from shared.calendar import month_of, period_containing
from shared.figures.month_wording import ClaimNote, word_awaited_usage, word_deciding_target, word_early_claim
from shared.locales.durations import format_downtime
from shared.terms.credit_periods import is_for_month, period_dates
from shared.web.refusals import ignore_refusal

ROUTES = APIRouter()

MonthName = Annotated[str, Path(pattern=r"^[12][0-9]{3}-(0[1-9]|1[0-2])$")]


@ROUTES.get("/")
def show_present(request: CustomerRequest) -> Response:
    return _render(request, month_of(request.today))


@ROUTES.get("/months/{month}")
def show_month(request: CustomerRequest, month: MonthName) -> Response:
    return _render(request, date.fromisoformat(f"{month}-01"))


@ROUTES.post("/months/{month}/claims/{subscription:path}")
def claim_period(request: CustomerRequest, month: MonthName, subscription: str) -> Response:
    """Claims the uptime credit for the period that contains `month`. Billing records only one claim."""
    figures = ask_status(request, GET_PORTAL_MONTH, month)
    deadlines = {one.subscription: one.claim for one in figures.subscriptions} if figures else {}
    if subscription not in deadlines:
        raise HTTPException(404)
    address = "/" if month == f"{request.today:%Y-%m}" else f"/months/{month}"
    if (claim := deadlines[subscription]) and request.today <= (claim.until or date.max):
        with ignore_refusal(409):
            ids = request.own_ids(f"{subscription}/uptime/{claim.period}")
            request.billing.call(CLAIM_OWN_PERIOD, *ids, body={"contact": request.contact.contact})
            return request.redirect(address, request.locale.text("claim_received"))
    return request.redirect(address)  # the page says that the deadline has passed


def read_own_month(request: CustomerContext, month: str) -> AccountMonth | None:
    """The signed-in customer's figures for a month like "2027-01". Credits under review are flagged."""
    reviews = {}
    with suppress(RequestRefused):  # if billing is down, the status service uses its own data
        reviews = dict(request.billing.call(GET_OWN_REVIEWS, *request.own_ids()))
    return ask_status(request, GET_PORTAL_MONTH, month, **reviews)


def _render(request: CustomerContext, month: date) -> Response:
    today = request.today
    name, is_present = f"{month:%Y-%m}", month == month_of(today)
    if month > today:
        raise HTTPException(404)
    own_month = request.start(lambda: read_own_month(request, name))
    own_budgets = request.start(lambda: ask_status(request, LIST_PORTAL_BUDGETS) if is_present else None)
    own_account = request.start(lambda: request.billing.call(GET_OWN_ACCOUNT, *request.own_ids()))
    own_credits = request.start(lambda: request.billing.read_all(LIST_OWN_CREDITS, *request.own_ids()))
    figures, budgets, account, credits = own_month(), own_budgets() or [], own_account(), own_credits() or []
    subscriptions = account.subscriptions if account else []
    if figures is None and any(one.starts_on <= today for one in subscriptions):
        request.away.append("status")  # the service does not know the account yet
    request.own_account, request.target_names = account, figures.target_names if figures else {}
    request.plans |= {one.subscription: one.plan for one in figures.subscriptions} if figures else {}
    months = figures.months if figures else []
    if not is_present and name not in months and not request.away:
        raise HTTPException(404)
    responses = [one for one in figures.responses if one.outcome != "withdrawn"] if figures else []
    news = read_incidents(request, month, figures) if figures else None
    incidents = news.incidents if news else []
    open_incidents = [one for one in incidents if is_present and one.resolved_at is None]
    granted, language = {one.credit for one in credits if one.granted != "0.00"}, request.locale.language

    def word_claims(of: AccountMonth | None) -> dict[str, ClaimNote]:
        return {
            one.subscription: note
            for one in (of.subscriptions if of else ())
            if account and (note := word_early_claim(one, account.early_claims, granted, today, language))
        }

    notes, earlier = word_claims(figures), None
    if is_present and (past := [one for one in months if one < name]) and request.uses("claims"):
        # The previous period's claim deadline is running, even while its credit waits for the month's close
        # or for usage.
        earlier = request.unless_away(lambda: ask_status(request, GET_PORTAL_MONTH, past[-1]))
    of_month = [one for one in credits if is_for_month(one.period, month, request.zone)]
    postponed = {one.ticket: word_postponements(request, one.changes) for one in responses}
    late = [one.ticket for one in figures.late_facts if one.ticket] if figures else []
    tickets = read_tickets(request, [one.ticket for one in responses] + late)
    maintenance = news.maintenance if news and is_present else []
    running = (one for one in maintenance if one.starts_at <= request.now)
    return request.render(
        "month.html",
        month=month,
        is_present=is_present,
        today=today,
        figures=figures,
        account=account,
        months=sorted({*months, f"{today:%Y-%m}", name}),
        budgets={(one.subscription, one.period): one for one in budgets},
        incidents=incidents,
        open_incidents=open_incidents,
        troubled={target for one in open_incidents for target in one.targets if target not in one.recovered},
        maintenance=maintenance,
        maintained={target for one in running for target in one.targets},
        planned_down=news.planned_down if news else [],
        explains=explains,
        responses=responses,
        postponed=postponed,
        on_time=[one for one in responses if _is_on_time(one) and not postponed[one.ticket]],
        tickets=tickets,
        subjects={id: one.subject for id, one in tickets.items()},
        credits=of_month,
        settlements=read_settlements(request, of_month),
        claimable=[one for one in credits if one.status == "claimable" and is_present],
        products=request.products,
        claim_notes=notes,
        earlier_claims={id: one for id, one in word_claims(earlier).items() if one != notes.get(id)},
        word_awaited_usage=word_awaited_usage,
        word_deciding_target=word_deciding_target,
        format_amount=format_amount,
        downtime=format_downtime,
        is_inside=lambda length: month < period_containing(month, length).months[-1],
        first_day=lambda period: (period_dates(period) or (month,))[0],
    )


def _is_on_time(response: FirstResponse) -> bool:
    return response.outcome == "met" and (not response.resolution or response.resolution.outcome == "met")
