"""Converts an installation of format 1 into a new one beside it. Each step can be repeated."""

from __future__ import annotations

from collections import deque
from contextlib import nullcontext
from pathlib import Path

from msgspec import Struct

from cli.archive.archived_topics import ArchivedTopics
from cli.archive.manifest import Manifest, find_manifest
from cli.archive.storage import Storage
from cli.archive.topic_source import KafkaTopics, TopicSource
from cli.archive.write_archive import Report
from cli.format1.agent_folders import convert_agent_folder
from cli.format1.brokers import open_new_kafka, open_old_kafka
from cli.format1.converted_archive import write_converted_archive
from cli.format1.converted_history import ConvertedHistory, convert_history
from cli.format1.databases import Total, compare_totals, convert_databases
from cli.format1.homes import fill_home
from cli.format1.new_topics import fill_topics, holds_history, mark_unfinished
from cli.format1.old_backup import OldBackup
from cli.format1.old_topics import NotConverted
from cli.local.run_state import lock_home, read_run
from garant.time import format_instant
from shared.clock import wall_clock
from shared.runtime.failpoints import failpoint
from shared.topics import JOURNAL, PROBE_RESULTS, SLA_STATE

_LAST_OFFSETS = 100
"""How many final offsets to search for a partition's last record. Transaction markers may follow it."""
_BEGIN_ANEW = "Choose another --to-home, --to-prefix, --to-archive and databases, or delete what is there."


class Plan(Struct, frozen=True):
    """Where the old installation is, and where the new one goes. Databases are URLs by service name."""

    home: Path
    databases: dict[str, str]
    backup: OldBackup | None
    new_home: Path
    new_databases: dict[str, str]
    new_prefix: str
    archive: str


class Outcome(Struct, frozen=True):
    """The result of an upgrade. `partitions` has the partition counts as environment variables. `is_in_use`
    means that the new installation has already run, so its totals may have grown."""

    totals: list[Total]
    partitions: dict[str, str]
    is_in_use: bool

    @property
    def agrees(self) -> bool:
        return self.is_in_use or all(one.before == one.after for one in self.totals)


def upgrade(plan: Plan, report: Report) -> Outcome:
    """Converts whatever is not converted yet. If the old and new totals differ, the new topics are not
    filled, and stay marked as unfinished. Raises OperatorError, and the errors of Kafka's clients."""
    if (run := read_run(plan.home)) is not None:
        raise NotConverted(f"Garant still runs in {plan.home} (pid {run.pid}). Stop it first.")
    with (
        lock_home(plan.new_home),
        nullcontext(plan.backup) if plan.backup else open_old_kafka(plan.home, plan.new_home) as old,
    ):
        old.check_unchanged()
        report("replaying the journal")
        history = convert_history(old)
        counts = {
            "target_partitions": len(old.ranges[PROBE_RESULTS]),
            "account_partitions": len(old.ranges[JOURNAL]),
        }
        with open_new_kafka(plan.new_home) as broker:
            kafka = broker.model_copy(update={"prefix": plan.new_prefix, **counts})
            has_topics = holds_history(kafka)
            if has_topics:
                _check_holds(KafkaTopics(kafka), history, f"Kafka, with the prefix {kafka.prefix!r},")
            else:
                mark_unfinished(kafka)
            report("converting the databases")
            convert_databases(plan.databases, plan.new_databases, history)
            failpoint("upgrade.databases-converted")
            manifest = _write_archive(plan, history, report)
            outcome = Outcome(
                compare_totals(plan.databases, plan.new_databases),
                {f"GARANT_KAFKA_{name.upper()}": str(count) for name, count in counts.items()},
                has_topics and _is_in_use(KafkaTopics(kafka)),
            )
            if not outcome.is_in_use:
                _convert_files(plan, outcome, report)
            if outcome.agrees and not has_topics:
                report("writing the new topics")
                fill_topics(kafka, Storage(plan.archive), manifest, report)
            return outcome


def _write_archive(plan: Plan, history: ConvertedHistory, report: Report) -> Manifest:
    storage = Storage(plan.archive)
    if (manifest := find_manifest(storage)) is not None:
        _check_holds(ArchivedTopics(plan.archive), history, f"The archive {plan.archive}")
        return manifest
    began_at = plan.backup.began_at if plan.backup else format_instant(wall_clock())
    return write_converted_archive(history, storage, began_at, report)


def _convert_files(plan: Plan, outcome: Outcome, report: Report) -> None:
    fill_home(plan.home, plan.new_home, outcome.partitions)
    for folder in sorted(plan.home.glob("probe/*/")):
        count = convert_agent_folder(folder, plan.new_home / "probe" / folder.name)
        report(f"agent {folder.name}: {count:,} results wait for Kafka")


def _check_holds(new: TopicSource, history: ConvertedHistory, name: str) -> None:
    """Raises NotConverted unless `new` was converted from this `history`. The check compares the last record
    of each old partition, and skips a partition if retention has deleted that record from `new`."""
    for topic, ranges in history.old.ranges.items():
        kept = new.ranges(topic)
        for number, (_, end) in ranges.items():
            for last in deque(history.read(topic, number, max(end - _LAST_OFFSETS, 0)), maxlen=1):
                if number in kept and last.offset < kept[number][0].start:
                    continue
                is_there = number in kept and last.offset < kept[number][-1].stop
                found = next(new.read_partition(topic, number, last.offset), None) if is_there else None
                if found is None or found.value != last.value:
                    raise NotConverted(
                        f"{name} has a history that differs at {topic.name}/{number}: it belongs to another "
                        f"installation, or the old one has run since it was converted. {_BEGIN_ANEW}"
                    )


def _is_in_use(new: TopicSource) -> bool:
    """Whether the new SLA service has ever run, judging by the snapshots that no other process writes."""
    return any(kept[-1].stop for kept in new.ranges(SLA_STATE).values())
