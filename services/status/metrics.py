"""The status service's Prometheus metrics."""

from __future__ import annotations

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram

from shared.runtime.metrics import register_leavers_gauge, register_process_metrics, register_queue_failures

REGISTRY = CollectorRegistry()
register_process_metrics(REGISTRY, "status")
LEAVERS_UNPROTECTED = register_leavers_gauge(REGISTRY)
QUEUE_FAILURES = register_queue_failures(REGISTRY, "status")


def _counter(name: str, text: str, label: str = "", *values: str) -> Counter:
    """Creates a counter that exports 0 for each of the label's `values` from the start."""
    counter = Counter(f"garant_status_{name}", text, [label] if label else [], registry=REGISTRY)
    for value in values:
        counter.labels(value)
    return counter


def _gauge(name: str, text: str, *labels: str) -> Gauge:
    return Gauge(f"garant_status_{name}", text, labels, registry=REGISTRY)


RECORDS = _counter(
    "records",
    "Records read, by result: shown, unused (not public, or known already), unusable.",
    "result",
    *("shown", "unused", "unusable"),
)
KAFKA_AWAY = _gauge("kafka_away", "1 while Kafka does not answer.")
DATABASE_AWAY = _gauge("database_away", "1 while the database does not answer.")
TERMS = Gauge(
    "garant_status_terms",
    "Versions of the terms, by the journal's verdict: not judged yet, accepted, partly rejected, rejected.",
    ["verdict"],
    registry=REGISTRY,
)
SNAPSHOTS_SAVED = _counter("snapshots_saved", "Snapshots saved.")

FILES_WRITTEN = _counter("files_written", "Files written.")
WRITING_SECONDS = Histogram(
    "garant_status_writing_seconds",
    "From a change to its pages being written.",
    buckets=(0.02, 0.05, 0.1, 0.2, 0.3, 0.5, 1, 2, 5, 10),
    registry=REGISTRY,
)
WRITING_FAILURES = _counter(
    "writing_failures", "Times that the pages could not be written; they are tried again."
)
WRITTEN_AT = _gauge("written_timestamp_seconds", "As of when the pages are true.")
SILENT = _gauge("silent", "1 while the page says that no report has arrived for too long.")
MEASURED_AHEAD = _gauge("measured_ahead_seconds", "Time until results count again after the clock went back.")

TARGETS_KNOWN = _gauge("targets_known", "1 while this instance knows the present state of the targets.")
TARGET_SINCE = _gauge(
    "target_state_since_timestamp_seconds",
    "Since when a target that is not up has its state: down, maintenance, unmeasured, silent.",
    *("target", "state"),
)
FIGURES_AVAILABLE = _gauge("figures_available", "1 while this instance answers for customers' figures.")
BUDGETS = _gauge(
    "budgets", "Subscriptions by their error budget used: under-half, half, nine-tenths, missed.", "used"
)
BUDGET_USED = _gauge(
    "budget_used_ratio",
    "The most that is used of an error budget because of a target, from half on.",
    "target",
)
OUTAGE_CREDIT_AT = _gauge(
    "outage_credit_timestamp_seconds", "When a target's outage first earns a credit if it goes on.", "target"
)
ALERTS_WAITING_OLDEST = _gauge(
    "alerts_waiting_oldest_seconds",
    "Age of the oldest alert to staff that support or a webhook has not taken; 0 if there is none.",
)

CONDITIONS = _gauge(
    "conditions", "Cases of each condition that needs a person, in any service.", "name", "urgency", "role"
)
ALERT_EMAILS = _counter(
    "alert_emails",
    "Alerts to staff, by what became of their emails: queued, no recipient, off, refused, given up.",
    "result",
    *("queued", "no recipient", "off", "refused", "given up"),
)

ANNOUNCEMENTS = _counter(
    "announcements",
    "Changes that subscribers were notified of, by kind.",
    "kind",
    *("change", "incident", "maintenance", "corrected"),
)
FORMS = _counter("forms", "Forms sent, by kind.", "kind", "subscribe", "confirm", "unsubscribe")
SUBSCRIBERS = _gauge("subscribers", "Subscribers by email who confirmed.")
NOTIFICATIONS_WAITING = _gauge(
    "notifications_waiting",
    "Notifications that the support service must still get; a post for customers counts once.",
)
NOTIFICATIONS = _counter(
    "notifications",
    "Notifications submitted to the support service, by result: accepted, refused, bouncing.",
    "result",
    *("accepted", "refused", "bouncing"),
)
SUPPORT_AWAY = _gauge("support_away", "1 while the support service accepts no notifications.")
WEBHOOK_CALLS = _counter(
    "webhook_calls",
    "Webhook calls, by result: delivered, failed (to be tried again), given up.",
    "result",
    *("delivered", "failed", "given up"),
)
