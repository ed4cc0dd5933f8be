"""Finds the late facts of a journal partition, by the rule in `rule.py`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import date
from functools import cache, lru_cache
from typing import Any, NamedTuple, cast

from msgspec.structs import replace

from services.sla.audit.late_facts import rebuild
from services.sla.audit.late_facts.facts import Fact, Facts
from services.sla.audit.late_facts.outcomes import Outcome, month_outcomes
from services.sla.audit.late_facts.rule import Candidate, Step, TicketChange, find_candidates, group_steps
from services.sla.projections.availability import SubscriptionView
from services.sla.projections.deadlines import ResponseTerms, TicketEnding, TicketHistory
from services.sla.projections.history import History
from services.sla.projections.late_credits import note_lateness
from services.sla.projections.periods import month_name
from services.sla.projections.subscriptions import SubscriptionHistory, all_targets
from services.sla.projections.tickets import Tickets
from services.sla.projections.timeline import Timeline
from shared import calendar, events
from shared.contracts.status.late_facts import LateFact
from shared.money import Amount
from shared.terms.versions import TermsVersions
from shared.time import Instant

_CACHED = 128
_MOST_NAMED = 5
"""Targets, authors and reasons of one late fact: an import has a reason for each outage."""


def find_late_facts(facts: Facts, history: History, account: str | None = None) -> list[LateFact]:
    """The late facts as of `history`, oldest first: all, or those of one account.
    `facts` may be ahead of `history`."""
    accounts = [account or ""]
    if account is None:  # those who share their targets follow one another, and share the work
        in_order = sorted(history.subscriptions.values(), key=lambda one: sorted(all_targets(one)))
        accounts = list(dict.fromkeys(one.account for one in in_order))
    finder = _Finder(facts, history)
    latest: dict[object, int] = {}

    def place(one: LateFact) -> int:
        """The facts of a month stay in the order of their steps, since each builds on the one before."""
        key = one.subscription, one.month, one.ticket
        latest[key] = max(latest.get(key, 0), one.recorded_at)
        return latest[key]

    return sorted((fact for one in accounts for fact in finder.of_account(one)), key=place)


class _Backdated(NamedTuple):
    """A covered ticket that has candidates among its facts."""

    name: str
    ticket: TicketHistory
    terms: ResponseTerms
    facts: list[Fact]
    candidates: Step


class _Finder:
    def __init__(self, facts: Facts, history: History) -> None:
        self._facts, self._history = facts, history
        self._zone, self._tickets = history.terms.zone, Tickets(history)
        self._terms = self._so_far(facts.of_terms())
        self._target = cache(self._read_target)
        self._shared = lru_cache(_CACHED)(self._rebuild_shared)

    def of_account(self, account: str) -> Iterator[LateFact]:
        subscriptions: dict[str, list[Fact]] = {}
        tickets: dict[str, list[Fact]] = {}
        for fact in self._so_far(self._facts.of_account(account)):
            match event := fact.event:  # what comes before a start or an opening was rejected
                case events.TicketOpened():
                    tickets.setdefault(event.ticket, [fact])
                case _ if isinstance(event, TicketChange):
                    tickets.get(event.ticket, []).append(fact)
                case events.SubscriptionStarted() if event.price >= 0:
                    subscriptions.setdefault(event.subscription, [fact])
                case events.SubscriptionChanged() | events.SubscriptionCancelled():
                    subscriptions.get(event.subscription, []).append(fact)
        backdated = [
            _Backdated(name, ticket, terms, own, candidates)
            for name, own in tickets.items()
            if (candidates := find_candidates(own, self._zone))
            if (ticket := self._history.tickets.get(name)) and ticket.account == account and ticket.covered
            if (terms := self._tickets.terms_of(ticket))
        ]
        for name, own in subscriptions.items():
            if (subscription := self._history.subscriptions.get(name)) and subscription.account == account:
                its = (one for one in backdated if one.ticket.subscription == name)
                yield from self._of_subscription(
                    subscription, own, {one.name: one for one in its if one.terms.terms.late_credit}
                )
        for one in backdated:
            yield from self._of_ticket(one)

    def _of_subscription(
        self, subscription: SubscriptionHistory, own: list[Fact], tickets: dict[str, _Backdated]
    ) -> Iterator[LateFact]:
        """The credits of `tickets` count towards months: caps and repeated misses tie them to others."""
        targets = frozenset(name for fact in own for name in getattr(fact.event, "targets", None) or ())
        shared = find_candidates((one for one in self._terms if one.offset > own[0].offset), self._zone)
        shared += [one for name in sorted(targets) for one in self._target(name)[1]]
        offsets = {one.fact.offset for one in shared}

        @cache
        def rebuild_ticket(name: str, withheld: frozenset[int]) -> TicketHistory:
            one = tickets[name]
            rebuilt = rebuild.rebuild_ticket(one.facts, withheld, one.terms, self._history.recorded_at)
            return replace(rebuilt, terms=one.ticket.terms, plan=one.ticket.plan)

        def outcomes(withheld: frozenset[int]) -> dict[date, Outcome]:
            rebuilt = rebuild.rebuild_subscription(own, withheld, self._zone)
            rebuilt.late_tickets = dict(subscription.late_tickets or {})
            for name, one in tickets.items():
                ticket = rebuild_ticket(name, withheld & {fact.offset for fact in one.facts})
                note_lateness(rebuilt, name, ticket, cast(TicketEnding, ticket.ending))
            view = SubscriptionView(rebuilt, *self._shared(targets, withheld & offsets))
            return month_outcomes(view, self._history.recorded_at)

        candidates = [*shared, *find_candidates(own, self._zone)]
        candidates += [one for ticket in tickets.values() for one in ticket.candidates]
        return self._compare(subscription, None, candidates, outcomes)

    def _of_ticket(self, one: _Backdated) -> Iterator[LateFact]:
        month = calendar.month_of(calendar.local_date(one.ticket.received_at, self._zone))

        def outcomes(withheld: frozenset[int]) -> dict[date, Outcome]:
            given = one.facts, withheld, one.terms, self._history.recorded_at
            resolution = one.ticket.resolution and rebuild.rebuild_ticket(*given).resolution
            is_unresolved = resolution is not None and resolution.missed
            return {month: Outcome(rebuild.is_deadline_missed(*given), is_resolution_missed=is_unresolved)}

        subscription = self._history.subscriptions[one.ticket.subscription]
        return self._compare(subscription, one.name, one.candidates, outcomes)

    def _compare(
        self,
        subscription: SubscriptionHistory,
        ticket: str | None,
        candidates: Sequence[Candidate],
        outcomes: Callable[[frozenset[int]], Mapping[date, Outcome]],
    ) -> Iterator[LateFact]:
        """Withholds all candidates, and admits them step by step."""
        withheld = frozenset(one.fact.offset for one in candidates)
        after = outcomes(withheld) if candidates else {}
        for step in group_steps(candidates):
            withheld -= {one.fact.offset for one in step}
            before, after = after, outcomes(withheld)
            for month in sorted({*before, *after}):
                if (old := before.get(month, Outcome())) != (new := after.get(month, Outcome())):
                    yield _late_fact(self._part_about(step, month), subscription, ticket, month, old, new)

    def _part_about(self, step: Step, month: date) -> Step:
        """The candidates that state a time in the month, or else the last before: a step can span years."""
        start, end = (calendar.day_start(day, self._zone) for day in (month, calendar.next_month(month)))
        earlier = [one for one in step if one.stated_at < end] or step[:1]
        return [one for one in earlier if one.stated_at >= start] or earlier[-1:]

    def _so_far(self, facts: list[Fact]) -> list[Fact]:
        history = self._history
        return [one for one in facts if one.offset <= history.position and not history.is_held(one.offset)]

    def _read_target(self, name: str) -> tuple[list[Fact], list[Candidate]]:
        facts = self._so_far(self._facts.of_target(name))
        return facts, find_candidates(facts, self._zone)

    def _rebuild_shared(
        self, targets: frozenset[str], withheld: frozenset[int]
    ) -> tuple[dict[str, Timeline], TermsVersions, dict[Any, Any]]:
        """The timelines, the terms and the cache of a view."""
        timelines = {name: self._history.targets.get(name) or Timeline() for name in targets}
        for name, true in timelines.items():
            facts, candidates = self._target(name)
            if any(one.fact.offset in withheld for one in candidates):
                probed = self._facts.probed_through(name)
                timelines[name] = rebuild.rebuild_timeline(facts, withheld, true.through, probed)
        is_whole = all(one.offset not in withheld for one in self._terms)
        return (
            timelines,
            self._history.terms
            if is_whole
            else rebuild.rebuild_terms(self._terms, withheld, self._history.terms),
            {},
        )


def _late_fact(
    step: Step, subscription: SubscriptionHistory, ticket: str | None, month: date, old: Outcome, new: Outcome
) -> LateFact:
    def named(field: str) -> tuple[str, ...]:
        values = (getattr(source, field, "") for one in step for source in (one.fact, one.fact.event))
        return tuple(dict.fromkeys(filter(None, values)))[:_MOST_NAMED]

    only_counting = old.down_ms == new.down_ms and old.counted_ms != new.counted_ms
    return LateFact(
        kind=step[0].kind,
        recorded_at=Instant(step[-1].fact.recorded_at),
        stated_at=Instant(min(one.stated_at for one in step)),
        subscription=subscription.subscription,
        month=month_name(month),
        missed_before=old.is_missed,
        missed_after=new.is_missed,
        down_before_ms=old.counted_ms if only_counting else old.down_ms,
        down_after_ms=new.counted_ms if only_counting else new.down_ms,
        credit_before=Amount(sum(total for _, total in old.credits)),
        credit_after=Amount(sum(total for _, total in new.credits)),
        currency=subscription.currency,
        credits=tuple(sorted({credit for credit, _ in old.credits ^ new.credits})),
        ticket=ticket,
        targets=named("target"),
        authors=named("author"),
        reasons=named("reason"),
        resolution_missed_before=old.is_resolution_missed,
        resolution_missed_after=new.is_resolution_missed,
    )
