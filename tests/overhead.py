"""A pytest plugin that spares the tests' own process work that no test is about."""

from __future__ import annotations

import gc
import os
import ssl
import sys
from collections.abc import Iterator
from functools import cache
from typing import Any

import httpx2 as httpx
import pytest

_OBJECTS_PER_COLLECTION = 50_000
"""With Python's 700, the garbage collector takes a tenth of the time."""


def pytest_configure() -> None:
    # Many container images set this. Each process that a test starts would then compile Garant again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    gc.set_threshold(_OBJECTS_PER_COLLECTION)


def pytest_collection_finish() -> None:
    gc.freeze()  # modules and collected tests stay until the end


@pytest.fixture(scope="session", autouse=True)
def shared_certificates() -> Iterator[None]:
    """Has httpx read the trusted certificates once. It would do so for each `httpx.get`, also without TLS,
    and a test that polls would keep a core busy."""

    @cache
    def default_context(trust_env: bool, *_locations: str | None) -> ssl.SSLContext:
        return httpx.create_ssl_context(trust_env=trust_env)

    def create_context(verify: Any, cert: Any, trust_env: bool) -> ssl.SSLContext:
        if verify is not True or cert:
            return httpx.create_ssl_context(verify, cert, trust_env)
        return default_context(trust_env, os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR"))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("httpx2._transports.default.create_ssl_context", create_context)
        yield
