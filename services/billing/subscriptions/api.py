"""The routes that start, change, cancel and list subscriptions, and that look up plans and customers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter, Query, Response
from fastapi.exceptions import RequestValidationError
from msgspec import UNSET, json, structs
from sqlalchemy import Engine, Row, func, select, union

from garant.client.billing.customers import CustomerPage
from garant.client.billing.subscriptions import (
    DependentResponse,
    MonthResponse,
    PlanResponse,
    PromiseResponse,
    RegionResponse,
    SubscriptionEventResponse,
    SubscriptionName,
    SubscriptionResponse,
    SubscriptionSummary,
    TakenIdsResponse,
    TargetDependentsResponse,
)
from garant.events import SubscriptionCancelled, SubscriptionChanged, SubscriptionEvent
from garant.events.codec import encode
from services.billing.customers.parties import InvoicingRules
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import describe_months, list_months
from services.billing.subscriptions.currencies import find_default_currencies
from services.billing.subscriptions.describe import (
    describe_promise,
    describe_subscription,
    summarize_subscription,
)
from services.billing.subscriptions.first_targets import TargetsDateNeeded, date_targets
from services.billing.subscriptions.names import find_names
from services.billing.subscriptions.plans import PlanMissing, check_plan, find_promise_delays, list_plans
from services.billing.subscriptions.products import read_product, read_products, store_products
from services.billing.subscriptions.region import check_terms_come_first, read_region
from services.billing.subscriptions.state import Subscription, apply_event
from services.billing.subscriptions.store import (
    list_events,
    list_on_plan,
    list_subscription_ids,
    read_subscription,
    read_subscriptions,
    record_event,
    set_invoice_from,
)
from services.billing.summaries import read_summaries
from services.billing.tables import customers, subscriptions
from shared.calendar import local_date
from shared.database import Clock, read_transaction, write_transaction
from shared.database.long_lists import select_in
from shared.requests.billing.customers import CustomerSearch
from shared.requests.billing.fields import Day, PlanName
from shared.requests.billing.subscriptions import (
    CancelSubscription,
    ChangeSubscription,
    SetInvoiceFrom,
    SetProduct,
    StartSubscription,
    SubscriptionEventQuery,
    SubscriptionQuery,
)
from shared.terms.versions import TermsVersions
from shared.web.api import AnyId, IdempotencyKey, Text
from shared.web.paging import PAGED, CutPage

Rows = Sequence[Row[Any]]
"""Rows of a table, from which FastAPI fills the fields of a `response_model`."""


def _wrong_field(name: str, error: object, where: str = "body") -> RequestValidationError:
    return RequestValidationError([{"loc": (where, name), "msg": str(error), "type": "value_error"}])


def _read_change(
    body: ChangeSubscription, before: Subscription, today: date, versions: TermsVersions
) -> SubscriptionChanged:
    """Returns the event for a requested change, with the date from which its targets apply."""
    event = body.to_event(before.started.account, before.id)
    try:
        day = (body.targets and body.targets_from) or date_targets(before, event, today, versions)
    except TargetsDateNeeded as error:
        raise _wrong_field("targets_from", error) from None
    kept = (UNSET, before.deployment_on(event.effective_on))
    if day != event.effective_on and (body.price or event.plan is not UNSET or event.deployment not in kept):
        raise _wrong_field("targets", f"they apply from {day}, so send the other changes separately")
    return structs.replace(event, effective_on=day)


def subscription_routes(
    engine: Engine, rules: InvoicingRules, clock: Clock, copy_profile: Callable[[], None] = lambda: None
) -> APIRouter:
    routes = APIRouter(tags=["subscriptions"])

    def today() -> date:
        return local_date(clock(), rules.zone)

    def record(
        event: SubscriptionEvent,
        key: str | None,
        response: Response,
        invoice_from: date | None = None,
        last_event: int | None = None,
        product: str = "",
    ) -> SubscriptionResponse:
        try:
            subscription, is_new = record_event(
                engine, event, clock, key, invoice_from, last_event, product=product
            )
        except PlanMissing as error:
            raise _wrong_field("plan", error) from None
        response.status_code = 201 if is_new else 200
        with read_transaction(engine) as connection:
            versions, product = accepted_terms(connection), read_product(connection, subscription.id)
        return describe_subscription(subscription, today(), versions, product)

    def account_of(subscription: str) -> str:
        with read_transaction(engine) as connection:
            return read_subscription(connection, subscription).started.account

    @routes.get("/region")
    def region() -> RegionResponse:
        """Shows the regional defaults for new customers and subscriptions, freshly read from support."""
        copy_profile()
        with read_transaction(engine) as connection:
            return read_region(connection)

    @routes.post("/subscriptions", status_code=201, response_model_exclude_unset=True)
    def start(
        body: StartSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> SubscriptionResponse:
        """Starts a subscription. Repeating the request changes nothing (200), and reusing the id with other
        values is a 409. `currency` defaults to the currency in your settings, then to that of the seller's
        only bank account, then to CHF."""
        with read_transaction(engine) as connection:
            check_terms_come_first(read_region(connection))
            if "currency" not in body.model_fields_set:
                (body.currency,) = find_default_currencies(connection, rules, [body.subscription]).values()
        return record(body.to_event(), key, response, body.invoice_from, product=body.product)

    @routes.put("/subscriptions/{subscription}/product", status_code=204)
    def set_product(subscription: AnyId, body: SetProduct) -> Response:
        """Sets the name by which the customer knows a subscription. Issued invoices keep the old name."""
        with write_transaction(engine) as connection:
            store_products(connection, {read_subscription(connection, subscription).id: body.product})
        return Response(status_code=204)

    @routes.put("/subscriptions/{subscription}/invoice-from", status_code=204)
    def invoice_from(subscription: AnyId, body: SetInvoiceFrom) -> Response:
        """Sets the date from which Garant invoices a subscription that another system invoiced before."""
        set_invoice_from(engine, subscription, body.invoice_from, clock)
        return Response(status_code=204)

    @routes.post("/subscriptions/{subscription}/changes", status_code=201, response_model_exclude_unset=True)
    def change(
        subscription: AnyId,
        body: ChangeSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> SubscriptionResponse:
        """Changes the price, deployment, targets or plan from a given date. If that billing period is already
        invoiced, the next invoice settles the difference. The plan must exist in the terms for as long as the
        subscription has it.

        A subscription's first targets apply from its start. If that would change a month that is over, the
        response is a 422 that asks for `targets_from`.
        """
        with read_transaction(engine) as connection:
            before, versions = read_subscription(connection, subscription), accepted_terms(connection)
        return record(
            _read_change(body, before, today(), versions), key, response, last_event=body.last_event
        )

    @routes.post("/subscriptions/{subscription}/changes/check")
    def check_change(subscription: AnyId, body: ChangeSubscription) -> dict[str, Any]:
        """Checks a change, and returns the event that it would publish. Nothing is changed.

        A new plan may take full effect later than the change. The answer then has up to two more dates.
        `promise_from` is when the plan's uptime promise begins. `whole_periods_from` is when uptime starts to
        be judged per quarter or year, rather than month by month.
        """
        with read_transaction(engine) as connection:
            before, versions = read_subscription(connection, subscription), accepted_terms(connection)
        event = _read_change(body, before, today(), versions)
        after = apply_event(before, event)
        try:
            check_plan(before, event, after, versions)
        except PlanMissing as error:
            raise _wrong_field("plan", error) from None
        delays = {} if event.plan is UNSET else find_promise_delays(after, event.effective_on, versions)
        return json.decode(encode(event), type=dict[str, Any]) | delays

    @routes.post(
        "/subscriptions/{subscription}/cancellation", status_code=201, response_model_exclude_unset=True
    )
    def cancel(
        subscription: AnyId,
        body: CancelSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> SubscriptionResponse:
        """Sets a subscription's end date. A later request replaces that date."""
        event = body.to_event(account_of(subscription), subscription)
        return record(event, key, response, last_event=body.last_event)

    @routes.delete("/subscriptions/{subscription}/cancellation", response_model_exclude_unset=True)
    def withdraw_cancellation(
        subscription: AnyId, response: Response, key: IdempotencyKey = None
    ) -> SubscriptionResponse:
        """Withdraws the cancellation, also after the end: the subscription runs on as if it had not been
        cancelled. Without a cancellation it changes nothing."""
        event = SubscriptionCancelled(account_of(subscription), subscription, None)
        resumed = record(event, key, response)
        response.status_code = 200
        return resumed

    @routes.get("/subscriptions", responses=PAGED, response_model_exclude_unset=True)
    def list_all(page: Annotated[SubscriptionQuery, Query()], cut: CutPage) -> list[SubscriptionResponse]:
        """Lists subscriptions by id: all, or those of an account, on a plan or with a target."""
        day, chosen = today(), (page.after, page.limit + 1, page.account)
        with read_transaction(engine) as connection:
            if page.target is not None:
                found = read_summaries(connection, rules, clock()).list_dependents(page.target, or_later=True)
                ids = cut([id for id in found if id > page.after][: page.limit + 1], page, str)
            elif page.plan is None:
                ids = cut(list_subscription_ids(connection, *chosen), page, str)
            else:
                ids = cut(list_on_plan(connection, page.plan or None, day, *chosen), page, str)
            subscriptions, versions = read_subscriptions(connection, ids), accepted_terms(connection)
            products = read_products(connection, ids)
        return [describe_subscription(subscriptions[id], day, versions, products.get(id, "")) for id in ids]

    @routes.get("/subscription-summaries", response_model=list[SubscriptionSummary])
    def summaries(
        account: Annotated[list[AnyId] | None, Query(max_length=1_000)] = None,
    ) -> list[SubscriptionSummary] | Response:
        """Lists the plan and price of all subscriptions, or those of some accounts, in one answer."""
        day, c = today(), subscriptions.c
        with read_transaction(engine) as connection:
            if not account:
                kept = read_summaries(connection, rules, clock()).by_id.values()
                return Response(f"[{','.join(one.listed for one in kept)}]", media_type="application/json")
            ids = connection.scalars(select(c.subscription).where(c.account.in_(account))).all()
            return [summarize_subscription(one, day) for one in read_subscriptions(connection, ids).values()]

    @routes.post("/customers/search")
    def search_customers(body: CustomerSearch) -> CustomerPage:
        """Shows a page of customers, sorted by name, plan or price. "-price" reverses. Ties go by name."""
        with read_transaction(engine) as connection:
            kept, c = read_summaries(connection, rules, clock()), customers.c
            others = {account: account for account in set(body.accounts).difference(kept.names)}
            others |= dict(select_in(connection, select(c.account, c.name), c.account, others))
        return kept.find_page(body, others)

    @routes.get("/subscription-names")
    def names(
        search: Text = "", subscription: Annotated[list[AnyId] | None, Query(max_length=100)] = None
    ) -> list[SubscriptionName]:
        """Lists up to 100 subscriptions' names. `search` matches the customer, the product or the id."""
        with read_transaction(engine) as connection:
            return find_names(connection, search, subscription or [], today())

    @routes.get("/plans")
    def plans() -> list[PlanResponse]:
        """Lists the plans that the terms have today, or in a version for a later date."""
        day = today()
        with read_transaction(engine) as connection:
            return [PlanResponse(plan=one) for one in list_plans(accepted_terms(connection), day)]

    @routes.get("/uptime-promise")
    def uptime_promise(on: Day, plan: PlanName | None = None) -> PromiseResponse:
        """Shows the uptime that the terms promise on a local date, for `plan` or else for the base terms."""
        with read_transaction(engine) as connection:
            versions = accepted_terms(connection)
        if plan and plan not in versions.on(on).terms.plans:
            raise _wrong_field("plan", PlanMissing(plan, on, versions), "query")
        return describe_promise(versions.on(on).terms.for_plan(plan or None))

    @routes.get("/dependents")
    def dependents(
        target: Annotated[list[AnyId], Query(min_length=1, max_length=100)],
        or_later: Annotated[bool, Query(description="Also those that will on a later day")] = False,
        limit: Annotated[int, Query(ge=1, le=1_000, description="How many to name for each target")] = 20,
    ) -> list[TargetDependentsResponse]:
        """Lists the subscriptions that depend on each target today. `target` may be repeated."""
        with read_transaction(engine) as connection:
            summaries = read_summaries(connection, rules, clock())
        return [summaries.describe_dependents(one, limit, or_later=or_later) for one in dict.fromkeys(target)]

    @routes.get("/subscription-events", responses=PAGED, response_model=list[SubscriptionEventResponse])
    def events(page: Annotated[SubscriptionEventQuery, Query()], cut: CutPage) -> Rows:
        """Lists the events of an account's subscriptions in order, each with its author."""
        with read_transaction(engine) as connection:
            recorded = list_events(connection, page.account, page.subscription, page.after, page.limit + 1)
        return cut(recorded, page, lambda one: one.sequence)

    @routes.get("/months", response_model=list[MonthResponse], response_model_exclude_unset=True)
    def months(account: AnyId, since: Day) -> list[dict[str, Any]]:
        """Lists the uptime of an account's subscriptions by month, from the month of `since` on. A month
        appears once it is closed."""
        with read_transaction(engine) as connection:
            return describe_months(connection, list_months(connection, account, since))

    @routes.get("/subscriptions/{subscription}", response_model_exclude_unset=True)
    def show(subscription: AnyId, on: date | None = None) -> SubscriptionResponse:
        """Shows a subscription as it is today, or as it was or will be on a local date."""
        with read_transaction(engine) as connection:
            found, versions = read_subscription(connection, subscription), accepted_terms(connection)
            product = read_product(connection, subscription)
        return describe_subscription(found, on or today(), versions, product)

    return routes


def taken_id_routes(engine: Engine) -> APIRouter:
    """Builds the route that checks if an id is taken. People confuse "S-1" and "s-1", so it ignores case."""
    routes = APIRouter(tags=["subscriptions"])

    @routes.get("/taken-ids")
    def taken_ids(account: AnyId | None = None, subscription: AnyId | None = None) -> TakenIdsResponse:
        """Lists the accounts and subscriptions that have these ids, ignoring case."""
        account, subscription = (account or "").lower(), (subscription or "").lower()
        columns = (subscriptions.c.account, customers.c.account)
        accounts = union(*(select(one).where(func.lower(one) == account) for one in columns))
        same = select(subscriptions).where(func.lower(subscriptions.c.subscription) == subscription)
        with read_transaction(engine) as connection:
            return TakenIdsResponse(
                accounts=sorted(connection.execute(accounts).scalars()),
                subscriptions=[DependentResponse(**row) for row in connection.execute(same).mappings()],
            )

    return routes
