"""Makes, settles and cancels batches of credit notes for another billing system. Each line is one credit note
with a fixed amount, and reaches the ledger only when it is settled. If the credit has changed by then, the
difference is transferred separately, as after any revision of a credit."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from sqlalchemy import Connection, Engine, Row, func, insert, select, update

from garant.client.author import current_author
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.events import CreditDecision
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import UNDONE, CreditBalance, compute_balances
from services.billing.credits.batch_lines import BATCH, IS_OPEN
from services.billing.credits.events import publish_approved
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import credit_subscription
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import batch_lines, credit_transfers, ledger_entries, values_of
from services.billing.transfers.jobs import credit_line, plan_transfers
from services.billing.transfers.store import IS_TO_DEDUCT
from shared.calendar import local_date
from shared.database import Clock, lock_names, read_transaction, write_transaction

_MAX_TEXT = 900
"""The maximum length of a line's text. The line's number and text must fit into an event's `reason`."""
_line, _transfer, _entry = batch_lines.c, credit_transfers.c, ledger_entries.c


def read_lines(connection: Connection, batch: str) -> Sequence[Row[Any]]:
    """Returns the lines of a batch in order. Raises NotFound."""
    lines = connection.execute(select(batch_lines).filter_by(batch=batch).order_by(_line.number)).all()
    if not lines:
        raise NotFound(f"no batch {batch}; see `garant credit batch list`")
    return lines


def read_balances(connection: Connection, credits: Iterable[str]) -> dict[str, CreditBalance]:
    """Returns the balances of the `credits`, and of the other credits of their subscriptions, by id."""
    entries = read_entries(connection, *set(map(credit_subscription, credits)))
    return {balance.credit: balance for balance in compute_balances(entries)}


def list_open_batches(connection: Connection) -> dict[str, Instant]:
    """Returns when each open batch was made, by the batch's id."""
    query = select(_line.batch, func.min(_line.made_at)).where(IS_OPEN).group_by(_line.batch)
    return dict(connection.execute(query).all())


def refuse_open_batches(connection: Connection, advice: str) -> None:
    """Raises Conflict if a batch is open. If Garant invoiced then, credits would be deducted twice."""
    if batches := list_open_batches(connection):
        raise Conflict(f"the other system may have the credit notes of batch {min(batches)}; {advice}")


def make_batch(
    engine: Engine, credits: Mapping[str, Amount], key: str, zone: str, clock: Clock
) -> tuple[str, bool]:
    """Makes a batch of the `credits`, and returns (id, is_new). A repeated `key` returns the earlier batch.
    Raises Conflict if an amount in `credits` (hundredths) differs from the credit's open amount."""
    plan_transfers(engine, clock)
    chosen = select(credit_transfers).where(IS_TO_DEDUCT, _transfer.credit.in_(credits))
    with read_transaction(engine) as connection:
        transfers = connection.execute(chosen).all()
    now = clock()
    texts = {one.credit: credit_line(engine, one, zone, now)[0].text[:_MAX_TEXT] for one in transfers}
    # A counter would repeat the numbers of batches that a restore has lost. QuickBooks takes 21 characters.
    batch = f"SLA-{local_date(now, zone):%y%m%d}-{secrets.token_hex(3).upper()}"
    with write_transaction(engine) as connection:
        lock_names(connection, {f"\0batch/{key}", *map(credit_subscription, credits)})
        if earlier := connection.execute(select(batch_lines).filter_by(batch_key=key)).all():
            if credits and credits != {one.credit: one.amount for one in earlier}:
                raise Conflict(f"{key!r} has made the batch {earlier[0].batch}; choose a new key")
            return earlier[0].batch, False
        if not credits:
            raise InvalidRequest("choose at least one credit to deduct")
        free = texts.keys() & {one.credit for one in connection.execute(chosen)}
        balances = read_balances(connection, free)
        for place, (credit, amount) in enumerate(credits.items(), 1):
            balance = balances[credit] if credit in free else None
            if balance is None or balance.held or balance.incomplete or not 0 < amount == balance.open:
                raise Conflict(
                    f"{credit} has changed, or is in a batch already; no batch was made. Check the list again"
                )
            line = values_of(balance, batch_lines) | {"number": f"{batch}-{place:03}", "batch": batch}
            line |= {"amount": amount, "text": texts[credit], "batch_key": key, "made_at": now}
            connection.execute(insert(batch_lines).values(**line, state="open"))
            _publish(connection, balance, amount, f"{line['number']} {texts[credit]}", now)
    return batch, True


