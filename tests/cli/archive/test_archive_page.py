"""The queries in docs/reference/archive.md answer what the page says, with DuckDB alone."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

import duckdb
import pytest

from cli.archive.manifest import ArchivedPartition, Manifest, write_manifest
from cli.archive.partition_writer import PartitionWriter
from cli.archive.record_files import EMPTY_DIGEST, ArchivedRecord
from cli.archive.storage import Storage
from garant.events import CheckOutcome, ProbeResults, TargetStateChanged
from garant.events.codec import encode
from garant.time import MINUTE, Instant, parse_instant
from shared.topics import CREDITS, PROBE_RESULTS, UPTIME_CHANGES, Topic
from tests.services.audit.kit.example_journal import OUTAGE, credits, journal, october_with_outages

PAGE = Path(__file__).parents[3] / "docs" / "reference" / "archive.md"
QUESTION, CHECKSUMS = re.findall(r"```sql\n(.*?)```", PAGE.read_text(), re.S)
BEGAN = parse_instant("2026-10-10T00:00:00.000Z")


def records(*events: tuple[str, bytes]) -> list[ArchivedRecord]:
    return [
        ArchivedRecord(offset, int(BEGAN), None, value, (("ce_type", f"garant.{name}".encode()),))
        for offset, (name, value) in enumerate(events)
    ]


def results(slot: int, error: str | None) -> tuple[str, bytes]:
    outcome = "up" if error is None else "down"
    found = tuple(CheckOutcome(target, "icmp", outcome, None, error) for target in ("other", "shop"))
    return "ProbeResults", encode(ProbeResults("zurich", Instant(slot), found))


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An archive with a credit for an outage, and the results around its first slot."""
    storage, partitions = Storage(str(tmp_path)), []
    (revision,) = credits(journal(october_with_outages()))[OUTAGE]
    change = TargetStateChanged("shop", BEGAN, "down", Instant(BEGAN + MINUTE), ())
    contents: Sequence[tuple[Topic, list[ArchivedRecord]]] = [
        (CREDITS, records(("CreditGranted", revision.data))),
        (UPTIME_CHANGES, records(("TargetStateChanged", encode(change)))),
        (
            PROBE_RESULTS,
            records(
                *(
                    results(BEGAN + number * MINUTE, "refused" if number >= 0 else None)
                    for number in range(-2, 4)
                )
            ),
        ),
    ]
    for topic, content in contents:
        writer = PartitionWriter(
            storage, topic, ArchivedPartition(topic.name, 0, 0, 0, EMPTY_DIGEST, None, ()), 0
        )
        for record in content:
            writer.add(record)
        partitions.append(writer.finish(0, len(content)))
    write_manifest(storage, Manifest(1, "0", "2026-10-11T00:00:00.000Z", {}, tuple(partitions)))
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_the_results_behind_a_credit_are_found(archive: Path) -> None:
    rows = duckdb.sql(QUESTION).fetchall()
    assert [row[0].timestamp() * 1_000 for row in rows] == [BEGAN, BEGAN + MINUTE]
    assert {row[1:] for row in rows} == {("zurich", "shop", "icmp", "down", "refused")}


@pytest.mark.needs("sha256sum")
def test_checksums_are_checked_without_garant(archive: Path) -> None:
    duckdb.execute(CHECKSUMS)
    (file,) = archive.glob("sla.credits/*/*.parquet")
    check = ["sha256sum", "--check", "--strict", "checksums.txt"]
    assert subprocess.run(check).returncode == 0
    file.write_bytes(b"damaged")
    assert subprocess.run(check).returncode == 1
