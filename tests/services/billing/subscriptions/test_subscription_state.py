"""The state of a subscription: its terms, and its price on a date."""

from __future__ import annotations

from datetime import date, timedelta
from fractions import Fraction
from itertools import islice

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import UNSET

from garant.errors import InvalidRequest
from garant.events import SubscriptionCancelled, SubscriptionChanged
from garant.money import format_amount, parse_amount, round_half_up
from services.billing.invoices.price_settlement import price_difference
from services.billing.subscriptions.state import apply_event, fold_events
from tests.services.billing.kit.basics import started


def changed(on: str, price: str | None = None, **what: object) -> SubscriptionChanged:
    new = UNSET if price is None else parse_amount(price)
    return SubscriptionChanged("A-1", "S-1", date.fromisoformat(on), price=new, **what)  # type: ignore[arg-type]


def cancelled(on: str) -> SubscriptionCancelled:
    return SubscriptionCancelled("A-1", "S-1", date.fromisoformat(on))


@pytest.mark.parametrize(
    ("term", "starts"),
    [
        ("year", ["2024-02-29", "2025-02-28", "2026-02-28", "2027-02-28", "2028-02-29"]),
        ("month", ["2025-10-31", "2025-11-30", "2025-12-31", "2026-01-31", "2026-02-28", "2026-03-31"]),
    ],
)
def test_terms_are_counted_from_the_first_date(term: str, starts: list[str]) -> None:
    subscription = fold_events([started(starts_on=starts[0], term=term)])
    terms = islice(subscription.terms(), len(starts))
    assert [start.isoformat() for start, _ in terms] == starts


def test_terms_begin_only_inside_the_service_window() -> None:
    subscription = fold_events([started(term="month"), cancelled("2025-03-01")])
    assert [start.month for start, _ in subscription.terms()] == [1, 2]
    assert list(fold_events([started(), cancelled("2025-01-01")]).terms()) == []


def test_a_price_holds_until_the_next_date_and_of_two_for_one_date_the_later_said_counts() -> None:
    changes = [("2026-06-01", "900.00"), ("2026-03-01", "1000.00"), ("2026-03-01", "950.00")]
    subscription = fold_events([started(), *(changed(day, price) for day, price in changes)])
    prices = [subscription.price_on(date(2026, month, 1)) for month in (2, 3, 5, 6)]
    assert prices == [120_000, 95_000, 95_000, 90_000]


def test_a_change_that_names_no_price_leaves_it() -> None:
    subscription = fold_events([started(), changed("2026-01-01", targets=("T-2",), deployment="on-premises")])
    assert subscription.price_on(date(2026, 1, 1)) == 120_000
    assert subscription.targets_on(date(2025, 12, 31)) == ("T-1",)
    assert subscription.targets_on(date(2026, 1, 1)) == ("T-2",)
    assert subscription.deployment_on(date(2026, 1, 1)) == "on-premises"


@pytest.mark.parametrize(
    ("events", "why"),
    [
        ([started(), started()], "has started already"),
        ([changed("2026-01-01", "1.00")], "never started"),
        ([], "no subscription"),
        ([started(price="-1.00")], "negative"),
        ([started(), changed("2026-01-01", "-1.00")], "negative"),
        ([started(), changed("2026-01-01")], "nothing changes"),
        ([started(), changed("2024-12-31", "1.00")], "before the start"),
        ([started(), cancelled("2024-12-31")], "before it starts"),
        ([started(account="A-2"), cancelled("2026-12-31")], "does not belong"),
    ],
)
def test_what_the_sla_service_would_reject_is_refused_here(events: list[object], why: str) -> None:
    with pytest.raises(InvalidRequest, match=why):
        fold_events(events)  # type: ignore[arg-type]


@given(
    starts_on=st.dates(date(2020, 1, 1), date(2024, 12, 31)),
    prices=st.lists(st.tuples(st.integers(0, 800), st.integers(0, 10**7)), max_size=6),
    months=st.sampled_from(["year", "month"]),
    ends=st.none() | st.integers(1, 800),
)
def test_a_term_costs_each_day_the_price_in_force_by_the_days_of_its_term(
    starts_on: date, prices: list[tuple[int, int]], months: str, ends: int | None
) -> None:
    subscription = fold_events([started(starts_on=starts_on.isoformat(), term=months)])
    for after, price in prices:
        day = starts_on + timedelta(days=after)
        subscription = apply_event(subscription, changed(day.isoformat(), format_amount(price)))
    ends_on = None if ends is None else starts_on + timedelta(days=ends)
    if ends_on is not None:
        subscription = apply_event(subscription, cancelled(ends_on.isoformat()))
    start, end = next(subscription.terms())
    days = [start + timedelta(days=number) for number in range((end - start).days)]
    fee = subscription.started.price
    charged = [subscription.price_on(day) if ends_on is None or day < ends_on else fee for day in days]
    exact = Fraction(sum(charged) - fee * len(days), len(days))
    assert price_difference(subscription, (start, end), fee) == round_half_up(exact)
