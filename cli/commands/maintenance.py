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
from cli.terminal.typed_values import INSTANT
from garant.choices import Language
from garant.client import STATUS
from garant.client.status.maintenance import (
    CANCEL_MAINTENANCE,
    CHANGE_MAINTENANCE,
    GET_MAINTENANCE,
    GET_MAINTENANCE_COST,
    LIST_MAINTENANCE,
    PLAN_MAINTENANCE,
    RESTORE_MAINTENANCE,
    CountedTime,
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
@click.option("--title", "titles", multiple=True, metavar="[LANGUAGE=]TITLE", help="Replaces all languages.")
@click.option("--text", "texts", multiple=True, metavar="[LANGUAGE=]TEXT", help="Replaces all languages.")
@click.option("--from", "starts_at", type=INSTANT, metavar="INSTANT", help="The new start.")
@click.option("--until", "ends_at", type=INSTANT, metavar="INSTANT", help="The new end.")
@click.option("--dry-run", is_flag=True, help="Only show what the new times would cost.")
@notify_options
def change_maintenance(
    maintenance: str, titles: tuple[str, ...], texts: tuple[str, ...], dry_run: bool, **values: Any
) -> None:
    """Change the text or times of scheduled maintenance.

    What you leave out stays as it is. New times are announced to the same people as before.
    """
    before = STATUS.call(GET_MAINTENANCE, maintenance)
    times = {name: values[name] or getattr(before, name) for name in ("starts_at", "ends_at")}
    if dry_run:
        cost = STATUS.call(GET_MAINTENANCE_COST, maintenance, **times)
        _print_counted(cost.counted)
        amounts = ", ".join(f"{currency} {amount}" for currency, amount in cost.credits.items()) or "none"
        click.echo(f"change in credits{', if the targets are down then' if cost.counted else ''}: {amounts}")
        return
    wording = {
        "title": texts_by_language(titles) or before.title,
        "text": texts_by_language(texts) or before.text,
    }
    _print(STATUS.call(CHANGE_MAINTENANCE, maintenance, body=wording | times | _audience(before, values)))


@app.command("cancel")
@click.argument("maintenance")
@notify_options
def cancel_maintenance(maintenance: str, **notify: Any) -> None:
    """Cancel maintenance, or end it now if it has begun."""
    before = STATUS.call(GET_MAINTENANCE, maintenance)
    # Subscribers may know of the maintenance, even if its last change was silent.
    audience = _audience(before, notify) | {"notify_subscribers": notify["notify_subscribers"]}
    _print(STATUS.call(CANCEL_MAINTENANCE, maintenance, **audience))


@app.command("restore")
@click.argument("maintenance")
@notify_options
def restore_maintenance(maintenance: str, **notify: Any) -> None:
    """Undo the cancellation or early end of maintenance."""
    before = STATUS.call(GET_MAINTENANCE, maintenance)
    _print(STATUS.call(RESTORE_MAINTENANCE, maintenance, body=_audience(before, notify)))


@app.command("list")
@json_option
def list_maintenance(as_json: bool) -> None:
    """List maintenance that is scheduled or from the last 13 months."""
    print_table(
        STATUS.call(LIST_MAINTENANCE),
        as_json,
        maintenance=lambda row: row.maintenance,
        phase=lambda row: row.shown_phase,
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


def _audience(before: MaintenanceResponse, options: dict[str, Any]) -> dict[str, Any]:
    """Who is told of a change: those whom the options name, or without options the same people as before."""
    given = {name: options[name] for name in ("notify_subscribers", "notify_customers")}
    return given if {*given.values()} != {None} else {name: getattr(before, name) for name in given}


def _print(maintenance: MaintenanceResponse, as_json: bool = False) -> None:
    if as_json:
        print_json(maintenance)
        return
    affected = ", ".join(maintenance.components + maintenance.targets)
    click.echo(f"{maintenance.maintenance}: {maintenance.phase} ({affected})")
    click.echo(f"from {maintenance.starts_at} to {maintenance.ends_at}")
    _print_counted(maintenance.counted)
    print_languages(maintenance.title)
    print_languages(maintenance.text)


def _print_counted(counted: list[CountedTime]) -> None:
    for one in counted:
        click.echo(f"downtime counts from {one.starts_at} to {one.ends_at}: it was announced too late")


def _pick(texts: dict[Language, str]) -> str:
    return texts.get("en") or next(iter(texts.values()), "")
