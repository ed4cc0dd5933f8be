"""When a new database is taken into use, and when its service waits."""

import asyncio
from contextlib import ExitStack

import pytest

from cli.local.ports import free_port
from garant.events import TargetStateChanged
from services.status.settings import DATABASE
from shared.database import migrate, open_engine, read_transaction
from shared.kafka.publish import publish_events
from shared.restore import new_database
from shared.restore.new_database import NewDatabaseGate, had_database, is_new_database
from shared.settings import KafkaSettings
from tests.kit.waiting import until

EVENT = TargetStateChanged("app", 1_800_000_000_000, "up", 1_800_000_000_000, ())


@pytest.fixture
def engine(tmp_path):
    engine = open_engine(f"sqlite:///{tmp_path}/status.db", DATABASE)
    yield engine
    engine.dispose()


def is_new(engine):
    with read_transaction(engine) as connection:
        return is_new_database(connection)


async def test_only_a_services_own_events_show_that_it_had_a_database(topics, engine):
    for source in ("/garant/publish", "/garant/demo", "/other"):
        await publish_events(topics, [EVENT], source)
    with ExitStack() as locks:
        await NewDatabaseGate(topics, engine, DATABASE, locks).open()
    assert not is_new(engine)
    await publish_events(topics, [EVENT], "/garant/status")  # as in a Kafka restored from the archive
    assert [had_database(topics, name) for name in ("status", "billing", "support")] == [True, False, False]


async def test_a_database_of_an_earlier_release_is_opened_without_kafka(engine):
    migrate(engine, DATABASE)
    with ExitStack() as locks:
        gate = NewDatabaseGate(KafkaSettings(bootstrap=f"127.0.0.1:{free_port()}"), engine, DATABASE, locks)
        await gate.open()
    assert not gate.problem


async def test_a_new_database_stays_new_until_kafka_answers(engine):
    assert not is_new(engine), "it has no tables yet"
    with ExitStack() as locks:
        gate = NewDatabaseGate(KafkaSettings(bootstrap=f"127.0.0.1:{free_port()}"), engine, DATABASE, locks)
        opening = asyncio.create_task(gate.open())
        await until(lambda: "waits until Kafka" in gate.problem)
        opening.cancel()
        await asyncio.wait([opening])
    assert is_new(engine)


async def test_records_of_a_replica_that_started_a_moment_earlier_are_no_history(topics, engine, monkeypatch):
    def start_other_replica(*_):
        with engine.begin() as connection:
            connection.exec_driver_sql("DELETE FROM counters")
        return True

    monkeypatch.setattr(new_database, "had_database", start_other_replica)
    with ExitStack() as locks:
        gate = NewDatabaseGate(topics, engine, DATABASE, locks)
        monkeypatch.setattr(gate, "_refuse", pytest.fail)
        await gate.open()
