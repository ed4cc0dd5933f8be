"""Keeps a journal partition's events with details that the projection drops: recording time and author."""

from __future__ import annotations

from sys import intern
from typing import TYPE_CHECKING, get_args

from msgspec import Struct
from msgspec.structs import replace

from garant import events
from garant.events.codec import decode_entry_with_event, encode_state, state_decoder
from garant.events.origin import ORIGIN
from services.sla.projections.measures.failed_requests import check_count
from services.sla.projections.measures.timeline import NEVER
from shared.kafka.cloudevents import AUTHOR
from shared.topics import PROBE_RESULTS

if TYPE_CHECKING:  # a file is replayed without a Kafka client
    from shared.kafka.blocking_reader import Record

_PROBES = f"{PROBE_RESULTS.name}/"
_Observation = events.TargetsObserved | events.TargetObserved
_UPTIME = events.TargetStateChanged | _Observation
_CLOSINGS = (events.TicketClosed, events.TicketReopened)
_MAX_LISTS = 256
_FILED_UNDER: dict[type, str] = {
    kind: next((field for field in ("account", "target") if field in kind.__struct_fields__), "")
    for kind in get_args(events.Event)
    if not issubclass(kind, events.ProbeEvent | events.ClockAdvanced | events.RulesCorrected | _Observation)
}
"""Maps an event type to the field by which `Facts` groups it: "account", "target", or "" for the terms. It
lists every type that can affect a result, except observations and the marker `RulesCorrected`."""


class Fact(Struct, array_like=True, gc=False):
    """An event of the journal, which the projection may have rejected."""

    offset: int
    recorded_at: int
    event: events.Event
    stated: bool | None = None
    """Whether a person or another program, not the probes, reported this. If None, `ProbeWatch` decides."""
    author: str = ""


_fact = state_decoder(Fact)


class ProbeWatch:
    """Distinguishes the probes' own events from those that a person or another program published."""

    def __init__(self) -> None:
        self._confirmed: dict[str, tuple[int, str]] = {}

    def is_stated(self, event: events.Event, origin: str | None = _PROBES) -> bool:
        """Whether a state or observation comes from a source other than the probes. Call it in event order.

        The `origin` header can be forged, so dates are checked too. The probes never backdate a state to or
        before their last change between up and down, so such a state has another source.
        """
        if not (origin or "").startswith(_PROBES):
            return isinstance(event, _UPTIME)
        if isinstance(event, events.TargetStateChanged):
            since, state = self._confirmed.get(event.target, (-NEVER, ""))
            if event.at <= since:
                return True
            if event.state not in (state, "unmeasured"):
                self._confirmed[event.target] = event.at, event.state
        return False


