"""Everything that billing can do, in random order, with dumps and restores in between: what the customer paid
in all is the days times their prices, less the credits.

What was paid is read from the documents that the customer got, which no restore takes back. What is due is
counted day by day, without billing's code. After each step, every day in service is charged exactly once, or
is an open item with its amount.
"""

from __future__ import annotations

import os
import sys
import tempfile
from contextlib import ExitStack, suppress
from datetime import date, timedelta
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import pytest
from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from msgspec import structs

from garant.errors import InvalidRequest
from garant.events import CreditSettled
from garant.money import Amount, format_amount, parse_amount
from garant.time import HOUR
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.credits.search import find_credits
from services.billing.invoices.credit_notes import issue_credit_notes, list_credit_notes
from services.billing.invoices.issue import issue_final_invoice
from services.billing.invoices.price_settlement import is_waiver, read_price_changes
from services.billing.invoices.price_waivers import waive_price_rises
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import Invoice, list_invoices, read_invoice
from services.billing.open_items.items import Item, list_open_items
from services.billing.open_items.store import undo_item_settlement
from services.billing.restore.invoices import confirm_restore
from services.billing.restore.lost_invoices import record_lost_invoice, record_lost_void
from services.billing.subscriptions.store import read_subscription, record_event, set_invoice_from
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.store import list_transfers
from services.billing.transfers.switch_issuer import switch_issuer
from shared.calendar import day_start, local_date
from shared.database import write_transaction
from tests.kit.databases import SetClock
from tests.kit.effort import tries
from tests.services.billing.kit.basics import RULES, billing_database, credit, started
from tests.services.billing.kit.invoice_kinds import SELLER
from tests.services.billing.kit.remembered_subscription import Remembered, days_of, price_on
from tests.services.billing.kit.restores import Restorable, copy_of, fee_of
from tests.services.billing.kit.seller import move_to, rules_with_seller

pytestmark = pytest.mark.slow

START = date(2026, 1, 1)
TERMS = 4
WITHOUT_VAT = SELLER.replace("CHE-107.787.577 MWST", '""')
PRICES = st.sampled_from([100_00, 50_00, 133_33, 200_00, 0])
TOTALS = st.sampled_from([20_00, 3_29, 70_00, 49_99, 260_00, 0])
"""What a credit comes to, around a limit of 50.00 and a fee of 100.00."""
DAYS = st.tuples(st.integers(0, TERMS - 1), st.sampled_from([0, 9, 20]))
"""A term, and a day in it."""
CHOICE = st.integers(0, 7)
PERIODS = {1: "month", 3: "quarter", 6: "half-year", 12: "year"}
MONTHS = st.sampled_from(list(PERIODS))
OF_DAYS = ("not-invoiced", "charged-twice", "invoiced-elsewhere", "price-changed")
"""The kinds of open item that correct what was charged for some days."""


