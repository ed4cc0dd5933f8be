"""Records invoices and voids that a restored database has lost. Staff enter them from the customer's copy.

Billing then knows what was charged for each billing period, and can settle price changes against that. The
invoice's deductions come from Kafka, or are inferred from its total. No PDF or email is produced.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import date
from itertools import takewhile

from msgspec import Struct, structs
from sqlalchemy import Connection, Engine, func, insert, select

from garant.errors import Conflict, InvalidRequest
from garant.money import Amount, format_amount
from garant.time import Instant
from services.billing.credits.balances import compute_balances
from services.billing.credits.events import record_use
from services.billing.credits.ledger import read_entries, reverse_write_offs
from services.billing.credits.purposes import RESTORED
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.draft import InvoiceLine
from services.billing.invoices.issue import reopen_restored_credits
from services.billing.invoices.store import lock_invoices, read_invoice
from services.billing.restore.invoices import end_needless_hold, finish_voids, note_void, skip_invoice_numbers
from services.billing.restore.lost_totals import draft_lost_invoice, list_booked_lines, sum_charges
from services.billing.settings import BillingSettings
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import lock_with_predecessors, read_predecessors, read_subscription
from services.billing.tables import credit_notes, invoice_lines, invoices, voids
from shared.calendar import day_start, local_date
from shared.database import Clock, wall_clock, write_transaction


class LostInvoice(Struct, frozen=True):
    """An invoice that the restored database lacks, as staff enter it.

    `fee` and `price_settlements` are in hundredths, without VAT. Each price settlement is keyed by the first
    date of its billing period. `total` is what the customer had to pay. A final invoice has no fee, and its
    `term_start` is the subscription's end date.
    """

    number: str
    subscription: str
    issued_on: date
    term_start: date
    fee: Amount | None
    price_settlements: Mapping[date, Amount]
    total: Amount
    accept_total: bool = False
    """Whether to record the invoice even if no combination of credits explains its total."""


def record_lost_invoice(
    engine: Engine,
    lost: LostInvoice,
    zone: str,
    rules: InvoicingRules | None = None,
    clock: Clock = wall_clock,
) -> bool:
    """Stores a lost invoice under its number, and settles the credits that it deducted. Returns False if it
    is already stored. `rules` defaults to billing's settings.

    Raises NotFound for an unknown subscription, and Conflict if another document has the number or the
    billing period. Raises InvalidRequest for impossible dates or fees, or an unexplained total.
    """
    rules = rules or BillingSettings().in_zone(zone).rules
    with write_transaction(engine) as connection:
        owners = lock_with_predecessors(connection, lost.subscription)
        lock_invoices(connection)
        subscription = read_subscription(connection, lost.subscription)
        if _is_recorded(connection, lost):
            return False
        term = _check_term(connection, subscription, lost)
        lines = _find_lines(connection, subscription, lost, term, rules)
        skip_invoice_numbers(connection, lost.number)
        c, started = invoices.c, subscription.started
        editions = select(func.max(c.edition)).where(
            c.subscription == subscription.id, c.term_start == term[0]
        )
        connection.execute(
            insert(invoices).values(
                number=lost.number,
                subscription=subscription.id,
                account=started.account,
                term_start=term[0],
                term_end=term[1],
                edition=(connection.scalar(editions) or 0) + 1,
                issued_on=lost.issued_on,
                issued_at=day_start(lost.issued_on, zone),
                language=started.language,
                currency=started.currency,
                total=lost.total,
                carried_over=0,
                held=0,
            )
        )
        for place, line in enumerate(lines, start=1):
            connection.execute(
                insert(invoice_lines).values(number=lost.number, line=place, **structs.asdict(line))
            )
        _settle_credits(connection, lost.number, owners, lines, clock())
        end_needless_hold(connection, subscription, local_date(clock(), zone), clock())
        return True


def record_lost_void(engine: Engine, number: str, at: Instant, reopen_at: Instant | None = None) -> None:
    """Records that an invoice was voided at `at`, unless it is already void. Credits that the invoice still
    deducts are reopened at `reopen_at`. Raises InvalidRequest if there are such credits but no `reopen_at`.
    Raises NotFound for an unknown invoice."""
    with write_transaction(engine) as connection:
        owners = lock_with_predecessors(connection, read_invoice(connection, number).subscription)
        entries = read_entries(connection, *owners)
        used = [one for one in entries if number in (one.invoice, one.document)]
        for credit in dict.fromkeys(one.credit for one in used):
            if reopen_at is None and sum(one.amount for one in used if one.credit == credit) != 0:
                raise InvalidRequest(
                    f"{number} still uses {credit}, so Kafka has no void for it; use `garant invoice void`. "
                    "If it was voided after Kafka's archive was written, set reopen_credits"
                )
        note_void(connection, number, at)
        if reopen_at is not None:
            for owner in owners:
                finish_voids(connection, owner, reopen_at)
                reopen_restored_credits(connection, owner, number, reopen_at)


def _is_recorded(connection: Connection, lost: LostInvoice) -> bool:
    for table in (credit_notes, invoices):
        if connection.scalar(select(table.c.number).where(table.c.number == lost.number)) is None:
            continue
        if table is invoices:
            known = read_invoice(connection, lost.number)
            found = known.subscription, known.term_start, known.total, sum_charges(known.lines)
            if found == (lost.subscription, lost.term_start, lost.total, sum_charges(_charged_lines(lost))):
                return True
        raise Conflict(f"document {lost.number} already exists with different values; check the number")
    return False


def _check_term(connection: Connection, subscription: Subscription, lost: LostInvoice) -> Term:
    """Returns the lost invoice's billing period. Raises InvalidRequest for a date or fee that the
    subscription never had, and Conflict if the period already has a valid invoice."""
    terms = _list_terms(subscription, lost.term_start)
    if lost.fee is not None and lost.term_start not in terms:
        raise _no_term(subscription, lost.term_start)
    if lost.fee is None:
        if not any(amount > 0 for amount in lost.price_settlements.values()):
            raise InvalidRequest(
                "give the fee; only a final invoice has none, and that charges a price increase"
            )
        return lost.term_start, lost.term_start
    if lost.fee not in (subscription.started.price, *(change.price for change in subscription.changes)):
        raise InvalidRequest(
            f"{subscription.id} never cost {format_amount(lost.fee)}; give the fee without VAT"
        )
    term, c = (lost.term_start, terms[lost.term_start]), invoices.c
    of_term = c.subscription == subscription.id, c.term_start == term[0], c.term_end == term[1]
    if valid := connection.scalar(select(c.number).where(*of_term, c.number.not_in(select(voids.c.number)))):
        raise Conflict(
            f"the term from {term[0]} has the invoice {valid}; if that was voided, enter its void first"
        )
    return term


def _list_terms(subscription: Subscription, last: date) -> dict[date, date]:
    """Maps the start of each billing period up to `last` to its end, as if there was no cancellation."""
    return dict(takewhile(lambda term: term[0] <= last, structs.replace(subscription, ends_on=None).terms()))


def _no_term(subscription: Subscription, day: date) -> InvalidRequest:
    return InvalidRequest(f"no term of {subscription.id} begins on {day}; give the first date of the term")


def _assign_line(line: InvoiceLine, term: Term, chain: Sequence[Subscription]) -> InvoiceLine:
    """Returns a line of the invoice for `term` with the subscription that it settles: the last in `chain`
    with a billing period from the line's date. Raises InvalidRequest if there is none."""
    if line.period is None:
        return line
    day, own = date.fromisoformat(line.period), chain[-1]
    for one in reversed(chain):
        # An invoice never settles its own billing period.
        if (end := _list_terms(one, day).get(day)) and (one is not own or (day, end) != term):
            return line if one is own else structs.replace(line, predecessor=one.id)
    raise _no_term(own, day)


