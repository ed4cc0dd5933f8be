"""The one rule for late facts.

An event is late if it changes downtime, a verdict or a credit, and either was recorded over a quarter of an
hour after a time that it states, or states an uptime that is not the probes' own.

Events that meet the second half are *candidates*. To see what they change, history is computed as if none of
them reached back before it was recorded, and again with one more each time. So an effect that shows only
when the month closes is found, two events cannot cover for each other, and the effects add up.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from msgspec import UNSET

from services.sla.audit.late_facts.facts import Fact
from shared import events
from shared.calendar import day_start
from shared.contracts.status.late_facts import LateKind
from shared.time import DAY, HOUR, MINUTE, SECOND

GRACE_MS = 15 * MINUTE
_TOGETHER_MS = SECOND
"""The events of one command are recorded within this time of one another."""
_NOT_THE_PROBES = ("state", "correction", "import")
TicketChange = (
    events.SeverityChanged
    | events.FirstResponseSent
    | events.TicketClosed
    | events.TicketReopened
    | events.TicketWithdrawn
)
_TICKET_KINDS: dict[type[TicketChange], LateKind] = {
    events.SeverityChanged: "severity",
    events.FirstResponseSent: "response",
    events.TicketClosed: "closing",
    events.TicketReopened: "reopening",
    events.TicketWithdrawn: "withdrawal",
}


class Candidate(NamedTuple):
    """A fact that is late if it changes anything."""

    kind: LateKind
    stated_at: int
    fact: Fact

    @property
    def delay_ms(self) -> int:
        if isinstance(count := self.fact.event, events.RequestsCounted):  # agents count up to an hour at once
            return self.fact.recorded_at - min(count.until, count.since + HOUR)
        return self.fact.recorded_at - self.stated_at


Step = list[Candidate]
"""Candidates that are judged and shown as one."""


def find_candidates(facts: Iterable[Fact], zone: str) -> list[Candidate]:
    """The probes' own states are never among them, however long an agent has kept its results on disk."""
    stating = (Candidate(*found, fact) for fact in facts if (found := _statement(fact, zone)))
    return [one for one in stating if one.delay_ms > GRACE_MS or one.kind in _NOT_THE_PROBES]


def _statement(fact: Fact, zone: str) -> tuple[LateKind, int] | None:
    """What kind of thing an event states, and about which time at the earliest. A date begins at midnight."""
    match event := fact.event:
        case events.TargetStateChanged(at=at) | events.TargetsObserved(through=at):
            return ("state", at) if fact.stated else None
        case events.RequestsCounted():
            return "requests", event.since
        case _ if isinstance(event, TicketChange):
            return _TICKET_KINDS[type(event)], event.at
        case events.DowntimeCorrected():
            return "import" if event.imported else "correction", event.starts_at
        case events.MaintenanceAnnounced():
            return "maintenance", min(event.announced_at, event.starts_at)
        case events.MaintenanceCancelled():
            return "maintenance", event.at
        case events.SubscriptionStarted():
            return "start", day_start(event.starts_on, zone)
        case events.SubscriptionChanged():
            changes: dict[LateKind, bool] = {
                "price": isinstance(event.price, int),
                "plan": event.plan is not UNSET,
                "targets": isinstance(event.targets, tuple),
            }
            kinds = [kind for kind, is_changed in changes.items() if is_changed]
            return kinds[0] if len(kinds) == 1 else "change", day_start(event.effective_on, zone)
        case events.SubscriptionCancelled() if event.ends_on:
            return "end", day_start(event.ends_on, zone)
        case events.TermsPublished():
            return "terms", max(day_start(event.effective_on, zone), 0)
    return None


def group_steps(candidates: Iterable[Candidate]) -> list[Step]:
    """Groups candidates of one kind that were recorded together, such as an import, and the running reports
    of another monitor. One that goes back on its group begins a new step, lest the two cancel out unseen.

    The start of a subscription comes first: nothing has an effect without it.
    """
    steps: list[Step] = []
    latest: dict[str, tuple[Step, dict[str | None, Candidate]]] = {}
    for one in sorted(candidates, key=lambda one: (one.kind != "start", one.fact.offset)):
        target = getattr(one.fact.event, "target", None) or getattr(one.fact.event, "ticket", None)
        step, by_target = latest.get(one.kind, ([], {}))
        if not step or not _continues(one, step[-1]) or _goes_back(one, by_target.get(target)):
            step, by_target = latest[one.kind] = [], {}
            steps.append(step)
        step.append(one)
        by_target[target] = one
    return steps


def _continues(one: Candidate, last: Candidate) -> bool:
    is_running_report = one.kind in ("state", "requests") and max(one.delay_ms, last.delay_ms) < DAY
    batch = getattr(one.fact.event, "batch", None)
    is_same_batch = batch is not None and batch == getattr(last.fact.event, "batch", None)
    return is_running_report or is_same_batch or one.fact.recorded_at - last.fact.recorded_at <= _TOGETHER_MS


def _goes_back(one: Candidate, last: Candidate | None) -> bool:
    """An import states its whole period and then its outages; an observation only ever adds time."""
    event = one.fact.event
    is_imported_outage = (
        isinstance(event, events.DowntimeCorrected) and event.imported and event.state == "down"
    )
    only_adds = is_imported_outage or isinstance(event, events.TargetsObserved)
    return last is not None and one.stated_at <= last.stated_at and not only_adds
