"""Previews the credits that an import of outages would cause, and publishes it through the status service."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from garant.client import ServiceClient
from garant.events import DowntimeCorrected, Event
from garant.events.codec import Undecodable, decode_event
from garant.time import DAY
from services.audit.previews.credit_preview import preview_on
from services.audit.replay.present_history import open_histories
from services.sla.projections.measures.timeline import Timeline
from services.sla.runtime.journal import KafkaJournal, has_reached_rules
from services.status.registry.outage_import.batches import divide_into_batches
from services.status.registry.outage_import.plan import CorrectionKey, plan_import
from shared.imports.outages.run_import import ImportPreview
from shared.imports.outages.spans import ObservedSpan, correction_event
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, read_topic
from shared.previews.credit_preview import CreditPreview
from shared.previews.fetch_preview import (
    SubscriptionsUnpublished,
    mark_held,
    wait_for_subscriptions,
)
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES

_FIRST_RULES_WITH_BATCHES = 6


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
