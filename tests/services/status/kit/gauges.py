"""Targets whose states the gauges report."""

from __future__ import annotations

from garant.events import Check, State, TargetStateChanged
from garant.time import MINUTE, Instant
from tests.services.sla.kit.story import instant

NOON = instant("2026-11-10 12:00")
CHECKS = (Check("icmp", True),)


def changed(target: str, to: State, minutes: int = 0) -> TargetStateChanged:
    at = Instant(NOON + minutes * MINUTE)
    return TargetStateChanged(target, at, to, at, ())
