"""Reads a configuration file into a pydantic model, and reports all of its mistakes with their lines.

The model decides each value's type, not YAML: `012345`, `no` and `17:00` stay text if text is expected.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache
from typing import Any

import yaml
from pydantic import BaseModel, ValidationError
from yaml.constructor import SafeConstructor

from shared.locales.mistakes import word_in_english
from shared.user_input.unknown_keys import KeyPath, explain_unknown_key
from shared.user_input.yaml_document import (
    TAG,
    Document,
    find_line,
    parse_document,
)

_Schema = dict[str, Any]

_LEADING_ZERO = re.compile("[-+]?0[0-9]{1,30}")
_NO_TEXT = {"integer", "number", "boolean"}
_MISTAKES_MOST = 1_000
_CONSTRUCTOR = SafeConstructor()


def explain_mistake(mistake: Any) -> str:
    """Turns one of pydantic's validation errors into a message for the user."""
    kind, value, reason = mistake["type"], mistake["input"], word_in_english(mistake)
    if kind == "value_error":
        return reason
    if kind == "string_type" and value is None:
        return 'has no value; write one, or "" for none'
    is_shown = kind not in ("missing", "extra_forbidden") and not isinstance(value, dict | list)
    return f"{value!r} is not allowed. {reason}" if is_shown and len(repr(value)) < 80 else reason


def parse_model[Model: BaseModel](
    model: type[Model],
    text: str,
    name: str,
    expected: str,
    explain: Callable[[Any], str] = explain_mistake,
) -> Model:
    """Parses `text`, the content of the file `name`, into `model`. `expected` lists its fields for errors.

    Raises ConfigurationInvalid with each mistake's line, path and the message from `explain`. For an unknown
    key, the message suggests the most similar known key.
    """
    document, schema = parse_document(text, name, expected), _schema_of(model)
    reader = _Reader(document, schema.get("$defs", {}))
    try:
        found = model.model_validate(reader.read(document.root, schema, ()))
    except ValidationError as error:
        for one in error.errors()[:_MISTAKES_MOST]:
            at = one["loc"]
            known = reader.find_known_keys(at) if one["type"] == "extra_forbidden" else None
            reason = explain_unknown_key(str(at[-1]), known) if known else explain(one)
            document.refuse(at, reason, missing=one["type"] == "missing")
    document.check()
    return found


@cache
def _schema_of(model: type[BaseModel]) -> _Schema:
    return model.model_json_schema()


class _Reader:
    """Converts YAML nodes to the types that a JSON schema expects. With an empty schema, YAML decides."""

    def __init__(self, document: Document, definitions: dict[str, _Schema]) -> None:
        self._document, self._definitions = document, definitions
        self._known_keys: dict[KeyPath, list[str]] = {}

    def read(self, node: yaml.Node, schema: _Schema, at: KeyPath) -> Any:
        options = self._options(schema, node)
        if isinstance(node, yaml.ScalarNode):
            return _read_scalar(node, options)
        if isinstance(node, yaml.SequenceNode):
            array = next((one for one in options if one.get("type") == "array"), {})
            schemas = [*array.get("prefixItems", ()), *[array.get("items", {})] * len(node.value)]
            return [self.read(one, schemas[index], (*at, index)) for index, one in enumerate(node.value)]
        mapping = next((one for one in options if one.get("type") == "object"), {})
        fields = mapping.get("properties", {})
        others = next(
            iter(mapping.get("patternProperties", {}).values()), mapping.get("additionalProperties")
        )
        values = {}
        for key, value in node.value:
            if fields and key.value not in fields:
                if not at and self._document.only_holds_anchors(key.value, fields):
                    continue
                self._known_keys[at] = list(fields)
            inner = fields.get(key.value, others if isinstance(others, dict) else {})
            values[key.value] = self.read(value, inner, (*at, key.value))
        return values

    def find_known_keys(self, at: KeyPath) -> list[str] | None:
        """Returns the keys allowed in the mapping that has the unknown key at pydantic's path `at`."""
        return self._known_keys.get(tuple(find_line(self._document.root, at)[1][:-1]))

    def _options(self, schema: _Schema, node: yaml.Node) -> list[_Schema]:
        """Returns the schemas that the node may match. For a tagged union, the node's tag selects one."""
        if "$ref" in schema:
            return self._options(self._definitions[schema["$ref"].rpartition("/")[2]], node)
        if "discriminator" in schema and isinstance(node, yaml.MappingNode):
            field, members = schema["discriminator"]["propertyName"], schema["discriminator"]["mapping"]
            tags = [value.value for key, value in node.value if key.value == field]
            if tags and isinstance(tags[0], str) and isinstance(members.get(tags[0]), str):
                return self._options({"$ref": members[tags[0]]}, node)
        union = schema.get("anyOf") or schema.get("oneOf")
        return [option for one in union for option in self._options(one, node)] if union else [schema]


def _read_scalar(node: yaml.ScalarNode, options: list[_Schema]) -> Any:
    types = {one.get("type") for one in options if one.get("type") != "string" or "enum" not in one}
    if node.tag == f"{TAG}null":
        return [] if types == {"array"} else None
    if None not in types and ("string" in types or types.isdisjoint(_NO_TEXT)):
        return node.value
    if not node.style and _LEADING_ZERO.fullmatch(node.value):
        return int(node.value)  # YAML would take it for octal
    return read_yaml_value(node)


def read_yaml_value(node: yaml.ScalarNode) -> Any:
    """Returns a scalar as the number, boolean or date that YAML reads it as, or else as text."""
    if len(node.value) > 100:
        return node.value
    try:
        return SafeConstructor.yaml_constructors[node.tag](_CONSTRUCTOR, node)
    except ValueError, LookupError, AttributeError:  # what PyYAML raises for `!!int x` and its like
        return node.value
