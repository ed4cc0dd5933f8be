"""Learns whether the vendor has chosen to keep the built-in terms, and then lifts the holds on their credits.

Support stores the choice. Billing has a copy, so that it goes on paying while support is unreachable.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from contextlib import suppress

from sqlalchemy import Connection, Engine, select

from garant.client.support.setup import GET_SETUP, KEEP_TERMS
from garant.terms import BUILT_IN_VERSION
from services.billing.credits.balances import compute_balances
from services.billing.credits.events import read_approved
from services.billing.credits.holds.imported import list_paid_before
from services.billing.credits.holds.store import review_built_in_credits
from services.billing.credits.holds.unpromised import KEEPS_BUILT_IN, find_unpromised
from services.billing.credits.ledger import read_entries
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import counters, ledger_entries
from shared.database import Clock, read_transaction, write_transaction
from shared.database.outbox_restore import advance_counter, read_counter
from shared.profile.reader import ASK_EVERY_S
from shared.web.peer_client import PeerAway, PeerClient

_PAYMENTS_CHECKED = "built-in terms.checked"
_TIMEOUT_S = 3.0


def keep_terms_if_paid(engine: Engine, *, credits_only: bool) -> None:
    """Keeps the built-in terms if an earlier release has paid a credit under them. Only the first call checks
    that: from then on, such a payment means that staff released one credit, which chooses no terms."""
    with write_transaction(engine) as connection:
        if not read_counter(connection, counters, _PAYMENTS_CHECKED):
            advance_counter(connection, counters, _PAYMENTS_CHECKED, [1])
            if _has_paid_under_built_in_terms(connection, credits_only=credits_only):
                _keep(connection)


def _has_paid_under_built_in_terms(connection: Connection, *, credits_only: bool) -> bool:
    """Whether a credit under the built-in terms is deducted or paid out. A mark as paid before Garant does
    not count. With `credits_only`, an approval counts, because it hands the credit to the other system."""
    c = ledger_entries.c
    query = select(c.credit, c.subscription).where(c.record.contains(BUILT_IN_VERSION))
    built_in = dict(connection.execute(query).all())
    subscriptions = set(built_in.values())
    entries = read_entries(connection, *subscriptions)
    paid = Counter({one.credit: one.used + one.settled for one in compute_balances(entries)})
    for mark in list_paid_before(entries):
        paid[mark.credit] += mark.amount
    for (_, credit), events in (read_approved(connection, subscriptions) if credits_only else {}).items():
        paid[credit] += sum(one.amount for one in events)
    return bool(find_unpromised(connection, [credit for credit in built_in if paid[credit] > 0]))


def _keep(connection: Connection) -> None:
    advance_counter(connection, counters, KEEPS_BUILT_IN, [1])


class TermsChoice:
    """Copies the choice between support and billing, from whichever has it to the other.

    No hold changes before `start`. A restored database does not know until then which credits were approved
    since its dump, and would approve them a second time.
    """

    def __init__(self, engine: Engine, support: PeerClient, clock: Clock) -> None:
        self._engine, self._support, self._clock = engine, support, clock
        self._is_started = self._is_settled = False

    def start(self) -> None:
        self._is_started = True
        self.review()

    def review(self) -> None:
        if self._is_started:
            review_built_in_credits(self._engine, self._clock)

    def copy(self) -> None:
        """Compares the choice with support's, if support answers. This blocks, so call it in a thread."""
        if self._is_settled or not self._is_started:
            return
        with read_transaction(self._engine) as connection:
            if not accepted_terms(connection).is_promised(BUILT_IN_VERSION):
                return
            is_kept_here = read_counter(connection, counters, KEEPS_BUILT_IN)
        with suppress(PeerAway):
            if self._support.get(GET_SETUP, _TIMEOUT_S).keeps_built_in_terms:
                with write_transaction(self._engine) as connection:
                    _keep(connection)
                self.review()
                self._is_settled = True
            elif is_kept_here:
                asyncio.run(self._support.call(KEEP_TERMS))

    async def follow(self, beat: Callable[[], None]) -> None:
        """Calls `copy` periodically, until the task is cancelled."""
        while True:
            await asyncio.to_thread(self.copy)
            beat()
            await asyncio.sleep(ASK_EVERY_S)
