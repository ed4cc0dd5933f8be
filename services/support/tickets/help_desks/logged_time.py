"""Turns the time logged in a help desk into work entries.

Each piece of work becomes an entry such as "zammad-42". The desk's total for a ticket can be higher, because
of lost reports or fractions that the desk cuts off. This remainder gets its own entries, which shrink if a
missing report arrives. Time that staff removed in Garant stays removed. Time that staff logged in Garant
counts towards the desk's total, because it may be the same work as in a lost report.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import Connection, Row, select

from garant import events
from garant.time import Instant
from services.support.tables import tickets
from services.support.tickets.help_desks.desk_ticket import DeskTicket
from services.support.tickets.help_desks.staff_changes import read_staff_changes
from services.support.tickets.ticket_commands import list_work


def reconcile_work(
    connection: Connection, row: Row[Any], ticket: DeskTicket, is_latest: bool
) -> list[events.TicketEvent]:
    """Returns the events that make the work on the ticket `row` agree with the help desk's report. A report
    that is not the latest only adds work that is not known yet."""
    prefix = f"{ticket.desk}-"
    work = list_work(connection, row.ticket)
    logged = {name: one for name, one in work.items() if name.startswith(prefix)}
    minutes = {name: one.minutes for name, one in logged.items()}
    dates = {name: one.at for name, one in logged.items()}
    origins = _read_origins(connection, row)
    by_staff = read_staff_changes(connection, origins, prefix)
    by_hand = sum(one.minutes for name, one in work.items() if name not in logged)
    changed = [by_hand, *by_staff.values()]
    rest = f"{prefix}rest-{ticket.id}-"
    rests = [name for name in reversed(logged) if name.startswith(rest)]
    # The work of the desk's other tickets that were merged here is not in this one's total.
    is_merged = any(one.startswith(f"{ticket.desk}/") and one != ticket.origin for one in origins.values())
    total = ticket.total_minutes if is_latest and not is_merged else None
    for piece in ticket.work:
        entry = f"{prefix}{piece.id}"
        if entry in logged and not is_latest:
            continue
        added = _find_difference(piece.minutes, minutes.get(entry, 0), [by_staff[entry]])
        minutes[entry] = minutes.get(entry, 0) + added
        dates.setdefault(entry, piece.at)
        if total is None:
            in_rests = added if any(piece.at <= dates[one] for one in rests) else 0
        else:
            in_rests = min(added, _most(sum(minutes.values()) + by_hand, changed) - total)
        waived = -sum(min(by_staff[one], 0) for one in rests)
        _take(minutes, [entry], min(_take(minutes, rests, in_rests), waived))
    if total is not None:
        missing = _find_difference(total, sum(minutes.values()) + by_hand, changed)
        if missing > 0:
            entry = f"{rest}{ticket.updated_at}"
            minutes[entry] = minutes.get(entry, 0) + missing
            dates.setdefault(entry, ticket.updated_at)
        else:
            _take(minutes, [*rests, *sorted(minutes, key=dates.__getitem__, reverse=True)], -missing)
    # Corrections come first, or work that changes entry would briefly count twice and cause a warning.
    changes: list[events.TicketEvent] = [
        events.WorkCorrected(row.account, row.ticket, name, minutes[name], Instant(one.at))
        for name, one in sorted(logged.items(), key=lambda one: minutes[one[0]] - one[1].minutes)
        if minutes[name] != one.minutes
    ]
    return changes + [
        events.WorkLogged(row.account, row.ticket, name, minutes[name], Instant(dates[name]))
        for name in minutes
        if name not in logged and minutes[name] > 0
    ]


def _find_difference(in_desk: int, here: int, by_staff: list[int]) -> int:
    """The minutes to add to Garant's total (`here`) to match the help desk's. `by_staff` has the minutes that
    staff added or removed in Garant. The desk may or may not have those changes too. So if staff lowered 60
    minutes to 45, any desk total from 45 to 60 gives 0."""
    least = here - sum(max(one, 0) for one in by_staff)
    return max(in_desk - _most(here, by_staff), 0) + min(in_desk - least, 0)


def _most(here: int, by_staff: list[int]) -> int:
    """The highest desk total that fits Garant's (`here`): the desk may still have what staff removed."""
    return here - sum(min(one, 0) for one in by_staff)


def _take(minutes: dict[str, int], entries: list[str], amount: int) -> int:
    """Takes `amount` minutes off the entries, in their order. Returns the minutes that could not be taken."""
    amount = max(amount, 0)
    for entry in entries:
        taken = min(minutes[entry], amount)
        minutes[entry] -= taken
        amount -= taken
    return amount


def _read_origins(connection: Connection, row: Row[Any]) -> dict[str, str]:
    """Maps the ticket `row`, and every ticket that was moved into it, to its `origin` column."""
    c, found, origins = tickets.c, [row], dict[str, str]()
    while found:
        origins |= {one.ticket: one.origin for one in found}
        moved_here = select(c.ticket, c.origin).where(c.moved_to.in_([one.ticket for one in found]))
        found = list(connection.execute(moved_here.where(c.status == "withdrawn")))
    return origins
