"""`garant maintenance`: planned maintenance, as the status page shows it."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.page_texts import (
    component_option,
    from_option,
    notify_options,
    print_languages,
    text_option,
    texts_by_language,
    title_option,
    until_option,
)
from cli.terminal.options import json_option, key_option
from cli.terminal.output import print_json, print_table
from garant.choices import Language
from garant.client import STATUS
from garant.client.status.maintenance import (
    CANCEL_MAINTENANCE,
    CHANGE_MAINTENANCE,
    GET_MAINTENANCE,
    LIST_MAINTENANCE,
    PLAN_MAINTENANCE,
    MaintenanceResponse,
)

app = click.Group(help="Schedule, change and cancel maintenance of components and targets.")


@app.command("plan")
@title_option
@text_option
@component_option
@click.option(
    "--target",
    "targets",
    multiple=True,
    help="An affected target; may be repeated. Maintenance with targets and no component is private.",
)
@from_option
@until_option
@notify_options
@key_option
def plan_maintenance(titles: tuple[str, ...], texts: tuple[str, ...], key: str | None, **values: Any) -> None:
    """Schedule maintenance and notify subscribers."""
    body = {"title": texts_by_language(titles), "text": texts_by_language(texts), **values}
    _print(STATUS.call(PLAN_MAINTENANCE, body=body | {"targets": values["targets"] or None}, key=key))


@app.command("change")
@click.argument("maintenance")
@title_option
@text_option
@from_option
@until_option
@notify_options
def change_maintenance(
    maintenance: str, titles: tuple[str, ...], texts: tuple[str, ...], **values: Any
) -> None:
    """Change the text or times of scheduled maintenance.

    If the times change, subscribers are notified again.
    """
    body = {"title": texts_by_language(titles), "text": texts_by_language(texts), **values}
    before = STATUS.call(GET_MAINTENANCE, maintenance)
    _print_change(before, STATUS.call(CHANGE_MAINTENANCE, maintenance, body=body))


@app.command("cancel")
@click.argument("maintenance")
@notify_options
def cancel_maintenance(maintenance: str, **notify: Any) -> None:
    """Cancel maintenance, or end it now if it has begun."""
    before = STATUS.call(GET_MAINTENANCE, maintenance)
    _print_change(before, STATUS.call(CANCEL_MAINTENANCE, maintenance, **notify))


@app.command("list")
@json_option
def list_maintenance(as_json: bool) -> None:
    """List maintenance that is scheduled or from the last 13 months."""
    print_table(
        STATUS.call(LIST_MAINTENANCE),
        as_json,
        maintenance=lambda row: row.maintenance,
        phase=lambda row: row.phase,
        components=lambda row: row.components,
        targets=lambda row: row.targets,
        starts_at=lambda row: row.starts_at,
        ends_at=lambda row: row.ends_at,
        title=lambda row: _pick(row.title),
    )


@app.command("show")
@click.argument("maintenance")
@json_option
def show_maintenance(maintenance: str, as_json: bool) -> None:
    """Show maintenance with its texts in every language."""
    _print(STATUS.call(GET_MAINTENANCE, maintenance), as_json)


def _print_change(before: MaintenanceResponse, after: MaintenanceResponse) -> None:
    _print(after)
    if before.notify_customers and not after.notify_customers:
        click.echo(
            "Customers were told of this maintenance, but get no news of it without --notify-customers.",
            err=True,
        )


def _print(maintenance: MaintenanceResponse, as_json: bool = False) -> None:
    if as_json:
        print_json(maintenance)
        return
    affected = ", ".join(maintenance.components + maintenance.targets)
    click.echo(f"{maintenance.maintenance}: {maintenance.phase} ({affected})")
    click.echo(f"from {maintenance.starts_at} to {maintenance.ends_at}")
    print_languages(maintenance.title)
    print_languages(maintenance.text)


def _pick(texts: dict[Language, str]) -> str:
    return texts.get("en") or next(iter(texts.values()), "")
