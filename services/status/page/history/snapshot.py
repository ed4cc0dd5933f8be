"""Saves the projection in a file, so that the next start resumes there instead of at the first event.

Losing the file only costs time. The file is ignored if it is damaged, is of another version, or lacks data
that an earlier release skipped. All events are then read again.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import msgspec
import structlog
from msgspec.structs import replace

from garant.errors import Unavailable
from garant.events.codec import encode_state, state_decoder
from garant.events.terms_forms import LATEST_FORM
from services.audit.replay.replica import JournalReplica
from services.sla.projections.measures.timeline import Timeline
from services.status.page.content.config import PageConfig
from services.status.page.history.projection import PageProjection, ProjectionState
from shared.locations.monitors import find_lone_monitors
from shared.topics import TERMS_EVENTS

log = structlog.get_logger()

_HEAD = b"garant status 3\n"
"""The snapshot file's first bytes. The number is the version of `ProjectionState`: increase it when that
class changes, but not for a new field with a default."""
_DIGEST_BYTES = 32
_FOLLOW_EVERY_S = 60
_decoder = state_decoder(ProjectionState)


def open_projection(config: PageConfig, path: Path, now_ms: int, silent_after_ms: int) -> PageProjection:
    """Loads the projection saved at `path`, or starts a new one if the file is missing or unusable."""
    state: ProjectionState | None = None
    try:
        state = _check_imports(_check_terms(decode_snapshot(path.read_bytes())))
    except FileNotFoundError:
        log.info("status.snapshot.none", path=str(path), next="reads all events")
    except (ValueError, msgspec.DecodeError, OSError) as error:
        log.warning("status.snapshot.unusable", path=str(path), why=str(error), next="reads all events")
    projection = PageProjection(config, now_ms, silent_after_ms, state)
    projection.state.journal.terms.known_form = LATEST_FORM
    return projection


def _check_terms(state: ProjectionState) -> ProjectionState:
    """Returns `state`, or raises ValueError if an earlier release skipped a record that may contain terms."""
    terms, read = state.journal.terms, state.journal.positions.get(f"{TERMS_EVENTS.name}/0", 0)
    if terms.known_form < LATEST_FORM and len(terms.published) < read:
        raise ValueError(f"an earlier release has skipped a record of {TERMS_EVENTS.name}")
    return state


def _check_imports(state: ProjectionState) -> ProjectionState:
    """Returns `state`, or raises ValueError if an older release saved it without flags that are now needed.
    Outages that only third-party monitors saw must be flagged. So must imported history, which would
    otherwise override request counts like a manual correction."""
    for target in state.targets.values():
        if target.last_failure and find_lone_monitors(target.last_failure.because) and not target.monitors:
            raise ValueError("an earlier release has not marked the outages that monitors reported")
        if target.imported and not any(one.imported for one in target.timeline.corrections):
            raise ValueError("an earlier release has not marked imported history")
    return state


async def follow_decisions(projection: PageProjection, replica: JournalReplica) -> None:
    """Copies exclusions and the notice of maintenance from the journal to the projection, until cancelled.

    A snapshot of an older release can lack both. And only the journal says whether a maintenance was changed
    before the marker `RulesCorrected`, so the projection first assumes that it was not.
    """

    def read() -> dict[str, Timeline]:
        with replica.reading() as histories:  # every partition has every target
            return {
                name: Timeline(
                    maintenance={id: replace(part) for id, part in one.maintenance.items()},
                    exclusions=one.exclusions.copy(),
                )
                for name, one in (histories[0].targets.items() if 0 in histories else ())
                if one.maintenance or one.exclusions
            }

    while True:
        is_ready = not replica.problem and projection.consumed_until is None
        with suppress(Unavailable):
            for target, timeline in (await asyncio.to_thread(read)).items() if is_ready else ():
                projection.adopt_decisions(target, timeline)
        await asyncio.sleep(_FOLLOW_EVERY_S if is_ready else 1)


def encode_snapshot(state: ProjectionState) -> bytes:
    """Encodes the snapshot file: a header, the state's SHA-256, and the state."""
    data = encode_state(state)
    return _HEAD + sha256(data).digest() + data


def decode_snapshot(data: bytes) -> ProjectionState:
    """Decodes a snapshot file. Raises ValueError if it is damaged or of another version."""
    head = len(_HEAD) + _DIGEST_BYTES
    if not data.startswith(_HEAD) or sha256(data[head:]).digest() != data[len(_HEAD) : head]:
        raise ValueError("it is damaged or of another version")
    return _decoder.decode(data[head:])
