"""Previews the invoices and credit notes that would follow from an import.

The rows are imported in a transaction that is rolled back. If a document depends on an earlier one, the
earlier document is issued in that transaction too. So the figures match those of the real invoice run.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date
from typing import Literal

from msgspec import Struct, structs
from sqlalchemy import Connection, Engine, select

from garant.money import format_amount
from services.billing.credits.ledger import read_entries
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.store import Parties, find_parties
from services.billing.imports.plan_rows import ImportPlan
from services.billing.imports.store import import_rows, lock_rows
from services.billing.invoices.credit_notes import preview_credit_note
from services.billing.invoices.draft import InvoiceDraft
from services.billing.invoices.final_invoices import find_final_invoice
from services.billing.invoices.import_holds import ImportHold, read_holds
from services.billing.invoices.issue import issue_for_parties
from services.billing.invoices.preview import draft_for_parties, preview_for_parties
from services.billing.invoices.schedule import HELD, MAX_TERMS_AT_ONCE, is_continued, read_uninvoiced_terms
from services.billing.invoices.store import lock_invoices
from services.billing.invoices.waiting_terms import sum_fees
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import find_held_subscriptions, read_subscriptions
from services.billing.tables import invoices, subscriptions
from shared.calendar import local_date
from shared.database import Clock
from shared.database.long_lists import MAX_IN_QUERY
from shared.imports.customers.report import InvoiceState, PlannedInvoice
from shared.requests.billing.imports import ImportRow


def preview_import(
    engine: Engine, rows: Sequence[ImportRow], rules: InvoicingRules, clock: Clock
) -> tuple[ImportPlan, list[PlannedInvoice]]:
    """Returns the import's plan, and the invoices and credit notes that would follow. Nothing is stored."""
    today = local_date(clock(), rules.zone)
    with engine.connect() as connection:
        try:
            _lock_first(connection, rows)
            plan = import_rows(connection, rows, today, clock)
            return plan, [] if rules.credits_only else list(_list_documents(connection, plan, rules, clock))
        finally:
            connection.rollback()


def _lock_first(connection: Connection, rows: Sequence[ImportRow]) -> None:
    """Takes the locks in the same order as the invoice run: first the subscriptions, then the invoices."""
    lock_rows(connection, rows)
    lock_invoices(connection)


def _list_documents(
    connection: Connection, plan: ImportPlan, rules: InvoicingRules, clock: Clock
) -> Iterator[PlannedInvoice]:
    # A new address also lets the blocked invoices of the account's other subscriptions go out.
    of_accounts = select(subscriptions.c.subscription).where(
        subscriptions.c.account.in_(list(plan.customers))
    )
    changed = {one.subscription.id for one in plan.rows if one.events or one.invoice_from}
    every_id = sorted({*changed, *connection.scalars(of_accounts)})
    restored, today = find_held_subscriptions(connection), local_date(clock(), rules.zone)
    for start in range(0, len(every_id), MAX_IN_QUERY):
        ids = every_id[start : start + MAX_IN_QUERY]
        found, holds = read_subscriptions(connection, ids), read_holds(connection, ids)
        parties = find_parties(connection, rules, {one.payer for one in found.values()})
        invoiced = select(invoices.c.subscription).where(invoices.c.subscription.in_(ids)).distinct()
        with_history = {
            *connection.scalars(invoiced),
            *(one.subscription for one in read_entries(connection, *ids)),
        }
        for id, terms in read_uninvoiced_terms(connection, found).items():
            subscription = found[id]
            its_parties = (
                InvoiceBlocked(HELD, code="restored") if id in restored else parties[subscription.payer]
            )
            forecast = _Forecast(
                connection, subscription, its_parties, rules, clock, today, id in with_history
            )
            yield from forecast.list_documents(terms, holds.get(id))


