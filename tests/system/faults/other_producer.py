"""Publishes the events of stories with librdkafka: each codec, transactions, its own partitions."""

from __future__ import annotations

import threading
from random import Random

from shared.settings import KafkaSettings
from tests.kit.librdkafka import CODECS, PADDING, Raw, open_producer, send
from tests.kit.waiting import WITHIN_S


class OtherProducer:
    """One event in ten is sent in a transaction, half of these after a first attempt that is aborted."""

    def __init__(self, bootstrap: str, rng: Random) -> None:
        settings = KafkaSettings(bootstrap=bootstrap)
        self._rng, self._lock = rng, threading.Lock()
        self._producers = [open_producer(settings, codec) for codec in CODECS]
        self._transactional = open_producer(settings, "zstd", transactional=True)

    def send(self, topic: str, key: str | None, value: bytes | None) -> None:
        """Returns once the record is acknowledged."""
        record = Raw(value, None if key is None else key.encode(), [PADDING])
        with self._lock:
            chance, producer = self._rng.random(), self._transactional
            if chance >= 0.1:
                send(self._rng.choice(self._producers), topic, [record])
                return
            for end in (producer.abort_transaction, producer.commit_transaction)[chance < 0.05 :]:
                send(producer, topic, [record])
                end(WITHIN_S)
                producer.begin_transaction()
