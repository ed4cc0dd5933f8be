"""Zammad's webhooks: what its tickets and articles become here, however often and in whatever order."""

from __future__ import annotations

import hmac
import itertools
import json
from typing import Any

import httpx2 as httpx
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from pydantic import SecretStr
from sqlalchemy import Engine, select

from garant.time import DAY, MINUTE
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails, tickets
from services.support.tickets.help_desks.zammad.diagnosis import diagnose
from shared.database import read_transaction
from tests.services.support.kit.basics import SetClock, add_subscription, set_deadline
from tests.services.support.kit.restoring import dump_tables, restore

SECRET = "zammad-and-garant"  # noqa: S105 - a test's

USER = {
    "id": 3,
    "active": True,
    "email": "emma@garant.example",
    "firstname": "Emma",
    "lastname": "Taylor",
    "roles": ["Agent"],
    "organization": "Garant",
}
NUMBERS = itertools.count(20_000)


def payload(ticket: dict[str, Any] | None = None, article: dict[str, Any] | None = None) -> dict[str, Any]:
    """What Zammad 6 posts by default (its manual's example, shortened), with changes."""
    return {
        "ticket": {
            "id": 81,
            "number": "10081",
            "title": "Export vide",
            "state": "open",
            "priority": {"id": 2, "name": "2 normal", "default_create": True, "note": None},
            "create_article_sender": "Customer",
            "created_at": "2026-11-27T07:34:35.282Z",
            "updated_at": "2026-11-27T07:34:35.333Z",
            "customer": {
                **USER,
                "id": 8,
                "email": "Emilie@Example.ch",
                "organization": "Awesome Customer Inc.",
            },
            "organization": {"id": 3, "name": "Awesome Customer Inc.", "members": ["emilie@example.ch"]},
            "owner": USER,
            "garant_kind": None,
            **(ticket or {}),
        },
        "article": {
            "id": 104,
            "ticket_id": 81,
            "sender": "Customer",
            "type": "email",
            "internal": False,
            "from": "Emilie Dupont <emilie@example.ch>",
            "body": "L'export est vide.<br>",
            "created_at": "2026-11-27T07:34:35.318Z",
            "created_by": USER,
            "attachments": [],
            "accounted_time": 0,
            **(article or {}),
        },
    }


ANSWER = payload(
    {"updated_at": "2026-11-27T08:00:01.000Z", "article_count": 2},
    {
        "id": 105,
        "sender": "Agent",
        "created_at": "2026-11-27T08:00:00.500Z",
        "accounted_time": 25,
        "body": "C'est réparé.",
    },
)
RAISED = payload(
    {
        "updated_at": "2026-11-27T08:05:00.000Z",
        "priority": {"id": 3, "name": "3 high"},
        "tags": ["vip", "kind:account"],
    }
)
CLOSED = payload({"updated_at": "2026-11-27T08:10:00.000Z", "state": "closed", "tags": "kind:account"})
AGAIN = payload({"updated_at": "2026-11-27T08:20:00.000Z", "state": "open", "tags": ["kind:account"]})


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("GARANT_SUPPORT_ZAMMAD_ACCOUNTS", '{"Awesome Customer Inc.": "A-7"}')
        return SupportSettings(zammad_secret=SecretStr(SECRET))


def post(http: httpx.Client, body: object, secret: str = SECRET) -> httpx.Response:
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    signature = "sha1=" + hmac.new(secret.encode(), data, "sha1").hexdigest()
    headers = {
        "X-Hub-Signature": signature,
        "Content-Type": "application/json; charset=utf-8",
        "Authorization": "",
    }
    return http.post("/zammad", content=data, headers=headers)


def deliver(http: httpx.Client, body: object) -> list[str]:
    """Post a delivery; returns the names of the events that were recorded."""
    response = post(http, body)
    assert response.status_code == 200, response.text
    return list(response.json()["events"])


def read_ticket(http: httpx.Client) -> dict[str, Any]:
    return dict(http.get("/tickets/zammad-10081").json())


