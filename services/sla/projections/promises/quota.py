"""The support quota: the support hours included in each subscription year, and warnings as they are used.

The built-in terms include one hour for each full CHF 1,000 of the annual price. The quota and the used time
depend only on the history and the terms. When either differs from its published value, an event is emitted.

A year uses the terms and the plan of its first day, and is not opened if these have no quota. If a later
change removes the quota of a year that is already open, its quota and used time are set to 0 and its warnings
are withdrawn.

After the marker, work on a ticket of a subscription that has ended counts for its successor, and a change of
plan can raise a year's quota from its day. If the year had none, it opens then, and earlier work does not
count.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import date, timedelta
from functools import lru_cache

from garant.events import POSITION_PENDING, QuotaChanged, QuotaOpened, QuotaRestored, QuotaUsed, QuotaWarned
from garant.terms import QuotaTerms
from services.sla.projections.measures.subscriptions import QuotaYear, SubscriptionHistory
from services.sla.projections.promises.deadlines import TicketHistory, WorkEntry
from shared import calendar
from shared.terms.versions import TermsVersions

QuotaEvent = QuotaOpened | QuotaChanged | QuotaUsed | QuotaWarned | QuotaRestored

_MONTHS = 12
_DAY = timedelta(days=1)
_MAX_HOURS = 10_000_000
"""The upper limit of a quota. It is over a thousand years, yet small enough to store as 32-bit minutes."""


def next_due(subscription: SubscriptionHistory, zone: str, terms: TermsVersions | None = None) -> int | None:
    """Returns when the next quota year opens, or a new price or plan applies in the current quota year (ms).
    Returns None if neither lies ahead. Without `terms`, the built-in terms apply."""
    next_year = _next_year(subscription, terms or TermsVersions())
    instants = [] if next_year is None else [calendar.day_start(next_year[1], zone)]
    if subscription.quota_years:
        today, starts_on = (
            calendar.last_date_begun(subscription.evaluated_at, zone),
            max(subscription.quota_years),
        )
        changes = *subscription.prices.days, *_list_plan_changes(subscription, starts_on)
        end = _end(subscription, starts_on)
        instants += [calendar.day_start(day, zone) for day in changes if today < day < end]
    return min(instants, default=None)


def on_due(
    subscription: SubscriptionHistory, tickets: Mapping[str, TicketHistory], terms: TermsVersions, due: int
) -> list[QuotaEvent]:
    """Handles the quota timer at `due` (ms): opens the next year, or applies a new price or plan. Returns the
    events."""
    now = subscription.evaluated_at = max(subscription.evaluated_at, due)
    next_year, opens_on = _next_year(subscription, terms) or (date.max, date.max)
    if opens_on > (today := calendar.last_date_begun(now, terms.zone)):
        return update_quota(subscription, tickets, terms, calendar.local_date(due, terms.zone), now)
    quota, version = _quota(subscription, next_year, terms, today)
    subscription.quota_years[next_year] = year = QuotaYear(quota, version)
    for name in subscription.worked_tickets.get(next_year, ()):
        _recount(subscription, next_year, name, tickets[name], terms)
    ids = _ids(subscription, next_year)
    opened = QuotaOpened(*ids, quota, year.used_minutes, version, POSITION_PENDING)
    return [opened, *_warnings(subscription, next_year, terms)]


def update_quota(
    subscription: SubscriptionHistory,
    tickets: Mapping[str, TicketHistory],
    terms: TermsVersions,
    since: date,
    now: int,
) -> list[QuotaEvent]:
    """Recomputes the open quota years at `now` (ms), and returns an event for each difference.

    Call it after the price, the plan, the terms or the service window changed from the date `since` on.
    """
    events: list[QuotaEvent] = []
    today = calendar.last_date_begun(now, terms.zone)
    for starts_on, year in sorted(subscription.quota_years.items()):
        if _end(subscription, starts_on) <= since:
            continue
        changes: list[QuotaEvent] = []
        quota = _quota(subscription, starts_on, terms, today)
        if quota != (year.quota_minutes, year.terms):
            year.quota_minutes, year.terms = quota
            ids = _ids(subscription, starts_on)
            changes.append(QuotaChanged(*ids, quota[0], year.used_minutes, quota[1], POSITION_PENDING))
        for name in sorted(subscription.worked_tickets.get(starts_on, ())):
            changes += _recount(subscription, starts_on, name, tickets[name], terms)
        if changes or subscription.plans is not None:  # plans may differ in their thresholds alone
            events += changes + _warnings(subscription, starts_on, terms)
    return events


def redate_work(subscription: SubscriptionHistory, tickets: Mapping[str, TicketHistory], zone: str) -> None:
    """Assigns all logged work to its quota year again, after the terms' time zone changed.

    Work near midnight can fall into another year. The caller must then call `update_quota` to recount it.
    """
    for name in [name for names in subscription.worked_tickets.values() for name in names]:
        _note_work(subscription, name, tickets[name], zone)


def keep_past_years(subscription: SubscriptionHistory, today: date) -> None:
    """Keeps the corrected rules out of the quota years that are over `today`, the day of the marker."""
    has_ended = _has_ended(subscription, today)
    subscription.decided_until = subscription.ends_on if has_ended else _year_of(subscription, today)


def take_over_work(
    subscription: SubscriptionHistory,
    predecessor: SubscriptionHistory,
    since: date | None,
    tickets: Mapping[str, TicketHistory],
    zone: str,
) -> bool:
    """Lets the work on the predecessor's tickets count for `subscription` from the day `since`, or no longer
    if that is None. Returns whether this is a change; the caller must then call `update_quota`."""
    days = subscription.predecessors = subscription.predecessors or {}
    before = days.pop(predecessor.subscription, None)
    if since is not None:
        days[predecessor.subscription] = since
        for name, ticket in list_own_tickets(predecessor, tickets) if before is None else ():
            _note_work(subscription, name, ticket, zone)
    return since != before


def list_own_tickets(
    subscription: SubscriptionHistory, tickets: Mapping[str, TicketHistory]
) -> Iterator[tuple[str, TicketHistory]]:
    """Yields the tickets with work that counts under the subscription, each with its id."""
    for name in dict.fromkeys(name for names in subscription.worked_tickets.values() for name in names):
        if (ticket := tickets[name]).counts_under == subscription.subscription:
            yield name, ticket


def _note_work(subscription: SubscriptionHistory, name: str, ticket: TicketHistory, zone: str) -> None:
    for entry in ticket.work.values():
        starts_on = _year_of(subscription, calendar.local_date(entry.at, zone))
        subscription.worked_tickets.setdefault(starts_on, {})[name] = None


def recount_ticket(
    subscription: SubscriptionHistory, name: str, ticket: TicketHistory, terms: TermsVersions
) -> list[QuotaEvent]:
    """Recounts a ticket's work after its kind or its subscription changed, and returns the resulting events.

    Only work on tickets of the kind `account` uses the quota.
    """
    events: list[QuotaEvent] = []
    _note_work(subscription, name, ticket, terms.zone)
    years = _minutes_by_year(subscription, ticket, terms)
    for starts_on in sorted(years.keys() & subscription.quota_years.keys()):
        if changes := _set_minutes(subscription, starts_on, name, years[starts_on]):
            events += changes + _warnings(subscription, starts_on, terms)
    return events


def record_work(
    subscription: SubscriptionHistory,
    name: str,
    ticket: TicketHistory,
    before: WorkEntry | None,
    after: WorkEntry,
    terms: TermsVersions,
) -> list[QuotaEvent]:
    """Updates the used quota after a work entry was added or corrected, and returns the resulting events.

    `before` is the entry before the correction, or None for a new entry.
    """
    starts_on, minutes = count_work(subscription, ticket.counts_under, after, terms)
    subscription.worked_tickets.setdefault(starts_on, {})[name] = None
    if ticket.kind != "account":
        return []
    if before is None:
        return _add_minutes(subscription, starts_on, name, minutes, terms)
    added = {starts_on: minutes}
    starts_on, minutes = count_work(subscription, ticket.counts_under, before, terms)
    added[starts_on] = added.get(starts_on, 0) - minutes
    return [
        event
        for year in sorted(added)
        for event in _add_minutes(subscription, year, name, added[year], terms)
    ]


def count_work(
    subscription: SubscriptionHistory, opened_under: str, entry: WorkEntry, terms: TermsVersions
) -> tuple[date, int]:
    """Returns the first day of the quota year in which the work was done, and the minutes that count.

    No minutes count for work after the end of the service window, or before its year has a quota. If the
    ticket was `opened_under` another subscription, its work counts only from the day on which this one took
    over.
    """
    day = calendar.local_date(entry.at, terms.zone)
    starts_on = _year_of(subscription, day)
    if opened_under != subscription.subscription:
        since = (subscription.predecessors or {}).get(opened_under, date.max)
        if day < max(since, subscription.decided_until or since):
            return starts_on, 0
    promises = _list_promises(subscription, starts_on, terms)
    if _has_ended(subscription, day) or not promises or day < promises[0][0]:
        return starts_on, 0
    return starts_on, entry.minutes


def _add_minutes(
    subscription: SubscriptionHistory, starts_on: date, name: str, minutes: int, terms: TermsVersions
) -> list[QuotaEvent]:
    """Adds `minutes` to the ticket's use of the quota year `starts_on`, if that year has been opened."""
    year = subscription.quota_years.get(starts_on)
    if year is None or not minutes:
        return []
    changes = _set_minutes(subscription, starts_on, name, year.minutes_by_ticket.get(name, 0) + minutes)
    return changes + _warnings(subscription, starts_on, terms)


