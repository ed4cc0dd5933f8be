"""Caches what all subscriptions share in the search for late facts: targets' timelines and the terms."""

from __future__ import annotations

from functools import cache, lru_cache
from typing import Any

from msgspec.structs import replace

from garant import events
from garant.time import HOUR
from services.sla.late_facts.facts import Fact, Facts
from services.sla.late_facts.rebuild import rebuild_terms, rebuild_timeline
from services.sla.late_facts.rule import Candidate, find_candidates
from services.sla.projections.engine.history import History
from services.sla.projections.measures.spans import merge_overlaps
from services.sla.projections.measures.timeline import Timeline, TimelineState, add_correction, spans_between
from shared.calendar import local_date
from shared.terms.versions import TermsVersions

_CACHED = 128


class SharedFacts:
    """A journal partition's events that `history` has applied, with caches of the state rebuilt from them."""

    def __init__(self, facts: Facts, history: History) -> None:
        self._facts, self.history, self.zone = facts, history, history.terms.zone
        self.terms = self._so_far(facts.of_terms())
        self._target = cache(self._read_target)
        self._terms = cache(self._rebuild_terms)
        self.rebuild_view = lru_cache(_CACHED)(self._rebuild_view)

    def of_account(self, account: str) -> list[Fact]:
        """The facts of an account's subscriptions and tickets, in order."""
        return self._so_far(self._facts.of_account(account))

    def candidates_of(self, target: str) -> list[Candidate]:
        """Returns the target's events that may be late facts. `rule.py` defines which of them are."""
        return self._target(target)[1]

    def terms_after(self, offset: int, withheld: frozenset[int] = frozenset()) -> TermsVersions:
        """The terms that were known after the entry at `offset`."""
        known = [one.offset for one in self.terms if one.offset <= offset]
        return self._terms(len(known), withheld.intersection(known))

    def _so_far(self, facts: list[Fact]) -> list[Fact]:
        history = self.history
        return [one for one in facts if one.offset <= history.position and not history.is_held(one.offset)]

    def _read_target(self, name: str) -> tuple[list[Fact], list[Candidate]]:
        facts, outages = self._so_far(self._facts.of_target(name)), []
        if any(isinstance(one.event, events.RequestsCounted) for one in facts):
            through = (self.history.targets.get(name) or Timeline()).through
            states = [one for one in facts if isinstance(one.event, events.TargetStateChanged)]
            # Include the outages with and without non-probe states, so that such a state cannot hide a count.
            for withheld in (), {one.offset for one in states if one.stated}:
                reported = rebuild_timeline(states, withheld, through, through, self.history)
                spans = spans_between(reported, 0, reported.observed_until, self._bridge_ms)
                outages += [(start, end) for start, end, state in spans if state is TimelineState.DOWN]
        return facts, find_candidates(facts, self.zone, merge_overlaps(outages))

    def _bridge_ms(self, instant: int) -> int:
        return self.history.terms.bridge_hours(local_date(instant, self.zone)) * HOUR

    def _rebuild_terms(self, count: int, withheld: frozenset[int]) -> TermsVersions:
        true = self.history.terms
        return (
            rebuild_terms(self.terms[:count], withheld, true) if withheld or count < len(self.terms) else true
        )

    def _rebuild_view(
        self, targets: frozenset[str], withheld: frozenset[int], hidden: frozenset[events.DowntimeCorrected]
    ) -> tuple[dict[str, Timeline], TermsVersions, dict[Any, Any]]:
        """Returns a `SubscriptionView`'s (timelines, terms, cache) as if the events at the offsets `withheld`
        had not happened. The `hidden` corrections are laid over the timelines, to mask the data beneath."""
        timelines = {name: self.history.targets.get(name) or Timeline() for name in targets}
        for name, true in timelines.items():
            facts, candidates = self._target(name)
            if any(one.fact.offset in withheld for one in candidates):
                probed = self._facts.probed_through(name)
                timelines[name] = rebuild_timeline(facts, withheld, true.through, probed, self.history)
        for one in hidden:
            timeline = timelines[one.target]
            timelines[one.target] = timeline = replace(timeline, corrections=timeline.corrections.copy())
            add_correction(timeline, one)
        return timelines, self.terms_after(self.history.position, withheld), {}