def test_a_customers_ticket_is_opened_answered_worked_on_classified_closed_and_opened_again(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine, "S-7", "A-7")
    assert deliver(http, payload()) == ["TicketOpened"]
    ticket = read_ticket(http)
    assert {
        name: ticket[name] for name in ("account", "subscription", "severity", "kind", "received_at")
    } == {
        "account": "A-7",
        "subscription": "S-7",
        "severity": "moderate",
        "kind": "unclassified",
        "received_at": "2026-11-27T07:34:35.282Z",
    }
    assert ticket["subject"] == "Export vide"
    assert deliver(http, ANSWER) == ["FirstResponseSent", "WorkLogged"]
    assert deliver(http, RAISED) == ["SeverityChanged", "TicketClassified"]
    assert deliver(http, CLOSED) == ["SeverityChanged", "TicketClosed"]
    assert deliver(http, AGAIN) == ["TicketReopened"]
    ticket = read_ticket(http)
    assert ticket["responded_at"] == "2026-11-27T08:00:00.500Z"
    assert ticket["work"] == [
        {"entry": "zammad-105", "minutes": 25, "at": "2026-11-27T08:00:00.500Z", "description": None}
    ]
    assert (ticket["kind"], ticket["status"]) == ("account", "open")
    with read_transaction(engine) as connection:
        assert connection.execute(select(outgoing_emails.c.id)).all() == []


def test_the_customer_is_found_by_address_before_the_organization(engine: Engine, http: httpx.Client) -> None:
    add_subscription(engine)
    person = {"account": "A-1", "addresses": ["emilie@example.ch"], "language": "de"}
    http.put("/contacts/C-1", json=person)
    deliver(http, payload())
    ticket = read_ticket(http)
    assert (ticket["account"], ticket["contact"], ticket["language"], ticket["subscription"]) == (
        "A-1",
        "C-1",
        "de",
        "S-1",
    )


def test_a_match_moves_the_tickets_of_all_but_contacts_and_acknowledges_none(engine, http):
    add_subscription(engine)
    http.put("/contacts/C-2", json={"account": "A-2", "addresses": ["emilie@example.ch"], "language": "de"})
    deliver(http, payload({"customer": {}}))
    deliver(http, payload({"id": 82, "number": "10082"}))
    (listed,) = http.get("/organizations").json()
    assert (listed["account"], listed["contacts_account"]) == ("A-7", "A-2")
    http.put(f"/organizations/{listed['organization']}", json={"account": "A-1"}).raise_for_status()
    assert deliver(http, payload({"customer": {}})) == []
    assert [one["ticket"] for one in http.get("/tickets").json() if not one["subject"]] == ["zammad-10081"]
    with read_transaction(engine) as connection:
        rows = connection.execute(select(tickets).filter_by(status="open", acknowledged=True))
        assert {one.ticket: one.account for one in rows} == {"zammad-10081.2": "A-1", "zammad-10082": "A-2"}


def test_somebody_without_an_account_is_accepted_as_unknown(http: httpx.Client) -> None:
    deliver(http, payload({"organization": None, "customer": {"id": 9, "email": None}}))
    assert (read_ticket(http)["account"], read_ticket(http)["subscription"]) == ("unknown", None)


@pytest.mark.parametrize(
    ("article", "events"),
    [
        ({"internal": True}, []),
        ({"type": "note"}, []),
        ({"sender": "System"}, []),
        ({"sender": "Customer"}, []),
        ({"type": "phone"}, ["FirstResponseSent"]),
        ({"type": "web"}, ["FirstResponseSent"]),
        ({"internal": True, "accounted_time": 5}, ["WorkLogged"]),
        ({"created_at": "2026-11-27T07:00:00.000Z"}, []),
    ],
)
def test_only_an_agents_article_that_reaches_the_customer_is_a_response(
    http: httpx.Client, article: dict[str, Any], events: list[str]
) -> None:
    ticket = {"number": str(next(NUMBERS))}
    deliver(http, payload(ticket))
    answer = {"id": 105, "sender": "Agent", "created_at": "2026-11-27T08:00:00.500Z", **article}
    assert deliver(http, payload(ticket, answer)) == events


