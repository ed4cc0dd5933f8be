"""The routes for invoices, credit notes, and their PDFs and emails."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from heapq import nsmallest
from typing import Annotated, Any

from fastapi import APIRouter, Query, Response
from msgspec import structs
from sqlalchemy import Connection, Engine, Row

from garant.client.billing.credits import LedgerEntryResponse
from garant.client.billing.invoices import (
    CreditNoteResponse,
    DraftResponse,
    InvoiceResponse,
    IssuedResponse,
    PendingInvoiceResponse,
    ResentResponse,
    UndeliveredResponse,
    VoidedResponse,
    WaivedResponse,
)
from garant.client.billing.subscriptions import BillingPeriodChange, CancellationPreview
from garant.errors import InvalidRequest
from garant.money import parse_amount
from garant.time import Instant
from services.billing import metrics
from services.billing.credits.balances import LedgerEntry
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.billing_period import change_billing_period
from services.billing.invoices.cancellation_preview import preview_cancellation
from services.billing.invoices.credit_notes import list_credit_notes
from services.billing.invoices.documents.pdf import render_pdf
from services.billing.invoices.draft import InvoiceDraft
from services.billing.invoices.export import list_export_rows, write_export_csv
from services.billing.invoices.issue import issue_final_invoice, issue_through, void_invoice
from services.billing.invoices.preview import preview_invoice
from services.billing.invoices.price_waivers import list_waivers, waive_price_rises
from services.billing.invoices.schedule import (
    PendingInvoice,
    find_next_invoice,
    list_pending_invoices,
    scan_pending_invoices,
)
from services.billing.invoices.store import Invoice, list_invoices, read_document, read_invoice
from services.billing.invoices.undelivered import list_undelivered, resend_document
from services.billing.subscriptions.state import apply_event
from services.billing.subscriptions.store import check_account, check_subscription, read_subscription
from services.billing.summaries import DRAFTS_AHEAD, read_summaries
from shared.calendar import add_months, local_date, month_of
from shared.database import Clock, read_transaction
from shared.requests.billing.invoices import (
    CreditNoteQuery,
    DraftQuery,
    ExportQuery,
    InvoiceQuery,
    IssueInvoices,
    VoidInvoice,
    WaiveRise,
)
from shared.requests.billing.subscriptions import CancelSubscription, ChangeBillingPeriod
from shared.web.api import AnyId, IdempotencyKey, file_responses
from shared.web.paging import PAGED, CutPage, PageById

_MAX_MONTHS_AHEAD = 24
"""How many months ahead invoices may be issued. Without this limit, a mistyped date could issue years of
invoices."""


def invoice_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["invoices"])

    @routes.get("/subscriptions/{subscription}/next-invoice", response_model=DraftResponse | None)
    def next_invoice(subscription: AnyId) -> InvoiceDraft | None:
        """Shows the subscription's next invoice as it would be issued now. Returns null if no billing period
        is left to invoice and no final invoice is needed."""
        with read_transaction(engine) as connection:
            current = read_subscription(connection, subscription)
            term = find_next_invoice(connection, current, rules)
            return None if term is None else preview_invoice(connection, current, term, rules)

    @routes.get("/invoices", responses=PAGED, response_model=list[InvoiceResponse])
    def all_invoices(page: Annotated[InvoiceQuery, Query()], cut: CutPage) -> list[Invoice]:
        """Lists invoices in the order of their numbers. New invoices come last, so a client can poll for new
        invoices by passing the last number that it has seen as `after`."""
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

    @routes.get("/invoice-export", response_class=Response, responses=file_responses("text/csv"))
    def export(query: Annotated[ExportQuery, Query()]) -> Response:
        """Exports the invoices, credit notes and voids in a date range as CSV. The default is last month."""
        today = local_date(clock(), rules.zone)
        last = query.through or (today if query.first else month_of(today) - timedelta(days=1))
        if (first := query.first or month_of(last)) > last:
            raise InvalidRequest(f"the range begins on {first} and ends on {last}; give a later end")
        with read_transaction(engine) as connection:
            rows = list_export_rows(connection, first, last, rules.zone)
        headers = {"Content-Disposition": f'attachment; filename="invoices-{first}-to-{last}.csv"'}
        return Response(write_export_csv(rows, query.csv_format), media_type="text/csv", headers=headers)

    @routes.post("/invoices")
    def issue(body: IssueInvoices) -> IssuedResponse:
        """Issues the invoices of all billing periods that begin on or before the date `through`, which may be
        in the future."""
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
        return IssuedResponse(issued=issued, waiting=waiting, blocked=sorted(blocked))

    @routes.get("/drafts", responses=PAGED)
    def drafts(page: Annotated[DraftQuery, Query()], cut: CutPage) -> list[PendingInvoiceResponse]:
        """Lists the next invoice of each subscription as it would be issued now, and what the invoice is
        waiting for.

        An invoice is listed once its billing period has begun, or if the period begins on or before
        `through`. A final invoice is listed once its subscription has ended. The earliest billing periods
        come first.
        """
        with read_transaction(engine) as connection:
            pending = list_pending_invoices(
                connection,
                rules,
                clock(),
                page.through,
                page.account,
                page.after,
                page.limit + 1,
                only_final=page.only_final,
                among=_choose_drafts(connection, rules, clock(), page),
            )
            return [
                describe_pending(one, preview_invoice(connection, one.subscription, one.term, rules))
                for one in cut(pending, page, lambda one: one.place)
            ]

    @routes.get("/invoices/{number}", response_model=InvoiceResponse)
    def invoice(number: AnyId) -> Invoice:
        """Shows the invoice with this number as JSON. `GET /invoices/{number}/pdf` returns its PDF."""
        with read_transaction(engine) as connection:
            return read_invoice(connection, number)

    @routes.post("/invoices/{number}/void")
    def void(number: AnyId, body: VoidInvoice) -> VoidedResponse:
        """Voids an invoice, so that the credits that it used are open again."""
        replacement = void_invoice(
            engine, number, body.reason, rules, clock, replace=body.replace, after_end=body.after_end
        )
        return VoidedResponse(voided=number, replaced_by=replacement)

    return routes


def _choose_drafts(
    connection: Connection, rules: InvoicingRules, now: Instant, page: DraftQuery
) -> list[str] | None:
    """Returns the ids of the subscriptions that can be on this page of drafts, according to the cached
    summaries. Returns None if the summaries cannot answer this query."""
    latest = local_date(now, rules.zone) + DRAFTS_AHEAD
    if page.account is not None or (page.through and (page.only_final or page.through > latest)):
        return None
    summaries = read_summaries(connection, rules, now)
    if page.only_final:
        return summaries.with_final_invoice
    later = ((one.place, id) for id, one in summaries.by_id.items() if one.place > page.after)
    return [id for _, id in nsmallest(page.limit + 1, later)]


def _check_invoiced_here(rules: InvoicingRules) -> None:
    if rules.credits_only:
        raise InvalidRequest("another system issues the invoices; see `garant seller issuer`")


def final_invoice_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["invoices"])

    @routes.post("/subscriptions/{subscription}/final-invoice", response_model=InvoiceResponse)
    def issue_final(subscription: AnyId) -> Invoice:
        """Issues the subscription's final invoice now. Normally, billing first gives staff some days to waive
        the invoice, and waits for the last month to be closed. This request skips both waits."""
        _check_invoiced_here(rules)
        number = issue_final_invoice(engine, subscription, rules, clock)
        metrics.INVOICES.inc()
        with read_transaction(engine) as connection:
            return read_invoice(connection, number)

    @routes.post("/subscriptions/{subscription}/waivers")
    def waive(subscription: AnyId, body: WaiveRise) -> WaivedResponse:
        """Waives the price rises that a final invoice would charge. Repeating the request changes nothing."""
        seen = None if body.amount is None else parse_amount(body.amount)
        waived = waive_price_rises(
            engine, subscription, body.author, body.reason, clock, seen, credits_only=rules.credits_only
        )
        return WaivedResponse.model_validate({"waived": waived})

    @routes.get("/subscriptions/{subscription}/waivers", response_model=list[LedgerEntryResponse])
    def waivers(subscription: AnyId) -> list[LedgerEntry]:
        """Lists the charges for price changes that staff have waived, oldest first, each with its author and
        reason."""
        with read_transaction(engine) as connection:
            return list_waivers(connection, subscription)

    return routes


def document_routes(engine: Engine) -> APIRouter:
    """Builds the routes that list credit notes and return PDFs. `customer_routes` includes these routes under
    its own OpenAPI tag."""
    routes = APIRouter()

    @routes.get("/credit-notes", responses=PAGED, response_model=list[CreditNoteResponse])
    def credit_notes(page: Annotated[CreditNoteQuery, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists credit notes in the order of their numbers. A credit note cancels a voided invoice, or
        refunds the credit that was left when a subscription ended."""
        with read_transaction(engine) as connection:
            found = list_credit_notes(
                connection, page.account, page.after, page.limit + 1, newest_first=page.newest_first
            )
        return cut(found, page, lambda one: one.number)

    @routes.get(
        "/invoices/{number}/pdf", response_class=Response, responses=file_responses("application/pdf")
    )
    def pdf(number: AnyId) -> Response:
        """Shows an invoice or credit note as the customer gets it: PDF/A-3 with Factur-X inside."""
        with read_transaction(engine) as connection:
            document = read_document(connection, number)
        headers = {"Content-Disposition": f'inline; filename="{document.number}.pdf"'}
        return Response(render_pdf(document), media_type="application/pdf", headers=headers)

    return routes


