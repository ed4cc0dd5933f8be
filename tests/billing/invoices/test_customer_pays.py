"""Everything that billing can do, in random order, with dumps and restores in between: what the customer paid
in all is the days times their prices, less the credits.

What was paid is read from the documents that the customer got, which no restore takes back. What is due is
counted day by day, without billing's code.
"""

from __future__ import annotations

import os
import sys
import tempfile
from contextlib import ExitStack, suppress
from datetime import date, timedelta
from fractions import Fraction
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
from services.billing.credits.limits import CreditLimits
from services.billing.credits.search import find_credits
from services.billing.invoices.credit_notes import issue_credit_notes, list_credit_notes
from services.billing.invoices.issue import issue_final_invoice
from services.billing.invoices.price_waivers import waive_price_rises
from services.billing.invoices.settlements import settle_credit
from services.billing.invoices.store import Invoice, list_invoices
from services.billing.restore.invoices import confirm_restore
from services.billing.restore.lost_invoices import LostInvoice, record_lost_invoice, record_lost_void
from services.billing.subscriptions.store import record_event, set_invoice_from
from shared.database import write_transaction
from tests.billing.helper import RULES, billing_database, credit, started
from tests.billing.invoice_kinds import SELLER
from tests.billing.restores import Restorable
from tests.billing.seller import move_to, rules_with_seller
from tests.databases import SetClock
from tests.effort import tries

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


