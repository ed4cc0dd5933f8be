"""The archive is written while everything runs, and restored by the commands of
docs/operations/recover.md.

Databases alone are lost, or Kafka alone, or everything. Afterwards nothing that was backed up is missing or
counted twice, and the services continue. All tests share one installation.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from cli.archive.manifest import read_manifest
from cli.archive.storage import Storage
from garant.events import Check, ProbeResult, TargetDeclared, TargetObserved
from garant.time import HOUR, MINUTE, Instant
from shared.kafka.blocking_reader import partition_offsets, read_topic
from shared.security.signatures import read_public_keys, verify
from shared.topics import BILLING_CREDITS, CREDITS, JOURNAL, PROBE_RESULTS, SUBSCRIPTION_EVENTS
from tests.kit.waiting import eventually
from tests.system.faults.backup_installation import (
    DATABASES,
    BackedUpServices,
    open_ticket,
    start_subscription,
    wait_for_outages,
)
from tests.system.faults.two_outages import FIRST, OUTAGE, SLOT, events

pytestmark = pytest.mark.needs("initdb")

ALIGN = ("archive", "align")


@pytest.fixture(scope="module")
def installation(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BackedUpServices]:
    """An installation in which subscription S-1 has got credits for two outages."""
    installation = BackedUpServices(tmp_path_factory.mktemp("installation"))
    try:
        installation.publish(*events())
        installation.start()
        wait_for_outages(installation)
        start_subscription(installation, "S-1")
        yield installation
    finally:
        installation.close()


@pytest.fixture
def it(installation: BackedUpServices) -> BackedUpServices:
    """The same, with all its services running."""
    installation.start()
    return installation


def test_billing_and_support_are_restored_from_older_dumps(it: BackedUpServices) -> None:
    """Events published since the dump are in Kafka: billing gets them back and books them, and ids are not
    used again."""
    it.wait_for_credits("S-1", 2)
    it.dump("billing", "support")
    start_subscription(it, "S-2")
    credits = {"S-1": it.credits("S-1"), "S-2": it.wait_for_credits("S-2", 2)}
    for name, ((credit, _, amount), _) in credits.items():
        payout = {"settlement": "PAY-1", "credit": credit, "amount": amount, "reason": "by transfer"}
        it.request("billing", "POST", f"/subscriptions/{name}/settlements", payout)
    eventually(lambda: sum(b"PAY-1" in each.value for each in read_topic(it.kafka, BILLING_CREDITS)) == 2)
    ticket = open_ticket(it)
    eventually(lambda: len(it.request("support", "GET", "/worklist")["waiting"]) == 1)
    assert "stop all its instances" in it.refusal(*ALIGN, "billing")

    it.kill("billing", "support")
    it.restore("billing", "support")
    assert "1 events restored from Kafka" in it.garant(*ALIGN, "support")
    it.start("billing", "support")  # billing needs no command
    assert {name: it.credits(name) for name in credits} == credits
    for name in credits:
        balances = it.request("billing", "GET", f"/subscriptions/{name}/credits")
        assert sorted(one["status"] for one in balances) == ["deducted", "open"]
    assert open_ticket(it) > ticket
    it.garant("verify")


def test_when_kafka_alone_is_lost_it_gets_later_events_from_the_databases(it: BackedUpServices) -> None:
    it.garant("archive", "write", str(it.home / "kafka-archive"))
    it.kill("sla")
    count = len(list(read_topic(it.kafka, SUBSCRIPTION_EVENTS)))
    start_subscription(it, "S-3")
    eventually(lambda: len(list(read_topic(it.kafka, SUBSCRIPTION_EVENTS))) > count)
    ends = partition_offsets(it.kafka, CREDITS, PROBE_RESULTS)

    it.kill()
    it.replace_broker()
    it.garant("archive", "restore", str(it.home / "kafka-archive"))
    assert partition_offsets(it.kafka, CREDITS, PROBE_RESULTS) == ends
    assert "0 events restored from Kafka, 1 events to be published again" in it.garant(*ALIGN, "billing")
    it.start("sla", "billing")
    it.wait_for_credits("S-3", 2)
    it.garant("verify")


@contextmanager
def other_events(it: BackedUpServices) -> Iterator[None]:
    """Publish events about other targets all the time."""
    stop = threading.Event()

    def publish() -> None:
        at = Instant(OUTAGE + 40 * 24 * HOUR)
        while not stop.wait(0.2):
            slots = [Instant(at + number * MINUTE) for number in range(50)]
            it.publish(
                TargetDeclared("other", "Other", 60, (Check("tcp:1", True),), ("zurich",), 2, 2, at),
                *(ProbeResult("other", "tcp:1", "zurich", slot, "up", None, None) for slot in slots),
                TargetObserved("third", at),
            )
            at = Instant(at + 50 * MINUTE)

    thread = threading.Thread(target=publish)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@pytest.mark.slow
def test_everything_is_lost_and_restored_from_an_archive_written_while_all_ran(it: BackedUpServices) -> None:
    """What was published after the last run is lost; published again, it counts once. The digests of the
    journal are the same at the same positions."""
    ticket, folder = open_ticket(it), str(it.home / "archive")
    keys = it.request("status", "POST", "/signing-keys/replace")
    with other_events(it):
        it.garant("archive", "write", folder)  # the first copies everything, the next what came since
        it.dump(*DATABASES)
        start_subscription(it, "S-4")  # after the dump, before the last run: in Kafka, not in the database
        it.wait_for_credits("S-4", 2)
        it.garant("archive", "write", folder)
    credits = {name: it.credits(name) for name in ("S-1", "S-4")}
    ends = {
        each.partition: each.end
        for each in read_manifest(Storage(folder)).partitions
        if each.topic == JOURNAL.name
    }
    digests = it.digests(ends)
    start_subscription(it, "S-5")
    it.wait_for_credits("S-5", 2)

    it.kill()
    it.replace_broker()
    assert "read again and compared" in it.garant("archive", "restore", folder)
    assert "is newer than Kafka" in it.refusal(*ALIGN, "billing")  # the database was not restored yet
    it.restore(*DATABASES)
    assert "1 events restored from Kafka, 0 events to be" in it.garant(*ALIGN, "billing")
    it.garant(*ALIGN, "support")
    assert it.digests(ends) == digests

    it.start()
    it.wait_for_credits("S-4", 2)
    assert {name: it.credits(name) for name in credits} == credits
    assert it.request("support", "GET", f"/tickets/{ticket}")["ticket"] == ticket
    start_subscription(it, "S-5")
    it.wait_for_credits("S-5", 2)
    it.garant("evidence", "AS-1", "--output", str(it.home / "evidence"))
    assert verify((it.home / "evidence").read_bytes(), read_public_keys(keys[0]["pem"]))
    assert it.request("status", "GET", "/signing-keys") == keys
    publish_third_outage(it)
    for name in ("S-1", "S-5"):  # whether November is closed depends on today: only outages are compared
        eventually(lambda name=name: len(outage_credits(it, name)) >= 3)
        assert [revision for _, revision, _ in outage_credits(it, name)] == [1, 1, 1]
    assert it.digests(ends) == digests
    it.garant("verify")


def outage_credits(it: BackedUpServices, subscription: str) -> list[tuple[str, int, str]]:
    return [one for one in it.credits(subscription) if "/outage/" in one[0]]


def publish_third_outage(it: BackedUpServices) -> None:
    """32 hours in November."""
    slots = [Instant(FIRST + 33 * 24 * HOUR + number * SLOT) for number in range(24)]
    it.publish(
        *(
            ProbeResult("shop", "tcp:443", "zurich", slot, "down", None, "refused")
            if 2 <= number < 10
            else ProbeResult("shop", "tcp:443", "zurich", slot, "up", None, None)
            for number, slot in enumerate(slots)
        )
    )
