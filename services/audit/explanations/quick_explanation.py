"""Explains a credit for pages and scripts, part by part. The proof is a replay that reproduces the credit.

If the replay can start from a checkpoint (a saved state), explanation and proof come together. Otherwise the
explanation comes first, from the SLA service's last snapshot. The proof follows after a full replay.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial

import structlog
from msgspec import Struct
from msgspec.structs import replace

from garant.client.status.explanations import Explanation
from garant.client.status.late_facts import LateFact
from garant.events import Credit
from garant.time import DAY, parse_instant
from services.audit.explanations.credit_proof import (
    explain_divergence,
    explain_from_checkpoints,
    prove_past_credit,
)
from services.audit.explanations.explanation import explain_credit
from services.audit.explanations.location_results import find_location_results
from services.audit.explanations.present_explanation import explain_present
from services.audit.explanations.probe_evidence import find_evidence
from services.audit.replay.worker_processes import run_tasks
from services.sla.checkpoints.credit_revisions import (
    CreditRevision,
    EventFinder,
    ReplayedCredit,
    find_revisions,
    replay_credit,
)
from services.sla.checkpoints.store import CheckpointUnusable
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.runtime.journal import KafkaJournal
from services.sla.runtime.sla_snapshots import restore_history
from shared.calendar import day_start
from shared.kafka.blocking_reader import OffsetLookup, offsets_since, open_reader
from shared.settings import KafkaSettings
from shared.terms.credit_periods import period_dates
from shared.topics import JOURNAL

log = structlog.get_logger()


class Proof(Struct, frozen=True):
    """Whether a replay of `entries` journal entries reproduced the credit's published bytes exactly."""

    agrees: bool
    entries: int
    late_facts: tuple[LateFact, ...] = ()
    explanation: Explanation | None = None
    """Replaces the snapshot's explanation if an older Garant calculated the credit differently."""


def explain_progressively(
    settings: KafkaSettings, credit: str, account: str | None = None, as_of: int | None = None
) -> Iterator[Explanation]:
    """Yields ever fuller explanations of the credit with the id `credit`: what happened, what each location
    saw, and the proof by replay. The work runs in other processes. With `account`, only that account's
    credits are searched. With `as_of` (ms), later entries of the journal are ignored.

    Raises UnknownCredit, CreditNotInJournal, and the errors of a replay.
    """
    explained, proof = None, None
    for _, explained_part in run_tasks(
        [partial(_explain_with_proof, settings, credit, account, as_of)], 2, (__name__,)
    ):
        if explained_part is not None:
            explained = explained_part
            yield explained
    if explained is not None:
        return
    tasks: list[Callable[[], Iterator[Explanation | Proof]]] = [
        partial(explain_from_snapshot, settings, credit, account),
        partial(_prove, settings, credit, account),
    ]
    for _, part in run_tasks(tasks, len(tasks), (__name__,)):
        if isinstance(part, Proof):
            proof = part
        elif part is not None:
            explained = part
        if part is not None and explained is not None:
            yield explained if proof is None else _add_proof(explained, proof)


def _explain_with_proof(
    settings: KafkaSettings, credit: str, account: str | None, as_of: int | None
) -> Iterator[Explanation]:
    """Yields the explanation without and then with probe results, or nothing if checkpoints are unusable."""
    try:
        if as_of is None:
            explanation = explain_from_checkpoints(settings, credit, account)
        else:
            explanation = prove_past_credit(settings, credit, as_of, account)
    except CheckpointUnusable as error:
        log.info("explanation.full-replay", credit=credit, reason=str(error))
        return
    yield explanation
    with open_reader(settings) as reader:
        yield _add_results(settings, explanation, reader)


def _add_results(settings: KafkaSettings, explanation: Explanation, reader: OffsetLookup) -> Explanation:
    evidence = tuple(find_evidence(settings, explanation.changes, reader=reader))
    return replace(
        explanation, evidence=evidence, locations=find_location_results(settings, explanation, reader)
    )


def _add_proof(explained: Explanation, proof: Proof) -> Explanation:
    if proof.explanation:
        return replace(proof.explanation, evidence=explained.evidence, locations=explained.locations)
    return replace(
        explained, replay_agrees=proof.agrees, replayed_entries=proof.entries, late_facts=proof.late_facts
    )


def _prove(settings: KafkaSettings, credit: str, account: str | None) -> Iterator[Proof]:
    revisions = find_revisions(settings, credit, account=account)
    replay = replay_credit(settings, revisions)
    agrees = replay.revisions == [revision.data for revision in revisions]
    late_facts = explain_credit(revisions, replay).late_facts if agrees else ()
    yield Proof(agrees, replay.entries, late_facts, explain_divergence(settings, revisions, replay))


def explain_from_snapshot(
    settings: KafkaSettings, credit: str, account: str | None = None
) -> Iterator[Explanation]:
    """Yields the credit's explanation twice: first without the probe results behind it, then with them.
    Neither includes the proof by replay."""
    with open_reader(settings) as reader:
        revisions = find_revisions(settings, credit, reader, account)
        explanation = explain_present(settings, revisions, _restore_credit(settings, revisions, reader))
        yield explanation
        yield _add_results(settings, explanation, reader)


def _restore_credit(
    settings: KafkaSettings, revisions: Sequence[CreditRevision], reader: OffsetLookup
) -> ReplayedCredit:
    """Returns the current state of the credit's journal partition, with the events that explain the credit.
    Those are read from a day before its outage or period began, starting one journal entry early. Raises
    RecordsMissing and JournalCorrupted."""
    credit = revisions[-1].credit
    partition = credit.journal.partition
    journal, found = KafkaJournal(settings), EventFinder(revisions)
    start = offsets_since(settings, JOURNAL, _begin(credit) - DAY, reader).get(partition, 0)
    for _ in found.read(journal.read_partition(partition, max(0, start - 1))):
        pass
    projection = SlaProjection(restore_history(settings, partition))
    for record in journal.read_partition(partition, projection.history.position + 1):
        projection.apply(record.offset, record.value or b"")
    return ReplayedCredit(projection.history, 0, found.target_events, found.causes, None)


def _begin(credit: Credit) -> int:
    """Returns the start (ms) of the credit's outage, or of its calendar period taken in UTC."""
    dates = period_dates(credit.period)
    return parse_instant(credit.period) if dates is None else day_start(dates[0], "UTC")
