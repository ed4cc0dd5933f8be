"""The options of the commands that import history."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

import click

from cli.terminal.options import author_option, read_option

dry_run_option = click.option("--dry-run", is_flag=True, help="Only show the credits that would follow.")
yes_option = click.option("--yes", "-y", is_flag=True, help="Do not ask. Only a terminal is asked.")
_OPTIONS = (
    click.option(
        "--observed-from",
        required=True,
        metavar="DATE",
        help="Since when it was monitored: a date or a time.",
    ),
    click.option(
        "--observed-until", required=True, metavar="DATE", help="Until when. A date includes that day."
    ),
    click.option("--zone", default="", help="The time zone of times without one, like UTC or Europe/Zurich."),
    dry_run_option,
    yes_option,
    click.option("--json", "as_json", is_flag=True, help="Print JSON with every field."),
    author_option,
)


def import_options[Command: Callable[..., Any]](command: Command) -> Command:
    """A decorator that adds the options shared by the import commands, such as --zone and --dry-run."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def check_zone(zone: str) -> str | None:
    """Returns the name of the time zone given as --zone, or None if it is empty. Raises BadParameter."""
    from shared.imports.outages.period import read_zone

    return read_option("--zone", read_zone, zone) if zone else None


def read_period(observed_from: str, observed_until: str, zone: str) -> tuple[int, int]:
    """Returns the observed period as (start, end) in ms. Without a `zone`, dates are in the time zone of the
    terms. Raises BadParameter."""
    from shared.imports.outages.period import read_period_end
    from shared.terms.zone import ask_working_zone
    from shared.user_input.dates import read_moment

    name, now = check_zone(zone) or ask_working_zone(), time.time_ns() // 1_000_000
    start = read_option("--observed-from", lambda typed: read_moment(typed, name), observed_from)
    end = read_option("--observed-until", lambda typed: read_period_end(typed, name, now), observed_until)
    if not start < end <= now:
        raise click.BadParameter(
            "it must be after --observed-from, and not in the future", param_hint="--observed-until"
        )
    return start, end
