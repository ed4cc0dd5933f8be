"""A pytest plugin that spares the tests' own process work that no test is about."""

from __future__ import annotations

import gc
import os
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cache
from types import FunctionType, SimpleNamespace
from typing import Any

import fastapi.dependencies.utils
import fastapi.routing
import httpx2 as httpx
import kafka.conn
import pytest
from fastapi._compat import ModelField
from fastapi.dependencies.models import Dependant
from pydantic_settings import DotEnvSettingsSource

from tests.kit.plugins.lazy_routes import build_routes_lazily

_OBJECTS_PER_COLLECTION = 50_000
"""With Python's 700, the garbage collector takes a tenth of the time."""


def pytest_configure() -> None:
    # Many container images set this. Each process that a test starts would then compile Garant again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    skip_version_pause()
    _share_validators()
    _share_parameters()
    _skip_absent_env_files()
    build_routes_lazily()


def skip_version_pause() -> None:
    """Has kafka-python-ng ask for the broker's version without its pause of 0.1 s, which is for Kafka 0.9.
    Each client asks up to three times."""
    kafka.conn.time = SimpleNamespace(time=time.time, sleep=lambda _: None)


def _share_validators() -> None:
    """Has FastAPI build the validator of a parameter or body once, and not for each application of a test.

    The lock keeps threads from undoing each other's `catch_warnings`, with which FastAPI silences a warning
    of pydantic's about aliases.
    """
    build, built, lock = ModelField.__post_init__, {}, threading.RLock()

    def build_once(field: ModelField) -> None:
        info = field.field_info
        key = (info.annotation, repr((info.asdict(), field.config)))
        with lock:
            if key not in built:
                build(field)
                built[key] = field._type_adapter
        field._type_adapter = built[key]

    ModelField.__post_init__ = build_once


def _share_parameters() -> None:
    """Has FastAPI read the parameters of a route or a dependency once, and not twice for each application.

    Routes are closures, so each application has its own functions. Those with the same code, annotations and
    defaults take the same parameters.
    """
    read, known = fastapi.dependencies.utils.get_dependant, {}

    def read_once(*, call: Callable[..., Any], **options: Any) -> Dependant:
        if not isinstance(call, FunctionType) or vars(call):  # a wrapper has the signature of what it wraps
            return read(call=call, **options)
        key = (call.__module__, call.__code__, repr(options))
        declared = (call.__annotations__, call.__defaults__, call.__kwdefaults__)
        was_declared, found = known.get(key, (None, None))
        if declared != was_declared:
            found = replace(read(call=call, **options), call=None)  # `call` would keep its application alive
            known[key] = (declared, found)
        return replace(found, call=call, dependencies=list(found.dependencies))

    fastapi.dependencies.utils.get_dependant = fastapi.routing.get_dependant = read_once


def _skip_absent_env_files() -> None:
    """Keeps pydantic-settings from looking up every field in a `.env` file where there is none."""
    read = DotEnvSettingsSource.__call__
    DotEnvSettingsSource.__call__ = lambda source: read(source) if source.env_vars else {}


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
