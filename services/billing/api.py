"""Billing's HTTP API: subscriptions, invoices and credits.

Every route except health and metrics requires `Authorization: Bearer TOKEN`. Long lists come in pages
(see `shared.web.paging`).
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from threading import Lock
from typing import Annotated, Any

from fastapi import APIRouter, FastAPI, Query, Response
from fastapi.exceptions import RequestValidationError
from msgspec import json
from sqlalchemy import Connection, Engine, Row

from services.billing import api_requests as requests
from services.billing import api_responses as responses
from services.billing import metrics
from services.billing.credits.api import credit_routes, ledger_routes, review_routes
from services.billing.credits.balances import LedgerEntry
from services.billing.credits.claims.api import claim_routes
from services.billing.credits.holds.api import decline_routes
from services.billing.customers.api import customer_routes
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.seller.api import seller_routes
from services.billing.customers.seller.currencies import find_default_currencies
from services.billing.customers.vat_api import vat_routes
from services.billing.imports.api import import_routes, waiting_invoice_routes
from services.billing.imports.quota_check import quota_check_routes
from services.billing.invoices.draft import InvoiceDraft
from services.billing.invoices.email_api import invoice_email_routes
from services.billing.invoices.final_invoices import find_final_invoice
from services.billing.invoices.issue import issue_final_invoice, issue_through, void_invoice
from services.billing.invoices.preview import preview_invoice
from services.billing.invoices.price_waivers import list_waivers, waive_price_rises
from services.billing.invoices.schedule import (
    list_pending_ids,
    list_pending_invoices,
    next_term,
    scan_pending_invoices,
)
from services.billing.invoices.store import Invoice, list_invoices, read_invoice
from services.billing.overview import overview_routes
from services.billing.portal_api import portal_routes
from services.billing.restore.api import restore_routes
from services.billing.runtime.change_cache import ChangeCache
from services.billing.settings import TOKEN
from services.billing.statements.emails.api import customer_email_routes
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.closed_months import describe_months, list_months
from services.billing.subscriptions.plans import PlanMissing, check_plan, list_plans
from services.billing.subscriptions.state import apply_event
from services.billing.subscriptions.store import (
    check_account,
    check_subscription,
    list_events,
    list_on_plan,
    list_subscription_ids,
    read_subscription,
    read_subscriptions,
    record_event,
    set_invoice_from,
)
from services.billing.subscriptions.taken_ids import taken_id_routes
from services.billing.subscriptions.target_dependents import find_dependents
from services.billing.transfers.connectors.connector import Connector
from shared.calendar import add_months, local_date
from shared.database import Clock, read_transaction
from shared.errors import InvalidRequest
from shared.events import SubscriptionCancelled, SubscriptionEvent
from shared.events.codec import encode
from shared.money import parse_amount
from shared.web.api import (
    AnyId,
    Check,
    IdempotencyKey,
    add_health,
    add_portal_routes,
    guard_bodies,
    guarded,
    new_api,
)
from shared.web.paging import PAGED, CutPage

_MAX_MONTHS_AHEAD = 24
"""How far ahead invoices may be issued. With a typing error in the date it would be years of them."""

Rows = Sequence[Row[Any]]
"""Rows of a table, from which FastAPI fills the fields of a `response_model`."""


def build_api(
    engine: Engine,
    rules: InvoicingRules,
    token: str,
    clock: Clock,
    live: Check,
    ready: Check,
    connector: Connector | None = None,
    partitions: int = 1,
) -> FastAPI:
    """Builds the application. `live` and `ready` return what is wrong, for /live and /ready. `connector`
    leads to the system that issues the invoices. `partitions` is how many subscription.events has."""
    api = new_api("Garant billing")
    add_health(api, live, ready, metrics.REGISTRY)
    guard_bodies(api, TOKEN, token)
    needs_token = guarded(TOKEN, token)
    for routes in (
        _subscription_routes(engine, rules, clock),
        _invoice_routes(engine, rules, clock),
        _final_invoice_routes(engine, rules, clock),
        invoice_email_routes(engine, clock),
        ledger_routes(engine, clock, connector, rules.zone),
        credit_routes(engine, clock, rules.zone),
        claim_routes(engine, clock, rules.zone),
        decline_routes(engine, clock),
        customer_routes(engine, clock),
        customer_email_routes(engine, clock),
        taken_id_routes(engine),
        vat_routes(engine, rules, clock),
        review_routes(engine, clock, credits_only=rules.credits_only),
        restore_routes(engine, rules, clock),
        import_routes(engine, rules, clock, partitions),
        quota_check_routes(engine, rules, clock),
        waiting_invoice_routes(engine, rules, clock),
        seller_routes(engine, rules, clock),
        overview_routes(engine, rules, clock),
    ):
        api.include_router(routes, dependencies=needs_token)
    add_portal_routes(api, portal_routes(engine, rules, clock))
    return api


def _wrong_plan(error: PlanMissing, where: str = "body") -> RequestValidationError:
    return RequestValidationError([{"loc": (where, "plan"), "msg": str(error), "type": "value_error"}])


def _subscription_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["subscriptions"])

    def today() -> date:
        return local_date(clock(), rules.zone)

    def record(
        event: SubscriptionEvent,
        key: str | None,
        response: Response,
        invoice_from: date | None = None,
        last_event: int | None = None,
    ) -> responses.SubscriptionResponse:
        try:
            subscription, is_new = record_event(engine, event, clock, key, invoice_from, last_event)
        except PlanMissing as error:
            raise _wrong_plan(error) from None
        response.status_code = 201 if is_new else 200
        with read_transaction(engine) as connection:
            versions = accepted_terms(connection)
        return responses.SubscriptionResponse.on_day(subscription, today(), versions)

    def account_of(subscription: str) -> str:
        with read_transaction(engine) as connection:
            return read_subscription(connection, subscription).started.account

    @routes.post("/subscriptions", status_code=201, response_model_exclude_unset=True)
    def start(
        body: requests.StartSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> responses.SubscriptionResponse:
        """Starts a subscription. The same request again changes nothing (200); other values for its id are a
        409. Without `currency` it is in that of the seller's only bank account, or else in CHF."""
        if "currency" not in body.model_fields_set:
            with read_transaction(engine) as connection:
                (body.currency,) = find_default_currencies(connection, rules, [body.subscription]).values()
        return record(body.to_event(), key, response, body.invoice_from)

    @routes.put("/subscriptions/{subscription}/invoice-from", status_code=204)
    def invoice_from(subscription: AnyId, body: requests.SetInvoiceFrom) -> Response:
        """Sets from when a subscription is invoiced here, because another system has invoiced it before."""
        set_invoice_from(engine, subscription, body.invoice_from, clock)
        return Response(status_code=204)

    @routes.post("/subscriptions/{subscription}/changes", status_code=201, response_model_exclude_unset=True)
    def change(
        subscription: AnyId,
        body: requests.ChangeSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> responses.SubscriptionResponse:
        """Changes price, deployment, targets or plan from a date on. The next invoice settles what that
        changes in a term that is invoiced already. The terms must have the plan for as long as it is kept."""
        event = body.to_event(account_of(subscription), subscription)
        return record(event, key, response, last_event=body.last_event)

    @routes.post("/subscriptions/{subscription}/changes/check")
    def check_change(subscription: AnyId, body: requests.ChangeSubscription) -> dict[str, Any]:
        """Checks a change, and returns the event that it would publish. Nothing is changed."""
        with read_transaction(engine) as connection:
            before, versions = read_subscription(connection, subscription), accepted_terms(connection)
        event = body.to_event(before.started.account, subscription)
        try:
            check_plan(before, event, apply_event(before, event), versions)
        except PlanMissing as error:
            raise _wrong_plan(error) from None
        return json.decode(encode(event), type=dict[str, Any])

    @routes.post(
        "/subscriptions/{subscription}/cancellation", status_code=201, response_model_exclude_unset=True
    )
    def cancel(
        subscription: AnyId,
        body: requests.CancelSubscription,
        response: Response,
        key: IdempotencyKey = None,
    ) -> responses.SubscriptionResponse:
        """Ends a subscription. A later request replaces the end."""
        event = body.to_event(account_of(subscription), subscription)
        return record(event, key, response, last_event=body.last_event)

    @routes.delete("/subscriptions/{subscription}/cancellation", response_model_exclude_unset=True)
    def withdraw_cancellation(
        subscription: AnyId, response: Response, key: IdempotencyKey = None
    ) -> responses.SubscriptionResponse:
        """Withdraws the cancellation, also after the end: the subscription runs on as if it had not been
        cancelled. Without a cancellation it changes nothing."""
        event = SubscriptionCancelled(account_of(subscription), subscription, None)
        resumed = record(event, key, response)
        response.status_code = 200
        return resumed

    @routes.get("/subscriptions", responses=PAGED, response_model_exclude_unset=True)
    def list_all(
        page: Annotated[requests.SubscriptionQuery, Query()], cut: CutPage
    ) -> list[responses.SubscriptionResponse]:
        """Lists subscriptions by id: all, or those of an account or on a plan."""
        day, chosen = today(), (page.after, page.limit + 1, page.account)
        with read_transaction(engine) as connection:
            if page.plan is None:
                ids = cut(list_subscription_ids(connection, *chosen), page, str)
            else:
                ids = cut(list_on_plan(connection, page.plan or None, day, *chosen), page, str)
            subscriptions, versions = read_subscriptions(connection, ids), accepted_terms(connection)
        return [responses.SubscriptionResponse.on_day(subscriptions[id], day, versions) for id in ids]

    @routes.get("/plans")
    def plans() -> list[responses.PlanResponse]:
        """Lists the plans that the terms have today, or in a version for a later date."""
        day = today()
        with read_transaction(engine) as connection:
            return [responses.PlanResponse(plan=one) for one in list_plans(accepted_terms(connection), day)]

    @routes.get("/uptime-promise")
    def uptime_promise(on: requests.Day, plan: requests.PlanName | None = None) -> responses.PromiseResponse:
        """Shows the uptime that the terms of a local date promise: their base, or one of their plans."""
        with read_transaction(engine) as connection:
            versions = accepted_terms(connection)
        if plan and plan not in versions.on(on).terms.plans:
            raise _wrong_plan(PlanMissing(plan, on, versions), "query")
        return responses.PromiseResponse.of(versions.on(on).terms.for_plan(plan or None))

    # The page of a server that thousands share asks again with each of its results.
    last_dependents, reading_dependents = ChangeCache[list[responses.TargetDependentsResponse]](), Lock()

    @routes.get("/dependents")
    def dependents(
        target: Annotated[list[AnyId], Query(min_length=1, max_length=100)],
        or_later: Annotated[bool, Query(description="Also those that will on a later day")] = False,
        limit: Annotated[int, Query(ge=1, le=1_000, description="How many to name for each target")] = 20,
    ) -> list[responses.TargetDependentsResponse]:
        """Lists the subscriptions that depend on each target today. `target` may be repeated."""
        targets, day = tuple(dict.fromkeys(target)), today()

        def read() -> list[responses.TargetDependentsResponse]:
            found = find_dependents(connection, targets, day, or_later=or_later)
            return [responses.TargetDependentsResponse.of(*one, limit) for one in found.items()]

        with reading_dependents, read_transaction(engine) as connection:
            return last_dependents.read(connection, clock(), (targets, day, or_later, limit), read)

    @routes.get(
        "/subscription-events", responses=PAGED, response_model=list[responses.SubscriptionEventResponse]
    )
    def events(page: Annotated[requests.SubscriptionEventQuery, Query()], cut: CutPage) -> Rows:
        """Lists what was recorded about an account's subscriptions, with who did it, in order."""
        with read_transaction(engine) as connection:
            recorded = list_events(connection, page.account, page.subscription, page.after, page.limit + 1)
        return cut(recorded, page, lambda one: one.sequence)

    @routes.get("/months", response_model=list[responses.MonthResponse], response_model_exclude_unset=True)
    def months(account: AnyId, since: requests.Day) -> list[dict[str, Any]]:
        """Lists the uptime of an account's subscriptions by month, from the month of `since` on. A month
        appears once it is closed."""
        with read_transaction(engine) as connection:
            return describe_months(connection, list_months(connection, account, since))

    @routes.get("/subscriptions/{subscription}", response_model_exclude_unset=True)
    def show(subscription: AnyId, on: date | None = None) -> responses.SubscriptionResponse:
        """Shows a subscription as it is today, or as it was or will be on a local date."""
        with read_transaction(engine) as connection:
            found, versions = read_subscription(connection, subscription), accepted_terms(connection)
        return responses.SubscriptionResponse.on_day(found, on or today(), versions)

    return routes


def _invoice_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["invoices"])

    @routes.get("/subscriptions/{subscription}/next-invoice", response_model=responses.DraftResponse | None)
    def next_invoice(subscription: AnyId) -> InvoiceDraft | None:
        """Shows the next invoice as it would be issued now; null where no further term begins and no final
        invoice is called for."""
        with read_transaction(engine) as connection:
            current = read_subscription(connection, subscription)
            term = None if rules.credits_only else next_term(connection, current)
            if term is None and (final := find_final_invoice(connection, current, rules)):
                term = final.term
            return None if term is None else preview_invoice(connection, current, term, rules)

    @routes.get("/invoices", responses=PAGED, response_model=list[responses.InvoiceResponse])
    def all_invoices(page: Annotated[requests.InvoiceQuery, Query()], cut: CutPage) -> list[Invoice]:
        """Lists invoices by number. New ones come last, so who asks for those after the last known number
        gets exactly what is new."""
        with read_transaction(engine) as connection:
            if page.account is not None:
                check_account(connection, page.account)
            if page.subscription is not None:
                check_subscription(connection, page.subscription)
            invoices = list_invoices(
                connection,
                **page.model_dump(exclude={"total", "limit"}),
                total=None if page.total is None else parse_amount(page.total),
                limit=page.limit + 1,
            )
            return list(cut(invoices, page, lambda invoice: invoice.number))

    @routes.post("/invoices")
    def issue(body: requests.IssueInvoices) -> responses.IssuedResponse:
        """Issues the invoices of all terms that begin by a date, also ahead of time."""
        _check_invoiced_here(rules)
        if body.through > add_months(local_date(clock(), rules.zone), _MAX_MONTHS_AHEAD):
            raise InvalidRequest(
                f"{body.through} is more than {_MAX_MONTHS_AHEAD} months ahead; give an earlier date"
            )
        waiting = []
        if body.subscription is None:
            with read_transaction(engine) as connection:
                pending = scan_pending_invoices(connection, rules, clock())
                to_approve = [one for one in pending if one.needs_approval and not one.final]
            waiting = [one.subscription.id for one in sorted(to_approve, key=lambda one: one.place)]

        def is_chosen(subscription: str) -> bool:
            return subscription not in waiting and body.subscription in (None, subscription)

        issued = issue_through(engine, body.through, rules, clock, is_chosen)
        metrics.INVOICES.inc(len(issued))
        with read_transaction(engine) as connection:
            pending = scan_pending_invoices(connection, rules, clock(), body.through)
            blocked = {one.blocked_by for one in pending if one.blocked_by and is_chosen(one.subscription.id)}
        return responses.IssuedResponse(issued=issued, waiting=waiting, blocked=sorted(blocked))

    last_finals, reading_finals = ChangeCache[list[str]](), Lock()

    def list_finals(connection: Connection, through: date | None) -> list[str]:
        """Every open Today asks for them."""
        day = through or local_date(clock(), rules.zone)
        with reading_finals:
            return last_finals.read(
                connection, clock(), day, lambda: list_pending_ids(connection, rules, day, only_final=True)
            )

    @routes.get("/drafts", responses=PAGED)
    def drafts(
        page: Annotated[requests.DraftQuery, Query()], cut: CutPage
    ) -> list[responses.PendingInvoiceResponse]:
        """Lists the next invoice of each subscription, if its term has begun or begins by `through`: as it
        would be issued now, and what it waits for. Those whose terms begin first come first. A final invoice
        is listed from the end of its subscription on."""
        with read_transaction(engine) as connection:
            is_of_all = page.only_final and page.account is None
            pending = list_pending_invoices(
                connection,
                rules,
                clock(),
                page.through,
                page.account,
                page.after,
                page.limit + 1,
                only_final=page.only_final,
                among=list_finals(connection, page.through) if is_of_all else None,
            )
            return [
                responses.PendingInvoiceResponse.of(
                    one, preview_invoice(connection, one.subscription, one.term, rules)
                )
                for one in cut(pending, page, lambda one: one.place)
            ]

    @routes.get("/invoices/{number}", response_model=responses.InvoiceResponse)
    def invoice(number: AnyId) -> Invoice:
        """Shows an invoice."""
        with read_transaction(engine) as connection:
            return read_invoice(connection, number)

    @routes.post("/invoices/{number}/void")
    def void(number: AnyId, body: requests.VoidInvoice) -> responses.VoidedResponse:
        """Voids an invoice, so that the credits that it used are open again."""
        replacement = void_invoice(engine, number, body.reason, rules, clock, replace=body.replace)
        return responses.VoidedResponse(voided=number, replaced_by=replacement)

    return routes


