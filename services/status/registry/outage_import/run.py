"""Previews the credits that an import of outages would cause, and publishes it through the status service."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from hashlib import sha256

from msgspec import Struct, to_builtins
from msgspec.structs import replace

from garant.client import ServiceClient
from garant.client.status.targets import IMPORT_CORRECTIONS, ExclusionResponse
from garant.errors import OperatorError
from garant.events import DowntimeCorrected, DowntimeExcluded, Event, ExclusionWithdrawn
from garant.events.codec import Undecodable, decode_event, encode
from garant.time import DAY, Instant, format_instant, parse_instant
from services.audit.previews.credit_preview import CreditPreview, preview_on
from services.audit.replay.present_history import open_histories
from services.sla.projections.measures.timeline import Timeline
from services.sla.runtime.journal import KafkaJournal, has_reached_rules
from services.status.registry.outage_import.batches import divide_into_batches
from services.status.registry.outage_import.plan import CorrectionKey, ImportPlan, plan_import
from shared.imports.outages.spans import ObservedSpan
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, read_topic
from shared.previews.fetch_preview import mark_held, wait_for_subscriptions
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES

_AT_ONCE = 50
"""The number of corrections per request. Other corrections and announcements wait while a request runs."""
_FIRST_RULES_WITH_BATCHES = 6


class SubscriptionsUnpublished(OperatorError):
    """Billing has not yet published some changes of subscriptions, so a preview would miss them."""


class ImportPreview(Struct, frozen=True):
    """What an import would publish, and the credits that would follow, as of `now` (ms)."""

    plan: ImportPlan
    credits: CreditPreview
    now: int = 0

    @property
    def digest(self) -> str:
        """A hash of the preview, which stays the same as long as the import would have the same effect."""
        # An incident that is still open today ends later in each preview, and could never be confirmed.
        spans = [replace(one, ends_at=0) if one.ends_at == self.now else one for one in self.plan.corrections]
        return digest_of(spans, self.credits)


def digest_of(corrections: Sequence[ObservedSpan], credits: CreditPreview | None) -> str:
    """Returns a hash of what a person confirms: the corrections, and the credits if they were shown. It
    ignores the end times of "up" spans. Otherwise an import that runs until now would get a new hash with
    every preview."""
    stated = [
        (each.target, each.starts_at, each.state, each.state != "up" and each.ends_at) for each in corrections
    ]
    changes = credits and [(each.credit, each.before, each.after, each.highest) for each in credits.changes]
    return sha256(encode((stated, changes))).hexdigest()


def preview_import(
    settings: KafkaSettings, billing: ServiceClient, spans: Sequence[ObservedSpan], now: int
) -> ImportPreview:
    """Returns what the import of `spans` at `now` (ms) would do. Raises SubscriptionsUnpublished, and an
    OperatorError where the journal cannot be read."""
    _check_published(billing)
    with open_histories(settings) as histories:
        projection = histories.read(0, now)[0]  # every partition has every target
        history, held = projection.history, projection.history.held
        projection.release_corrections()  # what an interrupted import has published is not missing
        timelines = {name: history.targets.get(name) or Timeline() for name in {one.target for one in spans}}
        imported = set(_imported_corrections(settings, timelines, histories.reader))
        plan = plan_import(spans, timelines, history.terms, imported, now)
        if has_reached_rules(KafkaJournal(settings), _FIRST_RULES_WITH_BATCHES):
            subscribed, name = histories.subscribed_targets().values(), secrets.token_hex(6)
            plan = replace(plan, corrections=divide_into_batches(plan.corrections, subscribed, name, held))
        at = max([now, *(key[3] for key in imported)])
        events = [replace(correction_event(span, at), imported=True) for span in plan.corrections]
        return ImportPreview(plan, mark_held(billing, preview_on(histories, events, now)), now)


def preview_correction(
    settings: KafkaSettings, billing: ServiceClient, span: ObservedSpan | Event, now: int
) -> CreditPreview:
    """Returns the credits that would follow from one correction or event. Raises like `preview_import`."""
    event = correction_event(span, now) if isinstance(span, ObservedSpan) else span
    _check_published(billing)
    with open_histories(settings) as histories:
        preview = preview_on(histories, [event], now)
    return mark_held(billing, preview)


def publish_import(
    status: ServiceClient, plan: ImportPlan, advance: Callable[[int], object] = lambda _: None
) -> None:
    """Publishes the plan's corrections in order, and calls `advance` with the number sent in each request.
    Raises RequestRefused. Planning again after that gives the remaining corrections."""
    for first in range(0, len(plan.corrections), _AT_ONCE):
        corrections = [
            {
                "target": span.target,
                "starts_at": format_instant(span.starts_at),
                "ends_at": format_instant(span.ends_at),
                "state": span.state,
                "reason": span.reason,
                **({"batch": to_builtins(span.batch)} if span.batch else {}),
            }
            for span in plan.corrections[first : first + _AT_ONCE]
        ]
        status.call(IMPORT_CORRECTIONS, body={"corrections": corrections})
        advance(len(corrections))


def correction_event(span: ObservedSpan, at: int) -> DowntimeCorrected:
    """Builds the correction event for a preview. Author and reason stay empty, as they affect no credit."""
    times = Instant(span.starts_at), Instant(span.ends_at)
    return DowntimeCorrected(span.target, *times, span.state, "", "", Instant(at), batch=span.batch)


def exclusion_event(target: str, one: ExclusionResponse, at: int, *, withdraws: bool = False) -> Event:
    """Builds a preview's event that excludes a target's downtime, or that `withdraws` the exclusion."""
    if withdraws:
        return ExclusionWithdrawn(one.exclusion, target, "", Instant(at))
    times, only = (parse_instant(one.starts_at), parse_instant(one.ends_at)), tuple(one.subscriptions or ())
    return DowntimeExcluded(one.exclusion, target, *times, one.cause, "", Instant(at), only or None)


def _check_published(billing: ServiceClient) -> None:
    if missing := wait_for_subscriptions(billing):
        raise SubscriptionsUnpublished(
            f"Billing has not published {missing} changes of subscriptions yet, so their credits cannot be "
            "shown. Try again in a moment."
        )


def _imported_corrections(
    settings: KafkaSettings, timelines: Mapping[str, Timeline], reader: OffsetLookup
) -> Iterator[CorrectionKey]:
    """Yields the keys of the imported corrections for the targets in `timelines`. This reads Kafka, because
    only a correction's event says that it was imported."""
    stated_at = [each.at for timeline in timelines.values() for each in timeline.corrections]
    if not stated_at:
        return
    starts = offsets_since(settings, UPTIME_CHANGES, max(min(stated_at) - DAY, 0), reader)
    for record in read_topic(settings, UPTIME_CHANGES, starts, reader):
        try:
            event = decode_event(record.value) if record.value and b'"imported"' in record.value else None
        except Undecodable:
            continue
        if isinstance(event, DowntimeCorrected) and event.imported and event.target in timelines:
            yield event.target, event.starts_at, event.ends_at, event.at
