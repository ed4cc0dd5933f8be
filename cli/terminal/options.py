"""Options that several commands have."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from getpass import getuser
from typing import Any

import click

from cli.terminal.typed_values import INSTANT
from garant.choices import LANGUAGES as _LANGUAGE_CODES
from garant.client.author import current_author


class _LanguageChoice(click.Choice[str]):
    """A choice of language code that also accepts spellings like "DE", "de-CH" and "Deutsch"."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        if value not in self.choices:
            from shared.user_input.words import read_language

            with suppress(ValueError):
                value = read_language(value)
        return super().convert(value, param, ctx)


DEPLOYMENTS = click.Choice(["cloud", "on-premises"])
LANGUAGES = _LanguageChoice(_LANGUAGE_CODES)
SEVERITIES = click.Choice(["down", "serious", "moderate", "limited"])


def read_option[Value](option: str, read: Callable[[str], Value], typed: str) -> Value:
    """Returns `read(typed)`, and turns a ValueError into a BadParameter that names `option`."""
    try:
        return read(typed)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=option) from None


def default_author() -> str:
    """Returns the staff id given with `garant --by`, or else the user's login name."""
    try:
        return current_author() or getuser()
    except OSError, KeyError:  # a container's user may have no name
        return "unknown"


def _read_columns(_context: click.Context, _option: click.Parameter, pairs: list[str]) -> dict[str, str]:
    if not all("=" in pair for pair in pairs):
        raise click.BadParameter("write 'HEADER=FIELD', or 'HEADER=' to ignore the column")
    return {header: name.strip() for header, name in (pair.rsplit("=", 1) for pair in pairs)}


_KEY_HELP = "An id that you choose. A command that is repeated with the same key acts only once."

json_option = click.option(
    "--json", "as_json", is_flag=True, help="Print JSON with every field instead of a table."
)
column_option = click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="HEADER=FIELD",
    callback=_read_columns,
    help="Read a column as this field, or ignore it with HEADER=; may be repeated.",
)
hidden_rows_option = click.option(
    "--hidden-rows",
    type=click.Choice(["skip", "skip-struck", "import"]),
    help="What to do with a workbook's hidden and struck-through rows. Required if it has any.",
)
account_option = click.option("--account", help="Filter by account.")
key_option = click.option("--key", help=_KEY_HELP)
required_key_option = click.option("--key", required=True, help=_KEY_HELP)
processes_option = click.option(
    "--processes",
    type=click.IntRange(min=1),
    help="How many partitions to replay at a time, each in its own memory; by default one for each core.",
)
at_option = click.option(
    "--at", type=INSTANT, metavar="INSTANT", help="The time, such as 2026-11-27T09:00:00Z. Default: now."
)
author_option = click.option(
    "--by", "author", default=default_author, help="Staff ID to record as the author. Default: your login."
)
as_of_option = click.option(
    "--as-of",
    type=INSTANT,
    metavar="TIME",
    help="Show what the journal knew at this time, such as 2026-11-27T09:00:00Z. This replays the journal.",
)
