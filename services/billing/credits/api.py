"""The part of billing's HTTP API that is about credits."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from itertools import islice
from typing import Annotated, Any

from fastapi import APIRouter, Path, Query, Response
from sqlalchemy import Connection, Engine, Row

from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.claims.store import list_claims
from services.billing.credits.describe import credit_fields
from services.billing.credits.holds.release import (
    HeldCredit,
    list_held_credits,
    release_credit,
    release_credits,
)
from services.billing.credits.ledger import read_entries
from services.billing.credits.links import create_link, end_link, find_link, read_link
from services.billing.credits.quarantine import list_quarantined, resolve_quarantined
from services.billing.credits.search import (
    find_credits,
    list_releases,
    list_statuses,
    read_credit,
    read_last_revisions,
)
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.unsettled import list_unsettled
from services.billing.subscriptions.quota_warnings import list_warnings
from services.billing.subscriptions.store import check_subscription
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.jobs import ask_before_payout
from services.billing.transfers.schedule import retry_transfers
from services.billing.transfers.store import list_transfers, read_problem, read_references
from shared.calendar import local_date
from shared.contracts.billing.credits import (
    BookedCreditResponse,
    CreditRecordResponse,
    CreditResponse,
    CreditStatus,
    HeldCreditResponse,
    LedgerEntryResponse,
    LinkResponse,
    QuarantinedCreditResponse,
    ReleasedResponse,
)
from shared.contracts.billing.invoices import UnsettledResponse
from shared.contracts.billing.requests.credits import (
    CreditQuery,
    ReleaseCredit,
    ReleaseCredits,
    ResolveQuarantined,
    RetryTransfers,
    SettleCredit,
    TransferQuery,
)
from shared.contracts.billing.subscriptions import QuotaWarningResponse
from shared.contracts.billing.transfers import RetriedResponse, TransferResponse
from shared.database import Clock, read_transaction, write_transaction
from shared.money import parse_amount
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById, PageByNumber

QuarantineId = Annotated[int, Path(ge=1, lt=2**63)]
CreditPath = Annotated[AnyId, Path(description="The credit's id, like S-1/uptime/2026-11")]


def credit_routes(engine: Engine, clock: Clock, zone: str = "UTC") -> APIRouter:
    """Lists and shows credits, and switches their links on and off."""
    routes = APIRouter(tags=["credits"])

    @routes.get("/credits", responses=PAGED, response_model=list[BookedCreditResponse])
    def list_all(page: Annotated[CreditQuery, Query()], cut: CutPage) -> list[dict[str, Any]]:
        """Lists the credits of all subscriptions, the newest first."""
        today = local_date(clock(), zone)
        with read_transaction(engine) as connection:
            credits = find_credits(
                connection, page.status, page.account, page.search, page.after, page.limit + 1, today
            )
            references = read_references(connection, {one.subscription for one in credits})
        return [_credit_fields(one, references, today) for one in cut(credits, page, lambda one: one.number)]

    @routes.get("/credit-statuses")
    def statuses() -> list[CreditStatus]:
        """Lists the statuses that are worth filtering by: those of claims and write-offs only once there are
        such credits."""
        with read_transaction(engine) as connection:
            return list_statuses(connection)

    @routes.get("/transfers", responses=PAGED, response_model=list[TransferResponse])
    def transfers(page: Annotated[TransferQuery, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists the credits that a connector transfers to another billing system, and what hinders it."""
        with read_transaction(engine) as connection:
            rows = list_transfers(
                connection, page.after, page.limit + 1, waiting=page.waiting, only_problems=page.only_problems
            )
        return cut(rows, page, lambda one: one.number)

    @routes.post("/transfers/retry")
    def retry(body: RetryTransfers) -> RetriedResponse:
        """Has the other billing system asked about credits now, rather than when it is their turn."""
        return RetriedResponse(transfers=retry_transfers(engine, clock(), body.credit))

    @routes.put("/credits/{credit:path}/link", response_model=LinkResponse)
    def link(credit: CreditPath) -> Row[Any]:
        """Makes a link to the page that explains the credit to the customer; a credit has one at most."""
        return create_link(engine, credit, clock)

    @routes.delete("/credits/{credit:path}/link", status_code=204)
    def unlink(credit: CreditPath) -> Response:
        """Switches the link off, for good."""
        end_link(engine, credit, clock)
        return Response(status_code=204)

    @routes.get("/credits/{credit:path}", response_model=CreditRecordResponse)
    def show(credit: CreditPath) -> dict[str, Any]:
        """Shows a credit: its ledger entries, who released it, and how it was calculated."""
        with read_transaction(engine) as connection:
            return _record(connection, credit, local_date(clock(), zone))

    @routes.get("/credit-links/{number}", response_model=LinkResponse)
    def show_link(number: Annotated[int, Path(ge=1, lt=2**63)]) -> Row[Any]:
        """Shows which credit a link leads to; 404 where it was switched off."""
        with read_transaction(engine) as connection:
            return read_link(connection, number)

    return routes


