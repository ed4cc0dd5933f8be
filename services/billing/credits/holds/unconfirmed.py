"""Marks credit revisions for review if they depend on outages that only an untrusted monitor has reported.
The status service decides which revisions depend on such outages.

Billing asks the status service before it books a revision, so a credit is never approved too early. Before
billing removes a mark, it reads the mark and then asks again. The response is thus always newer than the
mark, so an outdated response cannot lift a hold.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence

from msgspec import json, structs
from sqlalchemy import Connection, Engine, delete, select, tuple_

from garant.client.status.locations import CHECK_CREDITS
from garant.events import Credit, MonthClosed
from garant.events.codec import decode_credit
from services.billing.credits.holds.store import credit_of_period, update_reviews
from services.billing.credits.search import read_last_revisions
from services.billing.credits.sums import UNDER_REVIEW
from services.billing.tables import counters, credit_reviews, ledger_entries, unconfirmed_credits
from shared.database import Clock, insert_missing, read_transaction, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.database.outbox_restore import advance_counter, read_counter
from shared.web.peer_client import PeerAway, PeerClient, Refusal

_HAS_MONITORS = "has untrusted monitors"
"""The name of a database counter that is set to 1 once the status service has reported an untrusted
monitor."""
_TIMEOUT_S = 15.0
_CHECK_EVERY_S, _LONGEST_PAUSE_S = 10.0, 60.0
_NOT_READY = "status has not caught up with Kafka, or lacks its database; see its /ready"


def mark_unchecked(connection: Connection, credits: Sequence[Credit]) -> None:
    """Marks uptime and outage revisions as unconfirmed without asking the status service. Does nothing if the
    installation has never had an untrusted monitor."""
    if read_counter(connection, counters, _HAS_MONITORS):
        rows = [{"credit": one.credit, "revision": one.revision} for one in credits if _may_rest(one)]
        insert_missing(connection, unconfirmed_credits, rows)


def _may_rest(credit: Credit) -> bool:
    return credit.cause in ("uptime", "outage") and credit.total > 0


class OutageCheck:
    """Asks the status service which credits depend on unconfirmed outages.

    While credits stay on hold because the status service gives no usable response, `problem` describes the
    failure. Otherwise `problem` is empty.
    """

    def __init__(self, engine: Engine, status: PeerClient, clock: Clock) -> None:
        self._engine, self._status, self._clock = engine, status, clock
        self._has_monitors, self._is_away, self.problem = False, False, ""

    async def mark(self, credits: Sequence[Credit]) -> None:
        """Asks the status service whether the revisions depend on unconfirmed outages. A revision that does,
        or for which no answer arrives, is marked as unconfirmed, and is put on hold when it is booked."""
        if credits := list(filter(_may_rest, credits)):
            # Booking must not wait for a timeout with every batch; `run` asks again.
            cleared, _ = ([], "") if self._is_away else await self.ask(credits)
            if doubtful := [one for one in credits if one not in cleared]:
                await asyncio.to_thread(self._write, lambda connection: mark_unchecked(connection, doubtful))

    async def mark_restated(self, months: Sequence[MonthClosed]) -> None:
        """Checks booked credits for unconfirmed outages again (see `mark`), after a correction has changed
        their closed period. The correction may have removed confirmed downtime. A credit can then depend on
        an unconfirmed outage, although its amount is unchanged."""
        missed = (month for month in months if month.revision > 1 and (month.longer or month).met is False)
        positions = {credit_of_period(month): month.journal for month in missed}

        def read_credits() -> list[Credit]:
            with read_transaction(self._engine) as connection:
                records = read_last_revisions(connection, positions).values()
            return [decode_credit(json.encode(record)) for record in records]

        credits = await asyncio.to_thread(read_credits) if positions else []
        await self.mark([structs.replace(credit, journal=positions[credit.credit]) for credit in credits])

    async def run(self, beat: Callable[[], None]) -> None:
        """Runs until it is cancelled: asks the status service again about the credits that are held as
        unconfirmed, and lifts the hold of each credit that no longer depends on an unconfirmed outage."""
        while True:
            began = time.monotonic()
            held, problem = await asyncio.to_thread(self._read_held), ""
            # Ask even if no credit is held, to learn when the first untrusted monitor is added.
            for start in range(0, len(held) or 1, MAX_IN_QUERY):
                beat()
                cleared, problem = await self.ask(held[start : start + MAX_IN_QUERY])
                if cleared:
                    await asyncio.to_thread(self._lift, cleared)
            self.problem = problem if held else ""
            # With thousands of held credits, the status service must not spend all its time on them.
            await asyncio.sleep(min(_CHECK_EVERY_S + 5 * (time.monotonic() - began), _LONGEST_PAUSE_S))

    async def ask(self, credits: Sequence[Credit] = ()) -> tuple[list[Credit], str]:
        """Asks the status service about `credits`. Returns the revisions that depend on no unconfirmed
        outage, and an error message or "". After an error, the list is empty.

        If the status service reports untrusted monitors, that fact is stored in the database.
        """
        body = [
            {"subscription": one.subscription, "credit": one.credit, "total": one.total}
            | {"partition": one.journal.partition, "offset": one.journal.offset}
            for one in credits
        ]
        try:
            async with asyncio.timeout(_TIMEOUT_S):
                answer = await self._status.call(CHECK_CREDITS, body=body)
        except (PeerAway, TimeoutError, ValueError) as error:  # ValueError: another server answered
            self._is_away = True
            return [], str(error) or "status does not answer in time"
        self._is_away = False
        if isinstance(answer, Refusal):
            return [], "status refused the request; run the same release of all services"
        if answer.has_monitors and not self._has_monitors:
            await asyncio.to_thread(
                self._write, lambda one: advance_counter(one, counters, _HAS_MONITORS, [1])
            )
            self._has_monitors = True
        if answer.unconfirmed is None:
            return [], _NOT_READY
        return [one for one, rests in zip(credits, answer.unconfirmed, strict=True) if not rests], ""

    def _write(self, change: Callable[[Connection], None]) -> None:
        with write_transaction(self._engine) as connection:
            change(connection)

    def _read_held(self) -> list[Credit]:
        query = UNDER_REVIEW.with_only_columns(ledger_entries.c.record)
        reason = credit_reviews.c.reason
        is_marked = tuple_(*ledger_entries.c["credit", "revision"]).in_(select(unconfirmed_credits))
        is_held = (reason == "unconfirmed") | ((reason == "imported") & is_marked)
        with read_transaction(self._engine) as connection:
            records = connection.scalars(query.where(is_held))
            return [decode_credit(record.encode()) for record in records]

    def _lift(self, credits: Sequence[Credit]) -> None:
        is_cleared = tuple_(*unconfirmed_credits.c).in_([(one.credit, one.revision) for one in credits])
        with write_transaction(self._engine) as connection:
            connection.execute(delete(unconfirmed_credits).where(is_cleared))
            update_reviews(connection, {one.credit for one in credits}, self._clock)
