"""`garant publish`: checks the events of a file, and publishes them."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import click

from cli.commands.target_safeguards import allow_unknown_option, find_targets, warn_of_unmonitored
from cli.format1.published_files import rename_event
from cli.local.find_broker import connect_kafka
from cli.publish_terms import check_against_installation, read_terms_line
from garant.client.billing.usage import USAGE_NOTE
from garant.errors import OperatorError
from garant.events import (
    ClockAdvanced,
    DowntimeCorrected,
    DowntimeExcluded,
    Event,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    RequestsCounted,
    RulesCorrected,
    SubscriptionChanged,
    SubscriptionStarted,
    TargetDeclared,
    TargetStateChanged,
    TermsPublished,
    UsageCharged,
)
from garant.events.codec import Undecodable, decode_event
from garant.events.count_batches import batch_counts, is_backfill
from garant.time import MINUTE, format_instant
from services.sla.projections.measures.exclusions import ExclusionEvent
from services.sla.projections.measures.failed_requests import check_count
from shared.clock import wall_clock
from shared.kafka.cloudevents import PUBLISH_SOURCE
from shared.kafka.permissions import PERMISSION_ERRORS, Access, explain_error
from shared.kafka.publish import publish_events
from shared.kafka.topic_admin import ensure_topics
from shared.terms.drafts.draft_json import DraftInvalid
from shared.topics import TOPIC_OF, TOPICS
from shared.user_input.lines import read_lines
from shared.user_input.text_files import TextUnreadable
from shared.user_input.unknown_keys import KeyPath, find_unknown_keys

_CLOCK_DIFFERENCE_MS = MINUTE


class Unpublishable(OperatorError):
    """A line is not a valid event. Nothing in the file was published."""


@click.command()
@click.argument("file")
@allow_unknown_option
def publish(file: str, allows_unknown: bool = False) -> None:
    """Publish events from a file.

    FILE has one event a line, as JSON: maintenance, corrections, terms, or history from another system. -
    reads standard input. If a line is wrong, nothing is published.
    """
    try:
        if file == "-":
            publish_lines(read_lines(sys.stdin.buffer), allows_unknown=allows_unknown)
        else:
            with Path(file).open("rb") as lines:
                publish_lines(read_lines(lines), allows_unknown=allows_unknown)
    except TextUnreadable as error:
        raise Unpublishable(f"{file}: {error}. Nothing was published.") from None


def publish_lines(lines: Iterable[bytes], *, allows_unknown: bool = False) -> None:
    """Publishes the events in `lines` to this installation's Kafka. If any event is invalid, raises
    Unpublishable and publishes nothing."""
    events = read_events(lines)
    try:
        check_against_installation([one for one in events if isinstance(one, TermsPublished)])
        _check_targets(events, allows_unknown)
    except OperatorError as error:
        raise Unpublishable(f"{error}\nNothing was published.") from None
    if any(isinstance(one, UsageCharged) for one in events):
        click.echo(f"{USAGE_NOTE}.", err=True)
    settings = connect_kafka()
    topics = {TOPIC_OF[type(event)].name for event in events}
    writes = tuple(topic for topic in TOPICS if topic.name in topics)
    ensure_topics(settings, Access("operator", "publishes", writes=writes))
    if is_backfill(events, wall_clock()):
        events = batch_counts(events)
    try:
        count = asyncio.run(publish_events(settings, events, PUBLISH_SOURCE))
    except PERMISSION_ERRORS as error:
        raise explain_error(settings, error) from error
    click.echo(f"{count} events published")


def _check_targets(events: Iterable[Event], allows_unknown: bool) -> None:
    """Raises OperatorError for a subscription's unknown target, and warns of an unmonitored target in any
    other event. A target counts as known if the events also declare it or give its state."""
    covered, named, measured = set[str](), set[str](), set[str]()
    for event in events:
        if isinstance(event, SubscriptionStarted | SubscriptionChanged):
            covered.update(event.targets or ())
        elif isinstance(
            event,
            DowntimeCorrected
            | MaintenanceAnnounced
            | MaintenanceCancelled
            | RequestsCounted
            | ExclusionEvent,
        ):
            named.add(event.target)
        elif isinstance(event, TargetDeclared | TargetStateChanged):
            measured.add(event.target)
    if not allows_unknown:
        find_targets(sorted(covered - measured), by_name=False)
    warn_of_unmonitored(named - measured)


def read_events(lines: Iterable[bytes]) -> list[Event]:
    """Returns the events in `lines`, one JSON object each. Raises Unpublishable for the first invalid one."""
    events: list[Event] = []
    left_out: set[tuple[type, str]] = set()
    drafts: list[TermsPublished] = []
    for number, line in enumerate(map(rename_event, lines), 1):
        if not line.strip():
            continue
        try:
            if draft := read_terms_line(line, number, drafts):
                drafts.append(draft)
                events.append(draft)
                continue
            event = decode_event(line)
        except (Undecodable, DraftInvalid) as error:
            stop = "" if str(error).endswith("?") else "."
            raise Unpublishable(f"line {number}: {error}{stop} Nothing was published.") from None
        if isinstance(event, ClockAdvanced | RulesCorrected):
            raise Unpublishable(
                f"line {number}: only the journal has {type(event).__name__} events. Nothing was published."
            )
        if isinstance(event, RequestsCounted) and (problem := check_count(event) or _check_end(event)):
            raise Unpublishable(f"line {number}: {problem}. Nothing was published.")
        if isinstance(event, DowntimeExcluded) and not event.cause.strip():
            raise Unpublishable(f"line {number}: write a cause for customers to read. Nothing was published.")
        for at, reason in _find_left_out(json.loads(line), event):
            key = ".".join(step for step in at if isinstance(step, str))
            mistake = f"line {number}: {key} {reason}"
            if (type(event), key) not in left_out:  # other systems may add fields of their own
                left_out.add((type(event), key))
                click.echo(f"warning: {mistake}. It is left out.", err=True)
        events.append(event)
    return events


def _check_end(count: RequestsCounted) -> str | None:
    """Returns an error message if a count of requests ends in the future. Such a count would overrule the
    probes until its end. A count of zero requests may end in the future, because that is how a wrong count is
    withdrawn. The projection does not make this check, so that old histories replay to the same bytes."""
    now = wall_clock()
    if count.total == 0 or count.until <= now + _CLOCK_DIFFERENCE_MS:
        return None
    return (
        f"the count ends in the future, at {format_instant(count.until)}, and it is {format_instant(now)}. "
        "Publish it when its interval is over, or check `until`, its time zone and this machine's clock"
    )


def _find_left_out(written: dict[str, Any], event: Event) -> Iterator[tuple[KeyPath, str]]:
    yield from find_unknown_keys(written, event)
    if written.get("plan") is not None and getattr(event, "plan", "") is None:
        yield ("plan",), "is not the name of a plan, so the base of the terms applies"
