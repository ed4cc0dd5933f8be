"""Whatever happens to credits in whatever order, another system deducts what is owed, and the roll-forward
adds up, stays as it was, and agrees with the documents of any range."""

import random
from collections import Counter
from contextlib import suppress
from datetime import timedelta
from functools import cache

import pytest

from garant.client.billing.roll_forward import ROLL_FORWARD_FIGURES
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.money import Amount, format_amount
from garant.time import DAY, MINUTE
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.credits.roll_forward.rows import sum_rows
from services.billing.credits.roll_forward.store import read_rows
from services.billing.invoices.settlements import list_undoable, undo_settlement
from services.billing.transfers.batches.store import cancel_batch, make_batch, settle_batch
from shared.calendar import local_date
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.consumers import TotalsConsumer, UpsertingConsumer, Vendor
from tests.services.billing.kit.goodwill import give_goodwill, take_goodwill_back

SUBSCRIPTIONS, PERIODS = ("S-1", "S-2"), ("2025-10", "2025-11")
MOVEMENTS = ("granted", "goodwill", "revised", "deducted", "paid_out", "declined", "expired", "written_off")
FIXED = {*ROLL_FORWARD_FIGURES, "owed", "overpaid"} - {"booked_later"}
DIFFERENCES = ("dated_outside", "booked_outside", "open_batches")


