"""Detects rewritten history, by comparing an evidence file with an earlier signed file or `MonthlyList`.

The newer file is replayed only up to the time of the earlier file. Legitimate corrections are recorded after
that time, so they do not show as changes.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec import Raw
from msgspec.structs import replace

from garant import events
from garant.client.status.monthly_list import MonthlyList, SignedCredit, SignedOutage, SignedVerdict
from garant.errors import OperatorError
from garant.events import ReplayLine
from garant.events.codec import decode_event, encode
from garant.money import format_amount
from garant.time import DAY, HOUR, Instant
from services.audit.evidence.signed_files import SignedFile, apply_lines
from services.audit.figures.format_values import format_local_time
from services.audit.figures.monthly_list import list_month
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import (
    Availability,
    SubscriptionView,
    availability_between,
)
from services.sla.projections.measures.timeline import Timeline, record_state
from shared.calendar import local_date
from shared.locales.durations import format_duration

_THINNED = events.ClockAdvanced | events.TargetObserved | events.TargetsObserved
_WIDENING = (
    events.SubscriptionStarted
    | events.SubscriptionChanged
    | events.SubscriptionCancelled
    | events.TermsPublishedV2
    | events.TermsPublishedV3
)
"""The events that can extend which targets or dates an account's file covers. A new time zone in the terms
can shift the dates. After such an event, a newer file may rightly have old lines that the earlier file
lacks."""

ZONE_SHIFT_MS = 2 * HOUR
"""The most by which another version of tzdata is assumed to shift a local time."""


class Change(NamedTuple):
    """A difference between two signed files. `subject` is the changed line or figure, used to check whether
    another software version explains the change. It is None if that explanation is ruled out."""

    text: str
    subject: ReplayLine | SignedOutage | SignedVerdict | SignedCredit | None = None
    lost_ms: int = 0
    """How much shorter an outage has become, apart from what a shifted maintenance window could explain."""


def compare_files(earlier: SignedFile, later: SignedFile) -> list[Change]:
    """Returns everything in `earlier` that is missing or changed in `later`. Raises OperatorError if the
    files cannot be compared. Its message refers to `earlier` as "it"."""
    signed = earlier.figures
    if later.history is None:
        raise OperatorError("It can be compared only with an evidence file. Give one as FILE.")
    if signed.account != later.figures.account:
        raise OperatorError(f"It is for account {signed.account}, but FILE is for {later.figures.account}.")
    if signed.through > later.figures.through:
        raise OperatorError("It is newer than FILE. Download a new evidence file, and give that as FILE.")
    projection = SlaProjection(History())
    apply_lines(projection, (one for one in later.lines if one.recorded_at < signed.through))
    # The earlier file may have been signed between two entries of the same millisecond.
    clock = ReplayLine(Instant(signed.through), Raw(encode(events.ClockAdvanced())))
    candidates = [
        list(_changed_figures(signed, then, later.history))
        for line in (clock, *(one for one in later.lines if one.recorded_at == signed.through))
        if (then := apply_lines(projection, [line])).held is None
        or line is clock  # held lines change nothing
    ]
    lines = _changed_lines(earlier, later) if earlier.lines else ()
    return [*min(candidates, key=len), *lines, *map(Change, _false_probes(signed, later, projection.history))]


def find_revised(earlier: SignedFile, later: SignedFile) -> list[str]:
    """Returns a sentence for each figure in `earlier` that has a different value by the end of `later`."""
    changes = _changed_figures(earlier.figures, later.history, later.history) if later.history else ()
    return [one.text for one in changes]


def _false_probes(signed: MonthlyList, later: SignedFile, then: History) -> Iterator[str]:
    """Reports corrections that are disguised as probe results and shorten a signed outage. Real probes never
    revise an outage after its end. The disguise would keep a correction from being listed as a `LateFact`."""
    probed = defaultdict[str, Timeline](Timeline)
    for number, line in enumerate(later.lines, 1):
        event = decode_event(line.event)
        if line.stated is True or not isinstance(event, events.TargetStateChanged):
            continue
        timeline = probed[event.target]
        after = bisect_right(timeline.changed_at, event.at)
        had_ended = timeline.states[after - 1 : after] == ["down"] and "up" in timeline.states[after:]
        record_state(timeline, event.at, event.state)
        if not had_ended or event.state == "down" or line.recorded_at < signed.through:
            continue
        cut = (one.subscription for one in signed.outages if one.starts_at <= event.at < one.ends_at)
        owners = filter(None, map(then.subscriptions.get, cut))
        if any(event.target in one.targets.on(local_date(event.at, signed.zone)) for one in owners):
            yield f"Passed off as measured: {_describe_line(line, signed.zone)} (line {number})."


def _changed_figures(signed: MonthlyList, then: History, now: History) -> Iterator[Change]:
    # A file keeps few observations: the one that covers an ongoing outage may have been recorded later.
    timelines = {
        name: replace(one, through=now.targets[name].observed_until) for name, one in then.targets.items()
    }
    for outage in signed.outages:
        down_ms = excluded_ms = excused_ms = 0
        if subscription := then.subscriptions.get(outage.subscription):
            view = SubscriptionView(subscription, timelines, then.terms.as_promised())
            spans = availability_between(view, outage.starts_at, outage.ends_at)
            down_ms = sum(end - start for start, end, state in spans if state is Availability.DOWN)
            excused_ms = sum(end - start for start, end, state in spans if state is Availability.EXCUSED_DOWN)
            if view.uses.windows or view.uses.maintenance_limit:
                excluded_ms = sum(
                    end - start for start, end, state in spans if state is Availability.EXCLUDED_DOWN
                )
        if (lost_ms := outage.down_ms - down_ms + max(outage.excluded_ms - excused_ms, 0)) > 0:
            left = outage.model_copy(update={"down_ms": down_ms, "excluded_ms": excused_ms})
            text = _change(outage, describe_figure(left, signed.zone)[1], signed.zone)
            shifted_ms = ZONE_SHIFT_MS * (1 + (outage.ends_at - outage.starts_at) // DAY)
            yield Change(text, outage, lost_ms - min(excluded_ms, shifted_ms))
    replayed = list_month(signed.account, [(then, then.subscriptions)], None)
    values = dict(describe_figure(one, signed.zone) for one in replayed.verdicts + replayed.credits)
    for figure in signed.verdicts + signed.credits:
        if figure not in replayed.verdicts + replayed.credits:
            text = _change(figure, values.get(describe_figure(figure, signed.zone)[0]), signed.zone)
            yield Change(text, figure)


def _change(signed: SignedOutage | SignedVerdict | SignedCredit, now: str | None, zone: str) -> str:
    name, before = describe_figure(signed, zone)
    return f"Changed: {name} was {before}, and is now {now}." if now else f"Missing: {name} ({before})."


def describe_figure(figure: SignedOutage | SignedVerdict | SignedCredit, zone: str) -> tuple[str, str]:
    """The name and the value of an outage, a verdict or a credit, for people."""
    if isinstance(figure, SignedCredit):
        return f"credit {figure.credit}", f"{figure.currency} {format_amount(figure.total)}"
    down = f"{format_duration(figure.down_ms)} down"
    if isinstance(figure, SignedOutage):
        parts = (figure.down_ms, "down"), (figure.excluded_ms, "excluded")
        down = " and ".join(f"{format_duration(ms)} {state}" for ms, state in parts if ms)
        return f"outage of {figure.subscription} on {format_local_time(figure.starts_at, zone)}", down
    uptime = f"{figure.uptime_percent}%" if figure.uptime_percent else "unmeasured"
    verdict = {True: ", promise met", False: ", promise missed", None: ""}[figure.met]
    verdict += ", right to terminate" * figure.may_terminate
    return f"uptime of {figure.subscription} in {figure.period}", f"{uptime} ({down}{verdict})"


def _changed_lines(earlier: SignedFile, later: SignedFile) -> Iterator[Change]:
    through, zone = earlier.figures.through, earlier.figures.zone
    unmatched: dict[int, events.Event] = {}
    numbers = defaultdict[bytes, deque[int]](deque)
    for number, event, key in _facts(later.lines):
        unmatched[number] = event
        numbers[key].append(number)
    previous = 0
    for number, event, key in _facts(earlier.lines):
        what = f"{_describe_line(earlier.lines[number], zone)} (line {number + 1} of the earlier file)"
        if not numbers[key]:
            yield Change(f"Missing or changed: {what}.", earlier.lines[number])
            continue
        found = next((one for one in numbers[key] if one >= previous), numbers[key][0])
        numbers[key].remove(found)
        if found < previous:
            yield Change(f"Moved: {what}.")
        previous, kept = found, unmatched.pop(found)
        if kept != event and not _only_adds_plans(earlier.lines[number], kept):
            yield Change(f"Missing or changed: a plan in {what}.")
    is_widened = any(isinstance(event, _WIDENING) for event in unmatched.values())
    for number, event in unmatched.items():
        may_come_in = hasattr(event, "target") or _only_adds_plans(later.lines[number - 1], event)
        if later.lines[number].recorded_at < through and not (is_widened and may_come_in):
            what = _describe_line(later.lines[number], zone)
            yield Change(f"Inserted with an old date: {what} (line {number + 1}).", later.lines[number])


def _only_adds_plans(line: ReplayLine, new: events.Event) -> bool:
    """Whether `new` publishes the same terms as `line`, with all of their plans and perhaps more."""
    old = decode_event(line.event)
    if not (isinstance(old, events.TermsPublished) and isinstance(new, events.TermsPublished)):
        return False
    return new.terms == replace(old.terms, plans=new.terms.plans | old.terms.plans)


def _facts(lines: Sequence[ReplayLine]) -> Iterator[tuple[int, events.Event, bytes]]:
    """Yields (index, event, key) for each line that must also appear in later files. `key` identifies the
    line across files. It ignores the terms' `plans`, because a later file may list more plans."""
    for number, line in enumerate(lines):
        event = bare = decode_event(line.event)
        if isinstance(event, events.TermsPublished):
            bare = replace(event, terms=replace(event.terms, plans={}))
        elif isinstance(event, events.RequestsCounted):  # its batch grows when the account gains a target
            event = bare = replace(event, batch=None)
        if not isinstance(event, _THINNED):
            yield number, event, encode(replace(line, event=Raw(encode(bare))))


def _describe_line(line: ReplayLine, zone: str) -> str:
    event = decode_event(line.event)
    what = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", re.sub(r"V\d$", "", type(event).__name__)).lower()
    if isinstance(event, events.TargetStateChanged):
        what = f"{event.target} {event.state}"
    return f'"{what}", recorded {format_local_time(line.recorded_at, zone)}'