class CustomerPays(RuleBasedStateMachine):
    """One subscription. The attributes are what happened, as people remember it."""

    def __init__(self) -> None:
        super().__init__()
        self.opened = ExitStack()
        folder = Path(self.opened.enter_context(tempfile.TemporaryDirectory()))
        rules = structs.replace(rules_with_seller(folder, WITHOUT_VAT), round_to_5_cents=False)
        self.it = Restorable(self.opened.enter_context(billing_database("sqlite", folder)), SetClock(), rules)
        self.it.limits = CreditLimits(Amount(50_00), None, RULES.zone)
        self.prices: list[tuple[date, int]] = []
        self.ends_on: date | None = None
        self.totals: dict[str, list[int]] = {}
        self.invoices: dict[str, Invoice] = {}
        self.credit_notes: dict[str, tuple[str | None, int]] = {}
        self.voids: dict[str, int] = {}
        self.history: list[tuple[str, str]] = []
        self.free_terms: set[date] = set()
        self.paid_out, self.waived, self.is_waiver_whole = 0, 0, True

    @initialize(months=st.sampled_from([1, 3, 6, 12]), price=PRICES, total=TOTALS, changed=PRICES)
    def start(self, months: int, price: int, total: int, changed: int) -> None:
        """With an invoice, a credit and a change of price, on which most other steps depend."""
        self.starts = [date(2026 + n * months // 12, n * months % 12 + 1, 1) for n in range(TERMS + 1)]
        self.prices.append((START, price))
        move_to(self.it, "CH")
        self.it.dump()
        event = started(
            price=format_amount(price),
            term={1: "month", 3: "quarter", 6: "half-year", 12: "year"}[months],
            starts_on=str(START),
        )
        record_event(self.it.engine, structs.replace(event, targets=()), self.it.clock)
        self.grant("2025-11", total)
        self.issue(0)
        self.collect_documents()
        self.change_price((0, 9), changed)

    def date_of(self, day: tuple[int, int]) -> date:
        return self.starts[day[0]] + timedelta(days=day[1] * (self.starts[1] - START).days // 31)

    @rule(day=DAYS, price=PRICES)
    def change_price(self, day: tuple[int, int], price: int) -> None:
        self.it.change_price(str(self.date_of(day)), format_amount(price))
        self.prices.append((self.date_of(day), price))
        self.is_waiver_whole = not self.waived

    @rule(day=DAYS)
    def cancel(self, day: tuple[int, int]) -> None:
        self.end_on(self.date_of(day))

    @precondition(lambda self: self.ends_on)
    @rule()
    def withdraw(self) -> None:
        self.end_on(None)

    def end_on(self, day: date | None) -> None:
        self.it.cancel(day and str(day))
        self.ends_on, self.is_waiver_whole = day, not self.waived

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
            if not invoice.is_final and not any(
                one.term_start == invoice.term_start for one in self.invoices.values()
            ):
                assert fee_of(invoice) == self.price_on(invoice.term_start)

    @rule(choice=CHOICE, replace=st.booleans(), after_restore=st.booleans())
    def void(self, choice: int, replace: bool, after_restore: bool) -> None:
        if after_restore:
            self.restore()
        if valid := self.valid_invoices():
            self.void_invoice(valid[choice % len(valid)], replace)

    def void_invoice(self, invoice: Invoice, replace: bool) -> None:
        runs = self.ends_on is None or invoice.term_start < self.ends_on
        try:
            self.it.void(invoice.number, replace=replace, rules=self.it.rules)
        except InvalidRequest:
            assert replace
            assert invoice.is_final or not runs
            return
        self.is_waiver_whole = not self.waived
        if not replace:
            assert not self.uses_credits(invoice.number)
        if runs and not replace and not invoice.is_final:
            self.free_terms.add(invoice.term_start)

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
                self.it.engine, "S-1", id, amount, key, "paid", self.it.clock, document=document
            )
            self.paid_out += amount

    @precondition(lambda self: self.ends_on)
    @rule()
    def issue_credit_notes(self) -> None:
        issue_credit_notes(self.it.engine, self.it.rules, self.it.clock)

    @precondition(lambda self: self.ends_on and len(self.prices) > 1)
    @rule(waive=st.booleans())
    def issue_or_waive_final_invoice(self, waive: bool) -> None:
        self.issue_all_terms()
        with suppress(InvalidRequest):  # there is no rise, or an invoice is to be voided first
            if waive:
                self.waived += waive_price_rises(self.it.engine, "S-1", "anna", "goodwill", self.it.clock)
            else:
                issue_final_invoice(self.it.engine, "S-1", self.it.rules, self.it.clock)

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
        set_invoice_from(it.engine, "S-1", START, it.clock)

    @invariant()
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
        terms = [one.term_start for one in self.valid_invoices() if not one.is_final]
        assert len(terms) == len(set(terms))
        self.it.clock.now += HOUR

    def valid_invoices(self) -> list[Invoice]:
        return [one for number, one in self.invoices.items() if number not in self.voids]

    def teardown(self) -> None:
        with self.opened:
            if self.prices and sys.exception() is None:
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
            if not invoice.is_final and invoice.term_start >= self.ends_on:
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
        due = sum(map(self.cost_of, range(TERMS))) - sum(totals[-1] for totals in self.totals.values())
        due += sum(one.declined for one in self.it.read(find_credits))
        rounding = Fraction(TERMS, 2)
        assert due - self.waived - rounding <= paid
        # A waiver gives no more than the rise, which may have shrunk since.
        assert paid <= due - self.waived * self.is_waiver_whole + rounding

    def cost_of(self, term: int) -> Fraction:
        """A term that has begun is not refunded: its days after the end cost what was invoiced."""
        start, end = self.starts[term], self.starts[term + 1]
        if start >= self.ends_on or start in self.free_terms:
            return Fraction(0)
        (fee,) = [
            fee_of(one) for one in self.valid_invoices() if (one.term_start, one.term_end) == (start, end)
        ]
        days = [start + timedelta(days=n) for n in range((end - start).days)]
        return Fraction(sum(self.price_on(day) if day < self.ends_on else fee for day in days), len(days))

    def price_on(self, day: date) -> int:
        return max((since, order, price) for order, (since, price) in enumerate(self.prices) if since <= day)[
            2
        ]


def fee_of(invoice: Invoice) -> int:
    return sum(line.amount for line in invoice.lines if line.kind == "fee")


def copy_of(invoice: Invoice) -> LostInvoice:
    """What a person reads on the customer's copy."""
    settlements = {
        date.fromisoformat(one.period): one.amount for one in invoice.lines if one.kind == "price-settlement"
    }
    fee = None if invoice.is_final else Amount(fee_of(invoice))
    return LostInvoice(
        invoice.number, "S-1", invoice.issued_on, invoice.term_start, fee, settlements, invoice.total
    )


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
