"""`garant events`: lists the history of an account, a subscription, a target or a ticket."""

import json
from collections.abc import Iterator
from datetime import datetime
from itertools import chain, islice
from typing import Any, get_args

import click

from cli.terminal.output import one_line
from cli.terminal.typed_values import DAY_OR_INSTANT
from garant.client import STATUS, ServiceAway
from garant.client.reading import read
from garant.client.status.events import LIST_EVENTS, ListedEvent, SubjectKind
from garant.client.tokens import TokenMissing
from garant.time import SECOND
from shared import calendar
from shared.figures.event_wording import word_event
from shared.figures.names import Names


@click.command()
@click.option("--account", help="List this customer's events, with those of their targets and the terms.")
@click.option("--subscription", help="The same for one subscription.")
@click.option("--target", help="List this target's states, corrections, exclusions and maintenance.")
@click.option("--ticket", help="List this ticket's events, deadlines and credit.")
@click.option("--from", "first", type=DAY_OR_INSTANT, help="The first month, day or time.")
@click.option("--to", "last", type=DAY_OR_INSTANT, help="The last month, day or time.")
@click.option(
    "--type",
    "types",
    multiple=True,
    help="A type, or a part of its name such as credit, response or rejected; may be repeated.",
)
@click.option("--last", "count", type=click.IntRange(1), metavar="N", help="List only the N newest events.")
@click.option("--json", "as_json", is_flag=True, help="Print each event with its record as a line of JSON.")
def events(count: int | None, as_json: bool, **selected: Any) -> None:
    """List the history of a customer, target or ticket.

    The list has the journal's inputs and the results that they caused, oldest first. An input's position is
    PARTITION/OFFSET, and its results add an index. --from and --to select what was recorded in that time, and
    what was recorded at another time about it.
    """
    named = {kind: name for kind in get_args(SubjectKind) if (name := selected.pop(kind)) is not None}
    if len(named) != 1:
        raise click.UsageError("Give exactly one of --account, --subscription, --target and --ticket.")
    zone, found = _read_events(named, newest_first=count is not None, **selected)
    names, is_empty = Names("en", zone), True
    for one in found if count is None else reversed([*islice(found, count)]):
        if is_empty and not as_json:
            click.echo(_format_row(f"recorded ({zone})", "position", "type", "event"))
        click.echo(json.dumps(one, ensure_ascii=False) if as_json else _describe(one, names))
        is_empty = False
    if is_empty:
        click.echo("No event matches.", err=True)


def _read_events(
    named: dict[Any, str], first: str | None, last: str | None, types: tuple[str, ...], newest_first: bool
) -> tuple[str, Iterator[ListedEvent]]:
    """Returns the terms' time zone and the events. An auditor may have Kafka, but not the status service."""
    query: dict[str, Any] = named | {"from": first, "to": last, "type": types, "newest_first": newest_first}
    try:
        page = next(pages := STATUS.read_pages(LIST_EVENTS, **query))
        return page.zone, chain(page.events, (one for page in pages for one in page.events))
    except ServiceAway, TokenMissing:
        from cli.audit.own_replica import open_replica
        from services.audit.events.event_list import Selection, list_events

    ((kind, name),) = named.items()
    with open_replica() as replica:
        zone, found = list_events(replica, Selection(kind, name, first, last, types, "", newest_first))
    return zone, (read(ListedEvent, one.model_dump(mode="json")) for one in found)


def _describe(event: ListedEvent, names: Names) -> str:
    subject, text = word_event(event, names)
    by = " via ".join(filter(None, (event.author, event.producer)))
    parts = subject and f"{subject}:", text, event.reason and f"Reason: {event.reason}", by and f"[{by}]"
    recorded = datetime.fromtimestamp(event.recorded_at // SECOND, calendar.zone(names.zone))
    return _format_row(recorded.isoformat(" "), event.position, event.type, " ".join(filter(None, parts)))


def _format_row(time: str, position: str, kind: str, text: str) -> str:
    """Columns have fixed widths, so that a long list is printed while it arrives."""
    return one_line(f"{time:<25}  {position:<12}  {kind:<21}  {text}")
