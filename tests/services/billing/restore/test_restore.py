"""What was settled or released between a dump and its restore is booked again, and nothing happens twice."""

from __future__ import annotations

from datetime import date
from pathlib import Path

import pytest
from fastapi.testclient import TestClient
from msgspec import structs
from sqlalchemy import select

from garant.errors import Conflict, InvalidRequest
from garant.events import CreditSettled
from garant.events.codec import encode
from garant.money import Amount, format_amount, parse_amount
from garant.time import DAY, MINUTE
from services.billing.credits.limits import CreditLimits
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import read_invoice
from services.billing.restore.database import book_lost_credits
from services.billing.restore.invoices import hold_subscription
from services.billing.restore.transfers import restore_transfers
from services.billing.subscriptions.store import find_held_subscriptions, read_invoice_from, set_invoice_from
from services.billing.tables import BILLING_DATABASE, EVENT_OUTBOX, ledger_entries
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.store import list_deducted, list_transfers
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.kafka.blocking_reader import Record
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, Billing, billing_database, credit, lines
from tests.services.billing.kit.restores import Restorable, end_in_june
from tests.system.upgrade.releases import unpack_database

LOW = CreditLimits(parse_amount("50.00"), None, RULES.zone)
CREDITS_ONLY = structs.replace(RULES, credits_only=True)
OF_BOTH_RELEASES = pytest.mark.parametrize("as_released", [False, True], ids=["today's events", "0.1.0's"])


@pytest.fixture
def it(billing: Billing) -> Restorable:
    """With a subscription from New Year 2026 on."""
    it = Restorable(billing.engine, billing.clock)
    it.start(starts_on="2026-01-01")
    return it


def deduct(it: Billing, amount: str, key: str, document: str = "INV-1") -> bool:
    """Another system has deducted the credit."""
    cents = parse_amount(amount)
    return settle_credit(it.engine, "S-1", CREDIT, cents, key, "deducted", it.clock, document=document)


def waiting_transfers(it: Billing) -> list[tuple[str, str]]:
    plan_transfers(it.engine, it.clock)
    return [(one.reference, format_amount(one.amount)) for one in it.read(list_transfers, 0, 9, waiting=True)]


def test_an_event_without_the_new_fields_has_the_bytes_of_the_first_release() -> None:
    event = CreditSettled("A-1", "S-1", CREDIT, Amount(329), "CHF", "PAY-1")
    assert encode(event).endswith(b'"amount":"3.29","currency":"CHF","document":"PAY-1"}')


@OF_BOTH_RELEASES
@pytest.mark.parametrize("is_dumped", [True, False], ids=["credit in the dump", "credit after it"])
def test_a_credit_note_is_not_issued_again_nor_its_number_used(
    it: Restorable, tmp_path: Path, as_released: bool, is_dumped: bool
) -> None:
    end_in_june(it, tmp_path)
    it.dump()
    it.book(credit("20.00"))
    if is_dumped:
        it.dump()
    assert issue_credit_notes(it.engine, it.rules, it.clock) == ["2026-000002"]
    it.restore(as_released=as_released)
    assert issue_credit_notes(it.engine, it.rules, it.clock) == []
    assert (it.open_amounts(), len(it.published())) == ({CREDIT: "0.00"}, 2)
    it.book(credit("1.00", total="21.00", revision=2))
    assert issue_credit_notes(it.engine, it.rules, it.clock) == ["2026-000003"]


def test_a_lower_price_is_not_refunded_again(it: Restorable, tmp_path: Path) -> None:
    end_in_june(it, tmp_path)
    it.change_price("2026-03-01", "600.00")
    it.dump()
    assert issue_credit_notes(it.engine, it.rules, it.clock) == ["2026-000002"]
    it.restore()
    assert (issue_credit_notes(it.engine, it.rules, it.clock), it.unsettled()) == ([], [])


@OF_BOTH_RELEASES
def test_a_payout_stays_paid_and_its_request_may_be_repeated(it: Restorable, as_released: bool) -> None:
    it.book(credit("20.00"))
    it.dump()
    it.settle(CREDIT, "8.00", "PAY-2026-004711")
    for _ in range(2):
        it.restore(as_released=as_released)
    assert it.settle(CREDIT, "8.00", "PAY-2026-004711") is False
    (invoice,) = it.issue("2026-01-15")
    assert (invoice.number, lines(invoice)) == ("2026-000001", [("fee", "1200.00"), (CREDIT, "-12.00")])


