"""Random histories with a marker, in which tickets change back, are reopened, merged and covered late."""

from datetime import date, timedelta
from random import Random
from typing import Any

from tests.system.oracle.clock import DAY, HOUR, ZURICH, local_date, show
from tests.system.oracle.random_histories import MINUTE, Line
from tests.system.oracle.random_support_histories import (
    DEPLOYMENTS,
    KINDS,
    MINUTES,
    WEEKS,
    YEARLY,
    HistoryBuilder,
)
from tests.system.oracle.support import SEVERITIES
from tests.system.oracle.terms import BUILT_IN_TERMS, Body

PLANS = (None, "silver", "gold", "bare")
TIMES: tuple[tuple[str | None, ...], ...] = (  # from `limited` to `down`
    ("2bd", "1bd", "4h", "1h"),
    (None, "12h", "6h", "2h"),
    ("nbd", "8h", "90m", "90m"),
    ("3bd", None, "2h", "4h"),
)
STEPS = (0, 1, *(5 * MINUTE,) * 3, 20 * MINUTE, 30 * MINUTE, 30 * MINUTE, HOUR, HOUR + 1, 3 * HOUR, 17 * HOUR)
DELAYS = (*(0,) * 12, 2000, 10 * MINUTE, 2 * HOUR, 2 * DAY)


def corrected_history(seed: int) -> list[Line]:
    """One account, or two, whose subscriptions end and go on within the few days in which tickets come."""
    builder = HistoryBuilder(Random(f"corrected {seed}"))
    rng, day = builder.rng, builder.day()
    builder.turns += [day] * 3
    _terms(builder, "v0", date(2020, 1, 1), builder.start - 900 * DAY)
    if rng.random() < 0.3:
        effective_on = builder.day()
        _terms(
            builder, "v1", effective_on, builder.day_start(effective_on) + builder.pick(-9 * DAY, 20 * HOUR)
        )
    for account in builder.pick(["A-1"], ["A-1"], ["A-1", "A-2"]):
        subscriptions = _subscriptions(builder, account, day)
        tickets = [f"R-{account[-1]}{number}" for number in range(builder.pick(1, 2, 3))]
        busy = _near(builder, day)
        for ticket in rng.sample(tickets, len(tickets)):
            received = builder.pick(busy, busy, _near(builder, day)) + builder.pick(*STEPS)
            _ticket(builder, account, ticket, received, subscriptions, tickets)
        for number in range(builder.pick(0, 1, 1, 2)):
            _duplicate(builder, account, f"D-{account[-1]}{number}", subscriptions)
    instants = sorted(at for at, _ in builder.recorded)
    slips = [at for at, event in builder.recorded if event.get("ticket", "").startswith("D-")]
    for _ in range(builder.pick(1, 1, 1, 1, 2)):
        during = rng.choice(builder.pick(instants[2:], slips or instants[2:])) + builder.pick(
            0, 1, 10 * MINUTE
        )
        builder.record(builder.pick(instants[0] - 1, during, during), type="RulesCorrected")
    return builder.lines()


def _near(builder: HistoryBuilder, day: date) -> int:
    day += timedelta(days=builder.pick(-2, -1, 0, 0, 0, 1, 1, 3))
    return builder.day_start(day) + int(builder.pick(0, 7, 8, 9, 9, 11, 14, 16, 23)) * HOUR


def _support(builder: HistoryBuilder) -> Body:
    always_open = builder.pick([], [], ["down"], ["down", "serious"])

    def table() -> Body:
        return {one: dict(zip(SEVERITIES, builder.pick(*TIMES), strict=True)) for one in DEPLOYMENTS}

    support = {**BUILT_IN_TERMS["support"], "week": builder.pick(*WEEKS), "always_open": always_open}
    support |= {"first_response": table(), "at_risk_percent": builder.pick(75, 50, 100)}
    support["news_grace_minutes"] = builder.pick(5, 0, 60)
    if builder.rng.random() < 0.85:
        support["resolution"] = table()
    if builder.rng.random() < 0.2:
        support["out_of_hours"] = {one: dict.fromkeys(SEVERITIES) | {"down": "3h"} for one in DEPLOYMENTS}
    if builder.rng.random() < 0.7:
        more = builder.pick({}, {}, {"every_minutes": 60}, {"after": {"missed": 2, "days": 30}})
        support["late_credit"] = {"hours_of_fee": "24", **more}
    return support


