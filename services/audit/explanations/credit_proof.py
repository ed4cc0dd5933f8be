"""Explains a credit with its proof: a replay from checkpoints, or else from the beginning of the journal."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import islice

from msgspec.structs import replace

from garant.client.status.explanations import Explanation
from garant.events import CreditGranted
from garant.events.restatements import encode_without_digest
from garant.money import format_amount
from garant.time import format_instant
from services.audit.explanations.explanation import CreditNotInJournal
from services.audit.explanations.present_explanation import explain_present
from services.audit.replay.past_journal import PastJournal
from services.sla.checkpoints import store
from services.sla.checkpoints.check import CheckedCheckpoints, check_checkpoints
from services.sla.checkpoints.credit_revisions import (
    CreditRevision,
    ReplayedCredit,
    UnknownCredit,
    find_revisions,
    replay_credit,
    replay_records,
)
from services.sla.checkpoints.replay import replay_from_checkpoints
from services.sla.checkpoints.store import CheckpointUnusable
from services.sla.projections.engine.history import History
from services.sla.runtime.journal import KafkaJournal
from services.sla.runtime.newer_python import find_divergence
from shared.kafka.blocking_reader import read_topic
from shared.kafka.permissions import PermissionMissing
from shared.settings import KafkaSettings
from shared.topics import REJECTED


def prove_credit(
    settings: KafkaSettings, credit: str, full_replay: bool, report: Callable[[str], None]
) -> Explanation:
    """Explains the credit with this id. Passes a notice to `report` if it must fall back to a long replay.

    Raises UnknownCredit, CreditNotInJournal, JournalCorrupted, and the errors of `read_topic`.
    """
    notes = []
    if not full_replay:
        try:
            return explain_from_checkpoints(settings, credit)
        except CheckpointUnusable as error:
            notes.append(f"The journal is replayed from its beginning, because {error}.")
    revisions = find_revisions(settings, credit)
    last = revisions[-1].credit.journal
    if notes and last.offset >= store.INTERVAL:
        report(notes[0])
    history = History(partition=last.partition)
    with check_checkpoints(settings, history) as check:
        records = KafkaJournal(settings).read_partition(last.partition)
        replay = replay_records(records, revisions, history, check.applied, check.facts)
    found = explain_divergence(settings, revisions, replay) or explain_present(settings, revisions, replay)
    return replace(found, replay_notes=(*notes, *found.replay_notes, *_describe(check.result)))


def prove_past_credit(
    settings: KafkaSettings, credit: str, as_of: int, account: str | None = None
) -> Explanation:
    """Explains a credit with what the journal had recorded by the time `as_of` (ms), by a replay from the
    beginning. Raises like `prove_credit`."""
    journal, revisions = PastJournal(KafkaJournal(settings), as_of), []
    for one in find_revisions(settings, credit, account=account):
        if any(islice(journal.read_partition(one.credit.journal.partition, one.credit.journal.offset), 1)):
            revisions.append(one)
    if not revisions:
        raise UnknownCredit(f"Credit {credit} had not been granted at {format_instant(as_of)}.")
    return explain_present(settings, revisions, replay_credit(settings, revisions), journal)


def explain_divergence(
    settings: KafkaSettings, revisions: Sequence[CreditRevision], replay: ReplayedCredit
) -> Explanation | None:
    """Explains a credit that an earlier release calculated differently because it ran on a newer Python.

    The explanation follows the present rules. Returns None if `revisions` agree with `replay`, or differ for
    any other reason. Raises CreditNotInJournal if the present rules do not grant the credit.
    """
    last, published = revisions[-1].credit, [one.data for one in revisions]
    if replay.revisions == published:
        return None
    found = None
    with suppress(PermissionMissing):  # this Kafka user may not be allowed to read sla.rejected
        found = find_divergence(
            KafkaJournal(settings), last.journal.partition, read_topic(settings, REJECTED)
        )
    if found is None:
        return None
    theirs, ours = (
        {data: one for one, data in side if isinstance(one, CreditGranted) and one.credit == last.credit}
        for side in (found.theirs, found.ours)
    )
    if theirs.keys().isdisjoint(published):
        return None
    valid = ours | {one.data: one.credit for one in revisions if one.data not in theirs}
    in_order = sorted(
        map(CreditRevision, valid.values(), valid, strict=True), key=lambda one: one.credit.revision
    )
    note = (
        "An earlier release wrote this history on a Python newer than 3.11, which read journal entry "
        f"{found.offset} differently. "
    )
    is_same = [*map(encode_without_digest, theirs.values())] == [*map(encode_without_digest, ours.values())]
    if is_same:
        note += "Only the digests of this credit differ, and there is nothing to do."
    else:
        note += (
            f"It led to a total of {last.currency} {format_amount([*theirs.values()][-1].total)}; the "
            f"present rules lead to {format_amount(in_order[-1].credit.total if in_order else 0)}. Once "
            "the SLA service is upgraded, decide which is paid: `garant credit quarantine`."
        )
    if not in_order:
        raise CreditNotInJournal(note)
    explanation = explain_present(settings, in_order, replay_credit(settings, in_order))
    if not explanation.replay_agrees:
        return None
    return replace(explanation, replay_agrees=is_same or ours.keys() <= set(published), newer_python=note)


def explain_from_checkpoints(settings: KafkaSettings, credit: str, account: str | None = None) -> Explanation:
    """Explains a credit by a replay from checkpoints. Raises CheckpointUnusable if that replay does not
    confirm the credit, and the errors of `read_topic`."""
    try:
        return explain_present(settings, *replay_from_checkpoints(settings, credit, account))
    except PermissionMissing as error:
        raise CheckpointUnusable("this Kafka user may not read all that checkpoints need") from error


def _describe(checked: CheckedCheckpoints) -> list[str]:
    if checked.wrong:
        wrong = [f"WRONG CHECKPOINT ({what}): {problem}." for what, problem in checked.wrong.items()]
        return [*wrong, "The result above does not rely on checkpoints. Run `garant verify`."]
    if checked.compared:
        return [f"Checkpoints on the way: {checked.compared}, each with the state that this replay reached."]
    return []
