"""A customer's replay file gives their results, and has nothing of anybody else."""

import dataclasses
import json
import re
from collections import Counter
from datetime import date
from decimal import Decimal
from random import Random

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.audit.replay import journal_entries, late_facts_of_file, replay_lines
from cli.main import app
from garant import events
from garant.client.status.late_facts import for_customer
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Plan
from garant.time import HOUR, Instant
from services.audit.evidence import replay_file
from services.audit.evidence.replay_file import EvidenceDiffers, NoHistory, make_evidence
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import SubscriptionView, availability_between, known_until
from services.sla.projections.promises.outages import find_outages
from shared.kafka.ordered_producer import partition_of
from shared.topics import JOURNAL
from tests.kit.effort import tries
from tests.services.audit.kit.evidence import OUTAGE, Entries, edge_history, events_in, facts_in, file_of
from tests.services.sla.kit.story import (
    Story,
    announced,
    cancelled,
    changed,
    corrected,
    instant,
    november,
    observed,
    started,
    state,
    totals,
)
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_exclusions import add_exclusions, exclusion_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_support_histories import support_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history


def outcome(lines, account):
    """The account's totals, months, deadlines and quota, read from what `garant replay` prints."""
    last = {}
    for event in map(json.loads, replay_lines(lines)):
        if event.get("account") != account:
            continue
        if "credit" in event:
            last[event["credit"]] = event["total"] != "0.00" and event["total"]
        elif "month" in event:
            figures = event["down_ms"], event["uptime_percent"], event["met"], event.get("quarter")
            last[event["subscription"], event["month"]] = event["window_ms"] and figures
        elif "due_at" in event:
            last[event["ticket"]] = event["type"], event["due_at"]
        elif "quota_minutes" in event:
            minutes = event["quota_minutes"], event["used_minutes"]
            last[event["subscription"], event["year_starts_on"]] = any(minutes) and minutes
    return {name: value for name, value in last.items() if value}


def ended_outages(lines, account):
    past = History()
    projection, ended = SlaProjection(past), {}
    for offset, entry in enumerate(journal_entries(lines)):
        projection.apply(offset, entry)
    for name, subscription in past.subscriptions.items():
        if subscription.account == account:
            view = SubscriptionView(subscription, past.targets, past.terms, {})
            spans = availability_between(
                view, view.window_start, max(past.recorded_at, known_until(view)) + 1
            )
            ended[name] = [
                one for one in find_outages(spans, past.recorded_at >= view.window_end) if one.ended
            ]
    return ended


def edge_exclusions(seed):
    return add_exclusions(edge_history(seed), Random(seed))


