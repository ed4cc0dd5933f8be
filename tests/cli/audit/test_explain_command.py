"""`garant explain` on a real broker, and the probe results that it finds there."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

from cli.archive.read_archive import read_since
from cli.archive.storage import Storage
from cli.archive.write_archive import write_archive
from cli.main import app
from garant.client.status.explanations import ConfirmedChange, JournalledEvent, Vote
from garant.events import (
    Check,
    CheckOutcome,
    DowntimeCorrected,
    Event,
    ProbeResult,
    ProbeResults,
    TargetDeclared,
    TargetStateChanged,
)
from garant.events.codec import encode
from garant.time import MINUTE, Instant, parse_instant
from services.audit.explanations.probe_evidence import MAX_FAILURES, find_evidence
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import CREDITS, PROBE_RESULTS
from tests.kit.ordered_producer import ordered_producer
from tests.services.audit.kit.example_journal import (
    OUTAGE,
    UPTIME,
    Publish,
    credits,
    journal,
    october_with_outages,
)
from tests.system.faults.two_outages import delete_records

pytestmark = pytest.mark.smoke

FIRST = parse_instant("2026-10-10T00:00:00.000Z")

PublishJournal = Callable[[Sequence[Record]], None]


def explain(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["explain", *arguments])


def test_a_credit_is_explained_and_proved_in_text_and_in_json(
    publish: Publish, publish_journal: PublishJournal
) -> None:
    records = journal(october_with_outages())
    publish_journal(records)
    for revisions in credits(records).values():
        for revision in revisions * 2:  # published twice, as by a service that was killed
            publish(CREDITS, revision.data)
    explained = explain(OUTAGE)
    assert explained.exit_code == 0, explained.output
    assert "replay agrees: 4 journal entries" in explained.stdout
    assert "read older ones from the archive" in " ".join(explained.stdout.split())
    assert all(len(line) <= 100 for line in explained.stdout.splitlines())
    document: dict[str, Any] = json.loads(explain(UPTIME, "--json").stdout)
    assert (document["credit"]["total"], document["replay_agrees"]) == ("3.29", True)
    assert document["figures"]["down_ms"] == 35 * 60 * MINUTE
    assert len(document["evidence"]) == 4
    assert (document["billing"], explained.stdout.count("Billing could not be asked")) == (None, 1)


def test_a_credit_with_other_bytes_than_the_replay_gives_is_exit_status_1(
    publish: Publish, publish_journal: PublishJournal
) -> None:
    records = journal(october_with_outages())
    (revision,) = credits(records)[OUTAGE]
    publish_journal(records)
    publish(CREDITS, revision.data.replace(b'"6.58"', b'"9.87"'))
    explained = explain(OUTAGE)
    assert explained.exit_code == 1
    assert "REPLAY DISAGREES" in explained.stdout


def test_an_unknown_credit_and_a_damaged_journal_are_errors_that_say_what_to_do(
    publish: Publish, publish_journal: PublishJournal
) -> None:
    assert "No credit has been granted yet" in str(explain(OUTAGE).exception)
    records = journal(october_with_outages())
    (revision,) = credits(records)[OUTAGE]
    publish(CREDITS, revision.data)
    assert str(explain("S-1/outage/2026-11").exception).endswith(f"\n  {OUTAGE}")
    publish_journal([records[0], records[1]._replace(value=b"torn")])
    assert "offset 1 is not a journal entry" in str(explain(OUTAGE).exception)


def slot_results(slot: int, failing: Sequence[str]) -> Iterator[Event]:
    for location in ("geneva", "lugano", "zurich"):
        for check in ("icmp", "tcp:443"):
            down = location in failing and check != "icmp"
            outcome, error = ("down", "refused") if down else ("up", None)
            yield ProbeResult("shop", check, location, Instant(slot), outcome, 900, error)  # type: ignore[arg-type]


def change_caused_by_last_result(settings: KafkaSettings) -> JournalledEvent:
    """The target is down from the first slot on, which the second slot confirmed."""
    last = max(read_topic(settings, PROBE_RESULTS), key=lambda record: record.offset)
    changed = TargetStateChanged("shop", FIRST, "down", Instant(FIRST + MINUTE), ())
    return JournalledEvent(0, FIRST, f"{PROBE_RESULTS.name}/{last.partition}/{last.offset}/0", changed)


def evidence(settings: KafkaSettings, change: JournalledEvent, archive: str | None = None) -> ConfirmedChange:
    (found,) = find_evidence(settings, [change], None if archive is None else partial(read_since, archive))
    return found


def test_the_votes_of_the_confirming_slots_are_counted_and_the_first_failures_shown(
    topics: KafkaSettings,
) -> None:
    """Results of other slots, repeated results and those after the change are left out."""
    checks = (Check("icmp", False), Check("tcp:443", True))
    declared = TargetDeclared("shop", "Shop", 60, checks, ("geneva", "lugano", "zurich"), 2, 2, FIRST)
    before = [
        declared,
        *slot_results(FIRST - MINUTE, ()),
        *slot_results(FIRST, ("geneva", "lugano")),
        *slot_results(FIRST, ("geneva", "lugano")),
        *slot_results(FIRST + MINUTE, ("geneva", "lugano", "zurich")),
    ]
    asyncio.run(publish_events(topics, before, "/test"))
    change = change_caused_by_last_result(topics)
    late = ProbeResult("shop", "icmp", "bern", Instant(FIRST + MINUTE), "down", None, "timeout")
    asyncio.run(publish_events(topics, [late], "/test"))
    found = evidence(topics, change)
    assert found.note is None
    assert found.votes == (
        Vote("icmp", "geneva", "up", 2),
        Vote("icmp", "lugano", "up", 2),
        Vote("icmp", "zurich", "up", 2),
        Vote("tcp:443", "geneva", "down", 2),
        Vote("tcp:443", "lugano", "down", 2),
        Vote("tcp:443", "zurich", "down", 1),
        Vote("tcp:443", "zurich", "up", 1),
    )
    assert [(one.slot, one.location) for one in found.failures] == [
        (FIRST, "geneva"),
        (FIRST, "lugano"),
        *((FIRST + MINUTE, location) for location in ("geneva", "lugano", "zurich")),
    ]
    assert len(found.failures) <= MAX_FAILURES


def test_results_that_kafka_has_deleted_are_read_from_the_archive(
    topics: KafkaSettings, tmp_path: Path
) -> None:
    results = tuple(
        CheckOutcome(target, "tcp:443", "down", None, "refused") for target in ("shop", "another")
    )
    producer = ordered_producer(topics.bootstrap)
    for slot in (FIRST, Instant(FIRST + MINUTE)):
        data = encode(ProbeResults("zurich", slot, results))
        producer.send(topics.topic(PROBE_RESULTS), data, partition=1)
    producer.close()
    change = change_caused_by_last_result(topics)
    found = evidence(topics, change)
    assert found.votes == (Vote("tcp:443", "zurich", "down", 2),)

    archive = str(tmp_path / "archive")
    write_archive(topics, Storage(archive), "0", FIRST, print)
    asyncio.run(delete_records(topics, PROBE_RESULTS, 1, 2))
    note = evidence(topics, change).note
    assert note is not None
    assert "--archive" in note
    assert evidence(topics, change, archive) == found


def test_a_state_that_a_person_stated_has_no_probe_results(topics: KafkaSettings) -> None:
    changed = TargetStateChanged("shop", FIRST, "down", Instant(FIRST + MINUTE), ())
    found = evidence(topics, JournalledEvent(0, FIRST, "uptime.changes/0/0/0", changed))
    assert (found.votes, found.failures) == ((), ())
    assert found.note is not None
    assert "published by a person" in found.note


def test_a_month_and_a_credit_are_explained_as_the_journal_knew_them(
    publish: Publish, publish_journal: PublishJournal
) -> None:
    """Without a status service, as for an auditor. A correction on 20 November takes October's outages
    away."""
    first, last, at = (parse_instant(f"2026-{day}T00:00:00Z") for day in ("10-01", "11-01", "11-20"))
    correction = DowntimeCorrected("shop", first, last, "up", "our probes were wrong", "olga", at)
    records = journal([*october_with_outages(), ("2026-11-20T00:00:00.000Z", correction)])
    publish_journal(records)
    for revision in (one for revisions in credits(records).values() for one in revisions):
        publish(CREDITS, revision.data)
    before = "--as-of", "2026-11-19T23:59:59Z"
    today, then = (" ".join(explain("A-1", "10/2026", *more).stdout.split()) for more in ((), before))
    assert today.startswith("Account A-1, October 2026: No credit under the terms.")
    assert " ".join(explain("A-1", "2026-10", "--full-replay").stdout.split()) == today
    assert "removed by a correction. (our probes were wrong · olga)" in today
    assert "as of 20 Nov 2026, 00:59:59: Earned under the terms: CHF 9.87." in then
    assert (f"garant explain {OUTAGE}" in then, "correction" in then) == (True, False)
    documents = [json.loads(explain(OUTAGE, "--json", *more).stdout) for more in ((), before)]
    assert [(one["credit"]["total"], one["replay_agrees"]) for one in documents] == [
        ("0.00", True),
        ("6.58", True),
    ]
    open_month = explain(UPTIME, "--as-of", "2026-10-20T00:00:00Z")
    assert (open_month.exit_code, "No credit for uptime yet" in open_month.stdout) == (1, True)
    assert "knows no account" in str(explain("A-1", "--as-of", "2026-01-01T00:00:00Z").exception)
    assert (
        explain("A-1", "--as-of", "2099-01-01T00:00:00Z").exit_code
        == explain(UPTIME, "2026-10").exit_code
        == 2
    )
    listed = (
        CliRunner().invoke(app, ["events", "--subscription", "S-1", "--type", "adjusted", "--json"]).stdout
    )
    assert [json.loads(line)["event"]["total"] for line in listed.splitlines()] == ["0.00", "0.00"]
