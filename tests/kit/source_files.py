"""The product's Python files, each parsed once, for the tests that check rules about the code."""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterator
from functools import cache, cached_property
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("cli", "garant", "services", "shared")
TEMPLATE_ROOTS = [ROOT / one / "templates" for one in ("shared/pages", "services/console", "services/portal")]
"""The folders with the templates and texts of console and portal. The first has what both use."""


def sources(*paths: str) -> list[str]:
    """The Python files in these folders, and these files."""
    files = [
        file
        for path in paths
        for file in ([ROOT / path] if path.endswith(".py") else (ROOT / path).rglob("*.py"))
    ]
    return sorted(str(file.relative_to(ROOT)) for file in files)


def module(path: str) -> str:
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


class Source:
    """A file's syntax tree. Imports count wherever they are: also in functions and under TYPE_CHECKING."""

    def __init__(self, path: str, text: str) -> None:
        self.path = path
        self._nodes: dict[type, list[Any]] = defaultdict(list)
        for node in ast.walk(ast.parse(text)):
            self._nodes[type(node)].append(node)

    def nodes(self, *kinds: type) -> Iterator[Any]:
        for kind in kinds:
            yield from self._nodes[kind]

    @cached_property
    def imports(self) -> list[tuple[str, str]]:
        """The local and the full name of everything that is imported."""
        found = [(one.asname or one.name, one.name) for node in self.nodes(ast.Import) for one in node.names]
        for node in self.nodes(ast.ImportFrom):
            assert node.level == 0, f"{self.path}: imports are absolute"
            found += [(one.asname or one.name, f"{node.module}.{one.name}") for one in node.names]
        return found

    def full_name(self, node: ast.AST) -> str | None:
        """That of an imported name, or of an attribute of one."""
        if isinstance(node, ast.Attribute):
            return (owner := self.full_name(node.value)) and f"{owner}.{node.attr}"
        return dict(self.imports).get(node.id) if isinstance(node, ast.Name) else None

    @cached_property
    def names(self) -> set[str]:
        """What it imports and its attributes in use, such as "csv.reader"; ".poll" for another object's."""
        attributes = {self.full_name(node) or f".{node.attr}" for node in self.nodes(ast.Attribute)}
        return attributes | {name for _, name in self.imports}


@cache
def read_source(path: str) -> Source:
    return Source(path, (ROOT / path).read_text())


def read_product() -> list[Source]:
    return [read_source(path) for path in sources(*PACKAGES)]
