"""Decides whether a failed check is the fault of the target or of the agent's own network.

External reference endpoints are probed in rounds. A failure is held back until a whole new round has run. If
any round since the check began found the network down, the result becomes `unknown`. A result that is up
never changes. Only endpoints that this agent has reached before have a say.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from services.probe.checks.check_result import ADDRESS_NOT_ALLOWED, CheckResult


class Round(NamedTuple):
    """One test of the agent's own network: a probe of each external reference endpoint.

    Times are monotonic seconds. `network_gone`: more than half of the endpoints did not answer. `names_gone`:
    DNS failed for every endpoint that is given by host name, and there is at least one.
    """

    started: float
    ended: float
    network_gone: bool
    names_gone: bool


def update_reached(reached: Collection[str], results: Mapping[str, CheckResult]) -> set[str]:
    """Returns the endpoints of `results` whose silence can mean a lost network: those that answer now or were
    `reached` before, and may still be probed. Any other may be mistyped, or behind a firewall."""
    return {
        name
        for name, result in results.items()
        if result.outcome == "up" or (name in reached and result.error != ADDRESS_NOT_ALLOWED)
    }


def judge_round(started: float, ended: float, answers: list[tuple[bool, CheckResult]]) -> Round:
    """Sums up a round of reference probes. Each answer is (whether the reference is a host name, result)."""
    missing = sum(result.outcome != "up" for _, result in answers)
    named = [result for is_name, result in answers if is_name]
    lost = [result for result in named if _is_lookup_failure(result)]
    return Round(started, ended, missing * 2 > len(answers), bool(named) and len(lost) == len(named))


class _Held[T](NamedTuple):
    item: T
    result: CheckResult
    started: float
    ended: float


class FailureReview[T]:
    """Passes results to `release` in order, holding each failure until it is known whose fault it is."""

    def __init__(self, release: Callable[[T, CheckResult], None], active: bool) -> None:
        self._release = release
        self.active = active
        self._held: deque[_Held[T]] = deque()
        self._rounds: deque[Round] = deque(maxlen=64)

    def add(self, item: T, result: CheckResult, started: float, ended: float) -> None:
        """Adds the result of a check that ran from `started` to `ended` (monotonic seconds)."""
        if not self._held and not self._needs_review(result):
            self._release(item, result)
        else:
            self._held.append(_Held(item, result, started, ended))

    def round_ended(self, ended: Round) -> None:
        """Records a finished test of the agent's network, and releases the results that waited for it."""
        self._rounds.append(ended)
        while self._held:
            held = self._held[0]
            if self._needs_review(held.result) and held.ended > ended.started:
                return
            self._held.popleft()
            self._release(held.item, self._judge(held))

    def flush(self) -> None:
        """Releases everything when the agent stops. Failures that cannot be judged any more are `unknown`."""
        while self._held:
            held = self._held.popleft()
            result = held.result
            if self._needs_review(result):
                result = result._replace(outcome="unknown", error="agent: stopped")
            self._release(held.item, result)

    @property
    def waiting(self) -> int:
        """How many results are held until the next round of reference probes ends."""
        return len(self._held)

    def _needs_review(self, result: CheckResult) -> bool:
        return self.active and result.outcome == "down" and not result.local

    def _judge(self, held: _Held[T]) -> CheckResult:
        result = held.result
        if not self._needs_review(result):
            return result
        rounds = [each for each in self._rounds if each.ended >= held.started]
        if any(each.network_gone for each in rounds):
            return result._replace(outcome="unknown", error="agent: no network")
        if _is_lookup_failure(result) and any(each.names_gone for each in rounds):
            return result._replace(outcome="unknown", error="agent: dns unavailable")
        return result


def _is_lookup_failure(result: CheckResult) -> bool:
    return (result.error or "").startswith(("dns:", "agent: dns"))
