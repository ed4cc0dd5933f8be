"""Staff see every email that we send, what still has to be written, and send an email again."""

from __future__ import annotations

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, insert, update

from garant.time import parse_instant
from services.support.tables import notifications, outgoing_emails
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA
from tests.services.support.kit.outgoing_emails import queue_all


@pytest.fixture
def one(engine: Engine, http: httpx.Client) -> str:
    """The id of the email to Anna that the relay refused; there is another one."""
    queue_all(engine, "one", "two")
    with write_transaction(engine) as connection:
        refused = {"state": "refused", "reason": "550 5.1.1 no such user", "account": "A-1"}
        connection.execute(
            update(outgoing_emails).where(outgoing_emails.c.id == "test/one").values(**refused)
        )
    return "test/one"


def test_emails_are_listed_by_state_and_account(http: httpx.Client, one: str) -> None:
    assert {email["id"] for email in http.get("/outbox").json()} == {one, "test/two"}
    (email,) = http.get("/outbox", params={"state": "refused", "account": "A-1"}).json()
    assert (email["id"], email["reason"]) == (one, "550 5.1.1 no such user")
    assert http.get("/outbox", params={"account": "A-9"}).json() == []
    assert http.get("/outbox", params={"state": "lost"}).status_code == 422


def test_a_failed_email_is_on_the_work_list_until_it_is_sent_again(http: httpx.Client, one: str) -> None:
    assert [email["id"] for email in http.get("/worklist").json()["emails"]] == [one]
    email = http.get(f"/outbox/{one}").json()
    assert (email["recipient"], email["subject"], email["text"]) == (ANNA, "About one", "Hello.")
    assert http.post(f"/outbox/{one}/resend").json()["state"] == "waiting"
    assert http.get("/worklist").json()["emails"] == []
    refusal = http.post(f"/outbox/{one}/resend")
    assert refusal.status_code == 422
    assert "is waiting" in refusal.json()["detail"]
    assert http.post("/outbox/none/resend").status_code == http.get("/outbox/none").status_code == 404


def test_a_failed_email_is_off_the_work_list_once_staff_give_it_up(http: httpx.Client, one: str) -> None:
    assert [email["id"] for email in http.get("/worklist/emails").json()] == [one]
    assert http.post(f"/outbox/{one}/give-up").json()["state"] == "cancelled"
    assert http.get("/worklist/emails").json() == []
    assert http.post("/outbox/test/two/give-up").status_code == 422


def test_a_notification_without_a_recipient_is_listed(engine: Engine, http: httpx.Client) -> None:
    row = {"notification": "quota/S-1", "kind": "quota", "account": "A-1", "event": "{}", "reason": "nobody"}
    times = dict.fromkeys(("recorded_at", "next_attempt_at"), parse_instant("2026-11-27T08:00:00.000Z"))
    with write_transaction(engine) as connection:
        connection.execute(insert(notifications).values(**row, **times, state="no-recipient"))
    (pending,) = http.get("/notifications/pending").json()
    assert (pending["account"], pending["state"]) == ("A-1", "no-recipient")
    assert pending["recorded_at"] == "2026-11-27T08:00:00.000Z"
