"""The status service's routes for previews answer with what the journal's readers compute."""

from __future__ import annotations

import time
from datetime import date

import msgspec
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient

from garant.client import BILLING, STATUS, RequestRefused, ServiceAway
from garant.client.status.previews import COMPARE_TERMS, PREVIEW_CREDITS
from garant.errors import OperatorError
from garant.events import JournalPosition
from garant.events.codec import decode_as, encode
from garant.events.terms import terms_event
from garant.time import HOUR, parse_instant
from services.audit.previews.credit_preview import preview_credits
from services.audit.what_if import api as what_if_api
from services.status.api import build_api
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE
from shared.imports.outages.run_import import preview_import
from shared.imports.outages.spans import ObservedSpan
from shared.kafka.blocking_reader import partition_offsets
from shared.previews.comparison import Comparison, ComparisonProgress, DateRange, Figures
from shared.previews.credit_preview import CreditPreview
from shared.previews.fetch_preview import fetch_preview
from shared.settings import KafkaSettings
from shared.terms.drafts.preview import request_body
from shared.topics import SUBSCRIPTION_EVENTS, UPTIME_CHANGES
from shared.web.api import new_api
from shared.web.limits import MAX_BODY_BYTES
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import migrated_database
from tests.kit.plans import with_plans
from tests.kit.waiting import eventually
from tests.services.audit.kit.previews import add_previews
from tests.services.billing.kit.short_outage import publish_short_outage
from tests.services.console.kit.console import CLOSED_PORT
from tests.services.sla.kit.service import SlaProcess
from tests.services.sla.kit.story import changed
from tests.services.status.kit.terms import new_projection

NOW = parse_instant("2026-01-15T12:00:00Z")
GOLD = changed("2025-11-01", plan="gold")
DRAFT = request_body(terms_event("2", date(2020, 1, 1), False, with_plans("gold")))


@pytest.fixture
def status(topics, monkeypatch):
    """The routes over a history with a short outage. Billing is away."""
    monkeypatch.setenv("GARANT_BILLING_URL", f"http://127.0.0.1:{CLOSED_PORT}")
    publish_short_outage(topics, with_plans("gold"))
    with serve_api(add_previews(FastAPI(), topics, lambda: NOW), "status"):
        yield STATUS


def test_a_preview_includes_unrecorded_events_and_publishes_nothing(status, topics):
    before = partition_offsets(topics, SUBSCRIPTION_EVENTS, UPTIME_CHANGES)
    preview = fetch_preview(status, BILLING, [GOLD])
    computed = preview_credits(topics, [GOLD], NOW)
    assert (preview.changes, encode(preview)) == (computed.changes, encode(computed))
    assert ([change.after for change in preview.changes], preview.unrecorded > 0) == ([329], True)
    assert partition_offsets(topics, SUBSCRIPTION_EVENTS, UPTIME_CHANGES) == before


def test_an_import_is_cut_where_measured_history_begins(status):
    start, measured = parse_instant("2025-09-01T00:00:00Z"), parse_instant("2025-10-01T00:00:00Z")
    preview = preview_import(status, BILLING, [ObservedSpan("T-1", start, measured + HOUR, "up")], NOW)
    assert [(span.starts_at, span.ends_at) for span in preview.plan.corrections] == [(start, measured)]
    assert [(kept.starts_at, kept.because) for kept in preview.plan.targets[0].kept] == [
        (measured, "measured")
    ]


def test_renewed_deadlines_survive_the_encoding():
    preview = CreditPreview(renewals=[(JournalPosition(0, 7, 1, "ab"), date(2026, 2, 1))])
    assert decode_as(CreditPreview, encode(preview)) == preview


def test_what_is_no_event_or_no_draft_is_refused(status):
    for endpoint, body in ((PREVIEW_CREDITS, {"events": ["{}"]}), (COMPARE_TERMS, {"draft": {}})):
        with pytest.raises(RequestRefused) as refused:
            status.call(endpoint, body=body)
        assert refused.value.status == 422


