"""For which subscription the work of a date counts, found anew from the whole history each time."""

from datetime import date, timedelta

from tests.system.oracle.history import History, active, ends_on, in_force, starts_on


def charged_for_work(history: History, subscription: str, day: date) -> str | None:
    """The subscription itself until it ends, then its successors; None if no such subscription is left."""
    visited = [subscription]
    while (end := ends_on(history, visited[-1])) is not None and day >= end:
        following = _successor(history, visited, end) if history.marked_at is not None else None
        if following is None:
            return None
        visited.append(following)
    return visited[-1]


def successors(history: History, subscription: str) -> list[str]:
    """The subscriptions in which it goes on, one after the other."""
    visited = [subscription]
    while (end := ends_on(history, visited[-1])) and (following := _successor(history, visited, end)):
        visited.append(following)
    return visited[1:]


def _successor(history: History, visited: list[str], end: date) -> str | None:
    old = visited[-1]
    on_time = [
        name
        for name, start in sorted(history.starts.items())
        if start["account"] == history.starts[old]["account"] and name not in visited
        if starts_on(history, name) in (end - timedelta(days=1), end)
    ]
    if named := _named(history, old):
        if named not in on_time:
            return None
        if _ever_runs(history, named) or _named(history, named):
            history.reached.add("named successor")
            return named
    for name in on_time:
        old_targets, new_targets = _targets(history, old), _targets(history, name)
        is_same_service = not old_targets.isdisjoint(new_targets) or old_targets == new_targets
        if _ever_runs(history, old) and _ever_runs(history, name) and is_same_service:
            history.reached.add("successor in two steps")
            return name
    return None


def _named(history: History, subscription: str) -> str | None:
    last = history.cancellations.get(subscription, [{}])[-1]
    return last.get("successor") if last.get("ends_on") else None


def _ever_runs(history: History, subscription: str) -> bool:
    return active(history, subscription, starts_on(history, subscription))


def _targets(history: History, subscription: str) -> set[str]:
    changes = [date.fromisoformat(one["effective_on"]) for one in history.changes.get(subscription, [])]
    days = [day for day in (starts_on(history, subscription), *changes) if active(history, subscription, day)]
    return {target for day in days for target in in_force(history, subscription, "targets", day)}
