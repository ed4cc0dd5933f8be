"""What a system that upserts its lines is told, and what the ledger makes of its settlements."""

import asyncio
import json

import pytest

from garant.errors import Conflict, InvalidRequest
from garant.events import CreditApproved, CreditSettled
from garant.money import Amount
from garant.time import DAY, MINUTE
from services.billing.credits.limits import CreditLimits
from services.billing.transfers.connectors.connector import CreditWaits, SystemFailed
from services.billing.transfers.connectors.upserting import Upserting
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES
from tests.services.billing.kit.connectors import ACCEPTED, webhook  # noqa: F401
from tests.services.billing.kit.consumers import TotalsConsumer, UpsertingConsumer, Vendor

FIRST, SECOND, OTHER = f"{CREDIT}#1", f"{CREDIT}#1.2", "S-1/uptime/2025-12"


@pytest.fixture
def consumer():
    return UpsertingConsumer()


@pytest.fixture
def vendor(billing, consumer, kind):
    """A vendor whose system has a line of 300.00."""
    vendor = Vendor(billing, consumer)
    vendor.start()
    if kind == "sqlite":
        vendor.dump()
    vendor.grant(300_00)
    vendor.work(1, MINUTE)
    assert not consumer.received  # the quiet period
    vendor.work()
    assert consumer.waiting() == {FIRST: 300_00}
    return vendor


@ON_BOTH
def test_a_decrease_after_the_invoice_lowers_the_next_line(vendor, consumer):
    consumer.invoice()
    consumer.settle(vendor)
    vendor.grant(200_00)
    vendor.grant(250_00, "2025-12")
    vendor.work()
    assert consumer.waiting() == {f"{OTHER}#1": 150_00}
    offsets = [one.event for one in vendor.published() if isinstance(one.event, CreditSettled)][1:]
    assert [(one.amount, one.by) for one in offsets] == [(-100_00, None), (100_00, None)]


@ON_BOTH
def test_a_credit_has_one_line_until_that_is_settled_however_late(vendor, consumer):
    consumer.invoice()
    vendor.limits = CreditLimits(Amount(1), None, RULES.zone)
    vendor.grant(400_00)
    vendor.work(3)
    vendor.release()
    vendor.work()
    assert [(one.reference, one.amount) for one in consumer.received] == [
        (FIRST, amount) for amount in (300_00, 0, 400_00)
    ]
    consumer.settle(vendor)
    vendor.work()
    assert consumer.waiting() == {SECOND: 100_00}


def test_a_line_that_was_invoiced_before_a_payout_is_still_booked(vendor, consumer):
    consumer.invoice()
    vendor.settle(CREDIT, "120.00")
    vendor.work()
    consumer.settle(vendor)
    assert vendor.open_amounts() == {CREDIT: "-120.00"}


def test_a_line_that_staff_have_settled_is_removed(vendor, consumer):
    vendor.report(CREDIT, 300_00, FIRST, "CN-7")
    vendor.work(3)
    assert [one.amount for one in consumer.received] == [300_00, 0]


def test_a_line_needs_a_credit_note_while_the_subscription_has_ended(vendor, consumer):
    for end in ("2026-01-15", None):
        vendor.cancel(end)
        vendor.work()
    told = [(one.reference, one.amount, one.needs_credit_note) for one in consumer.received]
    assert told == [(FIRST, 300_00, False), (FIRST, 300_00, True), (FIRST, 300_00, False)]


def test_a_forfeited_line_is_removed_and_needs_no_credit_note(billing, consumer):
    vendor = Vendor(billing, consumer)
    vendor.start()
    vendor.grant(300_00, "2026-01", at_end="forfeited")
    vendor.work()
    vendor.cancel("2026-01-16")
    vendor.work(4, 3 * DAY)
    assert [(one.amount, one.needs_credit_note) for one in consumer.received] == [(300_00, False), (0, False)]


def test_a_restore_removes_the_line_of_a_credit_that_has_fallen_to_zero(vendor, consumer):
    vendor.grant(0)
    vendor.restore()
    vendor.work()
    assert consumer.waiting() == {}


