"""One customer: subscriptions with their uptime and quota, people, credits, invoices and tickets."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import date, timedelta
from functools import partial
from itertools import dropwhile, pairwise
from typing import Any

from fastapi.responses import Response
from msgspec import Struct
from starlette.exceptions import HTTPException

from services.console.lookups.budgets import BudgetWording, read_budgets
from services.console.screens.customers.address import describe_vat, read_address
from services.console.screens.customers.screen import SCREEN
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import add_months, local_date, month_of
from shared.contracts.client import RequestRefused, quote_path
from shared.contracts.status.budgets import Budget
from shared.user_input.countries import country_names, list_missing_parts

_MONTHS = 12
_SHOWN_MOST = 5
"""How many credits, invoices and tickets are shown; the others are behind a link."""
_HISTORY_MOST = 20
_NAMED_MOST = 20
"""So many ids of targets fit into the address of a request."""

Row = Mapping[str, Any]


class Month(Struct, frozen=True):
    """A month of a subscription; `figures` are billing's, None where it is not closed."""

    name: str
    short_name: str
    figures: Row | None


class SubscriptionDetails(Struct, frozen=True):
    """What is shown of a subscription. `state` is coming, running or ended; `cancellation` says who set its
    end; `next_invoice` is as it would be issued now."""

    id: str
    values: Row
    state: str
    cancellation: Row | None
    next_invoice: Row | None
    quota: Row | None
    months: list[Month]
    coming: list[str]
    """What will change, and when."""
    targets: list[tuple[str, str | None]]
    """Each with its state, if that is down."""
    quarters: list[tuple[str, Row]] = []
    """Those that are judged as a whole, each with its name."""


class Entry(Struct, frozen=True):
    """What was done to a subscription, by whom (None: a program), and when."""

    subscription: str
    text: str
    author: str | None
    recorded_at: str


@SCREEN.get("/{account}")
def show(request: StaffRequest, account: str) -> Response:
    """The customer with everything that staff ask about."""
    billing, support, today = request.billing, request.support, local_date(request.now, request.zone)
    first_month = add_months(month_of(today), -_MONTHS)
    found = request.call_all(
        {
            "subscriptions": _rows(billing.get_all, "/subscriptions", account=account),
            "events": _rows(billing.get_all, "/subscription-events", account=account),
            "months": _rows(billing.get, "/months", account=account, since=first_month),
            "drafts": _rows(billing.get, "/drafts", account=account, through=today + timedelta(days=366)),
            "credits": _rows(billing.get, "/credits", account=account, limit=_SHOWN_MOST),
            "invoices": _rows(
                billing.get, "/invoices", account=account, newest_first=True, limit=_SHOWN_MOST
            ),
            "statements": _rows(billing.get, f"/accounts/{quote_path(account)}/statements"),
            "contacts": _rows(support.get, "/contacts", account=account),
            "quotas": _rows(support.get, f"/accounts/{quote_path(account)}/quotas"),
            "tickets": _rows(support.get, "/tickets", account=account, limit=_SHOWN_MOST),
            "targets": _rows(request.sla.get, "/targets", state="down"),
            "budgets": partial(
                read_budgets, request.status, Budget, f"/accounts/{quote_path(account)}/budgets"
            ),
            "address": partial(read_address, request, account),
        }
    )
    rows = {name: part or [] for name, part in found.items()}
    if not request.away and not any(rows[name] for name in ("subscriptions", "contacts", "tickets")):
        raise HTTPException(404)
    subscriptions = [
        _details(request, subscription, rows, first_month, today) for subscription in rows["subscriptions"]
    ]
    started = [one["event"] for one in rows["events"] if one["event"]["type"] == "SubscriptionStarted"]
    currencies = {event["subscription"]: event["currency"] for event in started}
    has_address = not list_missing_parts(found["address"] or {})
    country = found["address"]["country"] if has_address else ""
    return request.render(
        "customer.html",
        account=account,
        address=found["address"],
        has_address=has_address,
        country=country_names(request.locale.language).get(country, country),
        vat=describe_vat(request, country),
        subscriptions=sorted(subscriptions, key=lambda one: one.state == "ended"),
        history=[
            Entry(
                one["event"]["subscription"],
                _describe(request, one["event"], currencies[one["event"]["subscription"]]),
                one["author"],
                one["recorded_at"],
            )
            for one in rows["events"][: -_HISTORY_MOST - 1 : -1]
        ],
        budgets={one.subscription: one for one in rows["budgets"]},
        lacks_budgets=found["budgets"] is None and any(one.targets for one in subscriptions),
        wording=BudgetWording(request.locale.language),
        credits=rows["credits"],
        invoices=rows["invoices"],
        statements=[
            one | {"name": request.locale.month(date.fromisoformat(f"{one['month']}-01"))}
            for one in rows["statements"][: _MONTHS + 1]
        ],
        contacts=rows["contacts"],
        tickets=rows["tickets"],
        measuring=_read_measuring(request, subscriptions),
        promised=_find_common_promise(request, rows),
    )