class History:
    """Random things that happen to the credits of two subscriptions."""

    def __init__(self, billing, seed, system=None):
        self.vendor, self.chance = Vendor(billing, system), random.Random(seed)
        self.vendor.limits = CreditLimits(Amount(500_00), None, RULES.zone)
        self.goodwill, self.paid, self.reports, self.first_day = {}, 0, {}, self.today()
        claim = {"claim": {"until": str(self.today() + timedelta(days=6))}}
        kinds = [{}, {}, claim, {"at_end": "forfeited"}]
        self.conditions = {id: self.chance.choice(kinds) for id in SUBSCRIPTIONS}
        for id in SUBSCRIPTIONS:
            self.vendor.start(id, term="month", price="150.00")
        self.vendor.date_document = cache(self.date_document)

    def date_document(self, document):
        """Most documents are some days old when they are settled, but some are dated ahead or not at all."""
        days = random.Random(document).choice((None, 0, 1, 1, 3, 9, -2))
        return None if days is None else self.today() - timedelta(days=days)

    def today(self):
        return local_date(self.vendor.clock(), RULES.zone)

    def balances(self):
        return compute_balances(self.vendor.read(read_entries, *SUBSCRIPTIONS))

    def step(self, *more):
        vendor, chance, key = self.vendor, self.chance, str(self.chance.random())
        id = chance.choice(SUBSCRIPTIONS)
        credit = chance.choice([one.credit for one in self.balances()] or [f"{id}/uptime/2025-11"])
        total = chance.choice((0, 0, 100_00, 200_00, 300_00, 700_00))
        end = chance.choice((None, str(self.today()), str(self.today() - timedelta(days=6))))
        actions = [
            *[lambda: vendor.grant(total, chance.choice(PERIODS), id, **self.conditions[id])] * 5,
            *[lambda: vendor.work(*chance.choice(((1, MINUTE), (3, 20 * MINUTE))))] * 5,
            *[self.close_day] * 3,
            *[lambda: vendor.release(credit, key)] * 2,
            lambda: vendor.claim(credit, key, reason=chance.choice((None, "An old customer"))),
            lambda: vendor.decline(credit),
            lambda: vendor.reinstate(credit),
            lambda: self.goodwill.update({give_goodwill(vendor, key, id): 20_00}),
            self.withdraw_goodwill,
            lambda: vendor.cancel(end, id),
            *(lambda action=action: action(credit, key) for action in more),
        ]
        with suppress(Conflict, InvalidRequest, NotFound):
            chance.choice(actions)()

    def withdraw_goodwill(self):
        for credit in [credit for credit, amount in self.goodwill.items() if amount][:1]:
            take_goodwill_back(self.vendor, credit)
            self.goodwill[credit] = 0

    def pay(self, credit, key):
        self.paid += 50_00 * self.vendor.settle(credit, "50.00", key)

    def undo_payout(self, credit, _):
        for entry in list_undoable(self.vendor.read(read_entries, credit.split("/")[0]))[:1]:
            undo_settlement(self.vendor.engine, entry.credit, entry.sequence, "anna", "No", self.vendor.clock)
            self.paid += entry.amount

    def figures(self, first, last):
        figures = sum_rows(self.vendor.read(read_rows, first, last, RULES.zone, self.vendor.clock()))
        return Counter(figures.get("CHF"))

    def roll_forward(self, first, last):
        return {name: sum for name, sum in self.figures(first, last).items() if sum and name in FIXED}

    def check_documents(self, documents):
        """Compares the reconciliation of many ranges with `documents`, each a date and what it deducts."""
        chance, start = random.Random(len(documents)), self.first_day - timedelta(days=10)
        days = [start + timedelta(days=n) for n in range((self.today() - start).days + 4)]
        ranges = [sorted(chance.choices(days, k=2)) for _ in range(15)]
        read_figures = cache(self.figures)  # many ranges end on the same day
        for first, last in (*ranges, *{(day, day) for day, _ in documents}):
            figures = read_figures(first, last)
            dated = -sum(amount for day, amount in documents if first <= day <= last)
            explained = figures["deducted"] + sum(figures[name] for name in DIFFERENCES)
            assert (figures["documents"], explained) == (dated, dated)
            ever, until_last = (
                read_figures(start, last),
                sum(amount for day, amount in documents if day <= last),
            )
            assert figures["closing_by_documents"] == figures["closing"] - ever["deducted"] - until_last

    def close_day(self):
        """Lets the day end, and compares its closing balance with the credits as they were."""
        day, parts = self.today(), Counter()
        for one in self.balances():
            parts["held" if one.held else "open"] += one.open
            parts["unclaimed"] += one.claimable if one.status_on(day) == "claimable" else 0
        due = [
            one.open + (one.claimable if one.status_on(day) == "claimable" else 0) for one in self.balances()
        ]
        sides = {"owed": sum(max(one, 0) for one in due), "overpaid": sum(min(one, 0) for one in due)}
        self.vendor.clock.now += DAY
        self.reports[day] = self.roll_forward(day, day)
        assert {name: self.reports[day].get(name, 0) for name in (*parts, *sides)} == dict(parts) | sides
        assert self.reports[day].get("closing", 0) == parts.total()

    def check_roll_forward(self):
        self.close_day()
        days = [self.first_day + timedelta(days=n) for n in range((self.today() - self.first_day).days)]
        by_day = {day: self.roll_forward(day, day) for day in days}
        assert {day: by_day[day] for day in self.reports} == self.reports
        closing, whole = 0, Counter()
        for figures in map(Counter, by_day.values()):
            assert figures["opening"] == closing
            closing = figures["closing"]
            assert figures["opening"] + sum(figures[name] for name in MOVEMENTS) == closing
            whole.update({name: figures[name] for name in MOVEMENTS})
        at_once = Counter(self.roll_forward(days[0], days[-1]))
        assert {name: at_once[name] for name in MOVEMENTS} == dict(whole)
        return whole

    def cover_debts(self):
        """Releases all holds, and grants so much that every decrease can be offset."""
        for id in SUBSCRIPTIONS:
            self.vendor.grant(50_000_00, "2025-12", id)
        self.release_all()

    def release_all(self):
        for one in self.vendor.held():
            self.vendor.release(one.credit, str(self.chance.random()))

    def owed(self):
        """What the other system's documents should deduct in all."""
        granted = sum(total for _, total in self.vendor.totals.values()) + sum(self.goodwill.values())
        lost = sum(one.declined + one.written_off + one.claimable for one in self.balances())
        return granted - lost - self.paid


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
