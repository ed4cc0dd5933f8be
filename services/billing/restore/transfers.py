"""Recreates the transfers of credits to another billing system that a restored database has lost.

Each transfer has a reference, by which the other system identifies its invoice line. If the credit was
corrected meanwhile, a new transfer would get a different reference, and so create a second line. Events do
not contain the references of open transfers, so this module infers them by replaying the credit's events.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from math import inf
from typing import Any, NamedTuple

from sqlalchemy import Connection, Engine, Row, select, update

from garant.events import BillingEvent, CreditApproved, CreditSettled
from garant.events.codec import decode_billing_event
from garant.time import Instant
from services.billing.credits.balances import PRICE, CreditBalance, compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.tables import credit_events, credit_transfers
from services.billing.transfers.jobs import next_reference
from services.billing.transfers.schedule import CHECK_EVERY_MS
from services.billing.transfers.upserted_lines import open_line
from shared.database import Clock, insert_missing, lock_name, read_transaction, write_transaction


class _Recorded(NamedTuple):
    at: int
    event: BillingEvent
    is_lost: bool

    @property
    def is_lost_deduction(self) -> bool:
        """Whether this event is a deduction by the other billing system that the restored backup lacks. Its
        transfer already exists, because it was stored when the event was booked again."""
        event = self.event
        is_theirs = isinstance(event, CreditSettled) and event.by == "other-system"
        return self.is_lost and is_theirs and event.amount > 0


def restore_transfers(
    engine: Engine, first_event: int, planned_every_ms: int, clock: Clock, upserts: bool = False
) -> None:
    """Recreates the transfers of every credit that has an event missing from the restored backup. The missing
    events are numbered from `first_event`, and must already be booked again. `upserts` means that the other
    system overwrites one line per credit, so the references need not be inferred."""
    c = credit_transfers.c
    for (subscription, credit), events in _read_events(engine, first_event).items():
        with write_transaction(engine) as connection:
            lock_name(connection, subscription)
            of_credit = select(credit_transfers).where(c.subscription == subscription, c.credit == credit)
            stored = connection.execute(of_credit).all()
            balances = compute_balances(
                one for one in read_entries(connection, subscription) if one.credit == credit
            )
            lost_since = next(one.at for one in events if one.is_lost)
            # Another instance has already restored this credit's transfers, or has planned new ones.
            is_done = any(row.changed_at > lost_since and row.document is None for row in stored)
            if not balances or balances[0].cause == PRICE:
                continue
            if upserts:  # the system may have a line, even if nothing is left to deduct
                (balance,) = balances
                amount = 0 if balance.held or balance.incomplete else max(balance.open, 0)
                open_line(connection, balance, clock(), amount=amount, unanswered="deduct")
            elif not is_done:
                references, current = _replay(events, stored, planned_every_ms)
                _store(connection, balances[0], references, current, clock())


def _replay(
    events: Sequence[_Recorded], stored: Sequence[Row[Any]], planned_every_ms: int
) -> tuple[list[str], str | None]:
    """Replays a credit's `events`. Returns all references that its transfers have used, and the reference of
    the open transfer, or None if no transfer is open."""
    references = [row.reference for row in stored]
    deductions = [index for index, one in enumerate(events) if one.is_lost_deduction]
    last_known = deductions[-1] if deductions else sum(not one.is_lost for one in events) - 1
    current = None if deductions else next((row.reference for row in stored if row.next_attempt_at), None)
    amount, revision = 0, 0
    for index, (at, event, _) in enumerate(events):
        if isinstance(event, CreditApproved):
            amount, revision = amount + event.amount, event.revision
        else:
            amount -= event.amount
        lasted_ms = events[index + 1].at - at if index + 1 < len(events) else inf
        # An amount that was corrected right away most likely never got a transfer.
        if index < last_known or lasted_ms < planned_every_ms:
            continue
        if amount > 0 and current is None:
            current = next_reference(event.credit, revision, references)
            references.append(current)
        elif amount <= 0 and CHECK_EVERY_MS <= lasted_ms < inf:
            current = None  # the other system, asked again, no longer had the line
    return references, current


def _store(
    connection: Connection, balance: CreditBalance, references: list[str], current: str | None, now: Instant
) -> None:
    """Stores `current` as open, and the other references as closed transfers so that they are not reused."""
    c = credit_transfers.c
    names = {name: getattr(balance, name) for name in ("account", "subscription", "credit", "currency")}
    for reference in references:
        state: dict[str, object] = {"amount": 0, "problem": None, "next_attempt_at": None, "changed_at": now}
        if reference == current:
            state |= {
                "amount": 0 if balance.held else max(balance.open, 0),
                "unanswered": "deduct",  # it is unknown what the other system received
                "next_attempt_at": now,
            }
        else:
            was_open = c.reference == reference, c.next_attempt_at.is_not(None)
            connection.execute(update(credit_transfers).where(*was_open).values(state))
        transfer = {"reference": reference, **names, **state}
        insert_missing(connection, credit_transfers, [transfer], unique=["reference"])


def _read_events(engine: Engine, first_event: int) -> dict[tuple[str, str], list[_Recorded]]:
    """Returns the full history of each credit that has a lost event, keyed by (subscription, credit)."""
    c = credit_events.c
    events: dict[tuple[str, str], list[_Recorded]] = defaultdict(list)
    changed = select(c.subscription).where(c.sequence >= first_event)
    with read_transaction(engine) as connection:
        query = select(credit_events).where(c.subscription.in_(changed)).order_by(c.sequence)
        for row in connection.execute(query):
            event = decode_billing_event(row.event.encode())
            recorded = _Recorded(row.recorded_at, event, row.sequence >= first_event)
            events[event.subscription, event.credit].append(recorded)
    return {credit: recorded for credit, recorded in events.items() if recorded[-1].is_lost}
