"""What the portal learns of tickets: the customer's own, and of their threads only what the customer has."""

import base64

import pytest
from sqlalchemy import update

from services.support.tables import messages
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, STAFF, Inbox, add_customers, set_deadline
from tests.services.support.kit.participants import (
    CARLA,
    FIRST,
    MAX,
    RE,
    SUPPLIER,
    UGO,
    Desk,
    api_settings,
)
from tests.services.support.kit.tickets import TOKEN, ask

__all__ = ["api_settings"]

ON_SQLITE = pytest.mark.parametrize("database", ["sqlite"], indirect=True)


@pytest.fixture
def desk(engine, http, clock, monkeypatch):
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", TOKEN)
    add_customers(engine, clock)
    return Desk(Inbox(engine, clock), http)


def thread(desk, ticket=FIRST, account="A-1"):
    emails = ask(desk, f"/{ticket}", account).json()["emails"]
    return [(one["is_ours"], one["text"].split()[0]) for one in emails]


def later(desk):
    desk.inbox.clock.now += 1_000
    return desk


def file(name):
    return [{"name": name, "content": base64.b64encode(name.encode()).decode()}]


@pytest.mark.slow
@ON_SQLITE
def test_a_thread_has_what_the_customer_wrote_or_got_once_and_nothing_internal(desk):
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}", text="Question")
    later(desk).post(f"/tickets/{FIRST}/notes", text="secret", attachments=file("secret.txt"))
    desk.receive(STAFF, "Fwd: It is slow [T-000001]", f"Cc: {OUR_ADDRESS}", to=SUPPLIER, text="secret")
    desk.receive(SUPPLIER, RE, text="secret")
    desk.receive(MAX, RE, text="secret")
    desk.receive(ANNA, RE, text="secret, and forged", verdict="dkim=fail")
    desk.receive("zoe@elsewhere.example", RE, text="secret, added by hand", verdict="dkim=fail")
    desk.post(f"/quarantine/{desk.inbox.uid}/release", ticket=FIRST)
    desk.post(f"/tickets/{FIRST}/response", text="Answer", attachments=file("graph.txt"))
    later(desk).receive(STAFF, RE, f"Cc: {OUR_ADDRESS}", to=ANNA, text="Direct")
    later(desk).receive(STAFF, RE, text="Relayed")
    later(desk).receive(UGO, RE, text="Thanks")
    with write_transaction(desk.inbox.engine) as connection:  # as release 0.1.0 stored them
        connection.execute(update(messages).values(is_note=False))

    answer = ask(desk, f"/{FIRST}")
    ours = [(True, "Answer"), (True, "Direct"), (True, "Relayed")]
    assert thread(desk) == [(False, "Question"), *ours, (False, "Thanks")]
    assert "secret" not in answer.text
    assert STAFF not in answer.text
    files = f"/{FIRST}/emails/{answer.json()['emails'][1]['id']}/attachments/1"
    assert ask(desk, files).content == b"graph.txt"
    assert ask(desk, files, "B-1").status_code == 404


@ON_SQLITE
def test_a_forward_that_became_a_ticket_shows_its_subject_but_not_its_text(desk):
    desk.receive(
        STAFF, "Fwd: Printing", text=f"secret\n\n---------- Forwarded message ---------\nFrom: {ANNA}\n\nHelp"
    )
    desk.post("/quarantine/1/release", account="A-1", contact="C-1")

    assert "Printing" in ask(desk).json()["tickets"][0]["subject"]
    assert thread(desk) == []


def test_what_came_before_a_move_from_another_customer_stays_hidden_also_after_a_merge(desk):
    desk.receive(CARLA, "secret subject", f"Cc: {ANNA}", text="secret")
    desk.post(f"/tickets/{FIRST}/response", text="secret")
    moved = later(desk).post(f"/tickets/{FIRST}/assign", account="A-1", contact="C-1")["ticket"]
    later(desk).post(f"/tickets/{moved}/response", text="Hello")

    assert thread(desk, moved) == [(True, "Hello")]
    assert "secret" not in ask(desk).text + ask(desk, f"/{moved}").text
    assert desk.http.get("/accounts/A-1/ticket-subjects", params={"ticket": moved}).json() == {}
    assert desk.http.get("/accounts/B-1/ticket-subjects", params={"ticket": FIRST}).json() == {}
    assert ask(desk, account="B-1").json()["tickets"] == []
    assert ask(desk, f"/{FIRST}", "B-1").status_code == ask(desk, f"/{FIRST}").status_code == 404

    body = {"account": "A-1", "severity": "limited", "subject": "Own", "contact": "C-1"}
    own = desk.post("/tickets", **body, received_at="2026-01-05T08:00:00.000Z")["ticket"]
    desk.post(f"/tickets/{own}/response")
    desk.post(f"/tickets/{moved}/merge", ticket=own)
    merged = ask(desk, f"/{moved}")
    assert (merged.json()["ticket"], merged.json()["subject"]) == (own, "Own")
    assert "secret" not in merged.text


