"""`garant subscriber`: the people who get the status page's emails."""

from __future__ import annotations

from base64 import b64encode
from typing import BinaryIO

import click

from cli.terminal.options import LANGUAGES, column_option, hidden_rows_option, json_option
from cli.terminal.output import format_time, is_interactive, note_encoding, one_line, print_json, print_rows
from garant.client import STATUS, SUPPORT
from garant.client.status.subscribers import (
    EXPORT_SUBSCRIBERS,
    IMPORT_SUBSCRIBERS,
    REMOVE_SUBSCRIBER,
    SEARCH_SUBSCRIBERS,
    ImportedSubscribers,
    Subscriber,
)
from garant.client.support.notifications import LIST_PAUSED_ADDRESSES, RESUME_ADDRESS
from garant.errors import OperatorError
from shared.imports.customers.gone_contacts import find_gone_contacts

app = click.Group(help="List, remove, export and import the status page's subscribers.")

_REASONS = {
    "unreadable": "no readable email address",
    "channel": "SMS, chat or webhook",
    "inactive": "not an active subscription to the page",
    "components": "components not on the page",
    "left": "has left, and can only subscribe through the form",
    "repeated": "joined with an earlier row",
}


@app.command("list")
@click.option("--search", default="", help="A part of an address.")
@json_option
def list_subscribers(search: str, as_json: bool) -> None:
    """List subscribers, the newest first."""
    columns = ("subscriber", "address", "language", "components", "subscribed_at")
    print_rows(_find(search), columns, as_json, components=lambda one: one.components or "all")


@app.command("remove")
@click.argument("who", metavar="SUBSCRIBER|ADDRESS")
def remove_subscriber(who: str) -> None:
    """Unsubscribe somebody. No import brings the person back."""
    ids = (
        [one.subscriber for one in _find(who) if one.address.lower() == who.lower()] if "@" in who else [who]
    )
    if not ids:
        raise OperatorError("nobody subscribes with that address; `garant subscriber list` lists them")
    for subscriber in ids:
        STATUS.call(REMOVE_SUBSCRIBER, subscriber)
        click.echo(f"removed: {subscriber}")
    click.echo("If the person is a customer's contact, turn off incident emails there too.", err=True)


@app.command("paused")
@json_option
def list_paused_addresses(as_json: bool) -> None:
    """List subscribers and contacts who are paused after bounces."""
    paused = SUPPORT.call(LIST_PAUSED_ADDRESSES)
    print_rows(paused, ("address", "until", "reason"), as_json, until=lambda one: format_time(one.until))


@app.command("resume")
@click.argument("address")
def resume_address(address: str) -> None:
    """Email a paused subscriber or contact again."""
    SUPPORT.call(RESUME_ADDRESS, body={"address": address})
    click.echo("The address will get the next email.")


@app.command("export")
def export_subscribers() -> None:
    """Print all subscribers as CSV, which `import` reads back."""
    click.echo(STATUS.call(EXPORT_SUBSCRIBERS).csv.encode(), nl=False)


@app.command("import")
@click.argument("file", type=click.File("rb"))
@click.option("--language", type=LANGUAGES, help="For rows without one of ours. Default: the page's.")
@click.option(
    "--component",
    "choices",
    multiple=True,
    metavar="NAME=ID",
    help="The component that a name in the file means: its id, * for all, or - for none. May be repeated.",
)
@column_option
@hidden_rows_option
@click.option("--dry-run", is_flag=True, help="Only show the preview.")
@click.option("--yes", is_flag=True, help="Do not ask at a terminal.")
@json_option
def import_subscribers(
    file: BinaryIO,
    language: str | None,
    choices: tuple[str, ...],
    columns: dict[str, str],
    hidden_rows: str | None,
    dry_run: bool,
    yes: bool,
    as_json: bool,
) -> None:
    """Add the subscribers in a CSV or xlsx file.

    The file may be an export from Statuspage or from `export`, or a bare list of addresses. Nobody is
    emailed.
    """
    if not all("=" in choice for choice in choices):
        raise click.BadParameter("write it like 'Public API=api'", param_hint="--component")
    components = dict(choice.rsplit("=", 1) for choice in choices)
    note_encoding(data := file.read())
    body = {"file": b64encode(data).decode(), "language": language, "components": components}
    body |= {"columns": columns or None, "hidden_rows": hidden_rows}
    result = STATUS.call(IMPORT_SUBSCRIBERS, body=body | {"dry_run": True})
    if not as_json:
        _print_preview(result, components)
    if is_imported := bool(result.added) and not dry_run:
        if not yes and is_interactive():
            click.confirm(f"Add {result.added} subscribers?", abort=True, err=True)
        result = STATUS.call(IMPORT_SUBSCRIBERS, body=body | {"dry_run": False})
    if as_json:
        print_json(result)
    else:
        click.echo(f"Added {result.added} subscribers." if is_imported else "Nothing was imported.")


def _print_preview(preview: ImportedSubscribers, explained: dict[str, str]) -> None:
    if preview.skipped:
        columns = ("line", "address", "skipped", "detail")
        print_rows(preview.skipped, columns, skipped=lambda row: _REASONS.get(row.reason, row.reason))
    if names := one_line([name for name in preview.unknown_components if name not in explained]):
        click.echo(f"Not on the page: {names}. Say what each means with --component NAME=ID.")
    if names := ", ".join(preview.still_subscribed):
        click.echo(f"Gone in the file, but subscribed here until you run `garant subscriber remove`: {names}")
    try:
        if names := ", ".join(find_gone_contacts(preview, SUPPORT)):
            click.echo(f"Gone in the file, but emailed as contacts until you turn that off: {names}")
    except OperatorError as error:  # the import itself needs only the status service
        click.echo(f"Whether those who are gone are also customers' contacts is unknown: {error}", err=True)
    if names := one_line(preview.ignored_columns):
        click.echo(f"Columns that are not read: {names}")
    click.echo(f"New: {preview.added}, subscribed already: {preview.known}, skipped: {len(preview.skipped)}")
    click.echo(f"Language of rows without one of ours: {preview.language}")


def _find(search: str) -> list[Subscriber]:
    found: list[Subscriber] = []
    while page := STATUS.call(
        SEARCH_SUBSCRIBERS, body={"search": search}, after=found[-1].position if found else "", limit=1_000
    ):
        found += page
    return found
