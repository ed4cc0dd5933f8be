"""Staff decline what a customer has not received of a credit, and can take that back."""

import random
from contextlib import suppress
from datetime import date
from typing import get_args

import pytest

from garant.choices import CreditStatus
from garant.errors import InvalidRequest
from garant.events import CreditDecision
from garant.events.codec import decode_credit, encode
from garant.money import Amount, format_amount
from garant.time import DAY
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.balances import is_deductible
from services.billing.credits.claims.store import Claim, record_claim
from services.billing.credits.events import publish_approved
from services.billing.credits.holds.evidence import read_credit_reviews
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.credits.search import find_credits
from services.billing.credits.write_offs.declines import book_decline
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.write_offs import write_off_credits
from services.billing.restore.database import book_lost_credits
from services.billing.tables import EVENT_OUTBOX, credit_reviews
from shared.calendar import local_date
from shared.database import write_transaction
from tests.kit.effort import tries
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, book, credit, lines
from tests.services.billing.kit.credits_only import approved
from tests.services.billing.kit.findings import balance, findings
from tests.services.billing.kit.restores import AMOUNT, DOCUMENT, Bookkeeping, Restorable
from tests.services.billing.kit.write_offs import LOST


def state(billing):
    """The status, and the open and the declined hundredths."""
    one = balance(billing)
    return one.status_on(local_date(billing.clock(), RULES.zone)), one.open, one.declined


def revise(billing, total, **restrictions):
    one = balance(billing)
    amounts = {"amount": format_amount(total - one.granted), "total": format_amount(total)}
    return billing.book(credit(**amounts, revision=len(one.revisions) + 1, **restrictions))


@ON_BOTH
def test_the_rest_is_declined_once_and_a_void_reopens_only_what_was_deducted(billing):
    billing.start(term="month", price="20.00", starts_on="2025-12-01")
    billing.book(credit("50.00"))
    (first,) = billing.issue("2025-12-01")
    assert [billing.decline(), billing.decline()] == [True, False]
    assert state(billing) == ("written-off", 0, 30_00)
    assert lines(billing.issue("2026-01-01")[0]) == [("fee", "20.00")]
    with pytest.raises(InvalidRequest, match="is declined"):
        billing.settle(CREDIT, "30.00")
    billing.void(first.number)
    assert state(billing) == ("open", 20_00, 30_00)
    assert [billing.reinstate(), billing.reinstate()] == [True, False]
    assert approved(billing) == [(1, "50.00", "50.00"), (1, "-30.00", "20.00"), (1, "30.00", "50.00")]
    assert findings(billing) == []


@ON_BOTH
@pytest.mark.parametrize(
    ("choice", "expected"),
    [
        ("release", ("open", 40_00, 30_00)),
        ("decline", ("written-off", 0, 70_00)),
        ("reinstate", ("open", 70_00, 0)),
    ],
)
def test_a_decrease_leaves_no_debt_and_an_increase_waits_for_a_person(billing, choice, expected):
    billing.book(credit("50.00"))
    billing.decline()
    revise(billing, 30_00)
    assert state(billing) == ("written-off", 0, 30_00)
    assert revise(billing, 80_00) == "held"
    revise(billing, 70_00)
    assert [(one.review, one.amount) for one in billing.held()] == [("declined", 40_00)]
    getattr(billing, choice)()
    assert (state(billing), findings(billing)) == (expected, [])
    assert approved(billing)[-1][2] == format_amount(expected[1])


def test_a_credit_that_falls_to_nothing_and_returns_in_one_batch_is_held(billing):
    billing.book(credit("50.00"))
    billing.decline()
    batch = credit("-50.00", total="0.00", revision=2), credit("50.00", revision=3)
    book_credits(
        billing.engine,
        [ReceivedCredit(one, encode(one), "-") for one in batch],
        billing.clock,
        billing.limits,
    )
    assert (state(billing), findings(billing)) == (("held", 50_00, 0), [])


