"""The API about tickets over a real socket, on both databases: events, idempotency keys, the work list."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from email import message_from_bytes
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, select

from garant.events.codec import decode_event
from services.support.mail.reading.parse_email import parse_email
from services.support.tables import outbox, outgoing_emails, ticket_events, tickets
from shared.database import read_transaction
from tests.services.support.kit.basics import (
    FRIDAY,
    PERSON,
    TICKET,
    SetClock,
    add_quota,
    api_client,
    open_ticket,
    set_deadline,
    store_email,
)


def event_names(engine: Engine, ticket: str) -> list[str]:
    """The names of a ticket's events, in order."""
    with read_transaction(engine) as connection:
        rows = connection.execute(
            select(ticket_events.c.event)
            .join(outbox)
            .where(ticket_events.c.ticket == ticket)
            .order_by(ticket_events.c.sequence)
        )
        return [type(decode_event(text.encode())).__name__ for text in rows.scalars()]


def post_with_key(http: httpx.Client, path: str, body: dict[str, Any], key: str) -> httpx.Response:
    return http.post(path, json=body, headers={"Idempotency-Key": key})


@pytest.mark.slow
def test_every_route_but_health_and_the_webhook_wants_the_token(http: httpx.Client) -> None:
    http.headers["Authorization"] = "Bearer wrong"
    description = http.get("/openapi.json").json()
    checked = 0
    for path, methods in description["paths"].items():
        for method, route in methods.items():
            response = http.request(method, path)
            assert route["tags"], path
            assert len(route["description"]) > 10, path
            if path in ("/live", "/ready", "/metrics", "/conditions"):
                assert response.status_code == 200
            elif path == "/zammad":
                assert "set GARANT_SUPPORT_ZAMMAD_SECRET" in response.json()["detail"]
            else:
                assert response.status_code == 401, path
                assert "401" in route["responses"], path
                token = "GARANT_PORTAL_TOKEN" if path.startswith("/portal/") else "GARANT_SUPPORT_TOKEN"
                assert token in response.json()["detail"]
                checked += 1
    assert checked >= 25


def test_a_ticket_opened_again_with_its_key_or_id_is_one(engine: Engine, http: httpx.Client) -> None:
    first, again = (post_with_key(http, "/tickets", TICKET, "K-1") for _ in range(2))
    other = post_with_key(http, "/tickets", {**TICKET, "severity": "down"}, "K-1")
    assert (first.status_code, again.status_code, other.status_code) == (201, 200, 409)
    assert first.json() == again.json()
    assert "K-1" in other.json()["detail"]
    shown = first.json()
    assert (shown["ticket"], shown["received_at"]) == ("T-000001", FRIDAY)
    assert (shown["kind"], shown["sla_status"]) == ("unclassified", "no-deadline")
    own = {**TICKET, "ticket": "HD-7", "received_at": "2026-11-27T08:00:00Z", "subject": "No sound"}
    own["text"] = "The loudspeaker crackles."
    assert [http.post("/tickets", json=own).status_code for _ in range(2)] == [201, 200]
    for other_content in ({"account": "A-2"}, {"subject": "No picture"}, {"text": "It is dark."}):
        assert http.post("/tickets", json={**own, **other_content}).status_code == 409
    assert event_names(engine, "HD-7") == event_names(engine, "T-000001") == ["TicketOpened"]


def test_many_requests_with_one_key_at_once_have_their_effect_once(
    engine: Engine, http: httpx.Client, url: str
) -> None:
    def request(_: int) -> tuple[int, str]:
        with api_client(url) as client:
            response = post_with_key(client, "/tickets", TICKET, "K-1")
            ticket = str(response.json()["ticket"])
            work = post_with_key(client, f"/tickets/{ticket}/work", {"minutes": 5}, "K-2")
            assert work.json()["entry"] == "1"
            return response.status_code, ticket

    with ThreadPoolExecutor(8) as pool:
        responses = list(pool.map(request, range(8)))
    assert sorted(responses) == [(200, "T-000001")] * 7 + [(201, "T-000001")]
    assert event_names(engine, "T-000001") == ["TicketOpened", "WorkLogged"]


