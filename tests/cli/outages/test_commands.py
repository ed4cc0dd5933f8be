"""`garant outage import` and `garant target correct` against running services: no credit follows that the
preview did not show."""

from __future__ import annotations

import json
from collections import Counter
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from aiokafka.errors import KafkaConnectionError

from cli.outages import review
from garant.client import STATUS, ServiceAway
from garant.errors import OperatorError
from garant.events import TargetObserved, TargetStateChanged
from garant.events.codec import decode_credit, decode_event
from garant.money import format_amount
from garant.time import DAY, MINUTE, parse_instant
from services.audit.previews.credit_preview import preview_credits
from services.sla.runtime.journal import has_reached_rules
from services.sla.runtime.journal_entries import RULES as RULES_HEADER
from shared.clock import wall_clock
from shared.imports.outages.targets import read_known_targets
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.cloudevents import IMPORTED
from shared.topics import CREDITS, UPTIME_CHANGES
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.cli.kit.outage_imports import billing, count_records, subscription
from tests.kit.waiting import eventually
from tests.services.sla.kit.service import SlaProcess, credits_by_name, values
from tests.services.status.kit.targets import SHOP, publish
from tests.shared.kit.outage_tables import MIXED, incident, update

__all__ = ["billing"]

TABLE = """target,start,end,reason
shop,2025-03-04 09:00,2025-03-04 09:05,restart
shop,2025-05-10 00:00,2025-05-11 06:00,disk full
mail,2025-05-10 00:10,2025-05-11 05:00,disk full
mail,2025-07-01 08:00,2025-07-01 13:00,
"""
PERIOD = ("--observed-from", "1.1.2025", "--observed-until", "31.10.2025", "--zone", "UTC")
SHORT = ("--from", "2025-03-04T09:00:00Z", "--until", "2025-03-04T09:05:00Z", "--reason", "restart")


def test_the_credits_that_follow_are_those_that_were_shown(billing, topics, tmp_path, monkeypatch):
    since = parse_instant("2025-10-01T00:00:00Z")
    publish(topics, *(TargetStateChanged(name, since, "up", since, ()) for name in ("shop", "mail")))
    publish(topics, subscription(1, "shop"), subscription(2, "shop", "mail"), subscription(3, "mail"))
    file = tmp_path / "outages.csv"
    file.write_text(TABLE)
    eventually(lambda: run("target correct mail up", *SHORT, "--dry-run").exit_code == 0)

    alone = garant("target correct shop down", *SHORT, "--dry-run")
    assert "uptime 0.000 %" in alone
    assert "Total: CHF +6.58, of which 6.58 on hold" in alone
    assert "--observed-from" in alone

    shown = garant_json("outage import", str(file), *PERIOD, "--dry-run")  # no SLA service has run yet
    promised = {one["credit"]: one["after"] for one in shown["credits"]}
    assert promised == {
        "S-1/outage/2025-05-10T00:00:00.000Z": "6.58",
        "S-2/outage/2025-05-10T00:00:00.000Z": "6.58",
        "S-2/uptime/2025-07": "3.29",
        "S-3/outage/2025-05-10T00:10:00.000Z": "6.58",
        "S-3/uptime/2025-07": "3.29",
    }
    assert shown["totals"] == [
        {"currency": "CHF", "difference": "26.32", "held": "26.32", "expected": "0.00"}
    ]
    assert (shown["imported"], shown["unrecorded_events"] > 0) == (False, True)

    sla = SlaProcess(tmp_path / "sla.log")
    try:
        with monkeypatch.context() as terminal:
            terminal.setattr(review, "is_interactive", lambda: True)
            assert run("outage import", str(file), *PERIOD, typed="n\n").exit_code == 1
            assert run("target correct shop down", *SHORT, typed="n\n").exit_code == 1
            assert count_records(topics) == 2
            done = garant("outage import", str(file), *PERIOD, typed="y\n").partition("Imported.")[2]
            assert ("credit paid-before" in done, "credit release-all --imported" in done) == (True, True)
        eventually(lambda: credits_by_name(topics) == promised)
        granted = [decode_credit(value) for value in values(topics, CREDITS)]
        assert sorted(one.credit for one in granted) == sorted(promised)
        batches = [getattr(decode_event(value), "batch", None) for value in values(topics, UPTIME_CHANGES)]
        assert [(batch.size, count) for batch, count in Counter(filter(None, batches)).items()] == [(6, 6)]
        held = {one["credit"] for one in shown["credits"] if one["held"]}
        assert read_imported(topics) == held == set(promised)

        count = count_records(topics)
        assert "nothing to import" in garant("outage import", str(file), *PERIOD)
        assert count_records(topics) == count

        latecomer = subscription(4, "mail")
        later = {
            one.credit: format_amount(one.after)
            for one in preview_credits(topics, [latecomer], wall_clock()).changes
        }
        assert len(later) == 2
        publish(topics, latecomer)
        eventually(lambda: credits_by_name(topics) == promised | later)
        assert read_imported(topics) == set(promised | later)

        file.write_text(TABLE.replace("07-01 13:00", "07-01 09:00"))
        mended = garant_json("outage import", str(file), *PERIOD)
        assert [(one["change"], one["month"]) for one in mended["credits"]] == 3 * [("withdrawn", "2025-07")]
        eventually(lambda: not any("uptime" in name for name in credits_by_name(topics)))
    finally:
        sla.kill()

    file.write_text(TABLE.replace("mail,", "mial,"))
    assert "there is no target 'mial'" in refusal("outage import", str(file), *PERIOD)
    monkeypatch.delenv("GARANT_KAFKA_BOOTSTRAP")  # a script that can only reach the status service
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    corrected = run("target correct shop down", *SHORT)
    assert (corrected.exit_code, corrected.stdout.splitlines()[0]) == (0, "target: shop")
    assert "cannot be shown" not in corrected.stderr
    assert "credit" in garant("target correct shop up", *SHORT, "--dry-run").lower()

    with patch("cli.outages.review.fetch_preview", side_effect=ServiceAway("Kafka cannot be read")):
        assert "Kafka cannot be read" in refusal("target correct shop up", *SHORT, "--dry-run")
        corrected = run(
            "target correct shop up",
            "--from",
            "2025-10-02T00:00:00Z",
            "--until",
            "2025-10-02T00:05:00Z",
            "--reason",
            "Wrong",
        )
    assert (corrected.exit_code, "cannot be shown" in corrected.stderr) == (0, True)


