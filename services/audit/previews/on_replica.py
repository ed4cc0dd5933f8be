"""Previews what events about targets would do to credits, on copies of the service's own SLA projection."""

from __future__ import annotations

from collections.abc import Sequence

from garant.events import ClockAdvanced, DowntimeCorrected, Event, MaintenanceAnnounced, MaintenanceCancelled
from garant.events.codec import encode_state, state_decoder
from services.audit.previews.credit_preview import ComingOutage, preview_partition
from services.audit.replay.present_history import apply_event
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.exclusions import ExclusionEvent
from services.sla.projections.measures.subscriptions import all_targets
from shared.previews.credit_preview import CreditChange

_PATIENCE_S = 5.0


def preview_credits(
    replica: JournalReplica,
    events: Sequence[DowntimeCorrected | MaintenanceAnnounced | MaintenanceCancelled | ExclusionEvent],
    now: int,
    assumed: Sequence[Event] = (),
    coming: Sequence[ComingOutage] = (),
) -> list[CreditChange]:
    """Returns the credit changes that `events` would cause at `now` (ms), after the `assumed` events. The
    `coming` outages count as a part of the change. Raises Unavailable if the journal replica is not ready."""
    targets = {event.target for event in events}
    with replica.reading(_PATIENCE_S) as histories:
        copies = [
            encode_state(history)
            for history in histories.values()
            if any(targets & all_targets(one) for one in history.subscriptions.values())
        ]
    changes = []
    for copy in map(SlaProjection, map(state_decoder(History).decode, copies)):
        # Advance the clock first, so that credits that are due anyway are not attributed to `events`.
        for event in (*assumed, ClockAdvanced()):
            apply_event(copy, event, now)
        changes += preview_partition(copy, events, now, coming).changes
    return changes