def _terms(builder: HistoryBuilder, version: str, effective_on: date, at: int) -> None:
    def quota(price: str) -> Body:
        return {"chf_per_hour": price, "warn_percent": builder.pick([75, 90, 100], [50, 100], [])}

    plans = {
        "silver": {"quota": quota(builder.pick("1000", "2000"))},
        "gold": {"quota": quota(builder.pick("500", "1000")), "support": _support(builder)},
        "bare": {"quota": None, "support": None},
    }
    body = {**BUILT_IN_TERMS, "support": _support(builder), "plans": plans}
    body["quota"] = builder.pick(None, quota("1000"))
    about = {"version": version, "effective_on": str(effective_on), "major": False}
    builder.record(at, type="TermsPublishedV3", **about, terms=body, form=4)


def _subscriptions(builder: HistoryBuilder, account: str, day: date) -> list[str]:
    """The first one often ends on `day`. Its end is then withdrawn or moved, or others start, often late."""
    rng, names = builder.rng, [f"S-{account[-1]}{one}" for one in builder.rng.sample("abc", 3)]

    def beside() -> date:
        return day + timedelta(days=builder.pick(0, 0, 0, 0, -1, 1, 2))

    def record(at: int, kind: str, name: str, **fields: Any) -> None:
        builder.record(at, type=f"Subscription{kind}", account=account, subscription=name, **fields)

    def start(at: int, name: str, starts_on: date) -> None:
        about = {"deployment": rng.choice(DEPLOYMENTS), "targets": [], "price": rng.choice(YEARLY)}
        about |= {"currency": "CHF", "term": "year", "starts_on": str(starts_on), "language": "fr"}
        record(at, "Started", name, **about, plan=builder.pick(*PLANS, None, "gold"))
        for _ in range(builder.pick(0, 0, 1, 2, 4)):
            effective_on = builder.pick(beside(), builder.day(), starts_on + timedelta(rng.randrange(400)))
            plan, price = {"plan": rng.choice(PLANS)}, {"price": rng.choice(YEARLY)}
            change = builder.pick(plan, plan, plan | price, price, {"deployment": rng.choice(DEPLOYMENTS)})
            known = builder.day_start(effective_on) + builder.pick(-9 * DAY, 0, 10 * HOUR, 30 * DAY)
            record(max(at, known), "Changed", name, effective_on=str(effective_on), **change)

    starts_on = day - timedelta(days=builder.pick(10, 100, 364, 365, 366, 500))
    start(builder.day_start(starts_on) - DAY, names[0], starts_on)
    if rng.random() < 0.3:
        return names[:1]
    at = builder.pick(builder.day_start(day) - 5 * DAY, builder.day_start(day) - 5 * DAY, _near(builder, day))
    record(at, "Cancelled", names[0], ends_on=str(day), **builder.pick({}, {"successor": names[1]}))
    started = names[:1]
    for late in sorted(_near(builder, day) + builder.pick(*STEPS) for _ in range(builder.pick(1, 1, 2, 4))):
        if len(started) < len(names) and rng.random() < 0.6:
            started.append(names[len(started)])
            start(builder.pick(late, late, at) if len(started) == 2 else late, started[-1], beside())
        else:
            ends_on = builder.pick(None, None, str(beside()), str(day + timedelta(days=40)))
            record(late, "Cancelled", rng.choice(started), ends_on=ends_on)
    return started


