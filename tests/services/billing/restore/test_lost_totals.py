"""What a lost invoice deducted is not deducted again, whether Kafka still has its events or not."""

from __future__ import annotations

import pytest
from msgspec import structs

from cli.audit.checks.invoice_totals import compare_invoice_totals
from garant.errors import InvalidRequest
from garant.money import Amount, format_amount, parse_amount
from services.billing.credits.limits import CreditLimits
from services.billing.invoices.credit_notes import list_credit_notes
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import list_invoices, read_invoice
from services.billing.restore.database import book_lost_credits
from services.billing.restore.lost_invoices import record_lost_invoice, record_lost_void
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import set_invoice_from
from services.billing.tables import EVENT_OUTBOX
from tests.services.billing.kit.basics import CREDIT, RULES, credit, lines
from tests.services.billing.kit.restores import Restorable, copy_of
from tests.services.billing.kit.seller import move_to, rules_with_seller


@pytest.fixture
def it(billing, tmp_path):
    """A subscription with Swiss VAT, whose first year is invoiced and dumped."""
    it = Restorable(billing.engine, billing.clock, rules_with_seller(tmp_path))
    it.limits = CreditLimits(None, None, RULES.zone)
    move_to(it, "CH")
    it.start()
    it.issue("2025-01-01", it.rules)
    it.dump()
    return it


def restore(it, settled_events=0):
    """Kafka has the credits, and the first `settled_events` of what invoices did with them."""
    of_subscriptions, of_credits = it.published(EVENT_OUTBOX), it.published()
    settled = [n for n, one in enumerate(of_credits) if hasattr(one.event, "document")]
    it.load_dump()
    it.restore_events(of_subscriptions, of_credits[: [*settled, None][min(settled_events, len(settled))]])
    book_lost_credits(it.engine, it.records, it.limits, it.clock)


def enter(it, invoice, **changes):
    lost = structs.replace(copy_of(invoice), **changes)
    return record_lost_invoice(it.engine, lost, RULES.zone, it.rules, it.clock)


def unexplained(it):
    settings = BillingSettings(seller_file=it.rules.seller_file)
    return [(one.id, one.detail) for one in compare_invoice_totals(it.engine, settings)]


def december(amount, **fields):
    return credit(amount, period="2025-12", **fields)


STORIES = {
    "one credit": [credit("350.00"), "2026"],
    "less than the VAT": [credit("3.29"), "2026"],
    "a part of a credit": [credit("1300.00"), "2026"],
    "several credits": [credit("350.00"), december("900.01"), "2026"],
    "several invoices": [credit("1300.00"), "2026", december("20.00"), "2027"],
    "a credit that came later": [credit("350.00"), "2026", december("350.00")],
    "only a credit that came later": ["2026", credit("350.00")],
    "a credit that rose later": [credit("350.00"), "2026", credit("50.00", total="400.00", revision=2)],
    "a credit that was taken back": [
        *(credit("350.00"), "2026", credit("-50.00", total="300.00", revision=2)),
        *(december("80.00"), "2027"),
    ],
    "a lower price": [credit("350.00"), "600.00", "2026"],
    "a higher price": [credit("1300.00"), "1500.00", "2026"],
}


@pytest.mark.parametrize("story", STORIES)
def test_after_the_lost_invoices_are_entered_the_next_one_is_as_without_a_restore(it, story):
    """Whether Kafka has none, one or all of the events that say what those invoices deducted."""
    sent = []
    for step in STORIES[story]:
        if not isinstance(step, str):
            it.book(step)
        elif "." in step:
            it.change_price("2025-07-01", step)
        else:
            sent += it.issue(f"{step}-01-01", it.rules)
    before = it.open_amounts()
    expected = [(lines(one), one.total) for one in issue_and_forget(it)]
    after_story = Restorable(it.engine, it.clock, it.rules)
    after_story.dump()
    settled = sum(hasattr(one.event, "document") for one in it.published())
    for settled_events in sorted({0, min(1, settled), settled}):
        after_story.load_dump()
        restore(it, settled_events)
        for invoice in sent:
            assert [enter(it, invoice), enter(it, invoice)] == [True, False]
            assert it.read(read_invoice, invoice.number).lines == invoice.lines
        assert (it.open_amounts(), unexplained(it)) == (before, [])
        set_invoice_from(it.engine, "S-1", sent[0].term_start, it.clock)
        assert [(lines(one), one.total) for one in it.issue("2028-01-01", it.rules)] == expected


