"""The second implementation of the promises has to agree with every example here."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest

from garant.events import ProbeResult, TargetDeclared
from garant.events.codec import Undecodable, decode_entry, decode_event
from tests.services.sla.kit.story import Story
from tests.system.oracle.compare import comparable
from tests.system.oracle.model import emitted_events

_EVENTS_MOST = 200


@pytest.fixture(autouse=True)
def model_agrees(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """After a test, the model emits the same events for its stories: the examples are about both. Random
    histories are compared in tests/system/oracle."""
    stories: list[Story] = []
    tell = Story.__init__

    def remember(story: Story, *history: Any) -> None:
        tell(story, *history)
        if not history:
            stories.append(story)

    if not getattr(request.function, "is_hypothesis_test", False):
        monkeypatch.setattr(Story, "__init__", remember)
    yield
    for story in filter(is_in_model, stories):
        expected = emitted_events([json.loads(entry) for entry in story.entries])
        assert [comparable(json.loads(data)) for data in story.emitted_bytes] == expected, "the model differs"


def is_in_model(story: Story) -> bool:
    """The model checks no fields, knows no repeats, and is too slow for many events."""
    if len(story.emitted_bytes) > _EVENTS_MOST:
        return False
    for data in story.entries:
        entry = decode_entry(data)
        try:
            event = decode_event(entry.event)
        except Undecodable:
            return False
        if entry.source is not None or isinstance(event, TargetDeclared | ProbeResult):
            return False
    return True
