"""One customer: subscriptions with their uptime and quota, people, credits, invoices and tickets."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from datetime import date, timedelta
from functools import partial
from itertools import dropwhile
from typing import cast

from fastapi.responses import Response
from msgspec import UNSET, Struct, UnsetType
from starlette.exceptions import HTTPException

from garant.client.billing.credits import GET_CREDIT_REVIEWS, LIST_CREDITS, LIST_EARLY_CLAIMS
from garant.client.billing.customers import GET_CUSTOMER
from garant.client.billing.invoices import LIST_DRAFTS, LIST_INVOICES, PendingInvoiceResponse
from garant.client.billing.open_items import LIST_ITEM_SETTLEMENTS, LIST_OPEN_ITEMS
from garant.client.billing.statements import LIST_STATEMENTS
from garant.client.billing.subscriptions import (
    LIST_MONTHS,
    LIST_SUBSCRIPTION_EVENTS,
    LIST_SUBSCRIPTIONS,
    ComingChange,
    MonthResponse,
    PeriodResponse,
    SubscriptionEventResponse,
    SubscriptionResponse,
)
from garant.client.billing.usage import LIST_USAGE
from garant.client.sla import LIST_TARGET_STATES, TargetStateResponse
from garant.client.status.account_month import GET_ACCOUNT_MONTH, LIST_CONSEQUENCES, AccountMonth
from garant.client.status.budgets import LIST_ACCOUNT_BUDGETS
from garant.client.status.events import LIST_EVENTS
from garant.client.status.late_facts import LIST_LATE_FACTS
from garant.client.status.targets import GET_MEASURING
from garant.client.support.contacts import (
    GET_DOMAINS,
    LIST_CONTACTS,
    LIST_QUOTAS,
    NO_CUSTOMER,
    RemainingQuota,
)
from garant.client.support.tickets import LIST_TICKETS
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionEvent, SubscriptionStarted
from garant.events.codec import decode_event, encode
from garant.money import Amount, format_amount
from services.console.lookups.batch import Batch
from services.console.lookups.budgets import NO_BUDGETS, BudgetWording
from services.console.screens.customers.address import describe_vat
from services.console.screens.customers.screen import SCREEN
from services.console.staff.open_items import open_item_tasks
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.timeline import LATEST, list_lines
from shared.calendar import add_months, month_of
from shared.figures.month_wording import name_period
from shared.locales.postal_address import format_address
from shared.user_input.countries import country_names, list_missing_parts

_MONTHS = 12
_SHOWN_MOST = 5
"""How many credits, invoices and tickets are shown; the others are behind a link."""
_HISTORY_MOST = 20
_NAMED_MOST = 20
"""The most target ids that fit into the URL of a request."""
_MISSING = (404,)
"""The HTTP status with which billing says that it does not know the customer."""


class Month(Struct, frozen=True):
    """A month of a subscription. `figures` come from billing, and are None until the month is closed."""

    id: str
    name: str
    short_name: str
    figures: MonthResponse | None


class SubscriptionDetails(Struct, frozen=True):
    """A subscription as the customer's page shows it. `state` is "coming", "running" or "ended".
    `cancellation` is the event that set its end. `next_invoice` is a draft, as it would be issued now."""

    id: str
    values: SubscriptionResponse
    state: str
    cancellation: SubscriptionEventResponse | None
    next_invoice: PendingInvoiceResponse | None
    quota: RemainingQuota | None
    months: list[Month]
    coming: list[str]
    """A description of each scheduled change, with its date."""
    targets: list[tuple[str, str | None]]
    """Each target's id, paired with its state if it is down and with None otherwise."""
    quarters: list[tuple[str, PeriodResponse]] = []
    """The quarters and years that were judged as a whole, each with its name."""


class Entry(Struct, frozen=True):
    """A line of the history: what was done to a subscription, by whom (None for a program), and when."""

    subscription: str
    text: str
    author: str | None
    recorded_at: str


class _Account(Struct, frozen=True):
    """The services' data about all subscriptions of an account. `events` has the newest first."""

    events: list[tuple[SubscriptionEventResponse, SubscriptionEvent]]
    months: list[MonthResponse]
    drafts: list[PendingInvoiceResponse]
    quotas: list[RemainingQuota]
    down: list[TargetStateResponse]


