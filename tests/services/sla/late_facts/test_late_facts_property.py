"""Whatever a late event does to what the projection emits, a late fact shows it.

The test knows no input event and no result by name. It moves the times of an event to when that was recorded,
replays both histories, and compares all that is emitted. So a new event or field is covered as it is; only a
field that is no result has to be named here.
"""

import json
from collections import Counter
from datetime import date, timedelta
from itertools import product
from random import Random
from typing import get_args

import pytest
from msgspec import to_builtins
from msgspec.structs import asdict, replace

from cli.audit.replay import journal_entries
from garant import events
from garant.events.codec import decode_entry_with_event
from garant.time import DAY, SECOND, Instant
from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from services.sla.late_facts.rule import GRACE_MS
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_credits
from shared.calendar import day_start, local_date
from tests.kit.effort import tries
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history

SEEDS = {
    v3_history: range(tries(40)),
    v4_history: range(tries(24)),
    v5_history: range(tries(24)),
    plan_history: range(tries(12)),
    plan_support_history: range(tries(12)),
    history: range(tries(12)),
    support_history: range(tries(16)),
    exclusion_history: range(tries(24)),
    corrected_history: range(tries(40)),
    maintenance_history: range(tries(12)),
}
NEVER_LATE = (
    *(
        events.TargetStateChanged,
        events.TargetObserved,
        events.TargetsObserved,
    ),  # here they are the probes' own
    *(events.ProbeEvent, events.ClockAdvanced, events.TicketOpened, events.SubscriptionStarted),
    events.UsageCharged,  # its time does not matter, so it has a test of its own
    events.RulesCorrected,  # it states no time
)
"""A start and an opening take nothing away, and their dates cannot move without moving all others."""
NOTICES = (events.ResponseAtRisk, events.ResolutionAtRisk, events.QuotaWarned, events.TermsNoticeDue)
SUBJECTS = ("credit", "month", "year_starts_on", "ticket")
NO_RESULTS = {
    *SUBJECTS,
    *("type", "account", "subscription", "cause", "period", "currency", "revision", "amount", "journal"),
    *("terms", "calculation", "window_ms", "excluded_ms", "unmeasured_ms", "uptime_percent"),
    *("severity", "deadline", "due_at", "at_risk_at", "at", "late_by_ms"),
}


def read_entries(random_history, seed):
    lines = [json.dumps(line).encode() for line in random_history(seed)]
    entries = map(decode_entry_with_event, journal_entries(lines))
    return [replace(one, source=None) for one in entries if one]


def replay(entries):
    """Returns the history, the last value of each result by its subject, and the facts."""
    projection, facts, results = SlaProjection(History()), Facts(), {}
    for offset, entry in enumerate(entries):
        facts.add(offset, entry, False)
        for event, data in projection.apply(offset, b"", entry):
            if not isinstance(event, (*NOTICES, events.EventRejected)):
                note_results(results, json.loads(data))
    true = projection.history
    for name, subscription in true.subscriptions.items():  # whatever would make a credit's next revision
        for key, granted in granted_credits(SubscriptionView(subscription, {}, true.terms)):
            restrictions = to_builtins(replace(granted, revision=0, total=0)) if granted.total else None
            results["credit", f"{name}/{key.cause}/{key.name}", "restrictions"] = restrictions
    return true, {key: value for key, value in results.items() if value and value != "0.00"}, facts


def note_results(results, event):
    kind, name = next(name for name in SUBJECTS if name in event), event["type"]
    subject = kind, event[kind] if kind in ("credit", "ticket") else (event["subscription"], event[kind][:7])
    if name == "MonthClosed":  # it leaves out the fields that are at their defaults
        results |= {key: None for key in results if key[:2] == subject}
        period = event.pop("quarter", {}) | event.pop("year", {})
        event |= {field: value for field, value in period.items() if field != "down_ms"}
        event["met"] = "missed" if event["met"] is False else None
    elif "due_at" in event and name != "ResponseDue":  # which follows a verdict without withdrawing it
        deadline = "response" if name.startswith("Response") else "resolution"
        results[(*subject, deadline)] = name.endswith(("Missed", "Late"))
    elif not {"due_at", "deadline", "credit", "year_starts_on"} & event.keys():
        results[(*subject, name)] = True
    results |= {(*subject, field): value for field, value in event.items() if field not in NO_RESULTS}


def make_timely(entry, zone):
    """The entry without any time that lies before it was recorded; None if it is not late."""
    now, moved = entry.recorded_at, {}
    for name, value in asdict(entry.event).items() if not isinstance(entry.event, NEVER_LATE) else ():
        if isinstance(value, Instant) and value < now - GRACE_MS:
            moved[name] = now
        elif isinstance(value, date) and day_start(value, zone) < now - GRACE_MS:
            moved[name] = local_date(now, zone) + timedelta(days=1)
    return replace(entry, event=replace(entry.event, **moved)) if moved else None


def check_late_event(before, late, timely, after):
    """Returns the results that are neither those of the timely event, nor those without the event."""
    now = late.recorded_at
    rest = [  # tickets that were received by then can still be recorded, and the month closes
        replace(one, recorded_at=now)
        for one in after
        if isinstance(one.event, events.TicketOpened) and one.event.received_at <= now
    ]
    rest.append(events.DecodedEntry(Instant(now + 35 * DAY), None, events.ClockAdvanced()))
    (true, results, facts), (other_history, others, other_facts), (_, without, _) = (
        replay([*before, one, *rest]) for one in (late, timely, replace(late, event=rest[-1].event))
    )
    changed = [
        key for key in {*results, *others} if results.get(key) not in (others.get(key), without.get(key))
    ]
    if not changed:
        return set()
    # Facts are counted, because a change from a year to quarters can look just like the change back.
    marks = Counter(find_late_facts(facts, true)) - Counter(find_late_facts(other_facts, other_history))
    for kind, name, field in changed:
        assert any(shows(one, kind, name, field) for one in marks), (late.event, kind, name, field)
    return {field for _, _, field in changed}


