"""Erasing a person leaves nothing of them in the database, and the events as they were."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from pathlib import Path

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, LargeBinary, String, Text, select

from services.support.tables import (
    PERSONAL,
    messages,
    metadata,
    outgoing_emails,
    raw_messages,
    ticket_events,
    ticket_message_ids,
)
from shared.database import read_transaction, write_transaction
from tests.services.support.kit.basics import (
    FRIDAY,
    Inbox,
    SetClock,
    add_customers,
    add_subscription,
    api_client,
    email,
    open_ticket,
    serve_api,
    set_deadline,
    store_email,
    support_database,
)
from tests.services.support.kit.erasure import dump
from tests.services.support.kit.outgoing_emails import queue

ADDRESS = "emilie.dupont@example.ch"
SECRETS = ("dupont", "émilie", "emilie", "panne", "imprimante", "r=c3=a9par=c3=a9", "rappel")
"""What must be left of her nowhere, in lower case."""
PERSON = {"account": "A-1", "addresses": [ADDRESS], "name": "Émilie Dupont", "language": "fr"}


def add_correspondence(engine: Engine, http: httpx.Client) -> str:
    """A ticket with emails of hers and of staff, an answer that bounced, and work; returns its id."""
    add_subscription(engine)
    http.put("/contacts/C-1", json=PERSON)
    number = store_email(engine, ADDRESS, "Imprimante en panne", "Mon imprimante est en panne. É. Dupont")
    ticket = str(http.post(f"/quarantine/{number}/release", json={}).json()["ticket"])
    store_email(engine, ADDRESS, "Re: Imprimante", "Rappel", state="joined", ticket=ticket, contact="C-1")
    store_email(
        engine, "staff@garant.example", "Re: Imprimante", "Bonjour Mme Dupont", state="staff", ticket=ticket
    )
    store_email(engine, "mailer@example.ch", "Returned", f"<{ADDRESS}>: user unknown", state="bounce")
    store_email(engine, ADDRESS, "Imprimante", "Rappel", state="discarded", reason="Mme Dupont a rappelé")
    file = {"name": "dupont.txt", "content": "UGFubmU="}
    answer = {"text": "C'est réparé, Mme Dupont.", "attachments": [file]}
    assert http.post(f"/tickets/{ticket}/response", json=answer).status_code == 201
    http.post(f"/tickets/{ticket}/work", json={"minutes": 30})
    http.post(f"/tickets/{ticket}/notes", json={"text": "Mme Dupont a téléphoné.", "attachments": [file]})
    with write_transaction(engine) as connection:
        bounced = {"state": "bounced", "reason": f"5.1.1 <{ADDRESS}> unknown"}
        connection.execute(outgoing_emails.update().values(bounced))
    return ticket


def secrets_in(text: str) -> list[str]:
    return [word for word in SECRETS if word in text]


def test_nothing_is_left_of_a_person_but_ids_instants_and_events(engine: Engine, http: httpx.Client) -> None:
    ticket = add_correspondence(engine, http)
    assert secrets_in(dump(engine)) == list(SECRETS)
    http.post(f"/tickets/{ticket}/close", json={})
    kept = [select(table).order_by(*table.primary_key) for table in (ticket_events, ticket_message_ids)]
    with read_transaction(engine) as connection:
        before = [connection.execute(query).all() for query in kept]
    assert http.delete("/contacts/C-1").json() == {
        "contact": "C-1",
        "addresses": 1,
        "messages": 5,
        "tickets": 1,
        "emails": 1,
        "mentioned": [],
        "left_on_disk": False,
        "kept": {},
        "redacted": 0,
        **{name: [] for name in ("redacted_tickets", "withdrawn", "closed", "left_open")},
    }
    assert secrets_in(dump(engine)) == []
    with read_transaction(engine) as connection:
        assert [connection.execute(query).all() for query in kept] == before
        for table, columns in PERSONAL.items() - {("ticket_words", PERSONAL["ticket_words"])}:  # ids stay
            for column in columns:
                values = connection.execute(select(metadata.tables[table].c[column])).scalars()
                assert set(values) <= {None}, (table, column)
    shown = http.get(f"/tickets/{ticket}").json()
    assert (shown["contact"], shown["subject"], shown["work"][0]["minutes"]) == ("C-1", None, 30)
    assert http.get("/contacts/C-1").status_code == 404


@pytest.fixture
def on_disk(tmp_path: Path) -> Iterator[tuple[Engine, httpx.Client]]:
    """An API on a SQLite file that only this test uses."""
    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(engine, SetClock(FRIDAY)) as url,
        api_client(url) as http,
    ):
        yield engine, http


def secrets_on_disk(directory: Path) -> list[bytes]:
    data = b"".join(file.read_bytes().lower() for file in directory.glob("support.db*"))
    assert data
    return [word.encode() for word in SECRETS if word.encode() in data]


def test_no_byte_of_an_erased_person_is_left_in_the_file(
    tmp_path: Path, on_disk: tuple[Engine, httpx.Client]
) -> None:
    engine, http = on_disk
    add_correspondence(engine, http)
    for number in range(30):  # pages that fill and split keep old bytes
        store_email(engine, ADDRESS, f"Imprimante {number}", "panne " * 500, contact="C-1")
    assert secrets_on_disk(tmp_path)
    assert http.delete("/contacts/C-1").json()["left_on_disk"] is False
    assert secrets_on_disk(tmp_path) == []


def test_while_somebody_reads_old_pages_they_stay_and_erasing_again_clears_them(
    tmp_path: Path, on_disk: tuple[Engine, httpx.Client], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("shared.database.erasure._CHECKPOINT_TIMEOUT_MS", 200)
    engine, http = on_disk
    add_correspondence(engine, http)
    with read_transaction(engine) as connection:
        connection.execute(select(messages.c.message)).all()
        assert http.delete("/contacts/C-1").json()["left_on_disk"] is True
    again = http.delete("/contacts/C-1").json()
    assert (again["left_on_disk"], again["messages"], again["emails"]) == (False, 0, 0)
    assert secrets_on_disk(tmp_path) == []


def test_the_emails_of_others_lose_only_the_address(engine: Engine, http: httpx.Client) -> None:
    add_correspondence(engine, http)
    http.put("/contacts/C-2", json={**PERSON, "addresses": ["beat@example.ch"], "name": "Beat Egli"})
    beat = {"contact": "C-2", "sender_name": "Beat Egli"}
    number = store_email(engine, "beat@example.ch", "Export", f"Kopie an {ADDRESS}", **beat)
    other = store_email(engine, "beat@example.ch", "Export", "Wo?", **beat)
    assert [http.delete("/contacts/C-1").json()["redacted"] for _ in range(2)] == [1, 0]
    texts = {one["message"]: one["text"] for one in http.get("/quarantine").json()}
    assert texts == {number: "Kopie an [███]", other: "Wo?"}
    assert http.get("/contacts/C-2").json()["name"] == "Beat Egli"
    assert secrets_in(dump(engine)) == []
    assert http.delete(f"/messages/{number}").json() == {"message": number, "left_on_disk": False}
    assert http.delete("/contacts/C-1").json()["mentioned"] == []
    assert http.delete("/messages/999").status_code == 404


def test_an_email_about_a_longer_address_that_contains_the_persons_is_not_erased(
    engine: Engine, http: httpx.Client
) -> None:
    add_correspondence(engine, http)
    texts = [f"<{other}>: user unknown" for other in (f"marie-{ADDRESS}", f"{ADDRESS}.example")]
    numbers = [store_email(engine, "mailer@example.ch", "Returned", text, state="bounce") for text in texts]
    http.delete("/contacts/C-1")
    assert [http.get(f"/messages/{number}").json()["text"] for number in numbers] == texts


def test_a_bounce_is_erased_if_only_its_encoded_bytes_name_the_person(
    engine: Engine, http: httpx.Client
) -> None:
    add_correspondence(engine, http)
    number = store_email(engine, "mailer@example.ch", "Returned", "User unknown", state="bounce")
    with write_transaction(engine) as connection:
        encoded = zlib.compress(f"To: =3C{ADDRESS}=3E".encode())
        assert connection.execute(
            raw_messages.update().filter_by(message=number).values(data=encoded)
        ).rowcount
    assert http.delete("/contacts/C-1").json()["mentioned"] == []
    assert secrets_in(dump(engine)) == []


def test_of_emails_from_an_earlier_address_those_that_others_may_have_written_are_left_and_named(
    engine: Engine, http: httpx.Client
) -> None:
    shared, given_away, present = "info@example.ch", "office@example.ch", "ed@example.ch"
    for addresses in ([shared, given_away], [given_away], [present]):
        http.put("/contacts/C-1", json={**PERSON, "addresses": addresses})
    http.put("/contacts/C-2", json={**PERSON, "addresses": [given_away], "name": "Beat Egli"})
    store_email(engine, shared, "Imprimante en panne", "Rappel", contact="C-1")
    others = [
        store_email(engine, shared, "Export", "Wo?", state=state) for state in ("quarantined", "discarded")
    ]
    store_email(engine, given_away, "Export", "Wo?", contact="C-2")
    for _ in range(2):
        assert http.delete("/contacts/C-1").json()["mentioned"] == others
    assert [word for word in ("panne", "rappel", present) if word in dump(engine)] == []
    assert [http.get(f"/messages/{one}").json()["text"] for one in (*others, 4)] == ["Wo?"] * 3
    http.delete(f"/senders/{shared}")
    assert shared not in dump(engine)


def test_an_email_from_an_unknown_address_in_the_persons_ticket_is_left_and_named(
    engine: Engine, http: httpx.Client
) -> None:
    ticket = add_correspondence(engine, http)
    private = store_email(engine, "em@private.example", "Encore", "C'est moi.")
    released = http.post(f"/quarantine/{private}/release", json={"ticket": ticket})
    assert released.json()["ticket"] == ticket
    assert http.delete("/contacts/C-1").json()["mentioned"] == [private]
    assert http.get(f"/messages/{private}").json()["text"] == "C'est moi."


def test_copies_of_what_was_written_to_the_person_are_erased_and_not_sent(
    engine: Engine, http: httpx.Client
) -> None:
    http.put("/contacts/C-1", json=PERSON)
    ticket = open_ticket(http, contact="C-1")
    answer = {"text": "Bonjour Mme Dupont", "copies_to": ["boss@example.ch"]}
    assert http.post(f"/tickets/{ticket}/response", json=answer).status_code == 201
    assert http.delete("/contacts/C-1").json()["emails"] == 2
    assert secrets_in(dump(engine)) == []
    assert {one["state"] for one in http.get("/outbox").json()} == {"cancelled"}


def test_what_was_written_about_the_person_is_erased_where_it_was_moved(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    http.put("/contacts/C-1", json=PERSON)
    http.put("/contacts/C-2", json={**PERSON, "addresses": ["beat@example.ch"], "name": "Beat Egli"})
    theirs, hers = open_ticket(http, contact="C-2", subject="Export"), open_ticket(http, contact="C-1")
    http.post(f"/tickets/{hers}/notes", json={"text": "Mme Dupont a téléphoné."})
    for ticket, due_at in ((theirs, "2026-11-27T10:00:00.000Z"), (hers, "2026-11-27T12:00:00.000Z")):
        set_deadline(engine, ticket, due_at, None)
    assert http.post(f"/tickets/{hers}/merge", json={"ticket": theirs}).json()["ticket"] == theirs
    http.delete("/contacts/C-1")
    assert secrets_in(dump(engine)) == []
    assert http.get(f"/tickets/{theirs}").json()["subject"] == "Export"


def test_what_was_written_about_the_person_is_erased_where_it_stayed_when_an_email_was_split_off(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    http.put("/contacts/C-9", json=PERSON)
    theirs = str(inbox.receive_one(email()).ticket)
    hers = str(inbox.receive_one(email(sender=ADDRESS, message_id="<2@example.ch>")).ticket)
    http.post(f"/tickets/{hers}/notes", json={"text": "Mme Dupont a téléphoné."})
    for ticket in (theirs, hers):
        set_deadline(engine, ticket, "2026-11-27T10:00:00.000Z", None)
    assert http.post(f"/tickets/{hers}/merge", json={"ticket": theirs}).json()["ticket"] == theirs
    assert http.post("/messages/2/split", json={}).status_code == 201
    http.delete("/contacts/C-9")
    assert secrets_in(dump(engine)) == []


def test_nothing_is_left_of_somebody_whose_ticket_was_given_to_an_account(
    engine: Engine, http: httpx.Client
) -> None:
    add_subscription(engine)
    number = store_email(engine, ADDRESS, "Imprimante en panne", "Rappel")
    ticket = http.post(f"/quarantine/{number}/release", json={}).json()["ticket"]
    assert http.post(f"/tickets/{ticket}/assign", json={"account": "A-1"}).status_code == 201
    assert http.delete(f"/senders/{ADDRESS}").json()["tickets"] == 2
    assert secrets_in(dump(engine)) == []


def test_somebody_who_is_not_a_contact_is_erased_by_address(engine: Engine, http: httpx.Client) -> None:
    number = store_email(engine, ADDRESS, "Imprimante en panne", "Rappel")
    ticket = http.post(f"/quarantine/{number}/release", json={}).json()["ticket"]
    assert http.post(f"/tickets/{ticket}/response", json={"text": "C'est réparé."}).status_code == 201
    erased = http.delete(f"/senders/{ADDRESS.upper()}").json()
    assert (erased["messages"], erased["tickets"], erased["emails"]) == (1, 1, 1)
    assert secrets_in(dump(engine)) == []
    http.put("/contacts/C-1", json=PERSON)
    refused = http.delete(f"/senders/{ADDRESS}")
    assert (refused.status_code, "C-1" in refused.json()["detail"]) == (422, True)


def test_a_subscriber_of_the_status_page_is_erased_with_bounces_before_and_after(
    engine: Engine, http: httpx.Client, clock: SetClock
) -> None:
    with write_transaction(engine) as connection:
        for name in ("early", "late"):
            queue(connection, 0, name, to=ADDRESS, contact="status-abc")
        tokens = list(connection.execute(select(outgoing_emails.c.return_token)).scalars())
    inbox = Inbox(engine, clock)
    early, late = (
        email(
            "Undelivered",
            f"550 5.1.1 <{ADDRESS}>: user unknown",
            sender="MAILER-DAEMON@example.ch",
            message_id=None,
            to=f"support+{token}@garant.example",
        )
        for token in tokens
    )
    assert inbox.receive_one(early).state == "bounce"
    assert "dupont" in str(inbox.rows(outgoing_emails)).lower()
    assert http.delete("/contacts/status-abc").json() == {"contact": "status-abc", "emails": 2}
    assert secrets_in(dump(engine)) == []
    assert inbox.receive_one(late).state == "bounce"
    assert secrets_in(dump(engine)) == []
    assert [one.reason for one in inbox.rows(outgoing_emails)] == ["erased", "erased"]
    assert http.get("/messages/2").json()["text"] is None


def test_an_erased_contact_gets_no_emails_and_an_unknown_one_is_not_found(
    engine: Engine, http: httpx.Client
) -> None:
    ticket = add_correspondence(engine, http)
    with write_transaction(engine) as connection:
        connection.execute(outgoing_emails.update().values(state="waiting"))
    http.delete("/contacts/C-1")
    assert [one["state"] for one in http.get("/outbox").json()] == ["cancelled"]
    refused = http.post(f"/tickets/{ticket}/response", json={"text": "Encore ?"})
    assert (refused.status_code, "no known recipient" in refused.json()["detail"]) == (422, True)
    assert http.get(f"/tickets/{ticket}").json()["status"] == "closed"
    assert http.put("/contacts/C-1", json=PERSON).status_code == 409
    assert http.delete("/contacts/C-9").status_code == 404


NOT_PERSONAL = {
    "sign_in_links": "digest contact address_digest page",
    "portal_sessions": "digest contact address_digest",
    "contacts": "contact account subscription language mentioned author opt_out_token",
    "addresses": "contact",
    "customer_domains": "domain account author",
    "messages": "mailbox raw_digest content_digest state reason ticket contact automatic decided_by"
    " first_ticket",
    "notes": "ticket note author first_ticket",
    "note_attachments": "note",
    "viewers": "ticket person",
    "participant_choices": "ticket digest author",
    "outgoing_emails": "id purpose account ticket contact notification message_id state reason return_token"
    " incident author base series files",
    "shared_files": "digest",
    "tickets": "ticket account subscription contact language origin severity kind status response assignee"
    " assigned_by moved_to resolution last_reply reply_problem first_contact other_responses",
    "ticket_events": "ticket idempotency_key event author",
    "staff": "person name email",
    "staff_email_tickets": "email ticket severity subject_digest",
    "ticket_email_opt_outs": "digest",
    "leavers": "digest",
    "hash_keys": "purpose secret",
    "customer_names": "account name",
    "staff_links": "digest person browser_digest",
    "staff_passkeys": "passkey person name host credential",
    "staff_sessions": "digest person",
    "staff_signatures": "person text",
    "reply_templates": "template language title text",
    "work_entries": "ticket entry first_ticket",
    "ticket_message_ids": "digest ticket",
    "mailbox_positions": "mailbox",
    "mailbox_connections": "mailbox",
    "mailbox_backlog": "mailbox state",
    "refresh_tokens": "digest encrypted",
    "counters": "name",
    "positions": "partition",
    "zammad_tickets": "ticket organization matched_account",
    "organizations": "organization name external_id account preset",
    "desk_polls": "desk url cursor problem",
    "quotas": "subscription account warned",
    "subscriptions": "subscription account language plan successor",
    "target_changes": "subscription account targets",
    "plan_changes": "subscription account plan",
    "notifications": "notification kind account ticket event state reason",
    "announced_credits": "credit",
    "terms": "version document",
    "rejections": "digest kind reason type account subscription ticket target version topic resolved_by",
    "rejection_offsets": "topic digest",
    "activity": "id action author subject account reason",
    "backup_failures": "reason",
    "recent_outages": "report",
    "skipped_steps": "step author",
    "profile": "field value",
    "terms_records": "value",
}
"""Columns of text that hold ids, or words and names of our own."""


def test_no_column_that_could_hold_somebodys_words_is_overlooked() -> None:
    for name, table in metadata.tables.items():
        texts = {one.name for one in table.columns if isinstance(one.type, String | Text | LargeBinary)}
        assert texts <= {*PERSONAL.get(name, ()), *NOT_PERSONAL.get(name, "").split()}, name
