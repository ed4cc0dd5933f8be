"""An empty status database."""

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
