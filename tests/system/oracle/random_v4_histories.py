"""Random histories under terms of form 4: years, blocks, the mean monthly fee, and times out of hours."""

from datetime import date, timedelta
from random import Random

from tests.system.oracle.clock import DAY, HOUR, later, show
from tests.system.oracle.history import START_EVENTS, Event, terms_of
from tests.system.oracle.periods import LENGTHS
from tests.system.oracle.random_histories import MINUTE, HistoryBuilder, Line
from tests.system.oracle.random_terms import WORDS, ZONES, random_v3_terms, random_v4_terms
from tests.system.oracle.random_v3_histories import (
    add_outages_counts_and_tickets,
    add_ticket,
    history_so_far,
    lines_soon_after,
)
from tests.system.oracle.support_hours import hours_of_terms

# Most histories begin shortly before one of these dates, so that a year closes in them; 2024 is a leap year.
TURNS_OF_YEARS = (
    date(2024, 1, 1),
    date(2024, 12, 1),
    date(2025, 1, 1),
    date(2026, 11, 1),
    date(2026, 12, 31),
)


def v4_history(seed: int) -> list[Line]:
    """Mostly some months around the turn of a year, now and then a whole year and more."""
    rng = Random(f"v4 {seed}")
    zone = rng.choice(list(ZONES))
    builder = HistoryBuilder(rng, zone, (*TURNS_OF_YEARS, ZONES[zone][0]), months=(*(3, 4, 5) * 4, 8, 15))
    builder.turning_points = [at for at in builder.turning_points if at < builder.end]
    _terms(builder)
    add_outages_counts_and_tickets(builder)
    for known, start in [one for one in builder.recorded if one[1]["type"] in START_EVENTS]:
        if rng.random() < 0.4:
            start["plan"] = f"by {rng.choice(list(LENGTHS))}"
        for _ in range(rng.choice((0, 1, 1, 2))):
            _backdated_plan(builder, known, start)
        for number in range(rng.choice((0, 1, 2))):
            _ticket_at_the_edge_of_hours(builder, known, start, f"E-{number}/{start['subscription']}")
    for _ in range(rng.choice((0, 1, 2))):
        _late_downtime(builder)
    for _, event in builder.recorded:
        if event.get("form") == 4:
            event["terms"] |= {name: words for name, words in WORDS.items() if rng.random() < 0.3}
    return lines_soon_after(builder)


def _terms(builder: HistoryBuilder) -> None:
    """Versions that begin in the middle of a year or with it. A few lack their `form`, and are rejected."""
    rng = builder.rng
    for number in range(rng.choice((1, 2, 2, 3))):
        effective_on = rng.choice((builder.day(), builder.day(), date(builder.opens.year + 1, 1, 1)))
        at = builder.day_start(effective_on) + rng.choice((-30 * DAY, -1, HOUR))
        if not number:
            effective_on = date(2020, 1, 1) if rng.random() < 0.85 else effective_on
            at = builder.start - 900 * DAY if rng.random() < 0.85 else builder.instant()
        make, form = rng.choices(
            ((random_v4_terms, 4), (random_v3_terms, 3), (random_v4_terms, 3)), (20, 2, 1)
        )[0]
        about = {"version": f"v{number}", "effective_on": effective_on.isoformat(), "major": False}
        about |= {"terms": make(rng, builder.zone, builder.day), "built_in_applied": rng.random() < 0.5}
        builder.record(at, type="TermsPublishedV3", **about, form=form)


def _backdated_plan(builder: HistoryBuilder, known: int, start: Event) -> None:
    """Another length of period for a year or a quarter whose months have closed."""
    rng, starts_on = builder.rng, date.fromisoformat(start["starts_on"])
    new_year = date(starts_on.year + 1, 1, 1)
    effective_on = rng.choice((starts_on, starts_on, starts_on, new_year, later(new_year, -3)))
    at = max(known, builder.day_start(builder.month()), builder.end - rng.choice((-DAY, 20 * DAY, 60 * DAY)))
    ids = {"account": start["account"], "subscription": start["subscription"]}
    change = {"effective_on": effective_on.isoformat(), "plan": f"by {rng.choice(list(LENGTHS))}"}
    builder.record(at, type="SubscriptionChanged", **ids, **change)


def _ticket_at_the_edge_of_hours(builder: HistoryBuilder, known: int, start: Event, ticket: str) -> None:
    """A ticket that is received as support opens or closes, or at noon of a holiday."""
    rng, day = builder.rng, max(builder.day(), date.fromisoformat(start["starts_on"]) + timedelta(days=1))
    body = terms_of(history_so_far(builder), start["subscription"], day).body
    if not body["support"] or not any(body["support"]["week"].values()):
        return
    instants = [*next(hours_of_terms(body).stretches(builder.day_start(day)))]
    for holiday in body["support"]["holidays"][:2]:
        text = holiday if isinstance(holiday, str) else holiday["date"]
        instants.append(builder.day_start(date.fromisoformat(text)) + 11 * HOUR)
    add_ticket(builder, start, ticket, max(known, rng.choice(instants) + rng.choice((-1, 0, 0, -MINUTE))))


def _late_downtime(builder: HistoryBuilder) -> None:
    """Downtime of about a whole number of blocks, which is known only when its year may have closed."""
    rng = builder.rng
    starts = rng.randrange(builder.start, builder.end) // HOUR * HOUR
    ends = starts + rng.choice((30, 100, 180, 600)) * MINUTE + rng.choice((-1, 0, 0))
    at = max(ends, builder.end - rng.choice((0, 30 * DAY)))
    about = {"target": rng.choice(builder.targets), "starts_at": show(starts), "ends_at": show(ends)}
    why = {"reason": "seen by hand", "author": "staff-7", "at": show(at)}
    builder.record(at, type="DowntimeCorrected", **about, state="down", **why)
