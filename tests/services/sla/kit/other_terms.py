"""Stories under the terms of other vendors: CHF 3,000 a month, which is CHF 100 a day in November."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

from msgspec.structs import replace

from garant import events
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Exact, Terms, Tier, Tiers
from tests.services.sla.kit.story import Story, instant, observed, started, state


def uptime(**fields):
    """99.9 %, and the price of exactly the downtime, but for `fields`."""
    return replace(BUILT_IN_UPTIME, **{"target_percent": Decimal("99.9"), "credit": Exact(), **fields})


def promise(section=None, **sections):
    """Terms that promise nothing but the uptime `section`, and `sections`."""
    return replace(Terms(BUILT_IN.zone, section or uptime(), None, None, None), **sections)


def tiers(*rows):
    """From pairs of below_percent and percent_of_fee."""
    return Tiers(tuple(Tier(Decimal(below), Decimal(percent)) for below, percent in rows))


def publish(terms, version="t", effective_on="2026-01-01"):
    return events.terms_event(version, date.fromisoformat(effective_on), False, terms)


def subscribed(terms, starts_on="2026-11-01", plan=None, price="3000.00", term="month", targets=("app",)):
    """A story that begins with `terms` and a subscription."""
    story = Story().at(f"{starts_on} 00:00")
    start = started(price=price, term=term, starts_on=starts_on, targets=targets)
    story.record(publish(terms), replace(start, plan=plan))
    return story


def run_november(terms, *outages, before=(), **subscription):
    """November 2026 with `outages`, closed. The events `before` are recorded at its start."""
    story = subscribed(terms, **subscription)
    story.record(*before)
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", *outages)
    story.pass_time("2026-12-01 06:00")
    return story


def run_quarter(terms, *outages, before=(), starts_on="2026-10-01", **subscription):
    """The same for the last quarter of 2026, at CHF 100 a day."""
    story = subscribed(terms, starts_on, price="36500.00", term="year", **subscription)
    story.record(*before)
    changes = [
        (f"{starts_on} 00:00", "up"),
        *(pair for one in outages for pair in zip(one, ("down", "up"), strict=True)),
    ]
    reports = [(at, state(at, now)) for at, now in changes]
    reports += [(at, observed(at)) for at in ("2026-11-01 00:00", "2026-12-01 00:00", "2027-01-01 00:00")]
    for at, report in sorted(reports, key=lambda one: instant(one[0])):
        story.at(at).record(report)
    story.pass_time("2027-01-01 06:00")
    return story


def run_year(terms, *outages, starts_on="2026-01-01", **subscription):
    """The same for all of 2026 in which the subscription runs, at CHF 3,000 a month."""
    story = subscribed(terms, starts_on, **subscription)
    story.observe(f"{starts_on} 00:00", "2027-01-01 00:00", *outages)
    story.pass_time("2027-01-01 06:00")
    return story


def run_targets(terms, *recorded, starts_on="2026-11-01", until="2026-12-01", **outages):
    """A subscription with a target for each of `outages`, closed up to `until`. The events `recorded` come
    before the close."""
    story = subscribed(terms, starts_on, targets=tuple(outages))
    for target, its in outages.items():
        story.record(state(f"{starts_on} 00:00", "up", target), observed(f"{until} 06:00", target))
        for start, end in its:
            story.record(state(start, "down", target), state(end, "up", target))
    story.record(*recorded)
    story.pass_time(f"{until} 06:00")
    return story
