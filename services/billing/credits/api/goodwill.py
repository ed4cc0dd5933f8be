"""The routes that give goodwill credits, take them back, and sum them for reports."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Any

from fastapi import APIRouter
from msgspec.structs import asdict
from sqlalchemy import Engine, select, text

from garant.client.billing.credits import GoodwillResponse, GoodwillSums
from garant.client.fields import Time
from garant.errors import InvalidRequest
from garant.events import CreditDecision
from garant.events.billing import GOODWILL
from garant.money import Amount, format_amount
from garant.time import parse_instant
from services.billing.credits.api.limit_preview import find_held
from services.billing.credits.goodwill import (
    GIVEN,
    plan_goodwill,
    plan_withdrawal,
    read_given_together,
    sum_recent,
)
from services.billing.credits.ledger import book_decided, lock_bookings, reverse_write_offs
from services.billing.credits.limits import CreditLimits
from services.billing.credits.search import read_credit
from services.billing.credits.write_offs.entries import IS_DECLINE
from services.billing.tables import IS_GOODWILL, ledger_entries
from shared.calendar import local_date
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.billing.credits import GiveGoodwill, WithdrawGoodwill
from shared.web.api import AnyId


def goodwill_routes(engine: Engine, limits: CreditLimits, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.post("/goodwill", response_model=GoodwillResponse)
    def give(body: GiveGoodwill) -> dict[str, Any]:
        """Gives a goodwill credit to each of the subscriptions. A refused request gives no credits."""
        with (read_transaction if body.dry_run else write_transaction)(engine) as connection:
            if not body.dry_run:
                # Subscriptions are not locked: the credits are new, and PostgreSQL cannot hold so many locks.
                lock_bookings(connection)
            now, is_first = clock(), not connection.scalar(select(GIVEN.exists()))
            planned, is_repeat = plan_goodwill(connection, body, now, limits.zone)
            credits = [one.credit for one in planned]
            new = [(one.account, one.credit, one.currency, format_amount(one.total)) for one in credits]
            held = set(() if is_repeat else find_held(connection, new, local_date(now, limits.zone), limits))
            recent = Counter[str]() if is_repeat else sum_recent(connection, body.at, now)
            if not (body.dry_run or is_repeat):
                book_decided(connection, planned, limits)
        lines = [
            asdict(one) | {"held": one.credit in held, "earlier": recent[one.subscription]} for one in credits
        ]
        return _add_totals(lines) | {"is_first": is_first, "is_repeat": is_repeat}

    @routes.post("/goodwill/withdrawals", response_model=GoodwillResponse)
    def withdraw(body: WithdrawGoodwill) -> dict[str, Any]:
        """Withdraws goodwill, and lists the credits that this request withdrew. Any amount that the customer
        has already received is offset against later credits, as after a correction."""
        with read_transaction(engine) as connection:
            if read_credit(connection, body.credit)[0].cause != GOODWILL:
                raise InvalidRequest(f"{body.credit} is not goodwill; see `garant credit decline`")
            together = read_given_together(connection, body.credit.rpartition("/")[2])
        lines = []
        for row in (one for one in together if body.all or one.credit == body.credit):
            with write_transaction(engine) as connection:
                lock_bookings(connection, [row.subscription])
                balance, _ = read_credit(connection, row.credit)
                if balance.granted:
                    lines.append(row._asdict() | {"received": balance.used + balance.settled})
                if balance.granted and not body.dry_run:
                    decision = CreditDecision(GOODWILL, Amount(0), body.reason, body.author, clock())
                    book_decided(connection, [plan_withdrawal(connection, row.credit, decision)], limits)
                    reverse_write_offs(connection, row.subscription, decision.at)
        return _add_totals(lines) | {"is_repeat": not lines}

    @routes.get("/goodwill", response_model=GoodwillSums)
    def sum_up(
        first: AnyId = "0000-01",
        last: AnyId = "9999-12",
        account: AnyId | None = None,
        as_of: Time | None = None,
    ) -> Any:
        """Sums the goodwill given from the month `first` to `last`, without withdrawn or declined amounts.
        With `as_of`, only what had been booked by then counts."""
        total = Counter[str]()
        months, accounts = defaultdict[str, Counter[str]](Counter), defaultdict[str, Counter[str]](Counter)
        query = select(*ledger_entries.c["account", "period", "currency", "amount"])
        query = query.where((ledger_entries.c.kind == "credit") | IS_DECLINE)
        if as_of is not None:
            query = query.where(ledger_entries.c.booked_at <= as_of)
        with read_transaction(engine) as connection:
            for row in connection.execute(query.where(text(IS_GOODWILL))):
                month = f"{local_date(parse_instant(row.period), limits.zone):%Y-%m}"
                if first <= month <= last and account in (None, row.account):
                    for sums in (total, months[month], accounts[row.account]):
                        sums[row.currency] += row.amount
        return {"total": total, "months": months, "accounts": accounts}

    return routes


def _add_totals(credits: list[dict[str, Any]]) -> dict[str, Any]:
    totals = Counter[str]()
    for one in credits:
        totals[one["currency"]] += one["amount"]
    return {"credits": credits, "totals": totals}
