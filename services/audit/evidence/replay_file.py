"""Makes one account's replay file, and checks that it gives the same results as the whole journal."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import groupby

from msgspec import Raw, Struct

from garant import events
from garant.errors import OperatorError
from garant.events.codec import decode_line, encode, encode_entry
from garant.events.count_batches import batch_counts
from garant.time import Instant
from services.audit.evidence.account_history import (
    Line,
    StatedLine,
    join_parts,
    partitions_of,
    replay_account,
)
from services.audit.evidence.account_lines import account_lines, name_targets, terms_lines
from services.audit.evidence.results import Results, differences
from services.audit.evidence.target_lines import target_lines
from services.audit.replay.worker_processes import run_tasks
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.rules_version import RULES_VERSION
from services.sla.runtime.journal import Journal, KafkaJournal
from shared.calendar import tzdata_version
from shared.settings import KafkaSettings

_MAX_DIFFERENCES = 5


class NoHistory(OperatorError):
    """The journal has no event of the account."""


class EvidenceDiffers(OperatorError):
    """Replaying an account's file gives other results than the whole journal. The message is for staff."""


class Evidence(Struct, frozen=True):
    """An account's replay file (`content`), with a summary of what it covers."""

    content: bytes
    through: Instant
    """When the last entry of the journal was recorded."""
    credits: tuple[events.Credit, ...]
    """The last revision of each credit that replaying the file produces."""
    targets: dict[str, str]
    """Maps each target's id to its name in the file. Only staff may see this mapping."""


class _FileLine(Struct, frozen=True, omit_defaults=True):
    recorded_at: Instant
    event: Raw
    stated: bool | None = None
    rules: int | None = None
    tzdata: str | None = None


def make_evidence(journal: Journal, account: str) -> Evidence:
    """Returns the account's replay file. This replays a whole partition, so services use `fetch_evidence`.

    Raises NoHistory, EvidenceDiffers, JournalCorrupted, and the errors of `journal`.
    """
    true = Results()
    parts = [replay_account(journal, one, account, true) for one in partitions_of(journal, account)]
    if not any(own.lines for own in parts):
        raise NoHistory(
            f"The journal has no subscription and no ticket of account {account!r}. Check the id with "
            "`garant subscription list`."
        )
    own = join_parts(parts)
    names = name_targets([own])
    lines = [
        *target_lines(journal, own, own.subscriptions, names),
        *terms_lines(own),
        *account_lines(own, names),
        *([own.marker] if own.marker else []),
    ]
    lines.sort(key=lambda line: line[:2])
    through = Instant(max(part.history.recorded_at for part in parts))
    last = _FileLine(through, Raw(encode(events.ClockAdvanced())), None, RULES_VERSION, tzdata_version())
    content = b"".join(map(_encode_line, _with_own_batches(lines))) + encode(last) + b"\n"
    replayed = _replay(content)
    if different := differences(true, replayed):
        raise EvidenceDiffers(
            f"There is no evidence for account {account}: its own history alone leads to another result than "
            f"the whole journal for {', '.join(different[:_MAX_DIFFERENCES])}. The credits stand, and "
            "`garant explain` proves each from the journal. Please report this as a bug."
        )
    return Evidence(content, through, tuple(replayed.credits.values()), names)


def _with_own_batches(lines: list[Line]) -> Iterator[Line]:
    """Puts the request counts of each journal entry into a new batch, so that a replay does not recompute the
    month for each count. The original batch may include other customers' targets."""
    for (recorded_at, offset, kind), group in groupby(lines, key=lambda line: (line[0], line[1], type(line))):
        yield from (kind(recorded_at, offset, one) for one in batch_counts([line.event for line in group]))


def _encode_line(line: Line) -> bytes:
    """Encodes a line. A target's state change gets the flag `stated`, which is true unless probes measured
    it. The order of the lines cannot replace the flag, because evidence also has measured states out of
    order."""
    is_stated = isinstance(line, StatedLine)
    stated = is_stated if is_stated or isinstance(line.event, events.TargetStateChanged) else None
    return encode(_FileLine(Instant(line.recorded_at), Raw(encode(line.event)), stated)) + b"\n"


def _replay(content: bytes) -> Results:
    projection, results = SlaProjection(History()), Results()
    for offset, line in enumerate(map(decode_line, content.splitlines())):
        for event, _ in projection.apply(offset, encode_entry(line.recorded_at, line.event)):
            results.add(event)
    return results


def fetch_evidence(settings: KafkaSettings, account: str) -> Evidence:
    """Makes the account's replay file from Kafka, in a process of its own, and waits for it. Raises like
    `make_evidence`, and ProcessKilled."""
    results = run_tasks([partial(_from_kafka, settings, account)], 2, (__name__,))
    [evidence] = [evidence for _, evidence in results if evidence is not None]
    return evidence


def _from_kafka(settings: KafkaSettings, account: str) -> Iterator[Evidence]:
    yield make_evidence(KafkaJournal(settings), account)