def test_the_manuals_steps_bring_both_sides_together_after_kafka_was_rewound(vendor, consumer):
    consumer.invoice()
    consumer.settle(vendor)
    vendor.grant(400_00)
    vendor.work()
    consumer.invoice()
    consumer.settle(vendor)
    vendor.grant(450_00)
    vendor.grant(80_00, "2025-12")
    vendor.work()

    vendor.load_dump()
    vendor.totals.clear()
    vendor.grant(450_00)  # the lost revisions are now one, and the other credit is gone
    consumer.lines.clear()
    consumer.settled.clear()
    consumer.settle(vendor)
    vendor.restart()
    vendor.work()
    assert (consumer.deducted(), consumer.waiting()) == (400_00, {f"{CREDIT}#1.3": 50_00})


def test_each_start_sends_the_open_lines_again(vendor, consumer):
    consumer.lines.clear()
    vendor.work()
    assert consumer.waiting() == {}
    vendor.restart()
    vendor.work()
    assert consumer.waiting() == {FIRST: 300_00}


async def test_a_webhook_that_upserts_is_asked_for_the_credit_note(billing, webhook):  # noqa: F811
    vendor = Vendor(billing)
    vendor.connector, webhook.receiver.answer = Upserting(webhook.connector), ACCEPTED
    vendor.start()
    vendor.grant(5_00)
    for end in (None, "2026-01-15", None):
        vendor.cancel(end)
        await asyncio.to_thread(vendor.work)
    calls = [json.loads(call.body) for call in webhook.received]
    assert [call["type"] for call in calls] == ["credit.deduct", "credit.issue-note", "credit.deduct"]
    assert {(call["data"]["reference"], call["data"]["amount"]) for call in calls} == {(FIRST, "5.00")}
    assert len({call.headers["webhook-id"] for call in webhook.received}) == 3


@pytest.mark.parametrize("order", [1, -1], ids=["decrease first", "decrease last"])
def test_a_program_that_follows_totals_takes_a_decrease_back_once(billing, order):
    vendor, program = Vendor(billing), TotalsConsumer()
    vendor.start()
    vendor.grant(300_00)
    program.invoice(vendor)
    program.settle(vendor)
    vendor.grant(200_00)
    vendor.grant(250_00, "2025-12")
    vendor.work()
    for id, amount in [(CREDIT, -100_00), (OTHER, 250_00)][::order]:
        assert vendor.report(id, amount, f"row {amount}", "INV-2")
        vendor.work()
    vendor.grant(100_00, "2026-01")
    vendor.work()
    assert list(vendor.open_amounts().values()) == ["0.00", "0.00", "100.00"]
    with pytest.raises(InvalidRequest, match=r"INV-3 has deducted 0\.00"):
        vendor.report(CREDIT, -100_00, "once more", "INV-3")


def follow_totals(vendor, program):
    for _ in range(3):
        program.invoice(vendor)
        program.settle(vendor)
        vendor.work()


@pytest.fixture
def offset(billing):
    """A program has deducted 300.00, which has fallen to 200.00. Billing has offset that against 250.00."""
    vendor, program = Vendor(billing), TotalsConsumer()
    vendor.start()
    vendor.grant(300_00)
    follow_totals(vendor, program)
    vendor.grant(200_00)
    vendor.grant(250_00, "2025-12")
    vendor.work()
    return vendor, program


@pytest.mark.parametrize("order", [1, -1], ids=["decrease first", "decrease last"])
def test_a_decline_stands_although_the_program_deducts_what_was_offset(offset, order):
    vendor, _ = offset
    vendor.decline(OTHER)
    for id, amount in [(CREDIT, -100_00), (OTHER, 100_00)][::order]:
        assert vendor.report(id, amount, f"row {amount}", "INV-2")
    approved = [one.event for one in vendor.published() if isinstance(one.event, CreditApproved)]
    assert (approved[-1].credit, approved[-1].total) == (OTHER, 100_00)
    assert list(vendor.open_amounts().values()) == ["0.00", "0.00"]


