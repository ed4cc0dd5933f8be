"""Parses a YAML file into nodes with line numbers, under size limits that aliases cannot bypass."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml
from msgspec import Struct

from shared.user_input.unknown_keys import KeyPath
from shared.user_input.words import nearest
from shared.user_input.yaml_text import ODD_SPACES, ConfigurationInvalid, normalize_text, replace_tabs

MAX_VALUES = 500_000
"""The maximum number of keys, values, lists and mappings in a file, with all aliases expanded."""
MAX_DEPTH = 30

TAG = "tag:yaml.org,2002:"
_TAGS = {
    f"{TAG}{kind}" for kind in ("str", "int", "float", "bool", "null", "timestamp", "seq", "map", "value")
}
_FAST_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_SHORT = 30_000
"""Texts with fewer characters than this are quick to parse even with PyYAML's pure-Python parser."""
_MISTAKES_MOST = 100
_OPENING_QUOTES, _QUOTES = "“„‘‚”", "“”‘’"
_IN_QUOTES = re.compile("[“„”]([^“”]*)[“”]|[‘‚]([^‘]*)[‘’]")


class Document(Struct):
    """A parsed YAML file: its root mapping with merge keys resolved, and the mistakes found in it so far."""

    name: str
    root: yaml.MappingNode
    anchor_holders: set[str]
    """The top-level keys that contain an anchor which is used under another key."""
    mistakes: set[tuple[int, str]] = set()
    warnings: list[tuple[str, str]] = []
    """The name and the line of a warning for each value that was read, but may not mean what its author
    thinks."""

    def warn(self, at: Sequence[str | int], reason: str, name: str = "") -> None:
        """Records a warning about the value at the path `at`. A user can accept the warning by its `name`."""
        line, path = find_line(self.root, at)
        warning = f"warning: {self.name}:{line}: {format_path(path)}: {reason}{name and f' [{name}]'}"
        self.warnings.append((name, warning))

    def refuse(self, at: Sequence[str | int], reason: str, *, missing: bool = False) -> None:
        """Records a mistake at the path `at`. For a `missing` key, reports the enclosing mapping's line."""
        if len(self.mistakes) > _MISTAKES_MOST:
            return
        line, path = find_line(self.root, at)
        if missing and path[-1:] != [at[-1]]:
            path.append(at[-1])
        self.mistakes.add((line, f"{format_path(path)}: {reason}" if path else reason))

    def only_holds_anchors(self, key: str, known: Collection[str]) -> bool:
        """Whether an unknown top-level key, such as `defaults:`, exists to hold anchors and is not a typo."""
        return key in self.anchor_holders and nearest(key, known) is None

    def check(self) -> None:
        """Raises ConfigurationInvalid with the mistakes, if there are any, in the order of their lines."""
        lines = [f"{self.name}:{line}: {what}" for line, what in sorted(self.mistakes)]
        if len(lines) > _MISTAKES_MOST:
            lines[_MISTAKES_MOST:] = [f"{self.name}: has more mistakes; correct these first"]
        if lines:
            raise ConfigurationInvalid(lines)


def parse_document(text: str, name: str, expected: str, max_values: int = MAX_VALUES) -> Document:
    """Parses `text`, the content of the file `name`. Raises ConfigurationInvalid if it is not a YAML mapping,
    or exceeds a limit. `expected` names the mapping's keys for that error ("targets and locations")."""
    text = normalize_text(text, name)
    try:
        try:
            root, holders = _compose(text, name, _FAST_LOADER, max_values)
        except yaml.YAMLError:
            # PyYAML's own parser is slow, but explains mistakes better and reads a little more.
            loader = yaml.SafeLoader if len(text) < _SHORT else _FAST_LOADER
            root, holders = _compose(replace_tabs(text, name), name, loader, max_values)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = mark.line + 1 if mark else 1
        written = "".join(text.split("\n")[line - 1 : line])
        hint = '; use straight quotes (")' if any(quote in written for quote in _OPENING_QUOTES) else ""
        if re.search(r"^[ \t]*//", text, re.MULTILINE):
            hint += "; begin comments with #, not //"
        raise ConfigurationInvalid([f"{name}:{line}: not YAML: {error.problem or error}{hint}"]) from None
    except (yaml.YAMLError, ValueError, OverflowError) as error:
        raise ConfigurationInvalid([f"{name}: not YAML: {error}"]) from None
    if not isinstance(root, yaml.MappingNode):
        raise ConfigurationInvalid([f"{name}:1: a mapping with {expected} is expected"])
    mistakes = {
        (node.start_mark.line + 1, f"{format_path(at)}: {reason}" if at else reason)
        for node, at, reason in _tidy(root, (), set())
    }
    return Document(name, root, holders, mistakes)


def _compose(text: str, name: str, loader: Any, max_values: int) -> tuple[yaml.Node | None, set[str]]:
    _check_limits(text, name, loader, max_values)
    root = yaml.compose(text, loader)
    return root, _find_anchor_holders(root) if "*" in text and isinstance(root, yaml.MappingNode) else set()


