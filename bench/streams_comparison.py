"""Compares the uptime worker with Kafka Streams, in probe results a second.

Both read the same records from the same broker, in turn, each in a fresh process. Kafka Streams runs
kafka_streams/Vote.java: exactly-once, RocksDB with its cache, one stream thread, and a far simpler vote than
ours. Only the second half of its run counts, so that the JVM is warm. All of the worker's run counts, up to
its last snapshot. Both must find the targets that were down. Without a JDK nothing is measured.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import uuid
from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path

from kafka import KafkaAdminClient
from rich.console import Console

from bench import throughput
from bench.row import Row
from bench.throughput import Line, _median, _round, alone
from bench.workload import CHECKS, LOCATIONS, OUTAGE_EVERY
from cli.local.jars import JarsUnavailable, fetch_jars
from garant.events import TargetStateChanged
from garant.events.codec import decode_event
from shared.kafka.blocking_reader import read_topic
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES
from tests.kit.broker import running_broker

RESULTS: Mapping[int, int] = {250: 10_000_000, 1: 3_000_000}
"""How many results are read, by the size of their records."""
_SOURCES = Path(__file__).with_name("kafka_streams")
_FEWEST_SLOTS = 40
"""With fewer, the fleet has no whole outage."""
_WITHIN_S = 600


def measure(
    settings: KafkaSettings, results: Mapping[int, int] = RESULTS, rounds: int = 3, targets: int = 1_000
) -> Iterator[Line]:
    """For each size of records, appends the results and lets both process them `rounds` times. The last line
    of each size has the ratio of the medians, or says why there is none."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            java = _compile(Path(folder))
        except (FileNotFoundError, JarsUnavailable) as error:
            for size in results:
                yield {"part": "streams", "record_size": size, "not_measured": str(error)}
            return
        for size, count in results.items():
            own = settings.model_copy(update={"prefix": f"{settings.prefix}of-{size}-"})
            slots = max(_FEWEST_SLOTS, count // (targets * len(LOCATIONS) * len(CHECKS)))
            ensure_topics(own)
            appended = alone(throughput.append, own, targets, slots, size)["results"]
            ours, theirs = [], []
            for number in range(1, rounds + 1):
                ours.append(_run_worker(_round(own, f"worker-{number}-"), appended))
                theirs.append(_run_streams(_round(own, f"streams-{number}-"), appended, java))
                for line in (ours[-1], theirs[-1]):
                    if line["targets_down"] != len(range(0, targets, OUTAGE_EVERY)):
                        raise AssertionError(f"other targets were found down than the fleet has: {line}")
                    yield {"record_size": size, "round": number, **line}
            worker, streams = _median(ours, "per_second"), _median(theirs, "per_second")
            yield {
                "part": "streams",
                "record_size": size,
                "results": appended,
                "worker": round(worker),
                "streams": round(streams),
                "ratio": round(worker / streams, 2),
                "ratio_with_warm_up": round(worker / _median(theirs, "with_warm_up_per_second"), 2),
            }


def rows(line: Line) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "streams":
        return []
    size = line["record_size"]
    what = "One result in each record" if size == 1 else f"{size} results in each record"
    if "not_measured" in line:
        return [Row(what, f"not measured: {line['not_measured']}")]
    speeds = f"Garant applies {line['worker']:,} results a second and Kafka Streams {line['streams']:,}"
    return [Row(what, f"{speeds}, a ratio of {line['ratio']:.2f}")]


def _compile(folder: Path) -> list[str]:
    """Returns the command that runs Vote.java. Raises FileNotFoundError and JarsUnavailable."""
    if (javac := shutil.which("javac")) is None:
        raise FileNotFoundError("there is no javac; install a JDK, 17 or later")
    jars = fetch_jars(_SOURCES / "jars.lock", Console(stderr=True))
    path = os.pathsep.join(map(str, [folder, *jars]))
    subprocess.run([javac, "-cp", path, "-d", folder, _SOURCES / "Vote.java"], check=True)
    # Not `java_command`, which turns the optimising compiler off. RocksDB unpacks itself into the folder.
    return [str(Path(javac).resolve().with_name("java")), f"-Djava.io.tmpdir={folder}", "-cp", path, "Vote"]


def _run_worker(settings: KafkaSettings, results: int) -> Line:
    figures = alone(throughput.worker, settings, results)
    events = [decode_event(record.value or b"") for record in read_topic(settings, UPTIME_CHANGES)]
    down = {one.target for one in events if isinstance(one, TargetStateChanged) and one.state == "down"}
    return {"part": "streams-worker", **figures, "targets_down": len(down)}


def _run_streams(settings: KafkaSettings, results: int, java: list[str]) -> Line:
    topics = settings.topic(PROBE_RESULTS), settings.topic(UPTIME_CHANGES)
    with tempfile.TemporaryDirectory() as state:
        command = [*java, settings.bootstrap, f"{settings.prefix}vote", state, *topics, str(results)]
        printed = subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=_WITHIN_S).stdout
    return {"part": "streams-baseline", **json.loads(printed)}


def main() -> None:
    """Prints the raw lines, and then the rows."""
    prefix, found = f"bench-{uuid.uuid4().hex[:8]}-", []
    with (
        tempfile.TemporaryDirectory() as home,
        running_broker(Path(home) / "kafka", Console(stderr=True)) as bootstrap,
    ):
        try:
            for line in measure(KafkaSettings(bootstrap=bootstrap, prefix=prefix)):
                print(json.dumps(line), flush=True)
                found += rows(line)
        finally:
            with closing(KafkaAdminClient(bootstrap_servers=bootstrap)) as admin:
                admin.delete_topics([name for name in admin.list_topics() if name.startswith(prefix)])
    for row in found:
        print(f"{row.what}: {row.measured}")


if __name__ == "__main__":
    main()