@SCREEN.get("/{account}")
def show(request: StaffRequest, account: str) -> Response:
    """Shows the customer's page, with subscriptions, contacts, credits, invoices and tickets."""
    today = request.today
    first_month = add_months(month_of(today), -_MONTHS)
    with Batch(request, request.billing) as billing:
        sold = _or_empty(billing.read_all(LIST_SUBSCRIPTIONS, unless=_MISSING, account=account))
        recorded = _or_empty(billing.read_all(LIST_SUBSCRIPTION_EVENTS, unless=_MISSING, account=account))
        months = _or_empty(billing.call(LIST_MONTHS, account=account, since=first_month))
        drafts = _or_empty(
            billing.call(LIST_DRAFTS, account=account, through=today + timedelta(days=366), unless=_MISSING)
        )
        credits = _or_empty(billing.call(LIST_CREDITS, account=account, limit=_SHOWN_MOST))
        invoices = _or_empty(
            billing.call(
                LIST_INVOICES, account=account, newest_first=True, limit=_SHOWN_MOST, unless=_MISSING
            )
        )
        statements = _or_empty(billing.call(LIST_STATEMENTS, account, unless=_MISSING))
        early_claims = _or_empty(billing.call(LIST_EARLY_CLAIMS, account))
        usage = _or_empty(billing.read_all(LIST_USAGE, account=account))
        open_items = _or_empty(billing.read_all(LIST_OPEN_ITEMS, account=account))
        settlements = _or_empty(billing.read_all(LIST_ITEM_SETTLEMENTS, account=account))
        reviews = billing.call(GET_CREDIT_REVIEWS, account)
        wait_for_address = billing.call(GET_CUSTOMER, account, unless=_MISSING)
    with Batch(request, request.support) as support:
        contacts = _or_empty(support.call(LIST_CONTACTS, account=account))
        domains = support.call(GET_DOMAINS, account)
        quotas = _or_empty(support.call(LIST_QUOTAS, account))
        tickets = _or_empty(support.call(LIST_TICKETS, account=account, moved=False, limit=_SHOWN_MOST))
    if account == NO_CUSTOMER and not (sold() or contacts()):
        return request.redirect(f"/tickets?view=all&account={NO_CUSTOMER}")

    targets = sorted({target for one in sold() for target in one.targets})
    named = targets if len(targets) <= _NAMED_MOST else None
    with Batch(request, request.status) as status:
        wait_for_budgets = status.call(LIST_ACCOUNT_BUDGETS, account, unless=NO_BUDGETS)
        late_facts = _or_empty(status.call(LIST_LATE_FACTS, account, unless=NO_BUDGETS))
        notes = _or_empty(status.call(LIST_CONSEQUENCES, account, unless=NO_BUDGETS, **dict(reviews() or {})))
        wait_for_month = status.call(GET_ACCOUNT_MONTH, account, "current", unless=NO_BUDGETS)
        timeline = status.call(LIST_EVENTS, account=account, **LATEST)
        measuring = status.call(GET_MEASURING, target=named) if targets else dict
    down = _read_down(request, named) if targets else []

    events = [(one, cast(SubscriptionEvent, decode_event(encode(one.event)))) for one in reversed(recorded())]
    ever = {id for _, event in events for id in getattr(event, "targets", None) or ()}
    target_names = request.pickers["targets"].read_names(ever)
    found = _Account(events, months(), drafts(), quotas(), down)
    budgets, address, present = wait_for_budgets(), wait_for_address(), wait_for_month()
    if address:
        request.customers.note_name(account, address.name)
    if not (sold() or contacts() or tickets() or request.away):
        raise HTTPException(404)
    subscriptions = [_details(request, one, found, first_month, today) for one in sold()]
    currencies = {one.subscription: one.currency for _, one in events if isinstance(one, SubscriptionStarted)}
    is_complete = address and not list_missing_parts(dict(address), request.profile.country)
    country = address.country if address and is_complete else ""
    return request.render(
        "customer.html",
        account=account,
        address=address,
        address_lines=format_address(dict(address)) if address else [],
        has_address=bool(country),
        country=country_names(request.locale.language).get(country, country),
        vat=describe_vat(request, country, has_number=bool(address and address.vat_number)),
        subscriptions=sorted(subscriptions, key=lambda one: one.state == "ended"),
        history=[
            Entry(
                event.subscription,
                _describe(request, event, currencies[event.subscription]),
                one.author,
                one.recorded_at,
            )
            for one, event in events[:_HISTORY_MOST]
        ],
        budgets={one.subscription: one for one in budgets or ()},
        lacks_budgets=budgets is None and any(one.targets for one in subscriptions),
        wording=BudgetWording(request.locale.language, target_names),
        notes={one.subscription: one for one in notes()},
        name_period=name_period,
        late_facts=late_facts(),
        usage=usage(),
        deciding=_read_deciding_targets(request, account, present, months()),
        open_items=open_item_tasks(request, open_items()),
        settlements=settlements(),
        credits=credits(),
        early_claims=early_claims()[::-1][:_SHOWN_MOST],
        invoices=invoices(),
        statements=[
            (request.locale.month(date.fromisoformat(f"{one.month}-01")), one)
            for one in statements()[: _MONTHS + 1]
            if one.was_sent or not present or one.month not in present.empty_months
        ],
        contacts=contacts(),
        domains=domains(),
        tickets=tickets(),
        measuring=measuring(),
        timeline=list_lines(request, timeline()),
    )


