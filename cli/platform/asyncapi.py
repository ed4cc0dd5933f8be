"""`garant platform asyncapi`: the AsyncAPI 3.0 document of every topic, with its messages, their schemas, and
who sends and receives what.

It is made from the registry of topics, the types of events and the table of permissions.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Iterator
from importlib.metadata import version
from typing import Any, Literal, get_args

import click
import msgspec
import yaml

from cli.platform.generated_files import REPOSITORY, write_or_check
from garant.events import (
    AnyTermsPublished,
    ClockAdvanced,
    JournalEntry,
    RulesCorrected,
    SubscriptionEvent,
    TargetEvent,
    TicketEvent,
    UsageCharged,
)
from garant.events.origin import ORIGIN
from garant.money import Amount
from garant.terms import Terms
from garant.time import Instant
from shared.kafka.cloudevents import AUTHOR, CLAIM_UNTIL, DEAD_LETTER_REASON, IMPORTED
from shared.kafka.permissions import ACCESSES, Access
from shared.kafka.topic_admin import topic_config
from shared.settings import KafkaSettings
from shared.topics import DEAD_LETTERS, HOLD_MANY_TARGETS, TOPICS, Spread, Topic
from shared.tracing.context import TRACEPARENT

JOURNALLED: tuple[type[Any], ...] = (
    *get_args(TargetEvent),
    *get_args(SubscriptionEvent),
    UsageCharged,
    *get_args(TicketEvent),
    *get_args(AnyTermsPublished),
    ClockAdvanced,
    RulesCorrected,
)
"""The events a journal entry may hold."""

_SCHEMA = "#/components/schemas/"
_NULL = {"type": "null"}
_JSON_TYPES = ["array", "boolean", "integer", "null", "number", "object", "string"]
_SPREAD = {
    Spread.TARGETS: "one partition holds all of a target's records (GARANT_KAFKA_TARGET_PARTITIONS)",
    Spread.ACCOUNTS: "one partition holds all of an account's records (GARANT_KAFKA_ACCOUNT_PARTITIONS)",
    Spread.ONE: "one partition",
}
_HEADERS = {
    "type": "object",
    "description": "CloudEvents 1.0, Kafka's binary mode. The id is derived from the record's content or "
    "cause, never random: an event that is published twice has the same id.",
    "properties": {
        "ce_specversion": {"type": "string", "const": "1.0"},
        "ce_id": {"type": "string"},
        "ce_source": {"type": "string", "format": "uri-reference"},
        "ce_type": {"type": "string"},
        "ce_time": {"type": "string", "format": "date-time"},
        "content-type": {"type": "string", "const": "application/json"},
        ORIGIN: {
            "type": "string",
            "pattern": r"^.+/\d+/\d+/\d+$",
            "description": "STREAM/PARTITION/OFFSET/STEP of the record's cause. Consumers remember the "
            "highest one of each stream, and drop what they have seen.",
        },
        AUTHOR: {"type": "string", "description": "The staff id of the person who caused the event."},
        CLAIM_UNTIL: {
            "type": "string",
            "format": "date",
            "description": "On a credit that a correction or a change of an exclusion has granted: the last "
            "day for its claim, unless the customer has had a chance to claim it before.",
        },
        IMPORTED: {
            "type": "string",
            "const": "true",
            "description": "On a credit that would be smaller without imported downtime, and on its restated "
            "period. The vendor may have paid the credit before it used Garant.",
        },
        TRACEPARENT: {
            "type": "string",
            "pattern": "^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}",
            "description": "W3C Trace Context: the record's trace, and the span that published it. Derived "
            "from the record's cause; a record without one begins a trace.",
        },
    },
    "required": ["ce_specversion", "ce_id", "ce_source", "ce_type", "ce_time", "content-type"],
}


@click.command()
@click.option("--check", is_flag=True, help="Only check that the file in docs/ is up to date.")
@click.option("--write", is_flag=True, help="Write the file in docs/.")
def asyncapi(check: bool, write: bool) -> None:
    """Print the AsyncAPI 3.0 document of every topic.

    The document says which service sends and receives each event.
    """
    text = as_yaml(document())
    if check or write:
        files = {"asyncapi.yaml": text}
        write_or_check(
            REPOSITORY / "docs" / "reference", files, "garant platform asyncapi --write", check=check
        )
    else:
        click.echo(text, nl=False)


def default_settings() -> KafkaSettings:
    """Returns the default settings of Kafka, whatever the environment says."""
    return KafkaSettings.model_construct(
        **{name: field.default for name, field in KafkaSettings.model_fields.items()}
    )


def document() -> dict[str, Any]:
    return {
        "asyncapi": "3.0.0",
        "info": {
            "title": "Garant",
            "version": version("garant"),
            "description": "Every topic of Garant. One JSON object a record, `type` first; unknown fields "
            "are ignored, an unknown type is rejected. Generated by `garant platform asyncapi`: do not edit.",
            "license": {"name": "Apache-2.0"},
        },
        "defaultContentType": "application/json",
        "servers": {
            "kafka": {
                "host": default_settings().bootstrap,
                "protocol": "kafka",
                "description": "GARANT_KAFKA_BOOTSTRAP; every name below begins with GARANT_KAFKA_PREFIX.",
            }
        },
        "channels": {topic.name: _channel(topic) for topic in TOPICS},
        "operations": dict(_operations()),
        "components": {
            "messages": {name: message for topic in TOPICS for name, message in _messages(topic).items()},
            "schemas": {"CloudEvent": _HEADERS, **_schemas()},
        },
    }


def as_yaml(found: dict[str, Any]) -> str:
    """The document as YAML, with its fields in order and without aliases."""
    return yaml.dump(found, Dumper=_Plain, sort_keys=False, allow_unicode=True, width=110)


class _Plain(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        """Disables YAML aliases, because some readers understand only the JSON subset of YAML."""
        del data
        return True


def _channel(topic: Topic) -> dict[str, Any]:
    config = topic_config(topic)
    return {
        "address": topic.name,
        "description": f"{topic.what} {_keyed(topic)}; {_SPREAD[topic.spread]}. Kept {_kept(topic)}"
        + (", stamped by the broker." if topic.append_time else "."),
        "messages": {name: {"$ref": f"#/components/messages/{name}"} for name in _messages(topic)},
        "bindings": {
            "kafka": {
                "topic": topic.name,
                "partitions": default_settings().partitions(topic),
                "topicConfiguration": {
                    "cleanup.policy": [config["cleanup.policy"]],
                    "retention.ms": int(config["retention.ms"]),
                    "retention.bytes": int(config["retention.bytes"]),
                    "max.message.bytes": int(config["max.message.bytes"]),
                },
                "bindingVersion": "0.5.0",
            }
        },
    }


def _keyed(topic: Topic) -> str:
    return "No key" if topic.key is None else f"Key: {topic.key}"


def _kept(topic: Topic) -> str:
    if topic.compacted:
        return "by compaction: the last record of each key"
    return "for ever" if topic.kept_ms is None else f"{topic.kept_ms // 86_400_000} days"


def _messages(topic: Topic) -> dict[str, dict[str, Any]]:
    """Returns a topic's AsyncAPI messages by name, one per record type. An untyped topic has just one."""
    if topic.records:
        return {record.__name__: _message(topic, record) for record in topic.records}
    if topic is DEAD_LETTERS:
        reason = {"properties": {DEAD_LETTER_REASON: {"type": "string"}}, "required": [ORIGIN, "reason"]}
        return {
            "DeadLetter": {
                "summary": "A record as it was, with where it came from and why it could not be used.",
                "contentType": "application/octet-stream",
                "headers": {"allOf": [{"$ref": _SCHEMA + "CloudEvent"}, reason]},
                "payload": {"description": "any bytes"},
            }
        }
    name = "".join(part.capitalize() for part in topic.name.split("."))
    return {
        name: {
            "summary": "For the service that wrote it only; its form may change with any version.",
            "contentType": "application/msgpack",
            "payload": {"description": "any bytes"},
        }
    }


