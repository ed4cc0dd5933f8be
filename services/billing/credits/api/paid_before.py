"""The routes that mark credits from imported history as paid before the vendor used Garant."""

from __future__ import annotations

from collections import Counter
from datetime import date, timedelta
from typing import Any

from fastapi import APIRouter
from sqlalchemy import Engine

from garant.client.billing.paid_before import MarkedAsPaid, UnpaidCredits
from garant.errors import InvalidRequest, NotFound
from garant.events.billing import GOODWILL
from garant.money import parse_amount
from services.billing.credits.balances import compute_balances
from services.billing.credits.describe import credit_fields
from services.billing.credits.holds.imported import PAID_BEFORE_NOTE, paid_before_key
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import credit_subscription
from services.billing.credits.sums import UNANSWERED_IMPORTS, list_open_credits
from services.billing.invoices.settlements import settle_credit
from services.billing.transfers.connectors.connector import Connector
from services.billing.transfers.jobs import ask_before_payout
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.requests.billing.credits import MarkAsPaid
from shared.requests.billing.fields import Day
from shared.terms.credit_periods import credit_day, period_dates


def paid_before_routes(engine: Engine, clock: Clock, connector: Connector | None, zone: str) -> APIRouter:
    routes = APIRouter(tags=["credits"])

    @routes.get("/paid-before", response_model=UnpaidCredits)
    def preview(day: Day | None = None) -> dict[str, Any]:
        """Lists the credits that were earned before `day` and are open, held, unclaimed or expired. Without
        `day`, lists the credits from imported history that wait for an answer."""
        with read_transaction(engine) as connection:
            rows = list_open_credits(connection) if day else connection.execute(UNANSWERED_IMPORTS).all()
            entries = read_entries(connection, *{row.subscription for row in rows})
        unanswered = set() if day else {row.credit for row in rows}
        credits, totals, today = [], Counter[str](), local_date(clock(), zone)
        for balance in sorted(compute_balances(entries), key=lambda one: (one.account, one.period)):
            unpaid = balance.open + balance.claimable
            is_listed = _last_day(balance.period, zone) < day if day else balance.credit in unanswered
            if unpaid > 0 and balance.cause != GOODWILL and is_listed:
                credits.append(credit_fields(balance, today) | {"unpaid": unpaid})
                totals[balance.currency] += unpaid
        return {"credits": credits, "totals": dict(sorted(totals.items()))}

    @routes.post("/paid-before")
    def mark(body: MarkAsPaid) -> MarkedAsPaid:
        """Records that the vendor paid these credits before it used Garant. Do not release or claim a credit
        first: that is not needed, and an invoice could then deduct the credit. A credit is skipped if its
        unpaid amount differs from the amount in the request, or if it cannot be settled."""
        marked, skipped = [], {}
        for credit, seen in body.credits.items():
            key = paid_before_key(body.settlement, credit)
            try:
                if connector is not None:
                    ask_before_payout(engine, connector, credit, key, zone, clock)
                subscription, amount = credit_subscription(credit), parse_amount(seen)
                settle_credit(
                    engine, subscription, credit, amount, key, PAID_BEFORE_NOTE, clock, is_paid_before=True
                )
                marked.append(credit)
            except (InvalidRequest, NotFound) as refusal:
                skipped[credit] = str(refusal)
        return MarkedAsPaid(credits=marked, skipped=skipped)

    return routes


def _last_day(period: str, zone: str) -> date:
    """Returns the last day of a credit's month, quarter or year, or the day of its outage or missed
    deadline."""
    dates = period_dates(period)
    return dates[1] - timedelta(days=1) if dates else credit_day(period, zone) or date.max
