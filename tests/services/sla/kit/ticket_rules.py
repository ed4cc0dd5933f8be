"""Tickets whose deadlines the corrected rules change."""

from __future__ import annotations

from decimal import Decimal

from msgspec.structs import replace

from garant import events
from garant.terms import Allowances, FirstResponseTerms, LateCredit
from garant.time import Instant
from services.audit.figures.responses import resolution_of, response_outcome
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import Story, cancelled, instant, started
from tests.services.sla.kit.support_story import local, logged, opened, summarize, support_with

MARKER = events.RulesCorrected()
_TIMES = Allowances("2h", "6h", "12h", None)
TERMS = support_with(
    resolution=FirstResponseTerms(_TIMES, _TIMES), late_credit=LateCredit(hours_of_fee=Decimal(24))
)


def on(time):
    return f"2026-11-{time}" if " " in time else f"2026-11-23 {time}"


class Desk(Story):
    def __init__(self, terms=TERMS, *, marked=True):
        super().__init__()
        self.at("2026-11-01 00:00").record(*[MARKER] * marked, publish(terms), started(price="5000.00"))

    def do(self, time, *recorded):
        return self.at(on(time)).record(*recorded)

    def open(self, time, severity="down", ticket="T-1", **more):
        return self.do(time, opened(on(time), severity, ticket, **more))

    def tell(self, time, kind, *values, ticket="T-1", **more):
        return self.do(time, kind("A-1", ticket, *values, instant(on(time)), **more))

    def set(self, *changes):
        for time, severity in changes:
            self.tell(time, events.SeverityChanged, severity)

    def ticket(self, name="T-1"):
        return self.projection.history.tickets[name]

    def dues(self, name="T-1"):
        ticket = self.ticket(name)
        resolution = resolution_of(ticket)
        return local(ticket.due_at)[8:], resolution and local(resolution.due_at)[8:]

    def outcomes(self, name="T-1"):
        resolution = resolution_of(self.ticket(name))
        return response_outcome(self.ticket(name)), resolution and resolution.outcome


def duplicated(**more):
    desk = Desk(**more)
    desk.open("09:00")
    desk.open("09:05", ticket="T-2")
    desk.tell("09:20", events.FirstResponseSent)
    desk.tell("09:20", events.TicketClosed)
    return desk


def lapsed(terms=TERMS, **more):
    desk = Desk(terms, **more)
    desk.do("02 00:00", cancelled("2026-11-20"))
    assert summarize(desk.open("09:00", "serious")) == ["uncovered T-1"]
    desk.do("09:10", logged(120, on("09:10")))
    return desk


def move_back(desk, time, home="T-1", ticket="T-3", **more):
    its = desk.ticket(home)
    desk.do(time, events.TicketWithdrawn("A-1", home, Instant(its.received_at)))
    opening = replace(opened(its.received_at, its.severity, ticket), moved=True, restores=home)
    return desk.do(time, replace(opening, **more))
