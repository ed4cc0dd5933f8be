"""The rule for late facts: what counts as late, and what it is said to have done."""

import dataclasses
import json
from collections import Counter
from decimal import Decimal
from itertools import product

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.audit.replay import journal_entries, late_facts_of_file
from cli.main import app
from garant import events
from garant.choices import LANGUAGES
from garant.client.status.late_facts import FieldChange
from garant.events.codec import decode_entry_with_event, encode_state, state_decoder
from garant.events.count_batches import batch_counts
from garant.terms import Claim, LateCredit, Plan, RepeatedMisses, Termination
from garant.time import HOUR, MINUTE, parse_instant
from services.audit.evidence.results import Results
from services.audit.figures.responses import response_outcome
from services.sla.late_facts import rebuild
from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from services.sla.late_facts.outcomes import ticket_outcome
from services.sla.late_facts.tickets import rebuild_ticket
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.engine.tickets import Tickets
from shared.calendar import local_date
from shared.figures.late_wording import word_late_fact
from shared.terms.credit_periods import read_period
from tests.kit.effort import tries
from tests.services.sla.kit.late_facts import (
    BY_REQUESTS,
    ERASED,
    LATER,
    OUTAGE,
    TERMS,
    begun,
    effects,
    finish,
    late,
)
from tests.services.sla.kit.story import (
    announced,
    cancelled,
    changed,
    corrected,
    in_batch,
    instant,
    maintenance_cancelled,
    november,
    observed,
    published,
    started,
    state,
    terms_with,
)
from tests.services.sla.kit.successors import superseded, working
from tests.services.sla.kit.support_story import logged, opened
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history


@pytest.mark.parametrize(
    ("recorded", "effect"),
    [
        ([announced(*OUTAGE)], ("maintenance", *ERASED)),
        ([changed("2026-11-10", targets=()), changed("2026-11-11", targets=("app",))], ("targets", *ERASED)),
        ([changed("2026-11-11", targets=("app",)), changed("2026-11-10", targets=())], ("targets", *ERASED)),
        ([state(OUTAGE[0], "up")], ("state", *ERASED)),  # though it claims to be the probes'
        ([corrected(*OUTAGE, "up")], ("correction", *ERASED)),
        ([cancelled("2026-11-09")], ("end", *ERASED)),
        ([changed("2026-11-01", plan="lax")], ("plan", "2026-11", 12, 12, "3.29", "0.00")),
        ([changed("2026-11-01", price="365.00")], ("price", "2026-11", 12, 12, "3.29", "1.00")),
    ],
)
def test_each_way_to_take_a_credit_away_is_named_with_its_cost(recorded, effect):
    story = finish(begun(), OUTAGE)
    assert late(story) == []
    story.at(LATER).record(*recorded)
    [fact] = late(story)
    assert effects([fact]) == [effect]
    assert (fact.recorded_at, fact.credits) == (instant(LATER), ("S-1/uptime/2026-11",))
    assert (fact.missed_before, fact.missed_after) == (True, fact.kind == "price")


def test_an_import_that_reaches_into_a_month_is_not_dated_by_an_outage_of_the_month_before():
    period = corrected("2026-11-01 00:00", "2026-12-15 00:00", "up", at=LATER)
    in_november = replace(corrected(*OUTAGE, "down", at=LATER), reason="in November")
    story = finish(begun())
    story.at("2026-12-10 08:00").record(state(story.now, "down"))
    story.at("2026-12-10 09:00").record(state(story.now, "up"))
    story.at(LATER).record(observed(LATER), *in_batch(period, in_november))
    [december] = [one for one in late(story) if one.month == "2026-12"]
    assert (december.kind, december.down_before_ms, december.down_after_ms) == ("import", HOUR, 0)
    assert (december.stated_at, december.reasons) == (period.starts_at, (period.reason,))


def test_backdated_first_terms_are_late():
    story = november(OUTAGE)
    story.at(LATER).record(published(terms_with(target_percent="90"), effective_on="0001-01-01"))
    assert effects(late(story)) == [("terms", "2026-11", 12, 12, "3.29", "0.00")]


