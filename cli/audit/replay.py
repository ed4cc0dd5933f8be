"""`garant replay`: replays a history, and prints every event that the SLA service emits for it.

It runs the service's own code, so the result is the same as in the service, byte for byte.
"""

from __future__ import annotations

import re
import shutil
import sys
from collections import deque
from collections.abc import Container, Iterable, Iterator, Sequence
from contextlib import nullcontext, suppress
from functools import partial
from io import FileIO
from itertools import islice
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, TYPE_CHECKING, get_args

import click
from msgspec import Raw, Struct

from cli.audit.late_facts import print_late_facts
from cli.audit.replay_progress import ReplayProgress
from cli.format1.events import decode_any_line
from cli.format1.locations import archive_option
from cli.terminal.options import processes_option
from garant.client.status.late_facts import LateFact
from garant.events import DecodedEntry, ProbeEvent
from garant.events.codec import (
    Undecodable,
    decode_entry,
    decode_entry_with_event,
    decode_probe_event,
    encode,
    encode_entry,
    line_as_entry,
)
from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection, journal_corrupted
from services.sla.projections.states.target_state import TargetState
from services.sla.projections.states.uptime_projection import apply_probe_event
from shared.runtime.rare_collections import rare_collections
from shared.user_input.lines import read_lines
from shared.user_input.text_files import TextUnreadable

if TYPE_CHECKING:  # a file is replayed without a Kafka client
    from shared.kafka.blocking_reader import Record

_PROBE_TYPE = re.compile(rb'"(TargetDeclared|ProbeResults?)"')
_PROBE_EVENTS = frozenset(get_args(ProbeEvent))
_BUFFER_BYTES = 256 * 1024
_EXAMPLE = '{"recorded_at": "2026-11-01T00:00:00.000Z", "event": {"type": ...}}'
_NO_MARKER = (
    'The file has no event {"type": "RulesCorrected"}, so it was replayed by the rules of Garant 0.6.0. '
    "If you wrote the file yourself, begin it with that event to get today's rules."
)

_Entry = tuple[bytes, DecodedEntry | None, bool | None]
"""A journal entry as (bytes, decoded form if known, `stated`). `stated` is True if the entry reports a
target's state from a source other than the probes, and None if the source is not known."""


class InvalidLine(ValueError):
    """A line of a replay file is invalid. The message begins with the line's number."""


@click.command()
@click.argument("file", required=False)
@click.option("--kafka", is_flag=True, help="Replay this installation's journal instead of a file.")
@archive_option(help="Replay the journal in this archive instead of a file.")
@click.option(
    "--from-snapshot",
    is_flag=True,
    help="With --kafka: resume from the SLA service's last snapshots, and verify them.",
)
@click.option(
    "--credits", "as_totals", is_flag=True, help="With a FILE: print each credit's total, not the events."
)
@click.option(
    "--late-facts", "with_late", is_flag=True, help="List what was recorded late, even outside a terminal."
)
@click.option("--inputs", is_flag=True, help="Print the journal's entries and their positions instead.")
@processes_option
def replay(
    file: str | None,
    kafka: bool,
    archive: str | None,
    from_snapshot: bool,
    processes: int | None,
    as_totals: bool = False,
    with_late: bool = False,
    inputs: bool = False,
) -> None:
    """Replay a history and print the resulting events.

    FILE has one journal entry a line, as JSON; - reads standard input. Events are printed as JSON, too.
    Standard error gets the digest of each partition: whoever replays the same history gets the same one. In
    a terminal it also lists what was recorded late. Exit status 2 if a line is invalid.
    """
    if [file is not None, kafka, archive is not None].count(True) != 1:
        raise click.UsageError("Give either a FILE (- for standard input), --kafka or --archive.")
    if from_snapshot and not kafka:
        raise click.UsageError("Only --kafka has snapshots.")
    if as_totals and file is None:
        raise click.UsageError("--credits needs a FILE. `garant credit list` has this installation's.")
    if inputs and (from_snapshot or as_totals or with_late):
        raise click.UsageError("--inputs has no results: omit --from-snapshot, --credits and --late-facts.")
    with_late = (
        with_late or as_totals or sys.stderr.isatty()
    )  # programs compare the digests on standard error
    out: IO[bytes] = sys.stdout.buffer
    if isinstance(out, FileIO) and (file is None or Path(file).is_file()):
        # With PYTHONUNBUFFERED, as in our images, each event would take a system call.
        out = open(out.fileno(), "wb", _BUFFER_BYTES, closefd=False)  # noqa: SIM115
    try:
        if file is None:
            _replay_journal(archive, from_snapshot, processes, out, with_late, inputs)
        else:
            path = None if file == "-" else Path(file)
            with path.open("rb", _BUFFER_BYTES) if path else nullcontext(sys.stdin.buffer) as lines:
                if inputs:
                    entries = enumerate(journal_entries(_read_lines(lines)))
                    out.writelines(_input_line(0, offset, entry) for offset, entry in entries)
                else:
                    _replay_file(_read_lines(lines), path, out, as_totals, with_late)
        out.flush()  # a failed write must not look like a complete list
    except BrokenPipeError:
        raise SystemExit(1) from None
    except (InvalidLine, JournalCorrupted, OSError) as error:
        out.flush()
        click.echo(f"error: {file}: {error}" if file else f"error: {error}", err=True)
        raise SystemExit(2) from None
    finally:
        with suppress(OSError):  # don't hide an error that is being raised
            out.flush()


