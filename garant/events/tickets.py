"""The events that the support service publishes about tickets and the work that is logged on them."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import force_setattr

from garant.choices import Severity
from garant.events.fields import Flag, Id, Link, Text, TicketKind, read_name
from garant.time import Instant

MAX_MINUTES = 100_000
"""The maximum number of minutes in one work entry, which is about ten weeks."""
Minutes = Annotated[int, Meta(le=MAX_MINUTES)]


class TicketOpened(Struct, frozen=True, gc=False, omit_defaults=True, tag=True, tag_field="type"):
    account: Id
    subscription: Text | None
    ticket: Id
    severity: Severity
    kind: TicketKind
    received_at: Instant
    moved: Flag = False
    """Whether the ticket continues another, whose earlier events follow. No deadline is declared missed until
    they have had a minute to arrive."""
    restores: Link = None
    """For a ticket that is moved back, the withdrawn ticket that it was under this account and subscription.
    It gets that ticket's terms and deadlines."""

    def __post_init__(self) -> None:
        force_setattr(self, "moved", self.moved is True)
        force_setattr(self, "restores", read_name(self.restores))


class SeverityChanged(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    severity: Severity
    at: Instant


class TicketClassified(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    kind: TicketKind
    at: Instant


class FirstResponseSent(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    at: Instant


class WorkLogged(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    entry: Id
    minutes: Minutes
    at: Instant


class WorkCorrected(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    entry: Id
    minutes: Minutes
    at: Instant


class TicketClosed(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    at: Instant


class TicketReopened(Struct, frozen=True, gc=False, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    at: Instant


class TicketWithdrawn(Struct, frozen=True, gc=False, omit_defaults=True, tag=True, tag_field="type"):
    account: Id
    ticket: Id
    at: Instant
    merged_into: Link = None
    """The ticket of the same account in which the request goes on."""
    void: Flag = False
    """Whether the ticket was no request of its own, but spam or a duplicate. It then counts in no figure: its
    missed deadlines and its credit are taken back."""

    def __post_init__(self) -> None:
        force_setattr(self, "merged_into", read_name(self.merged_into))
        force_setattr(self, "void", self.void is True)


TicketEvent = (
    TicketOpened
    | SeverityChanged
    | TicketClassified
    | FirstResponseSent
    | WorkLogged
    | WorkCorrected
    | TicketClosed
    | TicketReopened
    | TicketWithdrawn
)