def _recount(
    subscription: SubscriptionHistory, starts_on: date, name: str, ticket: TicketHistory, terms: TermsVersions
) -> list[QuotaEvent]:
    """Recomputes how many minutes of the quota year `starts_on` the ticket uses, from all its work
    entries."""
    minutes = _minutes_by_year(subscription, ticket, terms).get(starts_on, 0)
    return _set_minutes(subscription, starts_on, name, minutes)


def _minutes_by_year(
    subscription: SubscriptionHistory, ticket: TicketHistory, terms: TermsVersions
) -> dict[date, int]:
    """Returns the minutes of quota that the ticket uses, by the first day of each year with work on it."""
    years: dict[date, int] = {}
    for entry in ticket.work.values():
        starts_on, minutes = count_work(subscription, ticket.counts_under, entry, terms)
        years[starts_on] = years.get(starts_on, 0) + (minutes if ticket.kind == "account" else 0)
    return years


def _set_minutes(
    subscription: SubscriptionHistory, starts_on: date, name: str, minutes: int
) -> list[QuotaEvent]:
    """Sets the ticket's use of the quota year to `minutes`. Returns a `QuotaUsed` if the value changed."""
    year = subscription.quota_years[starts_on]
    before = year.minutes_by_ticket.get(name, 0)
    if minutes == before:
        return []
    year.minutes_by_ticket[name] = minutes
    year.used_minutes += minutes - before
    account, used, quota = subscription.account, year.used_minutes, year.quota_minutes
    return [QuotaUsed(account, subscription.subscription, starts_on, name, used, quota, POSITION_PENDING)]


