"""An empty billing database of each kind, and its API."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from pathlib import Path

import pytest
from fastapi.testclient import TestClient

from services.billing.api import build_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, billing_database


@pytest.fixture
def kind() -> str:
    """The kind of the database."""
    return "sqlite"


@pytest.fixture
def billing(kind: str, tmp_path: Path) -> Iterator[Billing]:
    """Billing's empty database, at noon on 15 January 2026."""
    with billing_database(kind, tmp_path) as engine:
        yield Billing(engine, SetClock("2026-01-15T12:00:00.000Z"))


@pytest.fixture
def http(billing: Billing) -> Iterator[TestClient]:
    """Billing's API, for a caller with the token."""
    token = secrets.token_urlsafe()
    api = build_api(billing.engine, RULES, token, billing.clock, list, list)
    with TestClient(api, headers={"Authorization": f"Bearer {token}"}) as client:
        yield client
