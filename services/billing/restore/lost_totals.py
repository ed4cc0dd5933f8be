"""Works out the lines of a lost invoice from its charges and its total.

Kafka may have lost the invoice's deductions, too. They can be found again, because an invoice deducts the
credits that are open at its time, in a fixed order.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import date

from msgspec import structs
from sqlalchemy import Connection

from garant.money import Amount
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.store import Parties, find_parties
from services.billing.customers.vat import VatRate
from services.billing.invoices.draft import InvoiceDraft, InvoiceLine, PriceChange
from services.billing.invoices.preview import (
    deductible_credits,
    draft_for_parties,
    read_all_rates,
    read_open_changes,
)
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import read_predecessors


def sum_charges(lines: Iterable[InvoiceLine]) -> dict[str | None, int]:
    """Sums charges across VAT rates. The key is None for the fee, and the period for a price change."""
    sums = Counter[str | None]()
    for line in lines:
        if line.kind in ("fee", "price-settlement"):
            sums[None if line.kind == "fee" else line.period] += line.amount
    return dict(sums)


def list_booked_lines(entries: Iterable[LedgerEntry], number: str) -> list[InvoiceLine]:
    """Returns an invoice line for each credit that the ledger has under the lost invoice `number`. Only a
    credit's first entry counts, because a second entry comes from voiding the invoice."""
    lines: dict[str, InvoiceLine] = {}
    for one in entries:
        if one.document == number and one.credit not in lines:
            lines[one.credit] = InvoiceLine(
                "deduction" if one.amount < 0 else "taken-back", one.amount, one.credit, one.cause, one.period
            )
    return list(lines.values())


def draft_lost_invoice(
    connection: Connection,
    subscription: Subscription,
    number: str,
    term: Term,
    charged: Sequence[InvoiceLine],
    rules: InvoicingRules,
) -> Iterator[InvoiceDraft]:
    """Yields guesses at the lost invoice `number`, as drafts with the `charged` lines. The first draft
    deducts only the credits that are booked under that number. The second deducts the credits that are open
    now. Each further draft goes back by one credit revision, and deducts the credits that were open then."""
    predecessors = read_predecessors(connection, subscription, with_undone=True)
    entries = read_entries(connection, *(one.id for one in predecessors), subscription.id)
    parties = find_parties(connection, rules, [subscription.payer])[subscription.payer]
    rates: Sequence[VatRate] = ()
    known = {}
    if isinstance(parties, Parties):
        rates = read_all_rates(connection, subscription, predecessors, parties, term)
        open_changes = read_open_changes(connection, subscription, predecessors, entries)
        known = {(one.predecessor, one.term_start): one for one in open_changes}
    fee, changes = Amount(sum_charges(charged).get(None, 0)), []
    for owner in dict.fromkeys(line.predecessor for line in charged):
        for period, amount in sum_charges(line for line in charged if line.predecessor == owner).items():
            if start := period and date.fromisoformat(period):
                change = known.get((owner, start)) or PriceChange(start, Amount(0), start, start)
                changes.append(structs.replace(change, amount=Amount(amount), predecessor=owner))

    def draft(credits: Sequence[CreditBalance]) -> InvoiceDraft:
        return draft_for_parties(subscription, term, fee, parties, rules, credits, changes, rates)

    booked = {one.credit: one.amount for one in list_booked_lines(entries, number)}
    yield draft(
        [
            structs.replace(one, granted=Amount(-booked[one.credit]), needs_claim=False)
            for one in compute_balances(entry for entry in entries if entry.kind == "credit")
            if one.credit in booked
        ]
    )
    entries = [one for one in entries if one.document != number]
    for last in reversed([one.sequence for one in entries if one.kind == "credit"]):
        granted = {one.credit for one in entries if one.kind == "credit" and one.sequence <= last}
        then = (
            one
            for one in entries
            if (one.sequence <= last if one.kind == "credit" else one.credit in granted)
        )
        found = draft(deductible_credits(compute_balances(then), subscription))
        if booked.items() <= {one.credit: one.amount for one in found.lines}.items():
            yield found
