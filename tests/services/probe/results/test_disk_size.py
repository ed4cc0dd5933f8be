"""Results need little room on Kafka's disk, because a record holds many and is compressed."""

from __future__ import annotations

import pytest

from bench.disk import measure

MAX_BYTES = 15


@pytest.mark.slow
def test_a_result_needs_fifteen_bytes_of_disk_at_most(clean_environment: pytest.MonkeyPatch) -> None:
    measured = measure(results=250, slots=4)
    assert measured["results"] >= 10_000
    assert 1 < measured["bytes_per_result"] <= MAX_BYTES
