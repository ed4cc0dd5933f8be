"""Replays a history. The functions here run `garant replay` as a subprocess, because a replay needs
Garant's `shared` and `services`, and the calling program may have its own packages of these names.

The distribution `garant-client` lacks those packages. There the functions raise ReplayFailed, which says so.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from garant.errors import OperatorError
from garant.events import EmittedEvent
from garant.events.codec import decode_emitted_event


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


def replay_file(file: str | os.PathLike[str]) -> Replay:
    """Replays a replay file, without any service. Raises ReplayFailed, which names an invalid line."""
    return _run(str(Path(file).absolute()))  # an absolute path cannot be mistaken for an option


def replay_journal(archive: str | os.PathLike[str] | None = None) -> Replay:
    """Replays the journal that is stored in `archive`. Without an archive, replays the journal on the
    installation's Kafka. Raises ReplayFailed."""
    return _run("--kafka" if archive is None else f"--archive={os.fspath(archive)}")


def _run(*arguments: str) -> Replay:
    command = [sys.executable, "-P", "-m", "garant", "replay", *arguments]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)  # noqa: S603
    said = done.stderr.decode(errors="replace").strip()
    if done.returncode:
        raise ReplayFailed(said.removeprefix("error: ") or f"The replay ended with status {done.returncode}.")
    digests = re.findall(r"partition (\d+): digest (\w+)", said)
    return Replay(done.stdout.splitlines(), {int(partition): digest for partition, digest in digests})
