"""Converts the folder of a format 1 probe agent, which holds the results not yet published to Kafka.

The old spool has the same files and checksums as today's, but each record is one event in JSON.
`declared.json` is not copied, because today's agent declares its targets at every start.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from itertools import groupby
from pathlib import Path

import click

from cli.format1.events import convert_event
from garant.errors import OperatorError
from garant.events import CheckOutcome, ProbeResult, TargetDeclared
from garant.events.codec import Undecodable, decode_event
from services.probe.checks.check_result import SlotResults
from services.probe.results.records import WaitingEvent, encode_record
from services.probe.results.spool import Spool, has_unconverted_records, split_records
from shared.security.private_files import make_private_folder, write_atomically


def is_old_agent_folder(folder: Path) -> bool:
    """Whether a format 1 agent has used `folder`, and no newer agent has unpublished results in it."""
    if has_unconverted_records(folder / "spool"):
        return True
    return (folder / "declared.json").exists() and not _has_records(folder)


def convert_agent_folder(old: Path, new: Path) -> int:
    """Copies the unpublished results from `old` to `new`, all or nothing, and returns their number. A
    repeated call changes nothing, even if an agent has published the results since. Raises OperatorError."""
    if new.resolve().is_relative_to(old.resolve()):
        raise OperatorError(f"{old} is to stay as it is. Name a new folder outside it.")
    try:
        if not (old / "spool").is_dir() and not (old / "lock").exists():
            raise OperatorError(f"{old} is not the folder of an agent. Name GARANT_HOME/probe/LOCATION.")
        with _without_agent(old, os.O_RDONLY):
            if not is_old_agent_folder(old) and _has_records(old):
                raise OperatorError(f"{old} does not have format 1. An agent can use it as it is.")
            receipt = new / "spool" / f"converted-{_digest(old)}"
            if not receipt.exists():
                make_private_folder(new)
                with _without_agent(new, os.O_RDWR | os.O_CREAT):
                    _write_spool(old, new, receipt.name)
            return int(receipt.read_text())
    except OSError as error:
        raise OperatorError(f"{old} was not converted: {error}. Put that right and try again.") from None


@contextmanager
def _without_agent(folder: Path, flags: int) -> Iterator[None]:
    """Holds the folder's lock, to keep out agents of both formats. Raises OperatorError if it is taken."""
    if not flags & os.O_CREAT and not (folder / "lock").exists():
        yield
        return
    with os.fdopen(os.open(folder / "lock", flags, 0o600)) as lock:
        try:
            fcntl.flock(lock, (fcntl.LOCK_EX if flags & os.O_RDWR else fcntl.LOCK_SH) | fcntl.LOCK_NB)
        except BlockingIOError:
            raise OperatorError(f"An agent uses {folder}. Stop it, and run this again.") from None
        yield


def _write_spool(old: Path, new: Path, receipt: str) -> None:
    if _has_records(new):
        raise OperatorError(f"Other results wait in {new}. Let an agent publish them, or name a new folder.")
    unfinished = new / "spool.unfinished"
    shutil.rmtree(unfinished, ignore_errors=True)
    spool, count = Spool(unfinished, max_bytes=sys.maxsize, max_age_s=float("inf")), 0
    try:
        for event in _group_by_slot(_read_events(old)):
            spool.append([encode_record(event)])
            if spool.disk_error:
                break
            count += len(event.results) if isinstance(event, SlotResults) else 0
    finally:
        spool.close()
    if spool.disk_error:
        raise OSError(f"{unfinished}: {spool.disk_error}")
    write_atomically(unfinished / receipt, b"%d\n" % count)
    for pattern in ("*.spool", "position", "converted-*"):
        for file in (new / "spool").glob(pattern):
            file.unlink()
    unfinished.replace(new / "spool")


def _list_files(folder: Path) -> list[tuple[Path, int]]:
    """Returns the spool's files in order, each with the byte offset of its first unpublished record."""
    spool, start = folder / "spool", 0
    # iterdir raises an error for an unreadable folder, whereas glob would treat it as empty.
    files = sorted(one for one in spool.iterdir() if one.suffix == ".spool") if spool.exists() else []
    with suppress(FileNotFoundError, ValueError):  # some results are published again, which does no harm
        name, offset = (spool / "position").read_text("ascii").split()
        start = int(offset) if files and files[0].name == name else 0
    return [(file, start if file == files[0] else 0) for file in files]


def _has_records(folder: Path) -> bool:
    files = _list_files(folder)
    return any(record for file, start in files for record, _, _ in split_records(file.read_bytes(), start))


def _digest(folder: Path) -> str:
    digest = sha256()
    for file, start in _list_files(folder):
        digest.update(file.read_bytes()[start:])
    return digest.hexdigest()


def _read_events(folder: Path) -> Iterator[TargetDeclared | ProbeResult]:
    for file, start in _list_files(folder):
        for record, offset, _ in split_records(file.read_bytes(), start):
            where = f"{file}: the record at byte {offset}"
            if record is None:
                click.echo(f"warning: {where} is incomplete or damaged. It is left out.", err=True)
                continue
            try:
                event = decode_event(convert_event(record))
                if not isinstance(event, TargetDeclared | ProbeResult):
                    raise Undecodable(f"no agent publishes {type(event).__name__}")
            except Undecodable as error:
                advice = "Let the old agent publish it to the old Kafka, or delete its line."
                raise OperatorError(f"{where} cannot be converted: {error}. {advice}") from None
            yield event


def _group_by_slot(events: Iterator[TargetDeclared | ProbeResult]) -> Iterator[WaitingEvent]:
    """Merges consecutive results of the same probe round (slot) into one event. Only neighbours are merged,
    so that no result overtakes a target's declaration."""
    for slot, neighbours in groupby(events, lambda one: one.slot if isinstance(one, ProbeResult) else None):
        results = []
        for one in neighbours:
            if isinstance(one, TargetDeclared):
                yield one
            else:
                results.append(CheckOutcome(one.target, one.check, one.outcome, one.rtt_us, one.error))
        if slot is not None:
            yield SlotResults(slot, tuple(sorted(results, key=lambda one: (one.target, one.check))))
