"""Support polls an imitation of Zendesk."""

import asyncio
import os
import signal
import subprocess
import sys
import threading

import pytest
from msgspec.structs import replace

from garant.time import DAY, MINUTE
from services.support import metrics
from services.support.conditions import _find_in_tickets
from services.support.gauges import update_poll_gauge
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.apply_ticket import apply_ticket
from services.support.tickets.help_desks.polling import poll_desk, poll_help_desks
from services.support.tickets.help_desks.zendesk.diagnosis import diagnose
from services.support.tickets.help_desks.zendesk.source import Source
from shared.database import write_transaction
from tests.kit.waiting import eventually
from tests.services.support.kit.basics import add_subscription
from tests.services.support.kit.fixtures import api_clock, clock, database, engine, http, url
from tests.services.support.kit.zendesk_tickets import (
    AGENT,
    CUSTOMER,
    Ticket,
    chat_with_ai_agent,
    downgrade,
    escalate,
    message,
)
from tests.system.connectors.zendesk_account import LOGIN, ZendeskAccount
from tests.system.connectors.zendesk_openapi import load_checker

__all__ = ["api_clock", "clock", "database", "engine", "http", "url"]

pytestmark = pytest.mark.slow

EXPORT = "incremental/tickets/cursor"
UPDATES = {
    "07:05": {"priority": "urgent"},
    "07:20": {"author": AGENT, "seconds": 600, "priority": "low"},
    "07:25": {"tags": ["kind_account"]},
    "07:30": {"status": "solved"},
    "07:40": {"author": CUSTOMER, "status": "open"},
    "07:50": {"status": "solved", "seconds": 900},
}
EVENTS = [
    *("07:00 TicketOpened moderate", "07:05 SeverityChanged down", "07:20 FirstResponseSent"),
    *("07:20 SeverityChanged limited", "07:20 WorkLogged 10", "07:25 TicketClassified", "07:30 TicketClosed"),
    *("07:40 TicketReopened", "07:50 TicketClosed", "07:50 WorkLogged 5"),
]


@pytest.fixture(scope="session")
def check(tmp_path_factory):
    with load_checker(tmp_path_factory.mktemp("zendesk")) as check:
        yield check


@pytest.fixture(scope="module")
def api_settings():
    return SupportSettings(zendesk_url="http://127.0.0.1")  # the API sends nothing there


@pytest.fixture
def zendesk(check, clock):
    with ZendeskAccount(check, clock) as account:
        threading.Thread(target=account.serve_forever, args=(0.01,)).start()
        yield account
        account.shutdown()
    assert not account.departures, account.departures[0]


def configure(zendesk, **more):
    values = {"url": zendesk.url, "client_id": "garant", "client_secret": LOGIN["client_secret"]}
    return {f"zendesk_{name}": value for name, value in (values | {"since": "2026-11-27"} | more).items()}


@pytest.fixture
def poll(engine, zendesk, clock):
    """Saves tickets and polls once, as after a restart. Returns the pauses (s)."""

    def poll(*tickets, **more):
        zendesk.save(*tickets)
        settings, pauses = SupportSettings(**configure(zendesk, **more)), []
        poll_desk(engine, settings, "zendesk", Source(settings, pauses.append), clock)
        return pauses

    return poll


def history(http, ticket="zendesk-1"):
    def describe(event):
        time, detail = event.get("at") or event["received_at"], event.get("severity") or event.get("minutes")
        return f"{time[11:16]} {event['type']} {detail or ''}".strip()

    return sorted(describe(row["event"]) for row in http.get(f"/tickets/{ticket}").json()["events"])


def accounts(http):
    return {
        one["ticket"]: one["account"] for one in http.get("/tickets").json() if one["status"] != "withdrawn"
    }


def finish(ticket):
    for time, update in UPDATES.items():
        ticket.update(time, **update)
    return ticket


@pytest.mark.parametrize("heard", [UPDATES, ["07:50"]], ids=["all", "most are lost"])
def test_each_event_is_recorded_once_with_its_own_time(zendesk, poll, http, heard):
    poll(ticket := Ticket())
    for time, update in UPDATES.items():
        ticket.update(time, **update)
        if time in heard:
            poll(ticket)
    assert history(http) == EVENTS
    zendesk.export += zendesk.export[::-1]
    poll()
    assert history(http) == EVENTS
    types = [one["event"]["type"] for one in http.get("/tickets/zendesk-1").json()["events"]]
    assert types[1:4] == ["SeverityChanged", "FirstResponseSent", "SeverityChanged"]


