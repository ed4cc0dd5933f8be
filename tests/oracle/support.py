"""First-response deadlines and quota years, as a function of the history so far.

After each event of a ticket, all events that it will ever cause are planned again from its opening on, as if
nothing more were recorded about it. The model emits those that are due and were not emitted before.
"""

from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction
from functools import cache
from typing import Any, NamedTuple

from tests.oracle.clock import later, next_day, parse, show
from tests.oracle.history import History, Ticket, ends_on, in_force, starts_on, terms_of
from tests.oracle.successors import charged_for_work
from tests.oracle.support_hours import ELAPSED_TIME, MINUTE, OpenMinutes, hours_of_terms

HOUR_MINUTES = 60
NO_DEADLINE = 10**15
SEVERITIES = ("limited", "moderate", "serious", "down")


class PlannedEvent(NamedTuple):
    """An event of a ticket and when it is due. `immediate`: an event of the ticket causes it, not time."""

    due: int
    immediate: bool
    event: dict[str, Any]


def allowance(body: dict[str, Any], deployment: str, severity: str, table: str = "first_response") -> int:
    """Milliseconds of open time: `30m`, `4h`, or `2bd` of the terms' business day."""
    text = body["support"][table][deployment][severity]
    if text.endswith("bd"):
        return int(text[:-2]) * int(body["support"]["business_day_minutes"]) * MINUTE
    return int(text[:-1]) * {"h": HOUR_MINUTES, "m": 1}[text[-1]] * MINUTE


@cache
def _instants(support_hours: OpenMinutes, since: int, length: int, percent: Fraction) -> tuple[int, int]:
    """(due, at risk) of an allowance that starts at an instant."""
    return support_hours.after(since, length), support_hours.after(since, length * percent / 100)


def plan_events(ticket: Ticket) -> list[PlannedEvent]:
    """Every event that a ticket causes if nothing more is recorded about it, in order."""
    opened = ticket.events[0][1]
    if ticket.subscription is None or ticket.terms is None:
        about = {"account": opened["account"], "ticket": opened["ticket"]}
        return [PlannedEvent(ticket.events[0][0], True, {"type": "TicketUncovered", **about})]
    return ResponsePlan(ticket).planned if ticket.support() else []


