"""Paces what people are told about components that go down and up, by the rules of staff's alerts.

Nothing is queued while it is held back. Each page is compared with two checkpoints of a component:
"component" has the change that was told last, and "message" the number of the message that told it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct

from garant.client.status.targets import Condition
from garant.time import DAY, MINUTE
from services.status.alerts.checkpoints import Checkpoints, Finding, Reached, TargetAlerted, checkpoint_of
from services.status.alerts.pacing import SETTLED_MS, down_sort, is_held_back, is_third_outage, note_sent
from services.status.site.model import ConditionChange, Site
from services.status.subscribers.announcements import Announcement, Turns

STALE_MS = 3 * DAY
"""Nobody is notified of what is older: a page that was off for a week, or a component that now has other
targets, does not send out its past."""
PREFIX = "condition/"
"""How the ids of these messages begin, among notifications and webhook calls."""


class PacedMessage(Struct, frozen=True):
    """Components that went down, or up. `earlier` has the number of the last message about each component."""

    number: int
    changes: Mapping[str, Announcement]
    earlier: Mapping[str, int]
    checkpoints: Checkpoints

    def select(self, chosen: Sequence[str] | None, since: int) -> tuple[tuple[Announcement, ...], set[int]]:
        """The changes for a recipient who chose these components (None: all) at `since` (ms), and the
        numbers of the earlier messages in which nothing is current for that recipient any more."""
        ids = set(self.earlier if chosen is None else chosen)
        wanted = {id: one for id, one in self.changes.items() if id in ids and one.concerns(None, since)}
        current = {self.earlier.get(id, 0) for id in ids - wanted.keys()}
        return tuple(wanted.values()), {self.earlier[id] for id in wanted} - current - {0}


def find_messages(site: Site, turns: Turns, checkpoints: Checkpoints, now: int) -> Iterator[PacedMessage]:
    """The messages that are due: one for the components that are back up, one for those that are down."""
    earlier = {id: checkpoint_of(checkpoints, "message", id, Reached(0)).at for id in site.components}
    due: dict[Condition, list[tuple[ConditionChange, int, TargetAlerted]]] = {}
    for id, component in site.components.items():
        if not isinstance(told := checkpoints.get(("component", id)), TargetAlerted):
            continue
        change = _change_to_tell(turns.get(id, ()), now)
        is_down, at = change is not None and change.condition is Condition.DOWN, change.at if change else 0
        is_new = change and at > told.until and _is_measured(change) and change.confirmed_at > now - STALE_MS
        # A correction or a late result can take back what was told. A page that merely lags must not.
        is_wrong = is_down == (told.down_at is None) and site.as_of > earlier[id] + MINUTE
        if not is_down and at <= told.until:
            back_up = ConditionChange(id, id, now, Condition.UP, Condition.DOWN, now)
            change = back_up if component.condition is Condition.UP else None
        if change and (is_new or is_wrong):
            state = TargetAlerted(max(at, told.until), at if is_down else None)
            due.setdefault(change.condition, []).append((change, told.until, state))
    for condition, found in due.items():
        sort = down_sort("component", (until for _, until, _ in found), now)
        finding, changes = Finding({}, "component.up" if condition is Condition.UP else sort), {}
        if not is_held_back(finding, checkpoints, now):
            number, reached = max(now, max(earlier.values()) + 1), dict(note_sent(finding, checkpoints, now))
            for one, _, state in found:
                id = one.component
                reached |= {("component", id): state, ("message", id): Reached(number)}
                changes[id] = Announcement(f"change/{one.id}", one.confirmed_at, (id,), one)
            yield PacedMessage(number, changes, earlier, reached)
            earlier = earlier | dict.fromkeys(changes, number)


def _change_to_tell(turns: Sequence[ConditionChange], now: int) -> ConditionChange | None:
    """A component's latest turn or, until it has settled, the outage with which it began to flap."""
    starts: list[int] = []
    flapping = None
    for index, turn in enumerate(turns, 1):
        if turn.condition is Condition.UP:
            if (turns[index].at if index < len(turns) else now) - turn.at >= SETTLED_MS:
                flapping = None
        elif _is_measured(turn):
            starts.append(turn.at)
            flapping = flapping or (turn if is_third_outage(starts) else None)
    return flapping or (turns[-1] if turns else None)


def _is_measured(change: ConditionChange) -> bool:
    return not change.corrected and not change.imported
