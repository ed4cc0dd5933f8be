"""Two made-up years that the benchmarks replay. Each is the same in every run.

The vendor has 1,000 targets, 800 subscriptions, and each year 2,000 outages and 20,000 tickets;
`python -m bench.year YEARS FILE` writes its history as a replay file. In the other year, all subscriptions
share one server.
"""

from __future__ import annotations

import heapq
import random
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import date, timedelta
from functools import lru_cache, partial
from pathlib import Path
from typing import NamedTuple

from garant import events
from garant.events import Event, Source
from garant.events.codec import encode
from garant.money import Amount
from garant.terms import BUILT_IN
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from services.sla.projections.measures.support_hours import SupportHours
from services.sla.projections.promises.deadlines import ResponseTerms
from shared import calendar
from shared.kafka.ordered_producer import partition_of

TARGETS, SUBSCRIPTIONS, OUTAGES, TICKETS = 1_000, 800, 2_000, 20_000
"""The last two are of one year."""
WITH_ONE_TARGET = 700
"""The other subscriptions have three targets each, and some of them also depend on a shared one."""
TARGET_PARTITIONS, JOURNAL_PARTITIONS = 12, 6
FIRST_YEAR = 2026
DIGEST = "f78cf2bdbb112c0828b489918ecae484d59474e490d0ae27d3696c948e463c18"
"""Of the first year and every event that it causes."""
_ZONE = BUILT_IN.zone
_CONFIRMED_AFTER = 2 * MINUTE
_CLOSE_AFTER = BUILT_IN.uptime.close_after_hours * HOUR
_NEWS_GRACE = BUILT_IN.support.news_grace_minutes * MINUTE
_CAUSE = tuple(events.Evidence("tcp:443", location, "timeout") for location in ("geneva", "zurich"))
_RESPONSE_TERMS: dict[events.Deployment, ResponseTerms] = {
    deployment: ResponseTerms("", BUILT_IN.support, SupportHours(_ZONE, BUILT_IN.support), deployment)
    for deployment in ("cloud", "on-premises")
}


class Recorded(NamedTuple):
    """An event, when it is recorded in the journal (ms), and the record on a topic that it comes from."""

    at: int
    source: Source | None
    event: Event


class Subscription(NamedTuple):
    """An active subscription."""

    account: str
    name: str
    deployment: events.Deployment
    targets: tuple[str, ...]


