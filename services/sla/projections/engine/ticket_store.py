"""All tickets of one journal partition, stored compactly.

A ticket is kept for ever, because the work on it can still be corrected, but it is rarely read once it has
been answered. So each ticket is stored in encoded form, and decoded when it is needed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import msgspec

from garant.events.codec import encode_state
from services.sla.projections.promises.deadlines import TicketHistory


class TicketStore(Mapping[str, TicketHistory]):
    """Tickets by id. A lookup returns a copy, so assign a ticket back to the store after changing it."""

    def __init__(self, saved_form: tuple[Iterable[str], Iterable[bytes]] = ((), ())) -> None:
        """Restores a store from its `saved_form`. Raises ValueError if that is malformed."""
        self._tickets = dict(zip(*saved_form, strict=True))

    @property
    def saved_form(self) -> tuple[list[str], list[bytes]]:
        """The store as it is saved in a snapshot: the ticket ids, and the encoded tickets in the same
        order."""
        return list(self._tickets), list(self._tickets.values())

    def __setitem__(self, name: str, ticket: TicketHistory) -> None:
        self._tickets[name] = encode_state(ticket)

    def __getitem__(self, name: str) -> TicketHistory:
        return _decoder.decode(self._tickets[name])

    def __contains__(self, name: object) -> bool:
        return name in self._tickets

    def __iter__(self) -> Iterator[str]:
        return iter(self._tickets)

    def __len__(self) -> int:
        return len(self._tickets)


_decoder = msgspec.msgpack.Decoder(TicketHistory)