def test_a_kill_within_a_page_loses_and_doubles_nothing(engine, zendesk, poll, http):
    zendesk.save(*(finish(Ticket(id)) for id in range(1, 6)))
    program = f"""
from services.support.tickets.help_desks.polling import SupportSettings, poll_desk
from services.support.tickets.help_desks.zendesk.source import Source
from services.support.tables import SUPPORT_DATABASE
from shared.database import open_engine
engine = open_engine({engine.url.render_as_string(hide_password=False)!r}, SUPPORT_DATABASE)
settings = SupportSettings(**{configure(zendesk)})
poll_desk(engine, settings, "zendesk", Source(settings, lambda _: None), lambda: {zendesk.clock()})
"""
    environment = os.environ | {"GARANT_FAILPOINTS": "help_desk.applying:4"}
    assert subprocess.call([sys.executable, "-c", program], env=environment) == -signal.SIGKILL
    assert len(accounts(http)) == 3
    assert 12 in poll()
    assert [zendesk.paths.count(f"tickets/{id}") for id in range(1, 6)] == [1, 1, 2, 2, 1]
    for id in range(1, 6):
        assert history(http, f"zendesk-{id}") == ["07:00 TicketOpened down", *EVENTS[2:]]


def test_old_tickets_come_only_on_request_and_the_last_minute_comes_later(poll, http, clock):
    poll(Ticket(1).update("08:58", AGENT), Ticket(2, "09:00"), since=None)
    assert accounts(http) == {}
    clock.now += MINUTE
    poll(since=None)
    assert set(accounts(http)) == {"zendesk-2"}
    poll()
    assert set(accounts(http)) == {"zendesk-1", "zendesk-2"}


def test_tickets_follow_the_match_of_their_organization_with_their_own_times(engine, poll, http):
    add_subscription(engine)
    add_subscription(engine, "S-2", "A-2")
    poll(finish(Ticket(1)), second := Ticket(2), Ticket(3, organization_id=8))
    assert [one["waiting"] for one in http.get("/organizations").json()] == [2, 1, 0]
    assert http.get("/help-desks").json()["unmatched"] == 2
    for id, account, status in ((6, "A-1", 404), (7, "A-9", 422), (7, "A-1", 204), (8, "unknown", 204)) * 2:
        assert http.put(f"/organizations/zendesk-{id}", json={"account": account}).status_code == status
    assert http.get("/help-desks").json()["unmatched"] == 0
    assert history(http, "zendesk-1.2") == ["07:00 TicketOpened down", *EVENTS[2:5], *EVENTS[6:]]
    poll(second.update("08:00", organization_id=9), Ticket(4))
    http.put("/organizations/zendesk-9", json={"account": "A-2"})
    assert accounts(http) == {
        "zendesk-1.2": "A-1",
        "zendesk-2.3": "A-2",
        "zendesk-3": "unknown",
        "zendesk-4": "A-1",
    }
    poll(second.update("08:10", organization_id=7))
    assert accounts(http)["zendesk-2.4"] == "A-1"


def test_a_deleted_ticket_is_withdrawn_unless_it_was_answered(poll, http):
    spam, answered = Ticket(1), Ticket(2, from_messaging_channel=True)
    answered.conversation = [message("07:10", "agent")]
    poll(spam, answered)
    poll(*(one.update("08:00", status="deleted", subject="SCRUBBED") for one in (spam, answered, Ticket(3))))
    assert history(http)[1:] == ["08:00 TicketWithdrawn"]
    assert history(http, "zendesk-2")[1:] == ["07:10 FirstResponseSent", "08:00 TicketClosed"]
    poll(Ticket(1, "08:30"))  # the same number, as after a change from the sandbox
    assert set(accounts(http)) == {"zendesk-2", "zendesk-1.2"}


def conditions(engine, settings, clock):
    with engine.connect() as connection:
        return {name for name, _ in _find_in_tickets(connection, settings, clock())}


def uncertain(http):
    return http.get("/help-desks").json()["polls"][0]["uncertain_tickets"]


@pytest.mark.parametrize("is_known", [False, True], ids=["first read", "read again"])
def test_an_agent_who_has_left_keeps_their_responses_and_asks_nothing(zendesk, poll, http, clock, is_known):
    tickets = [
        Ticket(1).update("07:20", AGENT, assignee_id=AGENT),
        Ticket(2).update("07:20", AGENT),
        Ticket(3, author=AGENT),
        Ticket(4, author=AGENT, requester_id=AGENT, assignee_id=AGENT),
        Ticket(5, author=AGENT, requester_id=AGENT),
    ]
    if is_known:
        poll(*tickets)
    zendesk.users = downgrade()
    poll(*tickets)
    assert set(accounts(http)) == {"zendesk-1", "zendesk-2"}
    assert history(http) == history(http, "zendesk-2") == [EVENTS[0], "07:20 FirstResponseSent"]
    assert uncertain(http) == ["5"]
    assert zendesk.paths.count(f"users/{AGENT}/related") == 1
    clock.now += 7 * DAY
    assert uncertain(http) == []