def _read_deciding_targets(
    request: RequestContext, account: str, present: AccountMonth | None, months: list[MonthResponse]
) -> dict[str, list[tuple[str, str]]]:
    """Some terms judge each target separately. For subscriptions with such terms, returns each period that
    missed the promise, together with the target that decided the result."""
    deciding = dict[str, list[tuple[str, str]]]()
    apart = {one.subscription for one in present.subscriptions if one.by_target} if present else set()
    missed = [
        one for one in months if one.subscription in apart and (one.year or one.quarter or one).met is False
    ]
    if not missed:
        return deciding
    with Batch(request, request.status) as status:
        names = {one.month for one in missed}
        answers = {name: status.call(GET_ACCOUNT_MONTH, account, name, unless=NO_BUDGETS) for name in names}
    for month in missed:
        period = month.year.year if month.year else month.quarter.quarter if month.quarter else month.month
        for one in answer.subscriptions if (answer := answers[month.month]()) else ():
            if one.subscription == month.subscription and one.deciding_target:
                deciding.setdefault(one.subscription, []).append((period, one.deciding_target))
    return deciding


def _read_down(request: RequestContext, targets: list[str] | None) -> list[TargetStateResponse]:
    """Returns the targets that are down."""
    call = partial(request.sla.call, LIST_TARGET_STATES, state="down", target=targets)
    return request.unless_away(call) or []


def _or_empty[T](wait: Callable[[], list[T] | None]) -> Callable[[], list[T]]:
    return lambda: wait() or []


def _details(
    request: RequestContext,
    subscription: SubscriptionResponse,
    found: _Account,
    first_month: date,
    today: date,
) -> SubscriptionDetails:
    id, ends_on = subscription.subscription, subscription.ends_on
    ended = ends_on is not None and ends_on <= today
    figures = {one.month: one for one in found.months if one.subscription == id}
    months = [
        Month(
            f"{month:%Y-%m}",
            request.locale.month(month),
            request.locale.translations["months_short"][month.month - 1],
            figures.get(f"{month:%Y-%m}"),
        )
        for month in (add_months(first_month, number) for number in range(_MONTHS))
    ]
    states = {one.target: one.state for one in found.down}
    cancellations = (
        one
        for one, event in found.events
        if isinstance(event, SubscriptionCancelled) and event.subscription == id
    )
    return SubscriptionDetails(
        id=id,
        values=subscription,
        state="ended" if ended else "coming" if subscription.starts_on > today else "running",
        cancellation=None if ends_on is None else next(cancellations, None),
        next_invoice=next((one for one in found.drafts if one.subscription == id), None),
        quota=next((one for one in found.quotas if one.subscription == id), None),
        months=list(dropwhile(lambda month: month.figures is None, months)),
        quarters=[
            (
                request.locale.calendar_period(
                    date.fromisoformat(f"{month}-01"), "year" if one.year else "quarter"
                ),
                longer,
            )
            for month, one in figures.items()
            if (longer := one.year or one.quarter)
        ],
        coming=list(_describe_coming(request, subscription)),
        targets=[(target, states.get(target)) for target in subscription.targets],
    )


def _describe_coming(request: RequestContext, subscription: SubscriptionResponse) -> Iterator[str]:
    before: SubscriptionResponse | ComingChange = subscription
    for after in subscription.coming:
        changes = _list_changes(
            request,
            subscription.currency,
            after.price if after.price != before.price else None,
            after.deployment if after.deployment != before.deployment else None,
            after.targets if after.targets != before.targets else None,
            after.plan if after.plan != before.plan else UNSET,
        )
        if changes:
            yield request.locale.text(
                "did_change", day=request.locale.short_day(after.effective_on), changes=changes
            )
        before = after


def _describe(request: RequestContext, event: SubscriptionEvent, currency: str) -> str:
    locale = request.locale
    if isinstance(event, SubscriptionStarted):
        started = locale.text("did_start", day=locale.short_day(event.starts_on))
        return f"{started} · {_name_plan(request, event.plan)}" if event.plan else started
    if isinstance(event, SubscriptionChanged):
        price = format_amount(event.price) if isinstance(event.price, Amount) else None
        changes = _list_changes(request, currency, price, event.deployment, event.targets, event.plan)
        return locale.text("did_change", day=locale.short_day(event.effective_on), changes=changes)
    if event.ends_on is None:
        return locale.text("did_resume")
    return locale.text(
        "did_change_period" if event.successor else "did_cancel", day=locale.short_day(event.ends_on)
    )


def _list_changes(
    request: RequestContext,
    currency: str,
    price: str | None,
    deployment: str | UnsetType | None,
    targets: Sequence[str] | UnsetType | None,
    plan: str | UnsetType | None,
) -> str:
    """Formats changed values, like "CHF 5,200.00 · shop". None or UNSET means that a value is unchanged. The
    exception is `plan`, for which None means a return to the base terms."""
    locale, changes = request.locale, []
    if price:
        changes.append(locale.money(price, currency))
    if isinstance(deployment, str):
        changes.append(locale.text(f"deployment_{deployment}"))
    if isinstance(targets, Sequence):
        changes.append(", ".join(map(request.name_target, targets)) or locale.text("no_targets"))
    if plan is not UNSET:
        changes.append(_name_plan(request, plan))
    return " · ".join(changes)


def _name_plan(request: RequestContext, plan: str | None) -> str:
    return request.locale.text("plan_named", plan=plan) if plan else request.locale.text("plan_none")
