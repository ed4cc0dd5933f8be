"""The status service publishes no event that its readers would reject."""

import asyncio

import pytest

from garant.errors import InvalidRequest
from garant.events import Check, TargetConfigured
from services.status.runtime.event_publisher import EventPublisher
from shared.settings import KafkaSettings


@pytest.mark.parametrize(
    ("query", "advice"), [("up\0", "leave it out"), ("u" * 10_001, "length <= 10000")], ids=["nul", "long"]
)
def test_an_event_that_cannot_be_read_back_is_refused_before_it_reaches_kafka(monkeypatch, query, advice):
    monkeypatch.setattr(EventPublisher, "_connect", lambda _: pytest.fail("the event was sent"))
    checks = (Check("icmp", True),)
    event = TargetConfigured(
        "shop", "Shop", "shop.example", 10, checks, ("zurich",), 2, 2, "ada", query=query
    )
    with pytest.raises(InvalidRequest, match=advice):
        asyncio.run(EventPublisher(KafkaSettings(), lambda: 0).publish(event))
