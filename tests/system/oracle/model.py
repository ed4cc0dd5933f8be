"""Every event that a replay should emit about months, credits, tickets, quota and terms.

    emitted_events(lines) -> [{"type": "MonthClosed", ...}, ...]

Takes the lines of a replay file as dicts. Leaves out what only the product can know: the `calculation` of a
credit but for its `plan`, `claim`, `at_end`, `uncapped` and `target`, the `reason` of a rejection, and the
`digest` of a journal position.

Where the published promise leaves something open or can be read in two ways, this model reads:

Order of the events of one entry
 1. Before the entry's own event, everything that is due by `recorded_at`, in order of the instants (the close
    of a month, the end of a service window, a ticket at risk or missed, the first midnight of a quota year,
    the midnight of a new price); at one instant by account and subscription; there the months in order, then
    the credits by id, then the tickets by id, then the quota years in order.
 2. From the event itself: TermsNoticeDue by account, or the events of its ticket; then, by account and
    subscription, the restated months, the credits that differ, the quota years that differ; then what the
    event made overdue, as in 1, each with the figures of `recorded_at`. In 2 a service window that does not
    end after `recorded_at` is over from the start.
Outages
 3. An outage lasts while nothing but excluded time is reported after it: right after its last millisecond of
    downtime some target has no reports since it was down, or the time is excluded; and no later instant is
    down, or reported and not excluded (of a target that has reports again). So another target's "up" does
    not end it, and a reported "unmeasured" does. A target reported up inside excluded time separates two
    outages, but the first is only decided when more than excluded time was reported.
 4. A lasting outage counts up to the end of the latest closed month, in whatever order the months closed, and
    also when an event restates it between two closes. It earns no credit before the first close after it
    began.
 5. Time without targets ends an outage only if downtime reaches it or something is reported beyond it.
 6. An outage that was reported ahead of the journal's time, with its end, is decided when it is reported.
 7. The bridge joins reported states, before corrections: what a correction makes down bridges nothing, and
    what it makes unmeasured is not bridged. The bridge is at most `bridge_hours`, and both sides touch it.
 8. Excluded time in which the target has no reports and no bridge is not "down": it separates two outages. A
    state that was reported and not yet observed beyond its instant has no length, and is no side of a
    bridge.
Months
 9. "The first day of (month and service window)" may be a day without targets, also for the fee of tiers. For
    a month that lost its window it is the later of the month's first day and `starts_on`.
10. A closed month stays closed: terms published later for an earlier date restate it and do not open it
    again. If only its `terms` change, a month is restated, but a credit with the same total is not revised. A
    revision names the terms that apply to the month or outage now, also when the total becomes 0.
11. A month restated without a window has 0 for all times, no percentage, and `met` null; its uptime credit
    becomes 0.
Maintenance
12. Notice is counted from the event's `announced_at`, not from when it was recorded; exactly `notice_hours`
    is enough. Of two cancellations of one announcement the earlier `at` counts.
13. A maintenance id belongs to its target. Cancelling an unknown one is rejected.
Subscriptions
14. A change for a date before `starts_on` is accepted and never in force. Of several cancellations the one
    recorded last counts. An event with another account than the subscription's is rejected; so is a second
    start of a subscription, under whatever account.
15. An amount of 0.00 is no credit: nothing is granted until a total differs from zero.
Terms
16. The zone is that of the first accepted terms, also for the built-in terms before them; until then it is
    Europe/Zurich. Rejected terms do not count as "the first published".
    A version that is published twice counts as two.
17. Complete terms have every key of the built-in ones, except under "week", which has some open time
    unless every severity is always open. Of the values, zones and contradictions are checked.
18. TermsNoticeDue goes once to each account with a subscription of which starts_on <= local date < ends_on;
    not again where a version is published again under its name.
Slots
19. A state that changes nothing emits nothing. After a gap the old state is emitted at the next measured slot
    at once, and replaced at the same instant if the run that began there confirms the other one.
20. A run that began before a gap of up to six hours and ends after it dates the state before the gap.
21. `through` of TargetObserved is the last full hour reached or passed since the slot before; the first slot
    emits none.
Tickets
22. A deadline is missed one millisecond after due + grace. A response recorded before that, also a late one,
    is met or late, and there is no miss. Of two responses only an earlier `at` emits another event.
23. Every change to another severity emits ResponseDue, also when nothing moves; the same severity emits
    nothing. Severity, kind and withdrawal are those recorded last, whatever their `at`. A change moves the
    deadline from its own `at`, though that may lie before `received_at`.
24. ResponseAtRisk is emitted once for each due instant of a ticket, at the first journal time at or after the
    at-risk instant, unless a response, withdrawal or miss is in the journal; so a response that was sent in
    time but is recorded after the at-risk instant follows it.
25. Coverage, deployment and terms (of the local date received) are settled when the opening is recorded;
    terms or subscriptions that are published, changed or cancelled later change none of them, but see 62.
26. A ticket that nothing covers emits TicketUncovered and nothing else. Its work never counts, but its events
    are accepted or rejected like those of others. Ids of work entries belong to their ticket, ids of tickets
    are global.
27. Any event of a ticket with its account is accepted in any state. Minutes of 0 are valid.
Quota
28. A year is due at its first midnight, if that is before the end of the service window by the cancellation
    recorded last. A year of a subscription recorded late, or one that a later end lets begin, is overdue: it
    comes among the overdue months in the order of the midnights, with the figures of `recorded_at`.
29. QuotaOpened has the minutes already used, and warnings follow at once, but no QuotaUsed.
30. QuotaChanged is emitted when quota_minutes or the version of the terms differs; QuotaUsed for each ticket
    whose minutes in that year differ, by ticket, with `used_minutes` after each. Then comes QuotaWarned or
    QuotaRestored for each distinct percentage upwards, by the minutes after all of them and the quota after
    the change.
31. A percentage that is no longer in the terms of the year is forgotten: nothing is restored, and there is a
    new warning if it comes back.
32. The highest price up to today counts: today is the local date of the due instant, or of `recorded_at` when
    an event is the cause. Prices in force count whether or not the service window has ended.
33. Work belongs to the local date of its `at`, also in the future: it counts at once in a year that has
    opened.
34. A year that was opened and whose terms have no quota any more stays, with a quota of 0 and no work.
Plans, quarters, minimum, step and limit
35. Minimum and step are those of the terms and the plan of the day on which the outage began. Thresholds
    judge the length after the step. A lasting outage counts as in 4, so a close can restate earlier months.
36. All months of a quarter that is judged as a whole have the terms of its first day in service; in another
    quarter the `period` of each month's terms is ignored. The quarter's figures and credit come with the last
    of its months that has a window, while that month is closed.
37. A month without a promise of uptime excludes nothing and never closes; if it was closed, it is as in 11.
    A lasting outage does not count up to the end of such a month, or the order of events would decide.
38. The limit of maintenance is that of the month in which an instant lies. Used is all downtime that was
    excluded since the limit's calendar period began, by whatever terms.
39. The rule `per-day` leaves out outages with a credit of their own, and each date earns at its own rate.
40. The days for a claim count from the period's last calendar date, or from the date of the instant at
    which the outage ended. Plan and restrictions go with a revision that has a total. Other rules for its
    claim or its end cause one, with the amount 0.
41. A late response is late by the time on the clock of the severity that gave the due.
Caps, late credits, resolution and requests
42. Late credits follow the other credits, by deadline. Where any terms have caps, decreases come first, and
    otherwise the order is that of the caps. Of the timers of one instant, those of resolutions come last.
43. A miss counts towards `after` at once, also while the ticket is unanswered and its month is open.
44. Failed requests end a lasting outage before them, as later downtime does in 3.
Imports
45. Corrections in a batch wait until no batch lacks any, and so do later corrections of their targets. The
    wait also ends at a ClockAdvanced that comes a minute or more after the first one that came four minutes
    or more after the last correction in a batch. Then all count as the event of that entry.
46. Counts in a batch wait in the same way, and so do later counts and corrections of their targets. A count
    restarts the four minutes only if no batch that began before its own lacks anything.
Years, blocks and times out of hours
47. What 36 says of a quarter holds for a year, which goes first. A month whose own terms name a period that
    does not begin under such terms is judged by itself, and its mean monthly fee is its own fee. Under yearly
    terms, the days for its claim count from the year's last date.
48. What the target allows is exact, not rounded to milliseconds, and grows with `whole_period`.
49. A month counts for the mean monthly fee by its share of days in service, with targets or without.
50. An allowance out of hours also applies where the ordinary one is null. Support that has no hours at all is
    always out of hours.
The worst target, usage and claims
51. Targets are ranked by their rounded credit after the minimum and before the caps, then by exact uptime,
    their other figures, and name. A month of a longer period has the figures of its lowest uptime.
52. Outages earn their own credit on the timeline of all targets, and no target earns for that time again.
53. Of two amounts of usage with the same `at`, the one recorded later applies.
54. A claim `from: outage` runs from the end of the last outage with counted downtime in the period, of any
    target that falls short. Downtime that a correction or an exclusion took from the period counts as well,
    up to the close. In a period with a correction, every target counts. After the close, the date never
    moves back, even while the credit is 0.
55. Under a claim of form 5, a published deadline never moves back, and a later one causes a revision of 0.
Successors
56. After the first RulesCorrected, work from the `ends_on` of its ticket's subscription on counts for the
    successor, or for that one's successor. A quota year that was over at the marker gets no such work.
57. A named successor must start on `ends_on` or the day before, and no other is chosen until it has started.
    If it never runs and names no successor itself, or if none is named, the lowest id that fits is chosen.
Tickets and quota after the marker
58. For a return to a severity, only changes count that found the published deadline running. Before the
    marker, a change that is no return is compared with the published deadline, not with the corrected one.
59. A closed span runs from the last closing to its reopening. A turn that is dated before one that was
    recorded earlier makes none. A span also postpones the at-risk instant, if it began no later than that.
60. At the marker come first the quota years, then the running deadlines by ticket, then the tickets that
    become covered, by account and id. Only a deadline that gets another due instant is published again.
61. What a merge does to the other ticket comes before the events of the withdrawn one, the work first. A
    ticket that takes over a resolution deadline forgets its own closed spans and the severities that it left.
62. A ticket is covered after the subscription's own events: first its deadlines, then an earlier response,
    then its work. DeadlineLifted then has the revision 0. Earlier changes of severity allow no return.
63. Of equal promises of a year the earliest names the terms; with a quota of 0, the year's first day does.
    The percentages of the warnings are those of the year's first promise.
64. A year that a cancellation had ended at the marker is not over once that end moves to a later date.
65. A ticket that is opened as `moved` is neither at risk nor missed until a minute after that was recorded.
66. A maintenance is open at the marker until its end or cancellation. Added time has notice until its own
    start. Time that has passed stays part of a maintenance whose start is moved past it.
    One that `restores` another starts with that one's terms and deadlines, open and unanswered.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import date
from itertools import takewhile
from typing import Any

from tests.system.oracle.caps import apply_caps
from tests.system.oracle.claims import is_of_fifth_form
from tests.system.oracle.clock import DAY, parse, show
from tests.system.oracle.coverage import cover, coverable_tickets, in_service, serve_tickets
from tests.system.oracle.credits import SubscriptionView, money
from tests.system.oracle.history import TICKET_EVENTS, Event, History, active, is_valid, record_event, window
from tests.system.oracle.imports import WaitingCorrections
from tests.system.oracle.late_credits import creditable_tickets, late_credits, month_closes
from tests.system.oracle.merges import merged_into, pass_on_deadline, pass_on_work
from tests.system.oracle.periods import months_due
from tests.system.oracle.quota import Year, change_midnights, recompute_year, years_due
from tests.system.oracle.resolution import plan_resolution
from tests.system.oracle.support import PlannedEvent, plan_events
from tests.system.oracle.target_states import uptime_events
from tests.system.oracle.termination import may_terminate
from tests.system.oracle.terms import TERMS_EVENTS

Line = dict[str, Any]
Deadline = tuple[str, str]  # a ticket, and "response" or "resolution"


def journal_entries(lines: list[Line]) -> list[Line]:
    """The entries of a replay file: the probe events are replaced by the changes that they cause."""
    caused: dict[int, list[Event]] = {}
    for index, event in uptime_events(lines):
        caused.setdefault(index, []).append(event)
    entries: list[Line] = []
    for index, line in enumerate(lines):
        if line["event"]["type"] in ("TargetDeclared", "ProbeResult"):
            entries += [
                {"recorded_at": line["recorded_at"], "event": event} for event in caused.get(index, [])
            ]
        else:
            entries.append(line)
    return entries


@dataclass
class DueItems:
    """What is due for one subscription at one instant."""

    months: list[date] = field(default_factory=list)
    concludes: bool = False  # its service window ends, or a month closes for its unanswered tickets
    planned: list[tuple[Deadline, Event]] = field(default_factory=list)
    years: list[date] = field(default_factory=list)


class Oracle:
    """The state of the model after some journal entries."""

    def __init__(self, end: int) -> None:
        self.history = History()
        self.end = end  # an instant after everything in the history
        self.closed: dict[str, dict[date, list[Any]]] = {}  # subscription -> month -> [revision, figures]
        self.granted: dict[str, dict[str, list[Any]]] = {}  # subscription -> credit -> its last revision
        self.claim_until: dict[str, str] = {}  # credit -> the latest deadline that was published
        self.planned: dict[Deadline, list[PlannedEvent]] = {}  # all its events
        self.emitted_count: dict[Deadline, int] = {}  # how many of them were emitted
        self.missed: set[str] = set()  # the tickets for which ResponseMissed was emitted
        self.years: dict[str, dict[date, Year]] = {}  # subscription -> first day -> year
        self.notified: set[tuple[str, str]] = set()  # version and account
        self.waiting = WaitingCorrections()
        self.now = 0

    def apply(self, line: Line) -> list[dict[str, Any]]:
        """The events that one journal entry causes, without their journal positions."""
        now, event = parse(line["recorded_at"]), line["event"]
        emitted = self._pass_time(now, computed_at=None)
        self.now = now
        if not is_valid(self.history, event, now):
            emitted.append({"type": "EventRejected", "source": line.get("source")})
            return emitted
        effective, served = self.waiting.admit(event, now), in_service(self.history)
        for one in effective:
            record_event(self.history, one, now)
        if event["type"] in TERMS_EVENTS and event["major"]:
            emitted += self._notices(event, self.history.local_date(now))
        if other := merged_into(self.history, event):
            pass_on_work(
                self.history, self.history.tickets[event["ticket"]], self.history.tickets[other], now
            )
            pass_on_deadline(self.history.tickets[event["ticket"]], self.history.tickets[other], now)
            emitted += self._restate_all_years(now) + self._apply_ticket_event(other)
        if event["type"] in TICKET_EVENTS:
            emitted += self._apply_ticket_event(event["ticket"])
        affected = {name for one in effective for name in self._affected_subscriptions(one)}
        may_succeed = self.history.starts if self.history.marked_at is not None else ()
        for subscription in sorted({*affected, *may_succeed}, key=self._sort_key):
            is_about_uptime = event["type"] not in TICKET_EVENTS or creditable_tickets(
                self.history, subscription
            )
            if subscription in affected and is_about_uptime:
                emitted += self._restate_uptime(subscription, now)
            emitted += self._restate_years(subscription, now)
        if event["type"] == "RulesCorrected":
            emitted += [
                one for name in sorted(self.history.tickets) for one in self._apply_ticket_event(name)
            ]
        if event["type"].startswith("Subscription"):
            serve_tickets(self.history, served)
        for name in coverable_tickets(self.history):
            self.history.reached.add(f"covered by {event['type']}")
            cover(self.history, self.history.tickets[name], now)
            emitted += sorted(self._apply_ticket_event(name), key=lambda one: "at" in one)  # a response last
            emitted += self._restate_all_years(now)
        return emitted + self._pass_time(now, computed_at=now)

    def _pass_time(self, until: int, computed_at: int | None) -> list[dict[str, Any]]:
        """What is due by `until`, in time order; figures are of `computed_at`, else of the due instant."""
        due: dict[int, dict[str, DueItems]] = {}

        def at(instant: int, subscription: str) -> DueItems:
            return due.setdefault(instant, {}).setdefault(subscription, DueItems())

        for subscription in self.history.starts:
            closed = set(self.closed.get(subscription, {}))
            for instant, first in months_due(self.history, subscription, until, closed):
                at(instant, subscription).months.append(first)
            end = window(self.history, subscription)[1]
            if end is not None and self.now < end <= until:
                at(end, subscription).concludes = True
            for instant, first in years_due(self.history, subscription, until):
                if first not in self.years.get(subscription, {}):
                    at(instant, subscription).years.append(first)
            for instant in change_midnights(self.history, subscription):
                if self.now < instant <= until:
                    at(instant, subscription)
            if creditable_tickets(self.history, subscription):
                for instant, _ in month_closes(self.history, subscription, until):
                    if self.now < instant:
                        at(instant, subscription).concludes = True
        for deadline in sorted(self.planned):
            for instant, _, event in self.planned[deadline][self.emitted_count[deadline] :]:
                if instant <= until:
                    at(instant, event["subscription"]).planned.append((deadline, event))
        emitted: list[dict[str, Any]] = []
        for instant in sorted(due):
            for subscription in sorted(due[instant], key=self._sort_key):
                items, now = due[instant][subscription], instant if computed_at is None else computed_at
                if items.months or items.concludes:
                    emitted += self._restate_uptime(subscription, now, items.months)
                emitted += self._run_timers(items, "response", now)
                emitted += self._restate_years(subscription, now, items.years)
                emitted += self._run_timers(items, "resolution", now)
        return emitted

    def _run_timers(self, items: DueItems, kind: str, now: int) -> list[dict[str, Any]]:
        emitted = []
        for deadline, event in items.planned:
            if deadline[1] == kind:
                self.emitted_count[deadline] += 1
                emitted.append(event)
                if event["type"] == "ResponseMissed":
                    self.missed.add(event["ticket"])
                    if event["ticket"] in creditable_tickets(self.history, event["subscription"]):
                        emitted += self._restate_uptime(event["subscription"], now)
        return emitted

    def _apply_ticket_event(self, ticket: str) -> list[dict[str, Any]]:
        """What the last event of a ticket causes at once."""
        emitted = []
        for deadline, plan in (
            ((ticket, "response"), plan_events),
            ((ticket, "resolution"), plan_resolution),
        ):
            already = self.emitted_count.get(deadline, 0)
            self.planned[deadline] = plan(self.history.tickets[ticket])
            immediate = list(takewhile(lambda one: one.immediate, self.planned[deadline][already:]))
            self.emitted_count[deadline] = already + len(immediate)
            emitted += [planned_event.event for planned_event in immediate]
        return emitted

    def _restate_years(
        self, subscription: str, now: int, opening: Iterable[date] = ()
    ) -> list[dict[str, Any]]:
        """What has changed in the quota years of a subscription, those in `opening` included."""
        years, emitted = self.years.setdefault(subscription, {}), []
        for first in sorted({*years, *opening}):
            years[first], events = recompute_year(
                self.history, subscription, first, self.history.local_date(now), years.get(first)
            )
            emitted += events
        return emitted

    def _restate_all_years(self, now: int) -> list[dict[str, Any]]:
        subscriptions = sorted(self.history.starts, key=self._sort_key)
        return [event for name in subscriptions for event in self._restate_years(name, now)]

    def _sort_key(self, subscription: str) -> tuple[str, str]:
        return str(self.history.starts[subscription]["account"]), subscription

    def _affected_subscriptions(self, event: Event) -> list[str]:
        """The subscriptions that an event can concern, by account and id."""
        kind = event["type"]
        if kind in TERMS_EVENTS:
            subscriptions = list(self.history.starts)
        elif "target" in event or kind == "TargetsObserved":
            targets = event["targets"] if kind == "TargetsObserved" else [event["target"]]
            subscriptions = [
                subscription
                for subscription, start in self.history.starts.items()
                for change in [start, *self.history.changes.get(subscription, [])]
                if not set(targets).isdisjoint(change.get("targets") or [])
            ]
        elif kind in TICKET_EVENTS:
            covering = self.history.tickets[event["ticket"]].subscription
            subscriptions = [covering] if covering is not None else []
        else:
            subscriptions = [event["subscription"]] if kind.startswith(("Subscription", "Usage")) else []
        return sorted(set(subscriptions), key=self._sort_key)

    def _restate_uptime(
        self, subscription: str, now: int, closing: Iterable[date] = ()
    ) -> list[dict[str, Any]]:
        """What has changed in the months and the credits of a subscription, those in `closing` included."""
        closed = {*self.closed.get(subscription, {}), *closing}
        view = SubscriptionView(self.history, subscription, now, self.end, closed)
        months = [event for first in view.closed for event in self._restate_month(view, first)]
        return months + self._restate_credits(view, now)

    def _restate_month(self, view: SubscriptionView, first: date) -> list[dict[str, Any]]:
        months, figures = self.closed.setdefault(view.subscription, {}), view.month_figures(first)
        if may_terminate(view, first):
            figures["may_terminate"] = True
        revision, last = months.get(first, [0, None])
        if figures == last:
            return []
        months[first] = [revision + 1, figures]
        name = {"month": f"{first:%Y-%m}", "revision": revision + 1}
        return [{"type": "MonthClosed", **self._ids(view.subscription), **name, **figures}]

    def _restate_credits(self, view: SubscriptionView, now: int) -> list[dict[str, Any]]:
        granted = self.granted.setdefault(view.subscription, {})
        late = late_credits(self.history, view.subscription, now, self.missed)
        expected_credits = apply_caps(self.history, view.subscription, view.expected_credits() | late)
        emitted, order = [], {}
        for credit in sorted(expected_credits.keys() | granted.keys()):
            revision, before, rules_before = granted.get(credit, [0, 0, None])
            total = expected_credits[credit].total if credit in expected_credits else 0
            rules = expected_credits[credit].rules() if total else None
            restrictions = expected_credits[credit].restrictions() if total else {}
            until = published = self.claim_until.get(credit, "")
            if rules and is_of_fifth_form(rules[0]):
                until = max(restrictions["claim"]["until"], published)
                self.claim_until[credit] = restrictions["claim"]["until"] = until
            if (total, rules) == (before, rules_before):
                if until == published:
                    continue
                self.history.reached.add("later deadline")
            granted[credit] = [revision + 1, total, rules]
            _, cause, period = credit.removeprefix(view.subscription).split("/", 2)
            terms, at = view.locate_credit(cause, period)
            order[credit] = (
                (total >= before, at) if self.history.has_caps() else (at if cause == "response" else 0)
            )
            emitted.append(
                {
                    "type": "CreditAdjusted" if revision else "CreditGranted",
                    **self._ids(view.subscription),
                    "credit": credit,
                    "revision": revision + 1,
                    "cause": cause,
                    "period": show(at) if cause == "response" else period,
                    "amount": money(total - before),
                    "total": money(total),
                    "currency": self.history.starts[view.subscription]["currency"],
                    "terms": terms.version,
                    **({"calculation": restrictions} if restrictions else {}),
                }
            )
        return sorted(emitted, key=lambda event: order[event["credit"]])

    def _ids(self, subscription: str) -> dict[str, Any]:
        return {"account": self.history.starts[subscription]["account"], "subscription": subscription}

    def _notices(self, event: Event, day: date) -> list[dict[str, Any]]:
        starts = self.history.starts
        accounts = {start["account"] for name, start in starts.items() if active(self.history, name, day)}
        version = event["version"]
        new = sorted(account for account in accounts if (version, account) not in self.notified)
        self.notified |= {(version, account) for account in new}
        about = {"version": version, "effective_on": event["effective_on"]}
        return [{"type": "TermsNoticeDue", "account": account, **about} for account in new]


def emitted_events(lines: list[Line]) -> list[dict[str, Any]]:
    """All events that a replay emits, in order, each with its journal position (partition, offset, index)."""
    entries = journal_entries(lines)
    emitted = []
    oracle = Oracle(end_of_history(entries))
    for offset, entry in enumerate(entries):
        for index, event in enumerate(oracle.apply(entry)):
            emitted.append({**event, "journal": {"partition": 0, "offset": offset, "index": index}})
    return emitted


def end_of_history(entries: list[Line]) -> int:
    """An instant some time after everything in the history."""
    instants = [parse(entry["recorded_at"]) for entry in entries]
    for entry in entries:
        for name in ("at", "through", "ends_at", "starts_at", "until"):
            if name in entry["event"]:
                instants.append(parse(entry["event"][name]))
        for name in ("starts_on", "ends_on", "effective_on"):
            if entry["event"].get(name):  # a cancellation that is withdrawn has no date
                instants.append(parse(entry["event"][name] + "T00:00:00.000Z"))
    return max(instants, default=0) + 70 * DAY
