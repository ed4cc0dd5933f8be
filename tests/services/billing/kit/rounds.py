"""Controls when billing's background jobs run."""

from __future__ import annotations

import pytest

from services.billing import metrics
from services.billing.runtime import work_poller
from tests.kit.waiting import until


def jump_s() -> float:
    return metrics.REGISTRY.get_sample_value("garant_billing_clock_jump_seconds") or 0


async def let_rounds_pass() -> None:
    """Returns once several rounds of billing have found the jump."""
    for _ in range(8):
        metrics.CLOCK_JUMP.set(0)
        await until(jump_s)


@pytest.fixture(autouse=True)
def only_the_poller_wakes(monkeypatch):
    monkeypatch.setattr(work_poller, "_POLL_EVERY_S", 0.02)
    monkeypatch.setattr(work_poller, "_LONGEST_WAIT_S", 3_600)
