"""Random histories of tickets and quota, the same for the same seed, most instants at the edge of a rule."""

import json
from collections.abc import Callable, Sequence
from datetime import date, timedelta
from random import Random
from typing import Any

from tests.system.oracle.clock import DAY, HOUR, ZURICH, day_start, later, show
from tests.system.oracle.random_histories import EDGES, MINUTE, Line, pick_billing_period
from tests.system.oracle.support import SEVERITIES, allowance
from tests.system.oracle.support_hours import hours_of_terms
from tests.system.oracle.terms import BUILT_IN_TERMS

ACCOUNTS = ("A-1", "A-2")
DEPLOYMENTS = ("cloud", "on-premises")
KINDS = ("account", "account", "account", "account", "bug", "global", "unclassified")
YEARLY = (*("900.00", "999.99", "1000.00", "1000.00", "1999.99", "2000.00", "2500.00", "3000.00"), "0.00")
MONTHLY = ("290.00", "290.00", "83.33", "83.34", "166.67", "75.00", "250.00")
MINUTES = (0, 1, 14, 15, 29, 30, 44, 45, 46, 53, 54, 55, 59, 60, 61, 90, 120, 134, 135, 180, 240)
ORIGINS = (date(2024, 2, 29), date(2024, 2, 29), date(2024, 1, 31), date(2024, 8, 31), date(2023, 12, 31))
REPORT_DELAYS = (0, 0, 0, 1, MINUTE, 5 * MINUTE - 1, 5 * MINUTE, 5 * MINUTE + 1, HOUR, DAY, 9 * DAY)
BESIDE = (-HOUR, -MINUTE, -1, 0, 0, 0, 1, 999, MINUTE, 30 * MINUTE, HOUR)

PLAIN = [["08:00", "17:00"]]
LUNCH = [["08:00", "12:00"], ["13:30", "17:00"]]
DAY_HOURS = (
    PLAIN,
    LUNCH,
    [["08:00", "12:00"]],
    [["00:00", "24:00"]],
    [["20:00", "24:00"], ["00:00", "03:00"]],
)
WEEKS: tuple[dict[str, Any], ...] = (
    BUILT_IN_TERMS["support"]["week"],
    dict.fromkeys(("mon", "tue", "wed", "thu", "fri"), LUNCH),
    {**dict.fromkeys(("mon", "tue", "thu", "fri"), PLAIN), "wed": [], "sat": [["09:00", "12:00"]]},
    # Open at the very hours of the summer-time changes.
    {**dict.fromkeys(("mon", "tue", "wed", "thu", "fri"), PLAIN), "sun": [["01:30", "04:00"]]},
    {day: [["00:00", "24:00"]] for day in ("mon", "tue", "wed", "thu", "fri", "sat", "sun")},
)
ALLOWANCES: tuple[dict[str, str], ...] = (
    {"down": "1h", "serious": "4h", "moderate": "1bd", "limited": "2bd"},
    {"down": "4h", "serious": "1bd", "moderate": "2bd", "limited": "3bd"},
    {"down": "1h", "serious": "1h", "moderate": "8h", "limited": "8h"},
    {"down": "2h", "serious": "9h", "moderate": "1bd", "limited": "4bd"},
)


