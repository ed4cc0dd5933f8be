"""The AsyncAPI document describes every topic, and the file in docs/ is up to date."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest
import yaml
from faststream.specification.asyncapi.v3_0_0.schema import ApplicationSchema
from jsonschema import Draft7Validator

from cli.platform.asyncapi import as_yaml, default_settings, document
from cli.platform.generated_files import REPOSITORY
from shared.topics import TOPICS
from tests.cli.kit.running import run


@pytest.fixture(scope="module")
def generated() -> dict[str, Any]:
    return document()


def references(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(value.get("$ref"), str):
            yield value["$ref"]
        for inner in value.values():
            yield from references(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from references(inner)


def resolve(found: dict[str, Any], reference: str) -> Any:
    value: Any = found
    for part in reference.removeprefix("#/").split("/"):
        value = value[part]
    return value


def test_the_file_in_docs_is_up_to_date() -> None:
    assert run({}, "platform", "asyncapi", "--check").errors == []


def test_the_environment_changes_nothing(generated: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GARANT_KAFKA_PREFIX", "mine-")
    monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", "10.1.2.3:9092")
    monkeypatch.setenv("GARANT_KAFKA_ACCOUNT_PARTITIONS", "50")
    assert as_yaml(document()) == as_yaml(generated)


@pytest.mark.slow
def test_it_is_valid_asyncapi_3_and_every_reference_leads_somewhere(generated: dict[str, Any]) -> None:
    ApplicationSchema.model_validate({**generated, "servers": None})  # it would insist on a server's path
    assert yaml.safe_load(as_yaml(generated)) == generated
    for reference in set(references(generated)):
        assert resolve(generated, reference), reference
    assert "discriminator" not in as_yaml(generated), "AsyncAPI's is a property's name, not OpenAPI's object"


def test_every_topic_is_a_channel_with_its_key_and_its_types(generated: dict[str, Any]) -> None:
    assert list(generated["channels"]) == [topic.name for topic in TOPICS]
    for topic in TOPICS:
        channel = generated["channels"][topic.name]
        assert [*channel["messages"]] == [record.__name__ for record in topic.records] or not topic.records
        assert channel["description"].startswith(topic.what)
        assert channel["bindings"]["kafka"]["partitions"] == default_settings().partitions(topic)


def test_every_event_has_its_fields_in_order(generated: dict[str, Any]) -> None:
    for topic in TOPICS:
        for record in topic.records:
            fields = [*generated["components"]["schemas"][record.__name__]["properties"]]
            tag = ["type"] if record.__struct_config__.tag else []
            assert fields == [*tag, *(field.encode_name for field in msgspec.structs.fields(record))]


def test_money_and_instants_are_strings(generated: dict[str, Any]) -> None:
    schemas = generated["components"]["schemas"]
    assert schemas["CreditGranted"]["properties"]["total"]["pattern"] == r"^-?\d+\.\d{2}$"
    assert schemas["ProbeResult"]["properties"]["slot"]["format"] == "date-time"
    assert schemas["SubscriptionStarted"]["properties"]["starts_on"] == {"type": "string", "format": "date"}
    events = {
        one["$ref"].rpartition("/")[2] for one in schemas["JournalEntry"]["properties"]["event"]["oneOf"]
    }
    assert {"ClockAdvanced", "DowntimeCorrected", "WorkLogged", "TermsPublished"} <= events
    assert not events & {"ProbeResult", "TargetDeclared", "CreditGranted"}


def test_every_topic_is_sent_and_received(generated: dict[str, Any]) -> None:
    by_action: dict[str, set[str]] = {"send": set(), "receive": set()}
    for operation in generated["operations"].values():
        by_action[operation["action"]].add(operation["channel"]["$ref"].rpartition("/")[2])
    assert by_action["send"] == {topic.name for topic in TOPICS}
    assert by_action["receive"] == by_action["send"]


def parts(schema: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """A schema, and the schemas of its fields and items."""
    yield schema
    for inner in (
        *schema.get("properties", {}).values(),
        *map(schema.get, ("items", "additionalProperties")),
    ):
        if isinstance(inner, dict):
            yield from parts(inner)


def is_valid(generated: dict[str, Any], event: dict[str, Any]) -> bool:
    name = event.get("type", "JournalEntry")
    schema = {"$ref": f"#/components/schemas/{name}", "components": generated["components"]}
    return Draft7Validator(schema).is_valid(event)


def test_every_generated_type_has_a_name_of_its_own(generated: dict[str, Any]) -> None:
    contents: dict[str, Any] = {}
    for name, schema in generated["components"]["schemas"].items():
        for part in parts(schema):
            content = part.get("enum") or part.get("properties")
            if content and name != "CloudEvent":
                assert contents.setdefault(part["title"], content) == content, part["title"]
    assert contents["CreditGrantedCause"] == ["outage", "response", "uptime"]


def test_no_schema_has_a_form_that_breaks_generated_go_or_java(generated: dict[str, Any]) -> None:
    for name, schema in generated["components"]["schemas"].items():
        for part in parts(schema):
            assert part.get("default") not in ([], {}), name
            assert None not in part.get("enum", []), name
            assert "*/" not in part.get("description", ""), name
            if "anyOf" in part or "oneOf" in part:
                assert "null" in part["type"], f"{name} would get a union"


def test_generated_fields_can_hold_every_value(generated: dict[str, Any]) -> None:
    schemas = generated["components"]["schemas"]
    settled, month = schemas["CreditSettled"]["properties"], schemas["MonthClosed"]
    assert settled["type"] == {"type": "string", "const": "CreditSettled"}
    assert settled["settlement"] == {"type": ["string", "null"], "maxLength": 600, "default": None}
    assert (settled["decision"]["title"], settled["decision"]["type"]) == (
        "CreditDecision",
        ["object", "null"],
    )
    assert month["properties"]["window_ms"]["format"] == "int64"
    assert "met" not in month["required"], "Go would read null as false"
    assert schemas["TermsPublished"]["properties"]["built_in_applied"]["type"] == ["boolean", "null"]
    assert "format" not in schemas["TermsPublishedV3"]["properties"]["form"], "Java refuses `Long form = 3`"


def test_the_schemas_accept_real_events_and_refuse_damaged_ones(generated: dict[str, Any]) -> None:
    golden = REPOSITORY / "tests" / "garant" / "events" / "golden"
    events = [json.loads(line) for path in golden.glob("*.jsonl") for line in path.read_bytes().splitlines()]
    assert [event for event in events if not is_valid(generated, event)] == []

    by_type = {event["type"]: event for event in events}
    month, terms = by_type["MonthClosed"], by_type["TermsPublished"]
    entry = {"recorded_at": "2026-11-20T10:00:00.000Z", "source": None, "event": terms}
    settled = {"type": "CreditSettled", "account": "A", "subscription": "S", "credit": "S/uptime/2026-11"}
    settled |= {"amount": "-1.00", "currency": "CHF", "document": "7"}
    for event in (entry, month | {"met": None}, settled | {"by": "hand"}, settled | {"decision": None}):
        assert is_valid(generated, event), event
    for event in (
        {field: value for field, value in month.items() if field != "met"},
        terms | {"built_in_applied": None},
        entry | {"event": None},
        entry | {"event": terms | {"type": "TermsInvented"}},
        settled | {"by": "magic"},
        settled | {"settlement": 7},
        settled | {"decision": {"kind": "settlement"}},
    ):
        assert not is_valid(generated, event), event
