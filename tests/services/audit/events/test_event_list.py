"""The history of an account, a subscription, a target or a ticket: its lines, its route and its command."""

import json
from typing import get_args

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.main import app
from garant import events
from garant.choices import LANGUAGES
from garant.client import STATUS, RequestRefused
from garant.client.status.events import LIST_EVENTS
from garant.errors import InvalidRequest, NotFound
from garant.events.codec import encode
from services.audit.events.api import event_routes
from services.audit.events.event_list import Selection, list_events
from services.audit.replay.replica import JournalReplica
from services.sla.checkpoints import event_index
from shared.figures.event_wording import word_event
from shared.figures.names import Names, staff_locale
from shared.kafka.blocking_reader import Record
from tests.kit.effort import tries
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.verdicts import TWO_HOURS, dispute
from tests.services.sla.kit.random_histories import lines_of, record_all
from tests.services.sla.kit.story import Story, changed, corrected, november, started, state
from tests.services.sla.kit.support_story import answered, logged, opened
from tests.services.status.kit.served_routes import serve_status
from tests.system.oracle.random_exclusions import exclusion_history
from tests.system.oracle.random_plan_histories import plan_support_history
from tests.system.oracle.random_v3_histories import v3_history
from tests.system.oracle.random_v5_histories import v5_history


def listed(stories, kind="account", name="A-1", **selection):
    replica = replica_of(*stories) if isinstance(stories, list) else replica_of(stories)
    return list(list_events(replica, Selection(kind, name, **selection))[1])


def types(*arguments, **selection):
    return [one.type for one in listed(*arguments, **selection)]


def sentence(event, language="en"):
    return " ".join(": ".join(word_event(event, Names(language, "Europe/Zurich"))).split())


def test_an_account_has_its_inputs_its_results_and_its_targets_events_in_order():
    assert [(one.position, sentence(one)) for one in listed(dispute())] == [
        (
            "0/0",
            "S-1: Subscription starts on 1 Nov 2026. Price: CHF 1,200.00. Targets: app. Deployment: cloud.",
        ),
        ("0/0/0", "S-1: The year from 1 Nov 2026 includes 1 h of support."),
        ("0/1", "app: Up from 1 Nov 2026, 00:00."),
        ("0/2", "app: Down from 10 Nov 2026, 14:00."),
        ("0/3", "app: Up from 10 Nov 2026, 16:00."),
        ("0/5", "Ticket T-1: Received 10 Nov 2026, 14:00, severity “down”."),
        ("0/5/0", "Ticket T-1: Response due 10 Nov 2026, 15:00."),
        ("0/5/1", "Ticket T-1: Response due soon."),
        ("0/5/2", "Ticket T-1: Response overdue since 10 Nov 2026, 15:00."),
        ("0/6", "Ticket T-1: Answered 10 Nov 2026, 16:30."),
        ("0/6/0", "Ticket T-1: The response was late by 1 h 30 min."),
        ("0/7/0", "S-1: November 2026 closed: uptime 99.722%, downtime 2 h. The promise was kept."),
    ]


def test_a_subscription_a_ticket_and_a_target_have_only_their_own_events():
    story = dispute()
    story.record(started("S-2", targets=("db",)), state("2026-12-01 07:00", "down", "db"))
    story.record(
        opened("2026-12-01 05:00", ticket="T-2", subscription="S-2"), answered("2026-12-01 05:30", "T-2")
    )
    assert listed(story, "subscription", "S-1") == listed(dispute())
    assert types(story, "ticket", "T-2") == [
        "TicketOpened",
        "ResponseDue",
        "FirstResponseSent",
        "ResponseMet",
    ]
    other_partition = november(TWO_HOURS)
    assert [one.event["state"] for one in listed([story, other_partition], "target", "app")] == [
        "up",
        "down",
        "up",
    ]


def test_a_target_is_listed_while_the_customer_has_it_and_so_are_later_events_about_that_time():
    story = november(TWO_HOURS)
    story.record(changed("2026-11-20", targets=()))
    story.at("2026-12-05 10:00").record(state("2026-12-05 09:00", "down"), corrected(*TWO_HOURS, "up"))
    assert types(story, types=("target", "downtime")) == [*["TargetStateChanged"] * 3, "DowntimeCorrected"]


