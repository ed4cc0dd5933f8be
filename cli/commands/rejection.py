"""`garant rejection`: events that had no effect, because they were rejected or could not be read."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.options import author_option, json_option
from cli.commands.output import print_rows
from shared.contracts.client import SUPPORT

app = click.Group(help="View and resolve rejected or unreadable events.")

_AT_ONCE = 1_000
_IDS = ("account", "subscription", "ticket", "target", "version")

topic_option = click.option("--topic", help="Only events of this topic, such as ticket.events.")


@app.command("list")
@click.option("--resolved", is_flag=True, help="List those that were resolved instead.")
@topic_option
@json_option
def list_rejections(resolved: bool, topic: str | None, as_json: bool) -> None:
    """List unresolved events that had no effect, the oldest first."""
    rows = SUPPORT.get_all("/rejections", state="resolved" if resolved else "open", topic=topic)
    by_whom = ("resolved_at", "resolved_by") if resolved else ()
    columns = ("rejection", "rejected_at", "kind", "type", "about", "record", *by_whom, "reason")
    print_rows(rows, columns, as_json, about=_name_ids, record=_name_record)


def _name_ids(row: dict[str, Any]) -> list[str]:
    return [f"{name} {row[name]}" for name in _IDS if row[name]]


def _name_record(row: dict[str, Any]) -> str:
    return "" if row["topic"] is None else f"{row['topic']}/{row['partition']}/{row['offset']}"


@app.command("resolve")
@click.argument("rejections", nargs=-1, type=click.IntRange(1))
@click.option("--all", "every", is_flag=True, help="All that `garant rejection list` shows now.")
@topic_option
@author_option
def resolve_rejections(rejections: tuple[int, ...], every: bool, topic: str | None, author: str) -> None:
    """Mark rejections as resolved, which clears their alert.

    This does not apply the events: publish corrected ones first.
    """
    if every == bool(rejections):
        raise click.UsageError("Give either numbers from `garant rejection list`, or --all.")
    if topic is not None and not every:
        raise click.UsageError("--topic narrows --all. Leave it out where you give numbers.")
    support, numbers = SUPPORT._replace(author=author), sorted(set(rejections))
    if every:
        numbers = [row["rejection"] for row in support.get_all("/rejections", topic=topic)]
    for start in range(0, len(numbers), _AT_ONCE):
        support.post("/rejections/resolve", {"rejections": numbers[start : start + _AT_ONCE]})
    click.echo(f"{len(numbers)} resolved")
