"""Runs a command line, today's or an old one. Every command passes through here, so this imports little."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import click

from cli.format1.successors.command_lines import translate_command
from cli.format1.successors.environment import translate_settings
from cli.format1.successors.table import OWN_COMMANDS, WORKERS
from cli.lazy_group import load_command
from shared.web.api_wrapper import set_api_wrapper

if TYPE_CHECKING:
    from starlette.types import ASGIApp


def run_command_line(app: click.Group, arguments: list[str]) -> None:
    """Runs `app` with the old commands, settings and routes translated. Raises SystemExit, as click does."""
    try:
        old = translate_command(arguments)
    except click.UsageError as error:
        error.show()
        raise SystemExit(error.exit_code) from None
    if old is not None:
        click.echo(f"note: {old.notice}", err=True)
        os.environ.update(old.settings)
    first, *following = [arguments] if old is None else old.lines
    first = _apply_settings(first)
    set_api_wrapper(_wrap_api)
    if old is not None and (source := OWN_COMMANDS.get(old.row.old)):
        given = arguments[len(old.row.old.split()) :]
        load_command(source).main(given, f"garant {old.row.old}", **app.context_settings)
    for line in (first, *following):
        try:
            app(line, prog_name="garant")
        except SystemExit as end:
            if end.code:
                raise
    raise SystemExit(0)


def _apply_settings(line: list[str]) -> list[str]:
    """Translates old environment variables. Returns `line`, with `--workers` added if one of them set it."""
    workers = os.environ.get(WORKERS.old) if line[:2] == ["run", "status-web"] else None
    messages = translate_settings(os.environ, [WORKERS] if workers else [])
    if workers:
        line = [*line[:2], "--workers", workers, *line[2:]]  # an explicit --workers comes later and wins
        messages.append(f"note: {WORKERS.old} is now the option --workers.")
    # Stay silent during the upgrade, which needs the old settings, and during shell completion.
    if line[:2] != ["platform", "upgrade"] and "_GARANT_COMPLETE" not in os.environ:
        for message in messages:
            click.echo(message, err=True)
    return line


def _wrap_api(service: str, api: ASGIApp) -> ASGIApp:
    from cli.format1.successors.routes import add_old_routes

    return add_old_routes(service, api)
