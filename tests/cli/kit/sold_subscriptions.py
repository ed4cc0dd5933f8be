"""Billing with subscriptions that commands can work on."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from sqlalchemy import Engine

from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, billing_database

CLOCK = SetClock()
SOLD = (
    "--account",
    "A-1",
    "--starts-on",
    "2025-01-01",
    "--target",
    "T-1",
    "--allow-unknown-targets",
    "--price",
)


@pytest.fixture
def engine(tmp_path: Path) -> Iterator[Engine]:
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, CLOCK, list, list), "billing"),
    ):
        yield engine