def _read_lines(file: IO[bytes]) -> Iterator[bytes]:
    try:
        yield from read_lines(file)
    except TextUnreadable as error:
        raise InvalidLine(str(error)) from None


def _input_line(partition: int, offset: int, data: bytes) -> bytes:
    """Returns a journal entry as a line of JSON that begins with its position. Raises JournalCorrupted."""
    try:
        entry = decode_entry(data)
    except Undecodable as error:
        raise journal_corrupted(partition, offset, error) from None
    fields = encode_entry(entry.recorded_at, entry.event, entry.source)[1:]
    return b'{"partition":%d,"offset":%d,%b\n' % (partition, offset, fields)


def _replay_file(
    lines: Iterable[bytes], file: Path | None, out: IO[bytes], as_totals: bool, with_late: bool
) -> None:
    projection, facts = SlaProjection(History()), Facts() if with_late else None
    with rare_collections(), ReplayProgress(hidden=out.isatty()) as progress:
        if progress.is_shown and file is not None and file.is_file():  # counting would read a pipe to its end
            progress.expect(count_lines(file))
        if as_totals:
            from cli.audit.credit_totals import CreditTotals  # it loads the texts of four languages

            totals = CreditTotals(projection)
            for offset, (entry, decoded, _) in enumerate(_entries(progress.count(lines), facts)):
                totals.apply(offset, entry, decoded)
            if totals.rejections:  # totals that leave out rejected events cannot be trusted
                raise InvalidLine(
                    f"{totals.rejections[0]}. If this file is evidence, it was changed: use the original. "
                    "Without --credits, all events are printed, also the rejections."
                )
            out.write(totals.describe().encode())
        else:
            out.writelines(data + b"\n" for data in replay_lines(progress.count(lines), projection, facts))
        late = find_late_facts(facts, projection.history) if facts else []
    out.write(b"\n" if as_totals and late else b"")
    out.flush()
    progress.print_summary({0: projection.history.digest})
    if not projection.history.rules_corrected:
        click.echo(_NO_MARKER, err=True)
    print_late_facts([(late, projection.history.terms.zone)], None, err=not as_totals)


def count_lines(file: Path) -> int:
    with file.open("rb") as content:
        return sum(block.count(b"\n") for block in iter(lambda: content.read(1024 * 1024), b""))


def late_facts_of_file(lines: Iterable[bytes]) -> list[LateFact]:
    """Returns the late facts of the history in `lines`. Raises InvalidLine."""
    projection, facts = SlaProjection(History()), Facts()
    deque(replay_lines(lines, projection, facts), 0)
    projection.history.terms = projection.history.terms.as_promised()  # as the portal shows them
    return find_late_facts(facts, projection.history)


def replay_lines(
    lines: Iterable[bytes], projection: SlaProjection | None = None, facts: Facts | None = None
) -> Iterator[bytes]:
    """Yields the JSON of every event that the history in `lines` causes, in order. The history is applied to
    `projection`, or else to a new one. Raises InvalidLine."""
    projection = projection or SlaProjection(History())
    for offset, (entry, decoded, _) in enumerate(_entries(lines, facts)):
        for _, data in projection.apply(offset, entry, decoded):
            yield data


