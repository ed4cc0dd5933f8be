"""Runs the public page's web server as a child process of the status service, unless it is run separately."""

from __future__ import annotations

import asyncio
import os
import re
import socket
import sys
from contextlib import suppress
from pathlib import Path
from time import sleep

import structlog

from garant.errors import OperatorError
from shared.service.health import PortTaken, check_port

log = structlog.get_logger()

_INHERITED = re.compile(
    r"FORWARDED_ALLOW_IPS|GARANT_LOG_LEVEL|HOME|LANG|LC_ALL|LC_CTYPE|LD_LIBRARY_PATH|PYTHON[A-Z0-9]+"
)
"""The environment variables that the child inherits. It is an allowlist, so that new secrets cannot leak."""
_RESTART_S = 1.0
_PORT_ATTEMPTS, _PORT_RETRY_S = 50, 0.1


class PublicProcessFailed(OperatorError):
    """The child process that serves the public page exited with an error."""


def wait_for_port(host: str, port: int, setting: str) -> None:
    """Like `check_port`, but retries for 5 s, so that the child of a killed service can release the port."""
    for _ in range(_PORT_ATTEMPTS):
        with suppress(PortTaken):
            return check_port(host, port, setting)
        sleep(_PORT_RETRY_S)
    check_port(host, port, setting)


async def run_public_process(listener: socket.socket, folder: Path, origin: str, public_url: str) -> None:
    """Serves `folder` on `listener` in a child process until the task is cancelled. If a signal kills the
    child, visitors wait while it is restarted. Raises PublicProcessFailed if it exits with an error."""
    arguments = (str(listener.fileno()), str(folder), origin, public_url)
    with listener:
        while True:
            # Start a new interpreter, because a fork would have this process's secrets in its memory.
            child = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", "services.status.page.server", *arguments),
                env={name: value for name, value in os.environ.items() if _INHERITED.fullmatch(name)},
                stdin=asyncio.subprocess.PIPE,
                pass_fds=[listener.fileno()],
                start_new_session=True,  # Ctrl-C is for the parent
            )
            try:
                status = await child.wait()
            finally:
                with suppress(ProcessLookupError):
                    child.terminate()
                await child.wait()
            if status > 0:
                raise PublicProcessFailed(
                    "The process that serves the public page failed: see the log above."
                )
            log.warning("status.public.ended", status=status)
            await asyncio.sleep(_RESTART_S)
