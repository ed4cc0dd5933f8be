"""Sorts the open tickets into the groups of the console's Today."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, TypeVar


class GroupedTicket(Protocol):
    """The fields of a `Ticket` that decide its group."""

    @property
    def severity(self) -> str: ...
    @property
    def sla_status(self) -> str: ...
    @property
    def resolution(self) -> str | None: ...
    @property
    def waiting_for_customer(self) -> bool: ...
    @property
    def assignee(self) -> str | None: ...


T = TypeVar("T", bound=GroupedTicket)


def group_tickets(waiting: Sequence[T], answered: Sequence[T], person: str | None) -> dict[str, list[T]]:
    """The work list's tickets that are `late`, `urgent`, of `person` (`mine`), or of `others`, each the most
    pressing first. An answered one that waits for the customer counts only once its resolution is at risk."""
    pressing = ("at-risk", "missed")
    tickets = [*waiting, *(one for one in answered if one.resolution in pressing)]
    tickets.sort(key=lambda one: one.sla_status not in ("overdue", "at-risk") and one.resolution != "at-risk")
    written = [one for one in answered if not (one.waiting_for_customer or one.resolution in pressing)]
    in_time = [one for one in tickets if not _is_overdue(one)]
    coming = [one for one in in_time if one.severity != "down"] + written
    return {
        "late": sorted(filter(_is_overdue, tickets), key=lambda one: one.severity != "down"),
        "urgent": [one for one in in_time if one.severity == "down"],
        "mine": [one for one in coming if person and one.assignee == person],
        # Colleagues' tickets stay in view: their assignee may be away, or have left.
        "others": [one for one in coming if not person or one.assignee != person],
    }


def _is_overdue(ticket: GroupedTicket) -> bool:
    return ticket.sla_status == "overdue" or ticket.resolution == "missed"
