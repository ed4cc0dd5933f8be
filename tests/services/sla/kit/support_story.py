"""Records tickets and work in the SLA projection, and summarizes the events about deadlines and quota.

In the usual story, subscription S-1 of account A-1 costs CHF 5,000.00 a year from 1 November 2026, which
includes five hours of support. Instants are local times in Zurich.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any

from msgspec.structs import replace

from garant import events
from garant.events import EmittedEvent
from garant.terms import BUILT_IN, SupportTerms, Terms
from tests.services.sla.kit.story import ZURICH, Story, When, instant, started


def subscribed(price: str = "5000.00", term: str = "year", starts_on: str = "2026-11-01") -> Story:
    """The usual story, on the day on which the subscription starts."""
    story = Story().at(f"{starts_on} 00:00")
    story.record(started(price=price, term=term, starts_on=starts_on))
    return story


def opened(
    received_at: When,
    severity: Any = "down",
    ticket: str = "T-1",
    kind: Any = "account",
    subscription: str | None = "S-1",
    account: str = "A-1",
) -> events.TicketOpened:
    return events.TicketOpened(account, subscription, ticket, severity, kind, instant(received_at))


def severity(now: Any, at: When, ticket: str = "T-1", account: str = "A-1") -> events.SeverityChanged:
    return events.SeverityChanged(account, ticket, now, instant(at))


def classified(kind: Any, at: When = "2026-11-20 12:00", ticket: str = "T-1") -> events.TicketClassified:
    return events.TicketClassified("A-1", ticket, kind, instant(at))


def answered(at: When, ticket: str = "T-1", account: str = "A-1") -> events.FirstResponseSent:
    return events.FirstResponseSent(account, ticket, instant(at))


def withdrawn(at: When, ticket: str = "T-1") -> events.TicketWithdrawn:
    return events.TicketWithdrawn("A-1", ticket, instant(at))


def logged(minutes: int, at: When, entry: str = "E-1", ticket: str = "T-1") -> events.WorkLogged:
    return events.WorkLogged("A-1", ticket, entry, minutes, instant(at))


def recounted(minutes: int, at: When, entry: str = "E-1", ticket: str = "T-1") -> events.WorkCorrected:
    return events.WorkCorrected("A-1", ticket, entry, minutes, instant(at))


def support_with(**changed: Any) -> Terms:
    """The built-in terms but for what is named of their support part."""
    return replace(BUILT_IN, support=replace(BUILT_IN.support, **changed))


def local(ms: int) -> str:
    """The local time of an instant; seconds only where there are any."""
    moment = datetime.fromtimestamp(ms / 1000, tz=UTC).astimezone(ZURICH)
    text = f"{moment:%Y-%m-%d %H:%M:%S}.{ms % 1000:03d}"
    return text.removesuffix(".000").removesuffix(":00")


def summarize(emitted: Iterable[EmittedEvent]) -> list[str]:
    """Each event about tickets and quota as a short line, e.g. "missed 2026-11-20 17:00"."""
    return [line for one in emitted if (line := _line(one))]


def _line(one: EmittedEvent) -> str:
    match one:
        case events.ResponseDue():
            return f"{one.severity} due {local(one.due_at)}, at risk {local(one.at_risk_at)} ({one.revision})"
        case events.ResponseAtRisk():
            return f"at risk of {local(one.due_at)}"
        case events.ResponseMet():
            return f"met {local(one.due_at)} at {local(one.at)}"
        case events.ResponseMissed():
            return f"missed {local(one.due_at)}"
        case events.ResponseLate():
            return f"late for {local(one.due_at)} at {local(one.at)} by {one.late_by_ms // 60_000} min"
        case events.TicketUncovered():
            return f"uncovered {one.ticket}"
        case events.QuotaUsed():
            return f"{one.year_starts_on.year} used {one.used_minutes} of {one.quota_minutes} by {one.ticket}"
        case events.QuotaRestored():
            return f"{one.year_starts_on.year} restored {one.percent} %"
        case events.QuotaWarned():
            return f"{one.year_starts_on.year} warned {one.percent} %"
        case events.QuotaChanged():
            return f"{one.year_starts_on.year} quota {one.quota_minutes}, used {one.used_minutes}"
        case events.QuotaOpened():
            return f"{one.year_starts_on.year} opens with {one.quota_minutes}, used {one.used_minutes}"
        case events.EventRejected():
            return f"rejected: {one.reason}"
        case _:
            return ""


def hours(**changed: Any) -> SupportTerms:
    """The built-in support terms but for what is named."""
    return replace(BUILT_IN.support, **changed)
