"""Random histories under TermsPublishedV3: outages, counts of requests and tickets that share their caps."""

from datetime import date, timedelta
from random import Random

from tests.system.oracle.clock import DAY, HOUR, parse, show
from tests.system.oracle.history import START_EVENTS, Event, History, is_valid, record_event
from tests.system.oracle.maintenance_windows import standing_windows
from tests.system.oracle.periods import month_terms
from tests.system.oracle.random_histories import MINUTE, HistoryBuilder, Line
from tests.system.oracle.random_plan_histories import ALL_LINES, add_plans_and_outages
from tests.system.oracle.random_support_histories import BESIDE, REPORT_DELAYS
from tests.system.oracle.random_terms import ZONES, random_terms, random_v3_terms
from tests.system.oracle.resolution import plan_resolution
from tests.system.oracle.support import SEVERITIES, plan_events

TICKET_STORIES = (
    *((), ("FirstResponseSent",), ("FirstResponseSent", "TicketClosed"), ("TicketClosed", "TicketReopened")),
    ("SeverityChanged", "SeverityChanged", "FirstResponseSent", "FirstResponseSent"),
    ("SeverityChanged", "TicketWithdrawn", "FirstResponseSent", "TicketClosed"),
    ("TicketClosed", "SeverityChanged", "TicketReopened", "SeverityChanged", "TicketClosed"),
)


def v3_history(seed: int) -> list[Line]:
    """Mostly two to four months, now and then more than a year."""
    rng = Random(f"v3 {seed}")
    zone = rng.choice(list(ZONES))
    builder = HistoryBuilder(rng, zone, ZONES[zone], months=(*(2, 3, 4) * 6, 7, 14))
    # The model's time grows with the square of a history's length, so nothing happens years away.
    builder.turning_points = [at for at in builder.turning_points if at < builder.end]
    _terms(builder)
    add_outages_counts_and_tickets(builder)
    return lines_soon_after(builder)


def add_outages_counts_and_tickets(builder: HistoryBuilder) -> None:
    rng = builder.rng
    add_plans_and_outages(builder)
    starts = [event for _, event in builder.recorded if event["type"] in START_EVENTS]
    for start in starts:
        start["currency"] = rng.choice(("CHF", "EUR"))
        if not -40 < (date.fromisoformat(start["starts_on"]) - builder.opens).days < 20 * builder.months:
            start["starts_on"] = (builder.opens - timedelta(days=rng.choice((0, 1, 17)))).isoformat()
    for _ in range(rng.choice((1, 2, 4))):
        _counts(builder)
    for _ in range(rng.choice((0, 1, 2))):
        _outage_at_a_window(builder, rng.choice(starts))
    for burst in range(rng.choice((0, 1, 2, 3))):
        start = rng.choice(starts)
        known = next(at for at, event in builder.recorded if event is start)
        received = max(builder.instant(), known, builder.day_start(date.fromisoformat(start["starts_on"])))
        for number in range(rng.choice((1, 2, 4))):
            add_ticket(
                builder, start, f"R-{number}/{burst}", received + rng.choice((0, 0, HOUR, DAY, 2 * DAY))
            )


def lines_soon_after(builder: HistoryBuilder) -> list[Line]:
    """All lines, of which none but the last is recorded more than 45 days after the history's months."""
    builder.recorded = [(min(at, builder.end + 45 * DAY), event) for at, event in builder.recorded]
    return builder.lines(ALL_LINES)


def _terms(builder: HistoryBuilder) -> None:
    rng = builder.rng
    for number in range(rng.choice((1, 2, 2, 3))):
        effective_on = builder.day() if number or rng.random() < 0.25 else date(2020, 1, 1)
        at = builder.day_start(effective_on) + rng.choice((-30 * DAY, -1, HOUR))
        if not number:
            at = builder.start - 900 * DAY if rng.random() < 0.8 else builder.instant()
        form, make = (3, random_v3_terms) if rng.random() < 0.9 else (2, random_terms)
        about = {"version": f"v{number}", "effective_on": effective_on.isoformat(), "major": False}
        about |= {"terms": make(rng, builder.zone, builder.day), "built_in_applied": rng.random() < 0.5}
        builder.record(at, type=f"TermsPublishedV{form}", **about)