def test_each_thing_that_staff_do_is_one_event_however_often_it_is_sent(
    engine: Engine, http: httpx.Client
) -> None:
    ticket = open_ticket(http, received_at="2026-11-27T08:00:00.000Z")
    at = "2026-11-27T08:30:00.000Z"
    steps: list[tuple[str, dict[str, Any]]] = [
        ("kind", {"kind": "account", "at": at}),
        ("severity", {"severity": "down", "at": at}),
        ("response", {"at": at}),
        ("work", {"minutes": 25, "at": at}),
        ("work/corrections", {"entry": "1", "minutes": 20}),
        ("close", {"at": at}),
        ("reopen", {}),
        ("withdraw", {}),
    ]
    for number, (path, body) in enumerate(steps):
        for expected in (201, 200):
            response = post_with_key(http, f"/tickets/{ticket}/{path}", body, f"K-{number}")
            assert response.status_code == expected, (path, response.text)
    assert event_names(engine, ticket) == [
        *("TicketOpened", "TicketClassified", "SeverityChanged", "FirstResponseSent", "WorkLogged"),
        *("WorkCorrected", "TicketClosed", "TicketReopened", "TicketWithdrawn"),
    ]
    shown = http.get(f"/tickets/{ticket}").json()
    assert shown["work"] == [{"entry": "1", "minutes": 20, "at": at, "description": None}]
    assert (shown["kind"], shown["severity"]) == ("account", "down")
    assert (shown["status"], shown["responded_at"]) == ("withdrawn", at)
    assert [one["event"]["type"] for one in shown["events"]] == event_names(engine, ticket)
    assert post_with_key(http, f"/tickets/{ticket}/work", {"minutes": 99}, "K-3").status_code == 409
    assert http.post(f"/tickets/{ticket}/reopen", json={}).status_code == 422


def test_work_gets_the_next_number_and_an_entry_changes_only_by_correction(http: httpx.Client) -> None:
    path = f"/tickets/{open_ticket(http)}/work"
    assert [http.post(path, json={"minutes": 5}).json()["entry"] for _ in range(3)] == ["1", "2", "3"]
    assert http.post(path, json={"minutes": 5, "entry": "3"}).status_code == 200
    assert http.post(path, json={"minutes": 6, "entry": "3"}).status_code == 409
    missing = http.post(f"{path}/corrections", json={"minutes": 6, "entry": "9"})
    assert (missing.status_code, "log it first" in missing.json()["detail"]) == (404, True)


def test_an_unknown_id_is_a_404_that_says_where_to_look(http: httpx.Client) -> None:
    for path, body in (
        ("/tickets/T-9/kind", {"kind": "bug"}),
        ("/tickets/T-9/severity", {"severity": "down"}),
        ("/tickets/T-9/response", {}),
        ("/tickets/T-9/response", {"text": "Bonjour"}),
        ("/tickets/T-9/work", {"minutes": 1}),
        ("/tickets/T-9/work/corrections", {"minutes": 1, "entry": "1"}),
        ("/tickets/T-9/close", {}),
        ("/tickets/T-9/reopen", {}),
        ("/tickets/T-9/withdraw", {}),
        ("/tickets/T-9/assign", {"account": "A-1"}),
        ("/messages/9/split", {}),
        ("/quarantine/9/release", {}),
        ("/quarantine/9/discard", {"reason": "spam"}),
        ("/outbox/ticket/T-9/ack/resend", {}),
    ):
        response = http.post(path, json=body)
        assert response.status_code == 404, path
        assert "garant " in response.json()["detail"]


def test_a_wrong_or_unknown_field_is_named_but_not_what_it_held(http: httpx.Client) -> None:
    for wrong in (
        {"severity": "urgent"},
        {"kind": "question"},
        {"received_at": "27.11.2026"},
        {"received_at": 1},
        {"account": "A 1"},
        {"subject": "a\nBcc: b@example.org"},
        {"prio": "high"},
    ):
        response = http.post("/tickets", json={**TICKET, **wrong})
        (problem,) = response.json()["detail"]
        assert (response.status_code, problem["loc"]) == (422, ["body", *wrong])
        assert "input" not in problem
    assert http.get("/tickets").json() == []


