"""What a console needs of the API about tickets: filters, search, who takes care of what, and templates."""

from __future__ import annotations

from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine

from tests.services.support.kit.basics import (
    ANNA,
    PERSON,
    STAFF,
    Inbox,
    SetClock,
    email,
    open_ticket,
    set_deadline,
    store_email,
)
from tests.services.support.kit.tickets import found

BEA = {"Garant-Author": "bea"}
REPLY = "In-Reply-To: <1@demo.example>"


@pytest.fixture
def tickets(engine: Engine, http: httpx.Client) -> dict[str, str]:
    """Four open tickets and a closed one, by subject; the newest is the last."""
    http.put("/contacts/C-1", json=PERSON)
    options: dict[str, dict[str, Any]] = {
        "late": {"severity": "down"},
        "answered": {"contact": "C-1", "kind": "bug"},
        "bea's": {},
        "100 % new": {"account": "B-7"},
        "closed": {},
    }
    opened = {
        subject: open_ticket(http, subject=subject, received_at=f"2026-11-27T08:0{minute}:00.000Z", **more)
        for minute, (subject, more) in enumerate(options.items())
    }
    set_deadline(engine, opened["late"], "2026-11-27T08:30:00.000Z", "2026-11-27T08:20:00.000Z")
    http.post(f"/tickets/{opened['answered']}/response", json={})
    http.post(f"/tickets/{opened['closed']}/close", json={})
    http.post("/tickets/{}/assignee".format(opened["bea's"]), json={"assignee": "bea"})
    return opened


@pytest.mark.usefixtures("tickets")
def test_staff_find_tickets_by_what_they_filter_and_search(http: httpx.Client) -> None:
    assert found(http) == ["closed", "100 % new", "bea's", "answered", "late"]
    expected: list[tuple[dict[str, Any], list[str]]] = [
        ({"overdue": True}, ["late"]),
        ({"overdue": False, "status": "open"}, ["100 % new", "bea's", "answered"]),
        ({"waiting_for_customer": True}, ["answered"]),
        ({"assignee": "bea"}, ["bea's"]),
        ({"assigned": False, "status": "open"}, ["100 % new", "answered", "late"]),
        ({"severity": "down", "kind": "unclassified"}, ["late"]),
        ({"q": "émilie"}, ["answered"]),
        ({"q": "emilie@ ANSW"}, ["answered"]),
        ({"q": "dupont late"}, []),
        ({"q": "b-7"}, ["100 % new"]),
        ({"q": "100"}, ["100 % new"]),
        ({"q": "00"}, []),
        ({"q": "5"}, ["closed"]),
        ({"q": "000005", "status": "open"}, []),
        ({"q": "%"}, []),
        ({"q": " "}, ["closed", "100 % new", "bea's", "answered", "late"]),
    ]
    for wanted, subjects in expected:
        assert found(http, **wanted) == subjects, wanted


def test_a_ticket_is_found_by_what_was_written_and_said_in_it(engine: Engine, http: httpx.Client) -> None:
    inbox = Inbox(engine, SetClock("2026-11-23T10:00:00.000Z"))
    http.put("/contacts/C-1", json={**PERSON, "addresses": [ANNA]})
    ticket = inbox.receive_one(email("Slow", "Der Großdrucker im Büro streikt.")).ticket
    again = email("Re: Slow", "Now the scanner, too.", message_id="<2@a.example>", more=[REPLY])
    second = inbox.receive_one(again)
    http.post(f"/tickets/{ticket}/response", json={"text": "Bitte neu starten: l'été arrive."})
    http.post(f"/tickets/{ticket}/notes", json={"text": "Phoned: the cartridge is empty."})
    open_ticket(http, subject="By phone", text="Wants a quotation.")
    for words in ("grossdruck buro", "scanner", "ETE", "neu cartridge", "drucker", "ne"):
        assert found(http, q=words) == ["Slow"], words
    for words in ("tz", "r", "drucker quotation"):  # of two letters a word must begin with them
        assert found(http, q=words) == [], words
    assert found(http, q="quotation") == ["By phone"]

    (joined,) = [one for one in http.get("/messages").json() if one["state"] == "joined"]
    assert second.ticket == ticket
    http.post(f"/messages/{joined['message']}/split", json={})
    assert found(http, q="scanner") == ["Re: Slow"]
    http.post(f"/tickets/{ticket}/assign", json={"account": "B-1"})
    assert found(http, q="cartridge starten", status="open") == ["Slow"]


def test_whom_the_customer_had_in_copy_gets_the_answer_if_staff_say_so(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json={**PERSON, "addresses": [ANNA]})
    inbox, ugo = Inbox(engine, SetClock("2026-11-23T10:00:00.000Z")), "ugo@demo.example"
    others = f"Support <support+down@garant.example>, Ugo <{ugo}>, {ANNA}"
    path = f"/tickets/{inbox.receive_one(email(to=others, more=[f'Cc: {ugo}'])).ticket}"
    assert http.get(path).json()["others"] == [ugo]
    answer = {"text": "It is repaired.", "copies_to": [ugo]}
    assert [http.post(f"{path}/response", json=answer).status_code for _ in range(2)] == [201, 200]
    sent = http.get(path).json()["emails"]
    assert {one["purpose"]: one["recipient"] for one in sent} == {"reply": ANNA, "copy": ugo}
    assert len({one["text"] for one in sent}) == 1
    assert http.post(f"{path}/response", json={"copies_to": [ugo]}).status_code == 422
    assert http.delete(f"/senders/{ugo}").json()["emails"] == 1