@OF_BOTH_RELEASES
def test_what_a_lost_invoice_deducted_is_not_deducted_again_nor_its_term_invoiced(
    it: Restorable, as_released: bool
) -> None:
    it.book(credit("1300.00"))
    it.dump()
    it.issue("2026-01-15")
    it.restore(as_released=as_released)
    assert it.issue("2026-01-15") == []
    assert it.settle(CREDIT, "1200.00", "2026-000001/1") is False  # as the manual of 0.1.0 says
    set_invoice_from(it.engine, "S-1", date(2027, 1, 1), it.clock)
    (invoice,) = it.issue("2027-01-01")
    assert (invoice.number, lines(invoice)) == ("2026-000002", [("fee", "1200.00"), (CREDIT, "-100.00")])


@OF_BOTH_RELEASES
@pytest.mark.parametrize("is_dumped", [True, False], ids=["invoice in the dump", "invoice after it"])
def test_a_void_gives_the_credit_back_once(it: Restorable, as_released: bool, is_dumped: bool) -> None:
    it.book(credit("20.00"))
    it.dump()
    (invoice,) = it.issue("2026-01-15")
    if is_dumped:
        it.dump()
    it.void(invoice.number)
    it.restore(as_released=as_released)
    if is_dumped:
        assert it.read(read_invoice, invoice.number).voided_at == it.clock()
        it.void(invoice.number)
    assert (it.open_amounts(), len(it.published())) == ({CREDIT: "20.00"}, 3)


def test_a_void_of_which_kafka_got_one_half_is_finished(it: Restorable) -> None:
    it.book(credit("20.00"))
    it.book(credit("5.00", period="2025-12"))
    (invoice,) = it.issue("2026-01-15")
    it.dump()
    it.void(invoice.number)
    events = it.published()
    it.load_dump()
    it.restore_events([], events[:-1])
    book_lost_credits(it.engine, [], it.limits, it.clock)
    assert (list(it.open_amounts().values()), it.published()) == (["20.00", "5.00"], events)


@pytest.mark.parametrize("is_dumped", [True, False], ids=["held in the dump", "held after it"])
def test_a_released_credit_is_not_held_again_but_its_next_revision_is(
    it: Restorable, is_dumped: bool
) -> None:
    it.limits = LOW
    it.dump()
    it.book(credit("60.00"))
    if is_dumped:
        it.dump()
    it.book(credit("1.00", total="61.00", revision=2))
    it.release()
    it.restore()
    assert (it.held(), len(it.published())) == ([], 1)
    it.book(credit("55.00", total="116.00", revision=3))
    it.restore()
    assert (it.held_amounts(), len(it.published())) == ({CREDIT: "116.00"}, 1)


def test_credits_count_towards_the_limit_of_the_day_on_which_they_were_granted(it: Restorable) -> None:
    it.limits = LOW
    it.dump()
    for period in ("2025-08", "2025-09", "2025-10"):
        it.book(credit("40.00", period=period))
        it.clock.now += DAY * (period != "2025-09")
    it.restore()
    assert it.held_amounts() == {"S-1/uptime/2025-10": "40.00"}
    assert it.book(credit("40.00")) == "booked"


