"""All accepted events, and whether a new one is valid."""

from dataclasses import dataclass, field, replace
from datetime import date
from fractions import Fraction
from typing import Any

from tests.system.oracle.clock import ZURICH, day_start, later, local_date, parse
from tests.system.oracle.terms import BUILT_IN_TERMS, TERMS_EVENTS, Terms, read_terms

Event = dict[str, Any]

TICKET_EVENTS = {
    "TicketOpened",
    "SeverityChanged",
    "TicketClassified",
    "FirstResponseSent",
    "WorkLogged",
    "WorkCorrected",
    "TicketClosed",
    "TicketReopened",
    "TicketWithdrawn",
}
TURNS = ("TicketClosed", "TicketReopened")


@dataclass
class Ticket:
    """A ticket and its events with the times at which they were recorded, the opening first.

    `subscription` and `terms` are None while nothing covers it, and never change afterwards. Among its events
    stand the marker and the model's own notes `Covered` and `Merged`, at the points where they reached it.
    """

    subscription: str | None
    terms: Terms | None
    deployment: str
    events: list[tuple[int, Event]]
    is_after_marker: bool = False  # it was opened after the marker
    offers: list[str] = field(default_factory=list)  # the subscriptions that may cover it once it is open
    works_for: str | None = None  # the earlier subscription of a ticket that was merged into it
    home: Ticket | None = None  # the ticket that it restores

    @property
    def account(self) -> str:
        return str(self.events[0][1]["account"])

    def turns(self) -> list[Event]:
        """Its closings and reopenings; of those before it was covered, only the one recorded last."""
        turns: list[Event] = []
        for _, event in self.events:
            turns = turns[-1:] if event["type"] == "Covered" else turns + [event] * (event["type"] in TURNS)
        return turns

    def is_open(self) -> bool:
        """By the closing or reopening that was recorded last, whatever its `at`."""
        return all(turn["type"] == "TicketReopened" for turn in self.turns()[-1:])

    def kind(self) -> str:
        """account, bug, global or unclassified: the one recorded last counts, whatever its `at`."""
        return str([event["kind"] for _, event in self.events if "kind" in event][-1])

    def support(self) -> dict[str, Any]:
        """The section `support` of its terms; empty where nothing is promised."""
        return (self.terms and self.terms.body["support"]) or {}

    def instants(self, kind: str) -> list[int]:
        return [parse(event["at"]) for _, event in self.events if event["type"] == kind]

    def entries(self) -> dict[str, tuple[int, int]]:
        """(minutes, at) of each entry of work, as corrected last."""
        return {
            event["entry"]: (event["minutes"], parse(event["at"]))
            for _, event in self.events
            if "entry" in event
        }


@dataclass
class History:
    """Every accepted event by what it is about, in the order recorded."""

    starts: dict[str, Event] = field(default_factory=dict)
    changes: dict[str, list[Event]] = field(default_factory=dict)
    cancellations: dict[str, list[Event]] = field(default_factory=dict)
    usage: dict[str, list[Event]] = field(default_factory=dict)
    states: dict[str, list[Event]] = field(default_factory=dict)
    observations: dict[str, list[Event]] = field(default_factory=dict)
    corrections: dict[str, list[Event]] = field(default_factory=dict)
    maintenance: dict[str, list[Event]] = field(default_factory=dict)
    exclusions: dict[str, list[Event]] = field(default_factory=dict)
    counts: dict[str, list[Event]] = field(default_factory=dict)
    built_in_applied: bool = True
    published_terms: list[Terms] = field(default_factory=list)
    tickets: dict[str, Ticket] = field(default_factory=dict)
    fees: dict[Any, Fraction] = field(default_factory=dict)  # cached by `fees`
    claims_ran_from: dict[Any, set[date]] = field(default_factory=dict)  # by subscription and closed month
    marked_at: int | None = None  # when the first marker was recorded
    uncorrected: dict[str, int] = field(default_factory=dict)  # how many events of `maintenance` preceded it
    decided: dict[str, date] = field(default_factory=dict)  # the end of the quota years that were over then
    reached: set[str] = field(default_factory=set)  # rules that had an effect: random histories need them all

    @property
    def zone(self) -> str:
        """That of the first accepted terms, also for the dates before them."""
        return str(self.published_terms[0].body["zone"]) if self.published_terms else ZURICH

    def day_start(self, day: date) -> int:
        return day_start(day, self.zone)

    def local_date(self, ms: int) -> date:
        return local_date(ms, self.zone)

    def terms_on(self, day: date) -> Terms:
        """The terms in force on a local date: the latest effective ones, of those the one recorded last."""
        current = Terms("2023-02-02", date.min, {**BUILT_IN_TERMS, "zone": self.zone}, is_built_in=True)
        for terms in self.published_terms:
            if current.effective_on <= terms.effective_on <= day:
                current = terms
        return current

    def has_applied(self, terms: Terms) -> bool:
        return self.built_in_applied or not terms.is_built_in

    def has_caps(self) -> bool:
        bodies = [terms.body for terms in self.published_terms]
        plans = [plan for body in bodies for plan in body.get("plans", {}).values()]
        return any(one.get("credits", {}).get("caps") for one in bodies + plans)


