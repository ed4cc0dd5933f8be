"""Plans those transfers to another billing system again that a restored database has lost.

The other system knows a credit by the revision that it had when it was planned. Planned anew after a
correction, it would get a second line under another reference.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import pairwise

from sqlalchemy import Engine, select

from services.billing.credit_balances import compute_balances
from services.billing.credit_ledger import read_entries
from services.billing.tables import credit_events, credit_transfers
from shared.codec import decode_billing_event
from shared.database import Clock, insert_missing, lock_name, read_transaction, write_transaction
from shared.events import CreditApproved


def restore_transfers(engine: Engine, first_event: int, planned_every_ms: int, clock: Clock) -> None:
    """Plans the credits that were approved from the event with the number `first_event` on, and that the
    other system has not deducted since."""
    c = credit_transfers.c
    for (subscription, credit), approvals in _read_approvals(engine, first_event).items():
        # A revision that was corrected at once was most likely never planned.
        lasting = (one for (at, one), (then, _) in pairwise(approvals) if then - at >= planned_every_ms)
        revision = next(lasting, approvals[-1][1])
        with write_transaction(engine) as connection:
            lock_name(connection, subscription)
            planned = select(c.number).where(c.subscription == subscription, c.credit == credit)
            balances = compute_balances(
                one for one in read_entries(connection, subscription) if one.credit == credit
            )
            if not balances or connection.scalar(planned.where(c.next_attempt_at.is_not(None))):
                continue
            balance, now = balances[0], clock()
            transfer = {
                **{
                    name: getattr(balance, name) for name in ("account", "subscription", "credit", "currency")
                },
                "reference": f"{credit}#{revision}",
                "amount": 0 if balance.held else max(balance.open, 0),
                "unanswered": "deduct",  # nobody knows what the other system was told
                "next_attempt_at": now,
                "changed_at": now,
            }
            insert_missing(connection, credit_transfers, [transfer], unique=["reference"])


def _read_approvals(engine: Engine, first_event: int) -> dict[tuple[str, str], list[tuple[int, int]]]:
    """When each revision was approved, by subscription and credit."""
    c = credit_events.c
    approvals: dict[tuple[str, str], list[tuple[int, int]]] = defaultdict(list)
    with read_transaction(engine) as connection:
        rows = connection.execute(select(credit_events).where(c.sequence >= first_event).order_by(c.sequence))
        for row in rows:
            event = decode_billing_event(row.event.encode())
            if isinstance(event, CreditApproved):
                approvals[event.subscription, event.credit].append((row.recorded_at, event.revision))
            elif event.by == "other-system":
                approvals.pop((event.subscription, event.credit), None)
    return approvals
