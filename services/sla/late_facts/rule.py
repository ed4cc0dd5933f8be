"""Defines late facts: events that changed a result, such as a credit, after the fact.

An event is a *candidate* if it was recorded over 15 minutes after a time that it states, or if it states an
uptime that does not come from the probes. Some timely events are candidates too, because they let the vendor
undo a promise unilaterally: an exclusion, a request count that overrules measured downtime, the lowering of a
severity or of a usage fee, the closing of an unanswered ticket, a merge, and a withdrawal as spam. Any other
usage fee is never a candidate, because it is known only after its month.

A candidate is a late fact if it changes a result. To find out, the history is computed as if no candidate
were backdated. The candidates are then restored step by step, and the results compared. This finds effects
that show only when the month closes, keeps two events from hiding each other, and makes the effects add up.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator
from datetime import date
from typing import NamedTuple

from msgspec import UNSET
from msgspec.structs import astuple

from garant import events
from garant.client.status.late_facts import LateKind
from garant.time import DAY, HOUR, MINUTE, SECOND
from services.sla.late_facts.facts import Fact
from services.sla.projections.measures.credit_amounts import DownSpan, clip, total_ms
from services.sla.projections.promises.deadlines import is_higher
from shared.calendar import day_start

GRACE_MS = 15 * MINUTE
SLIP = "slip"
"""The label of a lowering that undoes a raise by staff within the grace time. It is no candidate. A raise
by a customer's email or by an outage has no author."""
_TOGETHER_MS = SECOND
"""The events of one command are recorded within this time of one another."""
_NOT_THE_PROBES = ("state", "correction", "import")
_TIMELY = ("overruling", "future", "lowering", "unanswered", "usage", "merge", "spam")
_TICKET_KINDS: dict[type, LateKind] = {
    events.SeverityChanged: "severity",
    events.FirstResponseSent: "response",
    events.TicketClosed: "closing",
    events.TicketReopened: "reopening",
    events.TicketWithdrawn: "withdrawal",
}


class Candidate(NamedTuple):
    """An event that may have changed a result after the fact, such as a backdated correction."""

    kind: LateKind
    stated_at: int
    fact: Fact
    detail: str = ""
    """Refines `kind`: for example, "lowering" if a ticket's severity was lowered. See `LateFact.detail`."""
    is_outside: bool = False
    """True for `TargetsObserved`, and for a state change while the subscription lacked the target."""
    cause: str = ""
    not_before: int = 0
    """A journal offset that replaces the event's own, if higher, when events are sorted for judging."""

    @property
    def delay_ms(self) -> int:
        count = self.fact.event
        return self.fact.recorded_at - (
            _counted_at(count) if isinstance(count, events.RequestsCounted) else self.stated_at
        )


class _MergedResponse(Fact):
    """A response to another ticket, which a merge has brought to this one."""


def note_merge(facts: list[Fact], merge: Fact) -> None:
    """Marks the last of a ticket's `facts` as a candidate, if it is a response that came with `merge`, the
    withdrawal of another ticket into this one."""
    last = facts[-1]
    if (
        isinstance(last.event, events.FirstResponseSent)
        and merge.recorded_at - last.recorded_at <= _TOGETHER_MS
    ):
        facts[-1] = _MergedResponse(*astuple(last))


def _counted_at(count: events.RequestsCounted) -> int:
    return min(count.until, count.since + HOUR)  # agents count up to an hour at once


Step = list[Candidate]
"""Events whose effect on the results is measured together, and shown as one late fact."""


def offsets_of(candidates: Iterable[Candidate]) -> frozenset[int]:
    """Returns the events' journal offsets, for the `withheld` argument of the functions in `rebuild.py`."""
    return frozenset(one.fact.offset for one in candidates)


def find_candidates(
    facts: Iterable[Fact], zone: str, outages: list[DownSpan] | None = None
) -> list[Candidate]:
    """Returns the events in `facts` that may be late facts. `facts` must all be about one subject: a target,
    a subscription, a ticket or the terms. For a target, `outages` are its reported outages in order.

    States that the probes measured are never returned, even if an agent delivered its results late.
    """
    stating, starts_on, ends_on = [], date.min, date.max
    for fact, detail in find_details(facts, outages):
        found = _statement(fact, zone)
        if isinstance(event := fact.event, events.SubscriptionStarted):
            starts_on = event.starts_on
        elif isinstance(event, events.SubscriptionCancelled) and (event.ends_on or date.max) >= starts_on:
            # an extension changes the time from the previous end on
            if ends_on < (event.ends_on or date.max):
                found, detail = ("end", day_start(ends_on, zone)), "extension"
            ends_on = event.ends_on or date.max
        elif isinstance(event, events.UsageCharged) and detail:
            found = "price", day_start(event.first_day, zone)
        stating += [Candidate(*found, fact, detail)] if found else []
    return [
        one
        for one in stating
        if one.delay_ms > GRACE_MS or one.kind in _NOT_THE_PROBES or one.detail in _TIMELY
    ]


