"""The marker from which the corrected rules apply, and the history before it."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant import events
from garant.events import RulesCorrected, Source
from garant.events.codec import decode_event, encode, encode_state, state_decoder
from services.sla.checkpoints.contents import credit_state
from services.sla.projections.engine.history import History
from services.sla.projections.engine.marker import effective_event
from tests.services.sla.kit.story import Story, november, started

CANCELLED = events.SubscriptionCancelled("A-1", "S-1", date(2026, 12, 5))
LINKED = [
    (started(), "predecessor"),
    (decode_event(encode(started()).replace(b"Started", b"StartedV2")), "predecessor"),
    (CANCELLED, "successor"),
]


def test_snapshots_and_checkpoints_remember_the_marker() -> None:
    story = november()
    history, decode = story.projection.history, state_decoder(History).decode
    assert not history.rules_corrected
    story.record(RulesCorrected())
    assert decode(encode_state(history)).rules_corrected
    assert decode(credit_state(history).common).rules_corrected


def test_a_second_marker_changes_nothing() -> None:
    story = november()
    story.record(RulesCorrected())
    history = story.projection.history
    before = encode_state(replace(history, position=0, digest=b""))
    assert story.record(RulesCorrected()) == []
    assert encode_state(replace(history, position=0, digest=b"")) == before


@pytest.mark.parametrize("is_corrected", [False, True])
def test_a_marker_from_a_topic_is_rejected_like_any_unknown_type(is_corrected: bool) -> None:
    story = Story(History(rules_corrected=is_corrected))
    [marker] = story.record(RulesCorrected(), source=Source("terms.events", 0, 0))
    [unknown] = story.record(b'{"type":"Unknown"}', source=Source("terms.events", 0, 1))
    assert isinstance(marker, events.EventRejected)
    assert isinstance(unknown, events.EventRejected)
    assert marker.reason == unknown.reason.replace("Unknown", "RulesCorrected")
    assert story.projection.history.rules_corrected == is_corrected


@pytest.mark.parametrize(("event", "field"), LINKED)
def test_a_link_between_subscriptions_counts_only_after_the_marker(event: events.Event, field: str) -> None:
    linked = replace(event, **{field: "S-2"})
    assert effective_event(History(), linked, None) == event != linked
    assert effective_event(History(rules_corrected=True), linked, None) == linked


@pytest.mark.parametrize(("event", "field"), LINKED)
@pytest.mark.parametrize("value", [b"7", b'""', b"[1]", b'{"id":"S-2"}', b'"%b"' % (b"S" * 201)])
def test_an_event_with_an_unusable_link_stays_valid(event: events.Event, field: str, value: bytes) -> None:
    assert decode_event(b'%b,"%b":%b}' % (encode(event)[:-1], field.encode(), value)) == event
