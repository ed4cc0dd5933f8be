"""A trace leads from the probe result to the ledger entry, and is exported over OTLP."""

from __future__ import annotations

from itertools import pairwise
from pathlib import Path

from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, PROBE_RESULTS
from shared.tracing.context import TRACEPARENT, Trace
from tests.deploy.observability.collector import Collector, collector
from tests.services.billing.kit.service import run_service
from tests.services.sla.kit.service import EXPECTED_CREDITS, october, sla_service, subscription

__all__ = ["collector"]

(CREDIT,) = EXPECTED_CREDITS


async def test_one_trace_leads_from_the_probe_result_to_the_ledger_entry(
    topics: KafkaSettings, collector: Collector, tmp_path: Path
) -> None:
    await publish_events(topics, [subscription()], "/test")
    async with (
        run_service(topics, f"sqlite:///{tmp_path / 'billing.db'}", tmp_path),
        sla_service(topics) as sla,
    ):
        # A subscription that reaches the journal after the outage is itself the cause of the credit.
        await sla.until(lambda: collector.find("publish entry SubscriptionStarted"))
        await publish_events(topics, list(october()), "/test")
        (booked, *_) = await sla.until(
            lambda: collector.find("consume CreditGranted", credit=CREDIT, revision=1)
        )
        trace = await sla.until(lambda: collector.find_complete_trace(booked))
    names = [span.name for span in trace]
    decisive = names[-2].removeprefix("publish ")
    assert decisive in ("TargetsObserved", "TargetStateChanged")
    assert names == [
        "consume CreditGranted",
        "publish CreditGranted",
        f"publish entry {decisive}",
        f"publish {decisive}",
        "probe ProbeResult",
    ]
    assert {span.trace_id for span in trace} == {booked.trace_id}
    assert all(later.start_ns >= earlier.start_ns for later, earlier in pairwise(trace))
    assert booked.attributes["garant.result"] == "booked"
    assert trace[-1].attributes["garant.location"] == "geneva"

    # Each record names its span, so that whoever else reads it can continue the trace.
    granted, entry = (Trace(span.trace_id, span.span_id).header for span in trace[1:3])
    assert granted in {record.headers[TRACEPARENT] for record in read_topic(topics, CREDITS)}
    assert entry in {record.headers[TRACEPARENT] for record in read_topic(topics, JOURNAL)}
    assert not any(TRACEPARENT in record.headers for record in read_topic(topics, PROBE_RESULTS))