def _check_limits(text: str, name: str, loader: Any, max_values: int) -> None:
    """Raises ConfigurationInvalid if the text is too large or deep with aliases expanded. Builds no nodes."""
    count, deepest = 0, 0
    opened: list[tuple[str | None, int, int]] = []
    anchors: dict[str | None, tuple[int, int]] = {}  # each anchor's number of values and its depth
    for event in iter(loader(text).get_event, None):
        kind = type(event)
        if kind is yaml.ScalarEvent:
            count += 1
            if event.anchor:
                anchors[event.anchor] = (1 + len(event.value) // 100, 0)
        elif kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
            opened.append((event.anchor, count, deepest))
            count, deepest = count + 1, len(opened)
            anchors[event.anchor] = (0, MAX_DEPTH)  # an alias inside its own anchor never ends
        elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
            anchor, before, deepest_before = opened.pop()
            anchors[anchor] = (count - before, deepest - len(opened))
            deepest = max(deepest, deepest_before)
        elif kind is yaml.AliasEvent:
            values, levels = anchors.get(event.anchor, (0, 0))
            count, deepest = count + values, max(deepest, len(opened) + levels)
        if count > max_values or deepest > MAX_DEPTH:
            limit = f"{max_values:,} values" if count > max_values else f"{MAX_DEPTH} levels of nesting"
            problem = f"exceeds the limit of {limit}, counting all that aliases stand for"
            raise ConfigurationInvalid([f"{name}:{event.start_mark.line + 1}: {problem}"])


def _find_anchor_holders(root: yaml.MappingNode) -> set[str]:
    holders, first_seen = set[str](), dict[int, str]()
    for key, value in root.value:
        name, waiting = str(key.value) if isinstance(key, yaml.ScalarNode) else "", [value]
        while waiting:
            node = waiting.pop()
            if id(node) in first_seen:
                holders |= {first_seen[id(node)]} - {name}
                continue
            first_seen[id(node)] = name
            if isinstance(node, yaml.CollectionNode):
                waiting += [one[1] if isinstance(one, tuple) else one for one in node.value]
    return holders


def _tidy(node: yaml.Node, at: KeyPath, seen: set[int]) -> Iterator[tuple[yaml.Node, KeyPath, str]]:
    """Resolves merge keys and typographic quotes in place. Yields each mistake: node, path and reason."""
    if id(node) in seen:
        return  # an alias: it was checked at its anchor
    seen.add(id(node))
    if node.tag not in _TAGS:
        yield (
            node,
            at,
            f"the tag {node.tag[:60]} is not supported; write a value that begins with ! in quotes",
        )
    if isinstance(node, yaml.ScalarNode):
        if not node.style and not node.value.isascii() and not _unquote(node):
            yield node, at, 'has a typographic quote that is not closed; use straight quotes (")'
    elif isinstance(node, yaml.SequenceNode):
        for number, value in enumerate(node.value):
            yield from _tidy(value, (*at, number), seen)
    else:
        yield from _tidy_mapping(node, at, seen)


def _tidy_mapping(node: yaml.Node, at: KeyPath, seen: set[int]) -> Iterator[tuple[yaml.Node, KeyPath, str]]:
    own: dict[str, Any] = {}
    merged: dict[str, Any] = {}
    for key, value in node.value:
        if not isinstance(key, yaml.ScalarNode):
            yield key, at, "a list or mapping cannot be a key; write text with brackets in quotes"
        elif key.tag == f"{TAG}merge":
            yield from _tidy(value, at, seen)
            for source in value.value if isinstance(value, yaml.SequenceNode) else [value]:
                if isinstance(source, yaml.MappingNode):
                    merged = {entry[0].value: entry for entry in source.value} | merged
                else:
                    yield key, at, "only mappings can be merged with <<"
        else:
            yield from _tidy(key, at, seen)
            if key.value in own:  # YAML would silently use the last one
                yield key, (*at, key.value), "appears twice; once is enough"
            own[key.value] = (key, value)
            yield from _tidy(value, (*at, key.value), seen)
    node.value = list((merged | own).values())


def _unquote(node: yaml.ScalarNode) -> bool:
    """Strips the curly quotes that a word processor puts around a scalar. Returns False if the closing quote
    is missing. YAML does not treat curly quotes as quotes, so it may have cut the text short."""
    node.value = text = node.value.strip(f" {ODD_SPACES}")
    if found := _IN_QUOTES.fullmatch(text):
        node.value, node.style = found[1] or found[2] or "", '"'
    return not text.startswith(tuple(_OPENING_QUOTES)) or any(quote in text[1:] for quote in _QUOTES)


def find_line(root: yaml.Node, at: Sequence[str | int]) -> tuple[int, list[str | int]]:
    """Returns the line number of the path `at`, and the part of the path that exists in the file. Steps that
    do not exist are skipped."""
    return find_node(root, at)[1:]


def find_node(root: yaml.Node, at: Sequence[str | int]) -> tuple[yaml.Node, int, list[str | int]]:
    """Finds the node at the path `at`. Returns it with its line and the part of the path that exists."""
    node, path, line = root, list[str | int](), 1
    for step in at:
        if isinstance(step, int) and isinstance(node, yaml.SequenceNode) and step < len(node.value):
            node = node.value[step]
            line = node.start_mark.line + 1
            path.append(step)
        elif isinstance(node, yaml.MappingNode):
            entry = next(((key, value) for key, value in node.value if key.value == step), None)
            if entry is not None:
                line, node = entry[0].start_mark.line + 1, entry[1]
                path.append(step)
    return node, line, path


def format_path(path: Sequence[str | int]) -> str:
    """Writes a path of keys and indexes as people do: `targets[2].checks[0].port`."""
    text = ""
    for step in path:
        text += f"[{step}]" if isinstance(step, int) else f".{step[:60]}" if text else step[:60]
    return text


def as_written(values: Mapping[str, object]) -> dict[str, Any]:
    """Returns `values` with each scalar converted to the text that it would have in a file."""
    return dict(yaml.load(json.dumps(values, default=str), yaml.BaseLoader))  # noqa: S506 - all text


def read_bundled(path: Path) -> Any:
    """Loads a YAML file that ships with Garant, and so needs none of the checks of `parse_document`."""
    return yaml.safe_load(path.read_bytes())
