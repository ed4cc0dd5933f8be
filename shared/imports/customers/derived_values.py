"""Works out a row's price, billing period, start and end from seats, status, trial and the current period.

Each function changes a row's `values`, in which dates and amounts are text, and yields its findings.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from typing import Any

from garant.choices import TERM_MONTHS
from garant.events.subscriptions import MAX_PRICE
from garant.money import format_amount, parse_amount
from shared.imports.customers.findings import Finding, finding

_DAYS_A_MONTH = 365.25 / 12


def derive_price(values: dict[str, Any], price_per: str) -> Iterator[Finding]:
    """Multiplies the price by the quantity if `price_per` is "seat". Headers do not show whether a price is
    per seat, so a quantity other than 1 yields a problem if `price_per` is empty."""
    if "price" not in values or values.get("quantity", 1) == 1 or price_per == "subscription":
        return
    total = parse_amount(values["price"]) * values["quantity"]
    if not price_per:
        yield finding("price_per", "price", price=values["price"], quantity=values["quantity"])
    elif total >= MAX_PRICE:
        yield finding("invalid", "quantity", reason="the total is too large for a price; correct it")
    else:
        values["price"] = format_amount(total)


def derive_start(values: dict[str, Any]) -> None:
    """If a subscription begins with a trial, moves its `starts_on` to the end of the trial."""
    if values.get("status") == "trial" and "period_end" in values:
        values.setdefault("trial_end", values["period_end"])
    if (start := values.get("starts_on")) and values.get("trial_start", start) <= start:
        values["starts_on"] = max(start, values.get("trial_end", start))


def derive_term(values: dict[str, Any]) -> Iterator[Finding]:
    """Sets the billing period from an interval and a count: "month" and 3 make a quarter. If the export has
    no count, the current period's dates may show a longer period than the interval. That longer period is
    used if it spans whole months. Otherwise a problem is yielded."""
    if "term" not in values:
        return
    months = TERM_MONTHS[values["term"]] * values.get("interval_count", 1)
    start, end = values.get("period_start"), values.get("period_end")
    if "interval_count" not in values and start and end and end > values.get("trial_end", ""):
        length = (date.fromisoformat(end) - date.fromisoformat(start)).days / _DAYS_A_MONTH
        if round(length) > months:
            is_clear = abs(length - round(length)) < 0.1
            months = round(length) if is_clear else months
            yield finding("period_from_dates" if is_clear else "longer_period", "term", start=start, end=end)
    elif "interval_count" not in values and "price_id" in values and months == 1:
        yield finding("period_unchecked", "term")
    if term := next((term for term in TERM_MONTHS if TERM_MONTHS[term] == months), None):
        values["term"] = term
    else:
        yield finding("other_period", "term", months=months)


def derive_end(values: dict[str, Any]) -> Iterator[Finding]:
    """Sets the end date, or yields a problem if a cancelled subscription has none. The day of the
    cancellation is not used, because the service usually continues for a while."""
    is_ending = values.get("cancel_at_period_end")
    if end := values.get("ended_on") or values.get("ends_on") or (is_ending and values.get("period_end")):
        values["ends_on"] = max(end, values.get("starts_on", end)) if "trial_end" in values else end
    elif is_ending or values.get("status") == "cancelled" or "cancelled_on" in values:
        yield finding("end_unknown", "ends_on")
