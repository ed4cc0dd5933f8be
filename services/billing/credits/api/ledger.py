"""The routes that list a subscription's credits and ledger entries, and that settle or release credits."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Annotated, Any

from fastapi import APIRouter, Query
from sqlalchemy import Engine, Row

from garant.client.billing.credits import CreditResponse, LedgerEntryResponse
from garant.client.billing.subscriptions import QuotaWarningResponse
from garant.errors import InvalidRequest
from garant.money import parse_amount
from services.billing.credits.balances import LedgerEntry, compute_balances
from services.billing.credits.describe import credit_fields
from services.billing.credits.holds.release import release_credit
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import find_unlisted_credits
from services.billing.invoices.settlements import settle_credit, undo_settlement
from services.billing.subscriptions.quota_warnings import list_warnings
from services.billing.subscriptions.store import check_subscription
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.jobs import ask_before_payout
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import ReleaseCredit, SettleCredit, UndoSettlement
from shared.terms.credit_periods import limit_document_dates
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageByNumber


def ledger_routes(
    engine: Engine, clock: Clock, connector: Connector | None = None, zone: str = "UTC"
) -> APIRouter:
    """Builds the routes that list, settle and release the credits of a subscription. `connector` is the
    client of the external billing system that issues the invoices, if there is such a system."""
    routes = APIRouter(tags=["credits"])

    def balances_of(subscription: str, only_listed: bool = False) -> list[dict[str, Any]]:
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            balances = compute_balances(read_entries(connection, subscription))
            unlisted = find_unlisted_credits(connection, [subscription]) if only_listed else set()
        today = local_date(clock(), zone)
        return [credit_fields(one, today) for one in balances if one.credit not in unlisted]

    @routes.get("/subscriptions/{subscription}/credits", response_model=list[CreditResponse])
    def credits(subscription: AnyId) -> list[dict[str, Any]]:
        """Lists a subscription's credits, each with the amounts that were granted, deducted by invoices and
        settled by hand, and the amount that is still open. A late response's credit that was withdrawn before
        anybody acted on it is left out."""
        return balances_of(subscription, only_listed=True)

    @routes.get(
        "/subscriptions/{subscription}/ledger",
        responses=PAGED,
        response_model=list[LedgerEntryResponse],
    )
    def ledger(
        subscription: AnyId, page: Annotated[PageByNumber, Query()], cut: CutPage
    ) -> list[LedgerEntry]:
        """Lists a subscription's ledger entries, in the order in which they were booked."""
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            entries = read_entries(connection, subscription)
        rest = [entry for entry in entries if entry.sequence > page.after]
        return list(cut(rest, page, lambda entry: entry.sequence))

    @routes.get("/subscriptions/{subscription}/quota-warnings", response_model=list[QuotaWarningResponse])
    def quota_warnings(subscription: AnyId) -> Sequence[Row[Any]]:
        """Lists when a subscription's support quota ran low, and when it recovered; oldest first."""
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            return list_warnings(connection, subscription)

    @routes.post("/subscriptions/{subscription}/settlements", response_model=list[CreditResponse])
    def settle(subscription: AnyId, body: SettleCredit) -> list[dict[str, Any]]:
        """Records that a credit was settled without an invoice from Garant: another billing system deducted
        it, or staff paid it out. If a credit is lowered after its deduction, the customer owes the
        difference. To waive that debt, send a negative amount without a `document`."""
        if body.document_date:
            periods = (one["period"] for one in balances_of(subscription) if one["credit"] == body.credit)
            limits = limit_document_dates(next(periods, ""), zone, local_date(clock(), zone))
            _check_date(body.document_date, *limits)
        if connector is not None and body.document is None:
            ask_before_payout(engine, connector, body.credit, body.settlement, zone, clock)
        settle_credit(
            engine,
            subscription,
            body.credit,
            parse_amount(body.amount),
            body.settlement,
            body.reason or f"deducted by {body.document}",
            clock,
            document=body.document,
            document_date=body.document_date,
        )
        return balances_of(subscription)

    @routes.post("/settlements/undo", status_code=204)
    def undo(body: UndoSettlement) -> None:
        """Undoes a manual settlement, so that its amount is open again. Repeating this has no effect."""
        undo_settlement(engine, body.credit, body.entry, body.author, body.reason, clock)

    @routes.post("/subscriptions/{subscription}/releases", response_model=list[CreditResponse])
    def release(subscription: AnyId, body: ReleaseCredit) -> list[dict[str, Any]]:
        """Releases a held credit, so that the next invoice deducts it."""
        amount = None if body.amount is None else parse_amount(body.amount)
        release_credit(
            engine, subscription, body.credit, amount, body.release, body.author, body.reason, clock
        )
        return balances_of(subscription)

    return routes


def _check_date(day: date, first: date, last: date) -> None:
    if not first <= day <= last:
        when = "far in the future" if day > last else "long before the credit arose"
        raise InvalidRequest(f"the document's date {day} is {when}; check that date. Nothing was settled")
