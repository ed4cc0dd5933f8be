"""Watches the seller's IBANs, and alerts staff to each change."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Any

from sqlalchemy import Engine, Row, select, update

from garant.client.endpoint import Endpoint
from garant.client.status.alerts import RAISE_ALERT
from garant.client.support.notifications import QUEUE_STAFF_ALERT
from garant.client.support.staff_alerts import IbanChanged, StaffAlert
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.seller.ibans import IBAN_LOCK, record_ibans
from services.billing.customers.seller.store import current_seller
from services.billing.tables import iban_changes
from shared.database import Clock, lock_name, read_transaction, write_transaction
from shared.database.peer_queue import run_peer_queue
from shared.database.queues import list_set_aside, setting_aside
from shared.web.peer_client import PeerAway, PeerClient, Refusal

_QUEUE = "billing.iban-alerts"
_CHECK_EVERY_S = 5.0


class IbanWatch:
    """Alerts staff when the seller's IBANs change. Each alert goes independently to the support service (for
    email) and to the status service (for chats and the alert list). Both ignore a repeated alert id."""

    def __init__(
        self,
        engine: Engine,
        rules: Callable[[], InvoicingRules],
        support: PeerClient,
        status: PeerClient,
        clock: Clock,
    ) -> None:
        self._engine, self._rules, self._clock = engine, rules, clock
        self._receivers = (("email_due", support, QUEUE_STAFF_ALERT), ("chat_due", status, RAISE_ALERT))
        self._seen: object = None

    async def run(self, beat: Callable[[], None]) -> None:
        """Checks for changed IBANs every few seconds, until the task is cancelled."""
        await run_peer_queue(_QUEUE, self.check, beat, lambda: asyncio.sleep(_CHECK_EVERY_S))

    async def check(self) -> None:
        """Records changed IBANs and sends the due alerts. Raises PeerAway if sending one fails."""
        problems: dict[str, str] = {}
        for row in await asyncio.to_thread(self._find_due):
            for due, client, endpoint in self._receivers:
                key = f"{row.sequence}/{due}"
                if not getattr(row, due) or due in problems or key in list_set_aside(_QUEUE):
                    continue
                try:
                    with setting_aside(_QUEUE, key):
                        await self._send(row, client, endpoint)
                        await asyncio.to_thread(self._mark_sent, row.sequence, due)
                except PeerAway as error:
                    problems[due] = str(error)
        if problems:
            raise PeerAway("; ".join(problems.values()))

    async def _send(self, row: Row[Any], client: PeerClient, endpoint: Endpoint[Any]) -> None:
        id = sha256(f"iban {row.sequence} {row.at}".encode()).hexdigest()[:20]
        alert = StaffAlert(
            alert=id, at=row.at, zone=self._rules().zone, about=IbanChanged.model_validate(row)
        )
        if isinstance(await client.call(endpoint, body=alert.model_dump(mode="json")), Refusal):
            raise PeerAway("the alert was refused; run the same release of all services")

    def _find_due(self) -> Sequence[Row[Any]]:
        rules, c = self._rules(), iban_changes.c
        with suppress(InvoiceBlocked, OSError):
            written_at = rules.seller_file and rules.seller_file.stat().st_ctime_ns
            with read_transaction(self._engine) as connection:
                seller = current_seller(connection, rules)
            # Instances get a new file at different times. One with the old file must not record it again.
            if seller is not None and (seller, written_at) != self._seen:
                with write_transaction(self._engine) as connection:
                    lock_name(connection, IBAN_LOCK)
                    seller = current_seller(connection, rules) or seller  # it may have changed meanwhile
                    record_ibans(connection, seller, self._clock(), in_file=rules.seller_file is not None)
                self._seen = seller, written_at
        with read_transaction(self._engine) as connection:
            return connection.execute(
                select(iban_changes).where(c.email_due | c.chat_due).order_by(c.sequence)
            ).all()

    def _mark_sent(self, sequence: int, due: str) -> None:
        with write_transaction(self._engine) as connection:
            connection.execute(update(iban_changes).filter_by(sequence=sequence).values({due: False}))
