"""Notifies systemd that `garant up` has started."""

from __future__ import annotations

import os
import socket
from contextlib import suppress


def report_started() -> None:
    """Tells systemd that Garant is ready (sd_notify), so `systemctl start` returns and dependents start."""
    if address := os.environ.pop("NOTIFY_SOCKET", ""):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, suppress(OSError):
            manager.sendto(b"READY=1", f"\0{address[1:]}" if address[0] == "@" else address)
