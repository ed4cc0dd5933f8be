"""Supports external billing systems that we can write to but not query. A credit is sent as an invoice line
with a reference, and sending that reference again overwrites the line (an upsert).

The system freezes an invoiced line, and may report it as settled only much later. A credit therefore keeps
its reference until it is settled, so that the system never has two lines for the same money.
"""

from __future__ import annotations

from uuid import uuid4

from msgspec.structs import replace

from garant.money import Amount
from services.billing.transfers.connectors.connector import Connector, CreditLine, PlacedCredit


class Upserting:
    """Wraps `connector`, and resends a credit's invoice line whenever it changes. What was sent is remembered
    only in memory, so a restart resends all open lines, which repairs anything that a restore has lost."""

    def __init__(self, connector: Connector) -> None:
        self.name: str | None = getattr(connector, "name", None)
        self._connector, self._is_note = connector, dict[str, bool]()

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        self._connector.find(credit)  # raises while the system has asked for a pause
        # A restored database may not know that a line was sent, so always send a 0 before closing a transfer.
        if not (credit.written or credit.unanswered or (credit.written is None and not credit.amount)):
            return []
        is_sent = not credit.unanswered and self._is_note.get(credit.reference) == credit.needs_credit_note
        return [PlacedCredit(credit.reference, credit.written or Amount(0), is_certain=is_sent)]

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None = None) -> None:
        credit = replace(credit, call_id=uuid4().hex)
        self._is_note.pop(credit.reference, None)
        if credit.needs_credit_note:
            self._connector.issue_credit_note(credit)
        else:
            self._connector.put_on_next_invoice(credit, placed)
        if credit.amount:
            self._is_note[credit.reference] = credit.needs_credit_note

    def issue_credit_note(self, credit: CreditLine) -> None:
        self.put_on_next_invoice(credit)
