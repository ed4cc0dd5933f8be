"""Parquet files give every record back byte for byte, and take little room."""

from __future__ import annotations

import random
import subprocess
import sys
from collections.abc import Iterator, Sequence

import duckdb
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cli.archive.record_files import ArchivedRecord, RecordWriter, read_records
from garant.events import CheckOutcome, ProbeResult, ProbeResults
from garant.events.codec import encode
from garant.time import MINUTE, Instant
from shared.kafka.cloudevents import event_headers
from tests.kit.effort import tries

FIRST = 1_798_000_000_000
MAX_BYTES_PER_RESULT = 5


def write_file(records: Sequence[ArchivedRecord], *, results: bool) -> bytes:
    writer = RecordWriter(results=results)
    for record in records:
        writer.add(record)
    return writer.finish()


def day_of_results(slots: int) -> Iterator[ArchivedRecord]:
    """What agents at three locations publish for 250 targets, whose round-trip times vary by a sixth."""
    rng = random.Random(1)
    usual_us = {f"server-{number:04}.example.ch": rng.lognormvariate(9.8, 0.8) for number in range(250)}
    for slot in range(slots):
        for location in ("geneva", "lugano", "zurich"):
            at = Instant(FIRST + slot * MINUTE)
            results = tuple(
                CheckOutcome(target, "tcp:443", "down", None, "timed out after 5 s")
                if rng.random() < 0.002
                else CheckOutcome(target, "tcp:443", "up", int(usual * rng.lognormvariate(0, 0.15)), None)
                for target, usual in usual_us.items()
            )
            value = encode(ProbeResults(location, at, results))
            time_ms = at + rng.randrange(5_000)
            headers = event_headers(
                value, type_name="ProbeResults", source=f"/garant/probe/{location}", time_ms=time_ms
            )
            encoded = tuple((name, text.encode()) for name, text in headers.items())
            yield ArchivedRecord(slot * 3, time_ms, None, value, encoded)


@pytest.mark.slow
def test_a_result_takes_at_most_five_bytes() -> None:
    records = list(day_of_results(slots=240))
    data = write_file(records, results=True)
    assert len(data) / (250 * len(records)) <= MAX_BYTES_PER_RESULT


RESULT = CheckOutcome("shop", "icmp", "up", 900, None)
UNUSUAL_VALUES = {
    "no value": None,
    "an empty value": b"",
    "no JSON": b"\xff\x00",
    "missing fields": b'{"type":"ProbeResult","check":"icmp","target":"shop"}',
    "white space": encode(ProbeResults("zurich", Instant(FIRST), (RESULT,))).replace(b":", b": "),
    "no results": encode(ProbeResults("zurich", Instant(FIRST), ())),
    "a result by itself": encode(
        ProbeResult("shop", "icmp", "zurich", Instant(FIRST), "down", None, "refused")
    ),
    "a negative time": encode(ProbeResult("shop", "icmp", "zurich", Instant(FIRST), "up", -5, None)),
    "a number of many digits": encode(
        ProbeResult("shop", "icmp", "zurich", Instant(FIRST), "up", -(10**30), None)
    ),
}


@pytest.mark.parametrize("value", UNUSUAL_VALUES.values(), ids=UNUSUAL_VALUES)
def test_unusual_records_among_results_keep_their_bytes(value: bytes | None) -> None:
    usual = encode(ProbeResults("zurich", Instant(FIRST), (RESULT, RESULT)))
    records = [
        ArchivedRecord(0, FIRST, None, usual, (("ce_type", b"garant.ProbeResults"),)),
        ArchivedRecord(1, FIRST, b"shop", value, ()),
        ArchivedRecord(2, FIRST, None, usual, (("x", None),)),
        ArchivedRecord(7, FIRST, b"", usual, (("x", b"1"), ("x", b"2"))),
    ]
    data = write_file(records, results=True)
    assert list(read_records(data)) == records
    assert list(read_records(data, 2)) == records[2:]


some_bytes = st.none() | st.binary(max_size=5) | st.text(max_size=5).map(str.encode)


@pytest.mark.slow
@settings(max_examples=tries(60), deadline=None)
@given(
    contents=st.lists(
        st.tuples(
            st.integers(0, 2**41),
            some_bytes,
            some_bytes,
            st.lists(st.tuples(st.text(max_size=3), some_bytes), max_size=3).map(tuple),
        ),
        max_size=5,
    ),
    results=st.booleans(),
)
def test_any_record_is_given_back_as_it_was(
    contents: list[tuple[int, bytes | None, bytes | None, tuple[tuple[str, bytes | None], ...]]],
    results: bool,
) -> None:
    records = [ArchivedRecord(offset, *content) for offset, content in enumerate(contents)]
    assert list(read_records(write_file(records, results=results))) == records


def test_duckdb_reads_the_columns(tmp_path_factory: pytest.TempPathFactory) -> None:
    file = tmp_path_factory.mktemp("archive") / "results.parquet"
    file.write_bytes(write_file(list(day_of_results(slots=2)), results=True))
    rows = duckdb.read_parquet(str(file)).filter("location = 'geneva'").fetchall()
    assert len(rows) == 2 * 250


def test_reading_starts_no_thread_that_could_abort_the_process_at_its_exit() -> None:
    script = (
        "import sys, psutil; from cli.archive.record_files import read_records\n"
        "before = psutil.Process().num_threads()\n"
        "print(len(list(read_records(sys.stdin.buffer.read()))), psutil.Process().num_threads() - before)"
    )
    data = write_file([ArchivedRecord(0, FIRST, b"shop", b"{}", ())], results=False)
    assert subprocess.check_output([sys.executable, "-c", script], input=data).split() == [b"1", b"0"]
