"""Publishes each credit's invoice line on the topic billing.deductions, for an external billing system."""

from __future__ import annotations

from kafka import KafkaProducer
from kafka.errors import KafkaError

from garant.events import DeductionChanged
from garant.events.codec import encode
from services.billing.transfers.connectors.connector import CreditLine, PlacedCredit, SystemUnreachable
from shared.clock import wall_clock
from shared.kafka.cloudevents import event_headers
from shared.kafka.security import blocking_arguments
from shared.kafka.topic_admin import describe_layout
from shared.runtime.diagnosis import Diagnosis
from shared.settings import KafkaSettings
from shared.topics import DEDUCTIONS, key_of

_TIMEOUT_S = 10
_ADVICE = "an administrator runs `garant platform topics apply` and `garant platform permissions --apply`"


class KafkaConnector:
    """Publishes credits on Kafka. It cannot look up what it has sent, so `Upserting` tracks that for it."""

    name = "kafka"

    def __init__(self, settings: KafkaSettings) -> None:
        self._settings, self._topic = settings, settings.topic(DEDUCTIONS)
        self._producer: KafkaProducer | None = None

    def find(self, credit: CreditLine) -> list[PlacedCredit]:  # noqa: ARG002
        return []

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:  # noqa: ARG002
        self._publish(credit)

    def issue_credit_note(self, credit: CreditLine) -> None:
        self._publish(credit)

    def close(self) -> None:
        """Closes the connection. Unsent records are dropped, so that they cannot arrive after newer ones."""
        if self._producer is not None:
            self._producer.close(timeout=0)
        self._producer = None

    def _publish(self, credit: CreditLine) -> None:
        event = DeductionChanged(*(getattr(credit, name) for name in DeductionChanged.__struct_fields__))
        data, kind = encode(event), type(event).__name__
        headers = event_headers(data, type_name=kind, source="/garant/billing", time_ms=wall_clock())
        pairs = [(name, text.encode()) for name, text in (headers | {"ce_id": credit.call_id}).items()]
        try:
            self._producer = self._producer or KafkaProducer(
                **blocking_arguments(self._settings), acks="all", retries=3, max_block_ms=_TIMEOUT_S * 1_000
            )
            self._producer.send(self._topic, data, key_of(event), pairs).get(_TIMEOUT_S)
        except KafkaError as error:
            self.close()
            raise SystemUnreachable(
                f"Kafka has not accepted the line on {self._topic} ({type(error).__name__}); if Kafka is "
                f"running, {_ADVICE}"
            ) from error


def diagnose(settings: KafkaSettings) -> list[Diagnosis]:
    """Checks that the topic billing.deductions is visible, without publishing anything."""
    topic = settings.topic(DEDUCTIONS)
    try:
        is_there = topic in describe_layout(settings, [DEDUCTIONS]).topics
    except KafkaError as error:
        return [Diagnosis("warning", f"no answer ({type(error).__name__}): check GARANT_KAFKA_BOOTSTRAP.")]
    if is_there or not settings.secured:  # without security, billing creates it
        return [Diagnosis("ok", f"credits go to the topic {topic}")]
    return [Diagnosis("warning", f"billing cannot see the topic {topic}: {_ADVICE}.")]