@pytest.mark.parametrize(
    ("amount", "until", "status"),
    [
        ("50.00", "2026-01-14", "expired"),
        ("50.00", "2026-01-20", "open"),
        ("50.00", "2026-01-26", "claimable"),
        ("90000.00", "2026-01-20", "held"),
    ],
)
def test_only_a_deadline_that_passed_during_the_decline_is_waived(billing, amount, until, status):
    it = Restorable(billing.engine, billing.clock)
    it.dump()
    it.book(credit(amount, claim={"until": until}))
    it.decline()
    it.clock.now += 10 * DAY
    it.reinstate()
    assert state(it)[0] == status
    it.restore()
    assert (state(it)[0], findings(it)) == (status, [])


def test_a_claim_awaits_approval_again_once_its_decline_is_taken_back(billing):
    it = Restorable(billing.engine, billing.clock)
    it.dump()
    it.start()
    it.book(credit("50.00", claim={"until": "2026-01-20"}))
    record_claim(it.engine, "S-1", Claim(CREDIT, "anna"), "C-1", RULES.zone, it.clock, True)
    for step, held in ((it.decline, []), (it.reinstate, ["claim"])):
        step()
        it.clock.now += 10 * DAY
        it.restore()
        assert ([one.review for one in it.held()], approved(it)[-1][2], findings(it)) == (held, "0.00", [])


@ON_BOTH
def test_a_decline_or_a_payout_ends_the_review_of_the_customers_figures(billing):
    billing.start()
    billing.book(credit("50.00"))
    review = {"entry": balance(billing).number, "reason": "unmeasured"}
    with write_transaction(billing.engine) as connection:
        connection.execute(credit_reviews.insert(), review)
    for step, held in ((billing.decline, []), (billing.reinstate, [CREDIT])):
        step()
        assert billing.read(read_credit_reviews, "A-1", date.min).held == held
    billing.settle(CREDIT, "50.00")
    assert billing.read(read_credit_reviews, "A-1", date.min).held == []


def test_a_forfeited_part_is_not_paid_in_place_of_the_declined_part(billing):
    billing.start(term="month", price="20.00", starts_on="2025-12-01")
    billing.cancel("2026-01-01")
    billing.issue("2025-12-01")
    billing.book(credit("50.00", **LOST))
    for step, expected in (
        (list, (20_00, 30_00)),
        (billing.decline, (0, 0)),
        (billing.reinstate, (20_00, 30_00)),
    ):
        step()
        write_off_credits(billing.engine, ["S-1"], RULES, billing.clock)
        assert (balance(billing).open, balance(billing).written_off) == expected


def test_a_line_in_another_system_is_taken_back_unless_it_was_deducted(billing, tmp_path):
    books = Bookkeeping(billing, tmp_path / "credits.csv")
    books.step("raise")
    books.step("decline")
    assert books.rows()[1:] == []
    books.step("reinstate")
    rows = books.rows()
    rows[-1][AMOUNT], rows[-1][DOCUMENT] = "15.00", "R-1"
    books.file.write_text("".join(";".join(row) + "\n" for row in rows))
    books.step("decline")
    assert (state(billing), approved(billing)[-1][2], findings(billing)) == (
        ("written-off", 0, 5_00),
        "15.00",
        [],
    )


def test_a_late_deduction_does_not_decide_on_an_increase(billing):
    billing.book(credit("50.00"))
    billing.decline()
    revise(billing, 60_00)
    settle_credit(billing.engine, "S-1", CREDIT, 50_00, "K", "deducted", billing.clock, document="R-1")
    assert (state(billing), findings(billing)) == (("held", 10_00, 0), [])


@pytest.mark.parametrize("is_in_dump", [False, True])
def test_no_step_of_a_restore_lets_an_invoice_pay_a_declined_credit(billing, is_in_dump):
    it = Restorable(billing.engine, billing.clock)
    it.dump()
    it.book(credit("50.00"))
    if is_in_dump:
        it.dump()
    revise(it, 20_00)
    it.decline()
    revise(it, 30_00)
    published = it.published(EVENT_OUTBOX), it.published()
    it.load_dump()
    it.restore_events(*published)
    book_lost_credits(it.engine, [], it.limits, it.clock)  # the startup gate opens after this
    for record in it.records:
        assert not any(one.open and is_deductible(one, "A-1", "CHF") for one in it.read(find_credits))
        book(it.engine, decode_credit(record.value), it.clock)
    assert (state(it), it.published(), findings(it)) == (("held", 10_00, 20_00), published[1], [])