class HistoryBuilder:
    """Collects events of two weeks to two years in any order; `lines` returns them in the order recorded."""

    def __init__(self, rng: Random, zone: str = ZURICH, edges: Sequence[date] = EDGES) -> None:
        self.rng, self.zone, self.edges = rng, zone, edges
        self.recorded: list[tuple[int, dict[str, Any]]] = []
        edge = rng.choice([*self.edges, date(2024, 3, 1) + timedelta(days=rng.randrange(900))])
        self.opens = edge - timedelta(days=rng.choice((3, 10, 20, 45)))
        self.days = rng.choice((14, 30, 30, 60, 200, 420, 700))
        self.start, self.end = (
            self.day_start(self.opens),
            self.day_start(self.opens + timedelta(days=self.days)),
        )
        self.bodies: list[dict[str, Any]] = [BUILT_IN_TERMS]
        self.subscriptions: list[tuple[int, dict[str, Any]]] = []  # (answerable from, start)
        self.tickets: list[tuple[str, str, int]] = []  # (account, ticket, when the opening was recorded)
        self.watched = rng.random() < 0.2  # subscriptions have a target, so months close too
        self.turns: list[date] = []  # first days of subscription years, and of changes

    def day_start(self, day: date) -> int:
        return day_start(day, self.zone)

    def record(self, recorded_at: int, **event: Any) -> None:
        self.recorded.append((recorded_at, event))

    def pick(self, *values: Any) -> Any:
        return self.rng.choice(values)

    def day(self) -> date:
        """Within the history, mostly beside a summer-time change, a turn of a year or a weekend."""
        rng = self.rng
        near = [*[edge for edge in self.edges if 0 <= (edge - self.opens).days < self.days], *self.turns]
        day = self.opens + timedelta(days=rng.randrange(self.days))
        if near and rng.random() < 0.5:
            day = rng.choice(near)
        return day + timedelta(days=rng.choice((0, 0, 0, -1, 1, -2, 2, 3)))

    def instant(self) -> int:
        """At night, around an hour of opening or closing, or around local midnight."""
        day, rng = self.day(), self.rng
        if rng.random() < 0.1:
            return rng.randrange(self.start, self.end)
        hours = rng.choice((0, 2, 3, 8, 8, 9, 12, 13.5, 16, 17, 17, 20, 24))
        return self.day_start(day) + int(hours * HOUR) + rng.choice(BESIDE)

    def body(self) -> dict[str, Any]:
        """Terms that may apply to a ticket: a guess at what is in force."""
        body: dict[str, Any] = self.rng.choice([self.bodies[-1], *self.bodies])
        return body

    def lines(self) -> list[Line]:
        recorded = sorted(self.recorded, key=lambda one: one[0])
        recorded.append(
            (
                max(self.end, recorded[-1][0]) + self.pick(0, 0, 30 * DAY, 30 * DAY, 400 * DAY),
                {"type": "ClockAdvanced"},
            )
        )
        return [{"recorded_at": show(at), "event": event} for at, event in recorded]


def support_history(seed: int) -> list[Line]:
    """A history of some 20 to 120 lines."""
    builder = HistoryBuilder(Random(f"support {seed}"))
    rng = builder.rng
    if rng.random() < 0.6:
        for number in range(rng.choice((1, 1, 2, 3))):
            _terms(builder, number)
    add_subscriptions_and_tickets(builder)
    return builder.lines()


def add_subscriptions_and_tickets(builder: HistoryBuilder) -> None:
    rng = builder.rng
    for number in range(rng.choice((1, 1, 2, 3))):
        _subscription(builder, f"S-{number + 1}")
    for number in range(rng.choice((1, 2, 3, 5, 8))):
        _ticket_with_coverage(builder, f"R-{number + 1}")
    for _ in range(rng.choice((0, 2, 6))):
        _crossing(builder)
    for _ in range(rng.choice((0, 0, 1, 3))):
        _invalid_event(builder)
    for _ in range(rng.choice((0, 1, 4))):
        builder.record(builder.day_start(builder.day()) + rng.choice((-1, 0, 1)), type="ClockAdvanced")
    if builder.watched:
        _outage(builder)


