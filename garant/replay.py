"""Replays a history. The functions here run `garant replay` as a subprocess, because a replay needs
Garant's `shared` and `services`, and the calling program may have its own packages of these names.

The distribution `garant-client` lacks those packages. There the functions raise ReplayFailed, which says so.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen
from tempfile import TemporaryFile
from typing import NamedTuple

from msgspec import Struct

from garant.errors import OperatorError
from garant.events import EmittedEvent, Event, Source
from garant.events.codec import Undecodable, decode_emitted_event, decode_entry, decode_event
from garant.time import Instant


class ReplayFailed(OperatorError):
    """The history could not be replayed to its end. The message is the error that `garant replay` printed."""


class Replay(NamedTuple):
    """The result of a replay: the events that the history causes, and its digests."""

    lines: list[bytes]
    """The JSON of each event, byte for byte as the SLA service publishes it."""
    digests: dict[int, str]
    """The digest of each journal partition, in hexadecimal. A replay file counts as partition 0."""

    def events(self) -> list[EmittedEvent]:
        return [decode_emitted_event(line) for line in self.lines]


class Input(Struct, frozen=True):
    """An entry of the journal. The events that it caused name its `partition` and `offset` in `journal`."""

    partition: int
    offset: int
    recorded_at: Instant
    source: Source | None
    event: Event | None
    """None if the event cannot be decoded. The replay's `EventRejected` for this entry says why."""
    raw_event: bytes
    """The event's JSON, even if the event is invalid."""


def replay_file(file: str | os.PathLike[str]) -> Replay:
    """Replays a replay file, without any service. Raises ReplayFailed, which names an invalid line."""
    return _replay(str(Path(file).absolute()))  # an absolute path cannot be mistaken for an option


def replay_journal(archive: str | os.PathLike[str] | None = None) -> Replay:
    """Replays the journal that is stored in `archive`. Without an archive, replays the journal on the
    installation's Kafka. Raises ReplayFailed."""
    return _replay(_journal_option(archive))


def read_file_inputs(file: str | os.PathLike[str]) -> Iterator[Input]:
    """Yields the entries that `replay_file` replays, in order. Iterating raises ReplayFailed."""
    return map(_decode_input, _run("--inputs", str(Path(file).absolute())))


def read_journal_inputs(archive: str | os.PathLike[str] | None = None) -> Iterator[Input]:
    """Yields the entries that `replay_journal` replays, by partition. Iterating raises ReplayFailed."""
    return map(_decode_input, _run("--inputs", _journal_option(archive)))


def _journal_option(archive: str | os.PathLike[str] | None) -> str:
    return "--kafka" if archive is None else f"--archive={os.fspath(archive)}"


def _decode_input(line: bytes) -> Input:
    partition, offset = (int(field.partition(b":")[2]) for field in line.split(b",", 2)[:2])
    entry, event = decode_entry(line), None
    with suppress(Undecodable):
        event = decode_event(entry.event)
    return Input(partition, offset, entry.recorded_at, entry.source, event, bytes(entry.event))


def _replay(history: str) -> Replay:
    digests: dict[int, str] = {}
    return Replay(list(_run(history, digests=digests)), digests)


def _run(*arguments: str, digests: dict[int, str] | None = None) -> Iterator[bytes]:
    """Yields the lines of `garant replay` as it prints them, and then fills `digests`. If the caller stops
    early, the closed pipe ends the command."""
    command = [sys.executable, "-P", "-m", "garant", "replay", *arguments]
    with TemporaryFile() as errors:  # a second pipe could fill up and block the command
        with Popen(command, stdin=DEVNULL, stdout=PIPE, stderr=errors) as done:  # noqa: S603
            yield from (line[:-1] for line in done.stdout or () if line.endswith(b"\n"))
        errors.seek(0)
        said = errors.read().decode(errors="replace").strip()
    if done.returncode:
        raise ReplayFailed(said.removeprefix("error: ") or f"The replay ended with status {done.returncode}.")
    if digests is not None:
        digests |= {int(part): digest for part, digest in re.findall(r"partition (\d+): digest (\w+)", said)}
