"""What caused each revision of a credit."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from garant import events
from garant.client.status.explanations import RevisionLine
from garant.events import Credit
from garant.money import format_amount
from garant.time import DAY, format_instant
from services.sla.checkpoints.credit_revisions import CreditRevision, ReplayedCredit
from services.sla.projections.engine.held_corrections import HeldEvent
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.spans import by_month
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.uptime import closes_at

_MOST_OUTAGES = 3
"""The maximum number of imported outages that the description of a cause lists."""


def list_revisions(
    view: SubscriptionView,
    revisions: Sequence[CreditRevision],
    replay: ReplayedCredit,
    span: tuple[int, int] = (-NEVER, NEVER),
) -> Iterator[RevisionLine]:
    """Yields each revision with its cause. `span` is the time that the credit covers (ms).

    When a month closes or the service ends, the revision is made at the next journal entry, even an unrelated
    one. The cause of that revision is therefore the passing of time. Only a second revision at the same entry
    is attributed to the entry's event.
    """
    due = [view.window_end, *(closes_at(view, month) for month in view.subscription.months)]
    if tickets := view.subscription.late_tickets:  # late-response credits also close in months without uptime
        months = by_month(min(one.due_at for one in tickets.values()), replay.history.recorded_at, view.zone)
        due += [closes_at(view, month) for month, _, _ in months]
    before: Credit | None = None
    for revision in revisions:
        credit = revision.credit
        cause = replay.causes.get(credit.journal.offset)
        recorded_at, event = (cause.recorded_at, cause.event) if cause else (None, None)
        batch: list[HeldEvent] = []
        is_first = before is None or credit.journal.offset != before.journal.offset
        if cause and is_first and any(cause.previous_at < at <= cause.recorded_at for at in due):
            event = events.ClockAdvanced()
        elif cause and (batch := _find_batch(view, replay, credit.journal.offset)):
            event = batch[-1]
        elif isinstance(event, events.DowntimeExcluded) and event.subscriptions:
            is_replaced_for_others = credit.subscription not in event.subscriptions
            if is_replaced_for_others:
                event = events.ExclusionWithdrawn(event.exclusion, event.target, event.author, event.at)
        reason, before = _find_reason(event, before, credit), credit
        text = _describe_batch(batch, *span) if batch else _describe_cause(event)
        text += _CAP_REASONS.get(reason or "", "")
        text += f"; it can now be claimed until {_deadline(credit)}" if reason == "deadline" else ""
        yield RevisionLine(credit.revision, recorded_at, text, credit.amount, credit.total, reason)


def _find_batch(view: SubscriptionView, replay: ReplayedCredit, offset: int) -> list[HeldEvent]:
    """Returns the subscription's events in the import or backfill that took effect at journal `offset`.

    Such a batch takes effect at its last event, whichever target that is about, or after a timeout. Single
    corrections recorded during the batch may have been delayed until then too. They are listed first.
    """
    cause = replay.causes[offset]
    if not (isinstance(cause.event, events.ClockAdvanced) or getattr(cause.event, "batch", None)):
        return []
    own = sorted(
        (one.offset, one.recorded_at, one.event)
        for target in all_targets(view.subscription)
        for one in replay.target_events.get(target, ())
        if isinstance(one.event, HeldEvent) and one.offset <= offset
    )
    batched = [one for one in own if one[2].batch]
    if not batched or batched[-1][1] < cause.recorded_at - DAY:
        return []
    batch = [one for one in batched if one[2].batch == batched[-1][2].batch]
    meanwhile = [one for one in own if one[0] > batch[0][0] and not one[2].batch]
    return [event for _, _, event in (*meanwhile, *batch)]


def _describe_batch(batch: Sequence[HeldEvent], start: int, end: int) -> str:
    """Describes a batch in words: either request counts that were loaded afterwards, or an import with its
    outages between `start` and `end` (ms). Single corrections in that range are appended."""
    corrections = (one for one in batch if isinstance(one, events.DowntimeCorrected))
    inside = [one for one in corrections if one.starts_at <= end and start <= one.ends_at]
    outages = sorted({(one.starts_at, one.target) for one in inside if one.batch and one.state == "down"})
    others = "".join(f"; {_describe_cause(one)}" for one in inside if not one.batch)
    if isinstance(batch[-1], events.RequestsCounted):
        targets = ", ".join(sorted({one.target for one in batch if one.batch}))
        return f"a backfill of the counts of requests to {targets}{others}"
    named = ", ".join(f"{target} down from {format_instant(at)}" for at, target in outages[:_MOST_OUTAGES])
    more = f" and {len(outages) - _MOST_OUTAGES} more" if len(outages) > _MOST_OUTAGES else ""
    return f"import by {batch[-1].author}: {named or 'no new outage in this time'}{more}{others}"


_CAP_REASONS = {
    "cap_taken": "; an earlier credit now uses more of the cap",
    "cap_freed": "; an earlier credit now uses less of the cap",
}
_TARGET_REASONS: dict[type, str] = {
    events.RequestsCounted: "requests",
    events.DowntimeExcluded: "exclusion",
    events.ExclusionWithdrawn: "exclusion_withdrawn",
}
_TICKET_NEWS: dict[type, str] = {
    events.TicketOpened: "opened",
    events.SeverityChanged: "reprioritised",
    events.FirstResponseSent: "answered",
    events.TicketClosed: "closed",
    events.TicketReopened: "reopened",
    events.TicketWithdrawn: "withdrawn",
}


def _deadline(credit: Credit) -> str:
    """The last date for a claim, like "2027-01-31"; empty if there is none."""
    return credit.calculation.get("claim", {}).get("until") or ""


def _find_reason(event: events.Event | None, before: Credit | None, credit: Credit) -> str | None:
    """Returns the translation key for why the credit was revised, or None if no key applies. "cap_taken" and
    "cap_freed" mean that an earlier credit now uses more or less of the cap, under the same contract. Nothing
    else can then change what is left under a cap."""
    if before and not credit.amount and "" < _deadline(before) < _deadline(credit):
        return "deadline"
    if isinstance(event, events.UsageCharged):
        return "usage"
    if isinstance(event, events.SubscriptionChanged | events.SubscriptionCancelled | events.TermsPublished):
        return None
    if credit.amount < 0 and "cap" in credit.calculation:
        return "cap_taken"
    if credit.amount > 0 and before and "cap" in before.calculation:
        return "cap_freed"
    if credit.cause != "response":
        return _TARGET_REASONS.get(type(event))
    if isinstance(event, events.TicketEvent):
        if credit.credit != f"{credit.subscription}/response/{event.ticket}":
            return "other_ticket"
        return "response" if isinstance(event, events.FirstResponseSent) else "ticket"
    return "unanswered" if isinstance(event, events.ClockAdvanced) else None


def _describe_cause(event: events.Event | None) -> str:
    match event:
        case None:
            return "an event that was rejected"
        case events.ClockAdvanced():
            return "a month closed, or the service window ended"
        case events.RulesCorrected():
            return "the corrected rules took effect"
        case events.TargetStateChanged():
            return f"{event.target} {event.state} from {format_instant(event.at)}"
        case events.TargetsObserved() | events.TargetObserved():
            return f"targets observed until {format_instant(event.through)}"
        case events.DowntimeCorrected():
            if event.imported:
                since = format_instant(event.starts_at)
                return f"import by {event.author}: {event.target} {event.state} from {since}"
            return f"correction by {event.author}: {event.reason}"
        case events.DowntimeExcluded():
            return f"exclusion by {event.author}: {event.cause}"
        case events.ExclusionWithdrawn():
            return f"exclusion {event.exclusion} of {event.target} withdrawn by {event.author}"
        case events.MaintenanceAnnounced() | events.MaintenanceCancelled():
            return f"maintenance {event.maintenance} of {event.target}"
        case events.SubscriptionStarted():
            return f"start of {event.subscription}"
        case events.SubscriptionChanged():
            return f"change of {event.subscription} from {event.effective_on}"
        case events.SubscriptionCancelled(ends_on=None):
            return f"cancellation of {event.subscription} withdrawn"
        case events.SubscriptionCancelled():
            return f"end of {event.subscription} on {event.ends_on}"
        case events.UsageCharged():
            return f"usage fee of {format_amount(event.amount)} for {event.month}"
        case events.TermsPublished():
            return f"terms {event.version}, in force from {event.effective_on}"
        case events.RequestsCounted():
            since = format_instant(event.since)
            return f"{event.failed} of {event.total} requests to {event.target} failed from {since}"
        case events.TicketWithdrawn(void=True):
            how = f"merged into {event.merged_into}" if event.merged_into else "withdrawn as spam"
            return f"ticket {event.ticket} {how}"
        case _ if isinstance(event, events.TicketEvent) and type(event) in _TICKET_NEWS:
            return f"ticket {event.ticket} {_TICKET_NEWS[type(event)]}"
        case _:
            return type(event).__name__
