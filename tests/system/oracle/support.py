"""First-response deadlines, as a function of the history so far.

After each event of a ticket, all events that it will ever cause are planned again from its opening on, as if
nothing more were recorded about it. The model emits those that are due and were not emitted before.
"""

from fractions import Fraction
from functools import cache
from typing import Any, NamedTuple

from tests.system.oracle.clock import parse, show
from tests.system.oracle.history import Event, Ticket
from tests.system.oracle.support_hours import ELAPSED_TIME, MINUTE, OpenMinutes, hours_of_terms

HOUR_MINUTES = 60
NO_DEADLINE = 10**15
SEVERITIES = ("limited", "moderate", "serious", "down")


class PlannedEvent(NamedTuple):
    """An event of a ticket and when it is due. `immediate`: an event of the ticket causes it, not time."""

    due: int
    immediate: bool
    event: dict[str, Any]


Span = tuple[int, int]  # from a closing to its reopening


class Wait(NamedTuple):
    """What sets a deadline."""

    severity: str
    since: int


def allowance(body: dict[str, Any], deployment: str, severity: str, table: str = "first_response") -> int:
    """Milliseconds of open time: `30m`, `4h`, or `2bd` of the terms' business day."""
    text = body["support"][table][deployment][severity]
    if text.endswith("bd"):
        return int(text[:-2]) * int(body["support"]["business_day_minutes"]) * MINUTE
    return int(text[:-1]) * {"h": HOUR_MINUTES, "m": 1}[text[-1]] * MINUTE


@cache
def _run_out(hours: OpenMinutes, since: int, length: Fraction | int, spans: tuple[Span, ...]) -> int:
    """When an allowance that starts at `since` is used up. The clock stands still during the spans."""
    end = hours.after(since, length)
    for closed, reopened in spans:
        if closed <= end and since < reopened:
            length -= hours.between(since, closed)
            since = reopened
            end = hours.after(since, length)
    return end


def plan_events(ticket: Ticket) -> list[PlannedEvent]:
    """Every event that a ticket causes if nothing more is recorded about it, in order."""
    (recorded_at, opened), planned = ticket.events[0], []
    about = {"account": opened["account"], "ticket": opened["ticket"]}
    covered = [at for at, event in ticket.events if event["type"] == "Covered"]
    if covered or ticket.subscription is None:
        planned.append(PlannedEvent(recorded_at, True, {"type": "TicketUncovered", **about}))
    if ticket.support():
        return planned + ResponsePlan(ticket).planned
    lifted = {"type": "DeadlineLifted", **about, "subscription": ticket.subscription}
    return planned + [
        PlannedEvent(at, True, lifted | {"revision": 0, "deadline": "response"}) for at in covered
    ]