@pytest.mark.slow
@pytest.mark.parametrize(
    "random_history",
    [
        edge_history,
        history,
        plan_history,
        plan_support_history,
        v4_history,
        v5_history,
        exclusion_history,
        edge_exclusions,
        corrected_history,
        maintenance_history,
    ],
)
@pytest.mark.parametrize("seed", range(tries(24)))
def test_a_later_file_has_every_fact_of_an_earlier_one_and_shows_what_was_true_then(random_history, seed):
    rng, recorded = Random(seed), random_history(seed)
    lines = [json.dumps(line).encode() for line in recorded]
    entries, stated = list(journal_entries(lines)), rng.sample(range(len(lines)), len(lines) // 8)
    ends = {line["recorded_at"]: count for count, line in enumerate(recorded, 1)}
    later = None
    for time in sorted({max(ends), *rng.choices(list(ends), k=5)}, reverse=True):
        try:
            earlier = make_evidence(Entries(entries[: ends[time]], stated=stated), "A-1").content
        except NoHistory:
            break
        if later:
            kept = facts_in(later)
            assert [fact for fact in facts_in(earlier) if fact not in kept] == []
            cut = [line for line in later.splitlines() if json.loads(line)["recorded_at"] <= time]
            cut.append(earlier.splitlines()[-1])
            assert outcome(cut, "A-1") == outcome(lines[: ends[time]], "A-1")
            assert ended_outages(cut, "A-1") == ended_outages(lines[: ends[time]], "A-1")
        later = later or earlier


@pytest.mark.slow
@pytest.mark.parametrize(
    ("random_history", "seeds"),
    [
        (history, range(tries(12))),
        (exclusion_history, range(tries(16))),
        (plan_history, [*range(tries(12)), 176]),
        (support_history, range(tries(12))),
        (plan_support_history, [*range(tries(12)), 966]),
        (corrected_history, range(tries(40))),
        (maintenance_history, range(tries(24))),
        (v3_history, range(tries(8))),
        (v4_history, range(tries(16))),
        (v5_history, range(tries(16))),
    ],
)
def test_each_account_of_a_random_history_gets_its_own_results_and_nothing_else(random_history, seeds):
    compared = 0
    for seed in seeds:
        lines = [json.dumps(line).encode() for line in random_history(seed)]
        journal = Entries(list(journal_entries(lines)))
        for account in {json.loads(event).get("account") for event in replay_lines(lines)} - {None}:
            own = make_evidence(journal, account).content
            expected = outcome(lines, account)
            assert outcome(own.splitlines(), account) == expected, seed
            compared += len(expected)
            assert not any(b"EventRejected" in event for event in replay_lines(own.splitlines())), seed
            kept = events_in(own.decode())
            subscriptions = {one["subscription"] for one in kept if "SubscriptionStarted" in one["type"]}
            for event in kept:
                assert event.get("account", account) == account
                assert event.get("subscription") in {None, *subscriptions}
                assert {*event.get("subscriptions", ())} <= subscriptions
                assert not event.get("author")
                for target in [event.get("target", "server-0"), *(event.get("targets") or ())]:
                    assert re.fullmatch(r"server-\d+", target)
    assert compared > len(seeds)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("random_history", "seeds"),
    [
        (edge_history, [*range(tries(16)), 8, 11, 17, 28]),
        (edge_exclusions, [*range(tries(16)), 30, 35, 64]),
        (exclusion_history, [*range(tries(16)), 15]),
        (history, range(tries(12))),
        (plan_history, [*range(tries(12)), 13]),
        (plan_support_history, range(tries(12))),
        (corrected_history, range(tries(40))),
        (maintenance_history, range(0, tries(48), 2)),  # odd seeds are about states from other producers
        (v3_history, [*range(tries(8)), 5, 7, 26, 29, 65]),
        (v4_history, range(tries(16))),
        (v5_history, range(tries(16))),
    ],
)
def test_the_file_gives_the_late_facts_of_the_journal(random_history, seeds):
    """The file cuts the times that they state, and sums up another monitor's observations."""

    def shown(fact):
        recorded_at = 0 if fact.kind == "state" else fact.recorded_at
        return dataclasses.replace(for_customer(fact), stated_at=0, recorded_at=recorded_at)

    compared = 0
    for seed in seeds:
        lines = [json.dumps(line).replace('"A-2"', '"A-1"').encode() for line in random_history(seed)]
        entries = list(journal_entries(lines))
        stated = Random(seed).sample(range(len(entries)), len(entries) // 8 * (seed % 2))
        journal, replica = Entries(entries, stated=stated), JournalReplica()
        for record in journal.read_partition(0):
            replica.apply(0, record.offset, record.value, record)
        replica.problem = None
        expected = Counter(map(shown, replica.late_facts("A-1")))
        own = make_evidence(journal, "A-1").content.splitlines()
        assert Counter(map(shown, late_facts_of_file(own))) == expected, seed
        compared += len(expected)
    assert compared


def test_the_file_has_no_name_or_word_that_is_not_the_customers():
    plans = {
        name: Plan(uptime=replace(BUILT_IN_UPTIME, target_percent=Decimal(percent)))
        for name, percent in [("gold", "99.9"), ("secret-plan", "99.987")]
    }
    story = Story().at("2026-11-01 00:00")
    story.record(
        terms_event("secret-plan added", date(2026, 1, 1), True, replace(BUILT_IN, plans=plans)),
        replace(started(targets=["secret-host", "secret-slip"]), plan="gold"),
        changed("2026-11-01", targets=("secret-host",)),
        started("secret-subscription", "secret-account", ["secret-host", "secret-other"]),
        events.TicketOpened("A-1", "secret-subscription", "T-1", "down", "bug", instant("2026-11-01 00:00")),
        events.WorkLogged("A-1", "T-1", "secret-staff-1", 5, instant("2026-11-01 00:00")),
        events.TicketOpened("secret-account", None, "secret-ticket", "down", "bug", Instant(story.now)),
        announced(*OUTAGE, name="secret-project", target="secret-host"),
        state("2026-11-01 00:00", "down", "secret-slip"),
        replace(
            state("2026-11-01 00:00", "down", "secret-host"),
            because=(events.Evidence("secret-check", "secret-location", "secret-error"),),
        ),
    )
    story.at("2026-12-01 06:00").record(
        replace(
            corrected(*OUTAGE, "up", target="secret-host"), reason="secret reason", author="secret-staff"
        ),
        events.TargetsObserved(("secret-other", "secret-host"), Instant(story.now)),
    )
    text = file_of(story)
    assert re.findall(r"secret.*|99\.987", text) == []
    assert list(events_in(text, "TermsPublishedV2")[0]["terms"]["plans"]) == ["gold"]
    assert {one["target"] for one in events_in(text) if "target" in one} == {"server-1"}
    [correction] = events_in(text, "DowntimeCorrected")
    assert (correction["state"], correction["reason"]) == ("up", "Corrected by a person")


def test_a_shared_target_is_there_only_for_the_time_in_which_the_customer_had_it():
    story = Story().at("2026-09-01 00:00")
    story.record(state("2026-09-01 00:00", "up"), state("2026-09-05 00:00", "down"))
    story.record(announced("2026-09-07 00:00", "2026-09-08 00:00", "2026-09-01 00:00"))
    story.at("2026-11-01 00:00").record(started(), cancelled("2026-11-20"))
    story.at("2026-11-03 00:00").record(state("2026-11-03 00:00", "up"))
    story.at("2026-12-09 00:00").record(state("2026-12-08 00:00", "down"), observed("2026-12-09 00:00"))
    story.record(corrected("2026-11-19 00:00", "2026-12-05 00:00", "down"))
    kept = events_in(file_of(story))
    times = [
        one[name]
        for one in kept
        for name in ("confirmed_at", "through", "starts_at", "ends_at")
        if name in one
    ]
    assert (min(times), max(times)) == ("2026-10-31T23:00:00.000Z", "2026-11-19T23:00:00.000Z")
    assert "2026-09" not in file_of(story)


def test_a_target_that_was_taken_off_stays_for_the_time_before_that_was_recorded():
    story = november(OUTAGE)
    story.at("2026-12-10 09:00").record(changed("2026-11-01", targets=("other",)))
    story.at("2026-12-10 09:30").record(state("2026-12-10 09:00", "down"))
    down = [one["at"] for one in events_in(file_of(story)) if one.get("state") == "down"]
    assert down == ["2026-11-10T09:00:00.000Z"]


def test_a_new_plan_repeats_the_terms_and_leaves_their_line():
    terms = replace(BUILT_IN, plans={name: Plan(quota=None) for name in ("gold", "silver", "secret")})
    story = Story().at("2026-11-01 00:00")
    story.record(terms_event("1", date(2026, 1, 1), False, terms), replace(started(), plan="gold"))
    story.at("2026-11-20 00:00").record(changed("2026-11-10", plan="silver"))
    published = events_in(file_of(story), "TermsPublishedV2")
    assert [list(one["terms"]["plans"]) for one in published] == [["gold"], ["gold", "silver"]]


def test_a_statement_before_the_time_in_service_does_not_hide_what_the_probes_found():
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-10-30 00:00", "down"), state("2026-10-30 00:00", "up"))
    story.at("2026-11-03 00:00").record(observed("2026-11-03 00:00"))
    lines = [json.loads(line) for line in file_of(story).splitlines() if "TargetStateChanged" in line]
    assert [(one["event"]["state"], one["stated"]) for one in lines] == [("down", False), ("up", True)]


def test_a_gap_that_counts_as_down_keeps_the_downtime_on_its_other_side():
    story = Story().at("2026-10-30 00:00")
    story.record(started(), state("2026-10-30 00:00", "down"), state("2026-10-31 22:00", "unmeasured"))
    story.at("2026-11-03 00:00").record(state("2026-11-01 02:00", "down"), state("2026-11-02 01:00", "up"))
    story.record(observed("2026-11-03 00:00"))
    [credit] = make_evidence(Entries(story.entries), "A-1").credits
    assert credit.calculation["down_ms"] == 25 * HOUR
    assert (
        min(one["at"] for one in events_in(file_of(story), "TargetStateChanged"))
        == "2026-10-31T20:59:59.999Z"
    )


def test_what_the_journal_rejected_or_skipped_stays_without_effect():
    story = november(OUTAGE)
    story.record(started("S-2", "A-2"), started("S-2", "A-1", price="99000.00"))  # the id is taken
    source = events.Source("uptime.changes", 0, 7)
    story.record(observed("2026-11-02 00:00"), source=source)
    story.record(corrected(*OUTAGE, "up"), source=source)
    text = file_of(story)
    assert "S-2" not in text
    assert events_in(text, "DowntimeCorrected") == []


def test_a_year_of_hourly_reports_takes_a_line_a_month():
    story = Story().at("2026-11-01 00:00")
    story.record(started(), state("2026-11-01 00:00", "up"))
    for at in range(story.now, instant("2027-11-02 00:00"), HOUR):
        story.at(at).record(events.TargetsObserved(("app", "other"), Instant(at)))
    assert len(file_of(story).splitlines()) <= 4 + 2 * 12 + 1


def test_subscriptions_that_the_first_rules_put_into_several_partitions_are_all_there():
    first, second = november(OUTAGE), Story().at("2026-11-01 00:00")
    second.record(started("S-2"))
    second.observe("2026-11-01 00:00", "2026-12-01 00:00", OUTAGE)
    evidence = make_evidence(Entries(first.entries, [], second.entries), "A-1")
    assert [one.subscription for one in evidence.credits] == ["S-1", "S-2"]
    second.at(second.now + 1).record(changed("2026-11-01", subscription="S-2", targets=()))
    kept = facts_in(make_evidence(Entries(first.entries, [], second.entries), "A-1").content)
    assert all(fact in kept for fact in facts_in(evidence.content))


def test_a_file_that_would_give_another_total_is_refused(monkeypatch):
    monkeypatch.setattr(replay_file, "target_lines", lambda *_: [])
    with pytest.raises(EvidenceDiffers, match="credit S-1/outage/2026-11-10T09:00:00"):
        file_of(november(OUTAGE))


def test_an_unknown_account_has_no_file():
    with pytest.raises(NoHistory, match="'A-9'"):
        file_of(november(), "A-9")


def test_staff_write_the_file_from_kafka_or_an_archive_and_the_customer_reads_the_totals(
    topics, publish, tmp_path
):
    story = november(OUTAGE)
    story.at("2026-12-10 09:00").record(corrected("2026-11-20 10:00", "2026-11-20 11:00", "down"))
    for entry in story.entries:
        publish(JOURNAL, entry, partition_of(b"A-1", topics.partitions(JOURNAL)))
    file, run = tmp_path / "evidence.jsonl", CliRunner().invoke
    written = run(app, ["evidence", "A-1", "--output", str(file), "--json"])
    assert written.exit_code == 0, written.output
    summary = json.loads(written.stdout)
    assert {one["credit"]: one["total"] for one in summary["credits"]} == totals(story.emitted)
    assert summary["targets"] == {"app": "server-1"}

    assert run(app, ["archive", "write", str(tmp_path / "archive")]).exit_code == 0
    archived = run(app, ["evidence", "A-1", "--output", "-", "--archive", str(tmp_path / "archive")])
    assert archived.stdout_bytes == file.read_bytes()

    assert run(app, ["replay", str(file), "--credits"]).stdout.splitlines()[:7] == [
        "Credits as of Thu 10 Dec 2026 09:00:00 CET",
        "  S-1/uptime/2026-11                   CHF  3.29",
        "  S-1/outage/2026-11-10T09:00:00.000Z  CHF  6.58",
        "  total                                CHF  9.87",
        "",
        "Corrected by a person",
        "  server-1  down  Fri 20 Nov 2026 10:00:00 CET to Fri 20 Nov 2026 11:00:00 CET",
    ]


def test_totals_survive_an_editor_and_are_refused_once_it_has_changed_an_event(tmp_path):
    text, file = file_of(november(OUTAGE)), tmp_path / "evidence.jsonl"
    file.write_bytes(text.replace("\n", "\r\n").encode("utf-16"))
    assert "CHF  6.58" in CliRunner().invoke(app, ["replay", str(file), "--credits"]).stdout
    file.write_text(text.replace('"starts_on":"2026-11-01"', '"starts_on":"01.11.2026"'))
    refused = CliRunner().invoke(app, ["replay", str(file), "--credits"])
    assert (refused.exit_code, refused.stdout) == (2, "")
    assert "event 1: " in refused.stderr


@pytest.mark.parametrize("has_agent", [False, True])
def test_the_file_names_a_monitor_that_alone_saw_an_outage_but_no_check(has_agent):
    votes = [events.Evidence(check, "kuma", "reported by Uptime Kuma") for check in ("icmp", "tcp:443")]
    votes += [events.Evidence("icmp", "zurich", "timeout")] * has_agent
    story = Story().at("2026-11-01 00:00")
    story.record(started(starts_on="2026-11-01"))
    story.at(OUTAGE[0]).record(replace(state(OUTAGE[0], "down"), because=tuple(votes)))
    (change,) = events_in(file_of(story), "TargetStateChanged")
    named = [{"check": "monitor", "location": "kuma", "error": "reported by Uptime Kuma"}]
    assert change["because"] == ([] if has_agent else named)