class CustomerPays(RuleBasedStateMachine):
    """One subscription, and those that follow it. The attributes are what happened, as people remember it."""

    def __init__(self) -> None:
        super().__init__()
        self.opened = ExitStack()
        folder = Path(self.opened.enter_context(tempfile.TemporaryDirectory()))
        rules = structs.replace(rules_with_seller(folder, WITHOUT_VAT), round_to_5_cents=False)
        self.it = Restorable(self.opened.enter_context(billing_database("sqlite", folder)), SetClock(), rules)
        self.it.limits = CreditLimits(Amount(50_00), None, RULES.zone)
        self.subscriptions: list[Remembered] = []
        self.line: list[Remembered] = []
        """The subscriptions that follow each other, without those whose start was undone."""
        self.totals: dict[str, list[int]] = {}
        self.invoices: dict[str, Invoice] = {}
        self.credit_notes: dict[str, tuple[str | None, int]] = {}
        self.voids: dict[str, int] = {}
        self.history: list[tuple[str, str]] = []
        self.voided_after_end: set[str] = set()
        self.settled: list[tuple[int, Item]] = []
        self.paid_out, self.waived, self.is_waiver_whole = 0, 0, True

    @property
    def current(self) -> Remembered:
        return self.line[-1]

    @property
    def ends_on(self) -> date | None:
        return self.current.ends_on

    @property
    def today(self) -> date:
        return local_date(self.it.clock(), RULES.zone)

    @property
    def is_issuer(self) -> bool:
        return not self.it.rules.credits_only

    @initialize(
        months=MONTHS, price=PRICES, total=TOTALS, changed=PRICES, elsewhere=st.sampled_from([0, 0, 1, 2])
    )
    def start(self, months: int, price: int, total: int, changed: int, elsewhere: int = 0) -> None:
        """With an invoice, a credit and a change of price, on which most other steps depend. Another system
        invoices the first `elsewhere` billing periods."""
        self.starts = [date(2026 + n * months // 12, n * months % 12 + 1, 1) for n in range(TERMS + 1)]
        move_to(self.it, "CH")
        self.it.dump()
        self.start_subscription(months, price, START)
        if elsewhere:
            self.leave_to_other_system(self.current, self.starts[elsewhere])
            set_invoice_from(self.it.engine, "S-1", self.starts[elsewhere], self.it.clock)
            self.it.dump()  # Kafka does not have that date
        self.grant("2025-11", total)
        self.issue(0)
        self.collect_documents()
        self.change_price((0, 9), changed)

    def remember(self, months: int, price: int, day: date) -> Remembered:
        self.subscriptions.append(Remembered(f"S-{len(self.subscriptions) + 1}", months, day, [(day, price)]))
        self.line.append(self.subscriptions[-1])
        return self.current

    def start_subscription(self, months: int, price: int, day: date) -> None:
        id = self.remember(months, price, day).id
        event = started(id, price=format_amount(price), term=PERIODS[months], starts_on=str(day))
        record_event(self.it.engine, structs.replace(event, targets=()), self.it.clock)

    def leave_to_other_system(self, one: Remembered, until: date) -> None:
        one.invoice_from = until
        for start, end in one.terms(until - timedelta(days=1)):
            if not self.invoices_of(one, start) and start not in one.left_behind:
                one.elsewhere.setdefault(start, one.list_prices(start, end))

    def date_of(self, day: tuple[int, int]) -> date:
        chosen = self.starts[day[0]] + timedelta(days=day[1] * (self.starts[1] - START).days // 31)
        return max(chosen, self.current.starts_on)

    @rule(day=DAYS, price=PRICES)
    def change_price(self, day: tuple[int, int], price: int) -> None:
        since = self.date_of(day)
        self.it.change_price(str(since), format_amount(price), self.current.id)
        before = list(self.current.prices)
        self.current.prices.append((since, price))
        for start, charged in self.current.elsewhere.items():
            if not self.is_issuer or (self.today < start and since <= start):  # the other system hears of it
                for one in charged:
                    charged[one] += price_on(self.current.prices, one) - price_on(before, one)
        self.is_waiver_whole = not self.waived

    @rule(day=DAYS)
    def cancel(self, day: tuple[int, int]) -> None:
        """Often late: the date is before billing periods that are invoiced already."""
        self.end_on(self.date_of(day))

    @precondition(lambda self: self.ends_on)
    @rule()
    def withdraw(self) -> None:
        self.end_on(None)

    def end_on(self, day: date | None) -> None:
        if self.current.is_undone:  # billing refuses to resume it
            return
        self.it.cancel(day and str(day), self.current.id)
        for later, earlier in pairwise(reversed(self.line)):
            if not (earlier.is_changed_in_one_step and day == later.starts_on):
                break
            earlier.is_changed_in_one_step, later.is_undone = False, True  # the customer leaves after all
        self.note_end(day)

    def note_end(self, day: date | None, *, in_one_step: bool = False) -> None:
        if day != self.ends_on:
            self.current.end_entered_on, self.current.was_ended_elsewhere = self.today, not self.is_issuer
        self.current.ends_on, self.current.is_changed_in_one_step = day, in_one_step
        self.is_waiver_whole = not self.waived

    @rule(day=DAYS, months=MONTHS, price=PRICES, how=st.sampled_from(["void", "keep", "two steps"]))
    def change_period(self, day: tuple[int, int], months: int, price: int, how: str) -> None:
        before, since = self.current, self.date_of(day)
        if months == before.months or self.current.is_undone:
            return
        if how == "two steps":
            self.end_on(since)
            self.start_subscription(months, price, since)
            return
        self.end_on(None)
        request = (str(since), PERIODS[months], format_amount(price), before.id, None, self.it.rules)
        id = f"S-{len(self.subscriptions) + 1}"
        preview = self.it.change_period(*request, successor=id, dry_run=True)
        numbers = [one.number for one in preview.invoices if how == "void"]
        self.it.change_period(*request, successor=id, void_invoices=numbers)
        self.voided_after_end.update(numbers)
        self.note_end(since, in_one_step=True)
        self.remember(months, price, since)

    @precondition(lambda self: len(self.line) > 1)
    @rule()
    def undo_change_of_period(self) -> None:
        if self.line[-2].is_changed_in_one_step:
            self.note_end(self.current.starts_on)
        else:
            self.end_on(self.current.starts_on)
        self.line.pop()
        self.end_on(None)

    @rule(term=st.integers(0, TERMS - 1))
    def switch_issuer(self, term: int) -> None:
        """The other system invoices the billing periods that begin before Garant takes over again."""
        it, takes_over = self.it, not self.is_issuer
        if takes_over:
            it.clock.now = max(it.clock(), day_start(self.starts[term], RULES.zone) + 12 * HOUR)
            plan_transfers(it.engine, it.clock)
            for one in it.read(list_transfers, 0, 100, waiting=True):
                deducted = one.credit, one.amount, one.reference, "deducted", it.clock
                settle_credit(it.engine, "S-1", *deducted, document=f"OTHER-{one.number}")
                self.paid_out += one.amount
        for one in self.subscriptions:
            due = {start for start, _ in one.terms(self.today) if not self.invoices_of(one, start)}
            if takes_over:
                one.begun_elsewhere |= due - one.left_behind
            elif self.invoices:
                one.left_behind |= due - one.begun_elsewhere - one.elsewhere.keys()
            begun = [
                end for start, end in one.terms(self.today) if takes_over and self.is_to_invoice(one, start)
            ]
            if begun:
                self.leave_to_other_system(one, begun[-1])
        switch_issuer(it.engine, it.rules, it.clock, invoiced_here=takes_over)
        it.clock.now += HOUR
        it.rules = structs.replace(it.rules, credits_only=not takes_over)
        it.dump()  # Kafka does not have the choice

    @rule(choice=CHOICE, undo=st.booleans())
    def settle_item(self, choice: int, undo: bool) -> None:
        if undo and self.settled:
            number, _ = self.settled.pop(choice % len(self.settled))
            undo_item_settlement(self.it.engine, number, "anna", self.it.clock)
        elif items := [one for one in self.open_items() if one.kind in OF_DAYS]:
            item = items[choice % len(items)]
            (record,) = self.it.settle_items((item.item, item.kind, format_amount(item.amount)))
            self.settled.append((record.number, item))
        else:
            return
        self.it.dump()  # Kafka does not have these records

    def open_items(self) -> list[Item]:
        return self.it.read(list_open_items, self.it.rules, self.today)

    @rule(period=st.sampled_from(["2025-11", "2025-12", "2026-01"]), total=TOTALS)
    def grant(self, period: str, total: int) -> None:
        totals = self.totals.setdefault(period, [0])
        if total != totals[-1]:
            amount = format_amount(total - totals[-1])
            self.it.book(credit(amount, total=format_amount(total), revision=len(totals), period=period))
            totals.append(total)

    @precondition(lambda self: self.it.open_amounts())
    @rule(choice=st.integers(0, 2), reason=st.sampled_from(["Overdue invoices", "Misuse", ""]))
    def decline_or_take_back(self, choice: int, reason: str) -> None:
        credits = list(self.it.open_amounts())
        self.it.decline(credits[choice % len(credits)], reason)

    @precondition(lambda self: self.it.held())
    @rule()
    def release(self) -> None:
        self.it.release(self.it.held()[0].credit, f"R-{self.it.clock()}")

    @rule(term=st.integers(0, TERMS - 1))
    def issue(self, term: int) -> None:
        for invoice in self.it.issue(str(self.starts[term]), self.it.rules):
            (one,) = [one for one in self.subscriptions if one.id == invoice.subscription]
            if not invoice.is_final and not self.invoices_of(one, invoice.term_start):
                assert fee_of(invoice) == price_on(one.prices, invoice.term_start)
                assert invoice.term_start not in one.elsewhere

    @rule(choice=CHOICE, replace=st.booleans(), after_restore=st.booleans())
    def void(self, choice: int, replace: bool, after_restore: bool) -> None:
        if after_restore:
            self.restore()
        if valid := self.valid_invoices():
            self.void_invoice(valid[choice % len(valid)], replace)

    def void_invoice(self, invoice: Invoice, replace: bool) -> None:
        runs = not self.is_after_end(invoice)
        try:
            self.it.void(invoice.number, replace=replace, rules=self.it.rules)
        except InvalidRequest:
            assert replace
            assert invoice.is_final or not runs or not self.is_issuer
            return
        self.is_waiver_whole = not self.waived
        if not replace:
            assert not self.uses_credits(invoice.number)
        if not runs:
            self.voided_after_end.add(invoice.number)

    def is_after_end(self, invoice: Invoice) -> bool:
        (one,) = [one for one in self.subscriptions if one.id == invoice.subscription]
        return not invoice.is_final and not one.runs_on(invoice.term_start)

    def uses_credits(self, number: str) -> bool:
        """By the events on billing.credits."""
        settled = [one.event for one in self.it.published() if isinstance(one.event, CreditSettled)]
        return sum(one.amount for one in settled if one.document == number) != 0

    @rule(choice=CHOICE, half=st.booleans(), by_document=st.booleans())
    def settle(self, choice: int, half: bool, by_document: bool) -> None:
        held = self.it.held_amounts()
        amounts = {id: amount for id, amount in self.it.open_amounts().items() if id not in held}
        amounts |= {
            id: amount for id, amount, reason in self.it.unsettled() if reason == "subscription-ended"
        }
        if open_ones := [(id, parse_amount(one)) for id, one in amounts.items() if parse_amount(one) > 1]:
            id, amount = open_ones[choice % len(open_ones)]
            amount, key = Amount(amount // (1 + half)), f"PAY-{self.it.clock()}"
            document = f"OTHER-{self.it.clock()}" if by_document and "/price/" not in id else None
            assert settle_credit(
                self.it.engine, id.split("/")[0], id, amount, key, "paid", self.it.clock, document=document
            )
            self.paid_out += amount

    @precondition(lambda self: self.ends_on)
    @rule()
    def issue_credit_notes(self) -> None:
        issue_credit_notes(self.it.engine, self.it.rules, self.it.clock)

    @precondition(lambda self: self.ends_on)
    @rule(waive=st.booleans())
    def issue_or_waive_final_invoice(self, waive: bool) -> None:
        self.issue_all_terms()
        for one in self.subscriptions if self.is_issuer else ():
            with suppress(InvalidRequest):  # there is no rise, or an invoice is to be voided first
                if waive:
                    self.waived += waive_price_rises(
                        self.it.engine, one.id, "anna", "goodwill", self.it.clock
                    )
                else:
                    issue_final_invoice(self.it.engine, one.id, self.it.rules, self.it.clock)

    def issue_all_terms(self) -> None:
        self.it.issue(str(self.ends_on - timedelta(days=1)), self.it.rules)
        self.collect_documents()

    @rule(day=DAYS, step=st.sampled_from(["credit notes", "final invoice", "waiver"]))
    def leave(self, day: tuple[int, int], step: str) -> None:
        """The steps in the order that they need, which chance rarely finds."""
        self.cancel(day)
        self.issue_all_terms()
        if step == "credit notes":
            self.issue_credit_notes()
        else:
            self.issue_or_waive_final_invoice(step == "waiver")

    @rule()
    def dump(self) -> None:
        self.it.dump()

    @rule()
    def restore(self) -> None:
        """Then a person does what docs/operations/recover.md says."""
        it = self.it
        if not self.is_issuer:  # billing would then read the subscriptions from Kafka, which is not here
            return
        before = it.open_amounts(), it.held_amounts(), it.published()
        it.restore()
        assert (it.open_amounts(), it.held_amounts(), it.published()) == before
        with write_transaction(it.engine) as connection:
            confirm_restore(connection, max([*self.invoices, *self.credit_notes], default=None))
        known = {one.number for one in it.read(list_invoices)}
        for what, number in self.history:
            if what == "void":
                record_lost_void(it.engine, number, self.voids[number])
            elif number not in known:
                record_lost_invoice(it.engine, copy_of(self.invoices[number]), RULES.zone)
        for one in self.subscriptions:
            set_invoice_from(it.engine, one.id, max(one.invoice_from, START), it.clock)

    @invariant()
    def check_step(self) -> None:
        self.collect_documents()
        self.check_days()

    def collect_documents(self) -> None:
        """The customer keeps every document, and never gets two with one number, or for one term."""
        for invoice in self.it.read(list_invoices):
            if invoice.number not in self.invoices:
                self.history.append(("invoice", invoice.number))
            assert copy_of(self.invoices.setdefault(invoice.number, invoice)) == copy_of(invoice)
            if invoice.voided_at is not None and invoice.number not in self.voids:
                self.voids[invoice.number] = invoice.voided_at
                self.history.append(("void", invoice.number))
            assert (invoice.voided_at is not None) == (invoice.number in self.voids)
        for note in self.it.read(list_credit_notes):
            assert self.credit_notes.setdefault(note.number, (note.invoice, note.total)) == (
                note.invoice,
                note.total,
            )
        assert not self.invoices.keys() & self.credit_notes.keys()
        terms = [(one.subscription, one.term_start) for one in self.valid_invoices() if not one.is_final]
        assert len(terms) == len(set(terms))
        self.it.clock.now += HOUR

    def valid_invoices(self) -> list[Invoice]:
        return [one for number, one in self.invoices.items() if number not in self.voids]

    def invoices_of(self, one: Remembered, start: date) -> list[Invoice]:
        """Garant's invoices for a billing period, valid or void, oldest first."""
        regular = (invoice for invoice in self.invoices.values() if not invoice.is_final)
        return [
            invoice for invoice in regular if (invoice.subscription, invoice.term_start) == (one.id, start)
        ]

    def is_to_invoice(self, one: Remembered, start: date) -> bool:
        """Whether a billing period is still to get an invoice, from whoever issues them."""
        is_open = all(last.number in self.voided_after_end for last in self.invoices_of(one, start)[-1:])
        return is_open and one.runs_on(start) and start >= one.invoice_from

    def is_left_behind(self, one: Remembered, start: date) -> bool:
        is_lost = start in one.left_behind and not self.invoices_of(one, start)
        return is_lost and (start < one.invoice_from or not self.is_issuer)

    def count_days(self, one: Remembered) -> tuple[Fraction, Fraction]:
        """What the billing periods that have been invoiced should cost, and what another system charged.

        A period that has begun is not refunded, unless the customer moves on to another subscription.
        """
        others = [other for other in self.subscriptions if other is not one and one.runs_on(one.starts_on)]
        following = [
            other for other in others if other.starts_on == one.ends_on and other.runs_on(one.ends_on)
        ]
        moves_on = one.is_changed_in_one_step or bool(following)
        moves_here = one.is_changed_in_one_step or any(
            self.invoices_of(other, other.starts_on)
            or self.is_left_behind(other, other.starts_on)
            or (self.is_issuer and other.starts_on not in other.elsewhere)
            for other in following
        )
        due = elsewhere = Fraction(0)
        for start, end in one.terms(max(self.starts[-1], self.today)):
            invoices = self.invoices_of(one, start)
            if invoices and one.runs_on(start) and not (self.is_issuer and self.is_to_invoice(one, start)):
                fee = dict.fromkeys(days_of(start, end), fee_of(invoices[-1]))
                due += one.cost(start, end, {} if moves_on else fee)
            if self.is_left_behind(one, start):
                is_left, fee = False, dict.fromkeys(days_of(start, end), price_on(one.prices, start))
                due += one.cost(start, end, {} if moves_on else fee) if one.runs_on(start) else 0
            elif one.runs_on(start):
                is_left = start in one.elsewhere or not self.is_issuer
            else:
                is_left = start <= one.end_entered_on and (start in one.elsewhere or one.was_ended_elsewhere)
            if is_left and not invoices:
                charged = one.elsewhere.get(start) or one.list_prices(start, end)
                elsewhere += Fraction(sum(charged.values()), len(charged))
                due += one.cost(start, end, {} if moves_here else charged)
        return due, elsewhere

    def check_days(self) -> None:
        """Every day is charged exactly once, or is an open item. While Garant issues the invoices, a price
        change may also wait for the next one; `check_payments` shows that it gets there."""
        items, valid = self.open_items(), self.valid_invoices()
        documents = {(one.kind, one.document): one.amount for one in items}
        for invoice in valid:
            if self.is_after_end(invoice) and fee_of(invoice):
                assert documents["invoice-after-end", invoice.number] == (invoice.total or fee_of(invoice))
        for note in self.it.read(list_credit_notes):
            if note.total and not (note.invoice and self.it.read(read_invoice, note.invoice).replaced_by):
                assert (
                    documents["refund-if-paid" if note.invoice else "refund", note.invoice or note.number]
                    == note.total
                )
        for one in self.subscriptions:
            entries = [entry for entry in self.it.read(read_entries, one.id) if entry.cause == "price"]
            if any(map(is_waiver, entries)):
                continue  # `check_payments` has the bounds for these
            due, charged = self.count_days(one)
            for invoice in valid:
                if invoice.subscription == one.id and not self.is_after_end(invoice):
                    charged += fee_of(invoice)
                settlements = (line for line in invoice.lines if line.kind == "price-settlement")
                charged += sum(
                    line.amount
                    for line in settlements
                    if (line.predecessor or invoice.subscription) == one.id
                )
            charged += sum(entry.amount for entry in entries)
            charged -= sum(item.amount for _, item in self.settled if item.subscription == one.id)
            listed = [item for item in items if item.subscription == one.id and item.kind in OF_DAYS]
            if self.is_issuer:
                listed = [item for item in listed if item.kind != "price-changed"]
                changes = self.it.read(read_price_changes, self.it.read(read_subscription, one.id), entries)
                charged += sum(change.amount for change in changes)
            assert abs(charged - sum(item.amount for item in listed) - due) <= self.rounding(), (one, listed)

    def rounding(self) -> int:
        """Each billing period's difference is rounded once or twice."""
        return len(self.invoices) + sum(2 * len(one.elsewhere) + 2 for one in self.subscriptions)

    def teardown(self) -> None:
        with self.opened:
            if self.subscriptions and sys.exception() is None:
                if not self.is_issuer:
                    self.switch_issuer(0)
                for _ in range(2):  # the second time, all that closed the account is lost
                    self.restore()
                    self.close_account()
                self.check_payments()

    def close_account(self) -> None:
        if self.ends_on is None:
            self.end_on(self.starts[TERMS])
        while self.it.held():
            self.release()
            self.it.clock.now += HOUR
        self.issue_all_terms()
        for invoice in self.valid_invoices():
            if self.is_after_end(invoice):
                self.void_invoice(invoice, replace=False)
        while self.it.held():  # a void opens a credit again that a limit holds
            self.release()
            self.it.clock.now += HOUR
        self.issue_or_waive_final_invoice(waive=False)
        self.issue_credit_notes()
        self.collect_documents()

    def check_payments(self) -> None:
        credited = {invoice for invoice, _ in self.credit_notes.values()}
        paid = sum(
            one.total
            for number, one in self.invoices.items()
            if number not in self.voids or number in credited
        )
        paid -= sum(total for _, total in self.credit_notes.values()) + self.paid_out
        # What the customer got too much is never charged, but listed for a person to decide.
        unsettled = self.it.unsettled()
        assert {reason for _, _, reason in unsettled} <= {"cannot-be-taken-back"}
        paid -= sum(parse_amount(amount) for _, amount, _ in unsettled)
        by_hand = [
            item for item in self.open_items() if item.kind in OF_DAYS and item.kind != "price-changed"
        ]
        paid -= sum(item.amount for item in (*by_hand, *(item for _, item in self.settled)))
        due = -sum(totals[-1] for totals in self.totals.values())
        for one in self.subscriptions:
            assert not any(self.is_to_invoice(one, start) for start, _ in one.terms(self.starts[-1]))
            cost, elsewhere = self.count_days(one)
            due, paid = due + cost, paid + elsewhere
        due += sum(one.declined for one in self.it.read(find_credits))
        rounding = self.rounding()
        assert due - self.waived - rounding <= paid
        # A waiver gives no more than the rise, which may have shrunk since.
        assert paid <= due - self.waived * self.is_waiver_whole + rounding


TestCustomerPays = CustomerPays.TestCase
TestCustomerPays.settings = settings(
    max_examples=int(os.environ.get("GARANT_BILLING_HISTORIES", tries(20))),
    stateful_step_count=15,
    derandomize=True,
    phases=[Phase.generate],
)


def test_the_waived_excess_of_a_refund_is_not_charged():
    state = CustomerPays()
    state.start(months=1, changed=50_00, price=200_00, total=0)
    state.issue(term=3)
    state.change_price(day=(0, 20), price=200_00)
    state.change_price(day=(1, 0), price=50_00)
    state.leave(day=(3, 9), step="waiver")
    assert state.waived == 53_22
    state.teardown()
    assert not any(one.is_final for one in state.invoices.values())
