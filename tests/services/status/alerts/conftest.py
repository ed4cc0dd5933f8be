"""An empty status database, and no access to billing."""

from __future__ import annotations

import pytest

from services.status.settings import DATABASE
from tests.kit.databases import migrated_database


@pytest.fixture
def kind():
    return "sqlite"


@pytest.fixture
def engine(kind, tmp_path):
    with migrated_database(kind, tmp_path, DATABASE) as engine:
        yield engine


@pytest.fixture(autouse=True)
def no_portal_token(monkeypatch, tmp_path):
    """With the token that `make up` leaves in the checkout, alerts would ask that installation for names."""
    monkeypatch.delenv("GARANT_PORTAL_TOKEN", raising=False)
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
