"""Billing alone on a broker with permissions, as its own user. The test plays the SLA service."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

from garant.events import Credit
from shared.topics import CREDITS
from tests.cli.kit.secure_kafka import SecureKafka
from tests.cli.kit.secure_services import SecuredServices
from tests.kit.librdkafka import produce
from tests.kit.waiting import eventually

SUBSCRIPTION = {
    "account": "A-1",
    "subscription": "S-1",
    "deployment": "cloud",
    "targets": ["shop"],
    "price": "12000.00",
    "term": "year",
    "starts_on": "2025-01-01",
    "language": "en",
}


class SecureBilling(SecuredServices):
    def restart(self, invoiced_by: str) -> None:
        """Kills billing if it runs, and starts it with this value of GARANT_BILLING_INVOICED_BY."""
        self.stop()
        settings = {
            "GARANT_BILLING_INVOICED_BY": invoiced_by,
            "GARANT_BILLING_ISSUE_EVERY_S": "0.2",
            "GARANT_KAFKA_SESSION_S": "4",  # the group waits so long for the member that was killed
        }
        with patch.dict(os.environ, settings):
            self.start("billing")
        eventually(lambda: self.is_ready("billing"))

    def call(self, path: str, body: Any = None) -> Any:
        return self.request("billing", "GET" if body is None else "POST", path, body)

    def grant(self, *credits: Credit) -> None:
        produce(self.secure.super_user(self.prefix), CREDITS, credits)

    def read_open(self) -> dict[str, str]:
        """What is open of each credit."""
        return {row["credit"]: row["open"] for row in self.call("/subscriptions/S-1/credits")}


@contextmanager
def secure_billing(secure: SecureKafka, prefix: str, home: Path, invoiced_by: str) -> Iterator[SecureBilling]:
    """Runs billing with the subscription S-1. The topics and permissions must exist."""
    home.mkdir(exist_ok=True)
    secure.create_user("billing", prefix, "swordfish-billing")
    billing = SecureBilling(secure, prefix, home)
    try:
        billing.restart(invoiced_by)
        billing.call("/subscriptions", SUBSCRIPTION)
        yield billing
    finally:
        billing.stop()
