"""Translates a page into Python that has the same types. The result is for mypy, and never runs.

Layouts, includes, macros and call blocks are expanded where they are used, so they need no declarations.
Every assignment gets a variable of its own, since Jinja lets a name change its type.
"""

from __future__ import annotations

import keyword
import re
from collections import ChainMap
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from typing import Any, NamedTuple

from jinja2 import Environment, nodes
from jinja2.compiler import operators

from tests.repository.template_types.declarations import Uncheckable, list_modules, read_declarations
from tests.repository.template_types.page import Values

parse = cache(Environment(autoescape=True).parse)

_TEXT_FILTERS = {"capitalize", "format", "join", "lower", "replace", "string", "trim", "upper", "urlencode"}
_LIST_FILTERS = {"list", "reject", "rejectattr", "reverse", "select", "selectattr", "sort", "unique"}
_ELEMENT_FILTERS = {"first", "last", "max", "min"}
_ATTRIBUTE_POSITIONS = {
    **dict.fromkeys(("groupby", "rejectattr", "selectattr", "sum"), 0),
    **dict.fromkeys(("join", "max", "min", "unique"), 1),
    "sort": 2,
}
"""Which positional argument of a filter names an attribute of the elements."""
_QUOTED = re.compile(r"'[\w.,-]+'")

Scope = ChainMap[str, Any]
"""What each name stands for: a Python expression, a `Macro`, or the scope of an imported template."""


class Line(NamedTuple):
    """A line of Python, and the place in a template that it comes from. A line that `reads` an attribute or
    a key makes mypy reveal the type of its owner."""

    code: str
    template: str
    number: int
    reads: str = ""


class Macro(NamedTuple):
    node: nodes.Macro | nodes.CallBlock
    template: str
    scope: Scope