def test_times_select_what_was_recorded_then_or_is_about_then():
    story = november(TWO_HOURS)
    story.at("2026-12-10 09:00").record(corrected(*TWO_HOURS, "up"))
    of_day = ["TargetStateChanged", "TargetStateChanged", "DowntimeCorrected"]
    assert types(story, "target", "app", first="2026-11-10", last="2026-11-10") == of_day
    assert types(story, "target", "app", first="2026-12") == ["DowntimeCorrected"]
    assert types(story, "target", "app", first="2026-11-02", last="2026-11-10T12:59:59Z") == []
    assert types(story, first="2026-11", last="2026-11", types=("month",)) == ["MonthClosed", "MonthClosed"]


def test_a_range_has_the_state_that_lasted_into_it_and_the_withdrawal_of_what_it_has():
    story = november(TWO_HOURS)
    story.record(excluded(*TWO_HOURS))
    story.at("2026-12-05 09:00").record(withdrawn("2026-12-05 09:00"))
    within = {"first": "2026-11-10T13:30:00Z", "last": "2026-11-10T14:30:00Z"}
    assert types(story, **within, types=("state", "exclu")) == [
        "TargetStateChanged",
        "DowntimeExcluded",
        "ExclusionWithdrawn",
    ]


def test_a_customer_has_only_the_exclusions_that_have_ever_applied_to_them():
    story = november(TWO_HOURS)
    story.record(excluded(*TWO_HOURS, "S-9", id="other"), withdrawn("2026-12-01 09:00", "other"))
    story.record(excluded(*TWO_HOURS, id="narrowed"), excluded(*TWO_HOURS, "S-9", id="narrowed"))
    story.record(excluded(*TWO_HOURS, "S-1", "S-9", id="own"))
    own = [one.event["exclusion"] for one in listed(story, types=("exclu",))]
    assert own == ["narrowed", "narrowed", "own"]
    assert len(listed(story, "target", "app", types=("exclu",))) == 5


def test_a_ticket_has_the_rejected_events_that_name_it_under_any_account():
    story = dispute()
    story.record(answered("2026-11-10 14:30", account="A-9"), answered("2026-11-10 14:30", "T-9"))
    story.record(logged(-5, "2026-11-10 14:30"), b'{"type":5,"account":"A-1"}')
    assert types(story, "ticket", "T-1", types=("rejected",)) == ["FirstResponseSent", "WorkLogged"]
    assert (types(story, "ticket", "T-9"), types(story)[-1]) == (["FirstResponseSent"], "5")


def test_an_event_with_a_deeply_nested_extra_field_can_be_listed():
    story, nested = november(), b"[" * 300 + b"]" * 300
    story.record(encode(state("2026-12-01 00:00", "down"))[:-1] + b',"at2":{"x":1},"extra":%b}' % nested)
    last = listed(story, "target", "app")[-1]
    assert (last.rejection, sentence(last)) == (None, "app: Down from 1 Dec 2026, 00:00.")
    assert json.loads(last.model_dump_json())["event"]["at2"] == {"x": 1}


def test_a_repeated_entry_is_listed_once_and_a_rejected_one_says_why():
    story, source = november(), events.Source("ticket.events", 2, 17)
    story.record(*[opened("2026-12-01 00:00")] * 2, source=source)
    story.record(answered("2026-12-01 00:00", "T-9"), b'{"type":"TicketClosed","account":"A-1","at":[1]}')
    first, unknown, invalid = listed(story, types=("TicketOpened", "rejected"))
    assert (first.source, first.rejection) == ("ticket.events/2/17", None)
    assert sentence(unknown).endswith(
        "without effect: Answered 1 Dec 2026, 00:00. (ticket T-9 was never opened)"
    )
    assert "Invalid event TicketClosed." in sentence(invalid)
    assert listed(story, first="2020-01", last="2020-02") == []


def test_an_input_names_its_author_its_producer_and_its_reason():
    story, replica = Story().at("2026-11-01 00:00"), JournalReplica()
    votes = (events.Evidence("tcp:443", place, "refused") for place in ("bern", "sion"))
    story.record(
        started(), replace(state("2026-11-01 00:00", "down"), because=(*votes,)), corrected(*TWO_HOURS, "up")
    )
    headers = [{"author": "bruno", "producer": "/acme/crm"}, {"origin": "probe.results/0/7/0"}, {}]
    for offset, (entry, its) in enumerate(zip(story.entries, headers, strict=True)):
        replica.apply(0, offset, entry, Record(0, offset, 0, None, entry, its))
    replica.problem = None
    found = (one for one in list_events(replica, Selection("account", "A-1"))[1] if one.kind == "input")
    assert [(one.author, one.producer, one.reason) for one in found] == [
        ("bruno", "/acme/crm", None),
        (None, "probe", "refused"),
        ("staff-7", None, "checked by hand"),
    ]


