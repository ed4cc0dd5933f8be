"""Kafka and billing as the SLA service leaves them."""

from tests.services.audit.kit.fixtures import billing, publish, publish_journal

__all__ = ["billing", "publish", "publish_journal"]
