"""What `garant up` tells systemd."""

from __future__ import annotations

import os
import socket
from contextlib import suppress


def report_started() -> None:
    """Lets `systemctl start` return, and the units that wait for this one begin. See sd_notify(3)."""
    if address := os.environ.pop("NOTIFY_SOCKET", ""):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, suppress(OSError):
            manager.sendto(b"READY=1", f"\0{address[1:]}" if address[0] == "@" else address)
