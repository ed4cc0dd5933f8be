"""Which subscription continues one that ends, as billing, support and the SLA projection decide it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from datetime import date, timedelta
from typing import NamedTuple

from shared.terms.plans import ByDate


class Service(NamedTuple):
    """The dates and targets of a subscription. `ends_on` is exclusive."""

    starts_on: date
    ends_on: date | None
    targets: ByDate[tuple[str, ...]]
    subscription: str = ""
    successor: str | None = None
    """The successor that the latest cancellation names."""


def successor_days(starts_on: date, ends_on: date | None) -> tuple[date, ...]:
    """The dates on which a subscription's successor may start: the last day of service, and the day after it.
    Both count, because customers differ on which of the two is the "end date"."""
    return () if ends_on is None or ends_on == starts_on else (ends_on - timedelta(days=1), ends_on)


def takes_over(old: Service, new: Service) -> bool:
    """Whether `new` replaces `old`, which must be another subscription of the same account.

    `new` must start when `old` ends, and both must run for at least a day. They must share a target at some
    time, or both have no targets, like support-only subscriptions.
    """
    if new.starts_on not in successor_days(old.starts_on, old.ends_on) or new.ends_on == new.starts_on:
        return False
    own, others = _targets_in_service(old), _targets_in_service(new)
    return bool(own & others) or not (own or others)


def list_successors(
    first: Service, list_candidates: Callable[[date, str | None], Iterable[Service]]
) -> dict[str, date]:
    """Follows the successors of `first`, and maps each id to the day on which that subscription takes over.

    A cancellation may name the successor; the chain then ends there until that subscription has started. If
    no successor is named, the first candidate that `takes_over` is chosen. The same happens if the named
    subscription was cancelled from its first day and names no successor itself.

    `list_candidates(day, named)` must return the account's subscriptions that start on `day` or the day
    before, sorted by id. If `named` is set, it must return at most the subscription with that id.
    """
    found, old, since = dict[str, date](), first, date.min

    def list_unseen(ends_on: date, named: str | None) -> Iterator[Service]:
        seen = {first.subscription, *found}
        return (one for one in list_candidates(ends_on, named) if one.subscription not in seen)

    while old.ends_on is not None:
        new = next(list_unseen(old.ends_on, old.successor), None) if old.successor else None
        if not old.successor or (new and new.ends_on == new.starts_on and not new.successor):
            new = next((one for one in list_unseen(old.ends_on, None) if takes_over(old, one)), None)
        if new is None:
            break
        found[new.subscription] = since = max(since, old.ends_on)
        old = new
    return found


def _targets_in_service(service: Service) -> set[str]:
    days = (day for day in service.targets.days if service.starts_on <= day < (service.ends_on or date.max))
    return {target for day in days for target in service.targets.on(day)}
