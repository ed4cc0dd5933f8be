"""Writes docs/reference/commands.md from the commands themselves: `python -m
tests.cli.kit.command_reference`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import click

from cli.main import app

PAGE = Path(__file__).resolve().parents[3] / "docs" / "reference" / "commands.md"
HEAD = """# Commands

This page lists the top-level commands. Add `-h` to see a command's subcommands and options, as in
`garant invoice -h`.

- Commands that list or show data accept `--json`, which prints every field for use in scripts.
- `--key` makes a command safe to retry: a second call with the same key changes nothing.
- Timestamps are in UTC, like `2026-11-27T09:00:00Z`. Dates, like `2026-11-27`, are in Garant's
  [time zone](settings.md#the-time-zone).
- The exit status is 0 for success, 1 for an error, and 2 for an invalid command line.
- To call a service on another machine, set [its URL and token](settings.md#addresses-and-databases), such as
  `GARANT_BILLING_URL` and `GARANT_BILLING_TOKEN`.
- For tab completion in bash, run `eval "$(_GARANT_COMPLETE=bash_source garant)"`. Other shells use
  `zsh_source` or `fish_source`.
"""


def reference() -> str:
    """The page."""
    return "\n".join([HEAD, *_sections()])


def all_commands(group: click.Group = app, prefix: str = "") -> Iterator[tuple[str, click.Command]]:
    """Every command that does something, with its whole name ("invoice show"); not those that are hidden."""
    for name in group.commands:
        command = group.get_command(click.Context(group), name)
        if isinstance(command, click.Group):
            if command.invoke_without_command:
                yield prefix + name, command
            yield from all_commands(command, f"{prefix}{name} ")
        elif command is not None and not command.hidden:
            yield prefix + name, command


def _sections() -> Iterator[str]:
    for title, commands in app.sections.items():
        yield f"## {title}\n"
        yield from (f"- `garant {name}`: {text}" for name, (_, text) in commands.items())
        yield ""


def first_sentence(command: click.Command) -> str:
    """What the command does: the first paragraph of its help."""
    return " ".join((command.help or "").split("\n\n")[0].split())


if __name__ == "__main__":
    PAGE.write_text(reference())
