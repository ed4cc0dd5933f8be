"""Issues and voids invoices.

An invoice, its lines and the ledger entries for the credits that it deducts are written in one transaction,
while the subscription is locked. So a credit that arrives meanwhile is on this invoice or the next one, never
on both.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date

import structlog
from msgspec import structs
from sqlalchemy import Connection, Engine, func, insert, select

from garant.errors import Conflict, InvalidRequest
from garant.time import MINUTE, Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries, reverse_write_offs
from services.billing.credits.purposes import RESTORED
from services.billing.credits.quoted_figures import read_quoted_credits
from services.billing.credits.search import credit_subscription
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.seller.ibans import record_ibans
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.customers.store import Parties, find_parties
from services.billing.invoices.credit_notes import announce_void, credit_voided_invoice
from services.billing.invoices.documents.document import choose_language, write_invoice
from services.billing.invoices.documents.printable import transliterate
from services.billing.invoices.draft import InvoiceDraft
from services.billing.invoices.emails import queue_email
from services.billing.invoices.final_invoices import FinalInvoice, find_final_invoice
from services.billing.invoices.invoiced_terms import with_vat_number
from services.billing.invoices.preview import preview_for_parties
from services.billing.invoices.schedule import (
    HELD,
    PendingInvoice,
    is_continued,
    list_pending_invoices,
    list_uninvoiced_terms,
    next_term,
)
from services.billing.invoices.store import (
    Invoice,
    encode_with_brand,
    lock_invoices,
    next_invoice_number,
    read_invoice,
)
from services.billing.subscriptions.products import read_products
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import (
    find_held_subscriptions,
    lock_with_predecessors,
    read_subscription,
)
from services.billing.tables import BRANDS, invoice_lines, invoices, values_of, voids
from shared.calendar import local_date
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.profile.subscription_names import name_subscriptions

log = structlog.get_logger()


def issue_due_invoices(
    engine: Engine,
    pending: Sequence[PendingInvoice],
    rules: InvoicingRules,
    clock: Clock,
    beat: Callable[[], None],
) -> list[str]:
    """Issues the invoices in `pending` that are due, and returns their numbers. Calls `beat` before each
    invoice, for the liveness check."""
    now, numbers = clock(), []
    # An invoice cannot always wait out the quiet period, and a credit may change during this round.
    if rules.quiet_minutes:
        rules = structs.replace(rules, credits_unchanged_since=now - rules.quiet_minutes * MINUTE)
    for one in pending:
        if one.is_due(now):
            beat()
            if one.final is None:
                number = _issue_next(engine, one.subscription.id, one.term[0], rules, clock)
            else:
                number = _issue_final_if_unchanged(engine, one, rules, clock)
            if number:
                log.info("billing.invoice.issued", invoice=number)
                numbers.append(number)
    return numbers


def issue_through(
    engine: Engine,
    through: date,
    rules: InvoicingRules,
    clock: Clock,
    is_chosen: Callable[[str], bool] = lambda _: True,
) -> list[str]:
    """Issues the invoices of all billing periods that begin on or before the local date `through`, and
    returns their numbers. `through` may be in the future, and the function does not wait for any month to be
    closed.

    A subscription is skipped if `is_chosen` returns False for its id. A blocked invoice (see
    `PendingInvoice.blocked_by`) delays only the later invoices of its own subscription. A final invoice is
    issued if the days in which staff can waive it are over by `through`.
    """
    with read_transaction(engine) as connection:
        due = [one for one, _ in list_uninvoiced_terms(connection, through)]
    # A successor comes after its predecessor, whose last invoice it settles.
    due.sort(key=lambda one: one.started.starts_on if one.started.predecessor else date.min)
    subscriptions = [one.id for one in due]
    numbers: list[str] = []
    for subscription in filter(is_chosen, subscriptions):
        while number := _issue_next(engine, subscription, through, rules, clock):
            numbers.append(number)
    with read_transaction(engine) as connection:
        pending = list_pending_invoices(connection, rules, clock(), through, only_final=True)
    finals = [
        _issue_final_if_unchanged(engine, one, rules, clock)
        for one in pending
        if one.final and one.final.not_before <= through
        if not one.needs_approval and is_chosen(one.subscription.id)
    ]
    return numbers + [number for number in finals if number]


def issue_final_invoice(
    engine: Engine, subscription: str, rules: InvoicingRules, clock: Clock, seen: FinalInvoice | None = None
) -> str:
    """Issues the final invoice of a subscription now, and returns its number.

    Raises NotFound for an unknown subscription. Raises InvalidRequest if the subscription needs no final
    invoice, if the invoice differs from `seen`, or if it is blocked, for example by a missing address.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        lock_invoices(connection)
        current = read_subscription(connection, subscription)
        is_followed = next_term(connection, current) or is_continued(connection, current)
        final = None if is_followed else find_final_invoice(connection, current, rules)
        if final is None or seen not in (None, final):
            raise InvalidRequest(
                f"{subscription} has no final invoice to issue; see `garant invoice next {subscription}`"
            )
        if find_held_subscriptions(connection, subscription):
            raise InvoiceBlocked(HELD)
        if final.blocked_by:
            raise InvoiceBlocked(final.blocked_by)
        return issue_term(connection, current, final.term, rules, clock)


