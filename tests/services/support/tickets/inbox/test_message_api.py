"""The API about emails that came in: find, release, discard, split."""

from __future__ import annotations

from typing import Any

import httpx2 as httpx
from sqlalchemy import Engine, select

from garant.time import parse_instant
from services.support.tables import tickets
from shared.database import read_transaction
from tests.services.support.kit.basics import PERSON, add_subscription, open_ticket, store_email

RECEIVED_AT = "2026-11-27T08:15:00.000Z"
LATER = parse_instant("2026-11-27T08:59:00.000Z")


def test_quarantined_email_is_counted_released_as_received_or_discarded_and_kept(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    add_subscription(engine, "S-2")
    first, second, third = (store_email(engine, sender=one) for one in ("a@x.ch", "spam@x.org", "b@x.ch"))
    found = http.get("/worklist").json()
    assert (found["quarantined"], found["quarantined_since"]) == (3, RECEIVED_AT)
    assert [one["message"] for one in http.get("/quarantine").json()] == [first, second, third]
    http.put("/contacts/C-1", json=PERSON)
    whose = {"contact": "C-1", "subscription": "S-2", "severity": "down"}
    released = [http.post(f"/quarantine/{first}/release", json=whose) for _ in range(2)]
    assert [one.status_code for one in released] == [201, 200]
    shown = http.get(f"/tickets/{released[0].json()['ticket']}").json()
    assert (shown["account"], shown["subscription"], shown["severity"]) == ("A-1", "S-2", "down")
    assert shown["received_at"] == RECEIVED_AT
    http.post(f"/tickets/{shown['ticket']}/close", json={})
    joined = http.post(f"/quarantine/{third}/release", json={"ticket": shown["ticket"]})
    assert joined.json()["ticket"] == shown["ticket"]
    assert http.get(f"/tickets/{shown['ticket']}").json()["status"] == "open"
    for _ in range(2):
        discarded = http.post(f"/quarantine/{second}/discard", json={"reason": "sells shoes"})
        assert (discarded.status_code, discarded.json()["state"]) == (200, "discarded")
        assert discarded.json()["text"] == "Rien ne va plus."
    assert http.post(f"/quarantine/{first}/discard", json={"reason": "too late"}).status_code == 422
    assert http.get("/quarantine").json() == []


def test_every_email_is_found_with_what_became_of_it_page_by_page(engine: Engine, http: httpx.Client) -> None:
    http.put("/contacts/C-1", json=PERSON)
    ticket = open_ticket(http)
    first = store_email(engine, state="opened", ticket=ticket, contact="C-1")
    states = ("joined", "staff", "repeat", "automatic", "bounce", "quarantined", "discarded")
    others = [store_email(engine, state=one, sender="a@Shop.example", text="x" * 999) for one in states]
    late = store_email(engine, received_at=LATER)

    def find(**query: Any) -> list[int]:
        response = http.get("/messages", params=query)
        assert response.status_code == 200, response.text
        return [one["message"] for one in response.json()]

    assert find() == [late, *reversed(others), first]
    (shown,) = http.get("/messages", params={"state": "automatic"}).json()
    automatic = others[states.index("automatic")]
    assert (shown["message"], "text" in shown) == (automatic, False)
    assert shown["reason"] == "our mail server did not verify the sender"
    assert http.get(f"/messages/{automatic}").json()["text"] == "x" * 999
    assert find(ticket=ticket) == find(contact="C-1") == [first]
    assert find(sender="A@shop.example") == [*reversed(others)]
    for message_id in (shown["message_id"], shown["message_id"].strip("<>")):
        assert find(message_id=message_id) == [automatic]
    assert find(since="2026-11-27T08:59:00.000Z") == [late]
    assert late not in find(until="2026-11-27T08:59:00.000Z")
    pages: list[int] = []
    while page := find(limit=4, **({"before": pages[-1]} if pages else {})):
        pages += page
    assert pages == find()
    assert http.get("/messages/999").status_code == 404
    for wrong in ({"state": "lost"}, {"sender": "a\0@x"}, {"message_id": "\0"}, {"before": 2**63}):
        assert http.get("/messages", params=wrong).status_code == 422
    http.delete("/contacts/C-1")
    (erased,) = http.get("/messages", params={"contact": "C-1"}).json()
    assert erased["state"] == "opened"
    assert [erased[name] for name in ("sender", "subject", "message_id")] == [None, None, None]


def test_what_machines_wrote_comes_last_in_quarantine_and_is_discarded_by_sender(
    engine: Engine, http: httpx.Client
) -> None:
    news = [store_email(engine, sender="News@shop.example", automatic="list") for _ in range(3)]
    person = store_email(engine, received_at=LATER)
    for query, expected in (
        ({}, [person, *news]),
        ({"automatic": True}, news),
        ({"automatic": False}, [person]),
    ):
        assert [one["message"] for one in http.get("/quarantine", params=query).json()] == expected
    assert http.get("/worklist").json()["quarantined_automatic"] == 3
    body = {"reason": "advertising", "sender": "news@shop.example"}
    assert [http.post("/quarantine/discard", json=body).json()["discarded"] for _ in range(2)] == [3, 0]
    assert [one["message"] for one in http.get("/quarantine").json()] == [person]
    released = http.post(f"/quarantine/{news[0]}/release", json={"account": "A-1"}).json()
    assert (released["state"], released["ticket"]) == ("released", "T-000001")


def test_a_second_request_in_a_thread_becomes_a_ticket_received_when_its_email_was(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    http.put("/contacts/C-1", json=PERSON)
    ticket = open_ticket(http, contact="C-1", received_at="2026-11-26T09:00:00Z")
    number = store_email(engine, state="joined", ticket=ticket, contact="C-1", subject="[down] Autre chose")
    first, again = (http.post(f"/messages/{number}/split", json={}) for _ in range(2))
    assert (first.status_code, again.status_code) == (201, 200)
    shown = first.json()
    assert shown["ticket"] == again.json()["ticket"] != ticket
    assert (shown["received_at"], shown["severity"], shown["subscription"]) == (RECEIVED_AT, "down", "S-1")
    assert http.get(f"/tickets/{ticket}").json()["messages"] == []
    assert http.post(f"/messages/{store_email(engine)}/split", json={}).status_code == 422


def test_an_email_that_was_added_to_the_wrong_ticket_is_its_senders_again_once_it_is_split_off(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    http.put("/contacts/C-2", json={"account": "B-1", "addresses": ["carla@other.example"], "language": "de"})
    wrong = open_ticket(http, account="B-1", subscription=None, contact="C-2")
    for sender, account, contact in (("emilie@example.ch", "A-1", "C-1"), ("x@new.example", "unknown", None)):
        number = store_email(engine, sender=sender)
        added = http.post(f"/quarantine/{number}/release", json={"ticket": wrong}).json()
        assert (added["ticket"], added["contact"]) == (wrong, contact)
        assert http.get(f"/tickets/{wrong}").json()["others"] == [sender]
        split = http.post(f"/messages/{number}/split", json={}).json()
        assert (split["account"], split["contact"]) == (account, contact)
        shown = http.get(f"/tickets/{wrong}").json()
        assert (shown["messages"], shown["others"]) == ([], [])
    opened = store_email(engine)
    http.post(f"/quarantine/{opened}/release", json={})
    assert http.post(f"/messages/{opened}/split", json={}).status_code == 422


def test_whatever_staff_do_with_an_automatic_email_it_gets_no_automatic_answer(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    ticket = open_ticket(http)
    joined = store_email(engine, state="joined", ticket=ticket, contact="C-1", automatic="auto-generated")
    split = http.post(f"/messages/{joined}/split", json={}).json()["ticket"]
    reassigned = http.post(f"/tickets/{split}/assign", json={"account": "A-2"}).json()["ticket"]
    whose = {"contact": "C-1", "severity": "down"}
    waiting = store_email(engine, automatic="list")
    released = http.post(f"/quarantine/{waiting}/release", json=whose).json()["ticket"]
    with read_transaction(engine) as connection:
        unacknowledged = select(tickets.c.ticket).where(~tickets.c.acknowledged)
        assert not {split, reassigned, released} & set(connection.execute(unacknowledged).scalars())
