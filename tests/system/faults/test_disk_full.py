"""The disk is full, really. The agent keeps its results in memory until there is room. A service on SQLite
says so in one line and ends; it has acknowledged nothing that it did not store, and continues with room."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec
import pytest
from pydantic import SecretStr
from sqlalchemy import select

from cli.local.ports import free_port
from garant.events.codec import encode
from services.billing.settings import TOKEN as BILLING_TOKEN
from services.billing.tables import BILLING_DATABASE, ledger_entries
from shared.database import open_engine
from shared.security.tokens import service_token
from shared.topics import CREDITS
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer
from tests.kit.ordered_producer import ordered_producer
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import credit
from tests.system.faults.garant_processes import GarantProcess, is_ready, process_starter
from tests.system.faults.probe_agent import probe_agent
from tests.system.faults.service_environment import (
    Storage,
    create_topics,
    error_messages,
    kafka_environment,
    log_size,
    wait_until,
)
from tests.system.faults.small_disk import SmallDisk, mounted, small_disk
from tests.system.faults.support_service import Servers, make_template, support_service


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    with small_disk(tmp_path / "disk", 16) as mounted_disk:
        yield mounted_disk


def check_end(process: GarantProcess, log: Path, since: int, name: str) -> None:
    """The service has ended, and said in one line that the disk is full."""
    assert process.wait(WITHIN_S) == 1, error_messages(log, since)
    errors = error_messages(log, since)
    assert len(errors) == 1, errors
    assert errors[0].startswith(f"error: The {name} database"), errors
    assert "full" in errors[0], errors


def give_work_until_it_ends(process: GarantProcess, give_work: Callable[[], None]) -> None:
    """There is some room left in the files that the service has on the disk."""
    deadline = time.monotonic() + WITHIN_S
    while process.poll() is None:
        assert time.monotonic() < deadline, "it goes on as if there were room"
        give_work()
        time.sleep(0.3)


@pytest.mark.needs("mount")
@mounted
def test_on_a_full_disk_a_token_is_made_whole_or_not_at_all(
    disk: SmallDisk, request: pytest.FixtureRequest, clean_environment: pytest.MonkeyPatch
) -> None:
    home = disk.folder / "home"
    disk.fill()
    with pytest.raises(OSError, match="No space left"):
        service_token(BILLING_TOKEN, SecretStr(""), home)
    assert not list(home.iterdir())
    disk.make_room()
    assert len(service_token(BILLING_TOKEN, SecretStr(""), home)) >= 32


@mounted
def test_on_a_full_disk_the_agent_keeps_results_in_memory_and_loses_none(
    kafka: str, disk: SmallDisk, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    process_starter()
    storage = Storage(tmp_path / "agent", disk)
    with probe_agent(
        create_topics(kafka), "full", storage, targets=20
    ) as agent:  # the last block is full soon
        process = agent.start(reaches_kafka_after_s=None)
        agent.wait_for_slots(2)
        disk.fill()
        wait_until(lambda: "spool.disk_failed" in agent.read_log(), process, agent.read_log)
        agent.wait_for_slots(3)  # only memory has these results
        disk.make_room()
        wait_until(lambda: "spool.disk_works_again" in agent.read_log(), process, agent.read_log)
        disk.fill()
        agent.wait_for_slots(3)
        agent.proxy.open()  # delivered while the disk is full
        wait_until(agent.has_delivered, process, agent.read_log)
        disk.make_room()
        agent.stop(process)
        agent.check_log()


@mounted
def test_on_a_full_disk_support_acknowledges_nothing_that_it_has_not_stored_and_continues_with_room(
    kafka: str,
    mail: MailServer,
    relay: Relay,
    disk: SmallDisk,
    request: pytest.FixtureRequest,
    tmp_path: Path,
) -> None:
    process_starter()
    storage, servers = Storage(tmp_path / "support", disk), Servers(kafka, mail, relay)
    with support_service(servers, mail.new_user(), storage, make_template(tmp_path)) as service:
        process = service.start()
        service.receive("before")
        service.notify()
        wait_until(service.is_done, process, service.describe)
        since = log_size(service.log)
        disk.fill()

        def give_work() -> None:
            service.receive(f"email-{len(service.emails)}", "Please look. " * 20_000)
            service.notify()

        give_work_until_it_ends(process, give_work)
        service.note_death()
        check_end(process, service.log, since, "support")
        since = log_size(service.log)
        check_end(service.start(), service.log, since, "support")  # the disk is still full
        disk.make_room()
        service.finish()
        service.check()


@mounted
def test_on_a_full_disk_billing_ends_and_books_each_credit_once_there_is_room(
    kafka: str, disk: SmallDisk, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    settings, port, log = create_topics(kafka), free_port(), tmp_path / "billing.log"
    environment = {
        **kafka_environment(settings),
        **Storage(tmp_path, disk).environment("BILLING"),
        "GARANT_BILLING_PORT": str(port),
    }
    engine = open_engine(f"sqlite:///{disk.folder / 'billing.db'}", BILLING_DATABASE)
    producer = ordered_producer(kafka)
    granted: list[str] = []

    def grant_credits() -> None:
        for _ in range(20):
            one = credit("1.00", subscription=f"S-{len(granted)}", at=(0, len(granted), 0))
            large = msgspec.structs.replace(one, calculation={"why": "x" * 5_000})
            producer.send(settings.topic(CREDITS), key=b"A-1", value=encode(large)).get(WITHIN_S)
            granted.append(one.credit)

    def booked() -> list[str]:
        with engine.connect() as connection:
            return list(
                connection.scalars(select(ledger_entries.c.credit).order_by(ledger_entries.c.sequence))
            )

    def read_log() -> str:
        return log.read_text()[-3_000:]

    process = process_starter().start(["run", "billing"], environment, log)
    try:
        wait_until(lambda: is_ready(port), process, read_log)
        grant_credits()
        wait_until(lambda: booked() == granted, process, read_log)
        since = log_size(log)
        disk.fill()
        give_work_until_it_ends(process, grant_credits)
        check_end(process, log, since, "billing")
        disk.make_room()
        process = process_starter().start(["run", "billing"], environment, log)
        wait_until(lambda: len(booked()) >= len(granted), process, read_log)
        time.sleep(0.7)  # for what would be too much
        assert booked() == granted
    finally:
        process.kill()
        producer.close()
        engine.dispose()
