"""Explains a credit with its proof: a replay from checkpoints, or else from the beginning of the journal."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from services.sla.audit.credit_revisions import UnknownCredit, find_revisions, replay_records
from services.sla.audit.explanation import Explanation
from services.sla.audit.journal import KafkaJournal
from services.sla.audit.present_explanation import explain_present
from services.sla.audit.ungranted_credit import find_ungranted
from services.sla.checkpoints import store
from services.sla.checkpoints.check import CheckedCheckpoints, check_checkpoints
from services.sla.checkpoints.replay import replay_from_checkpoints
from services.sla.checkpoints.store import CheckpointUnusable
from services.sla.projections.history import History
from shared.kafka.permissions import PermissionMissing
from shared.settings import KafkaSettings


def prove_credit(
    settings: KafkaSettings, credit: str, full_replay: bool, report: Callable[[str], None]
) -> Explanation:
    """Explains the credit with this id. Where a long replay begins that was not asked for, `report` is told.

    Raises UnknownCredit, CreditNotInJournal, JournalCorrupted, and like `read_topic`.
    """
    notes = []
    if not full_replay:
        try:
            return explain_from_checkpoints(settings, credit)
        except CheckpointUnusable as error:
            notes.append(f"The journal is replayed from its beginning, because {error}.")
    try:
        revisions = find_revisions(settings, credit)
    except UnknownCredit as error:
        raise UnknownCredit(find_ungranted(settings, credit) or str(error)) from None
    last = revisions[-1].credit.journal
    if notes and last.offset >= store.INTERVAL:
        report(notes[0])
    history = History(partition=last.partition)
    with check_checkpoints(settings, history) as check:
        records = KafkaJournal(settings).read_partition(last.partition)
        replay = replay_records(records, revisions, history, check.applied)
    found = explain_present(settings, revisions, replay)
    return replace(found, replay_notes=(*notes, *found.replay_notes, *_describe(check.result)))


def explain_from_checkpoints(settings: KafkaSettings, credit: str, account: str | None = None) -> Explanation:
    """Explains a credit that a replay from checkpoints agrees with. Raises CheckpointUnusable for any other,
    and like `read_topic`."""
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
