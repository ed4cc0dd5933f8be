"""The rule for a system that cannot be asked, and upserts its lines: it overwrites the line of a reference
until that is invoiced, then freezes it and settles its amount.

Such a system may settle long after it has invoiced. A credit therefore keeps its reference until that is
settled, so the system never has two lines for the same money.
"""

from __future__ import annotations

from uuid import uuid4

from msgspec.structs import replace

from garant.money import Amount
from services.billing.transfers.connectors.connector import Connector, CreditLine, PlacedCredit


class Upserting:
    """Sends each change of a line through `connector`. It remembers what it has sent only while the process
    runs, so each start sends the open lines again. That mends whatever a restore has lost of them."""

    def __init__(self, connector: Connector) -> None:
        self.name: str | None = getattr(connector, "name", None)
        self._connector, self._is_note = connector, dict[str, bool]()

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        self._connector.find(credit)  # it raises while the system has asked for a pause
        # A restored database may not know that it has sent a line, so no transfer ends without its 0.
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