def _message(topic: Topic, record: type[Any]) -> dict[str, Any]:
    name = record.__name__
    types = [one.__name__ for one in JOURNALLED] if record is JournalEntry else [name]
    found: dict[str, Any] = {
        "name": name,
        "headers": {
            "allOf": [
                {"$ref": _SCHEMA + "CloudEvent"},
                {"properties": {"ce_type": {"enum": [f"garant.{one}" for one in types]}}},
            ]
        },
        "payload": {"$ref": _SCHEMA + name},
    }
    if record in HOLD_MANY_TARGETS:
        found["description"] = "Without a key, on the partition to which the keys of its targets lead."
    elif topic.key is not None:
        key = {"type": "string", "description": f"the record's {topic.key}"}
        found["bindings"] = {"kafka": {"key": key, "bindingVersion": "0.5.0"}}
    return found


def _operations() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields (id, AsyncAPI operation) for each topic that a service or an operator reads or writes."""
    for access in ACCESSES:
        if access.service != "auditor":  # the auditor is a person who may read everything
            for topic in access.reads + access.watches:
                yield f"{access.service}.receive.{topic.name}", _operation(access, "receive", topic)
            for topic in access.writes:
                yield f"{access.service}.send.{topic.name}", _operation(access, "send", topic)


def _operation(access: Access, action: Literal["send", "receive"], topic: Topic) -> dict[str, Any]:
    verb = "writes" if action == "send" else "reads"
    operation: dict[str, Any] = {
        "action": action,
        "channel": {"$ref": f"#/channels/{topic.name}"},
        "summary": f"{access.service} ({access.what}) {verb} {topic.name}",
        "tags": [{"name": access.service}],
    }
    if action == "receive" and access.groups and topic in access.reads:
        groups = [default_settings().group(group) for group in access.groups]
        binding = {"groupId": {"type": "string", "enum": groups}, "bindingVersion": "0.5.0"}
        operation["bindings"] = {"kafka": binding}
    return operation


def _schemas() -> dict[str, Any]:
    records = [record for topic in TOPICS for record in topic.records]
    _, found = msgspec.json.schema_components(
        [*records, ClockAdvanced, RulesCorrected, Terms],
        schema_hook=_text_form,
        ref_template=_SCHEMA + "{name}",
    )
    found = {name: _asyncapi_form(schema) for name, schema in sorted(found.items())}
    events = [{"$ref": _SCHEMA + record.__name__} for record in JOURNALLED]
    found[JournalEntry.__name__]["properties"]["event"] = {
        "description": "The event as it was published. An invalid one is rejected at its offset.",
        "oneOf": events,
    }
    return {name: _for_generators(schema, name, found) for name, schema in found.items()}


def _for_generators(schema: dict[str, Any], name: str, named: dict[str, Any]) -> dict[str, Any]:
    """Rewrites `schema` so that the code generator Modelina makes working Go and Java from it. The result
    accepts the same values. An enum gets `name` as its title. `named` has the targets of `$ref`."""
    found = dict(schema)
    if found.get("default") in ([], {}):
        del found["default"]  # Java would get `String[] contains = ;`
    choices = found.get("anyOf", found.get("oneOf", []))
    if len(choices) == 2 and _NULL in choices:
        (value,) = (choice for choice in choices if choice != _NULL)
        if "enum" in value:  # Go cannot have null in an enum, so this becomes a string
            return found | {"type": ["string", "null"]}
        if "$ref" in value:
            value = named[value["$ref"].removeprefix(_SCHEMA)]
        if isinstance(value.get("type"), str):
            found.pop("anyOf")
            return _for_generators(value, name, named) | found | {"type": [value["type"], "null"]}
    if choices:  # Go's unions silently lose the fields that their members share, so this becomes any value
        return found | {"type": _JSON_TYPES}
    if found.get("default") is True:  # Go would read a missing field as false, so this becomes a pointer
        return found | {"type": ["boolean", "null"], "anyOf": [{"type": "boolean"}]}
    if len(found.get("enum", [])) == 1:
        found["const"] = found.pop("enum")[0]
        found["type"] = "string"
    elif "enum" in found:
        found["title"] = name
    if found.get("type") == "integer" and not found.get("default"):  # `Long form = 3` would not compile
        found["format"] = "int64"  # a month's milliseconds overflow Java's int
    for inner in ("items", "additionalProperties"):
        if isinstance(found.get(inner), dict):
            found[inner] = _for_generators(found[inner], name, named)
    if "properties" in found:
        found |= _fields_for_generators(found, named)
    return found


def _fields_for_generators(schema: dict[str, Any], named: dict[str, Any]) -> dict[str, Any]:
    """Returns the `properties` and `required` rules of an object's schema, rewritten for code generators."""
    fields = {
        field: _for_generators(value, schema["title"] + field.title().replace("_", ""), named)
        for field, value in schema["properties"].items()
    }
    required = schema.get("required", [])
    nullable = [field for field in required if _NULL in schema["properties"][field].get("anyOf", [])]
    found = {"properties": fields, "required": [field for field in required if field not in nullable]}
    if nullable:
        # Go gets pointers only for optional fields, and would read `"met": null` as false. Generators skip a
        # double negation, and validators obey it.
        found["not"] = {"description": "Required too, but may be null.", "not": {"required": nullable}}
    return found


def _text_form(kind: type[Any]) -> dict[str, Any]:
    """The schema of a type that is a string in JSON."""
    if kind is Instant:
        return {
            "type": "string",
            "format": "date-time",
            "pattern": r"^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$",
        }
    if kind is Amount:
        return {"type": "string", "pattern": r"^-?\d+\.\d{2}$", "description": "money, two decimals"}
    raise NotImplementedError(f"{kind.__name__} has no JSON schema")


def _asyncapi_form(schema: Any) -> Any:
    """Turns JSON Schema 2020-12, which msgspec writes, into AsyncAPI's own schema object, which has neither
    tuples nor OpenAPI's discriminators."""
    if isinstance(schema, list | tuple):
        return [_asyncapi_form(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    found = {name: _asyncapi_form(value) for name, value in schema.items() if name != "discriminator"}
    if isinstance(found.get("description"), str):
        found["description"] = " ".join(inspect.cleandoc(found["description"]).split())
    if "prefixItems" in found:
        found["items"] = _only(found.pop("prefixItems"))
    return found


def _only(kinds: Iterable[Any]) -> Any:
    first, *others = kinds
    if any(other != first for other in others):
        raise NotImplementedError("AsyncAPI's schema object has no tuples of several kinds")
    return first
