"""All tickets of one journal partition, stored compactly.

A ticket is kept for ever, because work on it can still be corrected, and hardly ever needed again once it was
answered. So each one is stored as the bytes of its snapshot, and decoded when it is needed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import msgspec

from garant.events.codec import encode_state
from services.sla.projections.promises.deadlines import TicketHistory


class TicketStore(Mapping[str, TicketHistory]):
    """Tickets by id. Always set a changed ticket again: what this returns are copies."""

    def __init__(self, saved_form: tuple[Iterable[str], Iterable[bytes]] = ((), ())) -> None:
        """Restores a store from its `saved_form`. Raises ValueError for anything else."""
        self._tickets = dict(zip(*saved_form, strict=True))

    @property
    def saved_form(self) -> tuple[list[str], list[bytes]]:
        """What a snapshot contains."""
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
