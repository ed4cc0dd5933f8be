"""A batch answers what its requests would answer one by one, and the console reads it."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlencode

import pytest
from fastapi.testclient import TestClient

from garant.client import BILLING, RequestRefused
from garant.client.billing.customers import GET_CUSTOMER
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS
from services.billing.api import build_api
from services.console.lookups import batch as console_batch
from services.console.lookups.batch import Batch
from shared.pages.context import PageContext
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, Billing, billing_database


@pytest.fixture
def billing(tmp_path):
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock())
        for id in ("S-1", "S-2", "S-3"):
            billing.start(id)
        yield billing


@pytest.fixture
def api(billing):
    return build_api(billing.engine, RULES, TOKEN, billing.clock, list, list)


@pytest.fixture
def http(api):
    return TestClient(api, headers={"Authorization": f"Bearer {TOKEN}"})


class Page:
    start, unless_away = PageContext.start, PageContext.unless_away

    def __init__(self, calls):
        self._calls, self.away = calls, []


@pytest.fixture
def page():
    with ThreadPoolExecutor(1) as calls:
        yield Page(calls)


def test_each_response_is_that_of_the_request_by_itself(http):
    addresses = [
        "/subscriptions?limit=2",
        "/subscriptions/S%2D1",
        "/subscriptions/S-9",
        "/subscriptions?limit=none",
        "/dependents?target=T-1&target=a%26b",
        "/overview",
        "/invoice-hold",
        "/nowhere",
        "/portal/accounts/A-1/invoices",
    ]
    alone = [http.get(one) for one in addresses]
    together = http.get("/batch", params={"get": addresses}).json()
    assert [(one["status"], one["body"], one["headers"].get("link")) for one in together] == [
        (one.status_code, one.json(), one.headers.get("link")) for one in alone
    ]
    assert [one.status_code for one in alone] == [200, 200, 404, 422, 200, 200, 200, 404, 401]


def test_a_batch_needs_the_token_and_takes_only_a_few_requests_for_json(api, http):
    assert TestClient(api).get("/batch?get=/overview").status_code == 401
    assert http.get("/batch", params={"get": ["/overview"] * 21}).status_code == 422
    refused = http.get("/batch", params={"get": ["/metrics", f"/batch?{urlencode({'get': '/seller'})}"]})
    assert [one["status"] for one in refused.json()] == [400, 400]


def test_the_console_gets_answers_and_refusals_in_one_request(api, page, monkeypatch):
    monkeypatch.setattr(console_batch, "_ROWS_MOST", 2)
    paths = []

    async def service(scope, receive, send):
        paths.append(scope["path"])
        await api(scope, receive, send)

    with serve_api(service, "billing"):
        with Batch(page, BILLING) as batch:
            first = batch.request(LIST_SUBSCRIPTIONS, limit=1)
            every = batch.read_all(LIST_SUBSCRIPTIONS)
            missing, needed = batch.call(GET_CUSTOMER, "A-9", unless=(404,)), batch.call(GET_CUSTOMER, "A-9")
        assert "after=S-1" in first().headers["link"]
        assert missing() is None
        with pytest.raises(RequestRefused, match="A-9"):
            needed()
        assert len(paths) == 1
        assert [one.subscription for one in every()] == ["S-1", "S-2", "S-3"]
    assert page.away == []


def test_a_service_that_refuses_the_token_is_missing_from_the_page(api, page, monkeypatch):
    with serve_api(api, "billing"), monkeypatch.context() as environment:
        environment.setenv("GARANT_BILLING_TOKEN", "another" * 8)
        with Batch(page, BILLING) as batch:
            asked = batch.call(GET_CUSTOMER, "A-1", unless=(404,)), batch.read_all(LIST_SUBSCRIPTIONS)
        assert [wait() for wait in asked] == [None, None]
    assert page.away == ["billing"]
