"""The SLA projection: turns journal entries into events about months, credits, deadlines, quota and terms.

It is deterministic: the same entries produce the same bytes in the running service, in a replay, and in an
audit years later. The rules are in the package `promises`. This module decides which rules to run for each
event and each timer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import date
from operator import attrgetter
from typing import Any

from msgspec.structs import force_setattr

from garant import events
from garant.events import POSITION_PENDING, DecodedEntry, EmittedEvent, JournalEntry, JournalPosition
from garant.events.codec import Undecodable, decode_entry, decode_entry_with_event, decode_event, encode
from garant.money import Amount
from services.sla.projections.engine import credits
from services.sla.projections.engine.cohorts import Cohort, Cohorts
from services.sla.projections.engine.held_corrections import HeldCorrections, HeldEvent
from services.sla.projections.engine.history import History, InvalidEvent, extend_digest, note_source
from services.sla.projections.engine.marker import effective_event
from services.sla.projections.engine.quiet_targets import QuietTargets, unaffected_until
from services.sla.projections.engine.short_outages import changes_nothing
from services.sla.projections.engine.successors import Successors
from services.sla.projections.engine.tickets import Tickets
from services.sla.projections.engine.timers import DEADLINE, QUOTA, RESOLUTION, UPTIME, Timers
from services.sla.projections.measures import subscriptions, timeline
from services.sla.projections.measures.availability import SubscriptionView, TermsUse
from services.sla.projections.measures.exclusions import ExclusionEvent, check_exclusion, record_exclusion
from services.sla.projections.measures.failed_requests import add_count, check_count
from services.sla.projections.measures.subscriptions import SubscriptionHistory, all_targets
from services.sla.projections.measures.timeline import NEVER, Timeline
from services.sla.projections.promises import quota
from services.sla.projections.promises.deadlines import TicketHistory
from shared import calendar
from shared.terms.versions import TermsRejected, publish_terms


class JournalCorrupted(RuntimeError):
    """A record in the journal cannot be decoded as a journal entry. Skipping it would lose history."""


def journal_corrupted(partition: int, offset: int, error: Undecodable) -> JournalCorrupted:
    """Builds the error for a journal record that cannot be decoded.

    A journal in the old format 1 fails at offset 0, so there the message also suggests the upgrade.
    """
    convert = (
        "if it has format 1, convert it with `garant platform upgrade`; otherwise " if offset == 0 else ""
    )
    return JournalCorrupted(
        f"sla.journal/{partition} offset {offset} is not a journal entry ({error}); "
        f"{convert}restore the topic from its backup"
    )


_MAX_SHARED = 4_096
"""The cache that subscriptions share is emptied when it has more entries than this.

