"""The ledger's rules for batches, which export credits to another billing system. Each line of a batch is one
credit note. While a line is open, its credit can be settled only with that credit note."""

from __future__ import annotations

from datetime import date
from typing import Any

from sqlalchemy import Connection, Row, insert, literal_column, select, update

from garant.errors import Conflict
from garant.events import BillingEvent, CreditSettled
from services.billing.tables import batch_lines, values_of

BATCH = "batch"
"""The `kind` of a `CreditDecision` that puts a credit into a batch, or with the amount 0 takes it out. Its
`reason` is the credit note's number, a space, and the credit note's text."""
IS_OPEN = batch_lines.c.state == literal_column("'open'")


def batch_date(batch: str) -> date:
    """Returns the date of a batch's credit notes. It is part of the batch's id, like SLA-270103-0A1B2C."""
    return date.fromisoformat(f"20{batch.split('-')[1]}")


def find_credit_note_date(connection: Connection, number: str) -> date | None:
    """Returns the date of the credit note `number`, or None if no batch has that credit note."""
    batch = connection.scalar(select(batch_lines.c.batch).filter_by(number=number))
    return batch_date(batch) if batch else None


def find_open_line(connection: Connection, credit: str) -> Row[Any] | None:
    return connection.execute(select(batch_lines).filter_by(credit=credit).where(IS_OPEN)).first()


def settle_line(connection: Connection, credit: str, amount: int, document: str | None) -> bool:
    """Marks the batch line with this credit, amount and credit note (`document`) as settled. Returns whether
    a line was marked. If `amount` reverses a whole settled credit note, cancels that line instead and returns
    False. Otherwise raises Conflict if the credit has an open line with another amount or credit note."""
    if _mark_reversed(connection, credit, amount, document):
        return False
    line = find_open_line(connection, credit)
    if line is not None and (line.number, line.amount) != (document, amount):
        raise Conflict(
            f"{credit} is in the open batch {line.batch}, so your billing system may have a credit note for "
            "it; first settle or cancel that batch, in the console or with `garant credit batch`"
        )
    return _mark_settled(connection, credit, amount, document)


def _mark_settled(connection: Connection, credit: str, amount: int, document: str | None) -> bool:
    of_document = update(batch_lines).filter_by(number=document, credit=credit, amount=amount)
    unsettled = of_document.where(batch_lines.c.state != "settled")
    return bool(document and connection.execute(unsettled.values(state="settled")).rowcount)


def _mark_reversed(connection: Connection, credit: str, amount: int, document: str | None) -> bool:
    settled = update(batch_lines).filter_by(number=document, credit=credit, amount=-amount, state="settled")
    return bool(document and amount < 0 and connection.execute(settled.values(state="cancelled")).rowcount)


def restore_line(connection: Connection, event: BillingEvent) -> None:
    """Rebuilds a batch line from `event` after a database restore. This happens at once, even if the ledger
    still lacks the credit. Otherwise the credit could be offered for a second batch."""
    if isinstance(event, CreditSettled):
        _mark_settled(connection, event.credit, event.amount, event.document)
        _mark_reversed(connection, event.credit, event.amount, event.document)
    elif (decision := event.decision) and decision.kind == BATCH:
        number, _, text = decision.reason.partition(" ")
        if decision.amount:
            line = values_of(event, batch_lines) | {"number": number, "batch": number.rpartition("-")[0]}
            line |= {"amount": decision.amount, "text": text, "author": decision.author or None}
            connection.execute(insert(batch_lines).values(**line, made_at=decision.at, state="open"))
        else:
            connection.execute(update(batch_lines).filter_by(number=number).values(state="cancelled"))
