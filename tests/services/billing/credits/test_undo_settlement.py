"""Staff undo a settlement that they recorded by hand."""

import pytest

from garant.errors import Conflict
from garant.time import DAY
from services.billing.credits.ledger import read_entries
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.payouts import sum_paid_by_hand
from services.billing.transfers.store import count_to_deduct
from tests.cli.kit.commands import garant
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, credit, lines
from tests.services.billing.kit.credits_only import program  # noqa: F401
from tests.services.billing.kit.findings import differences
from tests.services.billing.kit.restores import Restorable


def undo(http, entry):
    body = {"credit": CREDIT, "entry": entry, "author": "anna", "reason": "The bank returned it"}
    return http.post("/settlements/undo", json=body).status_code


def undoable(http):
    return [one["sequence"] for one in http.get(f"/credits/{CREDIT}").json()["undoable"]]


@ON_BOTH
def test_an_undone_payout_is_open_again_once(billing, http):
    billing.start(term="month", price="100.00", starts_on="2025-12-01")
    billing.book(credit("10.00"))
    billing.settle(CREDIT, "7.00")
    billing.settle(CREDIT, "3.00", "PAY-2")
    billing.clock.now += DAY
    first, second = undoable(http)
    assert (undo(http, first), undo(http, first), undoable(http)) == (204, 204, [second])
    assert undo(http, second + 1) == 422
    assert billing.read(lambda connection: connection.scalar(sum_paid_by_hand("S-1", CREDIT))) == 300
    assert billing.read(find_quiet_periods, ["S-1"], 15, billing.clock())
    with pytest.raises(Conflict, match="was undone"):
        billing.settle(CREDIT, "7.00")
    assert lines(billing.issue("2025-12-01")[0]) == [("fee", "100.00"), (CREDIT, "-7.00")]
    assert differences(billing) == []


def test_offsets_and_deductions_cannot_be_undone(billing, http):
    billing.start()
    billing.book(credit("10.00"))
    body = {"settlement": "X", "credit": CREDIT, "amount": "10.00", "document": "R-1"}
    http.post("/subscriptions/S-1/settlements", json=body)
    billing.book(credit("-4.00", total="6.00", revision=2))
    billing.book(credit("3.00", period="2025-12"))
    plan_transfers(billing.engine, billing.clock)
    assert {undo(http, one.sequence) for one in billing.read(read_entries, "S-1")} == {422}
    billing.settle(CREDIT, "-1.00")
    undo(http, *undoable(http))
    assert billing.open_amounts()[CREDIT] == "-1.00"
    assert billing.read(lambda connection: connection.scalar(sum_paid_by_hand("S-1", CREDIT))) == 0


def test_a_restore_keeps_the_undoing_with_its_reason_and_author(billing, http):
    billing = Restorable(billing.engine, billing.clock)
    billing.start()
    billing.dump()
    billing.book(credit("10.00"))
    billing.settle(CREDIT, "10.00")
    undo(http, *undoable(http))
    billing.restore()
    last = billing.read(read_entries, "S-1")[-1]
    assert (last.is_undo, last.note, last.author) == (True, "The bank returned it", "anna")
    assert (billing.open_amounts(), undoable(http), differences(billing)) == ({CREDIT: "10.00"}, [], [])
    plan_transfers(billing.engine, billing.clock)
    assert billing.read(count_to_deduct)[0] == 1


def test_the_command_names_the_effect_and_is_logged_once(billing, http, program):  # noqa: F811
    billing.start()
    billing.book(credit("10.00"))
    billing.settle(CREDIT, "10.00")
    command = "credit", "undo-settlement", CREDIT, "2", "--reason", "Wrong customer"
    assert "You owe CHF 10.00 again. The customer reads" in garant(*command)
    garant(*command)
    assert billing.open_amounts() == {CREDIT: "10.00"}
    assert http.get("/activity").text.count("credit.settlement_undone") == 1