def _check_invoiced_here(rules: InvoicingRules) -> None:
    if rules.credits_only:
        raise InvalidRequest("another system issues the invoices; GARANT_BILLING_INVOICED_BY says which one")


def _final_invoice_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["invoices"])

    @routes.post("/subscriptions/{subscription}/final-invoice", response_model=responses.InvoiceResponse)
    def issue_final(subscription: AnyId) -> Invoice:
        """Issues the final invoice now, without waiting for the time to waive it, or for the last month."""
        _check_invoiced_here(rules)
        number = issue_final_invoice(engine, subscription, rules, clock)
        metrics.INVOICES.inc()
        with read_transaction(engine) as connection:
            return read_invoice(connection, number)

    @routes.post("/subscriptions/{subscription}/waivers")
    def waive(subscription: AnyId, body: requests.WaiveRise) -> responses.WaivedResponse:
        """Waives the price rises that a final invoice would charge. The same request again changes
        nothing."""
        seen = None if body.amount is None else parse_amount(body.amount)
        waived = waive_price_rises(
            engine, subscription, body.author, body.reason, clock, seen, credits_only=rules.credits_only
        )
        return responses.WaivedResponse.model_validate({"waived": waived})

    @routes.get("/subscriptions/{subscription}/waivers", response_model=list[responses.LedgerEntryResponse])
    def waivers(subscription: AnyId) -> list[LedgerEntry]:
        """Lists what was waived of price settlements, by whom and why, oldest first."""
        with read_transaction(engine) as connection:
            return list_waivers(connection, subscription)

    return routes
