"""Targets whose states follow from probe results: two locations, some weeks, outages and gaps."""

from __future__ import annotations

from tests.system.faults.stories.story_builder import PROBE, StoryBuilder
from tests.system.oracle.clock import DAY, HOUR, show

LOCATIONS = ("zug", "bern")
LONG = (25, 26, 30, 49, 73)


def add_probed_target(builder: StoryBuilder, target: str) -> list[tuple[int, int]]:
    """Add slots every hour or two over two or three weeks. Return when each outage starts and ends.

    Both locations report every slot, one after the other: the last report decides it, and nobody ever waits
    for a location.
    """
    rng = builder.rng
    checks = [{"check": "tcp:443", "required": True}]
    if rng.random() < 0.3:
        checks.append({"check": "icmp", "required": False})
    step = rng.choice((1, 2, 2)) * HOUR
    builder.add(
        PROBE,
        target,
        "TargetDeclared",
        target=target,
        name="app",
        interval_s=step // 1000,
        checks=checks,
        locations=list(LOCATIONS),
        confirm_down=rng.choice((1, 2, 2)),
        confirm_up=rng.choice((1, 2, 2)),
        at=show(builder.start),
    )
    first = (builder.start + DAY) // step * step
    outages: list[tuple[int, int]] = []
    at = first + 8 * HOUR
    for _ in range(rng.choice((5, 6))):
        length = rng.choice(LONG) * HOUR // step * step
        outages.append((at, at + length))
        at += length + rng.choice((10, 20, 30)) * HOUR // step * step
    slot = first
    while slot < at:
        if rng.random() < 0.02:  # nobody probes for some hours, too few to end an outage
            slot += rng.choice((2, 3, 4, 5)) * step
        is_down = any(since <= slot < until for since, until in outages)
        for location in LOCATIONS:
            _add_results(builder, target, [str(check["check"]) for check in checks], location, slot, is_down)
        slot += step
    return outages


def _add_results(
    builder: StoryBuilder, target: str, checks: list[str], location: str, slot: int, is_down: bool
) -> None:
    """Add what a location found in a slot: in one event, or in one for each check."""
    about = {"location": location, "slot": show(slot)}
    results = [{"target": target, "check": check, **_outcome(builder, is_down)} for check in checks]
    if builder.rng.random() < 0.5:
        builder.add(PROBE, target, "ProbeResults", **about, results=results)
    else:
        for result in results:
            builder.add(PROBE, target, "ProbeResult", **about, **result)


def _outcome(builder: StoryBuilder, is_down: bool) -> dict[str, object]:
    rng = builder.rng
    outcome = "down" if is_down else "up"
    if rng.random() < 0.03:
        outcome = rng.choice(("up", "down", "unknown"))
    rtt_us = rng.randrange(300, 90_000) if outcome == "up" else None
    return {"outcome": outcome, "rtt_us": rtt_us, "error": "refused" if outcome == "down" else None}