def _charged_lines(lost: LostInvoice) -> list[InvoiceLine]:
    return [
        *([] if lost.fee is None else [InvoiceLine("fee", lost.fee)]),
        *(
            InvoiceLine("price-settlement", amount, period=start.isoformat())
            for start, amount in sorted(lost.price_settlements.items())
            if amount
        ),
    ]


def _find_lines(
    connection: Connection, subscription: Subscription, lost: LostInvoice, term: Term, rules: InvoicingRules
) -> Sequence[InvoiceLine]:
    """Returns the invoice lines that explain the lost invoice's total. Raises InvalidRequest if no draft has
    that total, unless `lost.accept_total` is set."""
    earlier = read_predecessors(connection, subscription, with_undone=True)
    charged = [_assign_line(one, term, [*earlier, subscription]) for one in _charged_lines(lost)]
    drafts = list(draft_lost_invoice(connection, subscription, lost.number, term, charged, rules))
    for draft in drafts:
        if (draft.total, sum_charges(draft.lines)) == (lost.total, sum_charges(charged)):
            return draft.lines
    if lost.accept_total:
        entries = read_entries(connection, *(one.id for one in earlier), subscription.id)
        return [*charged, *list_booked_lines(entries, lost.number)]
    draft = drafts[:2][-1]  # with the credits that are open now, if there are any
    parts = [f"{one.credit or one.kind} {format_amount(one.amount)}" for one in draft.lines]
    parts += (f"VAT {format_amount(one.vat)}" for one in draft.vat)
    raise InvalidRequest(
        f"Garant would have invoiced {draft.currency} {format_amount(draft.total)} ({', '.join(parts)}), not "
        f"{format_amount(lost.total)}. First enter earlier invoices, and repeat lost changes of prices or "
        "addresses, the seller, releases and claims; or set accept_total, and settle its credits by hand"
    )


def _settle_credits(
    connection: Connection, number: str, owners: Sequence[str], lines: Sequence[InvoiceLine], now: Instant
) -> None:
    """Books the lost invoice's deductions that were not recovered from Kafka, and marks them as restored."""
    entries = read_entries(connection, *owners)
    booked = {one.credit for one in list_booked_lines(entries, number)}
    balances = {one.credit: one for one in compute_balances(entries)}
    for place, line in enumerate(lines, start=1):
        if line.credit is not None and line.credit not in booked:
            note = f"on invoice {number}, which the database has lost"
            entry = {"settlement_key": f"{RESTORED}line/{number}/{place}", "note": note, "document": number}
            entry |= {"kind": "settlement", "purpose": "payment"}
            record_use(connection, now, number, balances[line.credit], line.amount, **entry)
    for owner in owners:
        reverse_write_offs(connection, owner, now)
