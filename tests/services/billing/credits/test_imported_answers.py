"""The question whether an imported credit is paid comes before other holds, and its answer ends only that."""

from datetime import date

import pytest

from services.billing.conditions import find_conditions
from services.billing.credits.balances import compute_balances
from services.billing.credits.holds.decisions import decide_declines, decline_credits
from services.billing.credits.holds.imported import mark_imported
from services.billing.credits.holds.store import update_reviews
from services.billing.credits.ledger import read_entries
from services.billing.statements.credits import list_credits
from services.billing.tables import sent_statements
from shared.database import write_transaction
from tests.cli.kit.commands import garant
from tests.services.billing.kit.basics import ON_BOTH, credit, lines
from tests.services.billing.kit.credits_only import approved, program  # noqa: F401
from tests.services.billing.kit.customer_emails import post as post
from tests.services.billing.kit.findings import differences
from tests.services.billing.kit.imported_credits import (
    CLAIMS,
    MONTH,
    SECOND,
    SHORT,
    TERMS,
    Vendor,
    history,
    mark_paid,
)
from tests.services.billing.kit.imported_credits import vendor as vendor
from tests.services.billing.kit.missed_months import CREDIT
from tests.services.billing.kit.unchosen_terms import PAID, keep, start_unchosen
from tests.services.billing.kit.unchosen_terms import choice as choice
from tests.services.sla.kit.story import instant

WITH_GAPS = history(("2026-11-02 00:00", "2026-11-02 03:00"), until="2026-11-05 00:00")


def move_in(billing, events, terms=CLAIMS, *, dump=False):
    vendor = Vendor(billing, terms)
    vendor.start(price="3000.00", term="month", starts_on="2026-11-01")
    if dump:
        vendor.dump()
    vendor.record(*events)
    return vendor


def balance(billing):
    return compute_balances(billing.read(read_entries, "S-1"))[0]


def on_statement(vendor, month=date(2027, 1, 1)):
    return list_credits(vendor.read(read_entries, "S-1"), month, date(2027, 2, 1), "Europe/Zurich")


def answer_owed(http):
    unpaid = {one["credit"]: one["unpaid"] for one in http.get("/paid-before").json()["credits"]}
    body = {"release": "R-1", "credits": unpaid, "author": "anna", "reason": "unpaid"}
    assert http.post("/releases", json=body).json() == {"credits": [MONTH]}
    assert http.post("/releases", json=body).json() == {"credits": []}


def decline(vendor):
    assert decide_declines(vendor.engine, {MONTH: None}, "anna", "too old", vendor.clock)


def mark(billing):
    with write_transaction(billing.engine) as connection:
        mark_imported(connection, [CREDIT], billing.clock())
        update_reviews(connection, [CREDIT], billing.clock)


def test_another_doubt_hides_nothing_and_outlasts_the_answer(billing, http):
    vendor = move_in(billing, WITH_GAPS, TERMS)
    assert ({one.held for one in vendor.issue("2026-12-01")}, on_statement(vendor)) == ({0}, [])
    assert http.get("/accounts/A-1/credit-reviews").json()["held"] == [MONTH]
    answer_owed(http)
    assert (balance(vendor).review, vendor.state()[2], differences(vendor)) == ("unmeasured", [0], [])


async def test_another_doubt_invites_no_claim_before_the_answer(post, billing, http):
    post.switch(credits=True)
    Vendor(billing, CLAIMS).record(*WITH_GAPS)
    assert await post.send() == {}
    answer_owed(http)
    assert "claim your credit" in await post.text()


@pytest.mark.parametrize("command", ["release-all --imported", f"release {CREDIT}"])
def test_an_owed_credit_waits_for_the_choice_of_terms(billing, choice, program, command):  # noqa: F811
    mark(billing)
    start_unchosen(billing, choice)
    assert decline_credits(billing.engine, [CREDIT], "anna", billing.clock) == []
    for _ in range(2):
        output = garant(f"credit {command} --key R-1 --reason unpaid --amount 3.29")
        assert [one.review for one in billing.held()] == ["unpromised"]
        assert "still on hold: 1" in output or "nothing to release" in output
    keep(choice)
    assert approved(billing)[1:] == PAID


