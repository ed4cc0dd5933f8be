"""Work that is skipped or shared changes no byte of a history, also where reports come early or late."""

from __future__ import annotations

import pytest

from services.sla.projections.engine import sla_projection
from tests.kit.effort import tries
from tests.services.sla.kit.crowded_story import crowded_history
from tests.services.sla.kit.story import Story, changed, observed, started, state

RELEASED_DIGESTS = [
    "a05e8047e2cc1a5b",
    "99d632d65cb207e6",
    "298042a55b02186c",
    "d486f6d70c8eb32e",
    "ac78b8343230407a",
    "fa7c4f7f14fc958a",
    "c96946e8b245d600",
    "73974c8e5cf80dd1",
    "45b3e8f83d2f99ad",
    "b70a20f1e7392250",
    "73047ee96d148469",
    "d0d0870605fb238e",
]
"""How the digests of the crowded histories begin, by seed, as release 0.1.0 computes them."""


def record(seed):
    story = Story()
    for at, event in crowded_history(seed):
        story.at(at).record(event)
    return story


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "digest"), list(enumerate(RELEASED_DIGESTS)))
def test_a_history_keeps_the_digest_of_the_release(seed, digest):
    assert record(seed).projection.history.digest.hex().startswith(digest)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(100, 100 + tries(4)))
def test_the_same_events_follow_when_nothing_is_skipped_or_shared(seed, monkeypatch):
    story = record(seed)
    monkeypatch.setattr(sla_projection, "changes_nothing", lambda *_: False)
    monkeypatch.setattr(sla_projection, "_MAX_SHARED", -1)
    assert story.emitted_bytes == record(seed).emitted_bytes


def test_an_outage_that_a_move_ended_is_credited_with_the_next_report():
    """The observation that shows the move is ahead of the journal's time, and grants nothing."""
    story = Story().at("2026-11-01 00:00")
    story.record(state("2026-11-01 00:00", "up"), started(), changed("2026-11-12", targets=("new",)))
    story.at("2026-11-11 22:00").record(state("2026-11-10 00:00", "down"), observed("2026-11-11 22:00"))
    assert story.at("2026-11-11 23:59").record(observed("2026-11-12 00:01")) == []
    [credit] = story.at("2026-11-12 00:02").record(state("2026-11-12 00:02", "up", "new"))
    assert (credit.credit, credit.total) == ("S-1/outage/2026-11-09T23:00:00.000Z", 658)
