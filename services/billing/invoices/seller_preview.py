"""Previews how many invoices and credit notes billing would issue if the given seller's details were saved
now. Nothing is stored."""

from __future__ import annotations

from msgspec import Struct, structs
from sqlalchemy import Connection

from garant.client.billing.seller import Seller
from garant.time import Instant
from services.billing.customers.parties import (
    InvoiceBlocked,
    InvoicingRules,
    check_required_details,
    check_taxable,
    rates_for,
)
from services.billing.customers.seller.store import current_seller
from services.billing.customers.store import Parties, find_parties
from services.billing.customers.vat import rate_on
from services.billing.invoices.invoiced_terms import InvoicedTerm, read_terms_of_all
from services.billing.invoices.schedule import is_last_month_closed, scan_pending_invoices
from services.billing.invoices.unsettled import list_unsettled
from services.billing.subscriptions.store import list_subscription_ids, read_subscription
from shared.calendar import local_date
from shared.database.long_lists import MAX_IN_QUERY


class SellerPreview(Struct, frozen=True):
    """How many `invoices`, `credit_notes` and `emails` billing would issue automatically once the seller's
    details are saved.

    `invoices` includes the invoices that still wait for a month to be closed. `blocked` is the number of
    subscriptions that would still get no invoice, for example because an address is missing.
    """

    invoices: int
    credit_notes: int
    emails: int
    blocked: int
    problem: str = ""
    invoices_at_old_rate: int = 0
    problem_code: str = ""


def preview_seller(
    connection: Connection, rules: InvoicingRules, seller: Seller, now: Instant
) -> SellerPreview:
    """Counts the invoices, credit notes and emails that billing would issue if `seller` were saved now. Only
    billing periods that have begun are counted."""
    if rules.credits_only:
        return SellerPreview(0, 0, 0, 0)
    at_old_rate = _count_at_old_rate(connection, rules, seller)
    rules = structs.replace(rules, proposed_seller=seller)
    can_be_paid = seller.accounts or seller.payment_instructions
    problem = "" if can_be_paid else "the seller has no IBAN and no payment instructions"
    code = "" if can_be_paid else "no-iban"
    try:
        check_required_details(seller)
        check_taxable(current_seller(connection, rules) or seller, seller)
    except InvoiceBlocked as error:
        problem, code = str(error), error.code
    invoiced, blocked = list[tuple[str, str]](), 0
    for invoice in scan_pending_invoices(connection, rules, now):
        if invoice.blocked_by is not None:
            blocked += 1
        elif not invoice.needs_approval:
            invoiced += [invoice.subscription.payer] * max(invoice.uninvoiced_terms, 1)
    ended = (
        read_subscription(connection, one.subscription)
        for one in list_unsettled(connection)
        if any(credit.reason == "subscription-ended" for credit in one.credits)
    )
    today = local_date(now, rules.zone)
    refunded = [one.payer for one in ended if is_last_month_closed(connection, one, today)]
    payers, emails = list({*invoiced, *refunded}), dict[tuple[str, str], str]()
    for start in range(0, len(payers), MAX_IN_QUERY):
        found = find_parties(connection, rules, payers[start : start + MAX_IN_QUERY])
        emails |= {payer: one.customer.email for payer, one in found.items() if isinstance(one, Parties)}
    return SellerPreview(
        invoices=len(invoiced),
        credit_notes=sum(payer in emails for payer in refunded),
        emails=sum(bool(emails.get(payer)) for payer in (*invoiced, *refunded)),
        blocked=blocked,
        problem=problem,
        problem_code=code,
        invoices_at_old_rate=at_old_rate,
    )


def _count_at_old_rate(connection: Connection, rules: InvoicingRules, seller: Seller) -> int:
    """Counts the non-void invoices that would have the wrong VAT rate for any billed day under `seller`."""
    try:
        old, new = rates_for(current_seller(connection, rules) or seller, None), rates_for(seller, None)
    except InvoiceBlocked:  # the current seller's details are invalid
        return 0

    def is_affected(invoiced: InvoicedTerm) -> bool:
        start, end = invoiced.term
        days = {start, *(rate.since for rate in (*old, *new) if start < rate.since < end)}
        changed = (day for day in days if rate_on(old, day) != rate_on(new, day))
        # Customers abroad are charged 0 %, whatever the seller's rates are.
        return any(rate_on(invoiced.rates, day) not in ("0", rate_on(new, day)) for day in changed)

    ids = list_subscription_ids(connection) if old != new else []
    return sum(
        is_affected(invoiced)
        for start in range(0, len(ids), MAX_IN_QUERY)
        for terms in read_terms_of_all(connection, ids[start : start + MAX_IN_QUERY]).values()
        for invoiced in terms.values()
        if invoiced.rates and not invoiced.is_void
    )