def journal_entries(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Converts the lines of a replay file to journal entries.

    Probe results go through the uptime projection, and the changes of state that it emits are journalled at
    the same instant. Raises InvalidLine if a line is not a valid entry, or is older than the one before.
    """
    return (entry for entry, _, _ in _read_entries(lines))


def _entries(lines: Iterable[bytes], facts: Facts | None) -> Iterator[_Entry]:
    return _read_entries(lines) if facts is None else _note_facts(_read_entries(lines), facts)


def _note_facts(entries: Iterable[_Entry], facts: Facts) -> Iterator[_Entry]:
    for offset, (entry, decoded, stated) in enumerate(entries):
        decoded = decoded or decode_entry_with_event(entry)
        facts.add(offset, decoded, stated)
        yield entry, decoded, stated


def _read_entries(lines: Iterable[bytes]) -> Iterator[_Entry]:
    """Yields the journal entries of a replay file. Once the file has declared a target as probed, a line that
    sets its state directly counts as not measured by the probes. The line's `stated` field overrides this."""
    targets: dict[str, TargetState] = {}
    last_recorded_at, after_probe_event = 0, False
    for number, text in enumerate(lines, 1):
        # Skip the fast path after a probe result: the next line is probably another one, which it rejects.
        found = None if after_probe_event else line_as_entry(text)
        if found and found[1].recorded_at >= last_recorded_at and type(found[1].event) not in _PROBE_EVENTS:
            last_recorded_at = found[1].recorded_at
            yield found[0], found[1], _is_probed(found[1], targets) if targets else None
            continue
        if not text.strip():
            continue
        try:
            line = decode_any_line(text)
        except Undecodable as error:
            raise InvalidLine(f"line {number}: {error}; a line looks like {_EXAMPLE}") from None
        if line.recorded_at < last_recorded_at:
            raise InvalidLine(
                f"line {number}: recorded_at goes back; sort the file by when events were recorded"
            )
        last_recorded_at = line.recorded_at
        probe_event = _probe_event(line.event)
        after_probe_event = probe_event is not None
        if probe_event is None:
            entry = encode_entry(line.recorded_at, line.event, line.source)
            decoded = decode_entry_with_event(entry)
            yield (
                entry,
                decoded,
                line.stated if isinstance(line.stated, bool) else _is_probed(decoded, targets),
            )
        else:
            for change in apply_probe_event(targets, probe_event, line.recorded_at):
                yield encode_entry(line.recorded_at, encode(change)), None, False


def _is_probed(entry: DecodedEntry | None, targets: Container[str]) -> bool | None:
    return getattr(entry and entry.event, "target", "") in targets or None


class FileJournal(Struct, frozen=True):
    """A replay file as a journal of one partition."""

    file: Path

    def partition_sizes(self) -> dict[int, int]:
        """Returns the line count as an estimate: probe results yield an unknown number of entries."""
        return {0: count_lines(self.file)}

    def read_partition(self, partition: int, start: int = 0) -> Iterator[Record]:
        """Yields the entries from offset `start` on. Raises InvalidLine."""
        from shared.kafka.blocking_reader import Record

        with self.file.open("rb", _BUFFER_BYTES) as lines:
            for offset, entry in islice(enumerate(journal_entries(_read_lines(lines))), start, None):
                yield Record(partition, offset, 0, None, entry, {})


def _probe_event(event: Raw) -> ProbeEvent | None:
    if _PROBE_TYPE.search(event) is None:
        return None  # decoding it would only fail
    try:
        return decode_probe_event(event)
    except Undecodable:
        return None


def _replay_journal(
    archive: str | None, resume: bool, processes: int | None, out: IO[bytes], with_late: bool, inputs: bool
) -> None:
    # A file is replayed without a Kafka client, other processes and logs.
    from cli.audit.open_journal import open_journal
    from services.audit.replay.partition_replay import new_history, replay_partitions
    from services.sla.runtime.journal import KafkaJournal
    from shared.runtime import logs

    logs.configure()
    journal = open_journal(archive)
    remaining, begin = journal.partition_sizes(), new_history
    if inputs:
        records = (record for partition in sorted(remaining) for record in journal.read_partition(partition))
        out.writelines(_input_line(one.partition, one.offset, one.value or b"") for one in records)
        return
    if resume and isinstance(journal, KafkaJournal):
        from cli.audit.snapshot_proof import restore_proved_history, saved_positions

        for partition, position in saved_positions(journal.settings, remaining).items():
            remaining[partition] -= position + 1
        begin = partial(restore_proved_history, journal.settings)
    digests: dict[int, bytes] = {}
    late = []
    ordered = PartitionOutput(sorted(remaining), out)
    with ReplayProgress(sum(remaining.values()), hidden=out.isatty()) as progress:
        for partition, replayed in replay_partitions(
            journal, remaining, begin, processes, with_late=with_late
        ):
            if replayed is None:
                ordered.end(partition)
            else:
                ordered.write(partition, replayed.events)
                digests[partition] = replayed.digest
                late += [replayed.late] if replayed.late else []
                progress.advance(replayed.entries)
    out.flush()
    progress.print_summary(digests)
    print_late_facts(late, None, err=True)


class PartitionOutput:
    """Writes events to `out` in partition order, while several partitions are replayed at once. The events of
    later partitions wait in temporary files."""

    def __init__(self, partitions: Sequence[int], out: IO[bytes]) -> None:
        self._remaining = deque(partitions)
        self._out = out
        self._files: dict[int, IO[bytes]] = {}
        self._ended: set[int] = set()

    def write(self, partition: int, events: Iterable[bytes]) -> None:
        file = self._out
        if partition != self._remaining[0]:
            if partition not in self._files:
                self._files[partition] = TemporaryFile()  # noqa: SIM115 - closed once it is copied
            file = self._files[partition]
        file.writelines(data + b"\n" for data in events)

    def end(self, partition: int) -> None:
        """Marks a partition as complete, and writes the buffered events of the partitions that come next."""
        self._ended.add(partition)
        while self._remaining and self._remaining[0] in self._ended:
            self._remaining.popleft()
            if self._remaining and (file := self._files.pop(self._remaining[0], None)) is not None:
                with file:
                    file.seek(0)
                    shutil.copyfileobj(file, self._out)