def _publish(connection: Connection, balance: CreditBalance, amount: int, reason: str, now: Instant) -> None:
    decision = CreditDecision(BATCH, Amount(amount), reason, current_author() or "", now)
    publish_approved(connection, balance, lambda: now, decision)


def _choose_lines(connection: Connection, batch: str, numbers: Collection[str] | None) -> list[Row[Any]]:
    lines = [one for one in read_lines(connection, batch) if numbers is None or one.number in numbers]
    if unknown := set(numbers or ()) - {one.number for one in lines}:
        raise NotFound(f"{batch} has no credit note {min(unknown)}; nothing was changed")
    return lines


def cancel_batch(engine: Engine, batch: str, clock: Clock, numbers: Collection[str] | None = None) -> bool:
    """Cancels the batch's open lines, or only those in `numbers`. Their credits then wait to be deducted, as
    before the batch. Returns whether anything changed. Raises NotFound, and Conflict for settled lines."""
    with write_transaction(engine) as connection:
        lock_names(connection, {one.subscription for one in read_lines(connection, batch)})
        lines = _choose_lines(connection, batch, numbers)
        open_lines = [one for one in lines if one.state == "open"]
        if (settled := [one for one in lines if one.state == "settled"]) and (numbers or not open_lines):
            raise Conflict(
                f"{settled[0].number} is settled; if it was voided, cancel it with the reason 'deleted'"
            )
        balances = read_balances(connection, (one.credit for one in open_lines))
        for line in open_lines:
            connection.execute(update(batch_lines).filter_by(number=line.number).values(state="cancelled"))
            _publish(connection, balances[line.credit], 0, line.number, clock())
    return bool(open_lines)


def reverse_batch(engine: Engine, batch: str, clock: Clock, numbers: Collection[str] | None = None) -> bool:
    """Like `cancel_batch`, but first reverses each settled line, because its credit note was deleted or
    voided. If interrupted, it can safely be repeated."""
    # The count makes the key new if a person has booked the same credit note again after a reversal.
    of_note = _entry.subscription == _line.subscription, _entry.document == _line.number
    query = select(batch_lines, select(func.count()).where(*of_note).scalar_subquery().label("entries"))
    with read_transaction(engine) as connection:
        _choose_lines(connection, batch, numbers)
        settled = connection.execute(
            query.filter_by(batch=batch, state="settled").order_by(_line.number)
        ).all()
    has_changed = False
    for line in (one for one in settled if numbers is None or one.number in numbers):
        key, reason = f"{line.number}/void/{line.entries}", f"{line.number} was deleted or voided"
        of_line = line.subscription, line.credit, Amount(-line.amount)
        try:
            has_changed |= settle_credit(engine, *of_line, key, reason, clock, document=line.number)
        except InvalidRequest as error:
            advice = "settle the rest below zero with `garant credit settle`, and cancel only the other lines"
            raise Conflict(f"{error}, because part of it is reversed already; {advice}") from error
    return cancel_batch(engine, batch, clock, numbers) or has_changed


def settle_batch(engine: Engine, batch: str, clock: Clock, rejected: Collection[str] = ()) -> bool:
    """Records in the ledger that the other system has deducted the batch's open lines. The lines whose
    numbers are in `rejected` are cancelled instead. If interrupted, the call can safely be repeated. Returns
    whether anything changed. Raises NotFound, and Conflict for a cancelled batch."""
    has_changed = cancel_batch(engine, batch, clock, rejected)
    # A person may have given the reference to a payout, which leaves the transfer open.
    keys = _entry.settlement_key.in_([_transfer.reference, UNDONE + _transfer.reference])
    is_used = select(_entry.sequence).where(_entry.subscription == _transfer.subscription, keys).exists()
    of_line = _transfer.subscription == _line.subscription, _transfer.credit == _line.credit
    reference = select(_transfer.reference).where(*of_line, _transfer.next_attempt_at.is_not(None), ~is_used)
    query = select(batch_lines, func.coalesce(reference.scalar_subquery(), _line.number).label("key"))
    with read_transaction(engine) as connection:
        lines = connection.execute(query.filter_by(batch=batch).order_by(_line.number)).all()
    if not rejected and all(one.state == "cancelled" for one in lines):
        raise Conflict(f"{batch} is cancelled, and its credits are to be deducted again; nothing was settled")
    for line in (one for one in lines if one.state == "open"):
        reason = f"deducted by {line.number}"
        has_changed |= settle_credit(
            engine, line.subscription, line.credit, line.amount, line.key, reason, clock, document=line.number
        )
    return has_changed
