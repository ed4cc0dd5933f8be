"""The locations that staff have added, and the targets that are assigned to each, from `probe.targets`."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping

import structlog
from msgspec.structs import replace

from garant.events import (
    CheckOutcome,
    LocationConfigured,
    ReferenceHost,
    ReferenceHostsConfigured,
    TargetConfigured,
    TargetDeclared,
)
from garant.events.codec import Undecodable, decode_configuration
from garant.time import MINUTE, SECOND, Instant
from shared.locations.protocol import Assignment, SentSlot, digest_token, location_of_token
from shared.targets.checks import TRIAL_PREFIX
from shared.targets.reference_hosts import find_own_hosts
from shared.topics import LOCATION_KEY_PREFIX

log = structlog.get_logger()

MAX_CLOCK_ERROR_MS = MINUTE
"""How far an agent's clock may be off."""
_TRIAL_KEPT_MS = 2 * MINUTE


class Assignments:
    """The locations and their targets, as read from `probe.targets` so far.

    Each location has a version, by which its agent notices changes. The version is the offset after the last
    record that concerned the location, so all instances of the receiver agree on it.
    """

    def __init__(self) -> None:
        self.locations: dict[str, LocationConfigured] = {}
        self._targets: dict[str, TargetConfigured] = {}
        self._assigned: defaultdict[str, dict[str, TargetConfigured]] = defaultdict(dict)
        self._assigned_at: dict[str, dict[str, int]] = {}
        """When each target was assigned to each of its locations (ms), by target and then location."""
        self._removed: dict[tuple[str, str], tuple[TargetConfigured, int, int]] = {}
        """Each removed target with the start and end (ms) of its probing, by location and target id."""
        self._versions: dict[str, int] = {}
        self._trials: deque[tuple[int, int, TargetConfigured]] = deque()
        """The recent trials (test probes that give staff a quick result), as (offset, time in ms, event)."""
        self.undeclared: dict[str, TargetConfigured] = {}
        """The targets for which the receiver must still publish a `TargetDeclared`. Agents may not do that:
        an agent could declare itself a target's only location, and so decide the target's state alone."""
        self._references: tuple[ReferenceHost, ...] = ()
        self._usable_references: tuple[ReferenceHost, ...] | None = None
        """The reference hosts that are no location's target. None if that has to be worked out again."""

    def apply(self, offset: int, time_ms: int, key: bytes, value: bytes) -> None:
        """Applies the next record of `probe.targets`."""
        try:
            event = decode_configuration(value) if value else None
        except Undecodable as error:
            log.error("target.undecodable", reason=str(error))
            return
        name, self._usable_references = key.decode(errors="replace"), None
        if isinstance(event, ReferenceHostsConfigured):
            self._references = event.hosts
        elif isinstance(event, LocationConfigured):
            if event.location not in self.locations:
                self.undeclared |= self._assigned[event.location]
            self.locations[event.location] = event
        elif event is not None:
            self._apply_target(offset, time_ms, event)
        elif name.startswith(LOCATION_KEY_PREFIX):
            self.locations.pop(name.removeprefix(LOCATION_KEY_PREFIX), None)
        else:
            for location, since in self._assigned_at.get(name, {}).items():
                self._removed[location, name] = self._targets[name], since - MAX_CLOCK_ERROR_MS, time_ms
            self._unassign(offset, name)

    def _apply_target(self, offset: int, time_ms: int, event: TargetConfigured) -> None:
        while self._trials and self._trials[0][1] < time_ms - _TRIAL_KEPT_MS:
            self._trials.popleft()
        trial = event if event.trial else replace(event, target=TRIAL_PREFIX + event.target)
        self._trials.append((offset, time_ms, trial))  # a trial gives staff a result before the first slot
        self._versions |= dict.fromkeys(event.locations, offset + 1)
        if not event.trial:
            since = self._assigned_at.get(event.target, {})
            self._unassign(offset, event.target)
            self._assigned_at[event.target] = {one: since.get(one, time_ms) for one in event.locations}
            self._targets[event.target] = event
            for location in event.locations:
                self._assigned[location][event.target] = event
            if any(location in self.locations for location in event.locations):
                self.undeclared[event.target] = event

    def _unassign(self, offset: int, target: str) -> None:
        self.undeclared.pop(target, None)
        self._assigned_at.pop(target, None)
        before = self._targets.pop(target, None)
        for location in before.locations if before else ():
            self._assigned[location].pop(target, None)
            self._versions[location] = offset + 1

    def find_by_token(self, token: str) -> LocationConfigured | None:
        """Returns the location that `token` authenticates, or None if the token is not valid."""
        location = self.locations.get(location_of_token(token))
        return location if location and location.token_sha256 == digest_token(token) else None

    def targets_of(self, location: str) -> Mapping[str, TargetConfigured]:
        return self._assigned[location]

    def answer_check_in(self, location: str, known_version: int | None, now: int) -> Assignment:
        """Returns the targets and trials (test probes) for the agent at `location`, without saying who added
        a target or who else probes it. If `known_version` is current, leaves both out."""
        if self._usable_references is None:
            own = find_own_hosts(self._references, self._targets.values())
            self._usable_references = tuple(one for one in self._references if one not in own)
        version, references = self._versions.get(location, 0), self._usable_references
        if version == known_version:
            return Assignment(version, references=references)

        def cut(events: Iterable[TargetConfigured]) -> tuple[TargetConfigured, ...]:
            return tuple(replace(one, author="", page_group=None, locations=(location,)) for one in events)

        trials = self._list_trials(location, version if known_version is None else known_version, now)
        return Assignment(version, cut(self._assigned[location].values()), cut(trials), references)

    def _list_trials(self, location: str, from_offset: int, now: int) -> list[TargetConfigured]:
        return [
            trial
            for offset, at, trial in self._trials
            if offset >= from_offset and at > now - _TRIAL_KEPT_MS and location in trial.locations
        ]

    def keep_own(self, location: str, sent: SentSlot, now: int) -> tuple[CheckOutcome, ...]:
        """Returns only the results in `sent` that the agent was asked for.

        A result is also dropped if it is dated between two slots, or over a minute before the location got
        the target. No other location could outvote such a result, so it could start an outage on its own.
        """
        assigned = self._assigned[location]
        has_trials = any(one.target not in assigned for one in sent.results)
        trials = {one.target: one for one in self._list_trials(location, 0, now)} if has_trials else {}

        def is_asked_for(result: CheckOutcome) -> bool:
            if target := assigned.get(result.target):
                if sent.slot < min(self._assigned_at[result.target][location], now) - MAX_CLOCK_ERROR_MS:
                    return False
            elif removed := self._removed.get((location, result.target)):
                target, since, until = removed
                if not since <= sent.slot < until:
                    return False
            if target and sent.slot % (target.interval_s * SECOND):
                return False
            target = target or trials.get(result.target)
            return target is not None and any(one.check == result.check for one in target.checks)

        return tuple(filter(is_asked_for, sent.results))


def declare_target(event: TargetConfigured, now: int) -> TargetDeclared:
    """Builds the `TargetDeclared` event for a target, like an agent that writes directly to Kafka would."""
    settings = event.interval_s, event.checks, event.locations, event.confirm_down, event.confirm_up
    return TargetDeclared(event.target, event.name, *settings, Instant(now))