class ResponsePlan:
    """Goes through the events of a covered ticket once, from its opening on."""

    name, table = "Response", "first_response"

    def __init__(self, ticket: Ticket) -> None:
        body = ticket.terms.body
        self.ticket, self.body = ticket, body
        self.grace = body["support"]["news_grace_minutes"] * MINUTE
        opened = ticket.events[0][1]
        self.about = {name: opened[name] for name in ("account", "subscription", "ticket")}
        self.planned: list[PlannedEvent] = []
        self.revision = 0
        self.received = parse(opened["received_at"])
        self.severity = opened["severity"]
        self.due, self.at_risk = self._due_and_at_risk(self.received)
        self.reached: set[str] = set()  # as in History
        self._keep_clock(self.received, "received")
        self.planned_risks: set[int] = set()  # each due instant that has a ResponseAtRisk
        self.missed = self.withdrawn = False
        self.response_at: int | None = None  # the earliest response
        (recorded_at, _), *later_events = self.ticket.events
        self._plan_due(recorded_at)
        for at, event in later_events:
            self._pass_time(until=at)
            self._apply(at, event)
        self._pass_time(until=None)

    def _table_and_clock(self, since: int) -> tuple[str, OpenMinutes]:
        """The table with the allowance of a wait that begins at `since`, and the hours in which it runs."""
        table = self.body["support"].get("out_of_hours") if self.table == "first_response" else None
        if (
            table
            and table[self.ticket.deployment][self.severity]
            and not hours_of_terms(self.body).is_open(since)
        ):
            return "out_of_hours", ELAPSED_TIME
        return self.table, hours_of_terms(self.body, self.severity)

    def _keep_clock(self, since: int, cause: str) -> None:
        """Lateness runs on the clock of the wait that gave the due."""
        table, self.support_hours = self._table_and_clock(since)
        self.is_out_of_hours = table == "out_of_hours"
        if self.is_out_of_hours:
            support = self.body["support"]
            self.reached.add(f"{cause} out of hours")
            if self.severity in support.get("always_open", []):
                self.reached.add("always open out of hours")
            if hours_of_terms({**self.body, "support": {**support, "holidays": []}}).is_open(since):
                self.reached.add("holiday out of hours")

    def _due_and_at_risk(self, since: int) -> tuple[int, int]:
        percent = Fraction(self.body["support"]["at_risk_percent"])
        table, hours = self._table_and_clock(since)
        text = self.body["support"][table][self.ticket.deployment][self.severity]
        if text is None:
            return NO_DEADLINE, NO_DEADLINE
        if text == "nbd":
            length = hours.between(since, hours.next_closing(since))
        else:
            length = allowance(self.body, self.ticket.deployment, self.severity, table)
        return _instants(hours, since, length, percent)

    def _plan(self, due: int, kind: str, immediate: bool = True, **more: Any) -> None:
        self.planned.append(PlannedEvent(due, immediate, {"type": kind, **self.about, **more}))

    def _is_settled(self) -> bool:
        return self.missed or self.withdrawn or self.response_at is not None

    def _pass_time(self, until: int | None) -> None:
        """Plans what becomes due by `until` if nothing is recorded before."""
        if self._is_settled() or self.due == NO_DEADLINE:
            return
        missed_at = self.due + self.grace + 1
        if self.due not in self.planned_risks and self.at_risk <= min(missed_at, until or missed_at):
            self.planned_risks.add(self.due)
            self._plan(self.at_risk, f"{self.name}AtRisk", immediate=False, due_at=show(self.due))
        if until is None or missed_at <= until:
            self.missed = True
            self._plan(missed_at, f"{self.name}Missed", immediate=False, due_at=show(self.due))

    def _apply(self, now: int, event: dict[str, Any]) -> None:
        kind = event["type"]
        if kind == "TicketWithdrawn":
            self.withdrawn = True
        elif kind == "SeverityChanged" and event["severity"] != self.severity:
            raised = SEVERITIES.index(event["severity"]) > SEVERITIES.index(self.severity)
            self.severity, at = event["severity"], parse(event["at"])
            if not self._is_settled() and at <= self.due:
                since = at if raised else self.received
                new = self._due_and_at_risk(since)
                if (new[0] < self.due) if raised else (new[0] > self.due):
                    self.due, self.at_risk = new
                    self._keep_clock(since, "raised" if raised else "lowered")
                    if self.due == NO_DEADLINE:
                        self.revision += 1
                        self._plan(now, "DeadlineLifted", revision=self.revision, deadline=self.name.lower())
            self._plan_due(now)
        elif kind == "FirstResponseSent" and not self.withdrawn:
            at = parse(event["at"])
            if self.response_at is None or at < self.response_at:
                self.response_at = at
                if self.due == NO_DEADLINE:
                    return
                about = {"due_at": show(self.due), "at": event["at"]}
                if at <= self.due:
                    self._plan(now, "ResponseMet", **about)
                else:
                    self._plan(
                        now, "ResponseLate", **about, late_by_ms=self.support_hours.between(self.due, at)
                    )

    def _plan_due(self, now: int) -> None:
        if self.due == NO_DEADLINE:
            return
        self.revision += 1
        self._plan(
            now,
            f"{self.name}Due",
            revision=self.revision,
            severity=self.severity,
            due_at=show(self.due),
            at_risk_at=show(self.at_risk),
            terms=self.ticket.terms.version if self.ticket.terms else None,
        )


# Quota years


@dataclass
class Year:
    """What was last published about a subscription year."""

    quota: int
    terms: str
    used: dict[str, int]  # minutes by ticket, none of them 0
    warned: set[Any] = field(default_factory=set)


