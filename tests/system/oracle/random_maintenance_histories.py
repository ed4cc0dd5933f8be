"""Random histories in which maintenance is changed, cancelled and restored around outages and the marker."""

from datetime import timedelta
from random import Random

from tests.system.oracle.clock import DAY, HOUR, show
from tests.system.oracle.random_histories import HistoryBuilder, Line, add_subscription
from tests.system.oracle.terms import BUILT_IN_TERMS

SHIFTS = (0, 0, 0, HOUR, -HOUR, 3 * HOUR, -3 * HOUR, 30 * HOUR)


def maintenance_history(seed: int) -> list[Line]:
    builder = HistoryBuilder(Random(f"maintenance {seed}"), months=(2,))
    rng = builder.rng
    rule = {"excluded": True, "notice_hours": rng.choice((48, 48, 2, 0))}
    uptime = BUILT_IN_TERMS["uptime"] | {"maintenance": rule, "target_percent": "99.9"}
    about = {"version": "v0", "effective_on": str(builder.opens - timedelta(days=900)), "major": False}
    terms = BUILT_IN_TERMS | {"uptime": uptime | {"credit": {"rule": "exact"}}}
    builder.record(builder.start - 900 * DAY, type="TermsPublished", **about, terms=terms)
    for number in range(rng.choice((1, 2))):
        add_subscription(builder, f"S-{number + 1}", "A-1")
    moments = [builder.start - 800 * DAY]
    for target in builder.targets:
        changes = {builder.start - 5 * DAY: "up"}
        for number in range(rng.choice((1, 2))):
            start = builder.day_start(builder.day()) + rng.choice((-2, -1, 0, 9)) * HOUR
            moments += _maintain(builder, {"target": target, "maintenance": f"M-{number}"}, start)
            changes |= {start - rng.choice((0, HOUR)): "down", start + rng.choice((1, 3, 33)) * HOUR: "up"}
        for at, state in changes.items():
            change = {"at": show(at), "state": state, "confirmed_at": show(at), "because": []}
            builder.record(at, type="TargetStateChanged", target=target, **change)
        for at in (*rng.sample(moments[1:], 2), builder.end + 35 * DAY):
            builder.record(at, type="TargetObserved", target=target, through=show(at))
    builder.record(rng.choice((moments[0], rng.choice(moments) + 1)), type="RulesCorrected")
    return builder.lines(200)


def _maintain(builder: HistoryBuilder, about: dict[str, str], start: int) -> list[int]:
    """Announces a maintenance, changes it several times, and returns when each step was recorded."""
    rng = builder.rng
    first = start, start + rng.choice((2, 2, 26)) * HOUR
    later = rng.sample([-50, -24, -1, 0.5, 0.75, 1, 1.5, 2.5, 7, 29, 200], rng.choice((1, 2, 4)))
    moments = [start + int(hours * HOUR) for hours in (rng.choice((-99, -99, -51)), *sorted(later))]
    for at in moments:
        if at > moments[0] and rng.random() < 0.25:
            builder.record(at, type="MaintenanceCancelled", **about, at=show(at - rng.choice((0, 0, DAY))))
            continue
        moved = first[0] + rng.choice(SHIFTS)
        changed = moved, max(moved, first[1] + rng.choice((*SHIFTS, 31 * HOUR)))
        starts_at, ends_at = map(show, first if at == moments[0] or rng.random() < 0.25 else changed)
        times = {"starts_at": starts_at, "ends_at": ends_at, "announced_at": show(at)}
        builder.record(at + rng.choice((0, 0, 0, HOUR)), type="MaintenanceAnnounced", **about, **times)
    return moments