def history_so_far(builder: HistoryBuilder) -> History:
    history = History()
    for at, event in sorted(builder.recorded, key=lambda one: one[0]):
        if is_valid(history, event, at):
            record_event(history, event, at)
    return history


def _outage_at_a_window(builder: HistoryBuilder, start: Event) -> None:
    """An outage that ends in or beside a standing window, while each target is observed at its own pace."""
    rng, month = builder.rng, builder.month()
    uptime = month_terms(history_so_far(builder), start["subscription"], month).body["uptime"]
    if not uptime or not (windows := standing_windows(uptime["maintenance"], builder.zone, month)):
        return
    (opens, closes), target = rng.choice(windows), rng.choice(builder.targets)
    ends = rng.choice((opens, opens + MINUTE, opens + MINUTE, closes))
    for at, state in ((opens - rng.choice((2, 13, 26)) * HOUR, "down"), (ends, "up")):
        about = {"target": target, "at": show(at), "state": state, "confirmed_at": show(at)}
        builder.record(at + MINUTE, type="TargetStateChanged", **about, because=[])
    for through in (opens - HOUR, opens, opens + HOUR, closes, closes + HOUR, closes + 2 * HOUR):
        targets = rng.sample(builder.targets, rng.randint(1, len(builder.targets)))
        builder.record(through + MINUTE, type="TargetsObserved", targets=targets, through=show(through))


def _counts(builder: HistoryBuilder) -> None:
    """Counts that touch or overlap, often around a correction or a maintenance; a few are invalid."""
    rng = builder.rng
    for event in [event for _, event in builder.recorded if event["type"] == "DowntimeCorrected"][1::2]:
        event["imported"] = True
    marked = [parse(event["starts_at"]) for _, event in builder.recorded if "starts_at" in event]
    since = rng.choice((builder.instant(), rng.choice(marked or [builder.start]) - MINUTE))
    for _ in range(rng.choice((1, 2, 4))):
        length = rng.choice((-1, 0, 3, 5 * MINUTE, 5 * MINUTE, HOUR + 1, 7 * HOUR, DAY, 3 * DAY, 31 * DAY))
        failed, total = rng.choice(((0, 0), (0, 9), (1, 2), (1, 7), (1, 7), (13, 9973), (5, 5), (3, 2)))
        count = {"from": show(since), "until": show(since + length), "total": total, "failed": failed}
        at = builder.later_than(since + length)
        builder.record(at, type="RequestsCounted", target=rng.choice(builder.targets), **count)
        since += rng.choice((0, length // 3, length))


def add_ticket(builder: HistoryBuilder, start: Event, ticket: str, received: int) -> None:
    """A ticket whose events lie around its deadlines, and are recorded in any order."""
    rng, ids = builder.rng, {"account": start["account"], "ticket": ticket}
    opened = received + rng.choice((0, 0, 0, 2000, HOUR, 40 * DAY))
    about = {"subscription": start["subscription"], "severity": rng.choice(SEVERITIES), "kind": "account"}
    builder.record(opened, type="TicketOpened", **ids, **about, received_at=show(received))
    history = history_so_far(builder)
    planned = plan_events(history.tickets[ticket]) + plan_resolution(history.tickets[ticket])
    near = [received, *(parse(one.event["due_at"]) for one in planned if "due_at" in one.event)]
    story = [kind for kind in rng.choice(TICKET_STORIES) if rng.random() < 0.85]
    instants = sorted(rng.choice(near) + rng.choice((*BESIDE, DAY, 3 * DAY, 35 * DAY)) for _ in story)
    for kind, at in zip(story, instants, strict=True):
        more = {"severity": rng.choice(SEVERITIES)} if kind == "SeverityChanged" else {}
        recorded = max(opened, at + rng.choice((*REPORT_DELAYS, 40 * DAY)))
        builder.record(recorded, type=kind, **ids, **more, at=show(at))