def _read_measuring(request: RequestContext, subscriptions: Iterable[SubscriptionDetails]) -> Any:
    """Whether their targets are measured. The answer for all targets is slow with thousands of them."""
    names = sorted({target for one in subscriptions for target, _ in one.targets})
    if not names:
        return {}
    read = _rows(request.status.get, "/measuring", target=names if len(names) <= _NAMED_MOST else None)
    return request.call_all({"measuring": read})["measuring"]


def _find_common_promise(request: RequestContext, rows: Mapping[str, list[Any]]) -> str | None:
    """The uptime promised to subscriptions of which billing names none. The list of targets is the last
    resort, because it is slow with thousands of them."""
    without = {one["subscription"] for one in rows["subscriptions"] if "promised_percent" not in one}
    promised = next((one.target_percent for one in rows["budgets"] if one.subscription in without), None)
    if promised is None and without:
        targets = request.call_all({"targets": _rows(request.status.get, "/targets", limit=1)})["targets"]
        promised = targets[0]["promised_percent"] if targets else None
    return promised


def _rows(call: Callable[..., Any], path: str, **query: Any) -> Callable[[], Any]:
    """Calls a service later. A service that does not know the account has no rows of it."""

    def read() -> Any:
        try:
            return call(path, **query)
        except RequestRefused as refusal:
            if refusal.status == 404:
                return []
            raise

    return read


def _details(
    request: RequestContext, subscription: Row, rows: Mapping[str, list[Row]], first_month: date, today: date
) -> SubscriptionDetails:
    id = subscription["subscription"]
    of_this = partial(_first, id=id)
    ends_on = subscription["ends_on"]
    ended = ends_on is not None and ends_on <= today.isoformat()
    figures = {one["month"]: one for one in rows["months"] if one["subscription"] == id}
    months = [
        Month(
            request.locale.month(month),
            request.locale.translations["months_short"][month.month - 1],
            figures.get(f"{month:%Y-%m}"),
        )
        for month in (add_months(first_month, number) for number in range(_MONTHS))
    ]
    states = {target["target"]: target["state"] for target in rows["targets"]}
    cancellations = (
        {"subscription": one["event"]["subscription"], **one}
        for one in reversed(rows["events"])
        if one["event"]["type"] == "SubscriptionCancelled"
    )
    return SubscriptionDetails(
        id=id,
        values=subscription,
        state="ended" if ended else "coming" if subscription["starts_on"] > today.isoformat() else "running",
        cancellation=None if ends_on is None else of_this(cancellations),
        next_invoice=of_this(rows["drafts"]),
        quota=of_this(rows["quotas"]),
        months=list(dropwhile(lambda month: month.figures is None, months)),
        quarters=[
            (request.locale.quarter(date.fromisoformat(f"{month}-01")), one["quarter"])
            for month, one in figures.items()
            if one.get("quarter")
        ],
        coming=[
            _describe_change(request, subscription["currency"], one["effective_on"], different)
            for before, one in pairwise([subscription, *subscription["coming"]])
            if (different := _differences(before, one))
        ],
        targets=[(target, states.get(target)) for target in subscription["targets"]],
    )


def _differences(before: Row, after: Row) -> Row:
    names = ("price", "deployment", "targets", "plan")
    return {name: after.get(name) for name in names if after.get(name) != before.get(name)}


def _describe(request: RequestContext, event: Row, currency: str) -> str:
    locale = request.locale
    if event["type"] == "SubscriptionStarted":
        started = locale.text("did_start", day=_short_day(request, event["starts_on"]))
        return f"{started} · {_name_plan(request, event['plan'])}" if event.get("plan") else started
    if event["type"] == "SubscriptionChanged":
        return _describe_change(request, currency, event["effective_on"], event)
    if event["ends_on"] is None:
        return locale.text("did_resume")
    return locale.text("did_cancel", day=_short_day(request, event["ends_on"]))


def _describe_change(request: RequestContext, currency: str, day: str, values: Row) -> str:
    """ "From 1 Feb 2027: CHF 5,200.00"."""
    locale, changes = request.locale, []
    if price := values.get("price"):
        changes.append(locale.money(price, currency))
    if deployment := values.get("deployment"):
        changes.append(locale.text(f"deployment_{deployment}"))
    if (targets := values.get("targets")) is not None:
        changes.append(", ".join(targets) or locale.text("no_targets"))
    if "plan" in values:
        changes.append(_name_plan(request, values["plan"]))
    return locale.text("did_change", day=_short_day(request, day), changes=" · ".join(changes))


def _name_plan(request: RequestContext, plan: str | None) -> str:
    return request.locale.text("plan_named", plan=plan) if plan else request.locale.text("plan_none")


def _short_day(request: RequestContext, day: str) -> str:
    return request.locale.short_day(date.fromisoformat(day))


def _first(rows: Iterable[Row], id: str) -> Row | None:
    return next((row for row in rows if row["subscription"] == id), None)