class Translator:
    """Translates one page. `sources` has the text of every template by name."""

    def __init__(self, sources: Mapping[str, str], page: str) -> None:
        self.template, self.number = page, 1
        self._sources, self._depth = sources, 0
        self._lines: list[Line] = []
        self._calls: list[int] = []
        self._blocks: dict[str, tuple[str, nodes.Block]] = {}
        self._declared: dict[str, str] = {}
        self._scope: Scope = ChainMap(
            self._declared, {one: f"values.{one}" for one in Values.__annotations__}
        )

    def translate(self) -> list[Line]:
        """The page as a module. Raises Uncheckable, with `template` and `number` at the place."""
        self._emit("# mypy: no-strict-optional, no-strict-equality, disable-error-code=func-returns-value")
        self._emit("from tests.repository.template_types.page import *")
        self._expand(self.template, self._scope)
        return self._lines

    def _emit(self, code: str, reads: str = "") -> None:
        self._lines.append(Line(" " * self._depth + code, self.template, self.number, reads))

    def _store(self, value: str) -> str:
        name = f"v{len(self._lines)}"
        self._emit(f"{name} = same({value})")
        return name

    @contextmanager
    def _indented(self, header: str) -> Iterator[None]:
        self._emit(f"{header}:")
        self._depth += 1
        yield
        self._emit("pass")
        self._depth -= 1

    @contextmanager
    def _inside(self, template: str, scope: Scope) -> Iterator[Scope]:
        before = self.template, self.number, self._scope
        self.template, self._scope = template, scope.new_child()
        yield self._scope
        self.template, self.number, self._scope = before

    def _expand(self, template: str, outer: Scope, *, is_layout: bool = False) -> Scope:
        with self._inside(template, outer) as scope:
            self.number = 1
            if is_layout:  # the macros of a page see what its layout imports
                self._scope = scope = outer
            for name, annotation in read_declarations(self._sources[template]).items():
                for module in list_modules(annotation):
                    self._emit(f"import {module}")
                if name not in self._declared:
                    self._declared[name] = f"declared_{name}"
                    self._emit(f"declared_{name}: {annotation}")
            tree = parse(self._sources[template])
            for block in tree.find_all(nodes.Block):
                self._blocks.setdefault(block.name, (template, block))
            if layout := tree.find(nodes.Extends):
                self._run([one for one in tree.body if not isinstance(one, nodes.Block | nodes.Extends)])
                self._expand(layout.template.as_const(), scope, is_layout=True)
            else:
                self._run(tree.body)
        return scope

    def _run(self, body: list[nodes.Node]) -> None:
        for node in body:
            self.number = node.lineno
            match node:
                case nodes.Output():
                    for part in node.nodes:
                        if not isinstance(part, nodes.TemplateData):
                            self._emit(self._value(part))
                case nodes.If():
                    self._branch([node, *node.elif_], node.else_)
                case nodes.For():
                    self._loop(node)
                case nodes.Assign():
                    self._bind(node.target, self._value(node.node))
                case nodes.AssignBlock(filter=None):
                    self._run(node.body)
                    self._bind(node.target, "text()")
                case nodes.With():
                    values = [self._value(one) for one in node.values]
                    with self._inside(self.template, self._scope):
                        for target, value in zip(node.targets, values, strict=True):
                            self._bind(target, value)
                        self._run(node.body)
                case nodes.Macro():
                    self._scope[node.name] = Macro(node, self.template, self._scope)
                case nodes.CallBlock():
                    self._call(node.call, Macro(node, self.template, self._scope))
                case nodes.Block():
                    template, block = self._blocks[node.name]
                    with self._inside(template, self._scope):
                        self._run(block.body)
                case nodes.Import(template=nodes.Const(value=template)):
                    self._scope[node.target] = self._expand(template, self._scope)
                case nodes.Include(template=nodes.Const(value=template)):
                    self._expand(template, self._scope)
                case _:
                    raise Uncheckable(
                        f"tests/repository/template_types cannot translate this {type(node).__name__}"
                    )

    def _bind(self, target: nodes.Node, value: str) -> None:
        if isinstance(target, nodes.Name):
            # Quoted names stay as they are, so that `| attr(name)` can be checked.
            self._scope[target.name] = value if _QUOTED.fullmatch(value) else self._store(value)
        elif isinstance(target, nodes.Tuple):
            for index, item in enumerate(target.items):
                self._bind(item, f"{value}[{index}]")
        else:
            raise Uncheckable("a namespace has no types: compute this value in the handler")

    def _branch(self, branches: list[nodes.If], otherwise: list[nodes.Node]) -> None:
        if not branches:
            self._run(otherwise)
            return
        condition = self._condition(branches[0].test)
        with self._indented(f"if {condition}"), self._inside(self.template, self._scope) as first:
            self._run(branches[0].body)
        with self._indented("else"), self._inside(self.template, self._scope) as second:
            self._branch(branches[1:], otherwise)
        for name in first.maps[0] | second.maps[0]:  # what a branch sets outlives it
            if isinstance(first.get(name), str) and isinstance(second.get(name), str):
                self._scope[name] = self._store(f"either({first[name]}, {second[name]})")
            else:
                self._scope[name] = first.get(name) or second[name]

    def _loop(self, node: nodes.For) -> None:
        items = self._store(self._value(node.iter))
        is_literal = isinstance(node.iter, nodes.Tuple | nodes.List)
        with self._indented(f"if {items}"):
            for item in map(self._value, node.iter.items) if is_literal else [f"element({items})"]:
                with self._inside(self.template, self._scope) as scope:
                    scope["loop"] = f"Loop({items})"
                    self._bind(node.target, item)
                    with self._indented(f"if {self._condition(node.test) if node.test else True}"):
                        self._run(node.body)
        self._run(node.else_)

    def _condition(self, node: nodes.Node) -> str:
        """An expression by which mypy narrows types."""
        if not isinstance(node, nodes.And | nodes.Or):
            return self._value(node)
        left = self._condition(node.left)
        with self._indented(f"if {left}" if isinstance(node, nodes.And) else f"if not {left}"):
            right = self._condition(node.right)
        return f"({left} {node.operator} {right})"

    def _value_if(self, condition: str, node: nodes.Node | None) -> str:
        with self._indented(f"if {condition}"):
            return self._value(node)

    def _value(self, node: nodes.Node | None) -> Any:
        self.number = getattr(node, "lineno", None) or self.number
        match node:
            case None | nodes.List(items=[]) | nodes.Tuple(items=[]) | nodes.Dict(items=[]):
                return "None"  # an empty literal has no element type, and None fits every type
            case nodes.Const():
                return repr(node.value)
            case nodes.Name():
                return self._scope.get(node.name, "unknown")
            case nodes.Tuple():
                return f"({', '.join(map(self._value, node.items))},)"
            case nodes.List():
                return f"[{', '.join(map(self._value, node.items))}]"
            case nodes.Dict():
                pairs = (f"text({self._value(one.key)}): {self._value(one.value)}" for one in node.items)
                return f"mapping({{{', '.join(pairs)}}})"
            case nodes.Getattr(node=nodes.Name(name="self")):
                return "text"
            case nodes.Getattr():
                return self._attribute(self._value(node.node), node.attr)
            case nodes.Getitem():
                owner, key = self._value(node.node), self._value(node.arg)
                if not isinstance(node.arg, nodes.Slice):
                    self._emit(f"reveal_type({owner})", f"[{key if _QUOTED.fullmatch(key) else '...'}]")
                return f"{owner}[{key}]"
            case nodes.Slice():
                return ":".join(self._value(one) if one else "" for one in (node.start, node.stop, node.step))
            case nodes.Call():
                return self._call(node)
            case nodes.Filter():
                return self._filter(node)
            case nodes.Test():
                return f"test({', '.join(map(self._value, [node.node, *node.args]))})"
            case nodes.Concat():
                return f"text({', '.join(map(self._value, node.nodes))})"
            case nodes.Compare():
                rest = " ".join(f"{operators[one.op]} {self._value(one.expr)}" for one in node.ops)
                return f"({self._value(node.expr)} {rest})"
            case nodes.CondExpr():
                test = self._condition(node.test)
                first, second = self._value_if(test, node.expr1), self._value_if(f"not {test}", node.expr2)
                return f"({first} if {test} else {second})"
            case nodes.And():
                test = self._condition(node.left)
                return f"({self._value_if(test, node.right)} if {test} else None)"
            case nodes.Or():
                left = self._value(node.left)
                return f"({left} or {self._value_if(f'not {left}', node.right)})"
            case nodes.BinExpr():
                return f"({self._value(node.left)} {node.operator} {self._value(node.right)})"
            case nodes.UnaryExpr():
                return f"({node.operator} {self._condition(node.node)})"
        raise Uncheckable(f"tests/repository/template_types cannot translate this {type(node).__name__}")

    def _attribute(self, owner: str | Scope, name: str) -> Any:
        if isinstance(owner, ChainMap):
            if name not in owner.maps[0]:
                raise Uncheckable(f"the imported template has no {name}")
            return owner[name]
        self._emit(f"reveal_type({owner})", f".{name}")
        if name.isdigit():
            return f"{owner}[{name}]"
        return f"{owner}.{name}" if _is_name(name) else f"{owner}[{name!r}]"

    def _named_attribute(self, owner: str, quoted: str) -> str:
        """Reads the attributes that a filter's argument names: 'a', 'a.b' or 'a,b'."""
        if not _QUOTED.fullmatch(quoted) and not quoted.isdigit():
            raise Uncheckable("name the attribute with a constant, or read it in the handler")
        for path in quoted.strip("'").split(","):
            value = owner
            for name in path.split("."):
                value = self._attribute(value, name)
            self._emit(value)
        return value

    def _arguments(self, node: nodes.Call | nodes.Filter) -> tuple[list[str], dict[str, str]]:
        positional = [self._value(one) for one in node.args]
        if node.dyn_args:
            positional.append(f"*{self._value(node.dyn_args)}")
        if node.dyn_kwargs:
            self._emit(self._value(node.dyn_kwargs))
        return positional, {one.key: self._value(one.value) for one in node.kwargs}

    def _call(self, node: nodes.Call, caller: Macro | None = None) -> str:
        callee = self._value(node.node)
        positional, named = self._arguments(node)
        if not isinstance(callee, Macro):
            if caller:
                raise Uncheckable("this macro is unknown: import its template")
            if callee.endswith(".get") and positional and _QUOTED.fullmatch(positional[0]):
                self._emit(f"reveal_type({callee.removesuffix('.get')})", f"[{positional[0]}]")
            pairs = (f"{key if _is_name(key) else key + '_'}={value}" for key, value in named.items())
            return f"{callee}({', '.join([*positional, *pairs])})"
        if isinstance(callee.node, nodes.Macro) and not caller and id(callee.node) in self._calls:
            return f"text({', '.join([*positional, *named.values()])})"  # a recursive macro is checked once
        names = [one.name for one in callee.node.args]
        given = dict(zip(names, positional, strict=False)) | named
        defaults = dict(zip(reversed(names), reversed(callee.node.defaults), strict=False))
        with self._inside(self.template, callee.scope) as scope:
            for one in callee.node.args:
                self._bind(one, given.get(one.name) or self._value(defaults.get(one.name)))
            if caller:
                scope["caller"] = caller
            self.template = callee.template
            self._calls.append(id(callee.node))
            self._run(callee.node.body)
            self._calls.pop()
        return "text()"

    def _filter(self, node: nodes.Filter) -> str:
        value = self._value(node.node)
        positional, named = self._arguments(node)
        self._emit(f"text({', '.join([value, *positional, *named.values()])})")
        item = f"element({value})"
        path = named.get("attribute") or dict(enumerate(positional)).get(_ATTRIBUTE_POSITIONS.get(node.name))
        if node.name == "map" and positional[:1] == ["'attr'"]:
            path = positional[1]
        attribute = self._named_attribute(item, path) if path else "unknown"
        match node.name:
            case "attr":
                return self._named_attribute(value, positional[0])
            case "map":
                return f"[{attribute}]"
            case "groupby":
                return f"[group({attribute}, {item})]"
            case "default" if positional:
                return f"either({value}, {positional[0]})"
            case name if name in _LIST_FILTERS:
                return f"[{item}]"
            case name if name in _ELEMENT_FILTERS:
                return item
        return "text()" if node.name in _TEXT_FILTERS else "unknown"


def _is_name(word: str) -> bool:
    return word.isidentifier() and not keyword.iskeyword(word)
