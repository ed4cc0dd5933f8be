"""`python -m cli.server.compose CONTAINER` does in a container what systemd does on one server."""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from cli.local.ports import HOST, accepts
from cli.local.settings import LocalSettings
from cli.server.compose.relay import OUTER_PORTS, start_relays
from cli.server.compose.settings import ComposeSettings
from garant.errors import OperatorError
from garant.home import home_folder
from shared.runtime.settings_file import SETTINGS_FILE, load_settings_file, update_settings_file
from shared.settings import RECEIVER_MARKER, KafkaSettings

_VOLUMES = {"portal": Path("/run/portal"), "receiver": Path("/run/receiver")}
"""The volumes into which the container `garant` writes the portal's and the receiver's settings."""
_STARTED = Path("/tmp/started")  # noqa: S108
"""The file by which the health check in compose.yaml sees that Garant has started."""


def _run_container(container: str) -> int:
    if container == "setup":
        from cli.server.compose.setup import become_garant, set_up

        become_garant()
        set_up(home_folder(), Path("/etc/caddy/Caddyfile"))
        return 0
    while container in _VOLUMES and not accepts(OUTER_PORTS["console"][1], "garant"):
        time.sleep(1)  # the container `garant` writes this container's settings before it listens
    load_settings_file()
    if container == "garant":
        os.umask(0o077)
        _write_settings()
        return asyncio.run(_run(container, "up"))
    for site, address in ComposeSettings().list_addresses().items():
        os.environ[f"GARANT_{site.upper()}_PUBLIC_URL"] = address
    page = ("status-public", "--origin", f"http://{HOST}:{LocalSettings().origin_port}")
    return asyncio.run(_run(container, "run", *((container,) if container in _VOLUMES else page)))


def _write_settings() -> None:
    """Writes the portal's settings file with only its token, and the receiver's with its Kafka login."""
    from cli.local.broker_logins import RECEIVER_PASSWORD, create_password, create_portal_token
    from shared.kafka.permissions import user

    kafka, port, home = KafkaSettings(), LocalSettings().broker_port, home_folder()
    values = kafka.model_dump(include={"prefix", "target_partitions", "account_partitions"}) | {
        "bootstrap": f"{HOST}:{port}",
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN",
        "username": user(kafka, "receiver"),
        "password": create_password(home / RECEIVER_PASSWORD),
    }
    login = {f"GARANT_KAFKA_{name.upper()}": str(value) for name, value in values.items()}
    token = {"GARANT_PORTAL_TOKEN": create_portal_token(home)}
    for service, settings in (("portal", token), ("receiver", login | {"GARANT_BROKER_PORT": str(port)})):
        path = _VOLUMES[service] / SETTINGS_FILE
        path.unlink(missing_ok=True)  # it may have secrets that only an earlier release gave the service
        update_settings_file(path, settings)
        path.chmod(0o644)  # the service runs as another user, and no third container has this volume


async def _wake_receiver() -> None:
    """Waits until a probe location needs the receiver, then creates the file that lets the receiver start."""
    marker, copy = home_folder() / RECEIVER_MARKER, _VOLUMES["receiver"] / RECEIVER_MARKER
    while not marker.exists():
        copy.unlink(missing_ok=True)
        await asyncio.sleep(2)
    copy.touch()


async def _run(container: str, *arguments: str) -> int:
    """Runs `garant` with these arguments until it ends, and returns its exit status."""
    loop = asyncio.get_running_loop()
    with (
        ExitStack() as relays,
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as started,
    ):
        await start_relays(container, relays)
        started.bind("\0started")
        process = await asyncio.create_subprocess_exec(
            "garant", *arguments, env={**os.environ, "NOTIFY_SOCKET": "@started"}
        )
        loop.add_signal_handler(signal.SIGTERM, process.terminate)

        async def follow_start() -> None:
            await loop.sock_recv(started, 100)  # only `garant up` reports that it has started
            await asyncio.to_thread(_STARTED.touch)

        jobs = (follow_start, _wake_receiver) if container == "garant" else ()
        tasks = [asyncio.create_task(job()) for job in jobs]
        status = await process.wait()
        for task in tasks:
            task.cancel()
        return status


if __name__ == "__main__":
    try:
        sys.exit(_run_container(sys.argv[1]))
    except OperatorError as error:
        sys.exit(f"error: {error}")