def _terms(builder: HistoryBuilder, number: int) -> None:
    rng, body = builder.rng, json.loads(json.dumps(BUILT_IN_TERMS))
    support, quota = body["support"], body["quota"]
    support["week"] = rng.choice(WEEKS)
    support["business_day_minutes"] = builder.pick(540, 540, 480, 600)
    support["at_risk_percent"] = builder.pick(75, 75, 50, 100, 33)
    support["news_grace_minutes"] = builder.pick(5, 5, 0, 60)
    support["first_response"] = {deployment: rng.choice(ALLOWANCES) for deployment in DEPLOYMENTS}
    if rng.random() < 0.7:
        for _ in range(rng.choice((1, 2, 4, 8))):
            day = builder.day().isoformat()
            hours = builder.pick([], *DAY_HOURS)
            support["holidays"].append(day if rng.random() < 0.5 else {"date": day, "hours": hours})
    quota["chf_per_hour"] = builder.pick("1000", "1000", "500", "250.50")
    quota["warn_percent"] = builder.pick([75, 90, 100], [50, 100], [100], [], [100, 75, 75], [10, 150])
    builder.bodies.append(body)
    effective_on = builder.pick(
        builder.opens - timedelta(days=50), builder.opens, builder.day(), builder.day()
    )
    at = builder.day_start(effective_on) + builder.pick(-30 * DAY, -1, 0, DAY - HOUR, 26 * HOUR, 40 * DAY)
    published_terms = body
    if rng.random() < 0.1:
        published_terms = {
            name: part for name, part in body.items() if name != builder.pick("support", "quota")
        }
    about = {"version": f"v{number}", "effective_on": effective_on.isoformat(), "major": rng.random() < 0.3}
    builder.record(at, type="TermsPublished", **about, terms=published_terms)


def _subscription(builder: HistoryBuilder, subscription: str) -> None:
    rng, account = builder.rng, builder.rng.choice(ACCOUNTS)
    starts_on = builder.pick(
        builder.opens - timedelta(days=rng.randrange(1, 400)),
        builder.opens - timedelta(days=builder.pick(1, 360, 365, 366)),
        builder.opens,
        builder.day(),
        *ORIGINS[:2],
        rng.choice(ORIGINS),
    )
    period = pick_billing_period(rng, starts_on)
    prices = MONTHLY if period["term"] == "month" else YEARLY
    years = [later(starts_on, 12 * number) for number in range(6)]
    builder.turns += [
        day for day in years if builder.opens <= day < builder.opens + timedelta(days=builder.days)
    ]
    ids = {"account": account, "subscription": subscription}
    event = {
        **period,
        **ids,
        "deployment": rng.choice(DEPLOYMENTS),
        "targets": ["T-1"] if builder.watched else [],
        "price": rng.choice(prices),
        "currency": "CHF",
        "starts_on": starts_on.isoformat(),
        "language": "fr",
    }
    usual = min(builder.start - DAY, builder.day_start(starts_on))
    unusual = (
        builder.day_start(starts_on),
        builder.day_start(starts_on) + builder.pick(-1, 0, 1, 3 * DAY),
        builder.instant(),
    )
    recorded = builder.pick(usual, usual, usual, builder.start - DAY, *unusual)
    builder.subscriptions.append((max(recorded, builder.day_start(starts_on)), event))
    builder.record(recorded, **event)
    for _ in range(rng.choice((0, 0, 1, 2, 4))):
        effective_on = builder.day()
        change: dict[str, Any] = {}
        if rng.random() < 0.8:
            change["price"] = rng.choice(prices)
            builder.turns.append(effective_on)
        if rng.random() < 0.4:
            change["deployment"] = rng.choice(DEPLOYMENTS)
        at = builder.day_start(effective_on) + builder.pick(-20 * DAY, -1, 0, HOUR, DAY, 70 * DAY)
        about = {"type": "SubscriptionChanged", **ids, "effective_on": effective_on.isoformat()}
        builder.record(max(recorded, at), **about, **change)
    for _ in range(rng.choice((0, 0, 0, 0, 0, 1, 2, 3))):
        ends_on = max(starts_on, builder.pick(builder.day(), builder.day(), *years, starts_on))
        at = builder.pick(
            builder.day_start(ends_on) + builder.pick(-40 * DAY, -1, 0, 1, 20 * DAY), builder.instant()
        )
        ends = None if rng.random() < 0.25 else ends_on.isoformat()
        builder.record(max(recorded, at), type="SubscriptionCancelled", **ids, ends_on=ends)


