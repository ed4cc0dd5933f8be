"""Which subscription continues one that ends, as billing, support and the SLA projection decide it."""

from __future__ import annotations

from datetime import date, timedelta
from typing import NamedTuple

from shared.terms.plans import ByDate


class Service(NamedTuple):
    """The dates and targets of a subscription. `ends_on` is exclusive."""

    starts_on: date
    ends_on: date | None
    targets: ByDate[tuple[str, ...]]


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


def _targets_in_service(service: Service) -> set[str]:
    days = (day for day in service.targets.days if service.starts_on <= day < (service.ends_on or date.max))
    return {target for day in days for target in service.targets.on(day)}