@ON_SQLITE
@pytest.mark.parametrize("detour", [["B-1"], ["B-1", "Z-1"], ["unknown"], ["B-1", "A-1", "B-1"]])
@pytest.mark.parametrize("is_stranger", [False, True])
def test_a_ticket_that_is_moved_back_has_everything_again_and_nothing_of_others(desk, detour, is_stranger):
    def move(ticket, account, **contact):
        moved = later(desk).post(f"/tickets/{ticket}/assign", account=account, **contact)["ticket"]
        later(desk)
        return moved

    def staff_view(ticket):
        shown = desk.http.get(f"/tickets/{ticket}").json()
        fields = ("subject", "contact", "language", "subscription", "recipient", "others", "copies_to")
        return [shown[one] for one in (*fields, "notes", "work")]

    sender = "zoe@elsewhere.example" if is_stranger else ANNA
    desk.receive(sender, "Slow export", f"Cc: {UGO}", text="Question")
    ticket = move(FIRST, "A-1", contact="C-1") if is_stranger else FIRST
    later(desk).post(f"/tickets/{ticket}/response", text="Answer", copies_to=[UGO, SUPPLIER])
    desk.post(f"/tickets/{ticket}/notes", text="Note")
    desk.post(f"/tickets/{ticket}/work", minutes=10, description="Read the log")
    before = staff_view(ticket), thread(desk, ticket), ask(desk, f"/{ticket}").json()["subject"]
    assert (before[1][-1], before[2]) == ((True, "Answer"), "Slow export")

    for account in detour:
        ticket = move(ticket, account, **({"contact": "C-2"} if account == "B-1" else {}))
        if account == "B-1":
            seen = ask(desk, f"/{ticket}", account).text + str(staff_view(ticket)[4:7])
            assert not any(one in seen for one in ("Slow export", "Question", "Answer", UGO, SUPPLIER))
            desk.receive(CARLA, f"Re: [{ticket}]", "Cc: bob@other.example", text=f"secret {ticket}")
            later(desk).post(f"/tickets/{ticket}/response", text=f"secret {ticket}", copies_to=[ANNA])
    ticket = move(ticket, "A-1")
    assert (staff_view(ticket), thread(desk, ticket), ask(desk, f"/{ticket}").json()["subject"]) == before


@ON_SQLITE
def test_a_ticket_that_is_moved_back_has_the_requester_whom_staff_chose(desk):
    desk.receive(ANNA, "It is slow", f"Cc: {UGO}")
    desk.receive(UGO, RE, text="For me too")
    desk.post(f"/tickets/{FIRST}/requester", address=UGO)
    moved = later(desk).post(f"/tickets/{FIRST}/assign", account="B-1")["ticket"]
    back = later(desk).post(f"/tickets/{moved}/assign", account="A-1")["ticket"]
    assert desk.show(back)["recipient"]["address"] == UGO


@ON_SQLITE
def test_own_emails_stay_visible_when_a_ticket_from_another_customer_is_merged_in(desk):
    desk.receive(ANNA, "Slow export", text="Question")
    theirs = desk.receive(CARLA, "secret subject", f"Cc: {ANNA}", text="secret").ticket
    moved = later(desk).post(f"/tickets/{theirs}/assign", account="A-1")["ticket"]
    for ticket, due_at in ((FIRST, "2026-11-27T10:00:00Z"), (moved, "2026-11-27T12:00:00Z")):
        set_deadline(desk.inbox.engine, ticket, due_at, None)
    assert later(desk).post(f"/tickets/{moved}/merge", ticket=FIRST)["ticket"] == FIRST
    assert thread(desk) == [(False, "Question")]


@ON_SQLITE
def test_another_customers_ticket_that_was_merged_in_stays_hidden_when_the_ticket_returns(desk):
    desk.receive(ANNA, "Slow export", text="Question")
    theirs = desk.receive(CARLA, "secret subject", f"Cc: {ANNA}", text="secret").ticket
    moved = later(desk).post(f"/tickets/{FIRST}/assign", account="B-1")["ticket"]
    for ticket, due_at in ((moved, "2026-11-27T10:00:00Z"), (theirs, "2026-11-27T12:00:00Z")):
        set_deadline(desk.inbox.engine, ticket, due_at, None)
    assert later(desk).post(f"/tickets/{moved}/merge", ticket=theirs)["ticket"] == moved
    back = later(desk).post(f"/tickets/{moved}/assign", account="A-1")["ticket"]
    assert "secret" not in ask(desk, f"/{back}").text
    assert (thread(desk, back), desk.show(back)["others"]) == ([(False, "Question")], [])


@ON_SQLITE
def test_the_list_has_the_accounts_tickets_page_by_page_without_withdrawn_ones(desk):
    for sender in (ANNA, CARLA, ANNA, ANNA, "stranger@elsewhere.example"):
        desk.receive(sender, f"Number {desk.inbox.uid + 1}")
    desk.post("/tickets/T-000003/withdraw")

    first = ask(desk, limit=1).json()
    second = ask(desk, limit=1, after=first["next"]).json()
    assert [one["ticket"] for one in first["tickets"] + second["tickets"]] == ["T-000004", FIRST]
    assert second["next"] is None
    refused = [ask(desk, f"/{one}") for one in ("T-000002", "T-000003", "T-000005", "T-000009")]
    assert {(one.status_code, one.text) for one in refused} == {(404, '{"detail":"no such ticket"}')}
    assert ask(desk, account="unknown").json()["tickets"] == []
