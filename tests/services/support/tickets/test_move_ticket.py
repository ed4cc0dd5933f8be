"""Tickets that move: to the account that they belong to, or into another ticket."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, text

from services.support.tickets.merge_tickets import merge_tickets
from shared.database import write_transaction
from tests.kit.waiting import eventually
from tests.services.support.kit.basics import (
    ANNA,
    PERSON,
    STAFF,
    Inbox,
    SetClock,
    add_customers,
    add_subscription,
    email,
    open_ticket,
    set_deadline,
    store_email,
    support_settings,
)

DUE_FIRST, DUE_LATER = "2026-11-27T10:00:00.000Z", "2026-11-27T12:00:00.000Z"


def test_a_reassigned_ticket_takes_emails_work_and_receipt_along(engine: Engine, http: httpx.Client) -> None:
    add_subscription(engine)
    number = store_email(engine)
    old = http.post(f"/quarantine/{number}/release", json={}).json()["ticket"]
    assert http.get(f"/tickets/{old}").json()["account"] == "unknown"
    http.post(f"/tickets/{old}/work", json={"minutes": 30, "at": "2026-11-27T08:40:00Z"})
    http.put("/contacts/C-1", json=PERSON)
    body = {"account": "A-1", "contact": "C-1"}
    first, again = (http.post(f"/tickets/{old}/assign", json=body) for _ in range(2))
    assert (first.status_code, again.status_code) == (201, 200)
    new = first.json()["ticket"]
    assert again.json()["ticket"] == new != old
    assert http.post(f"/tickets/{old}/assign", json={"account": "A-2"}).status_code == 409
    shown = http.get(f"/tickets/{new}").json()
    assert (shown["account"], shown["subscription"], shown["language"]) == ("A-1", "S-1", "fr")
    assert shown["received_at"] == "2026-11-27T08:15:00.000Z"
    assert [one["message"] for one in shown["messages"]] == [number]
    assert shown["work"] == [
        {"entry": "1", "minutes": 30, "at": "2026-11-27T08:40:00.000Z", "description": None}
    ]
    withdrawn = http.get(f"/tickets/{old}").json()
    assert (withdrawn["status"], withdrawn["messages"], withdrawn["work"][0]["minutes"]) == (
        *("withdrawn", [], 0),
    )
    assert http.post(f"/tickets/{new}/response", json={"text": "Bonjour"}).status_code == 201


@pytest.mark.parametrize(
    ("given", "kept"),
    [
        ([("moderate", 0), ("down", 30)], [("moderate", 0), ("down", 30)]),
        ([("limited", 0), ("serious", 10), ("down", 20)], [("limited", 0), ("serious", 10), ("down", 20)]),
        # A response to "down" may be overdue by now, but none was promised.
        ([("down", 0), ("moderate", 30)], [("moderate", 0)]),
        ([("moderate", 0), ("down", 10), ("serious", 20)], [("moderate", 0), ("serious", 10)]),
        ([("moderate", 0), ("down", 10), ("moderate", 20)], [("moderate", 0)]),
    ],
)
def test_a_reassigned_ticket_has_each_severity_from_when_it_was_raised(
    engine: Engine, http: httpx.Client, given: list[tuple[str, int]], kept: list[tuple[str, int]]
) -> None:
    def at(minute: int) -> str:
        return f"2026-11-27T08:{minute:02}:00.000Z"

    add_subscription(engine)
    (first, _), *changes = given
    old = open_ticket(http, account="A-2", subscription=None, severity=first, received_at=at(0))
    for severity, minute in changes:
        http.post(f"/tickets/{old}/severity", json={"severity": severity, "at": at(minute)})
    new = http.post(f"/tickets/{old}/assign", json={"account": "A-1"}).json()
    assert new["severity"] == given[-1][0]
    recorded = [one["event"] for one in http.get(f"/tickets/{new['ticket']}").json()["events"]]
    severities = [(one["severity"], one.get("at", one.get("received_at"))) for one in recorded]
    assert severities == [(severity, at(minute)) for severity, minute in kept]


@pytest.mark.parametrize(
    ("received_as", "changed_to", "minute", "order"),
    [
        ("moderate", "down", 10, ["SeverityChanged", "FirstResponseSent"]),
        ("down", "moderate", 40, ["FirstResponseSent", "SeverityChanged"]),
    ],
)
def test_a_reassigned_ticket_that_was_answered_late_is_not_answered_in_time_by_another_severity(
    engine: Engine, http: httpx.Client, received_as: str, changed_to: str, minute: int, order: list[str]
) -> None:
    add_subscription(engine)
    received_at, answered_at = "2026-11-27T08:00:00.000Z", "2026-11-27T08:30:00.000Z"
    old = open_ticket(http, account="A-2", subscription=None, severity=received_as, received_at=received_at)
    http.post(f"/tickets/{old}/response", json={"at": answered_at})
    changed = {"severity": changed_to, "at": f"2026-11-27T08:{minute}:00.000Z"}
    http.post(f"/tickets/{old}/severity", json=changed)
    new = http.post(f"/tickets/{old}/assign", json={"account": "A-1"}).json()
    assert new["severity"] == changed_to
    opened, *changes = (one["event"] for one in http.get(f"/tickets/{new['ticket']}").json()["events"])
    assert (opened["severity"], opened["received_at"], opened["moved"]) == (received_as, received_at, True)
    assert [one["type"] for one in changes] == order
    assert {one["at"] for one in changes} == {answered_at, changed["at"]}


def test_of_two_merged_tickets_the_one_that_is_due_first_stays_with_all_emails_notes_and_work(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    add_customers(engine, clock)
    inbox, bruno = Inbox(engine, clock), "bruno@demo.example"
    http.put("/contacts/C-9", json={**PERSON, "addresses": [bruno]})
    older = inbox.receive_one(email("Slow")).ticket
    urgent = inbox.receive_one(email("It is down!", sender=bruno, message_id="<2@demo.example>")).ticket
    for ticket, minutes in ((older, 10), (urgent, 20)):
        http.post(f"/tickets/{ticket}/work", json={"minutes": minutes})
        http.post(f"/tickets/{ticket}/notes", json={"text": f"About {ticket}"})
    http.post(f"/tickets/{older}/kind", json={"kind": "bug"})
    http.post(f"/tickets/{older}/assignee", json={"assignee": "bea"})
    assert http.post(f"/tickets/{older}/merge", json={"ticket": urgent}).status_code == 409  # no deadline yet
    set_deadline(engine, str(older), DUE_LATER, None)
    set_deadline(engine, str(urgent), DUE_FIRST, None)

    merged = [
        http.post(f"/tickets/{one}/merge", json={"ticket": other})
        for one, other in ((older, urgent), (older, urgent), (urgent, older))
    ]
    assert [one.status_code for one in merged] == [201, 200, 200]
    assert {one.json()["ticket"] for one in merged} == {urgent}
    stays, gone = (http.get(f"/tickets/{one}").json() for one in (urgent, older))
    assert (stays["kind"], stays["assignee"], stays["sla_status"]) == ("bug", "bea", "waiting")
    assert [one["subject"] for one in stays["messages"]] == ["Slow", "It is down!"]
    assert {one["text"] for one in stays["notes"]} == {f"About {older}", f"About {urgent}"}
    assert {one["entry"]: one["minutes"] for one in stays["work"]} == {"1": 20, "2": 10}
    assert (stays["recipient"]["address"], stays["others"]) == (bruno, [ANNA])
    assert (gone["status"], gone["messages"], gone["work"][0]["minutes"]) == ("withdrawn", [], 0)

    reply = inbox.receive_one(email(f"Re: Slow [{older}]", "Any news?", message_id="<3@demo.example>"))
    assert (reply.state, reply.ticket) == ("joined", urgent)


def test_an_answer_that_arrives_during_a_merge_answers_the_ticket_that_stays(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    stays, goes = (str(inbox.receive_one(email(message_id=f"<{n}@demo.example>")).ticket) for n in (1, 2))
    for ticket in (stays, goes):
        set_deadline(engine, ticket, DUE_FIRST, None)
    answer = email(f"Re: [{goes}]", "It is repaired.", sender=STAFF, message_id="<3@garant.example>")
    waiting = text(
        "SELECT count(*) FROM pg_locks JOIN pg_database ON oid = database "
        "WHERE datname = current_database() AND locktype = 'advisory' AND NOT granted"
    )
    with ThreadPoolExecutor(1) as pool:
        with write_transaction(engine) as connection:
            merge_tickets(connection, support_settings(), goes, stays, clock)
            arriving = pool.submit(inbox.receive_one, answer)
            if engine.dialect.name == "postgresql":  # on SQLite it does not even begin before the merge ends
                eventually(lambda: connection.execute(waiting).scalar_one())
        answered = arriving.result()
    assert (answered.state, answered.ticket) == ("staff", stays)
    assert http.get(f"/tickets/{stays}").json()["responded_at"] is not None


def test_where_no_response_is_due_the_older_ticket_stays_and_is_open_if_one_was(
    engine: Engine, http: httpx.Client
) -> None:
    first, second = (open_ticket(http, received_at=f"2026-11-27T08:0{n}:00.000Z") for n in (1, 2))
    for ticket in (first, second):
        http.post(f"/tickets/{ticket}/response", json={})
    http.post(f"/tickets/{first}/close", json={})
    stays = http.post(f"/tickets/{second}/merge", json={"ticket": first}).json()
    assert (stays["ticket"], stays["status"]) == (first, "open")


def test_a_merged_ticket_waits_for_us_where_the_customer_wrote_last_in_one_of_the_two(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    older, newer = (inbox.receive_one(email(message_id=f"<{n}@demo.example>")).ticket for n in (1, 2))
    for ticket in (older, newer):
        http.post(f"/tickets/{ticket}/response", json={})
    inbox.receive_one(email(f"Re: [{older}]", "Still broken!", message_id="<3@demo.example>"))
    stays = http.post(f"/tickets/{newer}/merge", json={"ticket": older}).json()
    assert (stays["ticket"], stays["waiting_for_customer"]) == (older, False)


def test_an_answered_ticket_does_not_answer_one_that_came_later(engine: Engine, http: httpx.Client) -> None:
    answered, new = (open_ticket(http, received_at=f"2026-11-27T08:{m}:00.000Z") for m in (10, 40))
    http.post(f"/tickets/{answered}/response", json={"at": "2026-11-27T08:20:00.000Z"})
    set_deadline(engine, new, DUE_FIRST, None)
    stays = http.post(f"/tickets/{new}/merge", json={"ticket": answered}).json()
    assert (stays["ticket"], stays["responded_at"], stays["sla_status"]) == (new, None, "waiting")


def test_a_merge_with_a_newer_ticket_erases_no_miss(engine: Engine, http: httpx.Client) -> None:
    missed, live = open_ticket(http, received_at="2026-11-20T08:00:00.000Z"), open_ticket(http)
    set_deadline(engine, missed, "2026-11-20T12:00:00.000Z", None, response="missed")
    set_deadline(engine, live, DUE_LATER, None)
    stays = http.post(f"/tickets/{live}/merge", json={"ticket": missed}).json()
    assert (stays["ticket"], stays["sla_status"]) == (missed, "overdue")


def test_what_is_done_to_a_merged_ticket_is_done_to_the_one_that_it_is_now(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    live, old = (open_ticket(http, contact="C-1") for _ in range(2))
    for ticket, due_at, minutes in ((live, DUE_FIRST, 10), (old, DUE_LATER, 20)):
        set_deadline(engine, ticket, due_at, None)
        http.post(f"/tickets/{ticket}/work", json={"minutes": minutes})
    key = {"Idempotency-Key": "K-1"}
    assert (
        http.post(f"/tickets/{old}/notes", json={"text": "She calls again"}, headers=key).status_code == 201
    )
    assert http.post(f"/tickets/{old}/merge", json={"ticket": live}).json()["ticket"] == live

    answer = {"text": "It is repaired."}
    answered = [http.post(f"/tickets/{old}/response", json=answer, headers=key) for _ in range(2)]
    assert [(one.status_code, one.json()["ticket"]) for one in answered] == [(201, live), (200, live)]
    changes: list[tuple[str, dict[str, Any]]] = [
        ("notes", {"text": "It was the cable"}),
        ("work", {"minutes": 30}),
        ("kind", {"kind": "bug"}),
        ("severity", {"severity": "down"}),
        ("assignee", {"assignee": "bea"}),
    ]
    for path, body in changes:
        assert http.post(f"/tickets/{old}/{path}", json=body).json()["ticket"] == live, path
    released = http.post(f"/quarantine/{store_email(engine)}/release", json={"ticket": old})
    assert released.json()["ticket"] == live
    assert http.post(f"/tickets/{old}/close", json={}).json()["ticket"] == live
    shown = http.get(f"/tickets/{live}").json()
    assert shown["responded_at"] is not None
    assert (shown["status"], shown["kind"], shown["severity"], shown["assignee"]) == (
        *("closed", "bug", "down", "bea"),
    )
    assert (len(shown["emails"]), len(shown["notes"])) == (1, 2)
    assert {one["entry"]: one["minutes"] for one in shown["work"]} == {"1": 10, "2": 20, "3": 30}

    for path, body in [("withdraw", {}), ("work/corrections", {"entry": "1", "minutes": 0})]:
        refused = http.post(f"/tickets/{old}/{path}", json=body)
        assert (refused.status_code, f"is now {live}" in refused.json()["detail"]) == (409, True)


def test_a_request_that_is_repeated_after_its_ticket_was_merged_changes_nothing(
    engine: Engine, http: httpx.Client
) -> None:
    live, old = open_ticket(http, kind="bug"), open_ticket(http)
    http.post(f"/tickets/{live}/work", json={"minutes": 10, "at": "2026-11-27T08:40:00Z"})
    set_deadline(engine, live, DUE_FIRST, None)
    requests: list[tuple[str, dict[str, Any]]] = [
        ("work", {"minutes": 30}),
        ("kind", {"kind": "bug"}),
        ("severity", {"severity": "down"}),
        ("response", {}),
        ("close", {}),
    ]

    def send_all() -> list[httpx.Response]:
        return [
            http.post(f"/tickets/{old}/{path}", json=body, headers={"Idempotency-Key": f"K-{path}"})
            for path, body in requests
        ]

    assert {one.status_code for one in send_all()} == {201}
    assert http.post(f"/tickets/{old}/merge", json={"ticket": live}).json()["ticket"] == live
    before = http.get(f"/tickets/{live}").json()
    repeated = send_all()
    assert [(one.status_code, one.json()["ticket"]) for one in repeated] == [(200, live)] * len(requests)
    assert repeated[0].json()["entry"] == "2"
    assert http.get(f"/tickets/{live}").json() == before
    other_work = {"json": {"minutes": 40}, "headers": {"Idempotency-Key": "K-work"}}
    assert http.post(f"/tickets/{old}/work", **other_work).status_code == 409


def test_an_answer_goes_out_once_also_where_its_ticket_is_merged_before_it_is_sent_again(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    old, live = (open_ticket(http, contact="C-1") for _ in range(2))
    set_deadline(engine, live, DUE_FIRST, None)
    answer, key = {"text": "It is repaired."}, {"Idempotency-Key": "K-1"}
    assert http.post(f"/tickets/{old}/response", json=answer, headers=key).status_code == 201
    assert http.post(f"/tickets/{old}/merge", json={"ticket": live}).json()["ticket"] == live
    assert http.post(f"/tickets/{old}/response", json=answer, headers=key).status_code == 200
    assert len(http.get(f"/tickets/{live}").json()["emails"]) == 1
    # The other customer may get the same words.
    assert http.post(f"/tickets/{live}/response", json=answer).status_code == 201


def test_a_call_by_nobody_known_that_an_email_is_merged_into_can_be_answered(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    call = open_ticket(http, received_at="2026-11-27T08:00:00.000Z")
    unknown = http.post(f"/quarantine/{store_email(engine)}/release", json={}).json()["ticket"]
    written = http.post(f"/tickets/{unknown}/assign", json={"account": "A-1"}).json()["ticket"]
    for ticket, due_at in ((call, DUE_FIRST), (written, DUE_LATER)):
        set_deadline(engine, ticket, due_at, None)
    assert http.post(f"/tickets/{call}/merge", json={"ticket": written}).json()["ticket"] == call
    assert http.get(f"/tickets/{call}").json()["recipient"]["address"] == "emilie@example.ch"
    assert http.post(f"/tickets/{call}/response", json={"text": "Bonjour"}).status_code == 201


def test_an_email_of_a_merged_ticket_can_be_split_off_again(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    stays, goes = (inbox.receive_one(email(message_id=f"<{n}@demo.example>")).ticket for n in (1, 2))
    for ticket in (stays, goes):
        set_deadline(engine, str(ticket), DUE_FIRST, None)
    assert http.post(f"/tickets/{stays}/merge", json={"ticket": goes}).json()["ticket"] == stays
    split = http.post("/messages/2/split", json={})
    own = split.json()["ticket"]
    assert (split.status_code, own in (stays, goes)) == (201, False)
    assert [one["message"] for one in http.get(f"/tickets/{own}").json()["messages"]] == [2]
    references = ["References: <2@demo.example>"]
    replies = [
        inbox.receive_one(email(subject, "Any news?", message_id=f"<{n}@demo.example>", more=more)).ticket
        for n, subject, more in (
            (3, "Re: Slow", references),
            (4, f"Re: [{own}]", []),
            (5, f"Re: [{goes}]", []),
        )
    ]
    assert replies == [own, own, stays]  # where the rest of the merged ticket is


def test_a_merge_changes_nothing_about_which_work_counts(engine: Engine, http: httpx.Client) -> None:
    def merge(kind: str, other_kind: str, *, both_worked: bool = False) -> httpx.Response:
        """Merge a ticket into one that is due sooner; there is work on the first, or on both."""
        goes, stays = open_ticket(http, kind=kind), open_ticket(http, kind=other_kind)
        for ticket, due_at in ((goes, DUE_LATER), (stays, DUE_FIRST)):
            set_deadline(engine, ticket, due_at, None)
        for ticket in (goes, stays)[: 1 + both_worked]:
            http.post(f"/tickets/{ticket}/work", json={"minutes": 10})
        return http.post(f"/tickets/{goes}/merge", json={"ticket": stays})

    for other_kind in ("unclassified", "bug"):
        merged = merge("account", other_kind).json()
        assert merged["kind"] == "account"
        recorded = http.get(f"/tickets/{merged['ticket']}").json()["events"]
        assert [one["event"]["type"] for one in recorded] == [
            "TicketOpened",
            "TicketClassified",
            "WorkLogged",
        ]
    assert merge("account", "account", both_worked=True).status_code == 201
    refused = merge("bug", "account", both_worked=True)
    assert (refused.status_code, "the same kind first" in refused.json()["detail"]) == (422, True)


def test_tickets_that_cannot_be_merged_stay_as_they_are(engine: Engine, http: httpx.Client) -> None:
    ticket, withdrawn, theirs = open_ticket(http), open_ticket(http), open_ticket(http, account="A-2")
    strangers = [open_ticket(http, account="unknown") for _ in range(2)]
    for one in (ticket, theirs, *strangers):
        set_deadline(engine, one, DUE_FIRST, None)
    http.post(f"/tickets/{withdrawn}/withdraw", json={})
    for one, other, why in (
        (ticket, ticket, "with itself"),
        (ticket, withdrawn, "was withdrawn"),
        (ticket, theirs, "move it there first"),
        (*strangers, "assign them to one first"),
    ):
        refused = http.post(f"/tickets/{one}/merge", json={"ticket": other})
        assert refused.status_code == 422
        assert why in refused.json()["detail"]
    assert http.post(f"/tickets/{ticket}/merge", json={"ticket": "T-9"}).status_code == 404
    assert {one["status"] for one in http.get("/tickets", params={"status": "open"}).json()} == {"open"}