class ResponsePlan:
    """Goes through the events of a covered ticket once, from its opening on.

    `fair` is the wait that the corrected rules give. Before the marker, `due` can be that of another one.
    """

    name, table = "Response", "first_response"

    def __init__(self, ticket: Ticket) -> None:
        body = ticket.terms.body
        self.ticket, self.body = ticket, body
        self.grace = body["support"]["news_grace_minutes"] * MINUTE
        (now, opened), *events = ticket.events
        self.about = {
            "account": ticket.account,
            "subscription": ticket.subscription,
            "ticket": opened["ticket"],
        }
        self.timers_from = now + MINUTE if opened.get("moved") is True else 0
        self.planned: list[PlannedEvent] = []
        self.revision = 0
        self.is_corrected = ticket.is_after_marker
        self.severity, self.received = opened["severity"], parse(opened["received_at"])
        self.earliest = 0  # no wait begins before the ticket was covered
        self.left: dict[str, tuple[int, Wait]] = {}  # when it last left each severity, and with which wait
        self.spans: tuple[Span, ...] = ()  # the closed time that the corrected rules leave out
        self.reached: set[str] = set()  # as in History
        self.planned_risks: set[int] = set()  # each due instant that has a ResponseAtRisk
        self.missed = self.withdrawn = self.void = False
        self.response_at: int | None = None  # the earliest response
        types = [event["type"] for _, event in events]
        uncovered = [event for _, event in events[: types.index("Covered") + 1]] if "Covered" in types else []
        if uncovered:
            now, events = events[len(uncovered) - 1][0], events[len(uncovered) :]
            self.severity = [one["severity"] for one in (opened, *uncovered) if "severity" in one][-1]
            self.received = self.earliest = now
            self.is_corrected = True
        self.fair = Wait(self.severity, self.received)
        self._publish(self.fair, "received")
        if ticket.home:
            home = type(self)(ticket.home)
            for name in ("due", "at_risk", "support_hours", "fair", "left", "spans", "received", "earliest"):
                setattr(self, name, getattr(home, name))
        self._plan_due(now)
        if uncovered:
            self._catch_up(now, uncovered)
        for at, event in events:
            self._pass_time(until=at)
            self._apply(at, event)
        self._pass_time(until=None)

    def _catch_up(self, now: int, events: list[Event]) -> None:
        """Takes in what happened before the ticket was covered."""
        if self.due == NO_DEADLINE:
            self._plan(now, "DeadlineLifted", revision=0, deadline="response")
        if responses := [event for event in events if event["type"] == "FirstResponseSent"]:
            self.reached.add("answered before it was covered")
            self._apply(now, min(responses, key=lambda event: event["at"]))

    def _table_and_clock(self, wait: Wait) -> tuple[str, OpenMinutes]:
        """The table with the allowance of a wait, and the hours in which it runs."""
        table = self.body["support"].get("out_of_hours") if self.table == "first_response" else None
        if (
            table
            and table[self.ticket.deployment][wait.severity]
            and not hours_of_terms(self.body).is_open(wait.since)
        ):
            return "out_of_hours", ELAPSED_TIME
        return self.table, hours_of_terms(self.body, wait.severity)

    def _publish(self, wait: Wait, cause: str) -> None:
        """Makes the wait's deadline the ticket's. Lateness runs on the clock of that wait."""
        self.due, self.at_risk = self.instants(wait, self.spans if self.is_corrected else ())
        table, self.support_hours = self._table_and_clock(wait)
        self.is_out_of_hours = table == "out_of_hours"
        if self.is_out_of_hours:
            support = self.body["support"]
            self.reached.add(f"{cause} out of hours")
            if wait.severity in support.get("always_open", []):
                self.reached.add("always open out of hours")
            if hours_of_terms({**self.body, "support": {**support, "holidays": []}}).is_open(wait.since):
                self.reached.add("holiday out of hours")

    def instants(self, wait: Wait, spans: tuple[Span, ...]) -> tuple[int, int]:
        """(due, at risk) of a wait."""
        percent = Fraction(self.body["support"]["at_risk_percent"])
        table, hours = self._table_and_clock(wait)
        text = self.body["support"][table][self.ticket.deployment][wait.severity]
        if text is None:
            return NO_DEADLINE, NO_DEADLINE
        if text == "nbd":
            length = hours.between(wait.since, hours.next_closing(wait.since))
        else:
            length = allowance(self.body, self.ticket.deployment, wait.severity, table)
        due, at_risk = (_run_out(hours, wait.since, one, spans) for one in (length, length * percent / 100))
        return due, at_risk

    def _plan(self, due: int, kind: str, immediate: bool = True, **more: Any) -> None:
        self.planned.append(PlannedEvent(due, immediate, {"type": kind, **self.about, **more}))

    def _is_settled(self) -> bool:
        return self.missed or self.withdrawn or self.response_at is not None

    def _has_verdict(self) -> bool:
        return self.due != NO_DEADLINE and (self.missed or self.response_at is not None)

    def _pass_time(self, until: int | None) -> None:
        """Plans what becomes due by `until` if nothing is recorded before."""
        if self._is_settled() or self.due == NO_DEADLINE:
            return
        at_risk, missed_at = (max(at, self.timers_from) for at in (self.at_risk, self.due + self.grace + 1))
        if self.due not in self.planned_risks and at_risk <= min(missed_at, until or missed_at):
            self.planned_risks.add(self.due)
            self._plan(at_risk, f"{self.name}AtRisk", immediate=False, due_at=show(self.due))
        if until is None or missed_at <= until:
            self.missed = True
            self._plan(missed_at, f"{self.name}Missed", immediate=False, due_at=show(self.due))

    def _apply(self, now: int, event: Event) -> None:
        kind = event["type"]
        if kind == "RulesCorrected":
            self.is_corrected = True
            if not self._is_settled() and self.due != NO_DEADLINE:
                self._correct(now, f"{self.name} corrected at the marker")
        elif kind == "TicketWithdrawn":
            if event.get("void") is True and not self.void:
                self.void = True
                if self._has_verdict():
                    self.reached.add(f"{self.name} void")
                    self._lift(now)
            self.withdrawn = True
        elif kind == "SeverityChanged" and event["severity"] != self.severity:
            self._change_severity(now, event["severity"], parse(event["at"]))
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

    def _correct(self, now: int, rule: str) -> bool:
        """Publishes the deadline of the corrected rules if it is another one. Returns whether it is."""
        if self.instants(self.fair, self.spans)[0] == self.due:
            return False
        self.reached.add(rule)
        self._publish(self.fair, "corrected")
        if self.due == NO_DEADLINE:
            self._lift(now)
        self._plan_due(now)
        return True

    def _change_severity(self, now: int, severity: str, at: int) -> None:
        before, self.severity = self.severity, severity
        if not self._is_settled() and at <= self.due:
            is_raised = SEVERITIES.index(severity) > SEVERITIES.index(before)
            ordinary = Wait(severity, max(at, self.earliest) if is_raised else self.received)
            due = self.instants(ordinary, self.spans if self.is_corrected else ())[0]
            wait = ordinary if (due < self.due if is_raised else due > self.due) else None
            self.left[before], self.fair = (at, self.fair), wait or self.fair
            left_at, earlier = self.left.pop(severity, (0, self.fair))
            if at - left_at <= HOUR_MINUTES * MINUTE:
                self.fair = earlier
                if self.is_corrected:
                    self.reached.add(f"{self.name} returns {'up' if is_raised else 'down'}")
                    wait = earlier if self.instants(earlier, self.spans)[0] != self.due else None
            if wait:
                self._publish(wait, "raised" if is_raised else "lowered")
                if self.due == NO_DEADLINE:
                    self._lift(now)
        self._plan_due(now)

    def _lift(self, now: int) -> None:
        self.revision += 1
        self._plan(now, "DeadlineLifted", revision=self.revision, deadline=self.name.lower())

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