def _ticket_with_coverage(builder: HistoryBuilder, ticket: str) -> None:
    rng = builder.rng
    since, start = rng.choice(builder.subscriptions)
    account, subscription = start["account"], start["subscription"]
    if rng.random() < 0.1:
        account = rng.choice(ACCOUNTS)
    if rng.random() < 0.05:
        subscription = builder.pick(None, "S-9")
    received = next((at for at in (builder.instant() for _ in range(5)) if at >= since), builder.instant())
    if rng.random() < 0.2:
        received = builder.day_start(date.fromisoformat(start["starts_on"])) + rng.choice(BESIDE)
    opened = received + builder.pick(0, 0, 0, 2000, 2000, MINUTE, HOUR, 5 * DAY, -DAY)
    severity = rng.choice(SEVERITIES)
    ids = {"account": account, "ticket": ticket}
    builder.tickets.append((account, ticket, opened))
    builder.record(
        opened,
        type="TicketOpened",
        account=account,
        subscription=subscription,
        ticket=ticket,
        severity=severity,
        kind=rng.choice(KINDS),
        received_at=show(received),
    )
    due = _waiting(builder, opened, received, severity, start["deployment"], ids)
    _work(builder, opened, received, ids)
    for kind in ("TicketClosed", "TicketReopened"):
        if rng.random() < 0.2:
            at = due + rng.choice(BESIDE)
            builder.record(max(opened, at), type=kind, **ids, at=show(at))