@ON_BOTH
def test_events_wait_for_a_credit_that_sla_credits_does_not_have_yet(
    it: Restorable, kind: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    revisions = credit("60.00"), credit("70.00", total="130.00", revision=2)
    for revision in revisions:
        it.book(revision, LOW)
    it.release()
    it.settle(CREDIT, "100.00")
    with billing_database(kind, tmp_path_factory.mktemp("lost")) as engine:
        restored = Restorable(engine, it.clock)
        restored.restore_events(it.published(EVENT_OUTBOX), it.published())
        book_lost_credits(engine, [], LOW, it.clock)
        assert [restored.book(revision, LOW) for revision in revisions] == ["booked", "booked"]
        assert (restored.open_amounts(), restored.held()) == ({CREDIT: "30.00"}, [])
        assert restored.published() == it.published()


@OF_BOTH_RELEASES
@pytest.mark.parametrize("is_planned", [True, False], ids=["transfer in the dump", "transfer after it"])
def test_another_systems_deduction_is_booked_once_and_the_rest_gets_a_new_reference(
    it: Restorable, as_released: bool, is_planned: bool
) -> None:
    it.rules = CREDITS_ONLY
    it.book(credit("20.00"))
    it.dump()
    plan_transfers(it.engine, it.clock)
    if is_planned:
        it.dump()
    deduct(it, "12.00", f"{CREDIT}#1")
    it.restore(as_released=as_released)
    assert it.open_amounts() == {CREDIT: "8.00"}
    plan_transfers(it.engine, it.clock)
    assert deduct(it, "12.00", f"{CREDIT}#1") is False  # the connector finds the invoice again
    assert waiting_transfers(it) == [(f"{CREDIT}#1.2", "8.00")]
    assert [(one.document, one.deducted) for one in it.read(list_deducted)] == [("INV-1", 12_00)]


@OF_BOTH_RELEASES
def test_offsets_and_another_systems_void_are_booked(it: Restorable, as_released: bool) -> None:
    it.rules = CREDITS_ONLY
    it.dump()
    it.book(credit("20.00"))
    deduct(it, "20.00", "LINE-1")
    it.book(credit("-5.00", total="15.00", revision=2))
    it.book(credit("6.00", period="2025-12"))
    plan_transfers(it.engine, it.clock)
    deduct(it, "-20.00", "VOID-1")
    it.restore(as_released=as_released)
    assert list(it.open_amounts().values()) == ["20.00", "1.00"]


def test_a_credit_that_was_corrected_since_the_dump_keeps_its_line_in_the_other_system(
    it: Restorable,
) -> None:
    it.rules = CREDITS_ONLY
    it.dump()
    it.book(credit("20.00"))
    it.book(credit("1.00", total="21.00", revision=2))
    plan_transfers(it.engine, it.clock)
    it.clock.now += 5 * MINUTE
    it.book(credit("9.00", total="30.00", revision=3))
    before = waiting_transfers(it)
    it.restore()
    restore_transfers(it.engine, 1, MINUTE, it.clock)
    assert waiting_transfers(it) == before == [(f"{CREDIT}#2", "30.00")]


@ON_BOTH
@pytest.mark.parametrize("granted", ["20.00", "40.00"])
def test_a_documents_deduction_is_refused_under_a_second_id(billing: Billing, granted: str) -> None:
    billing.book(credit(granted))
    deduct(billing, "20.00", "first")
    with pytest.raises(Conflict, match=r"INV-1 has deducted 20\.00 of .* already, as settlement 'first'"):
        deduct(billing, "20.00", "second")
    assert parse_amount(billing.open_amounts()[CREDIT]) == parse_amount(granted) - 20_00
    assert deduct(billing, "-20.00", "voided")
    assert deduct(billing, "20.00", "valid after all")


@pytest.mark.parametrize("first", ["document", "hand", "invoice", "document after a correction"])
def test_no_document_deducts_what_the_customer_has_got_already(it: Restorable, first: str) -> None:
    it.book(credit("20.00"))
    if first == "hand":
        it.settle(CREDIT, "20.00")
    elif first == "invoice":
        it.issue("2026-01-15")
    elif first == "document":
        deduct(it, "20.00", "first")
    else:
        it.book(credit("-5.00", total="15.00", revision=2))
        deduct(it, "15.00", "first")
    for document in ("INV-1", "INV-2"):
        with pytest.raises(InvalidRequest, match=rf"0\.00 is open on .*, so {document} cannot deduct 5\.00"):
            deduct(it, "5.00", "second", document)
    assert it.open_amounts() == {CREDIT: "0.00"}


def test_a_document_may_have_two_lines_of_a_credit_under_their_references(billing: Billing) -> None:
    for revision in (credit("20.00"), credit("20.00", total="40.00", revision=2)):
        billing.book(revision)
        ((reference, amount),) = waiting_transfers(billing)
        assert deduct(billing, amount, reference)
    assert billing.open_amounts() == {CREDIT: "0.00"}


def test_a_line_that_was_written_before_an_offset_is_booked(billing: Billing) -> None:
    other = "S-1/uptime/2025-10"
    billing.book(credit("5.00", period="2025-10"))
    billing.settle(other, "5.00")
    billing.book(credit("20.00"))
    billing.book(credit("-5.00", total="0.00", revision=2, period="2025-10"))
    plan_transfers(billing.engine, billing.clock)
    assert deduct(billing, "20.00", f"{CREDIT}#1")
    assert billing.open_amounts() == {other: "-5.00", CREDIT: "0.00"}  # the offset is undone


LOST = {
    "number": "2026-000002",
    "subscription": "S-1",
    "issued_on": "2026-01-15",
    "term_start": "2027-01-01",
    "fee": "600.00",
    "price_settlements": {"2026-01-01": "-351.78"},
    "total": "228.22",
}


@pytest.fixture
def lost(it: Restorable) -> Restorable:
    """Has lost the invoice for 2027, which settled a lower price and deducted a credit."""
    it.issue("2026-01-15")
    it.dump()
    it.change_price("2026-06-01", "600.00")
    it.book(credit("20.00"))
    (invoice,) = it.issue("2027-01-01")
    assert format_amount(invoice.total) == LOST["total"]
    it.restore()
    return it


def test_a_hold_keeps_what_another_system_invoiced_and_ends_with_the_lost_invoice(
    billing: Billing, http: TestClient
) -> None:
    it = Restorable(billing.engine, billing.clock)
    it.start("S-2")
    set_invoice_from(it.engine, "S-2", date(2026, 1, 1), it.clock)
    with write_transaction(it.engine) as connection:
        hold_subscription(connection, "S-2", it.clock())
    assert http.get("/subscriptions/S-2/next-invoice").json()["term_start"] == "2026-01-01"
    sent = {"subscription": "S-2", "term_start": "2026-01-01", "fee": "1200.00", "total": "1200.00"}
    assert http.post("/lost-invoices", json=LOST | sent | {"price_settlements": {}}).status_code == 201
    assert it.read(find_held_subscriptions) == set()
    assert it.read(read_invoice_from, "S-2") == date(2026, 1, 1)


def test_an_entered_invoice_is_not_charged_again_and_its_term_is_settled(
    lost: Restorable, http: TestClient
) -> None:
    assert [http.post("/lost-invoices", json=LOST).status_code for _ in range(2)] == [201, 200]
    entered = lost.read(read_invoice, LOST["number"])
    assert lines(entered) == [("fee", "600.00"), ("price-settlement", "-351.78"), (CREDIT, "-20.00")]
    set_invoice_from(lost.engine, "S-1", date(2026, 1, 1), lost.clock)
    lost.change_price("2027-01-01", "500.00")
    (invoice,) = lost.issue("2028-01-01")
    assert (invoice.number, lines(invoice)) == (
        "2026-000003",
        [("fee", "500.00"), ("price-settlement", "-100.00")],
    )

    void = {"number": LOST["number"], "voided_at": "2026-01-15T12:00:00Z"}
    assert "Kafka has no void for it" in http.post("/lost-voids", json=void).text
    assert (CREDIT, "-20.00") in lines(lost.void(LOST["number"], replace=True))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"fee": "648.60"}, "never cost 648.60; give the fee without VAT"),
        ({"fee": None}, "only a final invoice has none"),
        ({"term_start": "2027-01-15"}, "no term of S-1 begins on 2027-01-15"),
        ({"price_settlements": {"2026-06-01": "-1.00"}}, "no term of S-1 begins on 2026-06-01"),
        (
            {"term_start": "2026-01-01"},
            "has the invoice 2026-000001; if that was voided, enter its void first",
        ),
        ({"number": "2026-000001"}, "document 2026-000001 already exists"),
        ({"number": "123"}, "should match pattern"),
        ({"subscription": "S-9"}, "no subscription S-9"),
    ],
)
def test_an_invoice_that_cannot_have_been_issued_is_not_entered(
    lost: Restorable, http: TestClient, wrong: dict[str, object], message: str
) -> None:
    assert message in http.post("/lost-invoices", json=LOST | wrong).text
    assert len(http.get("/invoices").json()) == 1


