"""Groups of commands that are imported only when they are called. So `garant invoice` does not load a Kafka
client."""

from __future__ import annotations

import sys
from contextlib import nullcontext
from importlib import import_module
from typing import Any

import click

from shared.runtime.rare_collections import rare_collections

_WITHOUT_LOGS = ("cli.commands.", "cli.audit.replay:")
"""The commands that skip the slow setup of logging. They log nothing, or set it up themselves."""


def load_command(source: str) -> click.Command:
    """Imports the command at `source` ("module:name"), and sets up logs if it needs them."""
    module, _, name = source.partition(":")
    with nullcontext() if module in sys.modules else rare_collections():
        if not source.startswith(_WITHOUT_LOGS):
            from shared.runtime import logs

            logs.configure()
        command: click.Command = getattr(import_module(module), name)
    return command


class LazyGroup(click.Group):
    """Lists its commands by section, and imports a command only when it is called.

    `sections` has the location ("module:name") and a one-line description of each command.
    """

    def __init__(self, sections: dict[str, dict[str, tuple[str, str]]], **settings: Any) -> None:
        self.sections = sections
        self.sources = {name: source for part in sections.values() for name, (source, _) in part.items()}
        placeholders = {name: click.Command(name) for name in self.sources}  # for "Did you mean ...?"
        super().__init__(commands=placeholders, **settings)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        del ctx
        source = self.sources.get(cmd_name)
        return None if source is None else load_command(source)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        del ctx
        for title, commands in self.sections.items():
            with formatter.section(title):
                formatter.write_dl([(name, text) for name, (_, text) in commands.items()])