@pytest.mark.parametrize(
    ("selection", "error", "message"),
    [
        ({"name": "A-9"}, NotFound, "knows no account A-9"),
        ({"kind": "target", "name": "ap"}, NotFound, "knows no target ap"),
        ({"kind": "ticket", "name": "T-9"}, NotFound, "knows no ticket T-9"),
        ({"types": ("invoice",)}, InvalidRequest, "use one of .*TicketOpened"),
        ({"first": "yesterday"}, InvalidRequest, "write a time like"),
        ({"first": "2026-12", "last": "2026-11-30"}, InvalidRequest, "swap its ends"),
    ],
)
def test_what_cannot_be_listed_is_refused(selection, error, message):
    with pytest.raises(error, match=message):
        listed(dispute(), **selection)


def test_every_type_of_event_has_a_sentence():
    unlisted = {"TargetDeclared", "ProbeResults", "ProbeResult", "TargetsObserved", "TargetObserved"}
    unlisted |= {"ClockAdvanced", "RulesCorrected", "EventRejected", "DeadlineLifted"}
    names = {one.__name__.rstrip("V23") for one in get_args(events.Event | events.EmittedEvent)}
    worded = {key.split("_")[1] for key in staff_locale("en").translations if key.startswith("event_")}
    assert names - unlisted <= worded


@pytest.mark.parametrize("make_history", [plan_support_history, exclusion_history, v3_history, v5_history])
def test_in_random_histories_an_account_has_exactly_its_results_also_once_they_are_packed(
    make_history, monkeypatch
):
    monkeypatch.setattr(event_index, "_UNPACKED_BYTES", 3_000)
    for seed in range(tries(16)):
        story = record_all(lines_of(make_history(seed)))
        for account in {one.account for one in story.projection.history.subscriptions.values()}:
            found = listed(story, name=account)
            emitted = [encode(one) for one in story.emitted if getattr(one, "account", None) == account]
            assert [encode(one.event) for one in found if one.kind == "result"] == emitted
            assert all(sentence(one, LANGUAGES[seed % 4]) for one in found)


@pytest.fixture
def served():
    with serve_status(event_routes(replica_of(dispute()))):
        yield


@pytest.mark.parametrize("newest_first", [False, True])
def test_pages_keep_their_filters_and_neither_repeat_nor_skip_an_event(served, newest_first):
    query = {"account": "A-1", "type": ["response", "state"], "newest_first": newest_first}
    paged = [one for page in STATUS.read_pages(LIST_EVENTS, limit=1, **query) for one in page.events]
    whole = STATUS.call(LIST_EVENTS, **query).events
    assert (paged, len(whole), whole[0].position) == (whole, 8, "0/6/0" if newest_first else "0/1")
    for wrong in ({}, {"account": "A-1", "ticket": "T-1"}, {"account": "A-1", "after": "x"}):
        with pytest.raises(RequestRefused) as refusal:
            STATUS.call(LIST_EVENTS, **wrong)
        assert refusal.value.status == 422


def test_the_command_prints_sentences_or_lines_of_json(served):
    def run(*options):
        return CliRunner().invoke(app, ["events", *options])

    header, *rows = run(
        "--target", "app", "--from", "10.11.2026", "--to", "November 2026"
    ).stdout.splitlines()
    assert "Europe/Zurich" in header
    assert (
        " ".join(rows[0].split())
        == "2026-11-10 14:02:00+01:00 0/2 TargetStateChanged app: Down from 10 Nov 2026, 14:00."
    )
    lines = run("--ticket", "T-1", "--last", "2", "--json").stdout.splitlines()
    assert [json.loads(one)["event"]["type"] for one in lines] == ["FirstResponseSent", "ResponseLate"]
    assert run("--account", "A-1", "--type", "credit").stderr == "No event matches.\n"
    assert run().exit_code == run("--account", "A-1", "--target", "app").exit_code == 2