def test_what_changes_nothing_or_was_rejected_is_not_late():
    story = finish(begun(), OUTAGE).at(LATER)
    story.record(announced("2026-11-20 08:00", "2026-11-20 09:00"), changed("2026-11-20", price="1.00"))
    story.record(
        corrected(*reversed(OUTAGE), "up"), cancelled("2026-10-01"), changed("2026-11-01", price="-1.00")
    )
    assert late(story) == []


def test_a_rejected_event_lends_a_late_fact_neither_its_time_nor_its_reason():
    count = events.RequestsCounted("app", instant(OUTAGE[0]), instant("2026-11-10 09:00"), 10, 5)
    story = begun(BY_REQUESTS).at("2026-11-10 12:00")
    story.record(count)
    story.at("2026-11-10 15:00").record(replace(count, since=count.until, until=count.since))
    assert [one.recorded_at for one in late(finish(story))] == [instant("2026-11-10 12:00")]

    story, correction = finish(begun(), OUTAGE).at(LATER), corrected(*OUTAGE, "up")
    story.record(correction, replace(corrected(*reversed(OUTAGE), "up"), reason="turned around"))
    assert [one.reasons for one in late(story)] == [(correction.reason,)]


def test_a_change_from_today_is_not_to_blame_for_the_days_after():
    story = begun()
    story.at("2026-11-09 14:00").record(changed("2026-11-09", targets=()))
    assert late(finish(story, OUTAGE)) == []


def test_results_that_an_agent_kept_on_disk_are_not_late():
    assert late(finish(begun().at(LATER), OUTAGE)) == []


@pytest.mark.parametrize(
    ("delay_ms", "found"), [(15 * MINUTE, []), (15 * MINUTE + 1, [("maintenance", *ERASED)])]
)
def test_a_notice_is_late_after_a_quarter_of_an_hour_though_its_effect_comes_days_later(delay_ms, found):
    story, last_chance = begun(), instant(OUTAGE[0]) - 48 * HOUR
    story.at(last_chance + delay_ms).record(announced(*OUTAGE, last_chance))
    assert effects(late(finish(story, OUTAGE))) == found


@pytest.mark.parametrize(("ended", "found"), [(False, []), (True, [("maintenance", 11, 0)])])
def test_a_new_end_of_running_maintenance_is_late_only_if_it_undoes_an_earlier_end(ended, found):
    story = begun(terms_with(excluded=True, notice_hours=0))
    story.record(events.RulesCorrected(), announced(OUTAGE[0], "2026-11-10 12:00"))
    story.at(OUTAGE[0]).record(state(OUTAGE[0], "down"))
    story.at("2026-11-10 09:00").record(*[maintenance_cancelled(story.now)] * ended)
    story.at("2026-11-10 11:00").record(announced(*OUTAGE, story.now))
    story.at(OUTAGE[1]).record(state(OUTAGE[1], "up"))
    assert [(kind, before, after) for kind, _, before, after, *_ in effects(late(finish(story)))] == found


def test_a_state_that_is_not_the_probes_is_late_at_once_and_for_all_that_it_hides():
    story = begun()
    story.at(OUTAGE[0]).record(state(OUTAGE[0], "down"), state(instant(OUTAGE[0]) + HOUR, "up"))
    story.at(OUTAGE[1]).record(state(OUTAGE[1], "up"))
    assert effects(late(story, {4})) == [("state", "2026-11", 12, 1, "0.00", "0.00")]  # the month is open
    [fact] = late(finish(story), {4})
    assert effects([fact]) == [("state", "2026-11", 12, 1, "3.29", "0.00")]
    assert (fact.authors, fact.targets) == (("olga",), ("app",))


def test_an_observation_that_turns_a_gap_into_uptime_is_late():
    story = finish(begun(), ("2026-11-02 08:00", "2026-11-02 10:00"))
    assert effects(late(story, {5})) == [("state", "2026-11", 2, 2, "3.29", "0.00")]


def test_two_events_cannot_cover_for_each_other():
    story = finish(begun(), OUTAGE)
    story.at(LATER).record(announced(*OUTAGE), corrected(*OUTAGE, "up"))
    assert effects(late(story)) == [("maintenance", *ERASED)]


