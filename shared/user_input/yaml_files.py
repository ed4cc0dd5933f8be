"""YAML files that people write: the names that programs import. The reader is in `shared.user_input`."""

from __future__ import annotations

from typing import Any

import yaml
from msgspec import Struct

from shared.user_input.config import Model, explain_mistake, parse_model, read_untyped
from shared.user_input.yaml_document import find_line, format_path, parse_document
from shared.user_input.yaml_text import ConfigurationInvalid, read_file

__all__ = [
    "ConfigurationInvalid",
    "Model",
    "YamlMapping",
    "explain_mistake",
    "find_line",
    "format_path",
    "parse_mapping",
    "parse_model",
    "read_file",
]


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
