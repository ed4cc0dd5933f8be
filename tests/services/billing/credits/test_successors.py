"""Only a customer who leaves forfeits. The subscription S-1 costs 100.00 a month from October to December
2025, so no invoice can deduct December's credit. Today is 15 January 2026."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant.events import SubscriptionChanged
from garant.money import format_amount
from garant.time import DAY, parse_instant
from services.billing.app import issue_and_update_gauges
from services.billing.backlog import read_backlog
from services.billing.conditions import find_conditions
from services.billing.invoices.store import read_document
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.state import Subscription
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit, started
from tests.services.billing.kit.connectors import spreadsheet, transfer  # noqa: F401
from tests.services.billing.kit.credits_only import CREDITS_ONLY, LOW
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.write_offs import LOST, issue_on, rules, write_off, write_off_as_release_0_4  # noqa: F401

DECEMBER = "S-1/uptime/2025-12"


def subscription(id, starts_on, ends_on=None, targets=("T-1",), later=None, **fields):
    """`later` has the targets from a later date on, by that date."""
    changes = [
        SubscriptionChanged("A-1", id, date.fromisoformat(day), targets=new)
        for day, new in (later or {}).items()
    ]
    start = replace(started(id, starts_on=starts_on, **fields), targets=targets)
    return Subscription(start, tuple(changes), ends_on and date.fromisoformat(ends_on))


@pytest.mark.parametrize(
    ("old", "new", "is_successor"),
    [
        ({}, {}, True),
        ({}, {"starts_on": "2025-12-31"}, True),
        ({}, {"starts_on": "2025-12-30"}, False),
        ({}, {"starts_on": "2026-01-02"}, False),
        ({}, {"account": "A-2"}, False),
        ({}, {"currency": "EUR"}, True),
        ({}, {"ends_on": "2026-01-01"}, False),
        ({}, {"ends_on": "2026-01-02"}, True),
        ({}, {"targets": ("T-2", "T-1")}, True),
        ({}, {"targets": ("T-2",)}, False),
        ({}, {"targets": ()}, False),
        ({}, {"targets": (), "later": {"2026-01-05": ("T-1",)}}, True),
        ({}, {"later": {"2026-01-01": ("T-2",)}}, False),
        ({"later": {"2025-12-01": ("T-2",)}}, {}, True),
        ({"later": {"2026-02-01": ("T-2",)}}, {"targets": ("T-2",)}, False),
        ({"targets": ()}, {"targets": ()}, True),
        ({"ends_on": None}, {}, False),
        ({"starts_on": "2026-01-01", "targets": ()}, {"targets": ()}, False),
        ({"starts_on": "2025-12-31"}, {"id": "S-1", "starts_on": "2025-12-31"}, False),
    ],
)
def test_what_counts_as_a_successor(old, new, is_successor):
    ended = subscription(**{"id": "S-1", "starts_on": "2025-10-01", "ends_on": "2026-01-01"} | old)
    assert ended.is_successor(subscription(**{"id": "S-2", "starts_on": "2026-01-01"} | new)) == is_successor


@pytest.fixture
def refunds(billing, rules):  # noqa: F811
    """Runs the service's next round, with the cache of the earlier ones, and returns its credit notes' lines.
    The date stays the same, because a new date renews the whole cache."""
    cache = ChangeCache()

    def run_round():
        billing.clock.now += 20 * 60_000
        numbers = issue_and_update_gauges(billing.engine, rules, billing.clock, cache=cache)
        notes = [one for number in numbers if (one := billing.read(read_document, number)).kind != "invoice"]
        return [format_amount(line.amount) for note in notes for line in note.lines]

    return run_round


def start_successor(billing):
    billing.start("S-2", starts_on="2026-01-01")


def test_the_last_invoice_promises_a_refund_of_all_that_is_left(billing, rules, refunds):  # noqa: F811
    start_successor(billing)
    billing.book(credit("130.00", **LOST))
    (last,) = issue_on(billing, "2025-12-01", rules)
    (note,) = billing.read(read_document, last.number).notes
    assert ("refund" in note, "30.00" in note) == (True, True)
    assert (refunds(), write_off(billing)) == (["30.00"], [])


@pytest.mark.parametrize("waits_for", ["release", "claim"])
def test_a_credit_that_waits_is_refunded_afterwards(billing, rules, refunds, waits_for):  # noqa: F811
    start_successor(billing)
    issue_on(billing, "2025-12-01", rules)
    claim, limits = ({"claim": {"until": None}}, None) if waits_for == "claim" else ({}, LOW)
    billing.book(credit("130.00", period="2025-12", **claim, **LOST), limits)
    assert refunds() == []
    getattr(billing, waits_for)(DECEMBER)
    assert (refunds(), write_off(billing)) == (["130.00"], [])


@ON_BOTH
def test_a_later_successor_brings_the_credit_back_for_good(billing, rules, refunds):  # noqa: F811
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("30.00", period="2025-12", **LOST))
    assert (refunds(), refunds(), write_off(billing)) == ([], [], ["30.00"])
    billing.start("S-2", starts_on="2026-01-01", price="0.00")
    assert refunds() + refunds() == ["30.00"]
    billing.cancel("2026-01-01", "S-2")
    assert (refunds(), write_off(billing), billing.unsettled()) == ([], ["30.00", "-30.00"], [])
    assert billing.open_amounts() == {DECEMBER: "0.00"}


@ON_BOTH
def test_a_change_of_the_successor_renews_what_is_kept_of_its_predecessor(billing, rules):  # noqa: F811
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("30.00", period="2025-12", **LOST))
    cache, seen = ChangeCache(), []
    for change in (
        lambda: None,
        lambda: start_successor(billing),
        lambda: billing.cancel("2026-01-01", "S-2"),
    ):
        change()
        backlog = billing.read(read_backlog, rules, billing.clock(), cache)
        seen.append((backlog.to_write_off, backlog.to_refund))
    assert seen == [(["S-1"], []), ([], ["S-1"]), (["S-1"], [])]


@pytest.mark.parametrize("is_refunded", [False, True])
def test_a_restore_from_before_the_successor_pays_once(billing, rules, refunds, is_refunded):  # noqa: F811
    billing = Restorable(billing.engine, billing.clock)
    issue_on(billing, "2025-12-01", rules)
    billing.book(credit("30.00", period="2025-12", **LOST))
    assert write_off(billing) == ["30.00"]
    billing.dump()
    start_successor(billing)
    if is_refunded:
        assert refunds() + refunds() == ["30.00"]
    billing.restore()
    assert write_off(billing) == ["30.00", "-30.00"]
    assert billing.unsettled() == ([] if is_refunded else [(DECEMBER, "30.00", "subscription-ended")])


@pytest.mark.parametrize("is_late", [False, True])
def test_another_system_issues_the_credit_note(billing, spreadsheet, is_late):  # noqa: F811
    billing.start(term="month", price="100.00", starts_on="2025-10-01")
    billing.cancel("2026-01-01")
    billing.book(credit("30.00", period="2025-12", **LOST))
    if is_late:
        transfer(billing, spreadsheet.connector)
        assert write_off(billing, CREDITS_ONLY) == ["30.00"]
        transfer(billing, spreadsheet.connector)
    start_successor(billing)
    assert write_off(billing, CREDITS_ONLY) == ["30.00", "-30.00"] * is_late
    transfer(billing, spreadsheet.connector)
    assert [(row["amount"], "credit note" in row["kind"]) for row in spreadsheet.rows()] == [("30.00", True)]
    spreadsheet.fill_in("G-1")
    billing.clock.now += DAY
    transfer(billing, spreadsheet.connector)
    assert billing.open_amounts() == {DECEMBER: "0.00"}


def test_an_earlier_release_s_write_off_is_listed_and_not_reversed(billing, rules, refunds):  # noqa: F811
    def listed():
        found = find_conditions(billing.engine, rules, None, billing.clock)
        return [case.detail for name, case in found if name == "credit_wrongly_lapsed"]

    billing.book(credit("130.00", **LOST))
    issue_on(billing, "2025-12-01", rules)
    write_off_as_release_0_4(billing, 30_00)
    assert listed() == []
    start_successor(billing)
    assert (refunds(), refunds(), write_off(billing), listed()) == ([], [], ["30.00"], ["CHF 30.00"])
    billing.settle(CREDIT, "30.00")
    assert (refunds(), listed()) == ([], [])


def test_only_the_new_part_of_a_write_off_is_paid_however_many_rounds_follow(billing, rules, refunds):  # noqa: F811
    billing.book(credit("130.00", **LOST))
    issue_on(billing, "2025-12-01", rules)
    write_off_as_release_0_4(billing, 30_00)
    billing.book(credit("20.00", total="150.00", revision=2, **LOST))
    assert (refunds(), write_off(billing)) == ([], ["30.00", "20.00"])
    start_successor(billing)
    for _ in range(4):
        refunds()
    assert write_off(billing) == ["30.00", "20.00", "-20.00"]


def preview(http, ends_on):
    answer = http.post("/subscriptions/S-1/cancellation/check", json={"ends_on": ends_on}).json()
    return {one["credit"]: one["amount"] for one in answer["lapsing"]}, answer["successor"]


@pytest.mark.parametrize("waits_for", [None, "release", "claim"])
@pytest.mark.parametrize("is_invoiced", [False, True])
def test_the_preview_says_what_is_written_off_in_the_end(billing, rules, http, waits_for, is_invoiced):  # noqa: F811
    billing.cancel(None)
    if is_invoiced:
        issue_on(billing, "2025-12-01", rules)
    now, billing.clock.now = billing.clock.now, parse_instant("2025-12-01T05:00:00Z")
    claim = {"claim": {"until": None}} if waits_for == "claim" else {}
    billing.book(credit("130.00", **claim, **LOST), LOW if waits_for == "release" else None)
    billing.book(credit("5.00", period="2025-10"))
    billing.clock.now = now
    lapsing = "130.00" if claim else "30.00"  # a claim in January comes too late for December's invoice
    assert preview(http, "2026-01-01") == ({CREDIT: lapsing}, None)
    assert preview(http, "2026-04-01") == ({}, None)
    assert http.get("/subscriptions/S-1").json()["ends_on"] is None
    billing.cancel("2026-01-01")
    issue_on(billing, "2025-12-01", rules)
    if waits_for:
        getattr(billing, waits_for)()
    assert write_off(billing) == [lapsing]
    assert preview(http, "2026-01-01") == ({CREDIT: lapsing}, None)
    start_successor(billing)
    assert preview(http, "2026-01-01") == ({}, "S-2")


def test_the_preview_leaves_out_what_has_expired_or_will_be_withdrawn(billing, rules, http):  # noqa: F811
    billing.book(credit("30.00", claim={"until": "2025-12-30"}, **LOST))
    billing.book(credit("30.00", period="2025-12", **LOST))
    assert preview(http, "2025-12-01") == ({}, None)
    assert (
        http.post("/subscriptions/S-1/cancellation/check", json={"ends_on": "2025-09-30"}).status_code == 422
    )