def _issue_final_if_unchanged(
    engine: Engine, pending: PendingInvoice, rules: InvoicingRules, clock: Clock
) -> str | None:
    """Issues a pending final invoice and returns its number. Returns None if the invoice is blocked, or if
    staff have waived or changed it since it was listed."""
    try:
        return issue_final_invoice(engine, pending.subscription.id, rules, clock, pending.final)
    except InvalidRequest as problem:
        log.warning("billing.invoice.blocked", subscription=pending.subscription.id, reason=str(problem))
        return None


def _issue_next(
    engine: Engine, subscription: str, through: date, rules: InvoicingRules, clock: Clock
) -> str | None:
    """Issues the invoice for the subscription's next billing period, and returns its number. Returns None if
    no period to invoice begins on or before `through`, or if the invoice is blocked."""
    try:
        with write_transaction(engine) as connection:
            lock_with_predecessors(connection, subscription)
            lock_invoices(connection)
            current = read_subscription(connection, subscription)
            term = next_term(connection, current)
            if term is None or term[0] > through:
                return None
            if find_held_subscriptions(connection, subscription):
                raise InvoiceBlocked(HELD)
            return issue_term(connection, current, term, rules, clock)
    except InvoiceBlocked as problem:
        log.warning("billing.invoice.blocked", subscription=subscription, reason=str(problem))
        return None


def issue_term(
    connection: Connection,
    subscription: Subscription,
    term: Term,
    rules: InvoicingRules,
    clock: Clock,
    replaced: Invoice | None = None,
) -> str:
    """Issues the invoice for the billing period `term`, and returns its number. The caller must hold
    `lock_with_predecessors` and `lock_invoices`. Raises InvoiceBlocked if, for example, the customer's
    address is missing."""
    if not rules.is_issuer_fixed and with_chosen_issuer(connection, rules).credits_only:
        raise InvoiceBlocked("another system issues the invoices; see `garant seller issuer`")
    today = local_date(clock(), rules.zone)
    parties = find_parties(connection, rules, [subscription.payer], today)[subscription.payer]
    if isinstance(parties, InvoiceBlocked):
        raise parties
    if rules.seller_file:  # the file may be changed back before `IbanWatch` reads it
        record_ibans(connection, parties.seller, clock(), in_file=True)
    return issue_for_parties(connection, subscription, term, parties, rules, clock, replaced)


def _name_subscription(connection: Connection, subscription: Subscription, day: date) -> str:
    """Returns the subscription's name for an invoice, in letters that the font has. Returns "" if the
    subscription has no name other than its id."""
    brand, id = BRANDS.read(connection), subscription.id
    products = read_products(connection, [id])
    name = name_subscriptions({id: subscription.plan_on(day)}, brand.product or brand.company, products)[id]
    return "" if name == id else transliterate(name)


def issue_for_parties(
    connection: Connection,
    subscription: Subscription,
    term: Term,
    parties: Parties,
    rules: InvoicingRules,
    clock: Clock,
    replaced: Invoice | None = None,
) -> str:
    """Like `issue_term`, for a caller that has already looked up the seller and the customer (`parties`)."""
    draft = preview_for_parties(connection, subscription, term, parties, rules, replaced)
    if (
        replaced
        and draft.is_final
        and not any(one.kind == "price-settlement" and one.amount > 0 for one in draft.lines)
    ):
        raise InvalidRequest(f"no price increase of {replaced.number} is left; void it without a replacement")
    started, now = subscription.started, clock()
    today = local_date(now, rules.zone)
    number = next_invoice_number(connection, today, parties.seller.invoice_prefix)
    language = choose_language(parties.customer, started.language)
    document = write_invoice(
        draft,
        number,
        today,
        started.account,
        with_vat_number(connection, parties.seller, draft),
        parties.customer,
        language,
        read_quoted_credits(connection, [one.credit for one in draft.lines if one.credit], rules.zone),
        rules.zone,
        replaced.number if replaced else None,
        _name_subscription(connection, subscription, term[0]),
        starts_on=started.starts_on,
    )
    queue_email(connection, number, parties.customer.email, now, document.account)
    of_term = invoices.c.subscription == subscription.id, invoices.c.term_start == term[0]
    last_edition = connection.execute(select(func.max(invoices.c.edition)).where(*of_term)).scalar_one()
    connection.execute(
        insert(invoices).values(
            **values_of(draft, invoices),
            number=number,
            account=started.account,
            edition=(last_edition or 0) + 1,
            issued_on=today,
            issued_at=now,
            due_on=document.due_on,
            language=language,
            document=encode_with_brand(connection, document),
        )
    )
    _store_lines(connection, number, draft, now)
    return number