def find_details(facts: Iterable[Fact], outages: list[DownSpan] | None = None) -> Iterator[tuple[Fact, str]]:
    """Yields each event with a label like "unanswered" (`LateFact.detail`), or "". See `find_candidates`."""
    severity: events.Severity = "limited"
    changed_at = 0  # when the last change of severity was recorded (ms)
    undo_to: events.Severity | None = None  # the severity before that change, if staff made it
    is_answered, recent = False, list[events.RequestsCounted]()
    usage: dict[str, events.UsageCharged] = {}
    for fact in facts:
        detail = ""
        match event := fact.event:
            case events.TicketOpened():
                severity = event.severity
            case events.SeverityChanged():
                is_prompt = fact.recorded_at - min(changed_at, event.at) <= GRACE_MS
                if is_higher(severity, event.severity):
                    detail = SLIP if event.severity == undo_to and is_prompt else "lowering"
                undo_to = severity if fact.author else None
                severity, changed_at = event.severity, fact.recorded_at
            case events.FirstResponseSent():
                is_answered, detail = True, "merge" if isinstance(fact, _MergedResponse) else ""
            case events.TicketClosed() if not is_answered:
                detail = "unanswered"
            case events.TicketWithdrawn(void=True):
                detail = "merge" if event.merged_into else "spam"
            case events.WorkLogged() | events.WorkCorrected():
                detail = "work"
            case events.UsageCharged() if (known := usage.get(event.month, event)).at <= event.at:
                detail, usage[event.month] = "usage" if event.amount < known.amount else "", event
            case events.RequestsCounted():
                if event.until > fact.recorded_at + GRACE_MS:
                    detail = "future"
                elif fact.recorded_at - _counted_at(event) <= GRACE_MS and _overrules(
                    event, outages or [], recent
                ):
                    detail = "overruling"
                recent = [one for one in (*recent, event) if one.until > fact.recorded_at - HOUR - GRACE_MS]
        yield fact, detail


def _overrules(
    count: events.RequestsCounted, outages: list[DownSpan], earlier: list[events.RequestsCounted]
) -> bool:
    """Whether a request count lowers the downtime of its interval. The count is compared with the measured
    `outages`, and with each `earlier` count that it replaces."""
    down_ms = total_ms(_overlaps(outages, count.since, count.until))
    return (count.until - count.since) * count.failed < down_ms * count.total or any(
        count.failed * one.total < one.failed * max(count.total, 1)
        for one in earlier
        if one.since < count.until and count.since < one.until
    )


def _overlaps(spans: list[DownSpan], start: int, end: int) -> list[DownSpan]:
    """The parts of ascending, separate `spans` inside [start, end)."""
    first, last = (bisect_left(spans, (at,)) for at in (start, end))
    return clip(spans[max(first - 1, 0) : last], start, end)


def _statement(fact: Fact, zone: str) -> tuple[LateKind, int] | None:
    """Returns an event's `LateKind` and the earliest time (ms) that it concerns; None if it has no kind. For
    an event that states a date, the time is that date's start."""
    match event := fact.event:
        case events.TargetStateChanged(at=at) | events.TargetsObserved(through=at):
            return ("state", at) if fact.stated else None
        case events.RequestsCounted():
            return "requests", event.since
        case _ if isinstance(event, events.TicketEvent) and not isinstance(event, events.TicketOpened):
            return _TICKET_KINDS.get(type(event), "change"), event.at
        case events.DowntimeCorrected():
            return "import" if event.imported else "correction", event.starts_at
        case events.DowntimeExcluded() | events.ExclusionWithdrawn():
            return "correction", event.at  # `sift_exclusions` adds what it means for a subscription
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
    """Groups candidates into steps. A step's effect on the results is measured as a whole. A step is either
    events of one kind that were recorded together, such as an import, or an external monitor's reports.

    If a candidate revises another in the same step, it starts a new step. Otherwise their effects could
    cancel out and neither would be reported. The subscription's start comes first and the monitor's reports
    next, because no other event has an effect without them.
    """
    steps: list[Step] = []
    latest: dict[object, tuple[Step, dict[str | None, list[DownSpan]]]] = {}
    reports: Step = []
    last_states: dict[str | None, int] = {}
    for one in sorted(candidates, key=lambda one: (max(one.fact.offset, one.not_before), one.fact.offset)):
        target = getattr(one.fact.event, "target", None) or getattr(one.fact.event, "ticket", None)
        if one.kind == "state":
            last = last_states.get(target, -1)
            last_states[target] = last if one.is_outside else max(last, one.stated_at)
            if one.is_outside or (one.delay_ms < DAY and one.stated_at > last):
                reports.append(one)
                continue
        step, by_target = latest.get((one.kind, one.detail), ([], {}))
        if not step or not _continues(one, step[-1]) or _goes_back(one, by_target.get(target, [])):
            step, by_target = latest[one.kind, one.detail] = [], {}
            steps.append(step)
        step.append(one)
        if isinstance(count := one.fact.event, events.RequestsCounted):
            insort(by_target.setdefault(target, []), (count.since, count.until))
        else:
            by_target[target] = [(one.stated_at, one.stated_at)]
    return sorted(filter(None, [reports, *steps]), key=lambda step: step[0].kind != "start")


def _continues(one: Candidate, last: Candidate) -> bool:
    is_running_report = one.kind == "requests" and max(one.delay_ms, last.delay_ms) < DAY
    batch = getattr(one.fact.event, "batch", None)
    is_same_batch = batch is not None and batch == getattr(last.fact.event, "batch", None)
    return is_running_report or is_same_batch or one.fact.recorded_at - last.fact.recorded_at <= _TOGETHER_MS


def _goes_back(one: Candidate, stated: list[DownSpan]) -> bool:
    """Whether `one` revises an earlier event of its group about the same target or ticket.

    `stated` has the group's last stated time or, for request counts (which arrive in any order), all their
    intervals. An imported outage is no revision: an import states its whole period first, then its outages.
    """
    match event := one.fact.event:
        case events.RequestsCounted():
            return bool(_overlaps(stated, event.since, event.until))
        case events.DowntimeCorrected(imported=True, state="down"):
            return False
        case events.DowntimeExcluded() | events.ExclusionWithdrawn():
            return True  # each is shown with its own cause
    return bool(stated) and one.stated_at <= stated[0][0]
