"""PostgreSQL loses its disk, and is recovered from a base backup and archived WAL while Kafka is intact."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.services.billing.kit.basics import ADDRESS
from tests.system.faults.backup_installation import (
    DATABASES,
    BackedUpServices,
    open_ticket,
    start_subscription,
    wait_for_outages,
)
from tests.system.faults.two_outages import events

pytestmark = [pytest.mark.needs("initdb"), pytest.mark.slow]


def work(it: BackedUpServices, subscription: str) -> list[tuple[str, str]]:
    """Changes each database. Returns the services and paths that show the changes."""
    seller = {"name": "Vendor AG", **ADDRESS, "charges_no_tax": True, "payment_instructions": "By transfer"}
    it.request("billing", "PUT", "/seller", seller)
    start_subscription(it, subscription)
    it.wait_for_credits(subscription, 2)
    it.request("billing", "PUT", f"/customers/A{subscription}", {"name": "Muster AG", **ADDRESS})
    (invoice,) = it.request("billing", "POST", "/invoices", {"through": "2026-10-01"})["issued"]
    ticket = open_ticket(it)
    it.request("support", "POST", f"/tickets/{ticket}/close", {})
    text = {"en": subscription}
    opening = {"title": text, "text": text, "impact": "minor", "targets": ["shop"]}
    incident = it.request("status", "POST", "/incidents", opening)["incident"]
    return [
        ("billing", f"/invoices/{invoice}"),
        ("support", f"/tickets/{ticket}"),
        ("status", f"/incidents/{incident}"),
    ]


def test_recovery_to_the_latest_moment_needs_only_a_restart(tmp_path: Path) -> None:
    with closing(BackedUpServices(tmp_path)) as it:
        it.publish(*events())
        it.postgres.archive_wal()
        it.start()
        wait_for_outages(it)
        paths = work(it, "S-1")
        it.postgres.take_base_backup()
        paths += work(it, "S-2")

        def read_all() -> list[Any]:
            return [it.credits("S-1"), it.credits("S-2"), *(it.request(one, "GET", at) for one, at in paths)]

        before = read_all()
        it.kill(*DATABASES)
        it.postgres.recover_to_latest()
        it.start()

        assert read_all() == before
        assert set(work(it, "S-3")).isdisjoint(paths)
        assert it.request("support", "GET", "/backups")["review"] is None
        assert it.request("billing", "GET", "/invoice-hold") is None
        it.garant("verify")