class _Forecast(Struct):
    """Forecasts one subscription's invoices and credit notes. `has_history` is False for a subscription
    without invoices or credits, whose invoices can be drafted without database queries."""

    connection: Connection
    subscription: Subscription
    parties: Parties | InvoiceBlocked
    rules: InvoicingRules
    clock: Clock
    today: date
    has_history: bool

    def list_documents(self, terms: Iterator[Term], hold: ImportHold | None) -> Iterator[PlannedInvoice]:
        """Yields the documents for the uninvoiced billing periods `terms`, including the first future one."""
        if hold is not None and (waiting := hold.waiting_terms(self.subscription)):
            yield self._sum_up(waiting, "waiting")
        begun = []
        while (term := next(terms, None)) is not None and term[0] <= self.today:
            begun.append(term)
        if sum(hold is None or not hold.is_released(one) for one in begun) > MAX_TERMS_AT_ONCE:
            yield self._sum_up(begun, "approval")
            return
        if begun and isinstance(self.parties, InvoiceBlocked):
            yield self._sum_up(begun, "blocked")
            return
        if begun and self.subscription.changes:
            self.has_history = True  # the invoice after these settles the price changes
        for one in begun:
            yield self._describe(self._draft(one), "due")
            self._issue(one)
        if term is not None:
            yield self._describe(self._draft(term), "later")
        elif self.has_history and not is_continued(self.connection, self.subscription):
            yield from self._list_after_end()

    def _list_after_end(self) -> Iterator[PlannedInvoice]:
        if final := find_final_invoice(self.connection, self.subscription, self.rules):
            state: InvoiceState = (
                "blocked" if final.blocked_by else "approval" if final.was_voided else "later"
            )
            invoice = self._describe(self._draft(final.term), state)
            if final.blocked_by:
                invoice = structs.replace(invoice, blocked_by=final.blocked_by, blocked_code="other")
            yield invoice
            self._issue(final.term)
        end = self.subscription.ends_on
        if end is not None and isinstance(self.parties, Parties):
            total = preview_credit_note(self.connection, self.subscription, self.parties, self.rules.zone)
            if total is not None:
                state = "due" if end <= self.today and not final else "later"
                yield self._plan("credit-note", state, (end, end), total)

    def _draft(self, term: Term) -> InvoiceDraft:
        if self.has_history:
            return preview_for_parties(self.connection, self.subscription, term, self.parties, self.rules)
        fee = self.subscription.price_on(term[0])
        return draft_for_parties(self.subscription, term, fee, self.parties, self.rules)

    def _issue(self, term: Term) -> None:
        if self.has_history and not isinstance(self.parties, InvoiceBlocked):
            issue_for_parties(self.connection, self.subscription, term, self.parties, self.rules, self.clock)

    def _describe(self, draft: InvoiceDraft, state: InvoiceState) -> PlannedInvoice:
        term = draft.term_start, draft.term_end
        invoice = self._plan("final-invoice" if draft.is_final else "invoice", state, term, draft.total)
        settled = sum(line.amount for line in draft.lines if line.kind == "price-settlement")
        return structs.replace(invoice, price_settlement=format_amount(settled))

    def _sum_up(self, terms: Sequence[Term], state: InvoiceState) -> PlannedInvoice:
        total = sum_fees(self.subscription, terms, self.parties, self.rules)
        return structs.replace(
            self._plan("invoice", state, (terms[0][0], terms[-1][1]), total), count=len(terms)
        )

    def _plan(
        self,
        kind: Literal["invoice", "final-invoice", "credit-note"],
        state: InvoiceState,
        term: Term,
        total: int,
    ) -> PlannedInvoice:
        account, currency = self.subscription.payer
        return PlannedInvoice(
            self.subscription.id,
            account,
            kind,
            state,
            *term,
            currency,
            format_amount(total),
            blocked_by=str(self.parties) if isinstance(self.parties, InvoiceBlocked) else None,
            blocked_code=self.parties.code if isinstance(self.parties, InvoiceBlocked) else None,
            email=(self.parties.customer.email or None) if isinstance(self.parties, Parties) else None,
        )