class Facts(Struct):
    """A journal partition's events by account or target, kept encoded until they are read. Of the hourly
    reports that a target was observed, only those that reach furthest in time are kept."""

    position: int = -1
    recorded_at: int = 0
    _sources: dict[tuple[str, int, int], int] = {}
    _filed: dict[str, list[bytes]] = {}
    _probed_lists: dict[tuple[str, ...], int] = {}
    """For each list of targets, the time (ms) up to which the probes observed them. The same lists arrive
    every hour, so they are merged into the per-target `_probed` only when needed."""
    _probed: dict[str, int] = {}
    _stated: dict[str, Fact] = {}
    _keeps_closings: bool = False
    """Whether to keep the closings and reopenings of tickets. They change no result under the older formats
    of the terms, so this is False until the first `TermsPublishedV3`."""

    def add_record(self, record: Record, entry: events.DecodedEntry | None = None) -> None:
        """Adds a journal record. Pass its decoded `entry`, if at hand, to avoid decoding it again."""
        offset, headers = record.offset, record.headers
        entry = entry or decode_entry_with_event(record.value or b"")
        stated = None if headers.get(ORIGIN, "").startswith(_PROBES) else True
        self.add(offset, entry, stated, headers.get(AUTHOR, ""))

    def add(
        self, offset: int, entry: events.DecodedEntry | None, stated: bool | None = None, author: str = ""
    ) -> None:
        """Adds the next journal entry, unless it is a repeat. Pass None if its event is invalid."""
        if offset <= self.position:
            return
        self.position = offset
        if entry is None:
            return
        if entry.recorded_at > self.recorded_at:
            self.recorded_at = int(entry.recorded_at)
        if (source := entry.source) is not None:
            stream = source.topic, source.partition, source.repair
            if source.offset <= self._sources.get(stream, -1):
                return
            self._sources[stream] = source.offset
        event = entry.event
        self._keeps_closings |= type(event) is events.TermsPublishedV3
        if type(event) in _CLOSINGS and not self._keeps_closings:
            return
        if (field := _FILED_UNDER.get(type(event))) is not None:
            if type(event) is events.TargetStateChanged:
                event = replace(event, because=())
            filed = self._filed.setdefault(f"{field}/{getattr(event, field, '')}", [])
            filed.append(encode_state(Fact(offset, self.recorded_at, event, stated, author)))
        elif isinstance(event, _Observation):
            targets = event.targets if isinstance(event, events.TargetsObserved) else (event.target,)
            if not stated:
                return self._add_probed(targets, int(event.through))
            fact = Fact(offset, self.recorded_at, events.TargetsObserved((), event.through), True, author)
            for target in targets:
                if event.through > observed_through(self._stated.get(target)):
                    self._stated[target] = fact

    @property
    def filed(self) -> dict[str, list[bytes]]:
        """The encoded events, keyed by "target/NAME", "account/NAME", or "/" for the terms. They grow with
        the journal, so checkpoints store them apart from the rest of `Facts`."""
        return self._filed

    def _add_probed(self, targets: tuple[str, ...], through: int) -> None:
        if through > self._probed_lists.get(targets, -NEVER):
            self._probed_lists[targets] = through
        if len(self._probed_lists) > _MAX_LISTS:
            self._take_lists_apart()

    def _take_lists_apart(self) -> None:
        for targets, through in self._probed_lists.items():
            self._probed |= {
                intern(one): through for one in targets if through > self._probed.get(one, -NEVER)
            }
        self._probed_lists = {}

    def probed_through(self, target: str) -> int:
        """Until when the probes have observed a target (ms)."""
        self._take_lists_apart()
        return self._probed.get(target, -NEVER)

    def of_target(self, target: str) -> list[Fact]:
        """Returns the target's events in order. The last item may be a report from a person or another
        program that the target was observed. It is included only if it covers later time than the probes."""
        facts = [one for one in self._read(f"target/{target}") if not _is_rejected(one.event)]
        watch = ProbeWatch()
        for fact in facts:
            if not fact.stated:
                fact.stated = watch.is_stated(fact.event) and fact.stated is None
        if observed_through(self._stated.get(target)) > self.probed_through(target):
            facts.append(self._stated[target])
        return facts

    def of_account(self, account: str) -> list[Fact]:
        """The events of the account's subscriptions and tickets, in order."""
        return self._read(f"account/{account}")

    def of_terms(self) -> list[Fact]:
        """The publications of terms, in order."""
        return self._read("/")

    def _read(self, key: str) -> list[Fact]:
        return [_fact.decode(data) for data in self._filed.get(key, ())]


def _is_rejected(event: events.Event) -> bool:
    """Whether the projection rejects this event about a target, which then cannot have changed a result."""
    if isinstance(event, events.DowntimeCorrected | events.DowntimeExcluded | events.MaintenanceAnnounced):
        return event.ends_at < event.starts_at
    return isinstance(event, events.RequestsCounted) and check_count(event) is not None


def observed_through(fact: Fact | None) -> int:
    """The time (ms) up to which `fact` reports targets as observed, or -NEVER for any other fact."""
    return fact.event.through if fact and isinstance(fact.event, events.TargetsObserved) else -NEVER
