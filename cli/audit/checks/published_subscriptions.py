"""Compares billing's subscriptions with the events on subscription.events, which the SLA service applies."""

from __future__ import annotations

from sqlalchemy import Engine

from cli.archive.topic_source import TopicSource
from cli.audit.checks.findings import Difference, Findings
from services.billing.subscriptions.mismatches import list_mismatches
from services.billing.subscriptions.published import HistoryCollector
from services.billing.subscriptions.store import list_subscription_ids
from shared.database import read_transaction
from shared.locales.plurals import counted
from shared.topics import SUBSCRIPTION_EVENTS


def compare_published_subscriptions(source: TopicSource, billing: Engine) -> Findings:
    """Reports each subscription to which another producer has given a price, billing period or date that
    billing does not have. Errors of `source` and of the database propagate."""
    kind, records = "mismatched-subscription", list(source.read_topic(SUBSCRIPTION_EVENTS))
    histories = HistoryCollector(billing).add(records)
    with read_transaction(billing) as connection:
        unknown = sorted(histories.keys() - set(list_subscription_ids(connection)))
        differences = [
            Difference(kind, f"{kind}:{id}/{one.field}/{one.since}", f"subscription {id}", one.describe())
            for id, one in list_mismatches(connection, histories)
        ]
    findings = Findings(differences, [f"billing's subscriptions with {SUBSCRIPTION_EVENTS.name}"])
    if unknown:
        count = counted(len(unknown), "subscription")
        findings.left_out.append(f"{count} of other producers that billing lacks, such as {unknown[0]}.")
    return findings