NEW_FIELDS = ("successor", "void", "merged_into", "moved", "restores")  # ignored before the marker
MONTHS_BILLED = {"year": 12, "half-year": 6, "quarter": 3, "month": 1}
START_EVENTS = {"SubscriptionStarted": ("year", "month"), "SubscriptionStartedV2": tuple(MONTHS_BILLED)}


def is_valid(history: History, event: Event, recorded_at: int) -> bool:
    """False for an event that is to be rejected; it then changes nothing."""
    kind = event["type"]
    if kind in ("ClockAdvanced", "TargetStateChanged", "TargetsObserved", "TargetObserved"):
        return True
    if kind == "RulesCorrected":
        return True
    if kind in TICKET_EVENTS:
        return _is_valid_ticket_event(history, event)
    if kind in START_EVENTS:
        is_new = event["subscription"] not in history.starts
        return is_new and event["term"] in START_EVENTS[kind] and Fraction(event["price"]) >= 0
    if kind in ("SubscriptionChanged", "SubscriptionCancelled", "UsageCharged"):
        start = history.starts.get(event["subscription"])
        if start is None or start["account"] != event["account"]:
            return False
        if kind == "SubscriptionCancelled":
            return event["ends_on"] is None or bool(event["ends_on"] >= start["starts_on"])
        return Fraction(event.get("price") or event.get("amount") or "0") >= 0
    if kind in ("MaintenanceAnnounced", "DowntimeCorrected"):
        return parse(event["starts_at"]) <= parse(event["ends_at"])
    if kind == "DowntimeExcluded":
        return parse(event["starts_at"]) <= parse(event["ends_at"]) and event.get("subscriptions") != []
    if kind == "ExclusionWithdrawn":
        return any(
            one["exclusion"] == event["exclusion"] for one in history.exclusions.get(event["target"], [])
        )
    if kind == "RequestsCounted":
        return parse(event["from"]) <= parse(event["until"]) and 0 <= event["failed"] <= event["total"]
    if kind == "MaintenanceCancelled":
        return any(
            announced["type"] == "MaintenanceAnnounced" and announced["maintenance"] == event["maintenance"]
            for announced in history.maintenance.get(event["target"], [])
        )
    if kind in TERMS_EVENTS:
        body = read_terms(event)
        if body is None or not history.published_terms:
            return body is not None
        is_in_time = date.fromisoformat(event["effective_on"]) >= history.local_date(recorded_at)
        return is_in_time and body["zone"] == history.zone
    return False


def _is_valid_ticket_event(history: History, event: Event) -> bool:
    ticket, kind = history.tickets.get(event["ticket"]), event["type"]
    if kind == "TicketOpened":
        return ticket is None
    if ticket is None or ticket.events[0][1]["account"] != event["account"]:
        return False
    if kind in ("WorkLogged", "WorkCorrected"):
        is_known = event["entry"] in ticket.entries()
        return bool(event["minutes"] >= 0) and is_known == (kind == "WorkCorrected")
    return True


def record_event(history: History, event: Event, recorded_at: int) -> None:
    """Adds an accepted event."""
    kind = event["type"]
    if history.marked_at is None:
        event = {name: value for name, value in event.items() if name not in NEW_FIELDS}
    if kind == "RulesCorrected" and history.marked_at is None:
        history.marked_at, today = recorded_at, history.local_date(recorded_at)
        history.decided = {name: _end_of_past_years(history, name, today) for name in history.starts}
        for ticket in history.tickets.values():
            ticket.events.append((recorded_at, event))
        history.uncorrected = {target: len(events) for target, events in history.maintenance.items()}
    elif kind in START_EVENTS:
        history.starts[event["subscription"]] = event
    elif kind == "TicketOpened":
        restored = _restored_ticket(history, event, recorded_at)
        history.tickets[event["ticket"]] = restored or _ticket_with_coverage(history, event, recorded_at)
    elif kind in TICKET_EVENTS:
        history.tickets[event["ticket"]].events.append((recorded_at, event))
    elif kind in TERMS_EVENTS and (body := read_terms(event)):
        effective_on = date.fromisoformat(event["effective_on"])
        if not history.published_terms:
            history.built_in_applied = event.get("built_in_applied") is not False
        history.published_terms.append(Terms(event["version"], effective_on, body))
    elif kind == "TargetsObserved":
        for target in event["targets"]:
            history.observations.setdefault(target, []).append(event)
    for kinds, events_by_id, key in (
        (("SubscriptionChanged",), history.changes, "subscription"),
        (("SubscriptionCancelled",), history.cancellations, "subscription"),
        (("UsageCharged",), history.usage, "subscription"),
        (("TargetStateChanged",), history.states, "target"),
        (("TargetObserved",), history.observations, "target"),
        (("RequestsCounted",), history.counts, "target"),
        (("DowntimeExcluded", "ExclusionWithdrawn"), history.exclusions, "target"),
        (("DowntimeCorrected",), history.corrections, "target"),
        (("MaintenanceAnnounced", "MaintenanceCancelled"), history.maintenance, "target"),
    ):
        if kind in kinds:
            events_by_id.setdefault(event[key], []).append(event)


