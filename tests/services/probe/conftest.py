from __future__ import annotations

import os

import pytest

from services.probe.checks import addresses
from services.probe.checks.name_servers import query
from tests.services.probe.kit.name_server import NameServer


@pytest.fixture(autouse=True)
def _no_real_name_servers(monkeypatch):
    """On a busy machine even "localhost" is slow enough to make an agent ask those of /etc/resolv.conf."""
    read = query.read_configuration
    monkeypatch.setattr(query, "read_configuration", lambda path=os.devnull: read(path))


@pytest.fixture
def name_server(monkeypatch):
    """The only resolver of the agents in this process."""
    with NameServer() as server:
        monkeypatch.setattr(addresses, "_getaddrinfo", server.getaddrinfo)
        monkeypatch.setattr(
            query, "read_configuration", lambda: query.ResolverConfiguration((server.address,))
        )
        yield server
