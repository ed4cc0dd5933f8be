"""The rules of compose.yaml that show without Docker. tests/deploy/compose runs the containers."""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Callable
from contextlib import closing
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from unittest.mock import patch

import pytest

from cli.local.ports import HOST
from cli.server.compose import __main__ as containers
from cli.server.compose.relay import _relay, list_own_networks
from cli.server.compose.setup import set_up
from garant.errors import OperatorError
from shared.runtime.settings_file import read_settings_file

ROUTES = """Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
eth0 00000000 010012AC 0003 0 0 0 00000000 0 0 0
eth0 000012AC 00000000 0001 0 0 0 0000FFFF 0 0 0
tap0 00000000 00000000 0001 0 0 0 00000000 0 0 0
"""
Start = Callable[..., dict[str, str]]


@pytest.mark.parametrize(
    ("kernel", "client", "is_admitted"),
    [
        ("6.1.0-amd64", "172.18.0.1", True),
        ("6.1.0-amd64", "127.0.0.1", True),
        ("6.1.0-amd64", "172.19.0.1", False),
        ("6.1.0-amd64", "192.168.65.1", False),
        ("6.10.14-linuxkit", "192.168.65.1", True),
    ],
)
def test_only_this_machine_is_relayed(kernel: str, client: str, is_admitted: bool) -> None:
    assert any(IPv4Address(client) in one for one in list_own_networks(ROUTES, kernel)) == is_admitted


@pytest.mark.parametrize(("receiver", "answer"), [(HOST, b"Kafka"), ("127.0.0.2", b"")])
def test_only_the_receiver_is_relayed_to_kafka(
    monkeypatch: pytest.MonkeyPatch, receiver: str, answer: bytes
) -> None:
    monkeypatch.setattr(socket, "gethostbyname", {"receiver": receiver}.get)

    def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"Kafka")
        writer.close()

    async def ask() -> bytes:
        async with await asyncio.start_server(greet, HOST) as kafka:
            relay = partial(_relay, [IPv4Network(HOST)], kafka.sockets[0].getsockname(), only_from="receiver")
            async with await asyncio.start_server(relay, HOST) as outer:
                reader, writer = await asyncio.open_connection(*outer.sockets[0].getsockname())
                with closing(writer):
                    return await reader.read()

    assert asyncio.run(ask()) == answer


def test_the_portal_loses_the_kafka_login_of_an_earlier_release(
    clean_environment: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    clean_environment.setenv("GARANT_HOME", str(tmp_path))
    for service in ("portal", "receiver"):
        (tmp_path / service).mkdir()
        (tmp_path / service / "garant.env").write_text("GARANT_KAFKA_PASSWORD=earlier\n")
        clean_environment.setitem(containers._VOLUMES, service, tmp_path / service)
    containers._write_settings()
    portal, receiver = (read_settings_file(tmp_path / one / "garant.env") for one in ("portal", "receiver"))
    assert portal == {"GARANT_PORTAL_TOKEN": (tmp_path / "portal.token").read_text().strip()}
    assert receiver["GARANT_KAFKA_PASSWORD"] == (tmp_path / "kafka/receiver-password").read_text()


@pytest.fixture
def start(tmp_path: Path) -> Start:
    """Runs the container `setup` with these variables, and returns what garant.env then has."""

    def run(**variables: str) -> dict[str, str]:
        env = {
            f"GARANT_{name.upper()}": value for name, value in {"home": str(tmp_path), **variables}.items()
        }
        with patch.dict(os.environ, env, clear=True):
            set_up(tmp_path, tmp_path / "Caddyfile")
        return read_settings_file(tmp_path / "garant.env")

    return run


def test_an_empty_installation_has_backups_and_no_caddy(start: Start, tmp_path: Path) -> None:
    assert start() == {}
    assert start(empty="true") == {"GARANT_EMPTY": "true", "GARANT_BACKUP_TARGET": "/backups"}
    assert not (tmp_path / "Caddyfile").exists()


def test_a_domain_brings_sign_in_and_can_be_changed(start: Start, tmp_path: Path) -> None:
    start(domain="example.com")
    settings = start(domain="Example.org", portal_domain="kunden.example.de")
    assert settings["GARANT_CONSOLE_EMAIL_SIGN_IN"] == settings["GARANT_EMPTY"] == "true"
    assert settings["GARANT_STATUS_PUBLIC_URL"] == "https://status.example.org"
    sites = (tmp_path / "Caddyfile").read_text()
    assert "https://kunden.example.de {\n\treverse_proxy portal:8086" in sites
    assert sites.count("reverse_proxy /receiver/* receiver:8079") == 1
    assert "example.com" not in sites + str(settings)


def test_an_identity_provider_can_replace_sign_in_by_email(start: Start) -> None:
    start(domain="example.com")
    settings = start(domain="example.com", console_oidc_issuer="https://login.example.com")
    assert "GARANT_CONSOLE_EMAIL_SIGN_IN" not in {name for name, value in settings.items() if value}


@pytest.mark.parametrize(
    ("variables", "advice"),
    [
        ({"domain": ""}, "set GARANT_DOMAIN in .env"),
        ({"domain": "", "status_domain": "status.example.com"}, "set GARANT_DOMAIN too"),
        ({"domain": "example.com {"}, "GARANT_DOMAIN: write only a DNS name"),
        ({"domain": "example.com:8443"}, "GARANT_DOMAIN: write only a DNS name"),
        ({"portal_domain": "status.example.com"}, "a name each"),
        ({"console_email_sign_in": "false"}, "decides GARANT_CONSOLE_EMAIL_SIGN_IN"),
        ({"console_local_sign_in": "true"}, "staff must sign in"),
        ({"empty": "false"}, "decides GARANT_EMPTY"),
        ({"kafka_bootstrap": "kafka:9092"}, "a Kafka of its own"),
    ],
)
def test_a_refused_setting_leaves_caddy_without_sites(
    start: Start, tmp_path: Path, variables: dict[str, str], advice: str
) -> None:
    start(domain="example.com")
    with pytest.raises(OperatorError, match=advice):
        start(**{"domain": "example.com", **variables})
    assert not (tmp_path / "Caddyfile").exists()
