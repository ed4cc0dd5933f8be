"""The metrics of the SLA service, for Prometheus. docs/reference/metrics.md describes them."""

from __future__ import annotations

from functools import cache
from typing import get_args

from prometheus_client import REGISTRY, Counter, Gauge, Histogram

from garant.events import EmittedEvent, MonthClosed, State
from services.sla.projections.rules_version import RULES_VERSION
from shared.runtime.metrics import register_process_metrics
from shared.topics import PROBE_RESULTS, SUBSCRIPTION_EVENTS, TERMS_EVENTS, TICKET_EVENTS, UPTIME_CHANGES

register_process_metrics(REGISTRY, "sla", rules=str(RULES_VERSION))

RESULTS = Counter("garant_sla_probe_results_total", "Probe results read")
CHANGES = Counter(
    "garant_sla_uptime_events_published_total", "Events published by the uptime projection", ["type"]
)
ENTRIES = Counter("garant_sla_journal_entries_total", "Entries written to the journal", ["topic"])
DUPLICATES = Counter("garant_sla_journal_duplicates_total", "Events that the journal had already")
APPLIED = Counter("garant_sla_journal_applied_total", "Journal entries applied by the SLA projection")
EVENTS = Counter("garant_sla_events_published_total", "Events published by the SLA projection", ["type"])
MONTHS = Counter(
    "garant_sla_months_closed_total",
    "Months closed or corrected, by whether the promise was kept: true, false, unmeasured",
    ["met"],
)
DEAD_LETTERS = Counter(
    "garant_sla_dead_letters_total", "Records that cannot be read, written to dead.letters", ["topic"]
)
POSITION = Gauge("garant_sla_journal_position", "Offset of the last journal entry applied", ["partition"])
DIGEST = Gauge(
    "garant_sla_journal_digest",
    "The first 48 bits of the running digest at garant_sla_journal_position, as a number",
    ["partition"],
)
DELAY = Histogram(
    "garant_sla_journal_delay_seconds",
    "From the append of a journal entry until the events that it caused are acknowledged",
    buckets=(0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5, 60, 3600),
)

_PARTITION = ["projection", "partition"]
PROJECTION_POSITION = Gauge(
    "garant_sla_projection_position", "Offset of the last record applied; -1 before any", _PARTITION
)
PROJECTION_LAG = Gauge(
    "garant_sla_projection_lag_records", "Records on the topic that are not applied yet", _PARTITION
)
PROJECTION_AGE = Gauge(
    "garant_sla_projection_age_seconds",
    "While there is lag, how long ago the last record applied was appended; else 0",
    _PARTITION,
)
PROJECTION_PARTITIONS = Gauge(
    "garant_sla_projection_partitions", "Partitions that this instance has restored", ["projection"]
)
PROJECTION_EXPECTED = Gauge(
    "garant_sla_projection_partitions_expected", "Partitions of all instances together", ["projection"]
)
PROJECTION_STALLED = Gauge(
    "garant_sla_projection_stalled_seconds", "How long ago the projection last made progress", ["projection"]
)
RESTORED_IN = Gauge(
    "garant_sla_projection_restore_seconds",
    "How long it took to restore the partitions assigned last",
    ["projection"],
)
WRITERS = Gauge("garant_sla_journal_writers", "Journal partitions that this instance writes")
WRITER_LAG = Gauge(
    "garant_sla_journal_writer_lag_records",
    "Events on a topic that are not in the journal partition yet",
    ["partition", "topic"],
)
NEXT_DUE = Gauge(
    "garant_sla_next_due_timestamp_seconds",
    "When something next happens by time alone: to a month, a credit, a deadline, a quota or an import",
    ["partition"],
)
TARGETS = Gauge("garant_sla_targets", "Targets of this instance by their current state", ["state"])
UNDECIDED = Gauge("garant_sla_undecided_slots", "Slots that wait for votes")
OLDEST_UNDECIDED = Gauge(
    "garant_sla_oldest_undecided_slot_seconds", "How long ago the oldest undecided slot was; 0 without one"
)
SILENT = Gauge(
    "garant_sla_silent_targets",
    "Targets about which the location's agents have not reported for so long that no slot waits for them",
    ["location"],
)
WAITING_FOR_OTHER_RULES = Gauge(
    "garant_sla_waiting_for_other_rules", "1 while instances with other rules own the partitions"
)

# Set here, so that the first event of each kind shows as an increase.
for _topic in (PROBE_RESULTS, UPTIME_CHANGES, TERMS_EVENTS, SUBSCRIPTION_EVENTS, TICKET_EVENTS):
    DEAD_LETTERS.labels(_topic.name)
for _projection in ("uptime", "sla"):
    PROJECTION_PARTITIONS.labels(_projection)
for _state in get_args(State):
    TARGETS.labels(_state)
for _met in ("true", "false", "unmeasured"):
    MONTHS.labels(_met)


_events_counter, _months_counter = cache(EVENTS.labels), cache(MONTHS.labels)
"""Finding a counter by its label takes longer than counting, so the lookups are cached. That matters when a
month closes, which causes many events."""


def count_event(event: EmittedEvent) -> None:
    _events_counter(type(event).__name__).inc()
    if isinstance(event, MonthClosed):
        judged = event.longer or event
        if judged.met is not None:
            _months_counter(str(judged.met).lower()).inc()
        elif judged.uptime_percent is None:  # else it is a month of a longer period that is judged later
            _months_counter("unmeasured").inc()
