"""Billing's metrics for Prometheus; docs/reference/metrics.md describes them."""

from __future__ import annotations

from prometheus_client import CollectorRegistry, Counter, Gauge

from shared.runtime.metrics import register_leavers_gauge, register_process_metrics, register_queue_failures

REGISTRY = CollectorRegistry()
register_process_metrics(REGISTRY, "billing")
LEAVERS_UNPROTECTED = register_leavers_gauge(REGISTRY)
QUEUE_FAILURES = register_queue_failures(REGISTRY, "billing")


def _counter(name: str, description: str, *labels: str) -> Counter:
    return Counter(name, description, labels, registry=REGISTRY)


def _gauge(name: str, description: str, *labels: str) -> Gauge:
    return Gauge(name, description, labels, registry=REGISTRY)


CREDITS = _counter(
    "garant_billing_credit_records",
    "Records of sla.credits, by result: booked, held (booked, not deducted yet), repeat, quarantined, dead.",
    "result",
)
WARNINGS = _counter(
    "garant_billing_warning_records",
    "Quota warnings, and their ends, by result: stored, repeat, dead.",
    "result",
)
INVOICES = _counter("garant_billing_invoices_issued", "Invoices issued by this process.")
PUBLISHED = _counter("garant_billing_events_published", "Events that the broker has acknowledged.")
UNSENT = _gauge("garant_billing_events_unpublished", "Events that are not published yet.")
OUTBOX_OLDEST = _gauge(
    "garant_billing_events_unpublished_oldest_seconds", "How long the oldest of those events has waited."
)
LAG = _gauge("garant_billing_lag_records", "Records that this instance has still to read.", "topic")
GRANTED = _gauge("garant_billing_credits", "Credits in the ledger.", "currency")
GRANTED_AMOUNT = _gauge(
    "garant_billing_credits_hundredths", "The sum of all credits in the ledger, in hundredths.", "currency"
)
GOODWILL_AMOUNT = _gauge("garant_billing_goodwill_hundredths", "The goodwill among all credits.", "currency")
CONFLICTING = _gauge("garant_billing_quarantined", "Conflicting credits that wait for a decision.")
CONFLICTING_OLDEST = _gauge(
    "garant_billing_quarantine_oldest_seconds", "How long the oldest of those credits has waited."
)
HELD = _gauge("garant_billing_held", "Credits on hold that wait for their release.")
HELD_OLDEST = _gauge("garant_billing_held_oldest_seconds", "How long the oldest of those credits has waited.")
HELD_AMOUNT = _gauge("garant_billing_held_hundredths", "The sum of those credits, in hundredths.", "currency")
CLAIMABLE_AMOUNT = _gauge(
    "garant_billing_claimable_hundredths", "The sum of the credits that can still be claimed.", "currency"
)
WRITTEN_OFF_AMOUNT = _gauge(
    "garant_billing_written_off_hundredths", "The sum of what was written off of credits.", "currency"
)
CUSTOMER_EMAILS_OLDEST = _gauge(
    "garant_billing_customer_emails_oldest_seconds",
    "How long the oldest email with a statement or about a credit has been due.",
)
UNSETTLED = _gauge(
    "garant_billing_unsettled",
    "Credits that no coming invoice settles, and invoices of terms that no longer begin.",
)
SUBSCRIPTIONS_TO_APPROVE = _gauge(
    "garant_billing_subscriptions_to_approve",
    "Subscriptions with more than two terms to invoice at once, which somebody must approve, or with a final "
    "invoice that was voided.",
)
INVOICES_BLOCKED = _gauge(
    "garant_billing_invoices_blocked",
    "Invoices that cannot be issued because something is missing, such as a customer's address.",
)
CLOCK_JUMP = _gauge(
    "garant_billing_clock_jump_seconds",
    "While billing waits for a person to confirm the clock, how far that is beyond the last trusted time.",
)
INVOICES_UNDELIVERED = _gauge(
    "garant_billing_invoices_undelivered",
    "Invoices and credit notes whose email bounced or was refused, and that nobody has dealt with.",
)

TRANSFER_PROBLEMS = _gauge(
    "garant_billing_transfer_problems",
    "Credits that the other billing system does not have as it should, because of a problem.",
)

for _result in ("booked", "held", "repeat", "quarantined", "dead"):
    CREDITS.labels(_result)
for _result in ("stored", "repeat", "dead"):
    WARNINGS.labels(_result)
