"""Whatever happens to credits in whatever order, another system deducts what is owed, and the roll-forward
adds up, stays as it was, and agrees with the documents of any range."""

import pytest

from garant.money import format_amount
from garant.time import DAY, MINUTE
from services.billing.transfers.batches.store import cancel_batch, make_batch, settle_batch
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.consumers import TotalsConsumer, UpsertingConsumer
from tests.services.billing.kit.random_credits import History


@pytest.mark.parametrize("restores", [False, True], ids=["steady", "restored"])
@pytest.mark.parametrize("seed", range(3))
def test_an_upserting_consumer_deducts_exactly_what_is_owed(billing, seed, restores):
    consumer = UpsertingConsumer()
    history = History(billing, seed, consumer)
    vendor, chance = history.vendor, history.chance
    vendor.dump()
    for _ in range(70):
        history.step(history.pay, history.undo_payout)
        consumer.loses_answers = chance.random() < 0.1
        match chance.randrange(20):
            case 0 | 1 | 2:
                consumer.invoice(room=chance.choice((None, None, 70_00)))
            case 3:
                consumer.settle(vendor)
            case 4:
                vendor.restart()
            case 5 if restores:
                vendor.restore()
            case 6:
                vendor.dump()
        unsettled = [id for key, (id, *_) in consumer.invoiced.items() if key not in consumer.settled]
        unsettled += [line.credit for line in consumer.lines.values() if line.amount]
        assert len(unsettled) == len(set(unsettled))
    consumer.loses_answers = False
    history.cover_debts()
    for _ in range(3):
        consumer.settle(vendor)
        history.release_all()
        vendor.work(2, 4 * DAY)  # a forfeited credit is written off after a week
        consumer.invoice()
    assert not consumer.invoiced.keys() - consumer.settled
    assert consumer.deducted() == history.owed()
    assert {one.open for one in history.balances()} == {0}
    history.check_documents(vendor.dated.values())
    if not restores:
        whole = history.check_roll_forward()
        assert (-whole["deducted"], -whole["paid_out"]) == (consumer.deducted(), history.paid)


@pytest.mark.parametrize("seed", range(3))
def test_the_ledger_books_every_row_of_a_program_that_follows_approved_totals(billing, seed):
    history, consumer = History(billing, seed), TotalsConsumer()
    for _ in range(70):
        history.step()
        if history.chance.random() < 0.2:
            history.chance.choice((consumer.invoice, consumer.settle))(history.vendor)
    history.cover_debts()
    for _ in range(4):
        history.release_all()
        consumer.invoice(history.vendor)
        consumer.settle(history.vendor)
        history.vendor.work(1)
    assert consumer.deducted() == history.owed()
    assert {one.open for one in history.balances()} == {0}
    assert -history.check_roll_forward()["deducted"] == consumer.deducted()
    history.check_documents(history.vendor.dated.values())


@pytest.mark.parametrize("seed", range(3))
def test_the_roll_forward_has_what_garants_own_invoices_deduct(billing, seed):
    history, invoices, documents = History(billing, seed), [], []
    vendor = history.vendor
    vendor.work = lambda *_: None

    def issue(*_):
        for invoice in vendor.issue(f"2025-{min(len(invoices) // 2 + 1, 12):02}-01"):
            invoices.append(invoice)
            documents.append((invoice.issued_on, -sum(line.amount for line in invoice.lines if line.credit)))

    def void(*_):
        for invoice in invoices[-1:]:
            vendor.void(invoice.number)
            invoices.remove(invoice)
            documents.append((history.today(), sum(line.amount for line in invoice.lines if line.credit)))

    for _ in range(70):
        history.step(issue, issue, void, history.pay, history.undo_payout)
    deducted = sum(line.amount for one in invoices for line in one.lines if line.credit)
    assert format_amount(history.check_roll_forward()["deducted"]) == format_amount(deducted)
    history.check_documents(documents)


@pytest.mark.parametrize("seed", range(3))
def test_the_imported_batches_deduct_exactly_what_is_owed(billing, seed):
    history, imported, waiting, documents = History(billing, seed), [], {}, {}
    vendor, chance = history.vendor, history.chance

    def make(*_):
        vendor.work(1, MINUTE)
        batched = {credit for credits in waiting.values() for credit in credits}
        credits = {one.credit: one.open for one in history.balances() if one.open > 0 and not one.held}
        if credits := {credit: amount for credit, amount in credits.items() if credit not in batched}:
            batch, _ = make_batch(vendor.engine, credits, str(chance.random()), RULES.zone, vendor.clock)
            waiting[batch], documents[batch] = credits, (history.today(), sum(credits.values()))

    def settle(*_):
        for batch in list(waiting)[:1]:
            assert settle_batch(vendor.engine, batch, vendor.clock)
            imported.extend(waiting.pop(batch).values())

    def cancel(*_):
        for batch in list(waiting)[-1:]:
            assert cancel_batch(vendor.engine, batch, vendor.clock)
            del waiting[batch], documents[batch]

    for step in range(70):
        history.step(history.pay, history.undo_payout, make, make, make, settle, cancel)
        if step % 35 == 34:  # while batches are open
            history.check_documents(documents.values())
    history.cover_debts()
    for _ in range(2):
        while waiting:
            settle()
        history.release_all()
        make()
    assert (sum(imported), waiting) == (history.owed(), {})
    assert {one.open for one in history.balances()} == {0}
    assert -history.check_roll_forward()["deducted"] == sum(imported)
    history.check_documents(documents.values())