class Vendor:
    """Makes up the events of one day after the other."""

    def __init__(self) -> None:
        self._random = random.Random(1)
        self._pending: list[tuple[int, int, str | None, Event]] = []
        """What happens next, the earliest first. The second field counts events, so that order is stable."""
        self._scheduled = 0
        self._offsets: defaultdict[tuple[str, int], int] = defaultdict(int)
        self._up_since: dict[str, int] = {}
        """When the last outage of each target ends (ms)."""
        self._active: list[Subscription] = []
        self._tickets = 0
        names = [f"server-{number:04d}.example.net" for number in range(TARGETS)]
        self._targets = names
        self._by_partition = [
            tuple(name for name in names if _partition(name, TARGET_PARTITIONS) == partition)
            for partition in range(TARGET_PARTITIONS)
        ]

    def history(self, years: int) -> Iterator[Recorded]:
        """Yields everything that is recorded in `years` years, in order."""
        first = date(FIRST_YEAR, 1, 1)
        self._begin(first)
        for day in calendar.dates(first, date(FIRST_YEAR + years, 1, 1)):
            self._plan_day(day, calendar.day_start(day, _ZONE))
            end = calendar.next_day_start(day, _ZONE)
            while self._pending and self._pending[0][0] < end:
                at, _, account, event = heapq.heappop(self._pending)
                yield Recorded(at, self._source(event, account), event)

    def _plan(self, at: int, event: Event, account: str | None = None) -> None:
        self._scheduled += 1
        heapq.heappush(self._pending, (at, self._scheduled, account, event))

    def _source(self, event: Event, account: str | None) -> Source | None:
        """Where the event was published: the next offset of its partition."""
        if isinstance(event, events.ClockAdvanced):
            return None
        if account is None:
            target = event.targets[0] if isinstance(event, events.TargetsObserved) else event.target  # type: ignore[union-attr]
            topic, partition = "uptime.changes", _partition(target, TARGET_PARTITIONS)
        else:
            topic = "ticket.events" if hasattr(event, "ticket") else "subscription.events"
            partition = _partition(account, JOURNAL_PARTITIONS)
        offset = self._offsets[topic, partition]
        self._offsets[topic, partition] += 1
        return Source(topic, partition, offset)

    def _begin(self, day: date) -> None:
        """Every target is up, and all subscriptions start within a month."""
        start = calendar.day_start(day, _ZONE)
        for target in self._targets:
            self._plan(start, events.TargetStateChanged(target, Instant(start), "up", Instant(start), ()))
        for number in range(SUBSCRIPTIONS):
            first = WITH_ONE_TARGET + 3 * (number - WITH_ONE_TARGET)
            targets = (
                self._targets[number : number + 1] if first < number else self._targets[first : first + 3]
            )
            if number % 40 == 39 and number > WITH_ONE_TARGET:
                targets = [*targets, self._targets[0]]
            starts_on = day + timedelta(days=self._random.randrange(28))
            self._start_subscription(start, f"A-{number % 600:03d}", f"S-{number}", tuple(targets), starts_on)

    def _start_subscription(
        self, at: int, account: str, name: str, targets: tuple[str, ...], starts_on: date
    ) -> None:
        chance = self._random
        deployment: events.Deployment = "cloud" if chance.random() < 0.7 else "on-premises"
        self._active.append(Subscription(account, name, deployment, targets))
        monthly = chance.random() < 0.2
        price = Amount(chance.randrange(100, 900) * 100 if monthly else chance.randrange(1_000, 9_000) * 100)
        event = events.SubscriptionStarted(
            account, name, deployment, targets, price, "CHF", "month" if monthly else "year", starts_on, "fr"
        )
        self._plan(at, event, account)

    def _plan_day(self, day: date, start: int) -> None:
        for hour in range(start, calendar.next_day_start(day, _ZONE), HOUR):
            for partition, targets in enumerate(self._by_partition):
                self._plan(hour + 30_000 + partition, events.TargetsObserved(targets, Instant(hour)))
        if day.day == 1:
            self._plan(start + _CLOSE_AFTER, events.ClockAdvanced())
        for _ in range(self._count(OUTAGES / 365)):
            self._plan_outage(start + self._random.randrange(DAY))
        if day.weekday() < 5:
            for _ in range(self._count(TICKETS / 261)):
                self._plan_ticket(start + 7 * HOUR + self._random.randrange(11 * HOUR))
        if self._random.random() < 0.5:
            self._plan_maintenance(start + 9 * HOUR)
        if self._random.random() < 0.5:
            self._change_subscription(day, start + 10 * HOUR)

    def _count(self, average: float) -> int:
        return int(average + self._random.random())

    def _plan_outage(self, at: int) -> None:
        """An outage of minutes or hours, one in fifty of days. One in fifteen is of the agents."""
        chance, target = self._random, self._random.choice(self._targets)
        if at <= self._up_since.get(target, 0):
            return
        longest = 72 * HOUR if chance.random() < 0.02 else 3 * HOUR
        end = at + chance.randrange(3 * MINUTE, longest)
        self._up_since[target] = end + HOUR
        state: events.State = "unmeasured" if chance.random() < 1 / 15 else "down"
        for since, now, evidence in ((at, state, _CAUSE), (end, "up", ())):
            confirmed = since + _CONFIRMED_AFTER
            changed = events.TargetStateChanged(target, Instant(since), now, Instant(confirmed), evidence)
            self._plan(confirmed + 500, changed)
        if chance.random() < 0.03:
            at_noon = end + 12 * HOUR
            span = Instant(at), Instant(at + (end - at) // 2)
            corrected = events.DowntimeCorrected(target, *span, "up", "maintained", "anna", Instant(at_noon))
            self._plan(at_noon, corrected)

    def _plan_maintenance(self, at: int) -> None:
        starts_at = at + 7 * DAY
        span = Instant(starts_at), Instant(starts_at + 2 * HOUR)
        target = self._random.choice(self._targets)
        self._plan(at, events.MaintenanceAnnounced(target, f"M-{at}", *span, Instant(at)))

    def _change_subscription(self, day: date, at: int) -> None:
        """A new price, other targets, or a cancellation with a successor on the same targets."""
        chance = self._random
        index = chance.randrange(len(self._active))
        account, name, _, targets = self._active[index]
        month = calendar.next_month(calendar.month_of(day))
        change = partial(events.SubscriptionChanged, account, name, month)
        kind = chance.random()
        if kind < 0.65:
            self._plan(at, change(price=Amount(chance.randrange(1_000, 9_000) * 100)), account)
        elif kind < 0.75:
            targets = (*targets[:-1], chance.choice(self._targets))
            self._active[index] = self._active[index]._replace(targets=targets)
            self._plan(at, change(targets=targets), account)
        else:
            del self._active[index]
            self._plan(at, events.SubscriptionCancelled(account, name, month), account)
            self._start_subscription(at, account, f"S-{at}", targets, month)

    def _plan_ticket(self, received_at: int) -> None:
        """One in ten is answered late; the journal then needs an entry when it is at risk, and missed."""
        chance, subscription = self._random, self._random.choice(self._active)
        account, self._tickets = subscription.account, self._tickets + 1
        ticket, opened = f"T-{self._tickets}", received_at + 20_000
        severity = chance.choice(("down", "serious", "moderate", "limited", "limited"))

        def plan(at: int, event: Event) -> None:
            self._plan(at + 1_000, event, account)

        kind: events.TicketKind = chance.choice(("account", "account", "bug", "global"))
        received = Instant(received_at)
        opening = events.TicketOpened(account, subscription.name, ticket, severity, "unclassified", received)  # type: ignore[arg-type]
        plan(opened, opening)
        due, at_risk = _RESPONSE_TERMS[subscription.deployment].due(received_at, severity)  # type: ignore[arg-type]
        answered = opened + chance.randrange(MINUTE, max(at_risk - opened, 2 * MINUTE))
        if chance.random() < 0.1:
            answered = due + chance.randrange(-HOUR, 5 * HOUR)
            for at in (at_risk, due + _NEWS_GRACE + 1):
                if opened < at < answered:
                    self._plan(at, events.ClockAdvanced(), account)
        plan(answered, events.FirstResponseSent(account, ticket, Instant(answered)))
        plan(answered, events.TicketClassified(account, ticket, kind, Instant(answered)))
        if chance.random() < 0.1:
            plan(answered + HOUR, events.SeverityChanged(account, ticket, "limited", Instant(answered)))
        worked = answered + chance.randrange(HOUR, 3 * DAY)
        plan(worked, events.WorkLogged(account, ticket, "1", chance.randrange(5, 40), Instant(worked)))
        if chance.random() < 0.1:
            plan(worked + HOUR, events.WorkCorrected(account, ticket, "1", 5, Instant(worked)))
        plan(worked + 2 * HOUR, events.TicketClosed(account, ticket, Instant(worked + 2 * HOUR)))


@lru_cache(maxsize=100_000)
def _partition(key: str, partitions: int) -> int:
    return partition_of(key.encode(), partitions)


def replay_lines(history: Iterable[Recorded]) -> Iterator[bytes]:
    """The lines of a replay file."""
    for at, source, event in history:
        recorded_at, data = format_instant(Instant(at)).encode(), encode(event)
        yield b'{"recorded_at":"%b","event":%b,"source":%b}\n' % (recorded_at, data, encode(source))


def one_server(subscriptions: int) -> Iterator[Recorded]:
    """A year of `subscriptions` on a server that is down for 70 minutes a week: a credit a month for each."""
    start = calendar.day_start(date(FIRST_YEAR, 1, 1), _ZONE)

    def changed(at: int, state: events.State) -> Recorded:
        return Recorded(at, None, events.TargetStateChanged("app", Instant(at), state, Instant(at), ()))

    yield changed(start, "up")
    for number in range(subscriptions):
        price, day = Amount((1_200 + number) * 100), date(FIRST_YEAR, 1, 2 + number % 27)
        started = events.SubscriptionStarted(
            f"a{number}", f"s{number}", "cloud", ("app",), price, "CHF", "year", day, "fr"
        )
        yield Recorded(start, None, started)
    for hour in range(1, 365 * 24):
        at = start + hour * HOUR
        yield Recorded(at, None, events.TargetsObserved(("app",), Instant(at)))
        if hour % 168 == 0:
            yield changed(at + 50 * MINUTE, "down")
        elif hour % 168 == 1 and hour > 1:
            yield changed(at + 60 * MINUTE, "up")


if __name__ == "__main__":
    with Path(sys.argv[2]).open("wb") as file:
        file.writelines(replay_lines(Vendor().history(int(sys.argv[1]))))
