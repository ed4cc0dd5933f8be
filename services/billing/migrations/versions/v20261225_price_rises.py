"""Records the price rises that release 0.1.0 waived, so that no final invoice charges them.

That release dropped a rise as soon as no next invoice was to come, and kept no record of it. The sums are
repeated here because a migration must not change when the service's code does.
"""

from __future__ import annotations

import json
from calendar import monthrange
from collections import Counter
from datetime import date, timedelta
from decimal import Decimal
from itertools import groupby
from typing import Any

import sqlalchemy as sa
from alembic import op

revision = "20261225_price_rises"
down_revision = "20261225_restored_events"
branch_labels = None
depends_on = None

_EVENTS = sa.text(
    "SELECT subscription, recorded_at, event FROM subscription_events ORDER BY subscription, sequence"
)
_LINES = sa.text(
    "SELECT i.term_start, i.term_end, v.number AS void, v.after_end, l.kind, l.amount, l.period"
    " FROM invoices i JOIN invoice_lines l ON l.number = i.number LEFT JOIN voids v ON v.number = i.number"
    " WHERE i.subscription = :id ORDER BY i.edition"
).columns(term_start=sa.Date, term_end=sa.Date)
_INVOICE_FROM = sa.text(
    "SELECT invoice_from FROM invoice_starts WHERE subscription = :id ORDER BY sequence DESC LIMIT 1"
).columns(invoice_from=sa.Date)
_SETTLED = sa.text("SELECT period, amount FROM ledger_entries WHERE subscription = :id AND cause = 'price'")
_WAIVE = sa.text(
    "INSERT INTO ledger_entries"
    " (kind, account, subscription, credit, amount, currency, booked_at, cause, period, settlement_key, note)"
    " VALUES ('settlement', :account, :id, :credit, :amount, :currency, :at, 'price', :period, :key,"
    " 'waived: release 0.1.0 issued no final invoices')"
)


def upgrade() -> None:
    connection = op.get_bind()
    for id, group in groupby(connection.execute(_EVENTS).all(), lambda row: row.subscription):
        rows = list(group)
        events = [json.loads(row.event) for row in rows]
        payer = {name: events[0][name] for name in ("account", "currency")}
        for period, amount in _find_waived(connection, id, events).items():
            names = {"credit": f"{id}/price/{period}", "key": f"waiver/{period}/0.1.0", "period": period}
            connection.execute(
                _WAIVE, {"id": id, "amount": amount, "at": rows[-1].recorded_at, **payer, **names}
            )


def _find_waived(connection: sa.Connection, id: str, events: list[dict[str, Any]]) -> dict[str, int]:
    """The rises of a subscription that gets no next invoice, by the first date of their terms."""
    ends = [one.get("ends_on") for one in events if one["type"] == "SubscriptionCancelled"]
    changes = [one for one in events[1:] if one.get("price") is not None]
    if not changes or not ends or ends[-1] is None:
        return {}
    started, end = events[0], date.fromisoformat(ends[-1])
    lines = connection.execute(_LINES, {"id": id}).all()
    if not lines or _has_next_invoice(started, end, lines, connection.scalar(_INVOICE_FROM, {"id": id})):
        return {}
    fees, settled = Counter[tuple[date, date]](), Counter[str]()
    for line in lines:
        if line.void is None and line.kind == "fee":
            fees[line.term_start, line.term_end] += line.amount
        # An invoice after the end is yet to be voided, and a rise on it would have been waived then.
        elif line.void is None and line.kind == "price-settlement":
            settled[line.period] += line.amount if line.term_start < end else min(line.amount, 0)
    for period, amount in connection.execute(_SETTLED, {"id": id}):
        settled[period] += amount
    prices = [(started["starts_on"], started["price"])]
    prices += sorted(((one["effective_on"], one["price"]) for one in changes), key=lambda one: one[0])
    rises = {
        str(term[0]): _price_difference(prices, term, end, fee) - settled[str(term[0])]
        for term, fee in sorted(fees.items())
    }
    return {period: amount for period, amount in rises.items() if amount > 0}


def _has_next_invoice(started: dict[str, Any], end: date, lines: Any, invoice_from: date | None) -> bool:
    voided_after_end = {line.term_start: line.after_end for line in lines}  # the last edition counts
    first, months = date.fromisoformat(started["starts_on"]), 12 if started["term"] == "year" else 1
    last, index = max(voided_after_end), 0
    while (start := _add_months(first, months * index)) < end:
        if (start > last or voided_after_end.get(start)) and start >= (invoice_from or first):
            return True
        index += 1
    return False


def _price_difference(prices: list[tuple[str, str]], term: tuple[date, date], end: date, fee: int) -> int:
    beyond_fee = 0
    for number in range((min(term[1], end) - term[0]).days):
        day = str(term[0] + timedelta(days=number))
        price = next(price for since, price in reversed(prices) if since <= day)
        beyond_fee += int(Decimal(price) * 100) - fee
    days = (term[1] - term[0]).days
    rounded = (2 * abs(beyond_fee) + days) // (2 * days)  # halves go away from zero
    return -rounded if beyond_fee < 0 else rounded


def _add_months(anchor: date, months: int) -> date:
    """Returns `anchor` moved by whole months. If that month is too short, returns its last day."""
    year, month = divmod(anchor.year * 12 + anchor.month - 1 + months, 12)
    return date(year, month + 1, min(anchor.day, monthrange(year, month + 1)[1]))
