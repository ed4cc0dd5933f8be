"""A ticket as any help desk reports it. Instants are the desk's own, in ms."""

from __future__ import annotations

from msgspec import Struct

from garant.events import Severity, TicketKind


class DeskOrganization(Struct, frozen=True):
    """A company in a help desk. `id` begins with the desk's name. `preset` is the account that the settings
    assign to the company, if any."""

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
    """A ticket as a help desk reports it. The lists hold the known part of its history, oldest first."""

    desk: str
    id: str
    number: str
    """The ticket number that people see in the help desk."""
    updated_at: int
    received_at: int | None = None
    """When the customer first asked; None if that has not happened."""
    subject: str = ""
    email: str | None = None
    organization: DeskOrganization | None = None
    responses: list[int] = []
    """The times at which an agent wrote or spoke to the customer."""
    unanswered_at: int | None = None
    """When the customer last wrote, unless a response has followed."""
    severities: list[tuple[int, Severity]] = []
    kinds: list[tuple[int, TicketKind]] = []
    closings: list[tuple[int, bool]] = []
    """The history of the ticket's state, as pairs of an instant and whether the ticket was closed then."""
    work: list[DeskWork] = []
    total_minutes: int | None = None
    """The total logged time on the ticket, if known. It can be more than the sum of `work`."""
    is_deleted: bool = False
    problems: list[str] = []
    """The names of the problems found while reading the ticket, which `note_outcomes` records."""
    is_uncertain: bool = False
    """Whether the time of receipt or of the first response rests on a guess about who wrote."""

    @property
    def origin(self) -> str:
        """The help desk's name and its id for the ticket, as stored in the `origin` column: "zammad/17"."""
        return f"{self.desk}/{self.id}"
