"""Settles a credit or a price change without an invoice from Garant: by hand, or through an invoice or credit
note of another billing system."""

from __future__ import annotations

from datetime import date
from itertools import accumulate
from uuid import uuid4

from sqlalchemy import Connection, Engine, select, update

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import CreditDecision
from garant.money import Amount, format_amount
from garant.time import Instant
from services.billing.credits.balances import (
    PRICE,
    UNDONE,
    CreditBalance,
    LedgerEntry,
    compute_balances,
    without_undone,
)
from services.billing.credits.batch_lines import find_credit_note_date, settle_line
from services.billing.credits.events import read_approved, record_use
from services.billing.credits.ledger import publish_credit, read_entries, reverse_write_offs
from services.billing.credits.offsets import book_offsets, list_overruled
from services.billing.credits.purposes import RESTORED
from services.billing.credits.search import credit_subscription, read_credit
from services.billing.credits.write_offs.declines import lower_decline
from services.billing.invoices.price_settlement import price_credit, read_price_changes
from services.billing.subscriptions.store import find_subscription
from services.billing.tables import credit_transfers, ledger_entries
from shared.database import Clock, lock_name, write_transaction

_KEY_LENGTH = 600
_UNREADABLE = ("kafka", "webhook", None)
"""The kinds of external billing system whose invoices Garant cannot query. None is included because a
transfer that is recreated after a database restore has no `system` at first."""


