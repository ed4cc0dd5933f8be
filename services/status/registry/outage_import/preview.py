"""Plans an import of outages on the present history, and previews the credits that it would cause."""

import secrets
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from garant.events import DowntimeCorrected
from garant.events.codec import Undecodable, decode_as, decode_event
from garant.time import DAY
from services.audit.previews.credit_preview import preview_on
from services.audit.replay.present_history import open_histories
from services.sla.projections.measures.timeline import Timeline
from services.status.registry.outage_import.batches import divide_into_batches
from services.status.registry.outage_import.plan import CorrectionKey, plan_import
from shared.imports.outages.run_import import ImportPreview
from shared.imports.outages.spans import ObservedSpan, correction_event
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, read_topic
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES

_FIRST_RULES_WITH_BATCHES = 6


def plan_and_preview(settings: KafkaSettings, texts: Sequence[str], now: int) -> ImportPreview:
    """Returns what the import of the spans in the JSON `texts` would do at `now` (ms). Raises Undecodable,
    and an OperatorError where the journal cannot be read."""
    spans = [decode_as(ObservedSpan, text.encode()) for text in texts]
    with open_histories(settings) as histories:
        projection = histories.read(0, now)[0]  # every partition has every target
        history, held = projection.history, projection.history.held
        projection.release_corrections()  # what an interrupted import has published is not missing
        timelines = {name: history.targets.get(name) or Timeline() for name in {one.target for one in spans}}
        imported = set(_imported_corrections(settings, timelines, histories.reader))
        plan = plan_import(spans, timelines, history.terms, imported, now)
        if histories.has_reached_rules(_FIRST_RULES_WITH_BATCHES):
            subscribed, name = histories.subscribed_targets().values(), secrets.token_hex(6)
            plan = replace(plan, corrections=divide_into_batches(plan.corrections, subscribed, name, held))
        at = max([now, *(key[3] for key in imported)])
        events = [replace(correction_event(span, at), imported=True) for span in plan.corrections]
        return ImportPreview(plan, preview_on(histories, events, now), now)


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