def test_an_import_reopens_a_credit_that_was_written_off_as_never_promised(billing, choice):
    start_unchosen(billing, choice)
    assert decline_credits(billing.engine, [CREDIT], "anna", billing.clock)
    mark(billing)
    keep(choice)
    assert [(one.review, one.amount) for one in billing.held()] == [("imported", 329)]


def test_the_answer_for_an_unclaimed_credit_lasts_until_the_credit_rises(billing, http):
    vendor = move_in(billing, history(SHORT, SECOND), dump=True)
    answer_owed(http)
    (answer,) = (one.event.decision for one in vendor.published())
    assert (answer.kind, answer.amount, answer.author) == ("owed", 20_000, "anna")
    vendor.record(*history(SHORT))
    assert (balance(vendor).review, balance(vendor).claimable) == (None, 10_000)
    vendor.restore()
    assert (balance(vendor).review, balance(vendor).claimable, differences(vendor)) == (None, 10_000, [])
    vendor.record(*history(SHORT, SECOND, ("2026-11-14 00:00", "2026-11-14 20:00")))
    assert balance(vendor).review == "imported"


@ON_BOTH
@pytest.mark.parametrize(
    ("answered_at", "status"), [("2027-01-29 12:00", "claimable"), ("2027-01-30 12:00", "open")]
)
def test_an_unanswered_credit_is_shown_and_does_not_expire(billing, http, kind, answered_at, status):
    def asks():
        return "imported_credits" in dict(find_conditions(vendor.engine, vendor.rules, None, vendor.clock))

    vendor = move_in(billing, history(SHORT), dump=kind == "sqlite")
    vendor.clock.now = instant(answered_at)
    assert asks()
    answer_owed(http)
    answered = balance(vendor)
    assert (answered.status, answered.review, asks()) == (status, None, False)
    if kind == "sqlite":
        vendor.restore()
        assert (balance(vendor), differences(vendor)) == (answered, [])


def test_nobody_is_asked_about_a_credit_that_had_expired_at_its_import(billing, http):
    vendor = Vendor(billing, CLAIMS)
    vendor.clock.now = instant("2027-03-20 12:00")
    vendor.record(*history(SHORT))
    assert http.get("/paid-before").json()["credits"] == []
    body = {"release": "R-1", "credits": {MONTH: "100.00"}, "author": "anna", "reason": "unpaid"}
    http.post("/releases", json=body)
    assert balance(vendor).status_on(date(2027, 3, 20)) == "expired"


def test_a_declined_credit_that_was_marked_as_paid_leaves_no_debt(vendor, http):
    mark_paid(http)
    vendor.record(*history(SHORT, SECOND))
    decline(vendor)
    vendor.record(*history())
    assert (balance(vendor).open, differences(vendor)) == (0, [])
    vendor.restore()
    assert (balance(vendor).open, differences(vendor)) == (0, [])
    vendor.book(credit("150.00"))
    assert lines(vendor.issue("2027-01-01")[0])[-1][1] == "-150.00"


def test_the_rise_of_a_declined_credit_is_asked_about_as_imported(vendor):
    decline(vendor)
    vendor.record(*history(SHORT, SECOND))
    assert [(one.review, one.amount) for one in vendor.held()] == [("imported", 10_000)]


@pytest.mark.parametrize("end", ["declined", "withdrawn", "paid"])
async def test_the_customer_never_hears_of_a_credit_that_was_never_owed(post, billing, http, end):
    post.switch(credits=True)
    vendor = Vendor(billing, TERMS if end == "declined" else CLAIMS)
    vendor.record(*history(SHORT))
    vendor.clock.now = instant("2027-01-12 12:00")
    with write_transaction(vendor.engine) as connection:
        sent = {"account": "A-1", "month": date(2026, 12, 1), "sent_at": vendor.clock()}
        connection.execute(sent_statements.insert().values(sent))
    {
        "declined": lambda: decline(vendor),
        "withdrawn": lambda: vendor.record(*history()),
        "paid": lambda: mark_paid(http),
    }[end]()
    assert (await post.send(), on_statement(vendor)) == ({}, [])
