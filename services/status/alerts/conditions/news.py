"""Decides when staff are told that a condition has begun, got worse or ended.

A round is one collection of all conditions. Rounds are counted instead of time, so that neither a restart nor
a change of the clock begins or ends anything.
"""

from __future__ import annotations

from collections.abc import Collection

from pydantic import BaseModel

from garant.client.conditions import ActiveCondition, ConditionCase, ConditionKind
from garant.time import DAY

ROUNDS = 3
"""A problem is reported once this many rounds have found it, and is over once this many in a row have not."""
_REMIND_AFTER_MS = {"urgent": 7 * DAY, "soon": 30 * DAY}


class TrackedCase(BaseModel):
    """One occurrence of a condition, as last seen. `present` counts the rounds that found it, and `absent`
    the rounds since then. `told` is what staff last heard, at `told_at` (ms). `told_stage` is the worst stage
    they were told of."""

    case: ConditionCase
    present: int = 0
    absent: int = 0
    told: ConditionCase | None = None
    told_at: int = 0
    told_stage: int = 0


class TrackedCondition(BaseModel):
    """One kind of operational problem. `cases` has its occurrences by what they affect, such as a target."""

    kind: ConditionKind
    cases: dict[str, TrackedCase] = {}

    def note_round(self, found: ActiveCondition | None, unwell: Collection[str]) -> list[ConditionCase]:
        """Records the latest check for this problem. Returns the cases that are over and that staff were
        alerted to. A case stays open while a service that found it is `unwell` (unreachable or not ready),
        because that service may not know."""
        present = {case.subject: case for case in found.cases} if found else {}
        for subject, case in present.items():
            one = self.cases.setdefault(subject, TrackedCase(case=case))
            one.case, one.absent, one.present = case, 0, min(one.present + 1, ROUNDS)
        for subject, one in self.cases.items():
            if subject not in present and not any(service in unwell for service in one.case.services):
                one.absent += 1
        over = [self.cases.pop(subject) for subject, one in [*self.cases.items()] if one.absent >= ROUNDS]
        return [one.told for one in over if one.told]

    def take_news(self, now: int) -> list[ConditionCase]:
        """Returns the cases that are new, worse or due for a reminder, and marks them as reported."""
        news = []
        for one in self.cases.values():
            is_due = one.told is None or abs(now - one.told_at) >= _REMIND_AFTER_MS[self.kind.urgency]
            is_certain = one.present == ROUNDS and not one.absent and not one.case.is_pending
            if is_certain and (is_due or one.case.stage > one.told_stage):
                one.told, one.told_at, one.told_stage = one.case, now, max(one.told_stage, one.case.stage)
                news.append(one.case)
        return news
