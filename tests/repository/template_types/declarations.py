"""The `{# types: name: Class, ... #}` comment at the top of a template, and the classes that it names."""

from __future__ import annotations

import ast
import re
from functools import cache

from tests.kit.source_files import ROOT, TEMPLATE_ROOTS

TEMPLATES = {
    path.relative_to(root).as_posix(): path for root in TEMPLATE_ROOTS for path in root.rglob("*.html")
}
"""The file of each template, by the name under which it is rendered."""

_COMMENT = re.compile(r"^\{# types:(.*?)#\}\n", re.DOTALL | re.MULTILINE)
_BUILT_IN = {"None", "bool", "dict", "float", "frozenset", "int", "list", "object", "set", "str", "tuple"}
_STANDARD = [
    *("datetime.date", "datetime.datetime", "decimal.Decimal"),
    *(f"collections.abc.{name}" for name in ("Callable", "Mapping", "Sequence")),
]


class Uncheckable(Exception):
    """Something in a template keeps its types from being checked."""


def read_declarations(source: str) -> dict[str, str]:
    """The declared types by name, with the full path of each class. Raises Uncheckable."""
    comments = _COMMENT.findall(source.partition("{% macro")[0])
    if len(comments) != len(re.findall(r"\{#-? *types:", source)):
        raise Uncheckable("declare types on lines of their own at the top of the page; macros need none")
    try:
        pairs = ast.parse("{" + ",".join(comments) + "}", mode="eval").body
    except SyntaxError:
        pairs = None
    if not isinstance(pairs, ast.Dict):
        raise Uncheckable("write the declaration as {# types: name: Class, other: list[Class] #}")
    return {
        ast.unparse(name): re.sub(r"\w[\w.]*", lambda word: _find_class(word[0]), ast.unparse(kind))
        for name, kind in zip(pairs.keys, pairs.values, strict=True)
    }


def list_modules(annotation: str) -> list[str]:
    """The modules that a type from `read_declarations` needs."""
    return re.findall(r"(\w[\w.]*)\.\w+", annotation)


def _find_class(name: str) -> str:
    if name in _BUILT_IN:
        return name
    for classes in (
        _STANDARD,
        _list_classes(
            "garant/client", "shared/requests", "shared/pages", "services/console", "services/portal"
        ),
        _list_classes("garant", "shared"),
        _list_classes("services/audit", "services/sla"),
    ):
        found = [one for one in classes if f".{one}".endswith(f".{name}")]
        if len(found) > 1:
            raise Uncheckable(f"qualify {name} with the end of its module's path: {' or '.join(found)}")
        if found:
            return found[0]
    raise Uncheckable(f"there is no class {name} in garant, shared or the services that templates may name")


@cache
def _list_classes(*folders: str) -> list[str]:
    """The full paths of the classes and type aliases in `folders`."""
    return [
        ".".join([*path.relative_to(ROOT).with_suffix("").parts, name or alias]).replace(".__init__", "")
        for folder in folders
        for path in sorted((ROOT / folder).rglob("*.py"))
        for name, alias in re.findall(r"^class (\w+)|^([A-Z][a-z]\w*) = ", path.read_text(), re.MULTILINE)
    ]
