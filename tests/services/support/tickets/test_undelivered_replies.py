"""A ticket waits for staff again while its last reply has not reached the customer."""

import pytest
from sqlalchemy import update

from garant.time import DAY, MINUTE, format_instant
from services.support.tables import outgoing_emails
from services.support.tickets.undelivered_replies import follow_replies
from services.support.tickets.worklist import find_next_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, STAFF, set_deadline
from tests.services.support.kit.participants import (
    FIRST,
    RE,
    UGO,
    api_settings,
    asked,
    desk,
)

__all__ = ["api_settings", "asked", "desk"]

ANSWERED, FAILED, STUCK = ("open", True, None), ("open", False, "failed"), ("open", False, "waiting")


def settle(desk, state=None, ticket=FIRST):
    """The state of the ticket, after its newest reply has got `state`."""
    if state is not None:
        with write_transaction(desk.inbox.engine) as connection:
            connection.execute(
                update(outgoing_emails).filter_by(id=last_reply(desk, ticket)).values(state=state)
            )
    desk.inbox.wait(1)
    follow_replies(desk.inbox.engine, desk.inbox.clock)
    shown = desk.show(ticket)
    return shown["status"], shown["waiting_for_customer"], shown["reply_problem"]


def last_reply(desk, ticket=FIRST):
    return [one["id"] for one in desk.show(ticket)["emails"] if one["purpose"] == "reply"][-1]


@pytest.mark.parametrize("state", ["refused", "bounced"])
def test_a_failed_reply_keeps_its_time_and_the_ticket_waits_until_it_has_left(asked, state):
    asked.answer()
    responded_at = asked.show()["responded_at"]
    assert [settle(asked), settle(asked, state)] == [ANSWERED, FAILED]
    with asked.inbox.engine.connect() as connection:
        assert find_next_ticket(connection, asked.inbox.clock(), None, "").ticket == FIRST
    assert asked.http.get("/ticket-counts").json()["waiting_for_customer"] == 0
    assert len(asked.http.get("/tickets", params={"waiting_for_customer": False}).json()) == 1
    asked.post(f"/outbox/{last_reply(asked)}/resend")
    assert [settle(asked), settle(asked, "accepted")] == [STUCK, ANSWERED]
    assert asked.show()["responded_at"] == responded_at


@pytest.mark.parametrize(("state", "then"), [("accepted", ANSWERED), ("cancelled", FAILED)])
def test_a_reply_that_waits_for_the_relay_is_no_answer_after_five_minutes(asked, state, then):
    asked.answer()
    asked.inbox.wait(5 * MINUTE)
    assert [settle(asked), settle(asked, state)] == [STUCK, then]


def test_an_earlier_call_that_is_entered_late_does_not_replace_the_reply(asked):
    called_at = format_instant(asked.inbox.clock())
    asked.inbox.wait(MINUTE)
    asked.answer()
    asked.post(f"/tickets/{FIRST}/response", at=called_at)
    assert settle(asked, "bounced") == FAILED


@pytest.mark.parametrize("way", ["reply", "phone", "email"])
def test_dismissing_is_no_answer_but_any_other_response_is(asked, way):
    asked.answer()
    settle(asked, "bounced")
    asked.post(f"/outbox/{last_reply(asked)}/give-up")
    assert settle(asked) == FAILED
    if way == "email":
        asked.receive(STAFF, RE, to=ANNA)
    else:
        body = {"text": "Again."} if way == "reply" else {}
        assert asked.http.post(f"/tickets/{FIRST}/response", json=body).status_code == 201
    assert settle(asked) == ANSWERED


def test_a_failure_reopens_the_ticket_and_ends_its_reminder_once(asked):
    asked.answer()
    asked.post(f"/tickets/{FIRST}/reminder", at=format_instant(asked.inbox.clock() + DAY))
    assert (settle(asked, "refused"), asked.show()["remind_at"]) == (FAILED, None)
    asked.answer()
    asked.post(f"/tickets/{FIRST}/close")
    assert settle(asked, "bounced") == FAILED
    asked.post(f"/tickets/{FIRST}/close")
    assert settle(asked)[0] == "closed"


def test_a_failed_copy_leaves_the_ticket_answered(asked):
    asked.answer(copies_to=[UGO])
    with write_transaction(asked.inbox.engine) as connection:
        connection.execute(update(outgoing_emails).filter_by(recipient=UGO).values(state="bounced"))
    assert settle(asked, "accepted") == ANSWERED


def test_the_reply_is_followed_through_a_merge_and_a_move(asked):
    second = asked.receive(ANNA, "Still slow").ticket
    asked.answer(second)
    settle(asked, "bounced", second)
    set_deadline(asked.inbox.engine, FIRST, "2026-11-27T12:00:00.000Z", None)
    asked.post(f"/tickets/{second}/merge", ticket=FIRST)
    moved = asked.post(f"/tickets/{FIRST}/assign", account="B-1")["ticket"]
    assert [settle(asked, ticket=moved)[2], settle(asked, "accepted", moved)[2]] == ["failed", None]