def settle_credit(
    engine: Engine,
    subscription: str,
    credit: str,
    amount: Amount,
    key: str,
    reason: str,
    clock: Clock,
    *,
    document: str | None = None,
    is_paid_before: bool = False,
    document_date: date | None = None,
) -> bool:
    """Records that `amount` of a credit was settled without an invoice from Garant. Returns False if the same
    settlement was already recorded under the idempotency `key`.

    The meaning of `amount` depends on `document`, another billing system's invoice or credit note number:
    - Without `document`, a positive amount is a payout, and a negative amount waives a customer's debt.
    - With `document`, a positive amount was deducted there, and a negative amount reverses such a deduction.
    - With `document` and `document_date`, the amount 0 only corrects the date of an earlier settlement.

    `document_date` is the date on the document. A credit batch's credit note defaults to the batch's date.
    `is_paid_before` means that the vendor paid the credit before it began to use Garant. The credit then
    needs no claim, and `amount` must equal its whole unpaid amount.

    A refund for a price reduction is settled like a credit. A price rise is settled like a negative credit,
    and `document` is then the invoice that charged it. A credit that was written off can still be settled.

    Raises NotFound for an unknown credit. Raises Conflict if the key was used for a different request, or if
    the document's deduction is booked under another key. Raises InvalidRequest if the amount is more than is
    open, or more than the document can have deducted.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        c, ledger = ledger_entries.c, read_entries(connection, subscription)
        if key.startswith(UNDONE) or any(one.settlement_key == UNDONE + key for one in ledger):
            raise Conflict(f"{key!r} names a settlement that was undone; choose a new ID")
        its = [one for one in ledger if document and (one.credit, one.document) == (credit, document)]
        fields = dict[str, object](kind="settlement", purpose="payment", settlement_key=key, note=reason)
        fields |= {"document": document, "document_date": document_date}
        earlier = connection.execute(
            select(*c["credit", "amount", "document", "document_date"]).filter_by(
                subscription=subscription, settlement_key=key
            )
        ).one_or_none()
        if earlier is not None:
            if (earlier.credit, earlier.amount) != (credit, -amount):
                raise Conflict(
                    f"settlement {key!r} was already used for a different request; choose a new ID"
                )
            if document and earlier.document not in (None, document):
                raise Conflict(
                    f"{earlier.document} has settled {key!r} already. If {document} deducts it too, the "
                    "customer has got it twice: correct one of the two documents"
                )
            if document_date and earlier.document_date not in (None, document_date):
                raise Conflict(
                    f"{key!r} is booked with the date {earlier.document_date}. To change that, settle 0.00 "
                    "with the same document, the right date and a new ID"
                )
            if document and document_date and its and not any(one.document_date for one in its):
                fields["settlement_key"] = f"dated/{uuid4()}"  # the repeated request adds the missing date
                record_use(connection, clock(), document, its[0], 0, **fields)
            return False
        if document and document_date and not amount:
            if not its:
                raise InvalidRequest(f"{document} has settled nothing of {credit}; check its number")
            record_use(connection, clock(), document, its[0], 0, **fields)
            return True
        if document and not (document_date or its):
            fields["document_date"] = find_credit_note_date(connection, document)
        of_document = [one for one in its if one.cause == PRICE]
        if document is not None and amount and amount == sum(one.amount for one in of_document):
            # The document was voided. What it settled is open again, even if nothing is open now.
            record_use(connection, clock(), document, of_document[0], -amount, **fields)
            return True
        balances = compute_balances(ledger)
        if (declared := find_subscription(connection, subscription)) is not None:
            changes = read_price_changes(connection, declared, ledger)
            balances += [price_credit(declared, one) for one in changes]
        balance = next((one for one in balances if one.credit == credit), None)
        if balance is None:
            raise NotFound(f"no credit {credit} of {subscription}; see `garant credit list`")
        if is_paid_before and amount != (unpaid := balance.open + balance.claimable):
            raise Conflict(f"{format_amount(unpaid)} is unpaid by now, not {format_amount(amount)}")
        # An exported batch line is settled even if the credit has changed since the export.
        is_batched = settle_line(connection, credit, amount, document)
        # Another system may have deducted the credit just before a revision made it need a claim.
        if balance.is_unclaimed and not (
            is_paid_before or is_batched or (document is not None and balance.was_automatic)
        ):
            raise InvalidRequest(
                f"{credit} is not claimed; first record the claim with `garant credit claim`"
            )
        left = balance.open + balance.written_off + (balance.claimable if is_paid_before else 0)
        if document is None and _is_on_lost_invoice(connection, balance, amount, key):
            return False
        is_approved = False
        if document is not None and balance.cause != PRICE:
            is_approved = _follows_approvals(connection, balance, ledger, amount)
            if _is_deducted(connection, balance, amount, key, document, is_approved):
                _close_transfer(connection, key, document, clock())
                return False
            if not (is_approved or is_batched):
                _check_deducted(amount, balance, ledger, document, _was_sent(connection, balance, key))
            if balance.held:  # the document has deducted the declined part, and not the increase
                lower_decline(connection, balance, amount, clock())
        elif balance.decline_reason and (balance.held or not left):
            raise InvalidRequest(f"{credit} is declined; first take that back, or release its increase")
        elif amount == 0 or amount * left < 0 or abs(amount) > abs(left):
            state = "open or written off" if balance.written_off else "open"
            raise InvalidRequest(
                f"{format_amount(left)} is {state} on {credit}; settle that or less, with the same sign"
            )
        now = clock()
        record_use(connection, now, document or key, balance, -amount, **fields)
        if is_approved and any(one.is_offset for one in ledger):
            ledger = read_entries(connection, subscription)
            book_offsets(connection, list_overruled(ledger, credit), ledger[-1], now)
        if any(one.written_off or one.declined for one in balances):
            reverse_write_offs(connection, subscription, now)
        if document is not None:
            _close_transfer(connection, key, document, now)
        return True


def list_undoable(entries: list[LedgerEntry]) -> list[LedgerEntry]:
    """Returns the payouts and waivers of credits that staff have recorded and not undone."""
    return [one for one in without_undone(entries) if _is_by_hand(one)]


def _is_by_hand(entry: LedgerEntry) -> bool:
    key = entry.settlement_key or ""
    is_other = entry.document or entry.cause == PRICE or key.startswith((RESTORED, UNDONE))
    is_payment = (entry.kind, entry.purpose) == ("settlement", "payment")
    return is_payment and not is_other and len(UNDONE + key) <= _KEY_LENGTH


def undo_settlement(engine: Engine, credit: str, entry: int, author: str, reason: str, clock: Clock) -> None:
    """Reverses a manual settlement, the ledger entry number `entry`, unless it is already reversed. Raises
    NotFound for an unknown credit, and InvalidRequest if the entry is not a manual settlement of `credit`."""
    with write_transaction(engine) as connection:
        lock_name(connection, subscription := credit_subscription(credit))
        (_, entries), now = read_credit(connection, credit), clock()
        settled = next((one for one in entries if one.sequence == entry and _is_by_hand(one)), None)
        if settled is None:
            raise InvalidRequest(f"entry {entry} is no settlement of {credit} by hand; nothing was undone")
        if settled in without_undone(entries):
            key = f"{UNDONE}{settled.settlement_key}"
            decision = CreditDecision("settlement", Amount(0), reason, author, now)
            signed = {"settlement_key": key, "note": reason, "author": author, "purpose": "payment"}
            record_use(connection, now, key, settled, -settled.amount, decision, kind="settlement", **signed)
            reverse_write_offs(connection, subscription, now)
            publish_credit(connection, subscription, credit, clock)  # the credit may need a claim by now


def _is_on_lost_invoice(connection: Connection, balance: CreditBalance, amount: Amount, key: str) -> bool:
    """Whether a database restore has already booked the deduction on invoice line `key` ("2026-000123/1").

    If the backup lacks an invoice, the restore books that invoice's deductions. In release 0.1.0, staff
    booked them by hand. This check prevents a double booking by staff who still do so.
    """
    c = ledger_entries.c
    same = c.subscription == balance.subscription, c.credit == balance.credit, c.amount == -amount
    restored = c.document == key.partition("/")[0], c.settlement_key.startswith(RESTORED)
    return connection.execute(select(c.sequence).where(*same, *restored)).first() is not None


def _follows_approvals(
    connection: Connection, balance: CreditBalance, ledger: list[LedgerEntry], amount: Amount
) -> bool:
    """Whether settling `amount` brings the customer from one approved total of the credit to a later one.

    For example, if billing.credits has published the totals 50 and then 80, a customer who has received 50
    may get 30 more. A negative amount also counts if it recovers what was overpaid because the total fell.
    Offsets between credits are ignored, because a program that reads only billing.credits cannot see them.
    """
    uses = [one for one in ledger if one.credit == balance.credit and one.kind not in ("credit", "write-off")]
    paid = [-one.amount for one in uses if not one.is_offset]
    received, most = sum(paid), max(accumulate(paid, initial=0))
    approved = read_approved(connection, [balance.subscription])[balance.subscription, balance.credit]
    fallen = sum(max(min(event.total - event.amount, most) - event.total, 0) for event in approved)
    taken_back = -sum(part for part in paid if part < 0)
    if 0 < -amount <= min(fallen - taken_back, received):
        return True
    totals = [0, *(event.total for event in approved)]
    return bool(amount) and received in totals and received + amount in totals[totals.index(received) + 1 :]


def _was_sent(connection: Connection, balance: CreditBalance, reference: str) -> bool:
    """Whether the transfer `reference` was sent to a billing system that cannot be asked what it invoiced."""
    query = select(credit_transfers).filter_by(reference=reference, credit=balance.credit)
    rows = connection.execute(query)
    return any(row.system in _UNREADABLE and (row.written is not None or row.unanswered) for row in rows)


def _is_deducted(
    connection: Connection, balance: CreditBalance, amount: Amount, key: str, document: str, is_approved: bool
) -> bool:
    """Whether this deduction is a duplicate: the ledger has `amount` for the external invoice `document`
    under an idempotency key other than `key`. That happens if staff or a restore booked the deduction first.

    A document may rightly deduct the same amount twice. The second deduction is no duplicate if both keys are
    references of transfers to the external system, or if a further approval (`is_approved`) explains it.
    Raises Conflict if neither a transfer, a restore nor an approval explains why the keys differ.
    """
    c = ledger_entries.c
    of_document = c.subscription == balance.subscription, c.credit == balance.credit, c.document == document
    earlier = connection.execute(select(c.settlement_key, c.amount).where(*of_document)).all()
    same = [row.settlement_key for row in earlier if row.amount == -amount]
    if amount <= 0 or not same or -sum(row.amount for row in earlier) < amount:
        return False
    transfer = credit_transfers.c
    of_credit = transfer.subscription == balance.subscription, transfer.credit == balance.credit
    references = set(connection.execute(select(transfer.reference).where(*of_credit)).scalars())
    if key in references:
        return not references.issuperset(same)
    # these keys come from a restore, which did not know the original key
    if same[-1] == document or same[-1].startswith(RESTORED):
        return True
    if is_approved:
        return False
    raise Conflict(
        f"{document} has deducted {format_amount(amount)} of {balance.credit} already, as settlement "
        f"{same[-1]!r}; nothing was settled again. If it deducts more than is booked, settle what is booked "
        "below zero, then all that it deducts"
    )


def _check_deducted(
    amount: Amount, balance: CreditBalance, ledger: list[LedgerEntry], document: str, was_sent: bool
) -> None:
    """Raises InvalidRequest if the external `document` cannot have deducted `amount` of the credit.

    No amount may be 0, or exceed the credit's highest total. Also:
    - A positive amount is limited by `_most_open`, as the credit may have been lowered since the document was
      issued. It may also return what the document took back from the customer. The limit does not apply if
      the transfer `was_sent`: the external system may have invoiced it before the credit's last payout.
    - A negative amount reverses a deduction, and must not exceed what the document deducted.
    """
    entries = [one for one in ledger if one.credit == balance.credit]
    deducted = -sum(one.amount for one in entries if one.document == document)
    highest = max((one.total or 0 for one in entries), default=0)
    if amount == 0 or amount > highest:
        raise InvalidRequest(f"{balance.credit} was never worth {format_amount(amount)}")
    if amount < 0 and -amount > deducted:
        raise InvalidRequest(f"{document} has deducted {format_amount(deducted)} of {balance.credit}")
    if amount > max(_most_open(entries), -deducted, 0) and not was_sent:
        raise InvalidRequest(
            f"{format_amount(balance.open)} is open on {balance.credit}, so {document} cannot deduct "
            f"{format_amount(amount)}; `garant credit list {balance.subscription}` shows what is settled"
        )


def _most_open(entries: list[LedgerEntry]) -> int:
    """The most that an external invoice can deduct: the credit's highest open amount since it was last paid.

    Paid means deducted or paid out. Write-offs and offsets against other credits do not count: the customer
    gets nothing, and another billing system may have invoiced the credit before they were booked.
    """
    open_amount = most = 0
    for entry in (one for one in entries if one.kind != "write-off"):
        open_amount += entry.amount
        is_paid = entry.kind != "credit" and entry.amount < 0 and not entry.is_offset
        most = open_amount if is_paid else max(most, open_amount)
    return most


def _close_transfer(connection: Connection, reference: str, document: str, now: Instant) -> None:
    """Marks the transfer `reference` to another billing system as completed by `document`, so that it is not
    retried."""
    c = credit_transfers.c
    connection.execute(
        update(credit_transfers)
        .where(c.reference == reference, c.next_attempt_at.is_not(None))
        .values(document=document, next_attempt_at=None, problem=None, changed_at=now)
    )
