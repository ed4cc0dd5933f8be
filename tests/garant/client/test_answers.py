"""An `Answer` is a pydantic model in a service, and a typed view of the JSON in a client."""

from __future__ import annotations

import inspect
import json
import pickle
from datetime import date
from typing import Annotated, Literal

import pydantic
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient

from garant.client.answer import Answer, Field, StringConstraints, model_validator
from garant.client.endpoint import Endpoint
from garant.client.fields import Money, MoneyText, Time
from garant.client.reading import read


class Line(Answer):
    amount: Money
    kind: Literal["fee"] = "fee"

    @model_validator(mode="after")
    def _check_amount(self):
        if not self.amount:
            raise ValueError("a line needs an amount")
        return self


class Draft(Answer):
    lines: list[Line] = Field(description="Without VAT")
    total: MoneyText
    notes: list[str] = Field(default_factory=list)


class Bill(Draft):
    """What a customer pays."""

    number: Annotated[str, StringConstraints(max_length=3)]
    due_on: date | None
    issued_at: Time
    reminders: int = 0

    @property
    def net(self):
        return sum(one.amount for one in self.lines)


BILL = Bill(
    lines=[Line(amount=1250)],
    total=1250,
    number="7",
    due_on=date(2027, 1, 31),
    issued_at=1_800_000_000_000,
    reminders=2,
)
SENT = {
    "lines": [{"amount": "12.50"}],
    "total": "12.50",
    "number": "7",
    "due_on": "2027-01-31",
    "issued_at": "2027-01-15T08:00:00.000Z",
    "reminders": 2,
}


def test_a_route_answers_and_documents_it_like_any_model():
    api = FastAPI()
    api.get("/", response_model=Bill, response_model_exclude_unset=True)(lambda: BILL)
    assert TestClient(api).get("/").json() == SENT
    schema = api.openapi()["components"]["schemas"]["Bill"]
    assert schema["description"] == "What a customer pays."
    assert schema["properties"]["lines"]["description"] == "Without VAT"
    assert schema["properties"]["number"]["maxLength"] == 3
    assert schema["properties"]["issued_at"]["format"] == "date-time"
    assert list(inspect.signature(Line).parameters) == ["amount", "kind"]


def test_a_service_validates_it_and_any_body_with_its_fields():
    class Body(pydantic.BaseModel, Line):
        pass

    for model in (Line, Body):
        with pytest.raises(pydantic.ValidationError, match="needs an amount"):
            model(amount=0)
    assert Bill.model_validate(SENT) == BILL


def test_a_client_reads_what_the_service_wrote():
    bill = read(Bill, SENT)
    assert isinstance(bill, Bill)
    assert (bill.due_on, bill.issued_at, bill.total) == (BILL.due_on, BILL.issued_at, "12.50")
    assert (bill.net, bill.notes, bill.lines[0].kind) == (1250, [], "fee")
    assert bill.model_dump() == BILL.model_dump()


def test_a_client_keeps_the_fields_and_values_of_a_newer_service():
    newer = {"colour": "red", **SENT, "lines": [{"amount": "1.00", "kind": "tip"}]}
    bill = read(Bill, newer)
    assert bill.lines[0].kind == "tip"
    assert json.dumps(bill, indent=2) == json.dumps(newer, indent=2)


def test_a_field_that_an_older_service_lacks_is_never_guessed():
    bill = read(Bill, {"number": "7"})
    assert (bill.number, bill.reminders) == ("7", 0)
    with pytest.raises(AttributeError, match="Bill came without `due_on`"):
        _ = bill.due_on


def test_a_type_that_would_be_misread_is_refused():
    with pytest.raises(TypeError, match="annotate it with ReadWith"):
        read(date | str, "2027-01-31")


@pytest.mark.parametrize("bill", [BILL, read(Bill, SENT)])
def test_it_can_be_sent_to_another_process(bill):
    assert pickle.loads(pickle.dumps(bill)).net == 1250  # noqa: S301


def test_an_id_stays_one_part_of_the_path():
    endpoint = Endpoint("GET", "/bills/{number}/lines", list[Line])
    assert endpoint.path_to("a/b?%s") == "/bills/a%2Fb%3F%25s/lines"
    with pytest.raises(TypeError, match="one positional argument for each placeholder"):
        endpoint.path_to()
