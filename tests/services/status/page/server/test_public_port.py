"""The status service can be started again at once after a kill, while its child still has the public port."""

import socket

import pytest

from cli.local.ports import HOST, free_port
from services.status.page import server_process
from shared.service.health import PortTaken


def test_the_port_is_waited_for_but_not_for_ever(monkeypatch):
    port = free_port()
    with socket.create_server((HOST, port)) as child:
        monkeypatch.setattr(server_process, "sleep", lambda _: None)
        with pytest.raises(PortTaken, match="GARANT_STATUS_PORT"):
            server_process.wait_for_port(HOST, port, "GARANT_STATUS_PORT")
        monkeypatch.setattr(server_process, "sleep", lambda _: child.close())
        server_process.wait_for_port(HOST, port, "GARANT_STATUS_PORT")
        assert child.fileno() == -1
