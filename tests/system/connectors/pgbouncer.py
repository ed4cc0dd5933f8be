"""A real PgBouncer before a database of the tests."""

import os
import socket
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from sqlalchemy import URL, make_url

from cli.local.ports import free_port
from tests.kit.plugins.selection import find_program
from tests.kit.waiting import eventually


@contextmanager
def behind_pgbouncer(url, mode, **settings):
    """Yields the URL under which PgBouncer, with this `pool_mode` and other settings, serves `url`."""
    program = find_program("pgbouncer")
    server, port = make_url(url), free_port()
    target = {"host": server.host, "port": server.port, "user": server.username, "password": server.password}
    target = {name: value for name, value in (target | dict(server.query)).items() if value}
    settings = {
        "listen_addr": "127.0.0.1",
        "listen_port": port,
        "unix_socket_dir": "",
        "auth_type": "any",
        "pool_mode": mode,
        **settings,
    }
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)  # it refuses to run as root
        config = Path(folder) / "pgbouncer.ini"
        address = " ".join(f"{name}={value}" for name, value in target.items())
        config.write_text(
            f"[databases]\n{server.database} = {address}\n[pgbouncer]\n"
            + "".join(f"{name} = {value}\n" for name, value in settings.items())
        )
        process = subprocess.Popen([program, config], user="nobody" if os.geteuid() == 0 else None)
        try:
            eventually(lambda: process.poll() is not None or _listens(port))
            assert process.poll() is None, "pgbouncer ended"
            yield str(URL.create("postgresql", server.username, None, "127.0.0.1", port, server.database))
        finally:
            process.kill()
            process.wait()


def _listens(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0