def test_tags_come_before_priority_and_a_field_of_the_ticket_says_the_kind(http: httpx.Client) -> None:
    deliver(http, payload({"tags": ["severity:down"], "garant_kind": "bug", "priority": {"name": "1 low"}}))
    assert (read_ticket(http)["severity"], read_ticket(http)["kind"]) == ("down", "bug")


def test_time_that_is_accounted_again_corrects_the_entry_and_keeps_its_date(http: httpx.Client) -> None:
    deliver(http, payload())
    deliver(http, ANSWER)
    article = {**ANSWER["article"], "accounted_time": 40}
    later = {**ANSWER["ticket"], "updated_at": "2026-11-27T08:30:00.000Z"}
    assert deliver(http, {"ticket": later, "article": article}) == ["WorkCorrected"]
    assert deliver(http, ANSWER) == []
    assert read_ticket(http)["work"] == [
        {"entry": "zammad-105", "minutes": 40, "at": "2026-11-27T08:00:00.500Z", "description": None}
    ]


def test_a_ticket_that_an_agent_began_is_opened_once_the_customer_writes(http: httpx.Client) -> None:
    began = {"create_article_sender": "Agent"}
    first = post(http, payload(began, {"sender": "Agent"})).json()
    assert (first["ticket"], first["events"]) == (None, [])
    assert deliver(http, payload(began, {"id": 106, "created_at": "2026-11-27T08:40:00.000Z"})) == [
        "TicketOpened"
    ]
    assert read_ticket(http)["received_at"] == "2026-11-27T08:40:00.000Z"