def _waiting(
    builder: HistoryBuilder, opened: int, received: int, severity: str, deployment: str, ids: dict[str, str]
) -> int:
    """Changes, responses, withdrawals and the clock around what may be the due instant, which is returned."""
    rng, body = builder.rng, builder.body()
    support_hours, support = hours_of_terms(body, severity), body["support"]
    if rng.random() < 0.2:
        deployment = rng.choice(DEPLOYMENTS)
    length = allowance(body, deployment, severity)
    due = support_hours.after(received, length)
    grace = support["news_grace_minutes"] * MINUTE
    instants: list[Callable[[], int]] = [
        lambda: due + rng.choice(BESIDE),
        lambda: due + rng.choice(BESIDE),
        lambda: due + grace + builder.pick(-1, 0, 1, 2, MINUTE),
        lambda: (
            support_hours.after(received, length * support["at_risk_percent"] // 100) + builder.pick(-1, 0, 1)
        ),
        lambda: received + builder.pick(-MINUTE, 0, 1, MINUTE, HOUR),
        lambda: rng.randrange(received, due + 1),
        lambda: due + builder.pick(15 * HOUR, DAY, 3 * DAY, 30 * DAY),
    ]
    for _ in range(rng.choice((0, 0, 1, 1, 2, 3, 5))):
        new = rng.choice(SEVERITIES)
        at = rng.choice(instants)()
        if rng.random() < 0.3:
            # A raise that ties with the due it finds, or is beside a tie.
            at = due - allowance(body, deployment, new) + builder.pick(-1, 0, 0, 1)
        recorded = max(opened, at + rng.choice(REPORT_DELAYS))
        builder.record(recorded, type="SeverityChanged", **ids, severity=new, at=show(at))
        if rng.random() < 0.7 and at >= received:
            due = hours_of_terms(body, new).after(
                rng.choice((at, received)), allowance(body, deployment, new)
            )
    for _ in range(rng.choice((0, 1, 1, 1, 2, 4))):
        at = rng.choice(instants)()
        builder.record(
            max(opened, at + rng.choice(REPORT_DELAYS)), type="FirstResponseSent", **ids, at=show(at)
        )
    if rng.random() < 0.2:
        at = rng.choice(instants)()
        builder.record(
            max(opened, at + rng.choice(REPORT_DELAYS)), type="TicketWithdrawn", **ids, at=show(at)
        )
    for _ in range(rng.choice((0, 0, 1, 2, 4))):
        builder.record(rng.choice(instants)(), type="ClockAdvanced")
    return due


def _work(builder: HistoryBuilder, opened: int, received: int, ids: dict[str, str]) -> None:
    """Entries and corrections, many at local midnight of a turn, in the future, or long ago."""
    rng = builder.rng
    for number in range(rng.choice((0, 1, 2, 3, 5))):
        entry = f"W-{number + 1 if rng.random() < 0.95 else 1}"
        at = _done_at(builder, received)
        recorded = max(opened, builder.pick(at, at, at + HOUR, received + HOUR, at + 40 * DAY))
        about = {"type": "WorkLogged", **ids, "entry": entry}
        builder.record(recorded, **about, minutes=rng.choice(MINUTES), at=show(at))
        for _ in range(rng.choice((0, 0, 0, 1, 1, 2))):
            recorded += builder.pick(0, 1, HOUR, 20 * DAY)
            if rng.random() < 0.5:
                at = _done_at(builder, received)
            corrected = {"minutes": rng.choice(MINUTES), "at": show(at)}
            builder.record(recorded, **{**about, "type": "WorkCorrected"}, **corrected)
    for _ in range(rng.choice((0, 0, 0, 1, 2, 4))):
        at = max(opened, builder.pick(received + HOUR, builder.instant(), builder.instant()))
        builder.record(at, type="TicketClassified", **ids, kind=rng.choice(KINDS), at=show(at))


def _done_at(builder: HistoryBuilder, received: int) -> int:
    near = received + builder.pick(0, HOUR, DAY, 7 * DAY, -400 * DAY, 400 * DAY)
    turns = [builder.day_start(day) + builder.rng.choice(BESIDE) for day in builder.turns]
    return int(builder.pick(near, builder.instant(), *turns))


def _crossing(builder: HistoryBuilder) -> None:
    """More work on a ticket, so that a quota is crossed and crossed back."""
    account, ticket, opened = builder.rng.choice(builder.tickets)
    at, entry = builder.instant(), f"X-{builder.rng.randrange(3)}"
    about = {"account": account, "ticket": ticket, "entry": entry, "at": show(at)}
    for kind in ("WorkLogged", "WorkCorrected"):
        minutes = builder.rng.choice(MINUTES)
        builder.record(max(opened, at) + builder.pick(0, HOUR, DAY), type=kind, **about, minutes=minutes)


def _invalid_event(builder: HistoryBuilder) -> None:
    rng, at = builder.rng, builder.instant()
    account, ticket, _ = rng.choice(builder.tickets)
    ids, when = {"account": account, "ticket": ticket}, {"at": show(at)}
    other = {"account": "A-7", "ticket": ticket}
    entry = {"entry": "W-1", "minutes": rng.choice(MINUTES)}
    again = next(event for _, event in builder.recorded if event["type"] == "TicketOpened")
    invalid_events: list[dict[str, Any]] = [
        {"type": "FirstResponseSent", "account": account, "ticket": "R-99", **when},
        {"type": "TicketWithdrawn", **other, **when},
        {"type": "SeverityChanged", **other, "severity": "down", **when},
        {"type": "WorkLogged", **other, **entry, **when},
        {"type": "WorkLogged", **ids, **entry, **when},
        {"type": "WorkLogged", **ids, "entry": "W-8", "minutes": -1, **when},
        {"type": "WorkCorrected", **ids, **entry, "minutes": -30, **when},
        {"type": "WorkCorrected", **ids, **entry, "entry": "W-77", **when},
        {**again, "received_at": show(at), "account": rng.choice(ACCOUNTS)},
        {**again, "severity": "down"},
        {"type": "CoffeeSpilled", **ids, **when},
    ]
    builder.record(at, **rng.choice(invalid_events))


def _outage(builder: HistoryBuilder) -> None:
    """The target is down for a while, so that months and credits come among deadlines and quota."""
    at = builder.day_start(builder.day())
    for instant, state in (
        (builder.start, "up"),
        (at, "down"),
        (at + builder.pick(11, 30, 400) * HOUR, "up"),
    ):
        about = {"target": "T-1", "at": show(instant), "state": state, "confirmed_at": show(instant)}
        builder.record(instant, type="TargetStateChanged", **about, because=[])
    builder.record(builder.end, type="TargetObserved", target="T-1", through=show(builder.end))
