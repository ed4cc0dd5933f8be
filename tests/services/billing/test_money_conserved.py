"""Credits are booked, held, released, declined, deducted and voided in random order: the sum of all money
stays right."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from datetime import date, timedelta
from itertools import count
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from sqlalchemy import Engine, select

from garant.events import SubscriptionCancelled
from garant.money import Amount, format_amount
from garant.time import DAY, Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.invoices.preview import deductible_credits
from services.billing.invoices.store import list_invoices
from services.billing.subscriptions.store import read_subscription, record_event
from services.billing.tables import ledger_entries, limit_checks
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, billing_database, credit

LIMITS = CreditLimits(Amount(1_000), Amount(1_500), RULES.zone)
TOTALS = st.sampled_from([0, 1, 400, 600, 999, 1_000, 1_001, 2_500])
"""What a credit comes to, around a limit of 1,000."""
STEPS = st.lists(
    st.one_of(
        st.tuples(st.just("grant"), st.integers(0, 2), st.integers(0, 2), TOTALS),
        st.tuples(st.just("issue_next"), st.integers(0, 2)),
        st.tuples(st.just("void_one"), st.integers(0, 5), st.booleans()),
        st.tuples(st.just("release_one"), st.integers(0, 3)),
        st.tuples(st.just("decline_all"), st.integers(0, 2), st.sampled_from(["Overdue invoices", ""])),
        st.tuples(st.just("sleep"), st.sampled_from([DAY // 3, DAY])),
    ),
    min_size=5,
    max_size=25,
)
_examples = count(1)


@pytest.fixture(scope="module")
def engine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    with billing_database("sqlite", tmp_path_factory.mktemp("billing")) as engine:
        yield engine


class Example(Billing):
    """Three subscriptions, two of them of one account, on days of their own."""

    def __init__(self, engine: Engine) -> None:
        super().__init__(engine, SetClock("2026-01-15T12:00:00.000Z"))
        self.limits, self.number = LIMITS, next(_examples)
        self.sleep(self.number * 40 * DAY)
        self.names = [f"S-{self.number}-{index}" for index in range(3)]
        self.accounts = [f"A-{self.number}-{index // 2}" for index in range(3)]
        self.through = [date(2025, 1, 1)] * 3
        self.totals: dict[tuple[int, int], list[int]] = defaultdict(list)
        self.offset = count()
        for name, account in zip(self.names, self.accounts, strict=True):
            self.start(name, account=account, term="month", price="7.00")

    def grant(self, index: int, period: int, total: int) -> None:
        earlier = self.totals[index, period]
        amount = total - (earlier[-1] if earlier else 0)
        if amount == 0:
            return
        earlier.append(total)
        record = credit(
            format_amount(amount),
            total=format_amount(total),
            revision=len(earlier),
            period=f"P-{period}",
            subscription=self.names[index],
            account=self.accounts[index],
            at=(self.number, next(self.offset), 0),
        )
        before = self.held_of(index)
        result = self.book(record)
        assert result in ("booked", "held")
        assert self.book(record) == "repeat"
        if amount < 0:
            assert result == "booked"
            assert set(self.held_of(index)) <= set(before)

    def issue_next(self, index: int) -> None:
        held = self.held_of(index)
        day = self.through[index]
        self.through[index] = (day.replace(day=28) + timedelta(days=5)).replace(day=1)
        for invoice in self.issue(day.isoformat()):
            if invoice.subscription == self.names[index]:
                assert invoice.held == sum(held.values())
                assert not {line.credit for line in invoice.lines if line.amount < 0} & set(held)

    def void_one(self, choice: int, replace: bool) -> None:
        valid = [one for name in self.names for one in self.read(list_invoices, name, voided=False)]
        if valid:
            self.void(valid[choice % len(valid)].number, replace=replace)

    def release_one(self, choice: int) -> None:
        waiting = [credit for index in range(3) for credit in self.held_of(index)]
        if waiting:
            assert self.release(waiting[choice % len(waiting)], f"R-{next(self.offset)}") is True

    def decline_all(self, index: int, reason: str) -> None:
        for id in self.open_amounts(self.names[index]):
            self.decline(id, reason)

    def sleep(self, ms: int) -> None:
        self.clock.now = Instant(self.clock.now + ms)

    def held_of(self, index: int) -> dict[str, Amount]:
        return {one.credit: one.amount for one in self.held() if one.subscription == self.names[index]}

    def check_money(self) -> None:
        for index, name in enumerate(self.names):
            balances = compute_balances(self.read(read_entries, name))
            deductible = deductible_credits(balances, self.read(read_subscription, name))
            invoices = self.read(list_invoices, name)
            granted = sum(totals[-1] for (of, _), totals in self.totals.items() if of == index and totals)
            valid = [one for one in invoices if one.voided_at is None]
            deducted = -sum(line.amount for one in valid for line in one.lines if line.credit)
            open_amount = sum(one.open for one in deductible) + sum(self.held_of(index).values())
            declined = sum(one.declined for one in balances)
            assert granted == sum(one.granted for one in balances) == deducted + open_amount + declined
            assert all(0 <= one.total <= 700 for one in invoices)
            assert not any(one.incomplete for one in balances)

    def check_limits(self) -> None:
        """Checks each booking again: what was granted is within both limits, and what was held would not
        be."""
        granted: dict[date, dict[str, int]] = defaultdict(lambda: defaultdict(int))
        checks = select(limit_checks, ledger_entries.c.amount).join(ledger_entries)
        in_order = checks.where(limit_checks.c.account.in_(self.accounts)).order_by(limit_checks.c.entry)
        for row in self.read(lambda connection: connection.execute(in_order).all()):
            if row.hold_reason == "held-credit":
                continue
            today = granted[row.day]
            after = today | {row.account: today[row.account] + row.amount}
            fits = after[row.account] <= 1_000 and sum(max(0, net) for net in after.values()) <= 1_500
            if row.hold_reason is None:
                assert fits or row.amount < 0
                today[row.account] += row.amount
            else:
                assert row.amount > 0
                assert not fits

    def clean_up(self) -> None:
        """Leaves nothing to release or to invoice for the next example."""
        while any(self.held_of(index) for index in range(3)):
            self.release_one(0)
        for name, account in zip(self.names, self.accounts, strict=True):
            record_event(self.engine, SubscriptionCancelled(account, name, date(2025, 1, 1)), self.clock)


@settings(deadline=None, max_examples=15, suppress_health_check=[HealthCheck.too_slow])
@given(steps=STEPS)
def test_what_was_granted_is_deducted_open_or_held(engine: Engine, steps: list[tuple[Any, ...]]) -> None:
    example = Example(engine)
    for name, *arguments in steps:
        getattr(example, name)(*arguments)
    example.check_money()
    example.check_limits()
    example.clean_up()