def test_a_conversation_with_an_ai_agent_becomes_a_ticket_at_the_escalation(poll, http):
    poll(ticket := chat_with_ai_agent())
    assert accounts(http) == {}
    ticket.conversation.append(message("07:50", "agent", AGENT))
    poll(escalate(ticket, "07:40"))
    assert history(http) == ["07:40 TicketOpened moderate", "07:50 FirstResponseSent"]
    assert uncertain(http) == []


def test_reading_again_adds_a_missed_response_and_reports_a_wrong_receipt(engine, zendesk, poll, http, clock):
    poll(Ticket(1, assignee_id=AGENT).update("07:20", AGENT), Ticket(2, author=AGENT), since=None)
    zendesk.users, settings = downgrade(), SupportSettings(**configure(zendesk))
    with write_transaction(engine) as connection:
        for number in "12":  # as 0.3.0 read them
            ticket = Source(settings, lambda _: None).read_ticket(number)
            misread = replace(ticket, received_at=ticket.closings[0][0], responses=[])
            apply_ticket(connection, settings, misread, clock)
    poll()
    assert history(http) == [EVENTS[0], "07:20 FirstResponseSent"]
    assert (history(http, "zendesk-2"), uncertain(http)) == (EVENTS[:1], ["2"])
    assert "help_desk_uncertain" in conditions(engine, settings, clock)


def test_a_rate_limit_is_waited_out_and_an_expired_token_is_replaced(zendesk, poll, http):
    zendesk.faults = {EXPORT: [429], "tickets/1/audits": [429, 429]}
    assert poll(Ticket()).count(42) == 3
    assert history(http) == EVENTS[:1]
    source = Source(SupportSettings(**configure(zendesk)), lambda _: None)
    before, zendesk.access = source.read_ticket("1"), "second"
    assert source.read_ticket("1") == before


def test_a_ticket_that_fails_holds_up_no_other_and_is_reported_until_it_is_read(
    engine, zendesk, poll, http, clock, api_settings
):
    zendesk.faults = {"tickets/1/audits": [302, 500]}
    poll(Ticket(1), Ticket(2))
    assert not http.get("/help-desks").json()["polls"][0]["is_failing"]
    clock.now += 11 * MINUTE
    poll()
    (status,) = http.get("/help-desks").json()["polls"]
    assert (status["is_failing"], status["problem"][:9], *accounts(http)) == (True, "ticket 1:", "zendesk-2")
    assert "help_desk_failing" in conditions(engine, api_settings, clock)
    update_poll_gauge(engine, api_settings, clock())
    assert (
        metrics.REGISTRY.get_sample_value("garant_support_help_desk_behind_seconds", {"desk": "zendesk"})
        == 660
    )
    poll()
    assert not http.get("/help-desks").json()["polls"][0]["is_failing"]
    assert "help_desk_failing" not in conditions(engine, api_settings, clock)
    assert history(http) == EVENTS[:1]
    assert "/elsewhere" not in zendesk.paths


def test_the_service_polls_and_stops_during_a_pause(engine, zendesk, clock):
    async def run():
        settings, may_ingest = SupportSettings(**configure(zendesk)), asyncio.Event()
        may_ingest.set()
        task = asyncio.create_task(poll_help_desks(engine, settings, clock, may_ingest))
        await asyncio.to_thread(eventually, lambda: zendesk.paths)
        task.cancel()
        await asyncio.wait([task])

    zendesk.faults = {EXPORT: [429]}
    asyncio.run(run())  # it waits for the polling thread
    assert zendesk.paths == [EXPORT]


def test_the_check_says_what_to_change(engine, zendesk, poll, clock):
    def check(*faults, **more):
        zendesk.faults, database = {EXPORT: list(faults)}, engine.url.render_as_string(hide_password=False)
        return ": ".join(diagnose(SupportSettings(**configure(zendesk, **more)), database, clock)[-1])

    assert check().startswith("ok")
    assert "ZENDESK_CLIENT_SECRET" in check(client_secret=LOGIN["client_secret"][1:])
    assert "must belong to an admin" in check(403)
    assert check(429) == "warning: Zendesk asks for a pause: try again in 42 s"
    assert "Time Tracking app" in check(time_field="Hours")
    poll(Ticket(tags=["kind_other"]))
    assert "unknown severity or kind" in check()


@pytest.mark.parametrize(("query", "more"), [({"page": "1"}, {}), ({}, {"id": "1"}), ({}, {"colour": "red"})])
def test_a_departure_from_the_openapi_file_is_noticed(check, query, more):
    with pytest.raises(ValueError, match="1 validation error"):
        check("GET", "/api/v2/tickets/1", query, 200, {"ticket": Ticket().now | more})
