"""A service that is told to stop ends, also while Kafka does not answer."""

import signal

import pytest

from cli.local.ports import free_port
from tests.kit.waiting import WITHIN_S, eventually
from tests.system.faults.garant_processes import is_ready, process_starter
from tests.system.faults.service_environment import create_topics, kafka_environment


def test_services_end_while_the_broker_is_frozen(start_kafka, tmp_path, request: pytest.FixtureRequest):
    broker = start_kafka()
    environment = kafka_environment(create_topics(broker.bootstrap)) | {"GARANT_HOME": str(tmp_path)}
    ports, services = {"sla": free_port(), "billing": free_port()}, []
    for name, port in ports.items():
        command = ["run", name, "--port", str(port)]
        services.append(process_starter().start(command, environment, tmp_path / f"{name}.log"))
        request.addfinalizer(services[-1].kill)
    eventually(lambda: all(map(is_ready, ports.values())))

    broker.process.send_signal(signal.SIGSTOP)
    request.addfinalizer(broker.process.kill)
    for service in services:
        service.terminate()

    statuses = [service.wait(WITHIN_S) for service in services]
    gave_up = ["service.stop_timed_out" in (tmp_path / f"{name}.log").read_text() for name in ports]
    assert any(gave_up)
    assert statuses == [1 if one else 0 for one in gave_up]