def _duplicate(builder: HistoryBuilder, account: str, name: str, subscriptions: list[str]) -> None:
    """Two tickets whose deadlines run while staff slip, close and reopen, and merge one into the other."""
    rng, day, pair = builder.rng, builder.turns[0], [f"{name}a", f"{name}b"]
    at = _near(builder, day + timedelta(days=builder.pick(-4, 2, 2)))
    severities = {ticket: rng.choice(SEVERITIES) for ticket in pair}

    def record(kind: str, ticket: str, **fields: Any) -> None:
        nonlocal at
        at += builder.pick(1, MINUTE, 5 * MINUTE, 20 * MINUTE)
        builder.record(at, type=kind, account=account, ticket=ticket, **fields, at=show(at))

    def slip(ticket: str) -> None:
        if rng.random() < 0.4:
            record("TicketClosed", ticket)
            record("TicketReopened", ticket)
            return
        for _ in range(builder.pick(1, 1, 2)):
            record("SeverityChanged", ticket, severity=rng.choice(SEVERITIES))
        if rng.random() < 0.8:
            record("SeverityChanged", ticket, severity=severities[ticket])

    for ticket, received in zip(pair, (at - builder.pick(0, HOUR, 5 * DAY), at), strict=True):
        about = {
            "account": account,
            "ticket": ticket,
            "subscription": _usual(builder, received, subscriptions),
        }
        about |= {"severity": severities[ticket], "kind": "account", "received_at": show(received)}
        builder.record(received, type="TicketOpened", **about)
        record("WorkLogged", ticket, entry="W-1", minutes=rng.choice(MINUTES))
    for _ in range(builder.pick(1, 2, 4)):
        slip(rng.choice(pair))
    merged, stays = builder.pick(pair, pair, pair[::-1])
    record("TicketWithdrawn", merged, merged_into=stays, void=rng.random() < 0.7)
    work = {"entry": "W-2", "minutes": rng.choice(MINUTES), "at": show(at - 5 * DAY)}
    builder.record(at, type="WorkLogged", account=account, ticket=stays, **work)
    for _ in range(builder.pick(0, 1, 2)):
        slip(stays)


def _usual(builder: HistoryBuilder, received: int, subscriptions: list[str]) -> str:
    """The first subscription before the day on which it may end, and the second one from then on."""
    return subscriptions[0] if local_date(received, ZURICH) < builder.turns[0] else subscriptions[:2][-1]


def _ticket(
    builder: HistoryBuilder, account: str, ticket: str, at: int, subscriptions: list[str], tickets: list[str]
) -> None:
    """What staff and customer do, step by step. Some steps are recorded late, and so out of order."""
    rng, ids = builder.rng, {"account": account, "ticket": ticket}
    severities, is_open, opened = [rng.choice(SEVERITIES)], True, at + rng.choice(DELAYS)
    usual = _usual(builder, at, subscriptions)
    about = {
        "subscription": builder.pick(usual, usual, usual, *subscriptions, None),
        "kind": rng.choice(KINDS),
    }
    builder.record(opened, type="TicketOpened", **ids, **about, severity=severities[0], received_at=show(at))

    def record(kind: str, **fields: Any) -> None:
        builder.record(max(opened, at + rng.choice(DELAYS)), type=kind, **ids, **fields, at=show(at))

    for number in range(builder.pick(1, 3, 5, 8, 12)):
        at += builder.pick(*STEPS) + (builder.pick(0, 0, DAY, 4 * DAY) if not is_open else 0)
        match rng.choices(("severity", "turn", "response", "work"), (5, 4 if is_open else 12, 1, 2))[0]:
            case "severity":
                severities.append(
                    builder.pick(rng.choice(SEVERITIES), rng.choice(severities[-3:-1] or SEVERITIES))
                )
                record("SeverityChanged", severity=severities[-1])
            case "turn":
                is_open = is_open if rng.random() < 0.05 else not is_open
                record("TicketReopened" if is_open else "TicketClosed")
            case "response":
                record("FirstResponseSent")
            case "work":
                record("WorkLogged", entry=f"W-{number}", minutes=rng.choice(MINUTES))
    for _ in range(builder.pick(0, 0, 0, 1, 1, 1, 2)):
        at += builder.pick(*STEPS, 2 * DAY, 40 * DAY)
        other = builder.pick(*tickets, *tickets, *tickets, "R-10", "R-99", None)
        record("TicketWithdrawn", merged_into=other, void=rng.random() < 0.6)
    if rng.random() < 0.4:
        at = builder.pick(at, builder.instant(), builder.day_start(builder.turns[0]) - 3 * DAY)
        record("WorkLogged", entry="W-last", minutes=rng.choice(MINUTES))