def test_an_invalid_request_is_refused_with_a_reason_and_changes_nothing(http: httpx.Client) -> None:
    open_ticket(http, ticket="N-1")
    for path, body, reason in (
        ("", {**TICKET, "received_at": "2026-11-28T09:00:00Z"}, "future"),
        ("", {**TICKET, "contact": "C-9"}, "garant contact list"),
        ("/N-1/response", {"at": "2026-11-27T08:59:59Z"}, "before ticket"),
        ("/N-1/response", {"text": "Bonjour"}, "no known recipient"),
        ("/N-1/response", {"text": "Bonjour", "at": FRIDAY}, "a text goes out now"),
        ("/N-1/response", {"text": "  "}, "there is no text"),
        ("/N-1/work", {"minutes": -1}, "greater than or equal to 0"),
        ("/N-1/assign", {"account": "A-1", "subscription": "S-1"}, "already"),
    ):
        response = http.post(f"/tickets{path}", json=body)
        assert (response.status_code, reason in response.text) == (422, True), response.text
    (ticket,) = http.get("/tickets").json()
    assert [one["event"]["type"] for one in http.get(f"/tickets/{ticket['ticket']}").json()["events"]] == [
        "TicketOpened"
    ]


def test_an_answer_is_emailed_once_in_the_customers_thread_and_is_the_first_response(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    number = store_email(engine)
    ticket = http.post(f"/quarantine/{number}/release", json={}).json()["ticket"]
    clock.now = type(clock.now)(clock.now + 60_000)
    for text, status in (("C'est réparé.", 201), ("C'est réparé.", 200), ("Encore une chose.", 201)):
        response = http.post(f"/tickets/{ticket}/response", json={"text": text})
        assert (response.status_code, response.json()["responded_at"]) == (status, "2026-11-27T09:01:00.000Z")
    with read_transaction(engine) as connection:
        replies = select(outgoing_emails).where(outgoing_emails.c.purpose == "reply")
        sent = connection.execute(replies).all()
        assert connection.execute(select(tickets.c.origin)).scalar_one() == f"email/{number}"
    (reply,) = [one for one in sent if b"par=C3=A9" in one.data]
    assert (len(sent), reply.recipient, reply.state, reply.contact) == (
        *(2, "emilie@example.ch", "waiting", "C-1"),
    )
    parsed = parse_email(reply.data)
    assert ticket in parsed.subject
    assert "Serveur en panne" in parsed.subject
    assert (parsed.automatic, len(parsed.references)) == (None, 1)
    assert event_names(engine, ticket).count("FirstResponseSent") == 1


def test_an_answer_in_a_long_thread_refers_to_the_first_email_and_answers_the_newest(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    first = store_email(engine)
    ticket = http.post(f"/quarantine/{first}/release", json={}).json()["ticket"]
    newest = [store_email(engine, state="joined", ticket=ticket) for _ in range(25)][-1]
    assert http.post(f"/tickets/{ticket}/response", json={"text": "Bonjour"}).status_code == 201
    ids = [http.get(f"/messages/{number}").json()["message_id"] for number in (first, newest)]
    with read_transaction(engine) as connection:
        reply = message_from_bytes(connection.execute(select(outgoing_emails.c.data)).scalar_one())
    references = reply["References"].split()
    assert [references[0], references[-1]] == ids
    assert reply["In-Reply-To"].strip() == ids[-1]


def test_with_a_key_an_answer_goes_out_once_and_the_key_takes_no_other_text(http: httpx.Client) -> None:
    http.put("/contacts/C-1", json=PERSON)
    ticket = open_ticket(http, contact="C-1")
    path = f"/tickets/{ticket}/response"
    statuses = [post_with_key(http, path, {"text": "Bonjour"}, key).status_code for key in ("1", "1", "2")]
    assert statuses == [201, 200, 201]
    assert post_with_key(http, path, {"text": "Bonsoir"}, "2").status_code == 409
    assert len(http.get(f"/tickets/{ticket}").json()["emails"]) == 2


def test_the_work_list_begins_with_what_is_overdue_or_at_risk(engine: Engine, http: httpx.Client) -> None:
    later, sooner, risky, late, new, uncovered, answered = (open_ticket(http) for _ in range(7))
    set_deadline(engine, later, "2026-11-27T16:00:00.000Z", "2026-11-27T14:00:00.000Z")
    set_deadline(engine, sooner, "2026-11-27T10:00:00.000Z", "2026-11-27T09:30:00.000Z")
    set_deadline(engine, risky, "2026-11-27T11:00:00.000Z", "2026-11-27T08:00:00.000Z", response="at-risk")
    set_deadline(engine, late, "2026-11-27T08:59:59.999Z", "2026-11-27T08:30:00.000Z", response="missed")
    set_deadline(engine, uncovered, None, None, covered=False)
    set_deadline(engine, answered, "2026-11-27T10:00:00.000Z", "2026-11-27T09:30:00.000Z")
    http.post(f"/tickets/{answered}/response", json={})
    http.post(f"/tickets/{open_ticket(http)}/close", json={})
    worklist = http.get("/worklist").json()
    assert [(one["ticket"], one["sla_status"]) for one in worklist["waiting"]] == [
        (late, "overdue"),
        (risky, "at-risk"),
        (sooner, "waiting"),
        (later, "waiting"),
        (new, "no-deadline"),
        (uncovered, "uncovered"),
    ]
    assert [one["ticket"] for one in worklist["answered"]] == [answered]
    assert (worklist["waiting_count"], worklist["answered_count"], worklist["without_deadline"]) == (6, 1, 2)


def test_a_ticket_due_this_very_instant_is_at_risk_but_not_overdue(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    set_deadline(engine, open_ticket(http), FRIDAY, FRIDAY)
    assert http.get("/worklist").json()["waiting"][0]["sla_status"] == "at-risk"
    clock.now = type(clock.now)(clock.now + 1)
    assert http.get("/worklist").json()["waiting"][0]["sla_status"] == "overdue"


def test_the_work_list_shows_quota_left_and_work_that_does_not_count(
    engine: Engine, http: httpx.Client
) -> None:
    add_quota(engine, "S-1", 46, 60, 75)
    add_quota(engine, "S-2", 10, 120)
    add_quota(engine, "S-0", 0, 0)
    add_quota(engine, "S-3", 70, 60, 100)
    ticket = open_ticket(http, subject="Export vide")
    http.post(f"/tickets/{ticket}/work", json={"minutes": 20})
    http.post(f"/tickets/{ticket}/work", json={"minutes": 25})
    found = http.get("/worklist").json()
    assert [(one["subscription"], one["left_minutes"], one["warned_percent"]) for one in found["quotas"]] == [
        ("S-3", -10, 100),
        ("S-1", 14, 75),
        ("S-2", 110, None),
        ("S-0", 0, None),
    ]
    assert found["quotas"][0]["year_ends_on"] == "2027-01-01"
    assert [(one["ticket"], one["minutes"]) for one in found["unclassified"]] == [(ticket, 45)]
    assert (found["unclassified_count"], found["unclassified_minutes"]) == (1, 45)
    http.post(f"/tickets/{ticket}/kind", json={"kind": "bug"})
    assert http.get("/worklist").json()["unclassified"] == []


def test_tickets_are_listed_by_status_account_and_subscription(http: httpx.Client) -> None:
    first, second = open_ticket(http), open_ticket(http, account="A-2", subscription=None)
    http.post(f"/tickets/{second}/close", json={})
    for query, expected in (
        ({}, [second, first]),
        ({"status": "open"}, [first]),
        ({"account": "A-2"}, [second]),
        ({"subscription": "S-1"}, [first]),
        ({"status": "open", "account": "A-2"}, []),
        ({"limit": 1}, [second]),
    ):
        assert [one["ticket"] for one in http.get("/tickets", params=query).json()] == expected
    assert http.get("/tickets", params={"status": "lost"}).status_code == 422