def _quota_rule(history: History, subscription: str, first: date) -> dict[str, Any] | None:
    """A year's section `quota`, with `chf_per_hour` in the subscription's currency; None: it has no quota."""
    rule = terms_of(history, subscription, first).body["quota"]
    if rule is None or not rule.get("per_hour"):
        return rule
    price = rule["per_hour"].get(history.starts[subscription]["currency"])
    history.reached.add("quota by currency" if price else "currency without quota")
    return {**rule, "chf_per_hour": price} if price else None


def years_due(history: History, subscription: str, until: int) -> list[tuple[int, date]]:
    """(due, first day) of the years with a quota that begin by `until` and before the window's end."""
    origin, ends = starts_on(history, subscription), ends_on(history, subscription)
    due, number = [], 0
    while history.day_start(first := later(origin, 12 * number)) <= until and (ends is None or first < ends):
        if _quota_rule(history, subscription, first) is not None:
            due.append((history.day_start(first), first))
        number += 1
    return due


def price_days(history: History, subscription: str) -> list[int]:
    """The midnights at which a new price takes effect."""
    changes = history.changes.get(subscription, [])
    return [
        history.day_start(date.fromisoformat(one["effective_on"]))
        for one in changes
        if one.get("price") is not None
    ]


def year_after(history: History, subscription: str, first: date) -> date:
    """The first day of the year after the one that begins on `first`."""
    origin, number = starts_on(history, subscription), 1
    while later(origin, 12 * number) <= first:
        number += 1
    return later(origin, 12 * number)


def quota_minutes(history: History, subscription: str, first: date, today: date) -> int:
    """An hour for each full `chf_per_hour` of the highest annual price of the year's dates up to today."""
    quota = _quota_rule(history, subscription, first)
    if quota is None:
        return 0
    highest_prices = _highest(history, subscription, first)
    price = Fraction(highest_prices[min(max((today - first).days, 0) + 1, len(highest_prices)) - 1])
    annual = (
        price * {"year": 1, "half-year": 2, "quarter": 4, "month": 12}[history.starts[subscription]["term"]]
    )
    hours = annual // Fraction(quota["chf_per_hour"])
    return int(hours) * HOUR_MINUTES


def _highest(history: History, subscription: str, first: date) -> list[str]:
    """For each date of the year the highest price in force on it or before; computed once for each change."""
    key = (subscription, first, len(history.changes.get(subscription, [])))
    if key not in history.highest_prices:
        changes = history.changes.get(subscription, [])
        turns = {first} | {date.fromisoformat(one["effective_on"]) for one in changes}
        day, after, highest = first, year_after(history, subscription, first), "0"
        prices: list[str] = []
        while day < after:
            if day in turns:
                price = in_force(history, subscription, "price", day)
                highest = max(highest, price, key=Fraction)
            prices.append(highest)
            day = next_day(day)
        history.highest_prices[key] = prices
    return history.highest_prices[key]


def work(history: History, subscription: str, first: date) -> dict[str, int]:
    """Minutes of each ticket that count in the year; no ticket with none."""
    after = year_after(history, subscription, first)
    minutes_by_ticket: dict[str, int] = {}
    for name, ticket in history.tickets.items():
        if ticket.subscription is None or ticket.kind() != "account":
            continue
        for minutes, at in ticket.entries().values():
            day = history.local_date(at)
            if not (first <= day < after and minutes):
                continue
            if charged_for_work(history, ticket.subscription, day) != subscription:
                continue
            if ticket.subscription != subscription and day < history.decided.get(subscription, date.min):
                history.reached.add("year that was over at the marker")
                continue
            minutes_by_ticket[name] = minutes_by_ticket.get(name, 0) + minutes
    return minutes_by_ticket


def recompute_year(
    history: History, subscription: str, first: date, today: date, year: Year | None
) -> tuple[Year, list[dict[str, Any]]]:
    """The new state of a year, and the events that lead to it; `year` is None when it opens."""
    terms = terms_of(history, subscription, first)
    quota = quota_minutes(history, subscription, first, today)
    rule, emitted = _quota_rule(history, subscription, first), []
    used = {} if rule is None else work(history, subscription, first)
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