def _warnings(subscription: SubscriptionHistory, starts_on: date, terms: TermsVersions) -> list[QuotaEvent]:
    """Returns a `QuotaWarned` for each threshold that the used time has newly reached.

    If the used time falls below a threshold again, a `QuotaRestored` is returned, and the threshold can cause
    another warning later.
    """
    events: list[QuotaEvent] = []
    year = subscription.quota_years[starts_on]
    used, quota = year.used_minutes, year.quota_minutes
    promises = _list_promises(subscription, starts_on, terms)
    percents = _thresholds(promises[0][1].warn_percent if promises else tuple(year.warned_percents))
    if year.warned_percents:
        year.warned_percents = [percent for percent in year.warned_percents if percent in percents]
    for percent in percents:
        reached = used > 0 and used * 100 >= percent * quota
        if reached == (percent in year.warned_percents):
            continue
        if reached:
            year.warned_percents.append(percent)
        else:
            year.warned_percents.remove(percent)
        event = QuotaWarned if reached else QuotaRestored
        events.append(event(*_ids(subscription, starts_on), percent, used, quota, POSITION_PENDING))
    return events


@lru_cache(maxsize=64)
def _thresholds(warn_percent: tuple[int, ...]) -> tuple[int, ...]:
    return tuple(sorted(set(warn_percent)))


