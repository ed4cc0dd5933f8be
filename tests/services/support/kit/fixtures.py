"""An empty support database, and its API."""

from __future__ import annotations

from collections.abc import Iterator

import httpx2 as httpx
import pytest
from sqlalchemy import Engine

from services.support.settings import SupportSettings
from tests.services.support.kit.basics import (
    FRIDAY,
    KINDS,
    SetClock,
    api_client,
    empty_tables,
    serve_api,
    support_database,
)


@pytest.fixture(scope="module", params=KINDS)
def database(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    with support_database(request.param, tmp_path_factory.mktemp("support")) as engine:
        yield engine


@pytest.fixture
def engine(database: Engine) -> Engine:
    """The database, empty."""
    empty_tables(database)
    return database


@pytest.fixture(scope="module")
def api_clock() -> SetClock:
    return SetClock(FRIDAY)


@pytest.fixture(scope="module")
def url(database: Engine, api_clock: SetClock, api_settings: SupportSettings) -> Iterator[str]:
    """Where the API answers."""
    with serve_api(database, api_clock, api_settings) as found:
        yield found


@pytest.fixture
def clock(api_clock: SetClock) -> SetClock:
    """The API's clock, which shows Friday morning."""
    api_clock.now = SetClock(FRIDAY).now
    return api_clock


@pytest.fixture
def http(engine: Engine, clock: SetClock, url: str) -> Iterator[httpx.Client]:
    """A client of the API, on an empty database."""
    with api_client(url) as client:
        yield client