def ledger_routes(
    engine: Engine, clock: Clock, connector: Connector | None = None, zone: str = "UTC"
) -> APIRouter:
    """Shows the credits of a subscription, and settles and releases them. `connector` leads to the system
    that issues the invoices."""
    routes = APIRouter(tags=["credits"])

    def balances_of(subscription: str) -> list[dict[str, Any]]:
        with read_transaction(engine) as connection:
            check_subscription(connection, subscription)
            balances = compute_balances(read_entries(connection, subscription))
        return [credit_fields(one, local_date(clock(), zone)) for one in balances]

    @routes.get("/subscriptions/{subscription}/credits", response_model=list[CreditResponse])
    def credits(subscription: AnyId) -> list[dict[str, Any]]:
        """Lists a subscription's credits: what was granted, used by invoices and settled by hand, and what is
        open."""
        return balances_of(subscription)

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
        """Records that another billing system deducted a credit, that it was paid out, or that one which
        cannot be taken back is waived."""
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
        )
        return balances_of(subscription)

    @routes.post("/subscriptions/{subscription}/releases", response_model=list[CreditResponse])
    def release(subscription: AnyId, body: ReleaseCredit) -> list[dict[str, Any]]:
        """Releases a held credit, so that the next invoice deducts it."""
        amount = None if body.amount is None else parse_amount(body.amount)
        release_credit(
            engine, subscription, body.credit, amount, body.release, body.author, body.reason, clock
        )
        return balances_of(subscription)

    return routes


def review_routes(engine: Engine, clock: Clock, *, credits_only: bool = False) -> APIRouter:
    """Lists the credits that need a decision by staff."""
    routes = APIRouter(tags=["review"])

    @routes.get("/held", responses=PAGED, response_model=list[HeldCreditResponse])
    def held(page: Annotated[PageByNumber, Query()], cut: CutPage) -> list[HeldCredit]:
        """Lists the credits on hold, which no invoice deducts until they are released."""
        with read_transaction(engine) as connection:
            rest = list_held_credits(connection, page.after, page.limit + 1)
        return list(cut(rest, page, lambda one: one.entry))

    @routes.post("/releases")
    def release_several(body: ReleaseCredits) -> ReleasedResponse:
        """Releases held credits of any subscriptions. Passes over those of which nothing, or another amount
        than the one given, is held by now."""
        amounts = {credit: parse_amount(amount) for credit, amount in body.credits.items()}
        released = release_credits(engine, amounts, body.release, body.author, body.reason, clock)
        return ReleasedResponse(credits=released)

    @routes.get("/unsettled", responses=PAGED, response_model=UnsettledResponse)
    def unsettled(page: Annotated[PageById, Query()], cut: CutPage) -> dict[str, Any]:
        """Lists what no coming invoice settles, by subscription; held credits come first. `limit` counts
        subscriptions."""
        with read_transaction(engine) as connection:
            every = list_unsettled(connection, page.after, credits_only=credits_only)
            next_ones = list(islice(every, page.limit + 1))
        shown = cut(next_ones, page, lambda one: one.subscription)
        credits = [credit for one in shown for credit in one.credits]
        return {
            "credits": sorted(credits, key=lambda credit: credit.reason != "over-limit"),
            "invoices_after_end": [invoice for one in shown for invoice in one.invoices_after_end],
        }

    @routes.get("/quarantine", responses=PAGED, response_model=list[QuarantinedCreditResponse])
    def quarantine(page: Annotated[PageByNumber, Query()], cut: CutPage) -> Sequence[Row[Any]]:
        """Lists credits that contradict the ledger and wait for a decision."""
        with read_transaction(engine) as connection:
            quarantined = list_quarantined(connection, page.after, page.limit + 1)
        return list(cut(quarantined, page, lambda one: one.id))

    @routes.post("/quarantine/{id}/resolution", status_code=204)
    def resolve(id: QuarantineId, body: ResolveQuarantined) -> Response:
        """Records the decision on a credit in quarantine."""
        with write_transaction(engine) as connection:
            resolve_quarantined(connection, id, body.resolution, clock)
        return Response(status_code=204)

    return routes


def _credit_fields(balance: CreditBalance, references: dict[str, str], today: date) -> dict[str, Any]:
    return {**credit_fields(balance, today), "reference": references.get(balance.credit)}


def _record(connection: Connection, credit: str, today: date) -> dict[str, Any]:
    balance, entries = read_credit(connection, credit)
    held = list_held_credits(connection, subscription=balance.subscription) if balance.held else []
    return {
        **_credit_fields(balance, read_references(connection, [balance.subscription]), today),
        "entries": entries,
        "releases": list_releases(connection, balance.subscription, credit),
        "claims": [one for one in list_claims(connection, balance.subscription) if one.credit == credit],
        "hold": next((one for one in held if one.credit == credit), None),
        "link": find_link(connection, credit),
        "transfer_problem": read_problem(connection, credit),
        "event": read_last_revisions(connection, [credit])[credit],
    }
