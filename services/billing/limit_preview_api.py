"""Says which credits the daily limits would hold if they were granted now. Nothing is booked."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date

from fastapi import APIRouter
from pydantic import BaseModel, ConfigDict, Field
from sqlalchemy import Connection, Engine, func, select

from services.billing.api_requests import SignedMoney
from services.billing.credit_ledger import CHECK_OF_ENTRY, IS_HELD
from services.billing.credit_limits import CreditLimits, GrantedToday, check_limits
from services.billing.tables import EVENT_OUTBOX, ledger_entries, limit_checks
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.http import AnyId
from shared.money import Amount, parse_amount

Revision = tuple[AnyId, AnyId, AnyId, SignedMoney]


class ProposedRevisions(BaseModel):
    model_config = ConfigDict(extra="forbid")
    revisions: list[Revision] = Field(description="Each with account, credit, currency and amount, in order")


class LimitPreviewResponse(BaseModel):
    held: list[str] = Field(description="The credits that would be held")
    unpublished_events: int = Field(description="Changes of subscriptions that are not on Kafka yet")


def limit_preview_routes(engine: Engine, limits: CreditLimits, clock: Clock) -> APIRouter:
    """The route."""
    routes = APIRouter(tags=["credits"])

    @routes.post("/credit-limits/preview")
    def preview(body: ProposedRevisions) -> LimitPreviewResponse:
        """Says which of these credits would be held if they were granted now. Nothing is booked."""
        with read_transaction(engine) as connection:
            today = local_date(clock(), limits.zone)
            held = _find_held(connection, body.revisions, today, limits) if body.revisions else []
            return LimitPreviewResponse(
                held=held, unpublished_events=EVENT_OUTBOX.count_unsent(connection)[0]
            )

    return routes


def _find_held(
    connection: Connection, revisions: Iterable[Revision], day: date, limits: CreditLimits
) -> list[str]:
    """Checks the revisions one after the other as the ledger does, from what it has booked on `day`."""
    entry, check = ledger_entries.c, limit_checks.c
    sums = select(entry.credit, func.sum(entry.amount)).join_from(
        ledger_entries, limit_checks, CHECK_OF_ENTRY
    )
    on_hold = {row[0]: int(row[1]) for row in connection.execute(sums.where(IS_HELD).group_by(entry.credit))}
    to_account: dict[tuple[str, str], Amount] = {}
    to_all: dict[str, Amount] = {}
    for row in connection.execute(select(limit_checks).where(check.day == day).order_by(check.entry)):
        to_account[row.account, row.currency], to_all[row.currency] = (
            row.granted_to_account,
            row.granted_to_all,
        )
    held = set()
    for account, credit, currency, text in revisions:
        amount = parse_amount(text)
        granted = GrantedToday(
            to_account.get((account, currency), Amount(0)), to_all.get(currency, Amount(0))
        )
        result = check_limits(amount, Amount(on_hold.get(credit, 0)), granted, limits)
        to_account[account, currency], to_all[currency] = result.granted.account, result.granted.all_accounts
        if result.hold_reason is not None:
            on_hold[credit] = on_hold.get(credit, 0) + amount
            held.add(credit)
    return sorted(credit for credit in held if on_hold[credit] > 0)
