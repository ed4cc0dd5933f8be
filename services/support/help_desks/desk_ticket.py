"""A ticket as any help desk reports it. Instants are the desk's own, in ms."""

from __future__ import annotations

from msgspec import Struct

from garant.events import Severity, TicketKind


class DeskOrganization(Struct, frozen=True):
    """A company in a help desk. `id` begins with the desk's name. `preset` is the account that the settings
    give it."""

    id: str
    name: str
    external_id: str = ""
    preset: str | None = None


class DeskWork(Struct, frozen=True):
    """Logged time. Its `id` is unique in the desk."""

    id: int
    minutes: int
    at: int


class DeskTicket(Struct, frozen=True, kw_only=True):
    """Lists hold as much of the ticket's history as the desk tells, the oldest first."""

    desk: str
    id: str
    number: str
    """What people call the ticket."""
    updated_at: int
    received_at: int | None = None
    """When the customer first asked; None if that has not happened."""
    subject: str = ""
    email: str | None = None
    organization: DeskOrganization | None = None
    responses: list[int] = []
    """When a person wrote or spoke to the customer."""
    unanswered_at: int | None = None
    """When the customer last wrote, unless a response has followed."""
    severities: list[tuple[int, Severity]] = []
    kinds: list[tuple[int, TicketKind]] = []
    closings: list[tuple[int, bool]] = []
    """Whether the ticket was closed at each of these instants."""
    work: list[DeskWork] = []
    total_minutes: int | None = None
    """All logged time, where `work` may lack some of it."""
    is_deleted: bool = False
    problems: list[str] = []
    """What was not understood, for `note_outcomes`."""
    is_uncertain: bool = False
    """Whether the time of receipt or of the first response rests on a guess about who wrote."""

    @property
    def origin(self) -> str:
        """The `origin` of the ticket's row."""
        return f"{self.desk}/{self.id}"
