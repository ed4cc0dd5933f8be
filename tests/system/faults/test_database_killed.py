"""PostgreSQL is killed while emails and events come in. Support says so in one line and ends; started again
it continues, and nothing is missing or done twice."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer
from tests.kit.postgres_server import PostgresServer
from tests.kit.waiting import WITHIN_S
from tests.system.faults.crash_cases import LONG, SEED
from tests.system.faults.garant_processes import GarantProcess, process_starter
from tests.system.faults.service_environment import Storage, error_messages, log_size
from tests.system.faults.support_service import Servers, SupportService, support_service

pytestmark = pytest.mark.needs("initdb")

TIMES = 20 if LONG else 2


@pytest.fixture
def database() -> Iterator[PostgresServer]:
    with closing(PostgresServer()) as server:
        yield server


def kill_database(database: PostgresServer, service: SupportService, process: GarantProcess) -> None:
    """Kill the database: the service ends and says why in one line, and so does one that is started now. Then
    start the database again."""
    since = log_size(service.log)
    database.kill()
    assert process.wait(WITHIN_S) == 1, error_messages(service.log, since)
    assert service.start().wait(WITHIN_S) == 1, error_messages(service.log, since)
    errors = error_messages(service.log, since)
    assert len(errors) == 2, errors
    assert all(line.startswith("error: The support database") for line in errors), errors
    database.start()
    service.note_death()


def test_after_its_database_was_killed_support_continues_where_it_was(
    kafka: str, mail: MailServer, relay: Relay, database: PostgresServer, tmp_path: Path
) -> None:
    process_starter()
    rng, storage = random.Random(SEED), Storage(tmp_path / "support", url=database.url)
    with support_service(Servers(kafka, mail, relay), mail.new_user(), storage) as service:
        for number in range(TIMES):
            process = service.start()
            service.sla.publish_again()
            for more in range(3):
                service.receive(f"email-{number}-{more}")
                service.notify()
            before, deadline = len(service.sent()), time.monotonic() + WITHIN_S
            while len(service.sent()) == before and rng.random() > 0.02:
                assert process.poll() is None, service.describe()
                assert time.monotonic() < deadline, service.describe()
                time.sleep(0.05)
            kill_database(database, service, process)
        service.finish()
        service.check()
