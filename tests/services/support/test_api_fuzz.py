"""Whatever is sent to support's API, by its own description or against it, is answered."""

from __future__ import annotations

import httpx2 as httpx
import pytest
from pydantic import SecretStr
from sqlalchemy import Engine

from services.support.settings import SupportSettings
from tests.services.support.kit.basics import store_email
from tests.shared.kit.api_requests import send_random_requests


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    return SupportSettings(zammad_secret=SecretStr("secret"))


@pytest.mark.slow
def test_no_request_makes_the_api_fail(engine: Engine, http: httpx.Client) -> None:
    http.put("/contacts/C-1", json={"account": "A-1", "addresses": ["a@example.ch"], "language": "fr"})
    http.post("/tickets", json={"account": "A-1", "severity": "down", "ticket": "T-1", "contact": "C-1"})
    store_email(engine)
    store_email(engine, state="joined", ticket="T-1")
    assert send_random_requests(http, 100) >= {200, 404, 422}