def test_an_increase_on_hold_can_be_released_although_an_offset_had_used_it(offset):
    vendor, program = offset
    vendor.grant(0, "2025-12")
    vendor.limits = CreditLimits(Amount(10_00), None, RULES.zone)
    vendor.grant(80_00, "2025-12")
    follow_totals(vendor, program)
    assert (program.deducted(), [(one.credit, one.amount) for one in vendor.held()]) == (
        200_00,
        [(OTHER, 80_00)],
    )
    vendor.release(OTHER)
    follow_totals(vendor, program)
    assert (program.deducted(), set(vendor.open_amounts().values())) == (280_00, {"0.00"})


def test_a_reference_from_before_the_switch_to_upserts_is_kept(billing, consumer):
    vendor = Vendor(billing)
    vendor.start()
    vendor.grant(200_00)
    vendor.grant(300_00)
    vendor.work()
    vendor.system = consumer
    vendor.restart()
    vendor.work()
    consumer.invoice()
    for step in (vendor.decline, vendor.reinstate):
        step()
        vendor.work(3)
    assert ([*consumer.invoiced], consumer.waiting()) == ([f"{CREDIT}#2"], {})


def test_a_second_document_under_a_settled_reference_is_no_repeat(vendor):
    assert [vendor.report(CREDIT, 300_00, FIRST, "CN-7") for _ in range(2)] == [True, False]
    with pytest.raises(Conflict, match="CN-7 has settled"):
        vendor.report(CREDIT, 300_00, FIRST, "INV-1")


def test_a_payout_under_a_lines_reference_moves_the_rest_to_a_new_one(vendor, consumer):
    vendor.settle(CREDIT, "100.00", FIRST)
    vendor.work()
    assert consumer.waiting() == {SECOND: 200_00}


@pytest.mark.parametrize("error", [CreditWaits, SystemFailed])
def test_a_removal_that_fails_is_tried_again_and_holds_up_no_other(vendor, consumer, monkeypatch, error):
    vendor.grant(50_00, "2025-12")
    vendor.work()
    vendor.report(CREDIT, 300_00, FIRST, "CN-7")
    vendor.report(OTHER, 50_00, f"{OTHER}#1", "CN-7")
    accept, refused = consumer.put_on_next_invoice, []

    def refuse_first(line, _):
        if line.reference == FIRST:
            refused.append(line)
            raise error("not now")
        accept(line)

    monkeypatch.setattr(consumer, "put_on_next_invoice", refuse_first)
    vendor.work(3, MINUTE)
    assert (consumer.waiting(), len(refused)) == ({FIRST: 300_00}, 1)
    monkeypatch.undo()
    vendor.work()
    assert consumer.waiting() == {}


def test_a_line_is_removed_although_the_restored_database_has_never_sent_it(vendor, consumer):
    vendor.grant(50_00, "2025-12")
    vendor.work(1, MINUTE)
    vendor.dump()
    vendor.work()
    vendor.restore()
    vendor.grant(0, "2025-12")
    vendor.work()
    assert consumer.waiting() == {FIRST: 300_00}


@pytest.mark.parametrize("document", ["INV-1", "INV-9"])
def test_a_decrease_that_no_invoice_has_deducted_cannot_be_taken_back(billing, document):
    vendor = Vendor(billing)
    vendor.start()
    vendor.grant(300_00)
    vendor.grant(100_00)
    for key, (amount, number) in enumerate([(100_00, "INV-1"), (-100_00, "INV-1"), (100_00, "INV-2")]):
        vendor.report(CREDIT, amount, str(key), number)
    with pytest.raises(InvalidRequest, match=r"has deducted 0\.00"):
        vendor.report(CREDIT, -100_00, "again", document)


def test_a_decrease_can_be_taken_back_in_parts_and_after_a_later_increase(billing):
    vendor = Vendor(billing)
    vendor.start()
    for total in (300_00, 200_00, 250_00):
        vendor.grant(total)
    vendor.report(CREDIT, 300_00, "row 1", "INV-1")
    assert [vendor.report(CREDIT, part, f"row {part}", "INV-2") for part in (-60_00, -40_00)] == [True, True]
    with pytest.raises(InvalidRequest):
        vendor.report(CREDIT, -1, "more", "INV-3")
    assert vendor.open_amounts() == {CREDIT: "50.00"}
