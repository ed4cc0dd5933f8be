"""The copy of the public signing keys on `probe.targets`, which only this service may write, and which the
archive keeps. A key is in a header of a record without a value. To agents and status services of earlier
releases, which would report an unknown event as an error, that is the removal of a target that never was."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from kafka.errors import KafkaError
from msgspec import json

from garant.errors import OperatorError, Unavailable
from services.status.page.content.model import PublicKey
from services.status.runtime.event_publisher import EventPublisher
from shared.clock import Clock
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS, SIGNING_KEY_PREFIX

_HEADER = "public_key"


def read_keys(kafka: KafkaSettings) -> dict[str, PublicKey]:
    """The latest state of each key on Kafka, by fingerprint. Raises Unavailable."""
    try:
        texts = [one.headers[_HEADER] for one in read_topic(kafka, PROBE_TARGETS) if _HEADER in one.headers]
    except (OperatorError, KafkaError) as error:
        raise Unavailable(f"The signing keys cannot be compared with Kafka: {error}") from error
    return {key.key: key for key in (json.decode(text, type=PublicKey) for text in texts)}


def publish_keys(kafka: KafkaSettings, keys: Sequence[PublicKey], clock: Clock) -> None:
    """Returns once every Kafka replica has the keys. Call it outside the event loop. Raises Unavailable."""

    async def publish() -> None:
        events = EventPublisher(kafka, clock)
        try:
            for key in keys:
                name, headers = f"{SIGNING_KEY_PREFIX}{key.key}", {_HEADER: json.encode(key).decode()}
                await events.send(PROBE_TARGETS, name.encode(), None, "SigningKeyPublished", headers)
        finally:
            await events.close()

    asyncio.run(publish())
