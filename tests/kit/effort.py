"""How many random cases a test tries. `make test-thorough` tries four times as many as the other targets."""

from __future__ import annotations

import os

THOROUGH = bool(os.environ.get("GARANT_TEST_THOROUGH"))


def tries(thorough: int) -> int:
    """The number of cases in this run, for a test that tries `thorough` at most."""
    return thorough if THOROUGH else -(-thorough // 4)
