"""Tickets with their deadlines, and work that crosses the thresholds of a quota in both directions."""

from __future__ import annotations

from datetime import date

from tests.system.faults.stories.story_builder import MINUTE, TICKETS, Event, StoryBuilder
from tests.system.oracle.clock import DAY, HOUR, day_start, later, show

SEVERITIES = ("down", "serious", "moderate", "limited")
LAST_DAYS = 21 * DAY  # of a story, in which a subscription may end
AFTER = (0, 20 * MINUTE, HOUR, 3 * HOUR, 20 * HOUR, 2 * DAY, 5 * DAY)


def add_tickets(builder: StoryBuilder, started: Event, count: int) -> list[str]:
    """Add tickets of a subscription: answered in time, late or never, changed, withdrawn. Return their
    ids."""
    rng, account = builder.rng, started["account"]
    tickets: list[str] = []
    first = max(builder.start, day_start(date.fromisoformat(started["starts_on"])))
    for number in range(count):
        ticket = f"{started['subscription']}-R{number + 1}"
        is_worked_on = number < 2  # it must be covered, for work to count
        received = builder.instant(
            first - (0 if is_worked_on else rng.choice((0, DAY))), builder.end - LAST_DAYS
        )
        subscription = started["subscription"] if is_worked_on or rng.random() < 0.9 else None
        builder.add(
            TICKETS,
            account,
            "TicketOpened",
            account=account,
            subscription=subscription,
            ticket=ticket,
            severity=rng.choice(SEVERITIES),
            kind="account" if is_worked_on else rng.choice(("account", "bug", "global", "unclassified")),
            received_at=show(received),
        )
        tickets.append(ticket)
        about = {"account": account, "ticket": ticket}
        if rng.random() < 0.35:
            at = show(received + rng.choice(AFTER))
            builder.add(TICKETS, account, "SeverityChanged", **about, severity=rng.choice(SEVERITIES), at=at)
        if rng.random() < 0.75:
            builder.add(TICKETS, account, "FirstResponseSent", **about, at=show(received + rng.choice(AFTER)))
        if rng.random() < 0.15:
            builder.add(TICKETS, account, "FirstResponseSent", **about, at=show(received + HOUR))
        ending = rng.choice(("TicketClosed", "TicketReopened", "TicketWithdrawn", "", "", ""))
        if ending:
            builder.add(TICKETS, account, ending, **about, at=show(received + rng.choice(AFTER)))
    return tickets


def quota_minutes(started: Event, prices: list[str]) -> int:
    """The quota of a year at the highest of the prices, about: to choose minutes near the thresholds."""
    annual = max(float(price) for price in prices) * (12 if started["term"] == "month" else 1)
    return int(annual // 1000) * 60 or 60


def add_work(builder: StoryBuilder, started: Event, quota: int, tickets: list[str], turns: int) -> None:
    """Add work up to and over the quota of the first year. Then take some away and add it again, `turns`
    times."""
    rng, account = builder.rng, started["account"]
    starts_on = date.fromisoformat(started["starts_on"])
    first = max(builder.start, day_start(starts_on))
    last = min(builder.end - LAST_DAYS, day_start(later(starts_on, 12)))
    entries: list[tuple[str, str]] = []
    for percent in (rng.choice((40, 60, 74)), rng.choice((15, 16, 35)), rng.choice((10, 26)), 12):
        ticket, entry = rng.choice(tickets[:2]), f"E{len(entries) + 1}"
        entries.append((ticket, entry))
        fields = {"minutes": -(-quota * percent // 100), "at": show(builder.instant(first, last))}
        builder.add(TICKETS, account, "WorkLogged", account=account, ticket=ticket, entry=entry, **fields)
    for _ in range(turns):
        ticket, entry = rng.choice(entries)
        about = {"account": account, "ticket": ticket}
        at = show(builder.instant(first, last))
        if rng.random() < 0.6:
            uncounted = rng.choice(("bug", "global", "unclassified"))
            builder.add(TICKETS, account, "TicketClassified", **about, kind=uncounted, at=at)
            if rng.random() < 0.8:
                builder.add(TICKETS, account, "TicketClassified", **about, kind="account", at=at)
        else:
            for minutes in (rng.choice((0, 1)), -(-quota * rng.choice((60, 80, 101)) // 100)):
                fields = {"entry": entry, "minutes": minutes, "at": at}
                builder.add(TICKETS, account, "WorkCorrected", **about, **fields)


def add_invalid_event(builder: StoryBuilder, account: str, ticket: str) -> None:
    """Add an event that must be rejected."""
    rng, at = builder.rng, show(builder.instant())
    unknown = {"account": account, "ticket": f"{ticket}-none"}
    kind = rng.randrange(6)
    if kind == 0:
        builder.insert(TICKETS, account, "FirstResponseSent", **unknown, at=at)
    elif kind == 1:
        fields = {"entry": "E-none", "minutes": 5, "at": at}
        builder.insert(TICKETS, account, "WorkCorrected", account=account, ticket=ticket, **fields)
    elif kind == 2:
        fields = {"entry": "E-minus", "minutes": -5, "at": at}
        builder.insert(TICKETS, account, "WorkLogged", account=account, ticket=ticket, **fields)
    elif kind == 3:
        again = {"severity": "down", "kind": "bug", "received_at": at}
        about = {"account": account, "subscription": None, "ticket": ticket}
        builder.add(TICKETS, account, "TicketOpened", **about, **again)
    elif kind == 4:
        other = f"{account}-other"
        builder.add(TICKETS, other, "TicketClosed", account=other, ticket=ticket, at=at)
    else:
        builder.insert(TICKETS, account, "TicketSung", account=account, ticket=ticket, at=at)
