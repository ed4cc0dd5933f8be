"""After a switch of billing systems, a credit that the first system has waits for a person."""

import pytest
from sqlalchemy import update

from garant.money import Amount
from garant.time import DAY
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.connector import SystemUnreachable
from services.billing.transfers.connectors.upserting import Upserting
from services.billing.transfers.jobs import transfer_credits
from services.billing.transfers.store import list_transfers
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit
from tests.services.billing.kit.connectors import Spreadsheet, transfer

DECISION = {"credit": CREDIT, "to_new_system": True}


class SecondSystem:
    """Notes the amounts that it is sent."""

    name = "kafka"

    def __init__(self):
        self.amounts, self.connector = [], Upserting(self)

    def find(self, _credit):
        return []

    def put_on_next_invoice(self, credit, _placed=None):
        self.amounts.append(credit.amount)


@pytest.fixture
def first(billing, tmp_path):
    """The first system, which has a credit of 20.00."""
    billing.start()
    billing.book(credit("20.00"))
    sheet = Spreadsheet(billing, tmp_path / "credits.csv")
    assert transfer(billing, sheet.connector) is None
    return sheet


@pytest.fixture
def second(first):
    return SecondSystem()


def change_transfer(billing, **values):
    with write_transaction(billing.engine) as connection:
        connection.execute(update(credit_transfers).values(values))


@ON_BOTH
@pytest.mark.parametrize("sent", [{"written": 20_00}, {"written": None, "unanswered": "deduct"}])
def test_it_goes_to_the_second_system_only_once_a_person_retries_that_credit(billing, http, second, sent):
    change_transfer(billing, **sent)
    # Neither a decision from before the problem was shown, nor a mere retry decides anything.
    for body in (DECISION, {"credit": CREDIT}, {}):
        assert http.post("/transfers/retry", json=body).json() == {"transfers": 1}
        problem = transfer(billing, second.connector)
        assert f"csv as {CREDIT}#1" in problem
        assert f"`garant credit retry {CREDIT} --to-new-system`" in problem
    assert second.amounts == []
    for _ in range(2):
        assert http.post("/transfers/retry", json=DECISION).json() == {"transfers": 1}
        assert (transfer(billing, second.connector), second.amounts) == (None, [20_00])


@ON_BOTH
@pytest.mark.parametrize("problem", [None, "the first system did not answer"])
def test_it_shows_its_problem_before_its_next_check_is_due(billing, http, second, problem):
    change_transfer(billing, next_attempt_at=billing.clock() + 60_000, problem=problem)
    transfer_credits(billing.engine, second.connector, "UTC", billing.clock)
    (waiting,) = http.get("/transfers").json()
    assert "--to-new-system" in waiting["problem"]


def test_it_keeps_its_problem_while_the_second_system_is_unreachable(billing, http, second):
    def fail(_credit):
        raise SystemUnreachable("no answer")

    second.find = fail
    billing.book(credit("5.00", period="2025-12"))
    for _ in range(2):
        transfer(billing, second.connector)
        old, new = (one["problem"] for one in http.get("/transfers").json())
        assert ("--to-new-system" in old, new) == (True, "no answer")


def test_it_is_never_sent_if_the_first_systems_invoice_is_recorded(billing, second):
    assert transfer(billing, second.connector)
    settle_credit(
        billing.engine, "S-1", CREDIT, Amount(20_00), f"{CREDIT}#1", "deducted", billing.clock, document="R-1"
    )
    assert (transfer(billing, second.connector), second.amounts) == (None, [])
    assert billing.read(list_transfers, 0, 100, waiting=True) == []


def test_it_still_waits_when_it_is_paid_out_because_the_first_system_would_pay_it_too(billing, http, second):
    settle_credit(billing.engine, "S-1", CREDIT, Amount(20_00), "K-1", "paid out", billing.clock)
    assert transfer(billing, second.connector)
    http.post("/transfers/retry", json=DECISION)
    assert (transfer(billing, second.connector), any(second.amounts)) == (None, False)


def test_the_first_system_goes_on_after_a_switch_back(billing, first, second):
    assert transfer(billing, second.connector)
    first.issue_invoice("2026-01-15")
    assert (first.deducted(), second.amounts) == (20_00, [])


@pytest.mark.parametrize("due_in_ms", [0, DAY])  # a system that limits its reads leaves long waits
def test_a_credit_that_the_first_system_never_got_does_not_wait(billing, second, due_in_ms):
    change_transfer(billing, written=None, next_attempt_at=billing.clock() + due_in_ms)
    assert (transfer(billing, second.connector), second.amounts) == (None, [20_00])
