"""Each HTTP API responds as its own OpenAPI document says, whatever is sent; tests/services/support has the
test of support's."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from fastapi.testclient import TestClient

from tests.garant.kit.apis import SUBSCRIPTION
from tests.kit.databases import KINDS, SetClock, migrated_database
from tests.services.billing.kit.basics import book, credit
from tests.shared.kit.api_requests import check_response, send_random_requests
from tests.shared.kit.apis import APIS, DATABASES, TOKEN


@pytest.fixture
def http(service: str, kind: str, tmp_path: Path) -> Iterator[TestClient]:
    with migrated_database(kind, tmp_path, DATABASES[service]) as engine:
        if service == "billing":
            book(engine, credit("12.50", subscription="S-2"), SetClock())
        headers = {"Authorization": f"Bearer {TOKEN}"}
        yield TestClient(APIS[service](engine), headers=headers, raise_server_exceptions=False)


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("service", ["billing", "status"])
def test_random_requests_get_responses_that_the_document_describes(http: TestClient) -> None:
    found: set[int] = set()
    for _ in range(5):  # chance may leave out one of them the first time
        found |= send_random_requests(http, 80)
        if found >= {200, 401, 404, 422}:
            return
    assert found >= {200, 401, 404, 422}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("service", ["billing"])
def test_a_conflict_and_an_unreadable_body_are_described(http: TestClient) -> None:
    document = http.get("/openapi.json").json()
    route, schemas = document["paths"]["/subscriptions"]["post"], document["components"]["schemas"]
    responses = [
        http.post("/subscriptions", json={**SUBSCRIPTION, "price": price}) for price in ("1.00", "2.00")
    ]
    unreadable = {"Content-Type": "application/json"}
    responses.append(http.post("/subscriptions", content=b"\xff", headers=unreadable))
    assert [response.status_code for response in responses] == [201, 409, 400]
    for response in responses:
        check_response(response, route, schemas)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("service", ["billing"])
def test_a_file_is_described_with_its_type(http: TestClient) -> None:
    route = http.get("/openapi.json").json()["paths"]["/invoice-export"]["get"]
    response = http.get("/invoice-export")
    assert response.status_code == 200
    check_response(response, route, {})
