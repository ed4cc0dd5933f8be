"""Reads what belongs on a subscription's next invoice, and drafts it. Nothing is stored."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from math import inf

from msgspec import structs
from sqlalchemy import Connection, select

from garant.money import Amount
from services.billing.credits.balances import CreditBalance, LedgerEntry, compute_balances, is_deductible
from services.billing.credits.ledger import read_entries
from services.billing.credits.write_offs.amounts import InvoiceRoom
from services.billing.credits.write_offs.owed import CHARGES, read_with_owed
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules, rates_for
from services.billing.customers.store import Parties, find_parties
from services.billing.customers.vat import VatRate
from services.billing.invoices.draft import InvoiceDraft, PriceChange, draft_invoice
from services.billing.invoices.invoiced_terms import read_charged_rates
from services.billing.invoices.price_settlement import read_fee, read_price_changes
from services.billing.invoices.store import Invoice
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import read_predecessors
from services.billing.tables import credit_transfers


def preview_invoice(
    connection: Connection,
    subscription: Subscription,
    term: Term,
    rules: InvoicingRules,
    replaced: Invoice | None = None,
) -> InvoiceDraft:
    """Returns the invoice for the billing period `term` as it would be issued now. `replaced` is the voided
    invoice that the new invoice replaces, if any.

    The fee is the price on the period's first date, and the next invoice settles any price change within the
    period. A billing period that has begun is invoiced in full. The invoice also settles the prepaid days,
    price changes and credits of the subscription's predecessors.
    """
    parties = find_parties(connection, rules, [subscription.payer])[subscription.payer]
    return preview_for_parties(connection, subscription, term, parties, rules, replaced)


def preview_for_parties(
    connection: Connection,
    subscription: Subscription,
    term: Term,
    parties: Parties | InvoiceBlocked,
    rules: InvoicingRules,
    replaced: Invoice | None = None,
) -> InvoiceDraft:
    """Like `preview_invoice`, for a caller that has already looked up the seller and the customer
    (`parties`)."""
    earlier = read_predecessors(connection, subscription) if term[0] < term[1] else []
    all_entries = read_entries(connection, *(one.id for one in earlier), subscription.id)
    entries = [one for one in all_entries if one.subscription == subscription.id]
    balances = compute_balances(all_entries)
    # The invoice shows the held amount, which must not reveal credits that were never promised or are paid.
    promised = (one for one in balances if one.review not in ("unpromised", "imported"))
    held = [one for one in promised if one.held and (one.account, one.currency) == subscription.payer]
    changes = read_open_changes(connection, subscription, earlier, all_entries)
    changes = _choose_price_changes(changes, term, replaced)
    charged: Sequence[VatRate] = ()
    if isinstance(parties, Parties):
        charged = read_all_rates(connection, subscription, earlier, parties, term)
    else:
        changes = [structs.replace(one, by_rate=()) for one in changes]  # no line has VAT
    fee, credits = (
        read_fee(connection, subscription, term, entries),
        deductible_credits(balances, subscription),
    )
    if rules.credits_only:  # the other system may have deducted what it has not reported yet
        c = credit_transfers.c
        ids = {one.subscription for one in credits}
        waiting = select(c.credit).where(c.subscription.in_(ids), c.next_attempt_at.is_not(None))
        transferred = set(connection.scalars(waiting))
        credits = [one for one in credits if one.credit not in transferred]
    if (since := rules.credits_unchanged_since) is not None:
        changed = {one.credit for one in all_entries if one.kind == "credit" and one.booked_at > since}
        is_last = not subscription.runs_on(term[1])  # what the last invoice leaves out may be forfeited
        credits = [one for one in credits if one.credit not in changed or (one.forfeits and is_last)]
    draft = draft_for_parties(subscription, term, fee, parties, rules, credits, changes, charged)
    draft = structs.replace(draft, held=Amount(sum(credit.open for credit in held)))
    if subscription.runs_on(term[1]):
        return draft
    lapsing = _find_lapsing(connection, subscription, entries, draft)
    forfeited = Amount(sum(lapsing[credit.credit] for credit in credits))
    return structs.replace(
        draft,
        is_last=subscription.successor is None,
        carried_over=Amount(draft.carried_over - forfeited),
        forfeited=forfeited,
        held_forfeited=Amount(sum(min(lapsing[credit.credit], credit.open) for credit in held)),
    )


def read_open_changes(
    connection: Connection,
    subscription: Subscription,
    predecessors: Sequence[Subscription],
    entries: Sequence[LedgerEntry],
) -> list[PriceChange]:
    """Returns the open price changes of a subscription and its `predecessors`, given all their `entries`."""
    return [
        change if one is subscription else structs.replace(change, predecessor=one.id)
        for one in (*predecessors, subscription)
        for change in read_price_changes(connection, one, [e for e in entries if e.subscription == one.id])
    ]


def read_all_rates(
    connection: Connection,
    subscription: Subscription,
    predecessors: Sequence[Subscription],
    parties: Parties,
    term: Term,
) -> list[VatRate]:
    """Returns the VAT rates that a subscription and its `predecessors` were charged, for the invoice of the
    billing period `term` (see `read_charged_rates`)."""
    rates = rates_for(parties.seller, parties.customer)
    earlier = (rate for one in predecessors for rate in read_charged_rates(connection, one, rates))
    return [*earlier, *read_charged_rates(connection, subscription, rates, term)]


def _find_lapsing(
    connection: Connection, subscription: Subscription, entries: Sequence[LedgerEntry], last: InvoiceDraft
) -> Counter[str]:
    """Returns the amount of each credit, by id, that is forfeited once the `last` invoice is issued."""
    of_credit = {entry.credit: entry for entry in entries}
    deductions = [
        structs.replace(of_credit[line.credit], kind="deduction", amount=line.amount)
        for line in last.lines
        if line.credit and line.credit in of_credit  # a predecessor's credit never lapses
    ]
    ledger = [entry for entry in entries if entry.kind != "write-off" or entry.decline_reason is not None]
    ledger += deductions
    room = InvoiceRoom(inf, sum(line.amount for line in last.lines if line.kind in CHARGES))
    balances = read_with_owed(connection, subscription, ledger, {last.term_start: room})
    return Counter({balance.credit: balance.open - balance.open_at_end for balance in balances})


def draft_for_parties(
    subscription: Subscription,
    term: Term,
    fee: Amount,
    parties: Parties | InvoiceBlocked,
    rules: InvoicingRules,
    credits: Sequence[CreditBalance] = (),
    changes: Sequence[PriceChange] = (),
    charged: Sequence[VatRate] = (),
) -> InvoiceDraft:
    """Drafts the invoice for the billing period `term`, with the VAT rates and the rounding that apply to
    this seller and customer (`parties`). The function does not read the database."""
    currency = subscription.started.currency
    is_swiss = isinstance(parties, Parties) and parties.seller.has_swiss_vat
    return draft_invoice(
        subscription.id,
        term,
        fee,
        currency,
        credits,
        changes,
        round_to_5_cents=rules.round_to_5_cents and currency == "CHF" and is_swiss,
        vat_rates=rates_for(parties.seller, parties.customer) if isinstance(parties, Parties) else (),
        zone=rules.zone,
        charged_rates=charged,
    )


def _choose_price_changes(
    changes: Sequence[PriceChange], term: Term, replaced: Invoice | None
) -> list[PriceChange]:
    """Returns the open price `changes` that belong on the invoice for the billing period `term`. A
    replacement settles only the changes that were on the `replaced` invoice."""
    if replaced is not None:
        periods = {(one.predecessor, one.period) for one in replaced.lines if one.kind == "price-settlement"}
        changes = [one for one in changes if (one.predecessor, one.term_start.isoformat()) in periods]
    if term[0] == term[1]:
        return [one for one in changes if one.is_rise or one.amount < 0]
    # The period's own invoice is void only until this one replaces it, so its settlements stay valid.
    return [one for one in changes if one.predecessor or one.term_start != term[0]]


def deductible_credits(balances: Sequence[CreditBalance], subscription: Subscription) -> list[CreditBalance]:
    """Returns the open credits that the subscription's next invoice may deduct or take back. Credits that
    would be forfeited at the subscription's end come first, so that they are used first. The credits of a
    predecessor are never forfeited."""
    # If an invoice follows a write-off, the write-off was premature, so the credit counts in full.
    whole = (structs.replace(one, written_off=Amount(0)) for one in balances)
    whole = (
        one if one.subscription == subscription.id else structs.replace(one, forfeits=False) for one in whole
    )
    deductible = [one for one in whole if one.open and is_deductible(one, *subscription.payer)]
    return sorted(deductible, key=lambda one: not one.forfeits)
