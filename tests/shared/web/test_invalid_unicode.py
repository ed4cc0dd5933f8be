"""JSON can hold half a surrogate pair, which is no character. It gets a refusal, never a server error."""

import json

import pytest
from fastapi.testclient import TestClient
from pydantic import ValidationError

from garant.errors import NotFound
from shared.requests.billing.imports import PutColumnMapping
from shared.requests.status.page import NewUpdate
from shared.web.api import new_api


def post(path, body):
    api = new_api("Test")

    @api.post("/store")
    def store(body: PutColumnMapping) -> str:
        return body.model_dump_json()

    @api.post("/find")
    def find(targets: list[str]) -> None:
        raise NotFound(f"no target {targets[0]}")

    return TestClient(api).post(path, content=json.dumps(body), headers={"Content-Type": "application/json"})


@pytest.mark.parametrize(("text", "status"), [("Price \ud83d", 422), ("Price 💶", 200), ("", 200)])
def test_the_texts_of_a_body_must_be_unicode(text, status):
    for fields in ({"headers": [text]}, {"headers": ["a"], "values": {"plan": {text: "gold"}}}):
        assert post("/store", {"columns": {}, **fields}).status_code == status


def test_the_targets_of_a_post_must_be_unicode():
    with pytest.raises(ValidationError, match="string_unicode"):
        NewUpdate(text={"en": "Mended."}, targets=["shop\ud83d"])


def test_a_refusal_can_quote_what_is_no_unicode():
    answer = post("/find", ["shop\ud83d"])
    assert (answer.status_code, answer.json()) == (404, {"detail": "no target shop?"})
