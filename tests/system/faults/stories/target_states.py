"""The states of targets: outages of interesting lengths, gaps, corrections, maintenance."""

from __future__ import annotations

from tests.system.faults.stories.story_builder import MINUTE, UPTIME, StoryBuilder
from tests.system.oracle.clock import DAY, HOUR, show

LONG = (24 * HOUR + 1, 25 * HOUR, 26 * HOUR, 30 * HOUR, 30 * HOUR, 48 * HOUR, 48 * HOUR + 1, 73 * HOUR)
SHORT = (24 * HOUR, 24 * HOUR - 1, MINUTE, 2 * HOUR, 4 * HOUR, 11 * HOUR)
GAPS = (HOUR, 6 * HOUR, 6 * HOUR - 1, 6 * HOUR + 1, 9 * HOUR)
ERRORS = ("refused", "timeout", "status 503", "nom inconnu \u00e9", None)


def add_target(builder: StoryBuilder, target: str, count: int) -> list[tuple[int, int]]:
    """Add the states of a target with `count` outages. Return when each starts and ends."""
    rng = builder.rng
    outages: list[tuple[int, int]] = []
    add_state(builder, target, builder.start - rng.choice((0, HOUR, DAY)), "up")
    stretch = (builder.end - builder.start - 2 * DAY) // count
    for number in range(count):
        length = rng.choice(LONG) if rng.random() < 0.75 or number < 3 else rng.choice(SHORT)
        since = builder.start + number * stretch
        starts = builder.instant(since, max(since + 1, since + stretch - length - 12 * HOUR))
        outages.append((starts, _add_outage(builder, target, starts, length)))
    add_observation(builder, target, builder.end)
    return outages


def add_state(builder: StoryBuilder, target: str, at: int, state: str) -> None:
    errors = [{"check": "tcp:443", "location": "zug", "error": builder.rng.choice(ERRORS)}]
    builder.add(
        UPTIME,
        target,
        "TargetStateChanged",
        target=target,
        at=show(at),
        state=state,
        confirmed_at=show(at + 2 * MINUTE),
        because=errors if state == "down" else [],
    )


def add_observation(builder: StoryBuilder, target: str, through: int) -> None:
    builder.add(UPTIME, target, "TargetObserved", target=target, through=show(through // HOUR * HOUR))


def _add_outage(builder: StoryBuilder, target: str, starts: int, length: int) -> int:
    """Add an outage, now and then with a gap inside. Return its end."""
    rng = builder.rng
    add_state(builder, target, starts, "down")
    if rng.random() < 0.25:
        add_observation(builder, target, starts + rng.randrange(length + HOUR))
    if length > 3 * HOUR and rng.random() < 0.2:
        gap = starts + length // 3
        add_state(builder, target, gap, "unmeasured")
        add_state(builder, target, gap + rng.choice(GAPS), rng.choice(("down", "down", "up")))
        length = max(length, gap - starts + 10 * HOUR)
    ends = starts + length
    add_state(builder, target, ends, rng.choice(("up", "up", "up", "up", "up", "unmeasured")))
    if rng.random() < 0.4:
        add_observation(builder, target, ends + rng.choice((HOUR, DAY, 3 * DAY)))
    return ends


def add_corrections(builder: StoryBuilder, target: str, outages: list[tuple[int, int]], count: int) -> None:
    """Add corrections by staff: outages removed, moved, shortened and invented, and some of it undone."""
    rng, at = builder.rng, builder.end
    for _ in range(count):
        starts, ends = rng.choice(outages)
        at += rng.choice((0, MINUTE, HOUR, DAY // 4))
        kind = rng.choice(("gone", "moved", "shorter", "new", "new", "unmeasured"))
        if kind == "gone":
            first, last, state = starts, ends, "up"
        elif kind == "moved":
            first, last, state = starts, starts + rng.choice((1, HOUR, 5 * HOUR)), "up"
        elif kind == "shorter":
            first, last, state = starts + rng.choice((23 * HOUR, 24 * HOUR)), ends, "up"
        elif kind == "new":
            first = builder.instant(builder.start, builder.end - 4 * DAY)
            last, state = first + rng.choice(LONG), "down"
        else:
            first, last, state = starts, starts + HOUR, "unmeasured"
        last = max(first, last)
        add_correction(builder, target, first, last, state, at)
        if rng.random() < 0.5:
            other = "down" if state != "down" else "up"
            add_correction(builder, target, first, last, other, at + rng.choice((0, HOUR)))


def add_correction(builder: StoryBuilder, target: str, starts: int, ends: int, state: str, at: int) -> None:
    builder.add(
        UPTIME,
        target,
        "DowntimeCorrected",
        target=target,
        starts_at=show(starts),
        ends_at=show(ends),
        state=state,
        reason="seen by hand, d'apr\u00e8s le journal",
        author="staff-7",
        at=show(at),
    )


def add_maintenance(builder: StoryBuilder, target: str, name: str) -> None:
    """Add maintenance: announced in time or too late, sometimes cancelled, sometimes announced again."""
    rng, starts = builder.rng, builder.instant()
    about = {"target": target, "maintenance": name}
    ends = starts + rng.choice((0, 2 * HOUR, 5 * HOUR, 26 * HOUR))
    announced = starts - rng.choice((48 * HOUR, 48 * HOUR - 1, 72 * HOUR, 0))
    when = {"starts_at": show(starts), "ends_at": show(ends), "announced_at": show(announced)}
    builder.add(UPTIME, target, "MaintenanceAnnounced", **about, **when)
    if rng.random() < 0.5:
        cancelled = show(starts + rng.choice((-DAY, -1, 0, HOUR)))
        builder.add(UPTIME, target, "MaintenanceCancelled", **about, at=cancelled)
        if rng.random() < 0.4:
            builder.add(UPTIME, target, "MaintenanceAnnounced", **about, **when)


def add_invalid_event(builder: StoryBuilder, target: str) -> None:
    """Add an event that must be rejected."""
    rng, at = builder.rng, builder.instant()
    when = {"starts_at": show(at), "ends_at": show(at - 1)}
    kind = rng.randrange(4)
    if kind == 0:
        unknown = {"maintenance": f"{builder.prefix}-M-none", "at": show(at)}
        builder.insert(UPTIME, target, "MaintenanceCancelled", target=target, **unknown)
    elif kind == 1:
        fields = {"state": "down", "reason": "turned around", "author": "staff-7", "at": show(at)}
        builder.insert(UPTIME, target, "DowntimeCorrected", target=target, **when, **fields)
    elif kind == 2:
        about = {"target": target, "maintenance": f"{builder.prefix}-M-back"}
        builder.insert(UPTIME, target, "MaintenanceAnnounced", **about, **when, announced_at=show(at))
    else:
        builder.insert(UPTIME, target, "TargetPainted", target=target, at=show(at))
