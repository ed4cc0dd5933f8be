"""Queues changed credits for the email that notifies customers of them."""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection

from garant.events import CreditApproved
from garant.time import MINUTE
from services.billing.credits.balances import CreditBalance
from services.billing.customers.email_switches import find_switched_on
from services.billing.tables import credit_queue
from shared.database import Clock, insert_all

GATHER_MS = 5 * MINUTE
"""How long a changed credit waits in the queue, so that several credits of an account go out in one email."""


def queue_credits(
    connection: Connection,
    approved: Sequence[CreditApproved],
    unclaimed: Sequence[CreditBalance],
    clock: Clock,
) -> None:
    """Queues approved and unclaimed credits for the email to the customer, if credit emails are switched on.
    Call this in the transaction that changes the credits."""
    changes = [(one.account, one.credit, one.total - one.amount) for one in approved]
    changes += [(one.account, one.credit, 0) for one in unclaimed]
    if changes and find_switched_on(connection, "credits") is not None:
        due = dict.fromkeys(("due_at", "next_attempt_at"), clock() + GATHER_MS)
        rows = [
            dict(zip(("account", "credit", "approved_before"), one, strict=True)) | due for one in changes
        ]
        insert_all(connection, credit_queue, rows)
