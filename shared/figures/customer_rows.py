"""Sums up each customer's subscriptions in one row of the list, and sorts the rows."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from datetime import date
from decimal import Decimal
from fractions import Fraction
from itertools import filterfalse
from typing import Any

from msgspec import Struct

from garant.choices import TERM_MONTHS
from garant.client.billing.customers import CustomerPage
from garant.client.billing.subscriptions import SubscriptionSummary
from garant.client.status.budgets import CurrentUptime
from garant.money import format_amount, parse_amount, round_half_up
from shared.user_input.words import fold_text


class Price(Struct, frozen=True, gc=False):
    """A customer's total price in one currency. `annual` is the yearly amount in hundredths. The total is
    shown per `term`, the subscriptions' longest billing period. A shorter period could need rounding."""

    currency: str
    annual: int
    term: str

    @property
    def price(self) -> str:
        return format_amount(self.annual * TERM_MONTHS[self.term] // 12)

    @property
    def monthly(self) -> str:
        return format_amount(round_half_up(Fraction(self.annual, 12)))


class CustomerRow(Struct, gc=False):
    """A row of the customer list. `starts_on` is set only for a future customer, and `ended_on` only for a
    former customer. The plan "" means the base terms."""

    account: str
    name: str
    plans: list[str] = []
    prices: list[Price] = []
    uptime: CurrentUptime | None = None
    starts_on: date | None = None
    ended_on: date | None = None


def build_rows(
    names: Mapping[str, str],
    subscriptions: Iterable[SubscriptionSummary],
    uptimes: Iterable[CurrentUptime],
    today: date,
) -> list[CustomerRow]:
    sold = defaultdict(list)
    for one in subscriptions:
        sold[one.account].append(one)
    worst = find_worst_uptimes(uptimes)
    rows = [CustomerRow(account, name, uptime=worst.get(account)) for account, name in names.items()]
    for row in rows:
        if row.account in sold:
            _add_subscriptions(row, sold[row.account], today)
    return rows


def find_worst_uptimes(uptimes: Iterable[CurrentUptime]) -> dict[str, CurrentUptime]:
    """Each account's worst uptime. A broken promise ranks worse than a kept promise, whatever the figures.
    For example, 99.8 % where 99.9 % was promised is worse than 99.5 % where 99 % was promised."""
    best_first = sorted(uptimes, key=lambda one: (one.is_missed, one.is_below, -Decimal(one.uptime_percent)))
    return {account: one for one in best_first for account in one.accounts}


def _add_subscriptions(row: CustomerRow, sold: list[SubscriptionSummary], today: date) -> None:
    """Fills in the row's plans, prices and dates from the running subscriptions. A future subscription counts
    only if none is running, because a successor would otherwise double the price."""
    remaining = [one for one in sold if (one.ends_on or date.max) > max(today, one.starts_on)]
    if not remaining:
        row.ended_on = max(
            (one.ends_on for one in sold if one.ends_on and one.ends_on <= today), default=None
        )
        return
    day = max(today, min(one.starts_on for one in remaining))
    counted = [one for one in remaining if one.starts_on <= day]
    row.starts_on = day if day > today else None
    row.plans = sorted({one.plan or "" for one in counted}, key=fold_text)
    for currency in sorted({one.currency for one in counted}):
        same = [one for one in counted if one.currency == currency]
        annual = sum(parse_amount(one.price) * 12 // TERM_MONTHS[one.term] for one in same)
        row.prices.append(
            Price(currency, annual, max((one.term for one in same), key=TERM_MONTHS.__getitem__))
        )


SORT_KEYS: dict[str, Callable[[CustomerRow], list[Any]]] = {
    "name": lambda row: [fold_text(row.name)],
    "plan": lambda row: [fold_text(one) for one in row.plans],
    "price": lambda row: [one.annual for one in row.prices[:1]],
    "uptime": lambda row: [Decimal(row.uptime.uptime_percent)] if row.uptime else [],
}


def sort_accounts(
    names: Mapping[str, str], rows: Mapping[str, CustomerRow], column: str, is_descending: bool
) -> list[str]:
    """Sorts the accounts in `names` by `column`. Sorting by "name" needs no `rows`. In both directions, ties
    are sorted by name, accounts without a value come last, and prices are grouped by their first currency."""
    is_backwards = is_descending and column == "name"
    by_name = sorted(sorted(names), key=lambda one: fold_text(names[one]), reverse=is_backwards)
    keys = {one: key for one in by_name if one in rows and (key := SORT_KEYS[column](rows[one]))}
    ordered = sorted(keys, key=keys.__getitem__, reverse=is_descending)
    if column == "price":
        ordered.sort(key=lambda one: rows[one].prices[0].currency)
    return ordered + [one for one in by_name if one not in keys]


def cut_customer_page(
    accounts: list[str], names: Mapping[str, str], ranks: Iterable[list[str]], after: str, limit: int
) -> CustomerPage:
    """Orders `accounts` by rank, and returns the page that follows the account `after`, or the first page.

    `ranks` lists the accounts of each rank, beginning with the first. Accounts without a rank come last, and
    those of equal rank stay in the order of `accounts`.
    """
    rank_of = {account: rank for rank, group in enumerate(ranks) for account in group}
    ordered = sorted(filter(rank_of.__contains__, accounts), key=rank_of.__getitem__)
    ordered += filterfalse(rank_of.__contains__, accounts)
    start = ordered.index(after) + 1 if after and after in ordered else 0
    shown, counts = ordered[start : start + limit], Counter(map(names.__getitem__, accounts))
    return CustomerPage(
        names={account: names[account] for account in shown},
        namesakes=[account for account in shown if counts[names[account]] > 1],
        is_first=not start,
        has_more=start + limit < len(ordered),
    )
