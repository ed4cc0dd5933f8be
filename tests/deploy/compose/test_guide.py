"""docs/operations/compose.md, followed in a clone on a real Docker. PYTHON_IMAGE and CADDY_IMAGE name other
base images. Caddy is published on loopback here, and is its own authority for names below `localhost`."""

from __future__ import annotations

import json
import os
import re
import secrets
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx2
import pytest

from cli.local.ports import HOST, free_port
from tests.kit.waiting import WITHIN_S, eventually

ROOT = Path(__file__).resolve().parents[3]
GUIDE = (ROOT / "docs/operations/compose.md").read_text()
SITES = ("console", "portal", "status")
PUBLISHED = (*SITES, "receiver")
STATUS, PORTAL, CONSOLE = (f"https://{name}.garant.localhost" for name in ("status", "my", "console"))
PASSPHRASE = "several $random words"  # noqa: S105
PRODUCTION = ("GARANT_DOMAIN=garant.localhost", f"GARANT_BACKUP_PASSPHRASE='{PASSPHRASE}'")

pytestmark = [pytest.mark.needs("docker"), pytest.mark.deadline(1_500)]


class Clone:
    """A copy of the work tree, with a project name and ports of its own."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.project = folder, f"garant-test-{secrets.token_hex(3)}"
        self.ports = {name: free_port() for name in (*PUBLISHED, "caddy")}

    def configure(self, *lines: str) -> None:
        ports = [f"GARANT_{name.upper()}_PORT={self.ports[name]}" for name in PUBLISHED]
        (self.folder / ".env").write_text("\n".join([*ports, *lines, ""]))

    def run(self, command: str, *, fails: bool = False) -> str:
        env = {name: value for name, value in os.environ.items() if not name.startswith("GARANT_")}
        env["COMPOSE_PROJECT_NAME"] = self.project
        done = subprocess.run(  # noqa: S602
            command, shell=True, cwd=self.folder, env=env, input="", capture_output=True, text=True
        )
        assert (done.returncode != 0) == fails, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def follow(self, words: str, *, fails: bool = False) -> str:
        """Runs the guide's first command that has these words."""
        commands = re.findall(r"^ {4,}(docker compose .*)$", GUIDE, re.M)
        return self.run(next(one for one in commands if words in one), fails=fails)

    def containers(self) -> dict[str, dict[str, Any]]:
        """What Docker knows of those that run, by service."""
        ids = self.run("docker compose ps --quiet").split()
        found = json.loads(self.run(f"docker inspect {' '.join(ids)}")) if ids else []
        return {one["Config"]["Labels"]["com.docker.compose.service"]: one for one in found}

    def refusal(self, *lines: str) -> str:
        """Why Garant does not start with these settings."""
        self.configure(*lines)
        self.follow("up -d", fails=True)
        assert "caddy" not in self.containers()
        return self.follow("logs setup")


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Clone]:
    clone = Clone(tmp_path_factory.mktemp("clone"))
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z", ":!tests"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (clone.folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, clone.folder / name)
    (clone.folder / "compose.override.yaml").write_text(
        f'services:\n  caddy:\n    ports: !override ["{HOST}:{clone.ports["caddy"]}:443"]\n'
    )
    yield clone
    image, backups = f"localhost/{clone.project}:compose", clone.folder / "backups"
    if backups.exists():  # it belongs to Garant's user
        clone.run(f"docker run --rm --user root --volume {backups}:/old {image} chown -R {os.getuid()} /old")
        clone.run(f"docker image rm --no-prune {image}")


@pytest.fixture
def clone(built: Clone) -> Iterator[Clone]:
    yield built
    print(built.run("docker compose logs --tail 40"))  # noqa: T201 (shown after a failure)
    built.follow("down -v")


def published(clone: Clone) -> set[tuple[str, str, int]]:
    return {
        (service, one["HostIp"], int(one["HostPort"]))
        for service, container in clone.containers().items()
        for bindings in (container["HostConfig"]["PortBindings"] or {}).values()
        for one in bindings
    }


def add_monitor(clone: Clone) -> str:
    """Adds the first location, and returns its address."""
    assert "garant run receiver" not in clone.run("docker compose top receiver")
    program = (
        "from garant.client import STATUS; "
        'added = STATUS.post("/locations", dict(location="kuma", monitor="uptime-kuma")); '
        'print(added["receiver_url"], added["token"], sep="/monitor/")'
    )
    return clone.run(f"docker compose exec garant python -c '{program}'").strip()