def test_a_restored_payment_of_an_increase_does_not_lower_the_decline(billing):
    it = Restorable(billing.engine, billing.clock)
    it.dump()
    it.book(credit("50.00"))
    it.decline()
    revise(it, 70_00)
    it.release()
    it.settle(CREDIT, "20.00")
    it.restore()
    assert (state(it), findings(it)) == (("written-off", 0, 50_00), [])


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(40)))
def test_any_history_of_declines_is_verified_listed_and_restored(billing, seed):
    it, chance = Restorable(billing.engine, billing.clock), random.Random(seed)
    restrictions = chance.choice([{}, {"claim": {"until": "2026-01-20"}}])
    it.dump()
    it.start()
    it.book(credit("50.00", **restrictions))
    steps = [
        *[lambda: revise(it, chance.choice([0, 10_00, 50_00, 80_00]), **restrictions), it.decline] * 2,
        *(it.reinstate, it.dump),
        lambda: balance(it).claimable and not balance(it).needs_release and it.claim(),
        lambda: it.release(key=str(it.clock())),
        lambda: it.settle(CREDIT, "10.00", str(it.clock())),
    ]
    for _ in range(16):
        it.clock.now += DAY
        with suppress(InvalidRequest):
            chance.choice(steps)()
        one = balance(it)
        assert one.declined >= 0
        assert one.open >= 0 or not one.declined
        assert findings(it) == []
    assert [each for each in get_args(CreditStatus) if it.read(find_credits, each, today=date.min)] == [
        one.status
    ]
    before = state(it), one.decline_reason, it.published(), []
    it.restore()
    assert (state(it), balance(it).decline_reason, it.published(), findings(it)) == before


@pytest.mark.parametrize("finding", ["unpublished-entry", "unbooked-billing-event"])
def test_verify_finds_a_decline_that_only_the_ledger_or_only_the_topic_has(billing, finding):
    billing.book(credit("90000.00"))
    held, decision = (
        balance(billing),
        CreditDecision("decline", Amount(90000_00), "Overdue", "anna", billing.clock()),
    )
    with write_transaction(billing.engine) as connection:
        if finding == "unpublished-entry":
            book_decline(connection, held, decision)
        else:
            publish_approved(connection, held, billing.clock, decision)
    assert findings(billing) == [finding]


def test_the_api_declines_only_with_a_reason_and_the_expected_amount(billing, http):
    billing.book(credit("50.00"))
    body = {"credits": [CREDIT], "author": "anna"}
    assert http.post("/declines", json=body).json() == {"credits": []}
    assert http.post("/declines", json=body | {"reason": " \x1f\x1f\x1f "}).status_code == 422
    asked = body | {"reason": "Overdue\ninvoices"}
    assert http.post("/declines", json=asked | {"amounts": {CREDIT: "40.00"}}).status_code == 409
    assert http.post("/declines", json=asked).json() == {"credits": [CREDIT]}
    shown = {
        "status": "written-off",
        "written_off": "50.00",
        "declined": "50.00",
        "decline_reason": "Overdue invoices",
    }
    assert shown.items() <= http.get(f"/credits/{CREDIT}").json().items()
    assert http.post("/declines/withdrawals", json=body).json() == {"credits": [CREDIT]}


def test_the_preview_of_a_correction_shows_that_a_declined_credits_increase_is_held(billing, http):
    http.app.include_router(limit_preview_routes(billing.engine, billing.limits, billing.clock))
    billing.start()
    billing.book(credit("80.00"))

    def held(amount, total):
        body = {
            "revisions": [["A-1", CREDIT, "CHF", amount]],
            "conditions": {CREDIT: [total, False, None, False]},
        }
        return http.post("/credit-limits/preview", json=body).json()["held"]

    assert held("120.00", "200.00") == []
    billing.decline()
    assert (held("120.00", "200.00"), held("-30.00", "50.00")) == ([CREDIT], [])