def test_without_kafka_a_preview_is_unavailable():
    api = add_previews(FastAPI(), KafkaSettings(bootstrap=f"127.0.0.1:{CLOSED_PORT}"))
    with serve_api(api, "status"), pytest.raises(ServiceAway, match="No Kafka broker answered"):
        fetch_preview(STATUS, BILLING, [GOLD])


def compare(*instances: TestClient, **body) -> ComparisonProgress:
    """Asks the instances in turn until one is done."""
    began = time.monotonic()
    for instance in instances * 60:
        sent = {"draft": msgspec.json.decode(encode(DRAFT)), "waited_s": time.monotonic() - began, **body}
        progress = decode_as(ComparisonProgress, instance.post(COMPARE_TERMS.path, json=sent).content)
        if progress.is_done:
            return progress
    raise AssertionError("the comparison does not end")


def test_draft_terms_are_compared_with_the_recorded_history(topics, tmp_path):
    publish_short_outage(topics, with_plans("gold"))
    instance, sla = TestClient(add_previews(FastAPI(), topics)), SlaProcess(tmp_path / "sla.log")
    try:
        [row] = eventually(lambda: compare(instance, plan="gold").found)
    finally:
        sla.kill()
    assert (row.month, row.before.credits, row.after.credits) == ("2025-11", 0, 329)
    cut = compare(instance, plan="gold", **{"from": "2025-11", "to": "2025-11-29"})
    days = DateRange(date(2025, 11, 1), date(2025, 11, 29))
    assert (cut.found, cut.range, cut.cut_periods) == ([], days, ["2025-11"])
    for wrong in ({"from": "2025-12", "to": "2025-11"}, {"to": "soon"}):
        body = {"draft": msgspec.json.decode(encode(DRAFT)), **wrong}
        with (
            serve_api(add_previews(new_api("status"), topics), "status"),
            pytest.raises(RequestRefused) as refused,
        ):
            STATUS.call(COMPARE_TERMS, body=body)
        assert (refused.value.status, wrong["to"] in str(refused.value)) == (422, True)
    assert "no plan tin" in compare(instance, plan="tin").problem


def test_polls_that_alternate_between_instances_end_with_a_new_result_or_its_problem(monkeypatch):
    rows = [Comparison("2025-11", account, "CHF", Figures(), Figures(1)) for account in ("old", "new")]
    outcome = rows[:1]

    def compare_slowly(*_):
        time.sleep(0.5)
        if not outcome:
            raise OperatorError("The journal is gone.")
        return outcome, []

    monkeypatch.setattr(what_if_api, "compare_terms", compare_slowly)
    monkeypatch.setattr(what_if_api, "KafkaJournal", lambda _: None)
    monkeypatch.setattr(what_if_api, "_WAIT_S", 0.1)
    first, second = (TestClient(add_previews(FastAPI(), KafkaSettings())) for _ in range(2))
    assert compare(second).found == rows[:1]
    outcome = rows[1:]
    assert compare(first, second).found == rows[1:]
    compare(second)  # lets the other instance finish
    outcome = []
    assert compare(first, second).problem == "The journal is gone."


def test_a_preview_may_be_larger_than_other_requests(status, topics, tmp_path):
    spans = [
        ObservedSpan("T-9", NOW - HOUR * hour, NOW - HOUR * (hour - 1), "up") for hour in range(1, 30_000)
    ]
    assert len(msgspec.json.encode(spans, enc_hook=int)) > MAX_BODY_BYTES
    with migrated_database("sqlite", tmp_path, DATABASE) as engine:
        api = build_api(
            engine, TOKEN, lambda: NOW, lambda: new_projection().config, AddressRules(), list, list, []
        )
        with serve_api(add_previews(api, topics), "status"):
            [whole] = preview_import(STATUS, BILLING, spans, NOW).plan.corrections
    assert (whole.starts_at, whole.ends_at) == (spans[-1].starts_at, NOW)