def test_an_open_incident_ends_where_garant_measured_and_a_later_export_corrects_it(
    billing, topics, tmp_path
):
    since = parse_instant("2025-10-30T00:00:00Z")
    publish(topics, TargetStateChanged("shop", since, "up", since, ()), subscription(1, "shop"))
    publish(topics, TargetObserved("shop", parse_instant("2025-11-02T00:00:00Z")))
    file = tmp_path / "incidents.csv"
    table = "name,status,started_at,resolved_at\nshop,{},2025-10-28T00:00:00Z,{}"
    file.write_text(table.format("Started", "null"))
    eventually(lambda: run("outage import", str(file), *PERIOD, "--dry-run").exit_code == 0)
    assert "still open" in garant_json("outage import", str(file), *PERIOD, "--dry-run")["notes"][0]
    shown = garant("outage import", str(file), *PERIOD)
    assert "still open" in shown
    assert "S-1" in shown

    file.write_text(table.format("Resolved", "2025-10-28T00:05:00Z"))
    mended = garant_json("outage import", str(file), *PERIOD)
    assert (mended["notes"], mended["targets"][0]["replaced_ms"]) == ([], 2 * DAY - 5 * MINUTE)
    assert [one["change"] for one in mended["credits"]] == ["withdrawn"]


def test_pages_from_statuspage_are_imported_only_with_an_answer_on_partial_outages(billing, topics, tmp_path):
    since = parse_instant("2025-10-30T00:00:00Z")
    publish(topics, TargetStateChanged("shop", since, "up", since, ()), subscription(1, "shop"))
    first, second = tmp_path / "1.json", tmp_path / "2.json"
    first.write_text(json.dumps([MIXED]))
    second.write_text(json.dumps([incident(update("08:00"), name="Logins fail")]))
    command = ("outage import", str(first), str(second), *PERIOD, "--target", "Shop=shop")
    eventually(lambda: run(*command, "--count-partial", "--dry-run").exit_code == 0)

    asked = run(*command, "--yes")
    assert (asked.exit_code, count_records(topics)) == (1, 1)
    assert "2 h in major outages, or 3 h with partial outages" in asked.stdout
    assert "no component is named:\n  2025-03-04 08:00+00:00, major, 12 h: Logins fail" in asked.stdout
    assert garant_json(*command, "--count-partial", "--dry-run")["targets"][0]["down_ms"] == 180 * MINUTE
    done = garant_json(*command, "--no-count-partial")
    assert (done["imported"], done["targets"][0]["down_ms"]) == (True, 120 * MINUTE)
    assert [len(one["incidents"]) for one in done["noted_incidents"]] == [1, 1]
    second.write_text(TABLE)
    assert "one at a time" in run(*command).stderr


def test_a_file_may_name_a_target_that_was_removed_since(billing):
    for name in ("API server", "App server"):
        STATUS.post("/targets", SHOP | {"name": name, "target": None})
    STATUS.request("DELETE", "/targets/api-server?force=true")
    assert read_known_targets(STATUS).find("API server") == "api-server"


def test_a_failure_while_the_snapshot_is_read_does_not_stand_in_the_way_of_a_correction(topics, monkeypatch):
    def fail(*_):
        raise KafkaConnectionError

    monkeypatch.setattr("services.audit.replay.present_history.restore_history", fail)
    with pytest.raises(OperatorError, match="cannot be read"):  # a correction goes on after this one
        preview_credits(topics, [subscription(1, "shop")], wall_clock())


@pytest.mark.parametrize(("rules", "expected"), [([], True), (["5"], False), (["5", "6"], True)])
def test_an_import_has_no_batches_while_an_earlier_release_may_write_the_journal(rules, expected):
    records = [Record(0, at, 0, None, b"", {RULES_HEADER: one}) for at, one in enumerate(rules)]
    journal = SimpleNamespace(
        partition_sizes=lambda: {0: len(records)}, read_partition=lambda _, start: records[start:]
    )
    assert has_reached_rules(journal, 6) is expected


def read_imported(topics):
    return {decode_credit(one.value).credit for one in read_topic(topics, CREDITS) if IMPORTED in one.headers}