def issue_and_forget(it):
    """The invoices through 2028, which leave no trace."""
    probe = Restorable(it.engine, it.clock, it.rules)
    probe.dump()
    issued = probe.issue("2028-01-01", it.rules)
    probe.load_dump()
    return issued


@pytest.fixture
def sent(it):
    """An invoice with a deduction of 350, of which neither the database nor Kafka knows."""
    it.book(credit("350.00"))
    (invoice,) = it.issue("2026-01-01", it.rules)
    restore(it)
    return invoice


def test_the_deduction_is_published_and_outlives_a_second_restore_and_a_void_undoes_it(it, sent):
    enter(it, sent)
    event = it.published()[-1].event
    assert (event.by, event.document, event.amount) == ("invoice", sent.number, 350_00)
    assert it.settle(CREDIT, "350.00", f"{sent.number}/2") is False
    it.restore()
    enter(it, sent)
    assert it.open_amounts() == {CREDIT: "0.00"}
    it.void(sent.number, rules=it.rules)
    assert it.open_amounts() == {CREDIT: "350.00"}


def test_a_total_that_nothing_explains_is_refused_with_what_would_have_been_invoiced(it, sent):
    message = rf"CHF 918.85 \(fee 1200.00, {CREDIT} -350.00, VAT 68.85\), not 900.00"
    with pytest.raises(InvalidRequest, match=message):
        enter(it, sent, total=Amount(900_00))
    assert (len(it.read(list_invoices)), it.open_amounts()) == (1, {CREDIT: "350.00"})


def test_a_held_credit_explains_the_total_once_its_release_is_repeated(it, sent):
    it.limits = CreditLimits(Amount(50_00), None, RULES.zone)
    it.load_dump()
    it.book(credit("350.00"))
    with pytest.raises(InvalidRequest, match="releases"):
        enter(it, sent)
    it.release()
    enter(it, sent)
    assert it.open_amounts() == {CREDIT: "0.00"}


@pytest.mark.parametrize("is_deducted_twice", [False, True])
def test_verify_names_an_invoice_without_its_deduction_until_it_is_mended(it, sent, is_deducted_twice):
    it.load_dump()
    enter(it, sent, accept_total=True)  # the rows that release 0.3.0 stored
    it.book(credit("350.00"))
    later = it.issue("2027-01-01", it.rules) if is_deducted_twice else []
    assert unexplained(it) == [
        (f"unexplained-invoice:{sent.number}", "total is 918.85, by the ledger 1297.20")
    ]
    for one in later:
        it.void(one.number, rules=it.rules)
    amount, key = parse_amount("350.00"), f"{sent.number}/2"
    settle_credit(it.engine, "S-1", CREDIT, amount, key, "lost", it.clock, document=sent.number)
    for one in later:
        assert format_amount(it.void(one.number, replace=True, rules=it.rules).total) == "1297.20"
    assert (unexplained(it), it.open_amounts()) == ([], {CREDIT: "0.00"})
    it.void(sent.number, rules=it.rules)
    assert it.open_amounts() == {CREDIT: "350.00"}


def test_a_recorded_invoice_stays_explained_when_the_customer_moves(it, sent):
    enter(it, sent)
    move_to(it, "DE")
    assert unexplained(it) == []


def test_what_a_lost_final_invoice_deducted_is_not_paid_out(it):
    it.change_price("2025-07-01", "1500.00")
    it.cancel("2026-01-01")
    it.book(credit("100.00"))
    invoice = it.issue_final(rules=it.rules)
    restore(it)
    enter(it, invoice)
    assert (it.open_amounts(), it.unsettled()) == ({CREDIT: "0.00"}, [])


@pytest.mark.parametrize("is_dumped", [True, False], ids=["invoice in the dump", "invoice after it"])
def test_a_void_that_kafka_has_lost_opens_the_credit_without_a_second_credit_note(it, sent, is_dumped):
    if is_dumped:
        it.issue("2026-01-01", it.rules)
    else:
        enter(it, sent)
    with pytest.raises(InvalidRequest, match="reopen_credits"):
        record_lost_void(it.engine, sent.number, it.clock())
    for _ in range(2):
        record_lost_void(it.engine, sent.number, it.clock(), it.clock())
    assert (it.open_amounts(), it.read(list_credit_notes)) == ({CREDIT: "350.00"}, [])
