"""The projection of the public page: it applies events, and returns the page as a `Site`.

It uses no clock, broker or file. Every instance applies every event for itself. A repeated event, or an event
that the SLA service would reject, changes nothing. If a rejection depends on the time or order in which
events were recorded, the projection follows the times and the order in the journal.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from datetime import date
from operator import attrgetter
from types import MappingProxyType

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from garant.choices import Language
from garant.events import (
    DowntimeCorrected,
    Event,
    LocationConfigured,
    MaintenanceAnnounced,
    MaintenanceCancelled,
    ReferenceHostsConfigured,
    Source,
    TargetConfigured,
    TargetDeclared,
    TargetObserved,
    TargetsObserved,
    TermsPublished,
)
from garant.events.codec import Undecodable, decode_configuration, decode_entry_with_event, decode_event
from garant.events.origin import origin_of, remember_origin
from garant.time import plausible_instant
from services.sla.projections.measures.timeline import NEVER, Timeline, extend_observation
from services.status.page.content.config import PageConfig, add_components
from services.status.page.content.model import (
    Group,
    Incident,
    MaintenanceText,
    MaintenanceWindow,
    Scope,
    Site,
    SlaDocument,
    StatusChange,
    mark_incidents,
)
from services.status.page.history.component_history import ComponentHistory, page_time, refresh
from services.status.page.history.figures import decides_credits, first_month_needed
from services.status.page.history.maintenance import find_announced, planned_maintenance
from services.status.page.history.plans_in_use import KnownSubscriptions
from services.status.page.history.public_terms import choose_targets_note, public_terms
from services.status.page.history.target_history import (
    EventOfOneTarget,
    TargetHistory,
    apply_event,
    forget_before,
    take_back_correction,
)
from services.status.page.history.target_watch import TargetWatch
from services.status.page.history.ticket_events import UrgentTicket, note_ticket
from services.status.page.history.verdicts import (
    JudgedTerms,
    TermsRecords,
    accepted_terms,
    has_terms,
    judge_terms,
)
from shared import calendar
from shared.kafka.cloudevents import origin_scope
from shared.terms.versions import TermsRejected, TermsVersion, TermsVersions, publish_terms
from shared.topics import (
    LOCATION_KEY_PREFIX,
    PROBE_TARGETS,
    SIGNING_KEY_PREFIX,
    TERMS_EVENTS,
    UPTIME_CHANGES,
    Topic,
)

_FORGET_EVERY = 256
"""Old states are dropped each time a target has gained this many, to keep memory bounded."""

_STATED = attrgetter("starts_at", "ends_at", "announced_at", "cancelled_at")
_NO_TEXTS: Mapping[str, MaintenanceText] = MappingProxyType({})


class ConfiguredTarget(Struct, frozen=True):
    """A target that staff configured in the console, and when they did so (ms)."""

    event: TargetConfigured
    at: int


class JournalState(Struct):
    """The state read from `terms.events` and the journal. `positions` and `origins` are as in
    `ProjectionState`. `to_order` is the queue for `follow_journal_order`: target events, in the journal's
    order. An event stays queued until the page has also read it from `uptime.changes`."""

    positions: dict[str, int] = {}
    origins: dict[str, tuple[int, int]] = {}
    terms: TermsRecords = msgspec.field(default_factory=TermsRecords)
    to_order: list[tuple[Source, EventOfOneTarget]] = []
    subscriptions: KnownSubscriptions = msgspec.field(default_factory=KnownSubscriptions)
    urgent_tickets: dict[str, UrgentTicket] = {}


class ProjectionState(Struct):
    """The projection's state, which is saved in snapshots.

    - `positions`: the next offset by "topic/partition". `origins`: the latest origins, to detect duplicates.
    - `terms`: the terms that every journal partition accepted. `recorded_at`: the last terms' time (ms).
    - `targets`: every target that ever existed. `declared`: the targets that agents say they probe.
    - `removed`, `former_names`: the time (ms) at which staff removed a target, and its last name.
    - `scattered`: the targets with events in several partitions.
    - `partial`: the topics were never read to their end.
    """

    positions: dict[str, int] = {}
    origins: dict[str, tuple[int, int]] = {}
    recorded_at: int = 0
    terms: TermsVersions = msgspec.field(default_factory=TermsVersions)
    targets: dict[str, TargetHistory] = {}
    configured: dict[str, ConfiguredTarget] = {}
    declared: dict[str, TargetDeclared] = {}
    removed: dict[str, int] = {}
    journal: JournalState = msgspec.field(default_factory=JournalState)
    scattered: set[str] = set()
    partial: bool = False
    former_names: dict[str, str] = {}
    locations: dict[str, LocationConfigured] = {}
    """The locations that staff have added."""
    former_locations: dict[str, int] = {}
    """When staff removed a location (ms)."""
    trusted: set[str] = set()
    """The monitors whose outages need no confirmation, including those that were removed since."""
    references: ReferenceHostsConfigured | None = None


class UnusableRecord(ValueError):
    """A record that cannot be read; the message says why."""


class PageProjection:
    """The public page's state, built from events. It resumes from `state`, saved by an earlier projection.

    - `config`: the page's configuration file plus the components that staff have added.
    - `consumed_until`: while Kafka is unreachable, the time (ms) up to which all events were read.
    - `scope_changes`: counts the events that can add to a post's `Scope`.
    - `knows_subscriptions`: False while the state's subscriptions may be incomplete.
    - `ahead_since`: by target, the time (ms) at which its last result was found to be dated in the future.
      Such a target's state is unknown.
    """

    def __init__(
        self, config: PageConfig, now_ms: int, silent_after_ms: int, state: ProjectionState | None = None
    ) -> None:
        self.config = self._file_config = config
        self.consumed_until: int | None = None
        self.scope_changes = 0
        self.knows_subscriptions = True
        self.ahead_since: Mapping[str, int] = {}
        self._silent_after_ms = silent_after_ms
        self._now = page_time(now_ms, "UTC", silent_after_ms)
        self.restart(state)

    def restart(self, state: ProjectionState | None = None) -> None:
        """Resets the projection to `state`, or to an empty state if `state` is None."""
        self.counted_targets: dict[str, ComponentHistory] = {}
        """Cached figures of the targets that have request counts. Filled when staff ask, as they are costly
        to compute."""
        self.state = state or ProjectionState()
        self.watch = TargetWatch(self.state.targets, (*self.state.configured, *self.state.declared))
        self._components: list[ComponentHistory] = []
        self._by_target: dict[str, list[ComponentHistory]] = {}
        self._changes: dict[date, tuple[StatusChange, ...]] = {}
        self._months_changed = set[date]()
        self._judged: list[JudgedTerms] | None = None
        self._accepted_of: list[JudgedTerms] | None = None
        self._sla: tuple[SlaDocument, ...] = ()
        self._sla_of: tuple[list[TermsVersion], Language] | None = None
        self._update_components()

    def _update_components(self) -> None:
        """Rebuilds the list of components from the configuration file and the configured targets. Unchanged
        components keep their history."""
        self.config = add_components(self._file_config, [one.event for one in self.state.configured.values()])
        known = {one.config.id: one for one in self._components}
        self._components = [
            known[one.id]
            if one.id in known and known[one.id].config == one
            else ComponentHistory(one, tuple(self._history(name) for name in one.targets))
            for one in self.config.components
        ]
        self._by_target = {}
        for component in self._components:
            for name in component.config.targets:
                self._by_target.setdefault(name, []).append(component)
        self._months_changed |= set(self._changes)

    def _history(self, target: str) -> TargetHistory:
        if target not in self.state.targets:
            self.state.targets[target] = TargetHistory()
            self.watch.note(target)
        return self.state.targets[target]

    @property
    def positions(self) -> dict[str, int]:
        """The offset of the next record to apply, by "topic/partition"."""
        return self.state.positions

    def apply(
        self,
        topic: Topic,
        partition: int,
        offset: int,
        data: bytes,
        headers: Iterable[tuple[str, bytes]] = (),
        timestamp_ms: int = 0,
        key: bytes | None = None,
    ) -> bool:
        """Applies the record at `offset`, and returns whether the page may have changed. Raises
        UnusableRecord, after which the next record can still be applied.

        Terms are applied without waiting for the journal to accept them. For terms, `timestamp_ms` must be
        when the journal recorded them. A caller that does not know that time must use `note_terms` instead.
        """
        position = f"{topic.name}/{partition}"
        if offset < self.positions.get(position, 0):
            return False
        self.positions[position] = offset + 1
        if topic is PROBE_TARGETS:
            return self._apply_configuration(key or b"", data, timestamp_ms)
        event = _decode_new(topic, partition, data, headers, self.state.origins)
        if isinstance(event, TermsPublished):
            return self._apply_terms(event, timestamp_ms)
        if isinstance(event, TargetsObserved):
            return self._apply_observation(event.targets, event.through)
        if isinstance(event, TargetObserved):
            return self._apply_observation((event.target,), event.through)
        if not isinstance(event, EventOfOneTarget):
            return False
        target = self._history(event.target)
        if target.partition not in (None, partition):
            self.state.scattered.add(event.target)
        target.partition = partition
        return self._apply_to_target(event)

    def note_terms(self, offset: int, data: bytes, headers: Iterable[tuple[str, bytes]] = ()) -> bool:
        """Stores a record of `terms.events` until the journal has accepted or rejected its terms. Returns
        False for a repeated record. Raises UnusableRecord."""
        journal = self.state.journal
        event = _decode_new(TERMS_EVENTS, 0, data, headers, journal.origins)
        if isinstance(event, TermsPublished):
            journal.terms.published[offset], self._judged = event, None
        return event is not None

    def note_entry(self, partition: int, offset: int, data: bytes) -> None:
        """Stores a journal entry. It affects the page only after `accept_terms` or `follow_journal_order`."""
        journal, may_have_terms = self.state.journal, has_terms(data)
        note_ticket(journal.urgent_tickets, partition, data)
        entry = decode_entry_with_event(data) if may_have_terms or partition == 0 else None
        if entry is None:
            return
        if isinstance(entry.event, TermsPublished):
            journal.terms.entries.setdefault(partition, []).append((offset, data))
            self._judged = None
        elif partition == 0 and entry.source is not None and isinstance(entry.event, EventOfOneTarget):
            journal.to_order.append((entry.source, entry.event))

    def judged_terms(self, partitions: int = 0) -> list[JudgedTerms]:
        """All terms, accepted or not. Unread journal partitions, up to `partitions`, count as undecided."""
        records = self.state.journal.terms
        for number in range(partitions):
            if number not in records.entries:
                records.entries[number], self._judged = [], None
        if self._judged is None:
            self._judged = judge_terms(records)
        return self._judged

    def accept_terms(self, judged: list[JudgedTerms]) -> bool:
        """Replaces the page's terms with the ones in `judged` that every journal partition accepted. Returns
        whether the page may have changed."""
        if judged is self._accepted_of:
            return False
        self._accepted_of, terms = judged, accepted_terms(judged)
        if terms == self.state.terms:
            return False
        self.state.terms = terms
        self._mark_changed([*self._components, *self.counted_targets.values()], -NEVER)
        return True

    def follow_journal_order(self) -> bool:
        """Reapplies events that may have been read out of order, in the order of the journal's first
        partition. Returns whether the page may have changed.

        This concerns events that `garant journal repair` added, and targets whose events different producers
        put in different partitions: Kafka orders records only within a partition. In the wrong order, a
        cancellation would be lost, or would count although the journal rejected it.
        """
        waiting, done, changed = self.state.journal.to_order, 0, False
        for source, event in waiting:
            if source.topic == UPTIME_CHANGES.name:
                if source.offset >= self.positions.get(f"{source.topic}/{source.partition}", 0):
                    break
                if source.repair or event.target in self.state.scattered:
                    if isinstance(event, DowntimeCorrected):
                        take_back_correction(self._history(event.target), event)
                    changed |= self._apply_to_target(event)
            done += 1
        del waiting[:done]
        return changed

    def adopt_decisions(self, target: str, journalled: Timeline) -> None:
        """Takes from the SLA service's timeline the exclusions that are missing here, and the notice of each
        maintenance whose latest announcement and cancellation both timelines know."""
        line = self._history(target).timeline
        if journalled.exclusions.keys() - line.exclusions.keys():
            line.exclusions = journalled.exclusions | line.exclusions
            self._mark_target(target, -NEVER)
        for name, part in journalled.maintenance.items():
            if (own := line.maintenance.get(name, part)) != part and _STATED(own) == _STATED(part):
                line.maintenance[name] = part
                self._mark_target(target, min(own.first_start, part.first_start))

    def _apply_configuration(self, key: bytes, data: bytes, timestamp_ms: int) -> bool:
        """Applies a record of `probe.targets`. An empty record removes the target or location in `key`."""
        try:
            event = decode_configuration(data) if data else None
        except Undecodable as error:
            raise UnusableRecord(str(error)) from None
        removed = key.decode(errors="replace")
        if removed.startswith(SIGNING_KEY_PREFIX):
            return False
        if isinstance(event, LocationConfigured):
            self.state.locations[event.location] = event
            (self.state.trusted.add if event.trusted else self.state.trusted.discard)(event.location)
        elif isinstance(event, ReferenceHostsConfigured):
            self.state.references = event
        elif event is None and removed.startswith(LOCATION_KEY_PREFIX):
            location = removed.removeprefix(LOCATION_KEY_PREFIX)
            self.state.locations.pop(location, None)
            self.state.former_locations[location] = timestamp_ms
        elif event is None:
            self.state.removed[removed] = timestamp_ms
            self.scope_changes += 1
            self._note_removal(removed, True)
            if last := self.state.configured.pop(removed, None):
                self.state.former_names[removed] = last.event.name
                self.state.declared.pop(removed, None)
        elif not event.trial:
            last = self.state.configured.get(event.target)
            self.state.configured[event.target] = ConfiguredTarget(event, timestamp_ms)
            self._note_removal(event.target, False)
            self.watch.note(event.target)
            if last and (last.event.name, last.event.page_group) == (event.name, event.page_group):
                # Rebuilding all components is slow, and one new location can change thousands of targets.
                return False
        before = self.config
        self._update_components()
        return self.config != before

    def _note_removal(self, target: str, is_removed: bool) -> None:
        if target in self.state.targets:
            self.state.targets[target].is_removed = is_removed

    def note_declaration(self, event: TargetDeclared) -> None:
        """Stores how agents probe a target, which they declare only when it changes. A declaration from
        before the target's removal is ignored, because it may be read late or twice."""
        if event.at <= self.state.removed.get(event.target, -1):
            return
        known = self.state.declared.get(event.target)
        if known is None or known.at <= event.at:
            self.state.declared[event.target] = event
            self._note_removal(event.target, False)
            self.watch.note(event.target)

    def note_ahead(self, targets: Collection[str], now_ms: int) -> bool:
        """Notes which targets have results dated in the future. Returns whether the page may be different."""
        changed = self.ahead_since.keys() ^ targets
        self.ahead_since = {name: self.ahead_since.get(name, now_ms) for name in targets}
        for name in changed:
            self._mark_target(name, now_ms)
        return bool(changed)

    def _apply_observation(self, names: Iterable[str], through: int) -> bool:
        """Notes that targets were observed up to `through` (ms). Returns whether the page may have changed. A
        timely hourly report changes nothing, as the page shows the last state until a report is overdue."""
        overdue_before = self._now.at - self._silent_after_ms
        has_news = False
        for name in names:
            target = self._history(name)  # its first state may wait in another partition
            reported_until = target.timeline.observed_until
            since = extend_observation(target.timeline, through)
            if self._mark_target(name, since):
                has_news |= since < reported_until or reported_until < overdue_before
        return has_news

    def _apply_to_target(self, event: EventOfOneTarget) -> bool:
        target = self._history(event.target)
        since = apply_event(target, event)
        self.watch.note(event.target)
        if len(target.timeline.changed_at) % _FORGET_EVERY == 0:
            forget_before(target, self._needed_from)
        # Maintenance of a hidden target leaves the page as it is, but its customers may have to be told.
        is_maintenance = isinstance(event, MaintenanceAnnounced | MaintenanceCancelled)
        self.scope_changes += is_maintenance
        return self._mark_target(event.target, since) or (is_maintenance and since < NEVER)

    def _mark_target(self, name: str, since: int) -> bool:
        """Marks the target's timeline as changed from `since` on. Returns whether the page is affected."""
        if name in self.counted_targets:
            self._mark_changed([self.counted_targets[name]], since)
        public = self._by_target.get(name, ())
        self._mark_changed(public, since)
        return since < NEVER and bool(public)

    def _apply_terms(self, event: TermsPublished, timestamp_ms: int) -> bool:
        terms, zone = self.state.terms, self.state.terms.zone
        self.state.recorded_at = max(self.state.recorded_at, plausible_instant(timestamp_ms))
        try:
            publish_terms(terms, event, self.state.recorded_at)
        except TermsRejected:
            return False
        since = calendar.day_start(event.effective_on, zone) if terms.zone == zone else -NEVER
        self._mark_changed([*self._components, *self.counted_targets.values()], since)
        return True

    def _mark_changed(self, components: Iterable[ComponentHistory], since: int) -> None:
        for component in components if since < NEVER else ():
            component.changed_since = min(component.changed_since, since)
            component.refresh_at = -NEVER

    @property
    def _needed_from(self) -> int:
        """The instant (ms) before which history can be dropped. It lies one month before the first month that
        the page depends on."""
        first = first_month_needed(self.state.terms, self._now.first_month)
        return calendar.day_start(calendar.add_months(first, -1), self.state.terms.zone)

    def refresh(self, now_ms: int) -> Iterator[None]:
        """Recomputes the page's components for `now_ms`. A component with a long history takes milliseconds,
        so this yields after each component to let the caller do other work."""
        first_month = self._now.first_month
        now = page_time(now_ms, self.state.terms.zone, self._silent_after_ms, self._consumed_until())
        self._now = replace(now, ahead_since=self.ahead_since)
        if first_month != self._now.first_month:
            for target in self.state.targets.values():
                forget_before(target, self._needed_from)
        for component in self._components:
            if now_ms >= component.refresh_at:
                self._months_changed |= refresh(component, self.state.terms, self._now)
                yield

    def site(
        self,
        now_ms: int,
        incidents: tuple[Incident, ...] = (),
        maintenance_texts: Mapping[str, MaintenanceText] = _NO_TEXTS,
        language: Language = "en",
    ) -> Site:
        """Builds the page at `now_ms`, with staff's texts. `language` is the vendor's default."""
        for _ in self.refresh(now_ms):
            pass
        self._collect_changes()
        maintenance = self.planned_maintenance(now_ms, maintenance_texts, lambda one: one.public_targets)
        last_report = max((one.last_report_at for one in self._components), default=-NEVER)
        config = self.config
        components = {one.config.id: one.component for one in self._components if one.component is not None}
        return Site(
            config.vendor,
            config.product,
            config.url,
            config.contact,
            self.state.terms.zone,
            now_ms,
            last_report if last_report > -NEVER else None,
            last_report < now_ms - self._silent_after_ms,
            self._silent_after_ms,
            tuple(Group(one.id, one.name, tuple(c.id for c in one.components)) for one in config.groups),
            mark_incidents(components, incidents),
            tuple(_choose_by_component(incident, config) for incident in incidents),
            tuple(one for one in maintenance.values() if one.ends_at > self._now.shown_from),
            {month: self._changes[month] for month in sorted(self._changes, reverse=True)},
            self._consumed_until(),
            decides_credits=decides_credits(
                self.state.terms.as_promised().on(self._now.today).terms, config.public_plans
            ),
            targets_note=choose_targets_note(
                self.state.terms.as_promised().on(self._now.today).terms, config
            ),
            sla=self._public_terms(language),
        )

    def _public_terms(self, language: Language) -> tuple[SlaDocument, ...]:
        state = self.state
        versions = list(state.terms.accepted)
        # Before the events are read, the built-in terms would seem to be in force whatever was published.
        is_read = self.consumed_until is None or (bool(state.positions) and not state.partial)
        built_in = state.terms.numbered(0)
        if self.config.sla_page and is_read and state.terms.is_promised(built_in.version):
            versions.insert(0, replace(built_in, terms=replace(built_in.terms, zone=state.terms.zone)))
        if self.config.sla_page is not False and (versions, language) != self._sla_of:
            self._sla = public_terms(versions, self.config.public_plans, language)
            self._sla_of = versions, language
        return self._sla

    def _collect_changes(self) -> None:
        """Rebuilds the page's list of status changes from all components, for each outdated month."""
        for month in self._months_changed:
            found = [change for one in self._components for change in one.changes.get(month, ())]
            self._changes[month] = tuple(sorted(found, key=lambda change: (-change.at, change.component)))
            if not found:
                del self._changes[month]
        self._months_changed = set()

    def planned_maintenance(
        self,
        now_ms: int,
        texts: Mapping[str, MaintenanceText] = _NO_TEXTS,
        choose: Callable[[Scope], Iterable[str]] = lambda scope: scope.targets,
        only: str | None = None,
    ) -> dict[str, MaintenanceWindow]:
        """Returns every maintenance by the id in its events, or just the one whose id is `only`. `choose`
        selects the targets of a scope that count."""
        announced = find_announced(self.state.targets, only)
        return planned_maintenance(self.config, announced, now_ms, self.state.terms, texts, choose)

    def private_maintenance(
        self, now_ms: int, texts: Mapping[str, MaintenanceText]
    ) -> list[MaintenanceWindow]:
        """Each maintenance with hidden targets, over all its targets. The page follows the public ones."""
        return [*self.planned_maintenance(now_ms, texts, lambda one: one.hidden and one.targets).values()]

    def _consumed_until(self) -> int | None:
        if self.consumed_until is None:
            return None
        newest = max((each.timeline.observed_until for each in self.state.targets.values()), default=0)
        return max(self.consumed_until, newest, 0) or None


def _decode_new(
    topic: Topic,
    partition: int,
    data: bytes,
    headers: Iterable[tuple[str, bytes]],
    origins: dict[str, tuple[int, int]],
) -> Event | None:
    """Decodes a record's event. Returns None for a duplicate of an earlier record. Raises UnusableRecord."""
    try:
        origin = origin_of(headers)
        if origin and not remember_origin(origins, origin_scope(topic.name, partition, origin), origin):
            return None
        event = decode_event(data)
    except (Undecodable, ValueError) as error:
        raise UnusableRecord(str(error)) from None
    if type(event) not in topic.records:
        raise UnusableRecord(f"{type(event).__name__} does not belong on {topic.name}")
    return event


def _choose_by_component(incident: Incident, config: PageConfig) -> Incident:
    """Staff link outages to an incident by target. Returns the incident with those links by component."""
    choices = tuple(
        replace(choice, target=component.id)
        for choice in incident.outage_choices
        for component in config.components
        if choice.target in component.targets
    )
    return replace(incident, outage_choices=choices) if incident.outage_choices else incident