def test_deliveries_about_a_ticket_that_was_reassigned_reach_the_new_one(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    deliver(http, payload({"organization": None}))
    new = http.post("/tickets/zammad-10081/assign", json={"account": "A-1"}).json()["ticket"]
    assert deliver(http, ANSWER) == ["FirstResponseSent", "WorkLogged"]
    assert deliver(http, CLOSED) == ["TicketClassified", "TicketClosed"]
    ticket = http.get(f"/tickets/{new}").json()
    assert (ticket["account"], ticket["status"], ticket["work"][0]["minutes"]) == ("A-1", "closed", 25)
    assert read_ticket(http)["status"] == "withdrawn"


def test_of_a_merged_ticket_what_people_write_reaches_the_one_that_stayed_but_neither_state_nor_severity(
    engine: Engine, http: httpx.Client
) -> None:
    other = {"id": 82, "number": "10082", "priority": {"id": 3, "name": "3 high"}}
    deliver(http, payload())
    deliver(http, payload(other, {"id": 204}))
    set_deadline(engine, "zammad-10082", "2026-11-27T10:00:00.000Z", None)
    set_deadline(engine, "zammad-10081", "2026-11-27T12:00:00.000Z", None)
    merged = http.post("/tickets/zammad-10081/merge", json={"ticket": "zammad-10082"}).json()
    assert merged["ticket"] == "zammad-10082"
    assert deliver(http, ANSWER) == ["FirstResponseSent", "WorkLogged"]
    assert deliver(http, CLOSED) == []
    assert http.get("/tickets/zammad-10082").json()["status"] == "open"

    http.post("/tickets/zammad-10082/close", json={"at": "2026-11-27T08:15:00.000Z"})
    assert deliver(http, AGAIN) == []  # with an article from before
    wrote = {"id": 106, "created_at": "2026-11-27T08:30:00.000Z"}
    written = payload({"updated_at": "2026-11-27T08:30:01.000Z"}, wrote)
    assert deliver(http, written) == ["TicketReopened"]
    http.post("/tickets/zammad-10082/close", json={"at": "2026-11-27T08:45:00.000Z"})
    assert deliver(http, written) == []


def test_a_trigger_without_an_article_is_accepted_as_well(http: httpx.Client) -> None:
    assert deliver(http, {**payload(), "article": {}}) == ["TicketOpened"]
    assert deliver(http, {"ticket": CLOSED["ticket"]}) == ["TicketClassified", "TicketClosed"]


def test_a_signature_that_does_not_fit_is_refused(http: httpx.Client) -> None:
    wrong = post(http, payload(), "another")
    assert (wrong.status_code, "GARANT_SUPPORT_ZAMMAD_SECRET" in wrong.json()["detail"]) == (401, True)
    assert http.post("/zammad", json=payload()).status_code == 401
    changed = json.dumps(payload()).encode()
    signature = "sha1=" + hmac.new(SECRET.encode(), changed, "sha1").hexdigest()
    answer = http.post("/zammad", content=changed + b" ", headers={"X-Hub-Signature": signature})
    assert answer.status_code == 401
    assert http.get("/tickets").json() == []


@pytest.mark.parametrize(
    ("body", "why"),
    [
        (b"", "body"),
        (b"{", "body"),
        (b"[]", "body"),
        (b"\xff", "body"),
        ({"ticket": "#{ticket.title}"}, "ticket"),
        ({"article": {}}, "ticket"),
        (payload({"number": None}), "ticket.number"),
        (payload({"number": "1/../2"}), "ticket.number"),
        (payload({"id": "x"}), "ticket.id"),
        (payload({"created_at": "yesterday"}), "ticket.created_at"),
        (payload({"created_at": "2096-11-27T07:34:35.282Z"}), "future"),
        (payload(article={"accounted_time": -1}), "article.accounted_time"),
        (payload(article={"created_at": None}), "article.created_at"),
    ],
)
def test_what_is_not_a_ticket_is_refused_with_the_field_that_is_wrong(
    http: httpx.Client, body: object, why: str
) -> None:
    response = post(http, body)
    assert (response.status_code, why in response.json()["detail"]) == (422, True), response.text
    assert not [one for one in http.get("/tickets").json() if one["ticket"] == "zammad-10081"]


@pytest.mark.slow
def test_deliveries_have_the_same_effect_in_whatever_order_they_come(http: httpx.Client) -> None:
    deliveries = [payload(), ANSWER, RAISED, CLOSED, AGAIN]
    names = ("account", "severity", "kind", "status", "responded_at", "work", "received_at")

    def deliver_in_order(order: list[int]) -> dict[str, Any]:
        number = str(next(NUMBERS))
        for index in order:
            ticket = {**deliveries[index]["ticket"], "number": number}
            deliver(http, {"ticket": ticket, "article": deliveries[index]["article"]})
        ticket = http.get(f"/tickets/zammad-{number}").json()
        return {name: ticket[name] for name in names}

    expected = deliver_in_order([0, 1, 2, 3, 4])
    assert (expected["status"], expected["kind"]) == ("open", "account")

    @settings(max_examples=12, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.permutations(range(5)), st.lists(st.integers(0, 4), max_size=3))
    def check(order: list[int], repeated: list[int]) -> None:
        assert deliver_in_order([*order, *repeated]) == expected

    check()


def at(time: str) -> str:
    return f"2026-11-27T{time}:00.000Z"


ANSWERED = {"first_response_at": at("08:00"), "last_contact_agent_at": at("08:00")}
HISTORY = [
    payload({"last_contact_customer_at": "2026-11-27T07:34:35.318Z"}),
    payload(
        {**ANSWERED, "updated_at": at("08:00"), "time_unit": "25.0"},
        {"id": 105, "sender": "Agent", "created_at": at("08:00"), "accounted_time": 25},
    ),
    payload(
        {**ANSWERED, "updated_at": at("08:10"), "time_unit": "35.5"},
        {"id": 106, "sender": "Agent", "type": "note", "created_at": at("08:10"), "accounted_time": 10},
    ),
    {
        "ticket": payload(
            {**ANSWERED, "updated_at": at("08:30"), "time_unit": "35.5", "state": "closed"}
            | {"close_at": at("08:20"), "last_close_at": at("08:20")}
        )["ticket"],
        "article": {},
    },
]


def summarise(ticket: dict[str, Any]) -> tuple[Any, ...]:
    minutes = sum(one["minutes"] for one in ticket["work"])
    closings = [one["event"]["at"] for one in ticket["events"] if one["event"]["type"] == "TicketClosed"]
    return ticket["received_at"], ticket["responded_at"], minutes, ticket["status"], *closings


@pytest.mark.parametrize("order", [(3,), (0, 3), (1, 3), (3, 2, 1, 0), (2, 0, 3, 1), (0, 2, 1, 3)])
def test_a_later_delivery_makes_good_the_lost_ones_once(http: httpx.Client, order: tuple[int, ...]) -> None:
    for one in order:
        deliver(http, HISTORY[one])
    assert summarise(read_ticket(http)) == (
        "2026-11-27T07:34:35.282Z",
        at("08:00"),
        36,
        "closed",
        at("08:20"),
    )
    assert [deliver(http, HISTORY[one]) for one in order] == [[]] * len(order)


def test_a_response_that_was_lost_is_recorded_after_the_deadline_was_missed(
    engine: Engine, http: httpx.Client
) -> None:
    deliver(http, payload())
    set_deadline(engine, "zammad-10081", at("08:05"), None, response="missed")
    nudge = {**ANSWERED, "updated_at": at("08:30"), "last_contact_customer_at": at("08:30")}
    assert deliver(http, payload(nudge, {"id": 107, "created_at": at("08:30")})) == ["FirstResponseSent"]
    assert (read_ticket(http)["responded_at"], read_ticket(http)["waiting_for_customer"]) == (
        at("08:00"),
        False,
    )


def test_an_agents_beginning_is_no_response_to_what_the_customer_asks_later(http: httpx.Client) -> None:
    began = {"create_article_sender": "Agent", "first_response_at": "2026-11-27T07:34:35.318Z"}
    asked = {
        **began,
        "last_contact_agent_at": began["first_response_at"],
        "last_contact_customer_at": at("08:00"),
    }
    assert deliver(http, {"ticket": payload(asked)["ticket"]}) == ["TicketOpened"]
    answered = {**asked, "last_contact_agent_at": at("08:20"), "updated_at": at("08:30")}
    assert deliver(http, {"ticket": payload(answered)["ticket"]}) == ["FirstResponseSent"]
    assert summarise(read_ticket(http))[:2] == (at("08:00"), at("08:20"))


def test_time_that_was_deleted_and_a_closing_that_was_undone_are_made_good(http: httpx.Client) -> None:
    deliver(http, HISTORY[1])
    reopened = {"ticket": {**HISTORY[3]["ticket"], "state": "open", "time_unit": "5.0"}}
    assert deliver(http, reopened) == ["WorkCorrected", "TicketClosed", "TicketReopened"]
    assert deliver(http, reopened) == []
    assert summarise(read_ticket(http))[2:] == (5, "open", at("08:20"))


def test_a_second_closing_counts_though_the_reopening_was_not_delivered(http: httpx.Client) -> None:
    deliver(http, HISTORY[3])
    again = {"last_contact_customer_at": at("08:40"), "last_close_at": at("08:45"), "updated_at": at("08:50")}
    assert deliver(http, {"ticket": HISTORY[3]["ticket"] | again}) == ["TicketReopened", "TicketClosed"]
    assert [one["event"]["at"] for one in read_ticket(http)["events"][-2:]] == [at("08:40"), at("08:45")]


def correct(http: httpx.Client, entry: str, minutes: int) -> None:
    correction = {"entry": entry, "minutes": minutes}
    http.post("/tickets/zammad-10081/work/corrections", json=correction).raise_for_status()


def total(units: int, article: dict[str, Any] | None = None) -> dict[str, Any]:
    ticket = {**HISTORY[1]["ticket"], "updated_at": at("08:40"), "time_unit": units}
    return {"ticket": ticket, "article": article}


@pytest.mark.parametrize("minutes", [0, 10, 40])
def test_a_correction_by_staff_outlasts_deliveries_and_a_move(
    engine: Engine, http: httpx.Client, minutes: int
) -> None:
    add_subscription(engine)
    deliver(http, HISTORY[1])
    correct(http, "zammad-105", minutes)
    assert deliver(http, HISTORY[1]) == deliver(http, total(25)) == []
    new = http.post("/tickets/zammad-10081/assign", json={"account": "A-1"}).json()["ticket"]
    for _ in range(2):
        deliver(http, total(35, HISTORY[2]["article"]))
        assert summarise(http.get(f"/tickets/{new}").json())[2] == minutes + 10


@pytest.mark.parametrize(("units", "minutes"), [(40, 25), (20, 10), (10, 10), (4, 4)])
def test_what_staff_took_off_stays_off_once_when_zammad_changes_the_time(
    http: httpx.Client, units: int, minutes: int
) -> None:
    deliver(http, HISTORY[1])
    correct(http, "zammad-105", 10)
    for _ in range(2):
        deliver(http, total(units, {**HISTORY[1]["article"], "accounted_time": units}))
        assert summarise(read_ticket(http))[2] == minutes


def test_a_late_article_does_not_bring_back_what_staff_took_off_the_rest(http: httpx.Client) -> None:
    deliver(http, total(25))
    correct(http, read_ticket(http)["work"][0]["entry"], 5)
    for late in (HISTORY[1], total(25, HISTORY[1]["article"]), total(25)):
        deliver(http, late)
        assert summarise(read_ticket(http))[2] == 5


def test_lost_time_that_staff_have_logged_by_hand_counts_once(http: httpx.Client) -> None:
    deliver(http, payload())
    http.post("/tickets/zammad-10081/work", json={"minutes": 25}).raise_for_status()
    for units, minutes in ((0, 25), (25, 25), (30, 30)):
        deliver(http, total(units))
        assert summarise(read_ticket(http))[2] == minutes


def test_an_article_that_comes_after_a_merge_counts_once(http: httpx.Client) -> None:
    deliver(http, total(25))
    deliver(http, payload({**ANSWERED, "id": 82, "number": "10082"}, {"id": 204}))
    stays = http.post("/tickets/zammad-10081/merge", json={"ticket": "zammad-10082"}).json()["ticket"]
    deliver(http, total(25, HISTORY[1]["article"]))
    assert summarise(http.get(f"/tickets/{stays}").json())[2] == 25


@pytest.mark.parametrize(
    "field", [{"first_response_at": "27.11.2026 09:00"}, {"last_close_at": 0}, {"time_unit": "-5.0"}]
)
def test_a_field_that_only_makes_good_is_passed_over_where_it_cannot_be_read(
    http: httpx.Client, field: dict[str, Any]
) -> None:
    answer = post(http, payload(field)).json()
    assert answer.get("events") == ["TicketOpened"]
    assert ["cannot be read" in one for one in answer["warnings"]] == [True]


def test_the_total_of_one_ticket_takes_nothing_from_another_that_was_merged_with_it(
    engine: Engine, http: httpx.Client
) -> None:
    deliver(http, HISTORY[1])
    other = payload({**ANSWERED, "id": 82, "number": "10082", "time_unit": "7.0"}, {"id": 204})
    deliver(http, other)
    stays = http.post("/tickets/zammad-10081/merge", json={"ticket": "zammad-10082"}).json()["ticket"]
    assert deliver(http, other) == deliver(http, HISTORY[1]) == []
    assert summarise(http.get(f"/tickets/{stays}").json())[2] == 32


@pytest.mark.parametrize(
    ("ticket", "severity", "kind", "warning"),
    [
        ({"garant_severity": "down", "garant_kind": "Account"}, "down", "account", None),
        ({"garant_severity": "", "garant_kind": ["bug"]}, "moderate", "bug", None),
        ({"garant_severity": "limited", "tags": "Severity: Down, kind:bug"}, "down", "bug", None),
        ({"garant_severity": "critical"}, "moderate", "unclassified", "unknown severity"),
        ({"tags": ["severity:limited", "severity:down"]}, "down", "unclassified", "or several"),
        ({"tags": ["kind:account", "kind:bug"]}, "moderate", "bug", "unknown kind, or several"),
        ({"priority": {"name": "4 urgent"}}, "moderate", "unclassified", "ZAMMAD_SEVERITIES"),
        (
            {"tags": "#{ticket.tags / no such method}"},
            "moderate",
            "unclassified",
            "cannot put a ticket's tags",
        ),
        (
            {"state": "solved", "last_close_at": "2026-11-27T07:34:35.330Z"},
            "moderate",
            "unclassified",
            "STATES",
        ),
    ],
)
def test_severity_and_kind_come_from_fields_or_tags_and_what_is_unclear_is_said(
    http: httpx.Client, ticket: dict[str, Any], severity: str, kind: str, warning: str | None
) -> None:
    warnings = post(http, payload(ticket)).json()["warnings"]
    assert (read_ticket(http)["severity"], read_ticket(http)["kind"]) == (severity, kind)
    assert [warning in one for one in warnings] == ([True] if warning else [])


def test_a_custom_payload_is_read_as_zammad_renders_it(http: httpx.Client) -> None:
    times = {"created_at": "2026-11-27 07:34:35 UTC", "updated_at": "2026-11-27 08:00:00 UTC"}
    empty = {"first_response_at": "", "time_unit": "#{ticket.time_unit / no such method}"}
    body = payload({**times, **empty, "tags": ["severity:down"]}, {"id": "#{article.id / no such method}"})
    assert deliver(http, body) == ["TicketOpened"]
    assert summarise(read_ticket(http))[:3] == ("2026-11-27T07:34:35.000Z", None, 0)


def test_the_diagnosis_tells_what_deliveries_have_shown(
    engine: Engine, http: httpx.Client, api_settings: SupportSettings, clock: SetClock
) -> None:
    def warnings(url: str = engine.url.render_as_string(hide_password=False)) -> str:
        return "\n".join(one.text for one in diagnose(api_settings, url, clock) if one.level != "ok")

    assert "was accepted yet" in warnings()
    assert "without a subscription (A-7)" in warnings()
    add_subscription(engine, "S-7", "A-7")
    deliver(http, payload())
    assert warnings() == warnings("") == ""
    clock.now += 2 * MINUTE  # refusals are noted once a minute
    post(http, payload(), "another")
    post(http, b"{}")
    without_field = payload()
    del without_field["ticket"]["garant_kind"]
    deliver(http, without_field)
    for text in ("signature does not fit", "payload was refused", "add the field in Zammad"):
        assert text in warnings()
    clock.now += 8 * DAY
    assert [one.split(" 2026")[0] for one in warnings().splitlines()] == [
        "no delivery of Zammad's was accepted since"
    ]
    assert "GARANT_SUPPORT_DATABASE_URL" in warnings("sqlite:///no/such.db")
    assert diagnose(SupportSettings()) == []


@pytest.mark.parametrize("in_dump", [0, 1])
def test_a_restored_ticket_is_neither_opened_nor_counted_again(
    engine: Engine, http: httpx.Client, clock: SetClock, in_dump: int
) -> None:
    add_subscription(engine, "S-7", "A-7")

    def total(minutes: int, at: str) -> dict[str, Any]:
        return payload({"updated_at": f"2026-11-27T{at}:00.000Z", "time_unit": minutes})

    reports = [payload(), ANSWER, RAISED, CLOSED, AGAIN, total(15, "08:30")]
    for report in reports[:in_dump]:
        deliver(http, report)
    dump = dump_tables(engine)
    for report in reports[in_dump:]:
        deliver(http, report)
    before = read_ticket(http)
    restore(engine, dump, clock())
    assert [deliver(http, report) for report in reports] == [[]] * len(reports)
    assert read_ticket(http) | {"events": before["events"]} == before  # they count as published now
    assert deliver(http, total(20, "08:40")) == ["WorkLogged"]  # the correction was the desk's, not staff's


def test_a_restored_ticket_that_was_moved_is_found_again(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    dump = dump_tables(engine)
    deliver(http, payload({"organization": None}))
    assert "TicketWithdrawn" in deliver(http, ANSWER)
    restore(engine, dump, clock())
    assert deliver(http, ANSWER) == []
    assert deliver(http, CLOSED)[-1] == "TicketClosed"
    moved = http.get("/tickets/zammad-10081.2").json()
    assert (moved["status"], moved["subject"], moved["origin"]) == ("closed", "Export vide", "zammad/81")