def shows(fact, kind, name, field):
    if kind == "credit":
        return name in fact.credits
    if kind == "ticket":
        return fact.ticket == name
    is_named = field in ("down_ms", "met") or field in {one.field for one in fact.changes}
    return is_named and not fact.ticket and (fact.subscription, fact.month) == name


@pytest.mark.slow
def test_every_result_that_a_late_event_changes_has_a_late_fact():
    tried, changed = set(), set()
    for random_history, seeds in SEEDS.items():
        for seed in seeds:
            entries = read_entries(random_history, seed)
            zone = replay(one for one in entries if isinstance(one.event, events.TermsPublished))[
                0
            ].terms.zone
            shuffled = Random(seed).sample(range(len(entries)), len(entries))
            shuffled.sort(key=lambda index: make_timely(entries[index], zone) is not None)
            for kind, index in {type(entries[index].event): index for index in shuffled}.items():
                # Events of one instant are one late fact with their net effect, so it comes a little later.
                late = replace(entries[index], recorded_at=Instant(entries[index].recorded_at + 2 * SECOND))
                if not make_timely(late, zone):
                    late = replace(late, recorded_at=Instant(late.recorded_at + 2 * DAY))
                if timely := make_timely(late, zone):
                    tried.add(kind)
                    changed |= check_late_event(entries[:index], late, timely, entries[index + 1 :])
    assert tried == {kind for kind in get_args(events.Event) if not issubclass(kind, NEVER_LATE)}
    assert changed >= {
        "total",
        "met",
        "may_terminate",
        "restrictions",
        "response",
        "resolution",
        "quota_minutes",
    }


@pytest.mark.slow
def test_no_event_restates_a_closed_month_without_a_late_fact():
    """An event can reach back without stating a past time, as the withdrawal of a cancellation does."""
    restated = 0
    for random_history in history, plan_history, v4_history, v5_history, exclusion_history:
        for seed in SEEDS[random_history][: tries(12)]:
            entries = read_entries(random_history, seed)
            for index, entry in enumerate(entries):
                if isinstance(entry.event, NEVER_LATE) or make_timely(entry, "UTC"):
                    continue
                absent = replace(entry, event=events.ClockAdvanced())
                (true, results, facts), (_, without, _) = (
                    replay([*entries[:index], one]) for one in (entry, absent)
                )
                for key in {*results, *without}:
                    if key[0] == "month" and key[2] != "MonthClosed" and results.get(key) != without.get(key):
                        restated += 1
                        assert any(shows(one, *key) for one in find_late_facts(facts, true)), (
                            seed,
                            entry.event,
                            key,
                        )
    assert restated


@pytest.mark.slow
def test_whatever_an_exclusion_or_a_withdrawal_changes_is_marked_as_its_own_effect():
    """They count however promptly they were recorded, so each is compared with its absence."""
    details = set()
    for random_history, seed in product((exclusion_history, v5_history), SEEDS[exclusion_history]):
        entries = read_entries(random_history, seed)
        for index, entry in enumerate(entries):
            if not isinstance(entry.event, events.DowntimeExcluded | events.ExclusionWithdrawn):
                continue
            closing = events.DecodedEntry(Instant(entry.recorded_at + 35 * DAY), None, events.ClockAdvanced())
            signed = replace(entry, event=replace(entry.event, author="last"))
            (true, results, facts), (_, without, _) = (
                replay([*entries[:index], *one, closing]) for one in ([signed], [])
            )
            marks = [one for one in find_late_facts(facts, true) if one.authors == ("last",)]
            details |= {one.detail for one in marks}
            for key in {*results, *without}:
                if results.get(key) != without.get(key):
                    assert any(shows(one, *key) for one in marks), (seed, entry.event, key)
    assert details == {"exclusion", "exclusion_withdrawn"}


@pytest.mark.slow
def test_whatever_a_lower_usage_fee_changes_is_marked_and_no_other_usage_fee_is():
    effective = set()
    for seed in SEEDS[v5_history]:
        entries = read_entries(v5_history, seed)
        for index, entry in enumerate(entries):
            if not isinstance(event := entry.event, events.UsageCharged):
                continue
            now = Instant(entry.recorded_at + 2 * SECOND)
            closing = events.DecodedEntry(Instant(now + 35 * DAY), None, events.ClockAdvanced())
            (true, results, facts), (other, without, _) = (
                replay([*entries[:index], *one, closing]) for one in ([replace(entry, recorded_at=now)], [])
            )
            known = getattr(other.subscriptions.get(event.subscription), "usage", None) or {}
            is_lower = event.amount < known.get(event.first_day, event).amount
            marks = [one for one in find_late_facts(facts, true) if one.recorded_at == now]
            assert is_lower or not marks, (seed, event)
            for key in {*results, *without}:
                if results.get(key) != without.get(key):
                    effective.add(is_lower)
                    assert any(shows(one, *key) for one in marks) == is_lower, (seed, event, key)
    assert effective == {True, False}
