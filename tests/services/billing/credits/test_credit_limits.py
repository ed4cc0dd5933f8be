"""A credit beyond a daily limit is booked, but no invoice deducts it until it is released."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from pathlib import Path

import pytest
from sqlalchemy import Engine, text
from sqlalchemy.exc import DBAPIError

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import Credit
from garant.money import Amount
from services.billing.credits import ledger as credit_ledger
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import lock_bookings, read_entries
from services.billing.credits.limits import CreditLimits, GrantedToday, check_limits, parse_limit
from services.billing.invoices.store import list_invoices, read_invoice
from services.billing.settings import BillingSettings
from services.billing.tables import BILLING_DATABASE
from shared.database import open_engine, write_transaction
from shared.settings import SettingsInvalid
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import (
    CREDIT,
    DEFAULT_LIMITS,
    ON_BOTH,
    RULES,
    Billing,
    billing_database,
    book,
    credit,
    lines,
)


def limits(per_account: int | None, all_accounts: int | None) -> CreditLimits:
    """The limits in hundredths; None is no limit."""
    return CreditLimits(
        None if per_account is None else Amount(per_account),
        None if all_accounts is None else Amount(all_accounts),
        RULES.zone,
    )


LIMITS = limits(10_000, 25_000)
"""100.00 for an account and day, 250.00 for a day."""
NO_LIMITS = limits(None, None)


@pytest.fixture
def billing(billing: Billing) -> Billing:
    """With low limits, and a subscription for 1,000.00 a month."""
    billing.limits = LIMITS
    billing.start(term="month", price="1000.00")
    return billing


def set_clock(billing: Billing, now: str) -> None:
    billing.clock.now = SetClock(now).now


# What is held


@pytest.mark.parametrize(
    ("before", "amount", "result"),
    [
        pytest.param([credit("99.99")], "0.01", "booked", id="exactly the limit"),
        pytest.param([credit("100.00")], "0.01", "held", id="one rappen more"),
        pytest.param([credit("5000.00")], "100.00", "booked", id="a held credit does not count"),
        pytest.param([credit("60.00"), credit("90.00")], "40.00", "booked", id="nor does a conflicting one"),
        pytest.param(
            [credit("80.00"), credit("-80.00", total="0.00", revision=2)],
            "100.00",
            "booked",
            id="what was taken back makes room",
        ),
        pytest.param(
            [credit("5000.00"), credit("-5000.00", total="0.00", revision=2)],
            "100.01",
            "held",
            id="but not where it was held",
        ),
        pytest.param([credit("100.00", currency="EUR")], "100.00", "booked", id="another currency"),
    ],
)
def test_the_limit_for_an_account_holds_what_is_beyond_it(
    billing: Billing, before: list[Credit], amount: str, result: str
) -> None:
    for record in before:
        billing.book(record)
    assert billing.book(credit(amount, period="2025-12")) == result


@ON_BOTH
def test_the_next_local_day_has_a_limit_of_its_own(billing: Billing) -> None:
    set_clock(billing, "2026-01-15T22:59:59.999Z")
    assert billing.book(credit("100.00", period="2025-10")) == "booked"
    assert billing.book(credit("1.00", period="2025-11")) == "held"
    set_clock(billing, "2026-01-15T23:00:00.000Z")  # midnight in Zurich
    assert billing.book(credit("100.00", period="2025-12")) == "booked"
    assert billing.book(credit("1.00", period="2025-09")) == "held"
    assert [one.day for one in billing.held()] == [date(2026, 1, 15), date(2026, 1, 16)]


def test_accounts_have_limits_of_their_own_and_the_day_one_over_all(billing: Billing) -> None:
    results = [
        billing.book(credit(amount, subscription=f"S-{number}", account=f"A-{number}"))
        for number, amount in enumerate(("100.00", "100.00", "50.00", "0.01"))
    ]
    assert results == ["booked", "booked", "booked", "held"]
    (held,) = billing.held()
    assert (held.because, held.limit, held.granted, held.account) == ("day", 25_000, 25_000, "A-3")


def test_what_one_account_lost_makes_no_room_for_another(billing: Billing) -> None:
    billing.book(credit("200.00"), NO_LIMITS)
    set_clock(billing, "2026-01-16T12:00:00.000Z")
    assert billing.book(credit("-200.00", total="0.00", revision=2)) == "booked"
    day_only = limits(None, 5_000)
    assert billing.book(credit("50.00", subscription="S-2", account="A-2"), day_only) == "booked"
    assert billing.book(credit("0.01", subscription="S-3", account="A-3"), day_only) == "held"


def test_without_limits_nothing_is_held_and_a_limit_of_zero_holds_every_credit(billing: Billing) -> None:
    assert billing.book(credit("9999999.00", period="2025-10"), NO_LIMITS) == "booked"
    set_clock(billing, "2026-01-16T12:00:00.000Z")
    assert billing.book(credit("0.01", period="2025-11"), limits(0, None)) == "held"
    assert billing.book(credit("0.01", period="2025-12"), limits(None, 0)) == "held"


# Later revisions


def test_a_credit_is_held_whole_but_what_was_deducted_before_stays_deducted(billing: Billing) -> None:
    billing.book(credit("60.00"))
    billing.issue("2025-01-01")
    billing.book(credit("10.00", total="70.00", revision=2))
    assert billing.book(credit("500.00", total="570.00", revision=3)) == "held"
    assert billing.held_amounts() == {CREDIT: "510.00"}
    assert lines(*billing.issue("2025-02-01")) == [("fee", "1000.00")]
    billing.release()
    assert lines(*billing.issue("2025-03-01")) == [("fee", "1000.00"), (CREDIT, "-510.00")]


@ON_BOTH
def test_a_later_revision_of_a_held_credit_waits_with_it(billing: Billing) -> None:
    billing.book(credit("500.00"))
    set_clock(billing, "2026-01-16T12:00:00.000Z")
    assert billing.book(credit("1.00", total="501.00", revision=2)) == "held"
    assert billing.book(credit("-101.00", total="400.00", revision=3)) == "booked"
    assert billing.held_amounts() == {CREDIT: "400.00"}
    assert billing.book(credit("100.00", period="2025-12")) == "booked"  # nothing of it counted, up or down
    billing.release()
    assert lines(*billing.issue("2025-01-01"))[1:] == [(CREDIT, "-400.00"), ("S-1/uptime/2025-12", "-100.00")]


def test_a_held_credit_is_free_once_the_excess_is_taken_back(billing: Billing) -> None:
    billing.book(credit("60.00"))
    billing.book(credit("5000.00", total="5060.00", revision=2))
    billing.book(credit("-5000.00", total="60.00", revision=3))
    assert (billing.held(), billing.unsettled()) == ([], [])
    assert lines(*billing.issue("2025-01-01"))[1:] == [(CREDIT, "-60.00")]
    with pytest.raises(InvalidRequest, match="is not held"):
        billing.release()


@ON_BOTH
def test_a_credit_held_again_after_it_was_corrected_names_the_later_hold(billing: Billing) -> None:
    billing.book(credit("5000.00"))
    billing.book(credit("-5000.00", total="0.00", revision=2))
    set_clock(billing, "2026-01-20T12:00:00.000Z")
    billing.book(credit("300.00", total="300.00", revision=3))
    (held,) = billing.held()
    assert (held.amount, held.day, held.held_at) == (30_000, date(2026, 1, 20), billing.clock.now)


# Releasing


def test_under_one_key_one_credit_is_released_once(billing: Billing) -> None:
    billing.book(credit("500.00"))
    billing.book(credit("600.00", period="2025-12"))
    assert [billing.release(), billing.release(), billing.release(amount="500.00")] == [True, False, False]
    with pytest.raises(InvalidRequest, match="anna released it"):
        billing.release(key="R-2")
    with pytest.raises(Conflict, match="R-1"):
        billing.release("S-1/uptime/2025-12")
    with pytest.raises(Conflict, match="R-1"):
        billing.release(amount="1.00")
    assert billing.held_amounts() == {"S-1/uptime/2025-12": "600.00"}


def test_a_revision_after_the_release_is_checked_by_itself(billing: Billing) -> None:
    billing.book(credit("500.00"))
    billing.release()
    assert billing.book(credit("100.00", total="600.00", revision=2)) == "booked"
    assert billing.book(credit("0.01", total="600.01", revision=3)) == "held"
    assert billing.held_amounts() == {CREDIT: "600.01"}
    assert billing.release(key="R-2") is True
    assert lines(*billing.issue("2025-01-01"))[1:] == [(CREDIT, "-600.01")]


def test_a_held_credit_that_is_settled_by_hand_is_no_longer_held(billing: Billing) -> None:
    billing.book(credit("500.00"))
    billing.settle(CREDIT, "500.00")
    assert (billing.held(), billing.unsettled()) == ([], [])
    assert lines(*billing.issue("2025-01-01")) == [("fee", "1000.00")]


def test_a_replaced_invoice_deducts_what_was_released_meanwhile(billing: Billing) -> None:
    billing.book(credit("500.00"))
    (invoice,) = billing.issue("2025-01-01")
    billing.release()
    replacement = billing.void(invoice.number, replace=True)
    assert replacement is not None
    assert lines(replacement) == [("fee", "1000.00"), (CREDIT, "-500.00")]
    assert (replacement.held, billing.read(read_invoice, invoice.number).held) == (0, 50_000)


# What is seen


def test_a_held_credit_of_a_subscription_that_ended_or_is_unknown_stays_held(billing: Billing) -> None:
    billing.cancel("2025-01-15")
    billing.issue("2025-01-01")
    billing.book(credit("500.00"))
    billing.book(credit("500.00", subscription="S-9"))
    assert [reason for *_, reason in billing.unsettled()] == ["over-limit"] * 2
    billing.release()
    billing.release("S-9/uptime/2025-11")
    assert [reason for *_, reason in billing.unsettled()] == ["subscription-ended", "unknown-subscription"]


# At once


@ON_BOTH
def test_two_instances_that_book_at_once_do_not_both_stay_under_the_limit(billing: Billing) -> None:
    url = billing.engine.url.render_as_string(hide_password=False)
    other = Billing(open_engine(url, BILLING_DATABASE), billing.clock)
    records = [credit("30.00", subscription=f"S-{number}") for number in range(20)]

    def book_one(number: int) -> str:
        return (billing, other)[number % 2].book(records[number], LIMITS)

    with ThreadPoolExecutor(8) as pool:
        results = list(pool.map(book_one, range(20)))
    other.engine.dispose()
    assert sorted(results) == ["booked"] * 3 + ["held"] * 17
    assert sum(one.amount for one in billing.held()) == 17 * 3_000


@pytest.mark.parametrize("kind", ["postgresql"])  # SQLite has one writer at a time
def test_bookings_releases_and_invoices_at_once_do_not_deadlock_and_lose_nothing(billing: Billing) -> None:
    names = [f"S-{number}" for number in range(2, 6)]
    for name in names:
        billing.start(name, term="month", price="20.00", starts_on="2025-01-01")
    records = [
        credit("40.00", subscription=name, period=f"P-{number}") for number in range(6) for name in names
    ]

    def release(record: Credit) -> None:
        try:
            billing.release(record.credit, key=f"R-{record.period}")
        except InvalidRequest, NotFound:
            return

    with ThreadPoolExecutor(8) as pool:
        issuing = [pool.submit(billing.issue, "2025-12-01")]
        results = list(pool.map(billing.book, records * 2))
        list(pool.map(release, records))
        issuing.append(pool.submit(billing.issue, "2026-01-01"))
        for future in issuing:
            future.result()
    assert sorted(results) == ["booked"] * 2 + ["held"] * 22 + ["repeat"] * 24
    assert billing.held() == []
    invoices = billing.read(list_invoices)
    left = compute_balances(billing.read(read_entries, *names))
    deducted = -sum(line.amount for one in invoices for line in one.lines if line.credit)
    assert deducted + sum(one.open for one in left) == 24 * 4_000
    assert all(one.total >= 0 for one in invoices)


@pytest.mark.needs("postgresql")
def test_a_booking_that_hangs_loses_its_lock(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credit_ledger, "_LOCK_IDLE_MS", 3_000)
    results = []

    def hang(engine: Engine) -> None:
        with write_transaction(engine) as idle:
            lock_bookings(idle)
            results.append(book(engine, credit("1.00"), SetClock(), LIMITS))
            idle.execute(text("SELECT 1"))

    with billing_database("postgresql", tmp_path) as engine:
        began = time.monotonic()
        with pytest.raises(DBAPIError):
            hang(engine)
        assert results == ["booked"]
        assert 2.9 < time.monotonic() - began < 60


# Settings


@pytest.mark.parametrize(
    ("setting", "limit"), [("10000.00", 1_000_000), ("5", 500), ("0", 0), ("0.00", 0), ("none", None)]
)
def test_a_limit_is_an_amount_or_none(setting: str, limit: int | None) -> None:
    assert parse_limit(setting) == limit
    settings = BillingSettings(credit_limit_per_day=setting, credit_limit_per_account_day="1.00")
    assert settings.limits == limits(100, limit)


@pytest.mark.parametrize("setting", ["", "-1.00", "1.005", "ten", "None", "1'000"])
def test_a_wrong_limit_is_refused_with_an_example(setting: str) -> None:
    with pytest.raises(SettingsInvalid, match=r'"10000\.00"'):
        BillingSettings(credit_limit_per_account_day=setting)


def test_by_default_a_month_of_downtime_is_within_the_limit_for_an_account_that_pays_120_000_a_year() -> None:
    a_month = Amount(12_000_000 * 30 // 365)
    assert check_limits(a_month, Amount(0), GrantedToday(), DEFAULT_LIMITS).hold_reason is None


@pytest.mark.parametrize(
    ("setting", "held"),
    [
        (None, {"CHF": "10000.00"}),
        ("10000.00", {"CHF": "10000.00", "JPY": "10000.00"}),
        ("CHF=none", {}),
        ("JPY=15000", {"CHF": "10000.00", "JPY": "15000.00"}),
        ("500 JPY=20000", {"CHF": "500.00"}),
    ],
)
def test_each_currency_has_its_own_limit(billing, http, setting, held):
    billing.limits = BillingSettings(**{"credit_limit_per_account_day": setting} if setting else {}).limits
    http.app.include_router(limit_preview_routes(billing.engine, billing.limits, billing.clock))
    revisions = [["A-1", currency, currency, "20000.00"] for currency in ("CHF", "JPY")]
    assert http.post("/credit-limits/preview", json={"revisions": revisions}).json()["held"] == list(held)
    for currency in ("CHF", "JPY"):
        billing.book(credit("20000.00", subscription=currency, currency=currency))
    assert {one["currency"]: one["limit"] for one in http.get("/held").json()} == held


@pytest.mark.parametrize("setting", ["JPY=1,000", "JPY=1 000", "10 000", "YEN=5", "JPY=1 JPY=2", "JPY 5"])
def test_limits_by_currency_are_not_guessed(setting):
    with pytest.raises(SettingsInvalid, match=r"is not a (limit|currency); write"):
        BillingSettings(credit_limit_per_day=setting)
