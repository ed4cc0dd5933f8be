"""Random histories with markers, in which subscriptions go on as successors while their tickets are open."""

from datetime import date, timedelta
from random import Random
from typing import Any

from tests.system.oracle.clock import DAY, HOUR, show
from tests.system.oracle.random_histories import Line
from tests.system.oracle.random_support_histories import (
    MINUTES,
    YEARLY,
    HistoryBuilder,
    add_subscriptions_and_tickets,
)
from tests.system.oracle.terms import BUILT_IN_TERMS

TARGETS: tuple[list[str], ...] = ([], ["T-1"], ["T-2"], ["T-1", "T-2"])


def successor_history(seed: int) -> list[Line]:
    builder = HistoryBuilder(Random(f"successors {seed}"))
    rng = builder.rng
    builder.turns += sorted(builder.day() for _ in range(3))  # days of change, around which the work is done
    days = list(builder.turns)
    add_subscriptions_and_tickets(builder)
    starts = [start for _, start in builder.subscriptions]
    for number in range(rng.choice((1, 2, 3, 5))):
        old = builder.pick(starts[-1], rng.choice(starts))
        day = max(builder.pick(days[min(number, 2)], *days), date.fromisoformat(old["starts_on"]))
        starts.append(_continue(builder, old, f"S-{rng.choice('0A')}{number}", day))
    for number in range(rng.choice((2, 6, 12))):
        account, ticket, opened = rng.choice(builder.tickets)
        at, work = builder.instant(), {"entry": f"Y-{number}", "minutes": rng.choice(MINUTES)}
        builder.record(
            max(opened, at), type="WorkLogged", account=account, ticket=ticket, **work, at=show(at)
        )
    for _ in range(rng.choice((0, 1, 1, 1, 1, 1, 2))):
        first = min(at for at, _ in builder.recorded) - 1
        at = builder.pick(first, first, builder.instant(), builder.end + 380 * DAY)
        builder.record(at, type="RulesCorrected")
    if rng.random() < 0.2:
        terms = {**BUILT_IN_TERMS, "zone": builder.pick("America/New_York", "Asia/Tokyo")}
        about = {"version": "v", "effective_on": "2020-01-01", "major": False}
        builder.record(builder.instant(), type="TermsPublishedV2", **about, terms=terms)
    return builder.lines()


def _continue(builder: HistoryBuilder, old: dict[str, Any], name: str, day: date) -> dict[str, Any]:
    """Ends `old` on `day` and starts `name`, in one action or in two steps. Returns the new start."""
    rng, is_named = builder.rng, builder.rng.random() < 0.5
    starts_on = day + timedelta(days=builder.pick(0, 0, 0, 0, 0, -1, -1, 1, -2))
    targets = builder.pick(old["targets"], old["targets"], rng.choice(TARGETS))
    new = old | {"subscription": name, "starts_on": str(starts_on), "targets": targets}
    new |= {"term": "year", "price": rng.choice(YEARLY)}
    at = builder.day_start(day) + builder.pick(-5 * DAY, 0, 9 * HOUR, 3 * DAY, 40 * DAY)

    def record(at: int, kind: str, start: dict[str, Any], **fields: Any) -> None:
        builder.record(at, type=kind, account=start["account"], subscription=start["subscription"], **fields)

    record(at, "SubscriptionCancelled", old, ends_on=str(day), **({"successor": name} if is_named else {}))
    builder.record(at + (0 if is_named else builder.pick(-2 * DAY, 1, 9 * DAY)), **new)
    later = at + builder.pick(HOUR, 10 * DAY, 50 * DAY)
    match rng.randrange(10):
        case 0:
            record(later, "SubscriptionCancelled", old, ends_on=None)
            record(later, "SubscriptionCancelled", new, ends_on=str(starts_on))
        case 1:
            record(later, "SubscriptionCancelled", new, ends_on=str(starts_on))
        case 2:
            record(
                later, "SubscriptionCancelled", old, ends_on=str(day + timedelta(days=builder.pick(0, 1, 5)))
            )
        case 3:
            record(later, "SubscriptionCancelled", new, ends_on=str(day), successor=old["subscription"])
        case 4 | 5:
            change = {"effective_on": str(builder.day()), "targets": rng.choice(TARGETS)}
            record(later, "SubscriptionChanged", builder.pick(old, new), **change)
    return new
