"""Released names of `shared` that Garant itself no longer uses."""

from __future__ import annotations

from typing import Any

import yaml
from msgspec import Struct

from shared.terms.fields.lookup import all_fields, field_at
from shared.user_input.config import read_untyped
from shared.user_input.yaml_document import parse_document

READERS = {field.key: field.read for field in reversed(all_fields()) if field.read}
NULLS = {field.key: field.synonyms.get(None, ()) for field in all_fields() if field.is_nullable}
IF_EMPTY = {field.key: field.if_empty for field in all_fields() if field.if_empty}
SEVERITY_SYNONYMS = dict.fromkeys(field_at("support.always_open").choices, ())


class YamlMapping(Struct, frozen=True):
    """The mapping in a file: its values, and YAML's own nodes, which know their lines."""

    data: dict[str, Any]
    root: yaml.Node


def parse_mapping(text: str, name: str, expected: str) -> YamlMapping:
    """Parses `text`, the content of the file `name`, which must be a mapping with `expected` ("targets and
    locations"). Its values have the types that YAML guesses. Raises ConfigurationInvalid."""
    document = parse_document(text, name, expected)
    document.check()
    return YamlMapping(read_untyped(document), document.root)