def _end_of_past_years(history: History, subscription: str, today: date) -> date:
    ends = [later(starts_on(history, subscription), 12 * number) for number in range(1, 20)]
    if (end := ends_on(history, subscription)) is not None and end <= today:
        return end
    return max((end for end in ends if end <= today), default=date.min)


def _restored_ticket(history: History, event: Event, recorded_at: int) -> Ticket | None:
    home = history.tickets.get(event.get("restores") or "")
    if (
        home is None
        or not home.instants("TicketWithdrawn")
        or any(one.get("void") is True for _, one in home.events)
    ):
        return None
    its = home.account, home.subscription or event["subscription"], home.events[0][1]["received_at"]
    if its != (event["account"], event["subscription"], event["received_at"]):
        return None
    if home.subscription is not None:
        return replace(home, events=[(recorded_at, event)], is_after_marker=True, offers=[], home=home)
    past = [(recorded_at, one) for _, one in home.events if one["type"] in ("FirstResponseSent", *TURNS)]
    offers = [*home.offers, *filter(None, [_ticket_with_coverage(history, event, recorded_at).subscription])]
    return replace(home, events=[(recorded_at, event), *past], is_after_marker=True, offers=offers)


def _ticket_with_coverage(history: History, event: Event, recorded_at: int) -> Ticket:
    """The ticket with what covers it: a subscription of the account active on the local date received."""
    subscription, day = event["subscription"], history.local_date(parse(event["received_at"]))
    events, is_after_marker = [(recorded_at, event)], history.marked_at is not None
    start = history.starts.get(subscription)
    if start is None or start["account"] != event["account"] or not active(history, subscription, day):
        return Ticket(None, None, "", events, is_after_marker)
    deployment = in_force(history, subscription, "deployment", day)
    return Ticket(subscription, terms_of(history, subscription, day), deployment, events, is_after_marker)


def active(history: History, subscription: str, day: date) -> bool:
    """The local date lies in the service window."""
    end = ends_on(history, subscription)
    return starts_on(history, subscription) <= day and (end is None or day < end)


def starts_on(history: History, subscription: str) -> date:
    return date.fromisoformat(history.starts[subscription]["starts_on"])


def ends_on(history: History, subscription: str) -> date | None:
    """The first local date after the service window, by the last cancellation recorded; None: open.

    A cancellation whose `ends_on` is null withdraws those before it.
    """
    last = [cancel["ends_on"] for cancel in history.cancellations.get(subscription, [])][-1:]
    return date.fromisoformat(last[0]) if last and last[0] else None


def in_force(history: History, subscription: str, name: str, day: date) -> Any:
    """A subscription's `price`, `deployment`, `targets` or `plan` on a local date.

    Of two changes for one date the later recorded one counts. Null changes nothing, but for the plan: it is
    the base.
    """
    start = history.starts[subscription]
    value, since = start.get(name), date.fromisoformat(start["starts_on"])
    for change in history.changes.get(subscription, []):
        effective_on = date.fromisoformat(change["effective_on"])
        is_changed = name in change if name == "plan" else change.get(name) is not None
        if is_changed and since <= effective_on <= day:
            value, since = change[name], effective_on
    return value


def targets_ever(history: History, subscription: str) -> set[str]:
    """The targets that the subscription has on any date, also after its end."""
    days = [date.fromisoformat(change["effective_on"]) for change in history.changes.get(subscription, [])]
    first = starts_on(history, subscription)
    return set().union(
        *(in_force(history, subscription, "targets", max(day, first)) for day in (first, *days))
    )


def terms_of(history: History, subscription: str, day: date) -> Terms:
    """The terms of a local date, for the plan that the subscription has on it."""
    return history.terms_on(day).of_plan(in_force(history, subscription, "plan", day))


def window(history: History, subscription: str) -> tuple[int, int | None]:
    """First instant of the service window and the first one after it (None: open)."""
    start, end = starts_on(history, subscription), ends_on(history, subscription)
    return history.day_start(start), None if end is None else history.day_start(end)