def _store_lines(connection: Connection, number: str, draft: InvoiceDraft, now: Instant) -> None:
    """Stores the lines of an invoice, and adds a ledger entry for each line that deducts a credit or takes it
    back."""
    owners = {draft.subscription, *(credit_subscription(one.credit) for one in draft.lines if one.credit)}
    balances = {one.credit: one for one in compute_balances(read_entries(connection, *sorted(owners)))}
    for place, line in enumerate(draft.lines, start=1):
        connection.execute(insert(invoice_lines), {"number": number, "line": place, **structs.asdict(line)})
        if line.credit is not None:
            credit, of_line = balances[line.credit], {"invoice": number, "invoice_line": place}
            record_use(connection, now, number, credit, line.amount, kind="deduction", **of_line)
    for owner in sorted({one.subscription for one in balances.values() if one.written_off}):
        reverse_write_offs(connection, owner, now)


def void_invoice(
    engine: Engine,
    number: str,
    reason: str,
    rules: InvoicingRules,
    clock: Clock,
    *,
    replace: bool = False,
    after_end: bool = False,
) -> str | None:
    """Voids an invoice, so that the credits that it deducted are open again. An invoice that is void already
    is not voided a second time.

    Without `replace`, the customer gets a credit note if the invoice has a PDF, and the result is None. With
    `replace`, the billing period is invoiced again, unless the invoice has a replacement already, and the
    result is the replacement's number. The replacement settles the same price changes as the voided invoice,
    and deducts the credits that are open now.

    Raises NotFound for an unknown invoice. Raises InvalidRequest if no replacement is possible: the
    subscription now ends before the billing period, or a final invoice is no longer needed. With
    `after_end`, raises Conflict unless the billing period is after the subscription's end.
    """
    with write_transaction(engine) as connection:
        owners = lock_with_predecessors(connection, read_invoice(connection, number).subscription)
        lock_invoices(connection)
        invoice = read_invoice(connection, number)  # read it again, now that the locks are held
        subscription = read_subscription(connection, invoice.subscription)
        if after_end and not invoice.is_after_end(subscription):
            raise Conflict(
                f"{subscription.id} runs in the billing period of {number}, so that was not voided"
            )
        if invoice.voided_at is None:
            store_void(connection, invoice, owners, reason, rules.zone, clock(), is_replaced=replace)
        if not replace or invoice.replaced_by is not None:
            return invoice.replaced_by if replace else None
        if invoice.is_after_end(subscription):
            raise InvalidRequest(
                f"{subscription.id} ends before the term of {number} begins; void it without a replacement"
            )
        if invoice.is_final and subscription.ends_on != invoice.term_start:
            raise InvalidRequest(
                f"{subscription.id} no longer ends on {invoice.term_start}; void {number} without a "
                "replacement, and the next invoice charges what is open"
            )
        return issue_term(
            connection, subscription, (invoice.term_start, invoice.term_end), rules, clock, invoice
        )


def store_void(
    connection: Connection,
    invoice: Invoice,
    owners: Sequence[str],
    reason: str,
    zone: str,
    now: Instant,
    *,
    is_replaced: bool = False,
) -> None:
    """Voids a valid invoice, and issues its credit note unless it `is_replaced`. `owners` is the result of
    `lock_with_predecessors`, and the caller must also hold `lock_invoices`."""
    number, subscription = invoice.number, read_subscription(connection, invoice.subscription)
    void = {"voided_at": now, "reason": reason, "after_end": invoice.is_after_end(subscription)}
    connection.execute(insert(voids).values(number=number, **void))
    for owner in owners:
        _reopen_credits(connection, owner, number, now)
    if invoice.has_pdf and not is_replaced:
        document = connection.execute(select(invoices.c.document).filter_by(number=number)).scalar_one()
        credit_voided_invoice(connection, subscription, document, local_date(now, zone), now)
    elif not is_replaced:
        announce_void(connection, number, invoice.account, now)


def _reopen_credits(connection: Connection, subscription: str, number: str, now: Instant) -> None:
    """Reverses the deductions of the invoice `number` in the ledger, so that its credits are open again."""
    for entry in read_entries(connection, subscription):
        if entry.kind == "deduction" and entry.invoice == number:
            undone = {"invoice": number, "invoice_line": entry.invoice_line, "reverses": entry.sequence}
            record_use(connection, now, number, entry, -entry.amount, kind="reversal", **undone)
    reopen_restored_credits(connection, subscription, number, now)


def reopen_restored_credits(connection: Connection, subscription: str, number: str, now: Instant) -> None:
    """Reopens the credits deducted on a voided invoice, if that invoice was lost in a database restore. The
    restore or staff booked its deductions again as settlements, so those settlements are reversed."""
    entries = [one for one in read_entries(connection, subscription) if one.document == number]
    for credit, entry in {one.credit: one for one in entries}.items():
        if used := sum(one.amount for one in entries if one.credit == credit):
            undone = {
                "settlement_key": f"{RESTORED}{number}/{credit}",
                "note": f"invoice {number} was voided",
                "purpose": "payment",
            }
            record_use(connection, now, number, entry, -used, kind="settlement", document=number, **undone)
