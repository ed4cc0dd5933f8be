"""The page of time entries that count against a support quota. The status service returns the entries and the
quota together, so the two agree. Descriptions and subjects are in no event: the support service has them."""

from __future__ import annotations

from datetime import date, timedelta
from functools import partial

from fastapi import APIRouter, HTTPException
from fastapi.responses import Response

from garant.client.status.account_month import GET_PORTAL_MONTH, Quota
from garant.client.support.portal_work import LIST_OWN_WORK
from services.portal.customer_request import CustomerContext, CustomerRequest
from services.portal.pages.lists import PAGE_LENGTH, After
from services.portal.pages.tickets import ask_status, read_tickets

ROUTES = APIRouter()


@ROUTES.get("/hours/{starts_on}/{subscription:path}")
def show_hours(request: CustomerRequest, starts_on: date, subscription: str, after: After = 0) -> Response:
    """Lists the time entries of the quota year from `starts_on`, newest first. Quota warnings link here."""
    year = _read_quota(request, subscription, starts_on, starts_on)
    if year:  # A month's figures stop at its end, so only the year's latest month has all entries.
        year = _read_quota(request, subscription, starts_on, min(request.today, year.ends_on - timedelta(1)))
    if year is None:  # A correction after the warning can leave a year with neither a quota nor work.
        return request.redirect("/")
    work = year.work[::-1][after : after + PAGE_LENGTH]
    ids = list(dict.fromkeys(one.ticket for one in work))
    read = partial(request.support.call, LIST_OWN_WORK, request.account, ticket=ids)
    descriptions = request.unless_away(read) if ids else None
    return request.render(
        "hours.html",
        subscription=subscription,
        year=year,
        last_day=year.ends_on - timedelta(1),
        work=work,
        tickets=read_tickets(request, ids),
        descriptions=descriptions or {},
        next=after + PAGE_LENGTH if after + PAGE_LENGTH < len(year.work) else None,
        is_first_page=not after,
    )


def _read_quota(request: CustomerContext, subscription: str, starts_on: date, day: date) -> Quota | None:
    """Returns the quota of the year that begins on `starts_on`. Work counts until the end of the month that
    contains `day`. Raises HTTPException unless the account had the subscription in that month."""
    figures = ask_status(request, GET_PORTAL_MONTH, f"{day:%Y-%m}") if day <= request.today else None
    for one in figures.subscriptions if figures else ():
        if one.subscription == subscription:
            return next((year for year in one.quotas if year.starts_on == starts_on), None)
    raise HTTPException(404)