def _quota(
    subscription: SubscriptionHistory, starts_on: date, terms: TermsVersions, today: date
) -> tuple[int, str]:
    """Returns the year's quota in minutes, and the version of the terms that gives it.

    Each of the year's promises is applied to the highest price from its day up to `today`. The best counts.
    """
    prices, last = subscription.prices, min(_end(subscription, starts_on), today + _DAY)
    best = 0, terms.on(starts_on).version
    for since, promised in _list_promises(subscription, starts_on, terms):
        price_of_hour = promised.price_of_hour(subscription.currency)
        if price_of_hour is None or since > max(today, starts_on):
            continue
        highest = max(map(prices.on, (since, *(day for day in prices.days if since < day < last))))
        numerator, denominator = price_of_hour.as_integer_ratio()
        hours = highest * (_MONTHS // subscription.term_months) * denominator // (100 * numerator)
        if (minutes := min(hours, _MAX_HOURS) * 60) > best[0]:
            best = minutes, terms.on(since).version
    return best


def _list_promises(
    subscription: SubscriptionHistory, starts_on: date, terms: TermsVersions
) -> list[tuple[date, QuotaTerms]]:
    """Returns the quota terms of the year's first day and of each change of plan in it, each with that day.
    Terms without a quota for the subscription's currency are left out."""
    return [
        (day, quota)
        for day in (starts_on, *_list_plan_changes(subscription, starts_on))
        if (quota := terms.on(day).terms.for_plan(subscription.plan_on(day)).quota)
        if not quota.per_hour or subscription.currency in quota.per_hour
    ]


def _list_plan_changes(subscription: SubscriptionHistory, starts_on: date) -> list[date]:
    """The days within the year on which the plan changes; none if the year keeps the rules of 0.6.0."""
    if (plans := subscription.plans) is None or subscription.decided_until is None:
        return []
    end = min(_end(subscription, starts_on), subscription.ends_on or date.max)
    if end <= subscription.decided_until:
        return []
    return [day for day in plans.days if starts_on < day < end and plans.on(day) != plans.on(day - _DAY)]


def _next_year(subscription: SubscriptionHistory, terms: TermsVersions) -> tuple[date, date] | None:
    """Returns the first day of the earliest year that has a quota and is not open yet, and the day from which
    it has one. Returns None if there is no such year.

    Years begin on the anniversaries of the subscription's `starts_on`.
    """
    number = 0
    while not _has_ended(subscription, day := calendar.term_start(subscription.starts_on, _MONTHS, number)):
        if day not in subscription.quota_years:
            if promises := _list_promises(subscription, day, terms):
                return day, promises[0][0]
            if day >= _last_change(subscription, terms):
                break
        number += 1
    return None


def _last_change(subscription: SubscriptionHistory, terms: TermsVersions) -> date:
    """Returns the latest date on which a version of the terms or a change of plan takes effect."""
    plan_days = subscription.plans.days if subscription.plans else []
    return max([terms.on(date.max).effective_on, *plan_days])


def _year_of(subscription: SubscriptionHistory, day: date) -> date:
    return calendar.term_of(day, subscription.starts_on, _MONTHS)[0]


def _end(subscription: SubscriptionHistory, starts_on: date) -> date:
    """The first day after the year that begins on `starts_on`."""
    number = starts_on.year - subscription.starts_on.year
    return calendar.term_start(subscription.starts_on, _MONTHS, number + 1)


def _has_ended(subscription: SubscriptionHistory, day: date) -> bool:
    return subscription.ends_on is not None and day >= subscription.ends_on


def _ids(subscription: SubscriptionHistory, starts_on: date) -> tuple[str, str, date]:
    return subscription.account, subscription.subscription, starts_on
