"""A service says which of its tasks are stuck, and which port it cannot use."""

from __future__ import annotations

import socket

import pytest

from shared.service import health
from shared.service.health import Heartbeat, PortTaken, check_port


def test_a_task_without_progress_and_a_batch_without_end_are_stuck(monkeypatch: pytest.MonkeyPatch) -> None:
    heartbeat = Heartbeat("consumer")
    heartbeat.beat("outbox")
    heartbeat.busy(True)
    assert heartbeat.stuck() == []
    monkeypatch.setattr(health, "HEARTBEAT_STUCK_AFTER_S", -1.0)
    assert heartbeat.stuck() == ["outbox", "consumer"]
    heartbeat.busy(False)
    assert heartbeat.stuck() == ["outbox"]


def test_a_port_that_is_taken_or_a_wrong_host_names_its_setting() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        with pytest.raises(PortTaken, match=f"Port {port} .*choose another with GARANT_BILLING_PORT"):
            check_port("127.0.0.1", port, "GARANT_BILLING_PORT")
    check_port("127.0.0.1", port, "GARANT_BILLING_PORT")
    with pytest.raises(PortTaken, match="Set GARANT_BILLING_HOST to an address of this machine"):
        check_port("192.0.2.1", port, "GARANT_BILLING_PORT")