def invoice_email_routes(engine: Engine, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["invoices"])

    @routes.get("/undelivered-invoices", responses=PAGED, response_model=list[UndeliveredResponse])
    def undelivered(page: Annotated[PageById, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists valid invoices and credit notes whose email bounced or was refused, by number."""
        with read_transaction(engine) as connection:
            found = list_undelivered(connection, page.after, page.limit + 1)
        return cut(found, page, lambda one: one.number)

    @routes.post("/invoices/{number}/resend", status_code=202)
    def resend(number: AnyId) -> ResentResponse:
        """Emails an invoice or credit note again, to the address that the customer has now."""
        return ResentResponse(number=number, to=resend_document(engine, number, clock))

    return routes


def describe_pending(pending: PendingInvoice, draft: InvoiceDraft) -> PendingInvoiceResponse:
    month = pending.waits_for_month
    return PendingInvoiceResponse.model_validate(
        {
            **structs.asdict(draft),
            "vat": draft.vat,
            "is_final": draft.is_final,
            "not_before": pending.not_before,
            "quiet_until": pending.quiet_until,
            "needs_void": pending.final is not None and pending.final.blocked_by is not None,
            "account": pending.subscription.started.account,
            "uninvoiced_terms": pending.uninvoiced_terms,
            "needs_approval": pending.needs_approval,
            "waits_for_month": None if month is None else f"{month:%Y-%m}",
            "issue_at": pending.issue_at,
            "blocked_by": pending.blocked_by,
            "blocked_code": pending.blocked_code,
            "needs_invoice_from": pending.blocked_code == "restored",
        },
        from_attributes=True,
    )


def ending_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    """Builds the routes about a subscription's end that depend on its invoices."""
    routes = APIRouter(tags=["subscriptions"])

    @routes.post("/subscriptions/{subscription}/cancellation/check")
    def check_cancellation(subscription: AnyId, body: CancelSubscription) -> CancellationPreview:
        """Checks a cancellation, and shows the credit that would lapse with it, and the invoices for
        billing periods from the end on. Nothing is changed."""
        with read_transaction(engine) as connection:
            before = read_subscription(connection, subscription)
            after = apply_event(before, body.to_event(before.started.account, subscription))
            return preview_cancellation(connection, after, local_date(clock(), rules.zone))

    @routes.post("/subscriptions/{subscription}/billing-period")
    def change_period(
        subscription: AnyId, body: ChangeBillingPeriod, key: IdempotencyKey = None
    ) -> BillingPeriodChange:
        """Changes the billing period: ends the subscription, and starts a successor whose invoices deduct the
        unused prepaid days and the open credits. Repeating the request changes nothing. To undo the change,
        withdraw the subscription's cancellation."""
        return change_billing_period(engine, subscription, body, rules, clock, key)

    return routes
