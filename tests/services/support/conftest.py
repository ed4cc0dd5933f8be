"""One database of each kind and one API for each module; the tables are emptied before each test."""

from __future__ import annotations

import pytest

from services.support.settings import SupportSettings
from tests.services.support.kit.fixtures import api_clock, clock, database, engine, http, url

__all__ = ["api_clock", "clock", "database", "engine", "http", "url"]


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    """The settings of the API; a module may define its own."""
    return SupportSettings()