def test_colleagues_at_a_ticket_see_each_other(http: httpx.Client, clock: SetClock) -> None:
    address = f"/tickets/{open_ticket(http)}"

    def report(person: str, wait_s: int = 0, **body: bool) -> tuple[int, dict[str, bool]]:
        clock.now = type(clock.now)(clock.now + wait_s * 1_000)
        response = http.post(f"{address}/viewers", json=body, headers={"Garant-Author": person})
        return response.status_code, {one["person"]: one["is_typing"] for one in response.json()}

    assert report("bea") == (201, {"bea": False})
    assert report("anna", 5, is_typing=True) == (201, {"anna": True, "bea": False})
    assert report("bea", 5) == (200, {"anna": True, "bea": False})
    assert report("bea", 5) == (200, {"anna": False, "bea": False})
    assert [one["person"] for one in http.get(address).json()["viewers"]] == ["anna", "bea"]
    assert report("bea", 10) == (200, {"bea": False})
    assert http.post(f"{address}/viewers", json={}).status_code == 422


def test_a_long_list_comes_in_pages(http: httpx.Client, tickets: dict[str, str]) -> None:
    assert found(http, limit=2) == ["closed", "100 % new"]
    assert found(http, limit=2, before=tickets["100 % new"]) == ["bea's", "answered"]
    assert found(http, limit=2, q="a") == ["closed", "bea's"]
    assert found(http, limit=2, q="a", before=tickets["bea's"]) == ["answered", "late"]
    assert http.get("/tickets", params={"before": "T-9"}).status_code == 404


@pytest.mark.usefixtures("tickets")
def test_the_counts_are_those_of_whoever_asks(engine: Engine, http: httpx.Client) -> None:
    store_email(engine)
    counts = {
        "open": 4,
        "unassigned": 3,
        "overdue": 1,
        "waiting_for_customer": 1,
        "quarantined": 1,
        "set_aside": 0,
    }
    assert http.get("/ticket-counts", headers=BEA).json() == {**counts, "mine": 1}
    assert http.get("/ticket-counts").json() == {**counts, "mine": 0}


def test_a_ticket_shows_who_did_what(http: httpx.Client, tickets: dict[str, str]) -> None:
    path = f"/tickets/{tickets['answered']}"
    assert http.post(f"{path}/assignee", json={"assignee": "anna"}, headers=BEA).status_code == 201
    assert http.post(f"{path}/assignee", json={"assignee": "anna"}).status_code == 200
    http.post(f"{path}/response", json={"text": "We are on it."}, headers=BEA)
    http.post(f"{path}/severity", json={"severity": "down"}, headers=BEA)

    shown = http.get(path).json()
    assert (shown["assignee"], shown["assigned_by"]) == ("anna", "bea")
    assert [one["author"] for one in shown["events"]] == [None, None, "bea"]
    assert [one["author"] for one in shown["emails"]] == ["bea"]
    assert shown["recipient"]["address"] == "emilie@example.ch"


def test_a_ticket_waits_for_whoever_did_not_write_last(engine: Engine, http: httpx.Client) -> None:
    inbox = Inbox(engine, SetClock("2026-11-23T10:00:00.000Z"))
    ticket = inbox.receive_one(email()).ticket

    def is_waiting_for_customer() -> bool:
        return bool(http.get(f"/tickets/{ticket}").json()["waiting_for_customer"])

    assert not is_waiting_for_customer()
    inbox.receive(email("Re: It is slow", sender=STAFF, message_id="<2@garant.example>", more=[REPLY]))
    assert is_waiting_for_customer()
    inbox.receive(email("Re: It is slow", message_id="<3@demo.example>", more=[REPLY]))
    assert not is_waiting_for_customer()


def test_an_email_says_who_decided_about_it(engine: Engine, http: httpx.Client) -> None:
    http.put("/contacts/C-1", json=PERSON)
    known, unknown = (
        store_email(engine, sender="Emilie@example.ch"),
        store_email(engine, sender="x@y.example"),
    )
    for query, contacts in (
        ({"address": "Emilie@example.ch"}, ["C-1"]),
        ({"address": "emilie@example.ch", "account": "B-1"}, []),
        ({"address": "x@y.example"}, []),
    ):
        assert [one["contact"] for one in http.get("/contacts", params=query).json()] == contacts

    http.post(f"/quarantine/{known}/release", json={"account": "A-1"}, headers=BEA)
    http.post(f"/quarantine/{unknown}/discard", json={"reason": "advertising"}, headers=BEA)
    for number in (known, unknown):
        shown = http.get(f"/messages/{number}").json()
        assert (shown["decided_by"], shown["decided_at"]) == ("bea", "2026-11-27T09:00:00.000Z")


def test_reply_templates_exist_in_several_languages(http: httpx.Client) -> None:
    texts = {language: {"title": "Solved", "text": "Hello {name}"} for language in ("en", "de")}
    assert http.put("/reply-templates/solved", json={"texts": texts}).status_code == 200
    http.put("/reply-templates/other", json={"texts": texts})
    http.put("/reply-templates/solved", json={"texts": {"fr": texts["en"]}})
    http.delete("/reply-templates/other")

    assert http.get("/reply-templates").json() == [{"template": "solved", "texts": {"fr": texts["en"]}}]
    assert http.put("/reply-templates/solved", json={"texts": {}}).status_code == 422


def test_staff_have_names(http: httpx.Client) -> None:
    for name in ("Bea", "Bea Meier"):
        assert http.put("/staff/auth0|7", json={"name": name}).status_code == 200
    assert http.get("/staff").json() == [
        {"person": "auth0|7", "name": "Bea Meier", "email": None, "roles": None, "invited": False}
    ]
    http.delete("/staff/auth0|7")
    assert http.get("/staff").json() == []
