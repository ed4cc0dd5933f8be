"""Finds free ports on the loopback interface.

Ports are picked below the ephemeral range, from which the kernel assigns the ports of outgoing connections.
Otherwise a client could be assigned the port of a stopped server, and keep that server from restarting. A
client that is trying to reach the stopped server could even connect to itself.
"""

from __future__ import annotations

import random
import socket
import threading
from pathlib import Path
from typing import Final

HOST = "127.0.0.1"
LOWEST, HIGHEST = 10_000, 14_000
"""The range that `free_port` picks from. It is below the ports of tests and the defaults of `garant up`."""
_CLIENT_PORTS: Final = Path("/proc/sys/net/ipv4/ip_local_port_range")
_used: set[int] = set()
_lock = threading.Lock()


def free_port() -> int:
    """Returns a TCP port on which nothing listens. Each call in a process returns a different port."""
    first = int(_CLIENT_PORTS.read_text().split()[0]) if _CLIENT_PORTS.exists() else LOWEST
    highest = min(first, HIGHEST)
    with _lock:
        for _ in range(1_000 if highest > LOWEST + 1_000 else 0):
            port = random.randrange(LOWEST, highest)
            if port not in _used and not port_taken(port):
                _used.add(port)
                return port
    with socket.socket() as probe:
        probe.bind((HOST, 0))
        return int(probe.getsockname()[1])


def port_taken(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return True
    return False


def accepts(port: int, host: str = HOST) -> bool:
    """Whether a TCP connection to the port succeeds."""
    try:
        socket.create_connection((host, port), timeout=1).close()
    except OSError:
        return False
    return True
