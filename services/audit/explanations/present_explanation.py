"""Explains a credit with up-to-date figures. A correction can change the figures but not the amount. It then
causes no new revision, so a replay up to the credit's last revision would show outdated figures."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from garant.client.status.explanations import Explanation
from services.audit.explanations.explanation import explain_credit
from services.audit.explanations.recalculation import recalculate
from services.sla.checkpoints.credit_revisions import CreditRevision, ReplayedCredit, target_event
from services.sla.checkpoints.replay import load_latest_state
from services.sla.projections.engine.sla_projection import JournalCorrupted, SlaProjection
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.runtime.journal import Journal, KafkaJournal
from shared.settings import KafkaSettings


def explain_present(
    settings: KafkaSettings,
    revisions: Sequence[CreditRevision],
    replay: ReplayedCredit,
    journal: Journal | None = None,
) -> Explanation:
    """Explains a credit with up-to-date figures, for which it reads `journal`, or else Kafka's, to its end.

    The proof and `late_facts` still describe the last revision. Modifies `replay`. Raises CheckpointUnusable,
    and the errors of `explain_credit` and `read_topic`.
    """
    proved, last = explain_credit(revisions, replay), revisions[-1].credit
    if proved.replay_agrees is False:
        return proved
    history, target_events, offset = replay.history, replay.target_events, last.journal.offset
    if replay.checkpoints:
        history, target_events = load_latest_state(settings, last)
        offset = history.position
    projection = SlaProjection(history)
    try:
        for record in (journal or KafkaJournal(settings)).read_partition(history.partition, offset + 1):
            if record.offset > history.position:
                projection.apply(record.offset, record.value or b"")
            if (found := target_event(record)) is not None:
                target_events.setdefault(found[0], []).append(found[1])
    except JournalCorrupted as error:
        return replace(proved, replay_notes=(f"The figures are those of the last revision: {error}",))
    view = SubscriptionView(history.subscriptions[last.subscription], history.targets, history.terms)
    if (recalculate(view, last.credit) or last).total != last.total:
        return proved  # the next revision is on its way
    present = explain_credit(
        revisions, replace(replay, history=history, target_events=target_events, facts=None)
    )
    now, then = ((one.figures, one.ticket, one.exclusions, one.target) for one in (present, proved))
    if not present.as_granted and now == then:
        return proved
    return replace(present, late_facts=proved.late_facts)