def test_an_entered_void_knows_whether_the_subscription_had_ended_then(
    it: Restorable, http: TestClient
) -> None:
    (invoice,) = it.issue("2026-01-15")
    it.dump()
    it.cancel("2026-01-01")
    it.void(invoice.number)
    it.clock.now += DAY
    it.cancel(None)
    it.restore()
    void = {"number": invoice.number, "voided_at": "2027-01-15T12:00:00Z"}
    assert "between the issue of 2026-000001 and now" in http.post("/lost-voids", json=void).text
    assert http.post("/lost-voids", json=void | {"voided_at": "2026-01-15T13:00:00+01:00"}).json()[
        "voided_at"
    ]
    assert [one.term_start for one in it.issue("2026-01-15")] == [invoice.term_start]


@pytest.mark.slow
def test_the_ledger_of_the_first_release_comes_back_from_its_own_events(
    billing: Billing, tmp_path: Path
) -> None:
    engine = open_engine(unpack_database("0.1.0", "billing", tmp_path / "old"), BILLING_DATABASE)
    migrate(engine, BILLING_DATABASE)
    old, restored = Restorable(engine, billing.clock), Restorable(billing.engine, billing.clock)
    c = ledger_entries.c
    credits = select(c.booked_at, c.record).where(c.kind == "credit").order_by(c.sequence)
    rows = old.read(lambda connection: connection.execute(credits).all())
    records = [Record(0, offset, at, None, text.encode(), {}) for offset, (at, text) in enumerate(rows)]
    restored.restore_events(old.published(EVENT_OUTBOX), old.published())
    book_lost_credits(restored.engine, records, old.limits, wall_clock)
    settled = {one.event.subscription for one in old.published() if isinstance(one.event, CreditSettled)}
    assert settled
    assert [restored.open_amounts(id) for id in settled] == [old.open_amounts(id) for id in settled]
    assert restored.published()[: len(old.published())] == old.published()
    engine.dispose()
