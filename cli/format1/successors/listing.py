"""`garant old-names`: prints the names of format 1 with their successors."""

from __future__ import annotations

from collections.abc import Iterator

import click

from cli.format1.successors.command_lines import describe_successor
from cli.format1.successors.rows import Route
from cli.format1.successors.table import CHART_VALUES, COMMANDS, DEFAULTS, ROUTES, SETTINGS
from cli.terminal.options import json_option
from cli.terminal.output import print_json


@click.command()
@click.argument("text", default="")
@json_option
def old_names(text: str, as_json: bool) -> None:
    """List what has become of the commands, settings, chart values and routes of format 1.

    With TEXT, list only the old names that contain TEXT. Anything not listed has kept its name.
    """
    rows = [(kind, old, now) for kind, old, now in _list_rows() if text.lower() in f"{kind} {old}".lower()]
    if as_json:
        print_json([{"kind": kind, "old": old, "now": now} for kind, old, now in rows])
    else:
        lines = [f"{kind} {old}\n    {now}" for kind, old, now in rows]
        click.echo("\n".join(lines) or f"No name that has changed contains {text!r}.")


def _list_rows() -> Iterator[tuple[str, str, str]]:
    for command in COMMANDS:
        now = describe_successor(command, list(command.replace)) if command.new else _join("", command.note)
        yield "command", f"garant {command.old}", now
    for kind, settings in (("setting", SETTINGS), ("chart value", CHART_VALUES)):
        yield from ((kind, one.old, _join(one.new, one.note)) for one in sorted(settings))
    for name, (old, new) in DEFAULTS.items():
        yield "default", f"{name}={old}", new
    for route in ROUTES:
        yield "route", f"{route.service} {route.old}".replace(":path", ""), _describe_route(route)


def _describe_route(route: Route) -> str:
    parts = ["The same route" if route.has_stayed else route.new, *(["in pages"] if route.paged else [])]
    parts += [f"with {name}={value}" for name, value in route.adds.items()]
    parts += [f"{new} for {old}" for old, new in route.answer.items() if old.rpartition(".")[2] != new]
    return _join(", ".join(parts), route.note)


def _join(successor: str, note: str) -> str:
    return (successor or "Gone") + (f". {note}" if note else "")
