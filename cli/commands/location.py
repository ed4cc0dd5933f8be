"""`garant location`: the agents and other monitors that report over HTTPS."""

from __future__ import annotations

from typing import Any

import click

from cli.terminal.options import json_option
from cli.terminal.output import print_fields, print_json, print_rows, print_text
from garant.client import STATUS
from garant.client.status import locations as api
from garant.errors import OperatorError

app = click.Group(help="Add, see and remove the agents and other monitors that report over HTTPS.")

_location = click.argument("location")
_trusted = click.option(
    "--trusted/--not-trusted", default=None, help="Whether a monitor's outages need no confirmation."
)
_silent_after = click.option(
    "--silent-after",
    "silent_after_minutes",
    type=click.IntRange(min=0),
    metavar="MINUTES",
    help="How long a monitor may go without a sign of life; 0 if it sends none.",
)
_repeats_every = click.option(
    "--repeats-every",
    "repeats_every_minutes",
    type=click.IntRange(min=0),
    metavar="MINUTES",
    help="How often a monitor repeats an ongoing outage; 0 if it does not.",
)


@app.command("list")
@json_option
def list_locations(as_json: bool) -> None:
    """List the added locations, and when each last reported."""
    print_rows(
        STATUS.call(api.LIST_LOCATIONS),
        ("location", "monitor", "state", "heard_at", "targets", "untested", "problem"),
        as_json,
        targets=lambda row: len(row.targets),
        untested=lambda row: len(row.untested_targets) or None,
    )


@app.command("add")
@_location
@click.option("--monitor", metavar="FORMAT", help="Like alertmanager or json. Default: an agent of Garant.")
@click.option("--target", "targets", multiple=True, help="A target to assign to it; may be repeated.")
@_trusted
@_silent_after
@_repeats_every
@json_option
def add_location(as_json: bool, **given: Any) -> None:
    """Add a location, and show how to set it up."""
    _print_token(STATUS.call(api.ADD_LOCATION, body=given), as_json)


@app.command("show")
@_location
@json_option
def show_location(location: str, as_json: bool) -> None:
    """Show a location, its reports and suggested corrections."""
    (print_json if as_json else _print_details)(STATUS.call(api.GET_LOCATION, location))


@app.command("change")
@_location
@click.option("--add-target", multiple=True, metavar="TARGET", help="May be repeated.")
@click.option("--remove-target", multiple=True, metavar="TARGET", help="May be repeated.")
@click.option("--name", nargs=2, multiple=True, metavar="NAME TARGET", help='The target of a name; "": none.')
@click.option("--clear", multiple=True, metavar="NAME", help="A name whose outage is over.")
@click.option("--dismiss", multiple=True, metavar="ID", help="A suggested correction, or an untested target.")
@_trusted
@_silent_after
@_repeats_every
def change_location(location: str, add_target: tuple[str], remove_target: tuple[str], **given: Any) -> None:
    """Change a location's targets, or its monitor's settings."""
    given["names"] = {name: target or None for name, target in given.pop("name")}
    if add_target or remove_target:
        present = STATUS.call(api.GET_LOCATION, location).targets
        if unknown := [one for one in remove_target if one not in present]:
            raise OperatorError(f"{location} has no target {unknown[0]}; `garant location show` lists them")
        given["targets"] = [one for one in (*present, *add_target) if one not in remove_target]
    _print_details(STATUS.call(api.CHANGE_LOCATION, location, body=given))


@app.command("disagreements")
@click.option("--location", help="Only those of this location.")
@click.option("--target", help="Only those about this target.")
@click.option("--dismiss", is_flag=True, help="Dismiss the listed times, which then stay uptime.")
@json_option
def list_disagreements(dismiss: bool, as_json: bool, **wanted: Any) -> None:
    """List uptime in which a location saw a target down.

    To record such a time as downtime, use `garant target correct`.
    """
    found = STATUS.call(api.LIST_DISAGREEMENTS, **wanted)
    if dismiss and found:
        STATUS.call(api.DISMISS_DISAGREEMENTS, body={"ids": [one.id for one in found]})
    print_rows(found, ("location", "target", "starts_at", "ends_at"), as_json)


@app.command("token")
@_location
@json_option
def replace_token(location: str, as_json: bool) -> None:
    """Give a location a new token. The old one stops working."""
    _print_token(STATUS.call(api.REPLACE_LOCATION_TOKEN, location), as_json)


@app.command("remove")
@_location
def remove_location(location: str) -> None:
    """Take a location off its targets, and remove it."""
    STATUS.call(api.REMOVE_LOCATION, location)
    click.echo(f"removed: {location}")


def _print_token(answer: api.LocationToken, as_json: bool) -> None:
    if as_json:
        print_json(answer)
        return
    where = "Paste this into the monitor" if answer.location.monitor else "Run this on the agent's machine"
    print_text(f"{where}. It contains the token, which is not shown again.\n\n{answer.setup}")
    if answer.sign_of_life:
        print_text(f"\nFor a sign of life, with --silent-after:\n\n{answer.sign_of_life}")


def _print_details(details: api.RemoteLocationDetails) -> None:
    shown_below = ("names", "suggestions", "tied_targets", "untested_targets", "how_to_test")
    print_fields(dict(details) | dict.fromkeys(shown_below))
    tables: list[list[Any]] = [details.names, details.suggestions]
    for rows in filter(None, tables):
        click.echo()
        print_rows(rows, dict(rows[0]))
    if untested := ", ".join(details.untested_targets):
        print_text(
            f"\nuntested: {untested}\n"
            "No alert has ever arrived for these targets, so their outages may count as uptime.\n"
            "Fire a test alert for each. Its name keeps it off the status page and out of credits,\n"
            f"so do not assign that name to a target.\n\n{details.how_to_test}\n"
            f"To do without the test: garant location change {details.location} --dismiss TARGET"
        )