def is_accepted(web: httpx2.Client, address: str) -> bool:
    with suppress(httpx2.TransportError):
        return web.get(address).status_code == 200
    return False


def ask_container(clone: Clone, source: str | None) -> bytes:
    """The console's answer at its container's own address, to a request that comes from `source`."""
    address = clone.containers()["garant"]["NetworkSettings"]["Networks"][f"{clone.project}_default"]
    with socket.create_connection((address["IPAddress"], 8085), WITHIN_S, (source or "", 0)) as connection:
        with suppress(ConnectionError):
            connection.sendall(b"GET /sign-in HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            return connection.recv(12)
        return b""


@pytest.fixture
def foreign_address(clone: Clone) -> Iterator[str]:
    """An address of this machine that is in none of Garant's networks, as a neighbour's would be."""
    name = f"{clone.project}-neighbour"
    clone.run(f"docker network create --internal {name}")
    yield json.loads(clone.run(f"docker network inspect {name}"))[0]["IPAM"]["Config"][0]["Gateway"]
    clone.run(f"docker network rm {name}")


def test_the_demonstration_is_only_for_this_machine(clone: Clone, foreign_address: str) -> None:
    clone.configure()
    clone.follow("up -d")
    console, portal, status = (f"http://{HOST}:{clone.ports[name]}/" for name in SITES)
    eventually(lambda: "done      history" in clone.run("docker compose logs garant"))
    said = clone.run("docker compose logs garant")
    assert all(address in said for address in (console, portal, status))
    assert "downloading" not in said
    assert "preparing" not in said
    with httpx2.Client(follow_redirects=True, timeout=WITHIN_S, trust_env=False) as web:
        web.headers["Accept"] = "text/html"
        assert [web.get(site).status_code for site in (console, portal, status)] == [200] * 3
        monitor = add_monitor(clone)
        assert monitor.startswith(f"http://{HOST}:{clone.ports['receiver']}/receiver/")
        eventually(lambda: is_accepted(web, monitor))
    clone.run(re.findall(r"docker compose exec garant garant demo inbox .*", said)[0])

    assert set(clone.containers()) == {"garant", "portal", "receiver", "status-page"}
    assert published(clone) == {("garant", HOST, clone.ports[name]) for name in PUBLISHED}
    assert ask_container(clone, None) == b"HTTP/1.1 200"
    assert ask_container(clone, foreign_address) == b""
    assert "/var/lib/garant/local-backups" in clone.run("docker compose exec garant garant backup")

    assert "holds the demonstration" in clone.refusal(*PRODUCTION)
    clone.follow("down -v")
    assert "staff must sign in" in clone.refusal(*PRODUCTION, "GARANT_CONSOLE_LOCAL_SIGN_IN=true")
    assert "has other files" in clone.refusal("GARANT_BACKUP_FOLDER=./docs")
    assert (clone.folder / "docs").stat().st_uid == os.getuid()


def test_only_caddy_is_published_to_other_machines(clone: Clone) -> None:
    clone.configure(*PRODUCTION)
    services = json.loads(clone.run("docker compose --file compose.yaml config --format json"))["services"]
    ports = [(name, port) for name, service in services.items() for port in service.get("ports", ())]
    outside = {(name, port["published"]) for name, port in ports if port.get("host_ip") != HOST}
    assert outside == {("caddy", "80"), ("caddy", "443")}


def open_browser(clone: Clone) -> httpx2.Client:
    """A client that trusts only the authority of the Caddy that runs."""
    logs = "docker compose logs caddy"
    eventually(lambda: clone.run(logs).count("certificate obtained successfully") >= 3)
    root = clone.run("docker compose exec caddy cat /data/caddy/pki/authorities/local/root.crt")
    return httpx2.Client(
        verify=ssl.create_default_context(cadata=root),
        headers={"Accept": "text/html"},
        follow_redirects=True,
        timeout=WITHIN_S,
        trust_env=False,
    )


def check_public_containers(clone: Clone) -> None:
    files = "portal.token kafka/receiver-password *.token kafka/password"
    read_secrets = f"docker compose exec garant sh -c 'cd /var/lib/garant; awk 1 {files}'"
    token, receivers, *others = clone.run(read_secrets).split()
    every = {token, receivers, *others, PASSPHRASE}
    assert len(every) >= 7
    containers = clone.containers()
    for service, own in (("portal", {token}), ("receiver", {receivers}), ("status-page", set())):
        (mount,) = containers[service]["Mounts"]
        assert mount["Name"] != f"{clone.project}_data"
        files = f"find {mount['Destination']} -type f -exec cat {{}} +"
        known = clone.run(f"docker compose exec {service} sh -c 'env; {files} | tr -cd [:print:]'")
        assert {secret for secret in every if secret in known} == own
        assert clone.run(f"docker compose exec {service} id -u").strip() not in ("0", "10001")
        (network,) = containers[service]["NetworkSettings"]["Networks"]
        assert json.loads(clone.run(f"docker network inspect {network}"))[0]["Internal"]
    # The relay closes a connection that it does not admit, whereas Kafka waits for a request.
    ask_kafka = (
        'import select, socket; kafka = socket.create_connection(("garant", 9092)); '
        'print("closed" if select.select([kafka], [], [], 3)[0] else "open")'
    )
    for service, expected in (("portal", "closed"), ("status-page", "closed"), ("receiver", "open")):
        assert clone.run(f"docker compose exec {service} python -c '{ask_kafka}'").strip() == expected


def test_production_has_tls_and_sign_in_and_outlives_its_volumes(
    clone: Clone, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolve = socket.getaddrinfo
    monkeypatch.setattr(
        socket,
        "getaddrinfo",
        lambda _name, _port, *rest, **more: resolve(HOST, clone.ports["caddy"], *rest, **more),
    )
    clone.configure(*PRODUCTION, "GARANT_BACKUP_KEPP=3")
    clone.follow("up -d")
    checked = clone.run("docker compose exec garant garant platform check 2>&1", fails=True)
    assert ".env: GARANT_BACKUP_KEPP is not a setting" in checked
    assert "on this server's own disk" in checked
    eventually(lambda: "Backed up to /backups" in clone.run("docker compose logs garant"))
    clone.configure(*PRODUCTION)
    clone.follow("up -d")
    clone.follow("platform check")
    assert "as encrypted dump" in clone.follow("garant backup")
    assert "staff invite" in clone.follow("logs --tail")
    for words in ("compose ps", "garant ps", "ls /var", "> probes.yaml", "< probes.yaml"):
        clone.follow(words)
    check_public_containers(clone)

    with open_browser(clone) as web:
        assert web.get(PORTAL).url.path == web.get(CONSOLE).url.path == "/sign-in"
        assert all(web.get(f"{site}/metrics").status_code in (403, 404) for site in (STATUS, PORTAL, CONSOLE))
        link = clone.follow("staff invite").split()[0]
        assert "Your Name" in web.post(link, data={"link": link}, headers={"Origin": CONSOLE}).text
        clone.run("docker compose exec garant garant settings set --company 'Spree GmbH'")
        eventually(lambda: all("Spree GmbH" in web.get(site).text for site in (STATUS, PORTAL)))
        monitor = add_monitor(clone)
        assert monitor.startswith(f"{STATUS}/receiver/")
        eventually(lambda: is_accepted(web, monitor))

        # Garant is stopped during a night, and makes up for its backup. Only that one has the company.
        clone.run("docker compose exec garant touch -d '2 days ago' /var/lib/garant/.backup-started")
        clone.run("docker compose stop garant")
        logs = clone.run("docker compose logs garant")
        assert re.search(r"stopping  kafka\n.*stopped\n$", logs)
        earlier = logs.count("Backed up to /backups")
        assert "Spree GmbH" in web.get(STATUS).text
        clone.follow("up -d")
        eventually(lambda: clone.run("docker compose logs garant").count("Backed up to /backups") > earlier)

    clone.follow("down -v")
    assert "Restored dump" in clone.follow("garant restore")
    assert "set GARANT_DOMAIN" in clone.refusal()
    clone.configure(*PRODUCTION)
    clone.follow("up -d")
    clone.follow("garant verify")
    assert "Your Name" in clone.run("docker compose exec garant garant staff list --json")
    with open_browser(clone) as web:
        eventually(lambda: all("Spree GmbH" in web.get(site).text for site in (STATUS, PORTAL)))
        eventually(lambda: is_accepted(web, monitor))
    clone.follow("garant backup")