def test_what_is_taken_back_shows_twice():
    story = finish(begun(), OUTAGE)
    story.at(LATER).record(announced(*OUTAGE), maintenance_cancelled("2026-11-01 00:00"))
    assert effects(late(story)) == [
        ("maintenance", *ERASED),
        ("maintenance", "2026-11", 0, 12, "0.00", "3.29"),
    ]


def test_a_loss_is_not_netted_against_a_gain_just_before_it():
    story = finish(begun()).at(LATER)
    down = replace(corrected(*OUTAGE, "down"), imported=True)
    story.record(down, replace(down, state="up"))
    assert effects(late(story))[-1] == ("import", *ERASED)
    story = finish(begun())
    story.at(LATER).record(corrected(*OUTAGE, "down"))
    story.at(story.now + MINUTE).record(corrected("2026-11-10 09:00", OUTAGE[1], "up"))
    assert [one.credit_after for one in late(story)] == [329, 0]


def test_a_response_is_late_although_its_ticket_was_recorded_with_it():
    story, at = begun().at(LATER), instant("2026-11-10 09:00")
    story.record(
        events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", at),
        events.FirstResponseSent("A-1", "T-1", at),
    )
    assert [(one.kind, one.missed_after) for one in late(story)] == [("response", False)]


def test_the_reports_of_another_monitor_are_one_fact_a_month():
    story = finish(begun(), OUTAGE, ("2026-11-20 08:00", "2026-11-20 09:00"))
    assert effects(late(story, range(99))) == [("state", "2026-11", 0, 13, "0.00", "3.29")]


