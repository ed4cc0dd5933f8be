"""A pytest plugin that gives all workers of a run the same Kafka and PostgreSQL.

The first worker that needs a server asks the process that started the workers, which runs it until the end.

PYTEST_DONT_REWRITE, because other modules import it before pytest loads it.
"""

from __future__ import annotations

import atexit
import secrets
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, suppress
from multiprocessing.connection import Client, Listener
from typing import Any

import pytest

RunServer = Callable[[], AbstractContextManager[str]]
"""A function of a module that runs a server, and yields its address."""

until_the_end = ExitStack()
"""What is cleaned up after the last test, or at exit where there is no pytest."""
atexit.register(until_the_end.close)

_addresses: dict[RunServer, str] = {}
_host: dict[str, Any] = {}
"""Where the process that started the workers takes requests."""
_LISTENING = pytest.StashKey[dict[str, Any]]()


def shared_server(run: RunServer) -> str:
    """The address of the server that `run` starts. Raises what `run` raises."""
    if run not in _addresses:
        _addresses[run] = _ask_host(run) if _host else until_the_end.enter_context(run())
    return _addresses[run]


def pytest_configure(config: pytest.Config) -> None:
    _host.update(getattr(config, "workerinput", {}).get("server_host", {}))


def pytest_xdist_setupnodes(config: pytest.Config) -> None:
    key = secrets.token_bytes()
    listener = Listener(authkey=key)
    config.add_cleanup(listener.close)
    config.stash[_LISTENING] = {"address": listener.address, "authkey": key}
    # One thread for good: a server ends with the thread that started it.
    threading.Thread(target=_answer_requests, args=(listener,), name="shared servers", daemon=True).start()


def pytest_configure_node(node: Any) -> None:
    node.workerinput["server_host"] = node.config.stash[_LISTENING]


def _answer_requests(listener: Listener) -> None:
    while True:
        # A worker hangs up when it overruns its deadline.
        with suppress(ConnectionError, EOFError), listener.accept() as worker:
            run = worker.recv()
            try:
                answer = shared_server(run)
            except Exception as error:
                answer = RuntimeError(f"{type(error).__name__}: {error}")
            worker.send(answer)


def _ask_host(run: RunServer) -> str:
    with Client(**_host) as host:
        host.send(run)
        answer = host.recv()
    if isinstance(answer, Exception):
        raise answer
    return answer
