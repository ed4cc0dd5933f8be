"""Compares what handlers pass to pages with what the templates declare, so that declarations stay true.

As a program this is `garant` with that comparison and with the tests' long timeouts. The services of
`garant up` are forked, and inherit both.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from functools import cache
from types import UnionType
from typing import Any, Union, get_args, get_origin, is_typeddict

import pytest

from cli.main import run
from shared.pages import context as page_context
from shared.pages.renderer import PageRequest, render_page
from tests.kit.plugins.patience import lengthen_timeouts
from tests.repository.template_types.declarations import TEMPLATES, list_modules, read_declarations

_USED_TEMPLATE = re.compile(r"""\{%-? *(?:extends|include|import|from) +["']([^"']+)""")


def render_checked_page(template: str, context: PageRequest, values: dict[str, Any]) -> str:
    """`render_page`, but a value that contradicts its declaration fails the request."""
    for name, kind in _read_types(template).items():
        assert fits(values.get(name), kind), f"{template} declares {name}: {kind}, but got {values[name]!r}"
    return render_page(template, context, values)


def fits(value: Any, kind: Any) -> bool:
    """Whether `value` has the type `kind`. None fits every type, and lists, tuples and sets are alike."""
    origin, parts = get_origin(kind), get_args(kind)
    if value is None:
        return True
    if origin in (Union, UnionType):
        return any(fits(value, one) for one in parts)
    if is_typeddict(kind):
        return isinstance(value, dict) and value.keys() >= kind.__required_keys__
    if origin is Callable:
        return callable(value)
    if not isinstance(origin or kind, type):  # such as a Literal
        return True
    if origin is None or not issubclass(origin, Collection):
        return isinstance(value, origin or kind)
    if issubclass(origin, Mapping):
        return isinstance(value, Mapping) and all(fits(one, parts[1]) for one in value.values())
    if origin is tuple and ... not in parts:
        return len(value) == len(parts) and all(map(fits, value, parts, strict=True))
    return isinstance(value, Collection) and all(fits(one, parts[0]) for one in value)


@cache
def _read_types(template: str) -> dict[str, Any]:
    source, types = TEMPLATES[template].read_text(), {}
    for used in _USED_TEMPLATE.findall(source):
        types |= _read_types(used)
    for name, annotation in read_declarations(source).items():
        packages = {module.partition(".")[0]: __import__(module) for module in list_modules(annotation)}
        types[name] = eval(annotation, packages)  # noqa: S307
    return types


if __name__ == "__main__":
    page_context.render_page = render_checked_page
    lengthen_timeouts(pytest.MonkeyPatch())
    run()
