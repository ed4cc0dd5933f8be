"""Quota years, as a function of the history so far."""

from dataclasses import dataclass, field
from datetime import date, timedelta
from fractions import Fraction
from typing import Any, NamedTuple

from tests.system.oracle.clock import later
from tests.system.oracle.history import MONTHS_BILLED, History, ends_on, in_force, starts_on, terms_of
from tests.system.oracle.successors import charged_for_work
from tests.system.oracle.support import HOUR_MINUTES


@dataclass
class Year:
    """What was last published about a subscription year."""

    quota: int
    terms: str
    used: dict[str, int]  # minutes by ticket, none of them 0
    warned: set[Any] = field(default_factory=set)


class Promise(NamedTuple):
    """The quota that the terms and the plan of one day promise for the rest of its year."""

    day: date
    rule: dict[str, Any]


def _quota_rule(history: History, subscription: str, day: date) -> dict[str, Any] | None:
    """A day's section `quota`, with `chf_per_hour` in the subscription's currency; None: it has no quota."""
    rule = terms_of(history, subscription, day).body["quota"]
    if rule is None or not rule.get("per_hour"):
        return rule
    price = rule["per_hour"].get(history.starts[subscription]["currency"])
    history.reached.add("quota by currency" if price else "currency without quota")
    return {**rule, "chf_per_hour": price} if price else None


def _change_days(history: History, subscription: str) -> list[date]:
    return sorted({date.fromisoformat(one["effective_on"]) for one in history.changes.get(subscription, [])})


def _promises(history: History, subscription: str, first: date) -> list[Promise]:
    """The promises of a year in the order of their days, also those whose day is still to come."""
    days, after = [first], year_after(history, subscription, first)
    served_until = min(after, ends_on(history, subscription) or after)
    if history.marked_at is not None and served_until > history.decided.get(subscription, date.min):
        for day in _change_days(history, subscription):
            plans = {in_force(history, subscription, "plan", one) for one in (day - timedelta(days=1), day)}
            if first < day < served_until and len(plans) > 1:
                days.append(day)
    return [Promise(day, rule) for day in days if (rule := _quota_rule(history, subscription, day))]


def years_due(history: History, subscription: str, until: int) -> list[tuple[int, date]]:
    """(due, first day) of the years with a quota that open by `until` and begin before the window's end."""
    origin, ends = starts_on(history, subscription), ends_on(history, subscription)
    due, number = [], 0
    while history.day_start(first := later(origin, 12 * number)) <= until and (ends is None or first < ends):
        promises = _promises(history, subscription, first)
        if promises and (opens := history.day_start(promises[0].day)) <= until:
            due.append((opens, first))
        number += 1
    return due


def change_midnights(history: History, subscription: str) -> list[int]:
    """The midnights at which a new price or plan may take effect."""
    return [history.day_start(day) for day in _change_days(history, subscription)]


def year_after(history: History, subscription: str, first: date) -> date:
    """The first day of the year after the one that begins on `first`."""
    origin, number = starts_on(history, subscription), 1
    while later(origin, 12 * number) <= first:
        number += 1
    return later(origin, 12 * number)


def _minutes(history: History, subscription: str, promise: Promise, last: date) -> int:
    """An hour for each full `chf_per_hour` of the highest annual price from the promise's day to `last`."""
    days = [promise.day, *(day for day in _change_days(history, subscription) if promise.day < day <= last)]
    price = max(Fraction(in_force(history, subscription, "price", day)) for day in days)
    annual = price * 12 / MONTHS_BILLED[history.starts[subscription]["term"]]
    return annual // Fraction(promise.rule["chf_per_hour"]) * HOUR_MINUTES


def work(history: History, subscription: str, first: date, since: date) -> dict[str, int]:
    """Minutes of each ticket that count in the year from the date `since` on; no ticket with none."""
    after = year_after(history, subscription, first)
    minutes_by_ticket: dict[str, int] = {}
    for name, ticket in history.tickets.items():
        if ticket.subscription is None or ticket.kind() != "account":
            continue
        own = ticket.works_for or ticket.subscription
        for minutes, at in ticket.entries().values():
            day = history.local_date(at)
            if not (since <= day < after and minutes):
                continue
            if charged_for_work(history, own, day) != subscription:
                continue
            if own != subscription and day < history.decided.get(subscription, date.min):
                history.reached.add("year that was over at the marker")
                continue
            minutes_by_ticket[name] = minutes_by_ticket.get(name, 0) + minutes
    return minutes_by_ticket


def recompute_year(
    history: History, subscription: str, first: date, today: date, year: Year | None
) -> tuple[Year, list[dict[str, Any]]]:
    """The new state of a year, and the events that lead to it; `year` is None when it opens."""
    promises = _promises(history, subscription, first)
    last = min(today, year_after(history, subscription, first) - timedelta(days=1))
    come = [one for one in promises if one.day <= max(today, first)]
    offers = [(0, first), *((_minutes(history, subscription, one, last), one.day) for one in come)]
    quota, day = max(offers, key=lambda offer: offer[0])
    terms, rule = terms_of(history, subscription, day), promises[0].rule if promises else None
    used = work(history, subscription, first, promises[0].day) if promises else {}
    if day > first:
        history.reached.add("quota of a better plan" if promises[0].day == first else "year that opens late")
    emitted = []
    account = history.starts[subscription]["account"]
    about = {"account": account, "subscription": subscription, "year_starts_on": first.isoformat()}

    before = year.used if year else used
    running = sum(before.values())
    if year is None or (year.quota, year.terms) != (quota, terms.version):
        kind = "QuotaChanged" if year else "QuotaOpened"
        figures = {"quota_minutes": quota, "used_minutes": running, "terms": terms.version}
        emitted.append({"type": kind, **about, **figures})
    for ticket in sorted(before.keys() | used.keys()):
        if before.get(ticket, 0) != used.get(ticket, 0):
            running += used.get(ticket, 0) - before.get(ticket, 0)
            figures = {"ticket": ticket, "used_minutes": running, "quota_minutes": quota}
            emitted.append({"type": "QuotaUsed", **about, **figures})
    warned = set()
    percents = set(rule["warn_percent"]) if rule else year.warned if year else set()
    for percent in sorted(percents):
        crossed = running > 0 and running * 100 >= percent * quota
        was_warned = year is not None and percent in year.warned
        if crossed:
            warned.add(percent)
        if crossed != was_warned:
            kind = "QuotaWarned" if crossed else "QuotaRestored"
            figures = {"percent": percent, "used_minutes": running, "quota_minutes": quota}
            emitted.append({"type": kind, **about, **figures})
    return Year(quota, terms.version, used, warned), emitted