Without a limit, it would fill with results that are never reused if each subscription has its own target.
"""

Handler = Callable[[Any], Sequence[EmittedEvent]]
"""Applies an event of one type and returns the events that it causes. Raises InvalidEvent."""


class SlaProjection:
    """The projection of one journal partition. `apply` is called with each of its records in order."""

    def __init__(self, history: History) -> None:
        self.history = history
        self._successors = Successors(history)
        self._tickets = Tickets(
            history, self._schedule_deadline, self._lateness_changed, self._successors.link_if_worked
        )
        self._cohorts = Cohorts()
        self._shared: dict[Any, Any] = {}
        """The cache shared by every `SubscriptionView`. Empty it whenever a timeline or the terms change."""
        self._quiet = QuietTargets(history.targets)
        self._timers = Timers()
        for subscription in history.subscriptions.values():
            self._cohorts.place(self._view(subscription))
            self._set_timer(subscription, UPTIME, subscription.uptime_due)
            self._set_timer(subscription, QUOTA, subscription.quota_due)
        for name, ticket in history.tickets.items():
            self._tickets.watch(name, ticket)
        self._handlers: dict[type[Any], Handler] = {
            events.TargetStateChanged: self._state_changed,
            events.TargetsObserved: lambda event: self._observe_targets(event.targets, event.through),
            events.TargetObserved: lambda event: self._observe_targets((event.target,), event.through),
            events.DowntimeCorrected: self._downtime_corrected,
            events.MaintenanceAnnounced: self._maintenance_announced,
            events.MaintenanceCancelled: self._maintenance_cancelled,
            events.DowntimeExcluded: self._exclusion_changed,
            events.ExclusionWithdrawn: self._exclusion_changed,
            events.RequestsCounted: self._requests_counted,
            events.SubscriptionStarted: self._subscription_started,
            events.SubscriptionStartedV2: self._subscription_started,
            events.SubscriptionChanged: self._subscription_changed,
            events.SubscriptionCancelled: self._subscription_cancelled,
            events.UsageCharged: self._usage_charged,
            events.TermsPublished: self._terms_published,
            events.TermsPublishedV2: self._terms_published,
            events.TermsPublishedV3: self._terms_published,
            events.TargetDeclared: self._wrong_topic,
            events.ProbeResults: self._wrong_topic,
            events.ProbeResult: self._wrong_topic,
            events.ClockAdvanced: self._clock_advanced,
            events.RulesCorrected: self._rules_corrected,
            **self._tickets.handlers,
        }

    @property
    def next_due(self) -> int | None:
        """When the next timer or timeout is due (ms); None if there is none.

        The journal needs an entry at that time, because the projection's time advances only with entries.
        """
        timer, held = self._timers.first, self.history.held
        if held is None:
            return None if timer is None else timer.at
        return held.due if timer is None else min(held.due, timer.at)

    def apply(
        self, offset: int, data: bytes, decoded: DecodedEntry | None = None
    ) -> list[tuple[EmittedEvent, bytes]]:
        """Applies the journal record `data` at `offset`. Returns the resulting events, each with its bytes.

        A caller that has already decoded `data` can pass the result as `decoded`. Duplicates are ignored: a
        record whose offset was applied before, and an event whose source offset was applied before. Raises
        JournalCorrupted for a record that is not a journal entry.
        """
        history = self.history
        if offset <= history.position:
            return []
        entry = decoded or decode_entry_with_event(data) or self._decode_invalid(data, offset)
        history.position = offset
        if entry.recorded_at > history.recorded_at:
            history.recorded_at = entry.recorded_at
        history.digest = extend_digest(history.digest, data)
        timers, now = self._timers, history.recorded_at
        emitted = self._run_due_timers() if timers.any_due(now) else []
        if entry.source is None or note_source(history.sources, entry.source):
            emitted += self._apply_event(entry)
            if timers.any_due(now):
                emitted += self._run_due_timers(known_at=now)
        return self._encode_events(offset, emitted) if emitted else []

    def _decode_invalid(self, data: bytes, offset: int) -> JournalEntry:
        """Decodes only the envelope of a journal entry, so that its invalid event can be rejected."""
        try:
            return decode_entry(data)
        except Undecodable as error:
            raise journal_corrupted(self.history.partition, offset, error) from None

    def _apply_event(self, entry: DecodedEntry | JournalEntry) -> Sequence[EmittedEvent]:
        try:
            event = decode_event(entry.event) if isinstance(entry, JournalEntry) else entry.event
            return self._handlers[type(event)](effective_event(self.history, event, entry.source))
        except (Undecodable, InvalidEvent) as error:
            return [events.EventRejected(str(error), entry.source, POSITION_PENDING)]

    def _encode_events(
        self, offset: int, emitted: Iterable[EmittedEvent]
    ) -> list[tuple[EmittedEvent, bytes]]:
        """Sets each event's journal position, encodes the event, and adds its bytes to the running digest."""
        partition, digest, encoded = self.history.partition, self.history.digest, []
        for index, event in enumerate(emitted):
            force_setattr(event, "journal", JournalPosition(partition, offset, index, digest.hex()))
            data = encode(event)
            digest = extend_digest(digest, data)
            encoded.append((event, data))
        self.history.digest = digest
        return encoded

    def _rules_corrected(self, _: events.RulesCorrected) -> Sequence[EmittedEvent]:
        """Switches to the corrected rules, and returns the events with which whatever is still open follows
        them. Only the first marker does so."""
        history = self.history
        if history.rules_corrected:
            return ()
        history.rules_corrected, history.marker_offset = True, history.position
        history.marker_at = history.recorded_at
        running = sorted(name for name, ticket in history.tickets.items() if _has_running_deadline(ticket))
        return self._correct_maintenance() + self._correct_quotas() + self._tickets.correct_rules(running)

    # Targets

    def _state_changed(self, event: events.TargetStateChanged) -> Sequence[EmittedEvent]:
        target = self._timeline(event.target)
        return self._timeline_changed(
            event.target, target, timeline.record_state(target, event.at, event.state)
        )

    def _observe_targets(self, names: Sequence[str], through: int) -> Sequence[EmittedEvent]:
        """Records that the targets were observed up to `through` (ms), and updates the affected credits.

        All timelines are extended first, so that no credit is computed from half of the event.
        """
        self._forget_timelines()  # the timelines of quiet targets change, too
        now = self.history.recorded_at
        changed_since: dict[Cohort, int] = {}
        for name in self._quiet.observe(names, through, now):
            target = self._timeline(name)
            cohorts = self._cohorts.depending_on(name, timeline.observation_reaches_back_to(target))
            unaffected = {each: unaffected_until(self._view(each.example), name, now) for each in cohorts}
            since = timeline.extend_observation(target, through)
            self._store_timeline(name, target)
            until = min(unaffected.values(), default=NEVER)
            if until > now >= through:
                self._quiet.add(name, until)
            elif since < NEVER:
                for cohort, until in unaffected.items():
                    if until <= now:
                        changed_since[cohort] = min(since, changed_since.get(cohort, NEVER))
        return self._update_cohorts(changed_since) if changed_since else ()

    def _downtime_corrected(self, event: events.DowntimeCorrected) -> Sequence[EmittedEvent]:
        _check_order("a correction", event.starts_at, event.ends_at)
        return self._hold_or_apply(event, HeldCorrections.has_target)

    def _hold_or_apply(
        self, event: HeldEvent, must_wait: Callable[[HeldCorrections, str], bool]
    ) -> Sequence[EmittedEvent]:
        """Applies a correction or a request count now, or holds it so that an import takes effect at once.

        The event is held if it belongs to an import batch, or if `must_wait` finds earlier held events for
        its target. Once all batches are complete, all held events are applied.
        """
        history = self.history
        if event.batch is None and not (history.held and must_wait(history.held, event.target)):
            return self._apply_corrections([event])
        held = history.held = history.held or HeldCorrections()
        held.add(history.position, event, history.recorded_at)
        return self.release_corrections() if held.is_complete() else ()

    def _clock_advanced(self, _: events.ClockAdvanced) -> Sequence[EmittedEvent]:
        held = self.history.held
        return self.release_corrections() if held and held.advance_clock(self.history.recorded_at) else ()

    def release_corrections(self) -> Sequence[EmittedEvent]:
        """Applies all held corrections and request counts, and returns the resulting events.

        From outside this class, call it only to compute a preview: a replay of the journal would not repeat
        the call.
        """
        held, self.history.held = self.history.held, None
        return self._apply_corrections(held.corrections.values() if held else ())

    def _apply_corrections(self, corrections: Iterable[HeldEvent]) -> Sequence[EmittedEvent]:
        """Applies all corrections and counts to the timelines first, and then updates the affected
        credits."""
        by_target: dict[str, int] = {}
        for event in corrections:
            target = self._timeline(event.target)
            if isinstance(event, events.RequestsCounted):
                since = add_count(target, event)
            else:
                since = timeline.add_correction(target, event)
            by_target[event.target] = min(since, by_target.get(event.target, NEVER))
            self._store_timeline(event.target, target)
        return self._update_targets(by_target)

    def _update_targets(self, by_target: dict[str, int]) -> Sequence[EmittedEvent]:
        """Updates the months and credits that depend on the targets, each changed from an instant (ms) on."""
        changed_since: dict[Cohort, int] = {}
        for name, since in by_target.items():
            for cohort in self._wake_cohorts(name):
                changed_since[cohort] = min(since, changed_since.get(cohort, NEVER))
        return self._update_cohorts(changed_since)

    def _maintenance_announced(self, event: events.MaintenanceAnnounced) -> Sequence[EmittedEvent]:
        _check_order("a maintenance", event.starts_at, event.ends_at)
        target = self._timeline(event.target)
        since = timeline.announce_maintenance(target, event, corrected=self.history.rules_corrected)
        return self._timeline_changed(event.target, target, since)

    def _correct_maintenance(self) -> list[EmittedEvent]:
        """Applies the corrected rule to all maintenance that is not over, and then updates the credits."""
        by_target = {}
        for name, target in self.history.targets.items():
            if (since := timeline.correct_open_maintenance(target, self.history.recorded_at)) < NEVER:
                by_target[name] = since
        self._forget_timelines()
        return list(self._update_targets(by_target))

    def _maintenance_cancelled(self, event: events.MaintenanceCancelled) -> Sequence[EmittedEvent]:
        target = self._timeline(event.target)
        try:
            since = timeline.cancel_maintenance(target, event)
        except KeyError:
            raise InvalidEvent(
                f"maintenance {event.maintenance} of target {event.target} was never announced"
            ) from None
        return self._timeline_changed(event.target, target, since)

    def _exclusion_changed(self, event: ExclusionEvent) -> Sequence[EmittedEvent]:
        target = self._timeline(event.target)
        if reason := check_exclusion(target, event):
            raise InvalidEvent(reason)
        return self._timeline_changed(event.target, target, record_exclusion(target, event))

    def _requests_counted(self, event: events.RequestsCounted) -> Sequence[EmittedEvent]:
        if reason := check_count(event):
            raise InvalidEvent(reason)
        return self._hold_or_apply(event, HeldCorrections.has_counts)

    def _timeline(self, target: str) -> Timeline:
        return self.history.targets.get(target) or Timeline()

    def _timeline_changed(self, name: str, target: Timeline, since: int) -> Sequence[EmittedEvent]:
        """Stores a timeline that changed from `since` (ms) on, and updates the affected months and
        credits."""
        self._store_timeline(name, target)
        cohorts = self._wake_cohorts(name)
        return self._update_cohorts(dict.fromkeys(cohorts, since)) if since < NEVER else ()

    def _wake_cohorts(self, name: str) -> list[Cohort]:
        """Returns the cohorts (groups of subscriptions) that depend on the target `name`, which has changed.

        Hourly reports about the cohorts' targets may now affect credits, so these targets are removed from
        `QuietTargets`, the set of targets whose reports need no check.
        """
        cohorts = self._cohorts.depending_on(name)
        self._quiet.remove((name,))
        for cohort in cohorts:
            self._quiet.remove(cohort.targets)
        return cohorts

    def _store_timeline(self, name: str, target: Timeline) -> None:
        self.history.targets[name] = target
        self._forget_timelines()
        self._shared[name] = target  # or the store would decode it again

    def _forget_timelines(self) -> None:
        self._shared = {TermsUse: self._shared.get(TermsUse)}

    def _update_cohorts(self, changed_since: dict[Cohort, int]) -> Sequence[EmittedEvent]:
        """Updates the months and credits of the cohorts' members.

        `changed_since` has, for each cohort, the instant (ms) from which its availability may have changed.
        """
        affected: dict[str, int] = {}
        for cohort, since in changed_since.items():
            if since < cohort.ended_at and not changes_nothing(self._view(cohort.example), since):
                affected |= dict.fromkeys(cohort.members, since)
        if not affected:
            return ()
        history, emitted = self.history, list[EmittedEvent]()
        for subscription in _in_order(history.subscriptions[name] for name in affected):
            since, view = affected[subscription.subscription], self._view(subscription)
            if since < view.window_end:
                emitted += credits.update_credits(view, since, history.recorded_at)
                self._cohorts.place(view)
        return emitted

    # Subscriptions, terms and tickets

    def _subscription_started(self, event: events.SubscriptionStarted) -> Sequence[EmittedEvent]:
        if event.subscription in self.history.subscriptions:
            raise InvalidEvent(f"subscription {event.subscription} has already started")
        _check_price(event.price)
        subscription = subscriptions.start_subscription(event)
        self.history.subscriptions[event.subscription] = subscription
        self._successors.add(subscription)
        if self.history.rules_corrected:
            subscription.decided_until = date.min
        return self._update_service(subscription, subscription.starts_on)

    def _subscription_changed(self, event: events.SubscriptionChanged) -> Sequence[EmittedEvent]:
        subscription = self._subscription(event.account, event.subscription)
        if isinstance(event.price, Amount):
            _check_price(event.price)
        subscriptions.change_subscription(subscription, event)
        return self._update_with_successors(subscription, event.effective_on)

    def _subscription_cancelled(self, event: events.SubscriptionCancelled) -> Sequence[EmittedEvent]:
        subscription = self._subscription(event.account, event.subscription)
        if event.ends_on is not None and event.ends_on < subscription.starts_on:
            raise InvalidEvent(f"subscription {event.subscription} cannot end before it starts")
        ends = [end for end in (subscription.ends_on, event.ends_on) if end is not None]
        if not ends:
            return ()  # a cancellation was withdrawn twice
        subscription.ends_on = event.ends_on
        subscription.successor = event.successor
        return self._update_service(subscription, min(ends))

    def _usage_charged(self, event: events.UsageCharged) -> Sequence[EmittedEvent]:
        subscription = self._subscription(event.account, event.subscription)
        subscriptions.charge_usage(subscription, event)
        return self._update_subscription(subscription, event.first_day)

    def _subscription(self, account: str, name: str) -> SubscriptionHistory:
        subscription = self.history.subscriptions.get(name)
        if subscription is None or subscription.account != account:
            raise InvalidEvent(f"account {account} has no subscription {name}")
        return subscription

    def _terms_published(self, event: events.TermsPublished) -> Sequence[EmittedEvent]:
        history, zone = self.history, self.history.terms.zone
        try:
            publish_terms(history.terms, event, history.recorded_at)
        except TermsRejected as error:
            raise InvalidEvent(str(error)) from None
        self._shared = {}
        emitted: list[EmittedEvent] = [*self._notify_accounts(event)] if event.major else []
        if history.terms.zone != zone:  # work near midnight can now lie after the end of its subscription
            self._link_all_successors()
        for subscription in _in_order(history.subscriptions.values()):
            since = event.effective_on
            if history.terms.zone != zone:  # a new time zone moves the start of every date
                since = subscription.starts_on
                quota.redate_work(subscription, history.tickets, history.terms.zone)
            emitted += self._update_subscription(subscription, since)
        return emitted

    def _notify_accounts(self, event: events.TermsPublished) -> list[events.TermsNoticeDue]:
        """Returns a `TermsNoticeDue` for each account that has an active subscription and was not yet
        notified of this version."""
        today = calendar.local_date(self.history.recorded_at, self.history.terms.zone)
        notified = self.history.notified_accounts.setdefault(event.version, set())
        active = {
            subscription.account
            for subscription in self.history.subscriptions.values()
            if subscriptions.is_active(subscription, today)
        }
        new = sorted(active - notified)
        notified |= active
        return [
            events.TermsNoticeDue(account, event.version, event.effective_on, POSITION_PENDING)
            for account in new
        ]

    def _wrong_topic(self, event: events.ProbeEvent) -> Sequence[EmittedEvent]:
        raise InvalidEvent(f"{type(event).__name__} belongs on probe.results, not in the journal")

    # Credits, quota and deadlines

    def _update_subscription(self, subscription: SubscriptionHistory, since: date) -> list[EmittedEvent]:
        """Recomputes credits and quota after the subscription or the terms changed from the date `since`
        on."""
        history, view = self.history, self._view(subscription)
        self._quiet.remove(all_targets(subscription))
        emitted: list[EmittedEvent] = [
            *credits.on_change(view, since, history.recorded_at),
            *quota.update_quota(subscription, history.tickets, history.terms, since, history.recorded_at),
        ]
        self._schedule_uptime(view)
        self._schedule_quota(subscription)
        return emitted

    def _update_with_successors(self, changed: SubscriptionHistory, since: date) -> list[EmittedEvent]:
        """Like `_update_subscription`, but also recounts the quota of each subscription that has become a
        successor through the change, or is none any more."""
        affected, emitted = self._successors.update(changed), list[EmittedEvent]()
        for name in sorted({changed.subscription, *affected}):
            if name == changed.subscription:
                emitted += self._update_subscription(changed, since)
            if name in affected:
                emitted += self._recount_quota(self.history.subscriptions[name])
        return emitted

    def _update_service(self, changed: SubscriptionHistory, since: date) -> list[EmittedEvent]:
        """Updates a subscription after its start or a new end, and covers the tickets that it now serves."""
        return self._update_with_successors(changed, since) + self._tickets.service_changed(changed, since)

    def _correct_quotas(self) -> list[EmittedEvent]:
        """At the marker, lets the running quota years count the work of predecessors and changes of plan."""
        history = self.history
        today = calendar.local_date(history.recorded_at, history.terms.zone)
        for subscription in history.subscriptions.values():
            quota.keep_past_years(subscription, today)
        emitted = [event for one in self._link_all_successors() for event in self._recount_quota(one)]
        for subscription in _in_order(history.subscriptions.values()):
            if subscription.plans is not None and len(subscription.plans.days) > 1:
                emitted += self._update_subscription(subscription, today)
        return emitted

    def _link_all_successors(self) -> list[SubscriptionHistory]:
        known = self.history.subscriptions
        affected = {name for one in known.values() for name in self._successors.link_if_worked(one)}
        return _in_order(known[name] for name in affected)

    def _recount_quota(self, subscription: SubscriptionHistory) -> Sequence[EmittedEvent]:
        history = self.history
        return quota.update_quota(subscription, history.tickets, history.terms, date.min, history.recorded_at)

    def _lateness_changed(
        self, subscription: SubscriptionHistory, due_at: int, now: int
    ) -> Sequence[EmittedEvent]:
        view = self._view(subscription)
        emitted = credits.update_credits(view, due_at, now)
        self._schedule_uptime(view)
        return emitted

    def _run_due_timers(self, known_at: int = -NEVER) -> list[EmittedEvent]:
        """Runs all timers that are due, and returns their events.

        An event can set a response deadline that is already in the past. The credit for such a missed
        deadline is computed as of `known_at` (ms), the time at which that event was recorded.
        """
        history = self.history
        emitted: list[EmittedEvent] = []
        for at, _, name, kind, ticket in self._timers.pop_due(history.recorded_at):
            if kind == UPTIME:
                view = self._view(history.subscriptions[name])
                emitted += credits.on_due(view, at)
                self._schedule_uptime(view)
            elif kind == QUOTA:
                subscription = history.subscriptions[name]
                emitted += quota.on_due(subscription, history.tickets, history.terms, at)
                self._schedule_quota(subscription)
            elif kind == DEADLINE:
                emitted.append(event := self._tickets.on_due(ticket))
                if type(event) is events.ResponseMissed:
                    now = max(at, known_at)
                    emitted += self._tickets.credit_lateness(ticket, history.tickets[ticket], now)
            else:
                emitted += self._tickets.on_resolution_due(ticket)
        return emitted

    def _schedule_uptime(self, view: SubscriptionView) -> None:
        subscription = view.subscription
        subscription.uptime_due = credits.next_due(view)
        self._set_timer(subscription, UPTIME, subscription.uptime_due)
        self._cohorts.place(view)

    def _schedule_quota(self, subscription: SubscriptionHistory) -> None:
        subscription.quota_due = quota.next_due(subscription, self.history.terms.zone, self.history.terms)
        self._set_timer(subscription, QUOTA, subscription.quota_due)

    def _set_timer(self, subscription: SubscriptionHistory, kind: int, at: int | None) -> None:
        if at is None:
            self._timers.cancel(kind, subscription.subscription)
        else:
            self._timers.set((at, subscription.account, subscription.subscription, kind, ""))

    def _schedule_deadline(self, name: str, ticket: TicketHistory) -> None:
        if ticket.timer_at is None:
            self._timers.cancel(DEADLINE, name)
        elif ticket.timer_at != self._timers.due_at(DEADLINE, name):
            self._timers.set((ticket.timer_at, ticket.account, ticket.subscription, DEADLINE, name))
        if ticket.resolution is not None:
            self._timers.cancel(RESOLUTION, name)
            if (at := ticket.resolution.timer_at) is not None:
                self._timers.set((at, ticket.account, ticket.subscription, RESOLUTION, name))

    def _view(self, subscription: SubscriptionHistory) -> SubscriptionView:
        if len(self._shared) > _MAX_SHARED:
            self._shared = {}
        return SubscriptionView(subscription, self.history.targets, self.history.terms, self._shared)


def _in_order(found: Iterable[SubscriptionHistory]) -> list[SubscriptionHistory]:
    """Sorts subscriptions by account and then by id, which is the order in which their events are emitted."""
    return sorted(found, key=attrgetter("account", "subscription"))


def _has_running_deadline(ticket: TicketHistory) -> bool:
    return ticket.waiting or (ticket.resolution is not None and ticket.resolution.timer_at is not None)


def _check_order(what: str, starts_at: int, ends_at: int) -> None:
    if ends_at < starts_at:
        raise InvalidEvent(f"{what} cannot end before it starts")


def _check_price(price: Amount) -> None:
    if price < 0:
        raise InvalidEvent("a price cannot be negative")