@pytest.mark.parametrize(("recorded_at", "is_late"), [("09:59", False), ("10:01", True), ("16:00", True)])
def test_a_response_is_late_if_only_its_date_keeps_the_deadline(recorded_at, is_late):
    story = begun().at("2026-11-10 09:00")
    story.record(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", instant(story.now)))
    story.at(f"2026-11-10 {recorded_at}").record(
        events.FirstResponseSent("A-1", "T-1", instant("2026-11-10 09:10"))
    )
    found = [(one.kind, one.ticket, one.missed_before, one.missed_after) for one in late(story)]
    assert found == [("response", "T-1", True, False)] * is_late


def unanswered(*tickets, **rule):
    credit = LateCredit(hours_of_fee=Decimal(24), **rule)
    support = replace(TERMS.support, late_credit=credit, resolution=TERMS.support.first_response)
    story = begun(replace(TERMS, support=support)).at(OUTAGE[0])
    story.record(*(events.TicketOpened("A-1", "S-1", one, "down", "bug", story.now) for one in tickets))
    return finish(story).at(LATER)


TAKEN_BACK = "Credit CHF 0.00 instead of CHF 3.29."


def worded(story):
    return [(one.kind, " ".join(word_late_fact(one, "en", "UTC").effect.split())) for one in late(story)]


@pytest.mark.parametrize(
    ("event", "kind", "expected"),
    [
        (events.FirstResponseSent, "response", [TAKEN_BACK, "The deadline no longer counts as missed."]),
        (events.TicketWithdrawn, "withdrawal", [TAKEN_BACK]),
        (events.TicketClosed, "closing", ["The resolution deadline no longer counts as missed."]),
    ],
)
def test_a_backdated_end_of_a_ticket_shows_the_money_and_the_verdict(event, kind, expected):
    story = unanswered("T-1")
    story.record(event("A-1", "T-1", instant("2026-11-10 08:05")))
    assert worded(story) == [(kind, one) for one in expected]


def test_two_backdated_tickets_cannot_cover_for_each_other():
    story = unanswered("T-1", "T-2", after=RepeatedMisses(2, 30))
    story.record(*(events.TicketWithdrawn("A-1", one, instant(OUTAGE[0])) for one in ("T-1", "T-2")))
    assert worded(story) == [("withdrawal", TAKEN_BACK)]


def test_a_backdated_price_changes_a_credit_for_a_late_response():
    story = unanswered("T-1")
    story.record(changed("2026-11-01", price="365.00"))
    assert effects(late(story)) == [("price", "2026-11", 0, 0, "3.29", "1.00")]


def test_a_count_of_requests_is_late_unless_it_follows_its_interval():
    story = begun(BY_REQUESTS)
    count = events.RequestsCounted("app", instant(OUTAGE[0]), instant("2026-11-10 09:00"), 10, 5)
    story.at("2026-11-10 09:07").record(count)
    assert late(finish(story)) == []
    story.at(LATER).record(replace(count, failed=0), replace(count, failed=11))
    assert worded(story) == [("requests", "No downtime instead of 30 min.")]


def counted_outage(failed, total=100):
    """The probes measure twelve hours down, and each hour is counted two minutes after its end."""
    story = begun(BY_REQUESTS)
    story.at(OUTAGE[0]).record(state(OUTAGE[0], "down"))
    for since in range(instant(OUTAGE[0]), instant(OUTAGE[1]), HOUR):
        count = events.RequestsCounted("app", instant(since), instant(since + HOUR), total, failed)
        story.at(since + HOUR + 2 * MINUTE).record(count)
    story.record(state(OUTAGE[1], "up"))
    return finish(story)


def test_timely_counts_that_erase_a_measured_outage_are_marked():
    [fact] = late(counted_outage(failed=0))
    assert effects([fact]) == [("requests", "2026-11", 12, 0, "1.64", "0.00")]
    assert word_late_fact(fact, "en", "UTC").what.startswith(
        "Count of requests that overrules measured downtime"
    )
    assert effects(late(counted_outage(failed=50))) == [("requests", "2026-11", 12, 6, "1.64", "0.82")]


@pytest.mark.parametrize(("failed", "total"), [(100, 100), (0, 0)])
def test_timely_counts_that_confirm_an_outage_or_leave_it_to_the_probes_are_not_marked(failed, total):
    assert late(counted_outage(failed, total)) == []


def test_a_count_that_reaches_into_the_future_is_marked_with_the_outages_that_it_hides():
    story = begun(BY_REQUESTS).at("2026-11-09 12:00")
    story.record(events.RequestsCounted("app", instant(story.now), instant("2099-01-01 00:00"), 1, 0))
    file = b"\n".join(finish(story, OUTAGE).entries)
    for option in "--credits", "--late-facts":
        shown = CliRunner().invoke(app, ["replay", "-", option], input=file).output
        assert "Count of requests that ends in the future, from 9 Nov 2026, 12:00" in shown
        assert "Credit CHF 0.00 instead of CHF 1.64." in shown


@pytest.mark.parametrize(
    ("failed", "total", "is_marked"), [(0, 1, True), (0, 0, True), (5, 10, False), (9, 10, False)]
)
def test_a_timely_count_is_marked_if_it_lowers_an_earlier_one(failed, total, is_marked):
    story = begun(BY_REQUESTS).at("2026-11-10 09:02")
    count = events.RequestsCounted("app", instant(OUTAGE[0]), instant("2026-11-10 09:00"), 10, 5)
    story.record(count, replace(count, failed=failed, total=total))
    assert worded(finish(story)) == [("requests", "No downtime instead of 30 min.")] * is_marked


def test_a_backfill_is_one_mark_in_any_order():
    story, start = finish(begun(BY_REQUESTS)).at(LATER), instant(OUTAGE[0])
    hours = [(instant(start + hour * HOUR), instant(start + (hour + 1) * HOUR)) for hour in (3, 2, 0, 1)]
    story.record(*batch_counts([events.RequestsCounted("app", *hour, 1, 1) for hour in hours]))
    assert effects(late(story)) == [("requests", "2026-11", 0, 4, "0.00", "0.55")]


@pytest.mark.parametrize("ends_on", [None, "2026-12-01", "2027-06-01"])
def test_an_end_that_is_withdrawn_or_postponed_afterwards_is_marked(ends_on):
    story = begun()
    story.record(cancelled("2026-11-12"))
    finish(story, ("2026-11-10 08:00", "2026-11-10 10:00")).at(LATER).record(cancelled(ends_on))
    story.at("2027-01-20 08:00").record(state(story.now, "down"))
    story.at("2027-01-20 20:00").record(state(story.now, "up"))
    [fact] = late(story)
    assert effects([fact]) == [("end", "2026-11", 2, 2, "3.29", "0.00")]
    assert "subscription’s end on 12 Nov 2026" in " ".join(
        word_late_fact(fact, "en", "Europe/Zurich").what.split()
    )


def test_a_correction_and_a_count_cannot_cover_for_each_other():
    story = counted_outage(failed=0).at(LATER)
    story.record(corrected(*OUTAGE, "up"))
    assert [(one.detail, one.down_before_ms) for one in late(story)] == [("overruling", 12 * HOUR)]


def ticket_story(*steps, **rule):
    """A ticket that is due at 10:00. Each step is a time of that day, an event's type, and its severity."""
    support = replace(TERMS.support, late_credit=LateCredit(hours_of_fee=Decimal(24), **rule))
    story = begun(replace(TERMS, support=support)).at("2026-11-10 09:00")
    story.record(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", instant(story.now)))
    for time, kind, *severity in steps:
        recorded, _, stated = time.partition(" as of ")
        at = instant(f"2026-11-10 {stated or recorded}")
        story.at(f"2026-11-10 {recorded}").record(kind("A-1", "T-1", *severity, at))
    return finish(story)


SEVERITY, RESPONSE, CLOSING = events.SeverityChanged, events.FirstResponseSent, events.TicketClosed


@pytest.mark.parametrize(
    "steps",
    [
        [("10:02 as of 09:59", SEVERITY, "limited"), ("10:03", RESPONSE), ("10:04", SEVERITY, "down")],
        [("09:30", SEVERITY, "limited"), ("12:00", RESPONSE)],
        [("09:30", SEVERITY, "limited"), ("09:31", SEVERITY, "serious"), ("12:00", RESPONSE)],
    ],
)
def test_a_lowered_severity_is_marked_with_the_verdict_and_the_credit_that_it_changed(steps):
    story = ticket_story(*steps)
    assert worded(story) == [
        ("severity", TAKEN_BACK),
        ("severity", "The deadline no longer counts as missed."),
    ]
    assert word_late_fact(late(story)[0], "en", "UTC").what.startswith("Lowering of the severity")


@pytest.mark.parametrize(
    "steps",
    [
        [("09:30", SEVERITY, "limited"), ("09:50", RESPONSE)],
        [("11:00", SEVERITY, "limited"), ("12:00", RESPONSE)],
        [("12:00", RESPONSE), ("12:01", CLOSING)],
        [("09:30", CLOSING), ("09:31", RESPONSE)],
        [("11:00", CLOSING), ("11:01", events.TicketReopened), ("16:00", RESPONSE)],
    ],
)
def test_a_lowering_or_a_closing_that_changes_nothing_is_not_marked(steps):
    assert late(ticket_story(*steps, every_minutes=60)) == []


def test_closing_an_unanswered_ticket_is_marked_with_the_credit_that_it_stopped():
    story = ticket_story(("09:30", CLOSING), ("16:00", RESPONSE), every_minutes=60)
    assert worded(story) == [("closing", "Credit CHF 0.00 instead of CHF 19.73.")]
    what, about, _ = word_late_fact(late(story)[0], "en", "UTC")
    assert what.startswith("Closing of an unanswered ticket")
    assert about.split() == ["November", "2026,", "ticket", "T-1"]


def test_a_move_to_another_subscription_does_not_hide_a_lowering():
    story, received = begun().at("2026-11-10 09:00"), instant("2026-11-10 09:00")
    story.record(started("S-2"), events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", received))
    story.at("2026-11-10 09:30").record(
        SEVERITY("A-1", "T-1", "limited", instant(story.now)),
        events.TicketOpened("A-1", "S-2", "T-2", "limited", "bug", received),
        events.TicketWithdrawn("A-1", "T-1", received),
    )
    story.at("2026-11-10 12:00").record(RESPONSE("A-1", "T-2", instant(story.now)))
    found = [(one.detail, one.ticket, one.missed_before, one.missed_after) for one in late(story)]
    assert found == [("lowering", "T-2", True, False)]


TERMINATING = replace(TERMS.uptime, termination=(Termination(1, 1),))
BY_CLAIM = replace(TERMS.credits, claim=Claim(30))


@pytest.mark.parametrize(
    ("base", "plan", "expected"),
    [
        ({"uptime": TERMINATING}, Plan(uptime=TERMS.uptime), "The right to terminate no longer applies."),
        ({}, Plan(uptime=TERMINATING), "The SLA now gives a right to terminate."),
        (
            {},
            Plan(credits=BY_CLAIM),
            "The credit now has to be claimed. The time limit for claiming it is now 30 days.",
        ),
        (
            {"credits": BY_CLAIM},
            Plan(credits=replace(BY_CLAIM, claim=Claim(1))),
            "The time limit for claiming it is now 1 day.",
        ),
        (
            {},
            Plan(credits=replace(TERMS.credits, at_end="forfeited")),
            "The credit now lapses when the subscription ends.",
        ),
        (
            {},
            Plan(quota=None),
            "The subscription year that began in this month includes 0 min of support instead of 1 h.",
        ),
    ],
)
def test_a_backdated_plan_is_marked_with_the_rights_and_restrictions_that_it_changed(base, plan, expected):
    story = finish(begun(replace(TERMS, plans={"other": plan}, **base)), OUTAGE)
    story.at(LATER).record(changed("2026-11-01", plan="other"))
    [fact] = late(story)
    kept = " A credit that was granted before keeps its earlier conditions where they are better."
    assert worded(story) == [("plan", expected + kept * bool(fact.credits))]
    assert fact.credits == (("S-1/uptime/2026-11",) if "credit" in expected or "claim" in expected else ())
    assert len({word_late_fact(fact, language, "UTC").effect for language in LANGUAGES}) == len(LANGUAGES)


@pytest.mark.parametrize(("day", "price"), [("2026-11-09", "5000.00"), ("2027-11-01", "600.00")])
def test_a_price_from_today_on_is_not_marked_for_the_quota(day, price):
    story = begun().at(f"{day} 14:00")
    story.record(changed(day, price=price))
    assert late(story) == []


def test_a_backdated_end_is_marked_on_the_ticket_that_it_left_uncovered():
    story = begun().at("2026-11-10 09:00")
    story.record(cancelled("2026-11-05"))
    story.record(events.TicketOpened("A-1", "S-1", "T-1", "down", "bug", instant(story.now)))
    assert worded(story) == [("end", "The ticket is no longer covered by the SLA.")]


@pytest.mark.parametrize("ticket", ["T-1", "T-2"], ids=["of the predecessor", "of the successor"])
@pytest.mark.parametrize("done_at", ["2027-11-20 09:00", "2027-12-19 09:00"])
def test_work_in_a_finished_year_of_a_successor_is_marked_on_any_ticket(ticket, done_at):
    story = working()
    story.record(superseded(), started("S-2", starts_on="2026-12-05"))
    story.record(opened("2026-12-10 09:00", ticket="T-2", subscription="S-2"))
    story.at("2027-12-20 09:00").record(logged(20, done_at, "late", ticket=ticket))
    marked = [
        (one.subscription, one.month, one.changes[0])
        for one in late(story)
        if one.detail == "work" and one.recorded_at == story.now
    ]
    moved = [
        ("S-2", "2026-12", FieldChange("used_minutes", 0, 20)),
        ("S-2", "2027-12", FieldChange("used_minutes", 20, 0)),
    ]
    assert marked == (moved if done_at < "2027-12-05" else [])


def test_work_is_marked_only_if_its_date_moves_it_to_another_year():
    story = begun().at("2027-10-30 09:00")
    story.record(events.TicketOpened("A-1", "S-1", "T-1", "down", "account", instant(story.now)))
    story.record(events.WorkLogged("A-1", "T-1", "w-1", 10, instant("2027-10-01 09:00")))
    assert late(story) == []
    story.at("2027-11-02 09:00").record(
        events.WorkLogged("A-1", "T-1", "w-2", 5, instant("2027-10-30 09:00"))
    )
    found = [(one.detail, one.month, *one.changes) for one in late(story)]
    assert found == [
        ("work", "2026-11", FieldChange("used_minutes", 10, 15)),
        ("work", "2027-11", FieldChange("used_minutes", 5, 0)),
    ]


def test_a_result_without_words_is_shown_by_its_name():
    [fact] = late(counted_outage(failed=0))
    fact = dataclasses.replace(fact, detail="new", changes=(FieldChange("may_escalate", True, None),))
    what, _, effect = word_late_fact(fact, "en", "UTC")
    assert what.startswith("Count of requests from")
    assert effect.endswith("may_escalate: – instead of True.")


def test_a_ticket_that_is_rebuilt_without_its_response_misses_the_deadline():
    story = ticket_story(("11:00 as of 09:30", RESPONSE))
    true, facts = story.projection.history, Facts()
    for offset, entry in enumerate(story.entries):
        facts.add(offset, decode_entry_with_event(entry))
    own, terms = facts.of_account("A-1")[1:], Tickets(true).terms_of(true.tickets["T-1"])
    rebuilt = [rebuild_ticket(known, true, terms, story.now) for known in (own, own[:1])]
    assert [ticket_outcome(one, ()).is_missed for one in rebuilt] == [False, True]


def test_a_replay_file_says_which_states_are_not_the_probes():
    lines = [json.loads(entry) for entry in finish(begun(), OUTAGE).entries]

    def found(mark):
        lines[3]["stated"] = mark
        return effects(late_facts_of_file(json.dumps(line).encode() for line in lines))

    assert found(True) == [("state", "2026-11", 0, 12, "0.00", "3.29")]
    assert found(False) == found("a note that earlier releases ignored") == []


def test_replay_says_when_it_was_recorded_and_what_it_did():
    story = finish(begun(), OUTAGE)
    story.at(LATER).record(replace(corrected(*OUTAGE, "up"), reason="false\x1b[2Jalarm"))
    expected = (
        "Recorded late, or not by the probes:\n"
        "  Sun 10 Jan 2027 09:00:00 CET: Correction of the time from 10 Nov 2026, 08:00\n"
        "    target app; by staff-7; reason: false [2Jalarm\n"
        "    S-1, November 2026: No downtime instead of 12 h. The promised uptime no longer counts as "
        "missed. Credit CHF 0.00 instead of CHF 3.29.\n"
    )
    file, run = b"\n".join(story.entries), CliRunner().invoke
    assert expected in run(app, ["replay", "-", "--credits"], input=file).stdout
    replayed = run(app, ["replay", "-", "--late-facts"], input=file)
    assert expected in replayed.stderr
    assert replayed.stdout_bytes.splitlines() == story.emitted_bytes


def test_late_facts_lead_to_what_the_projection_has_published():
    compared = 0
    for random_history, seed in product(
        [
            history,
            plan_history,
            support_history,
            plan_support_history,
            v3_history,
            v4_history,
            v5_history,
            exclusion_history,
            corrected_history,
            maintenance_history,
        ],
        range(tries(12)),
    ):
        projection, facts, results = SlaProjection(History()), Facts(), Results()
        lines = [json.dumps(line).encode() for line in random_history(seed)]
        for offset, entry in enumerate(journal_entries(lines)):
            facts.add(offset, decode_entry_with_event(entry))
            for event, _ in projection.apply(offset, entry):
                results.add(event)
        true = projection.history
        assert state_decoder(Facts).decode(encode_state(facts)) == facts
        assert rebuild.rebuild_terms(facts.of_terms(), (), true.terms) == true.terms
        for name, timeline in true.targets.items():
            rebuilt = rebuild.rebuild_timeline(facts.of_target(name), (), timeline.through, 0, true)
            assert rebuilt == timeline, seed
        found = find_late_facts(facts, true)
        for (name, month, ticket), last in {
            (one.subscription, one.month, one.ticket): one for one in found
        }.items():
            compared += 1
            if ticket:
                resolution = true.tickets[ticket].resolution
                assert last.resolution_missed_after == bool(resolution and resolution.missed), seed
                assert last.missed_after == (response_outcome(true.tickets[ticket]) in ("late", "missed")), (
                    seed
                )
                continue
            closed = results.months.get((name, month))
            assert last.missed_after == bool(closed and (closed.longer or closed).met is False), seed
            assert last.credit_after == credited(results, true.terms.zone)[name, month], seed
    assert compared


def credited(results, zone):
    totals = Counter()
    for one in results.credits.values():
        month = one.period
        if one.cause != "uptime":
            month = f"{local_date(parse_instant(month), zone):%Y-%m}"
        elif one.total and (period := read_period(month)).length != "month":
            closed = (results.months.get((one.subscription, f"{first:%Y-%m}")) for first in period.months)
            [month] = (each.month for each in closed if each and each.length == period.length)
        totals[one.subscription, month] += one.total
    return totals
