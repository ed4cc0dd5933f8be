"""What is next for a person: reminders that hide a ticket, and the ticket that opens after a reply."""

import pytest

from garant.time import DAY, HOUR, MINUTE, parse_instant
from tests.services.support.kit.basics import (
    Inbox,
    add_customers,
    email,
    open_ticket,
    set_deadline,
    support_settings,
)

BEA, MAX = {"Garant-Author": "bea"}, {"Garant-Author": "max"}
MONDAY_NOON, WEDNESDAY = "2026-11-30T11:00:00.000Z", "2026-12-01T23:00:00.000Z"
TICKET = "T-000001"


@pytest.fixture(scope="module")
def api_settings():
    return support_settings()


@pytest.fixture
def inbox(engine, clock, http):
    add_customers(engine, clock)
    inbox = Inbox(engine, clock)
    inbox.receive_one(email())
    inbox.wait(MINUTE)
    return inbox


def remind(http, at=WEDNESDAY):
    return http.post(f"/tickets/{TICKET}/reminder", json={"at": at}, headers=BEA)


def answer(http, ticket=TICKET, **more):
    response = http.post(f"/tickets/{ticket}/response", json={"text": "Soon.", **more}, headers=BEA)
    assert response.status_code == 201


def customer_writes(inbox):
    inbox.wait(MINUTE)
    inbox.receive_one(
        email("Re: It", "News?", message_id="<9@demo.example>", more=["In-Reply-To: <1@demo.example>"])
    )


def is_hidden(http, clock):
    """Whether the ticket is set aside, after checking that Today, the lists and the counts agree."""
    groups = http.get("/worklist/ticket-groups", headers=BEA).json()
    hidden = not any(group["count"] for group in groups.values())
    counts, returns_at = (
        http.get("/ticket-counts").json(),
        http.get(f"/tickets/{TICKET}").json()["returns_at"],
    )
    assert (counts["set_aside"], counts["open"]) == (hidden, not hidden)
    assert len(http.get("/tickets", params={"set_aside": True}).json()) == hidden
    assert len(http.get("/tickets", params={"set_aside": False}).json()) == (not hidden)
    assert bool(returns_at and parse_instant(returns_at) > clock()) == hidden
    return hidden


@pytest.mark.parametrize(
    "steps", [(answer, remind), (remind, answer), (remind, lambda http: answer(http, keep_open=True))]
)
def test_a_ticket_returns_on_its_day_whether_the_reply_came_before_or_after(inbox, http, clock, steps):
    for step in steps:
        step(http)
    clock.now = parse_instant(WEDNESDAY) - 1
    assert is_hidden(http, clock)
    inbox.wait(1)
    assert not is_hidden(http, clock)

    answer(http, text="Done.")
    shown = http.get(f"/tickets/{TICKET}").json()
    assert (shown["remind_at"], shown["waiting_for_customer"], shown["assignee"]) == (None, True, "bea")


@pytest.mark.parametrize(
    "happen",
    [
        lambda inbox, _: customer_writes(inbox),
        lambda _, http: remind(http, None),
        lambda _, http: http.post(f"/tickets/{TICKET}/assignee", json={"assignee": "max"}, headers=BEA),
        lambda _, http: [http.post(f"/tickets/{TICKET}/{one}", json={}) for one in ("close", "reopen")],
    ],
)
def test_what_ends_a_reminder(inbox, http, clock, happen):
    remind(http)
    assert is_hidden(http, clock)
    happen(inbox, http)
    assert not is_hidden(http, clock)


def test_an_automatic_reply_does_not_end_a_reminder(inbox, http, clock):
    remind(http)
    headers = ["In-Reply-To: <1@demo.example>", "Auto-Submitted: auto-replied"]
    inbox.receive_one(email("Out of office", "Back soon.", message_id="<9@demo.example>", more=headers))
    assert is_hidden(http, clock)


@pytest.mark.parametrize("deadline", ["response", "resolution"])
def test_a_ticket_returns_before_a_deadline_that_was_set_after_the_reminder(inbox, http, clock, deadline):
    remind(http)
    at_risk_at = parse_instant(MONDAY_NOON)
    if deadline == "response":
        set_deadline(inbox.engine, TICKET, "2026-11-30T12:00:00.000Z", MONDAY_NOON)
    else:
        answer(http)
        resolution = {"resolution_due_at": at_risk_at + HOUR, "resolution_at_risk_at": at_risk_at}
        set_deadline(
            inbox.engine, TICKET, "2026-11-27T12:00:00.000Z", "2026-11-27T11:00:00.000Z", **resolution
        )
    clock.now = at_risk_at - 1
    assert is_hidden(http, clock)
    for wait in (1, DAY):
        inbox.wait(wait)
        assert not is_hidden(http, clock)


def test_a_reminder_needs_an_open_ticket_and_a_time_to_come(inbox, http):
    assert remind(http, "2026-11-27T08:00:00.000Z").status_code == 422
    http.post(f"/tickets/{TICKET}/close", json={})
    assert remind(http).status_code == 422


def test_the_next_ticket_is_the_most_pressing_one_that_needs_a_reply_and_is_free(inbox, http):
    def find_next(after=""):
        response = http.get("/worklist/next-ticket", params={"after": after}, headers=BEA)
        return response.json()["ticket"] if response.status_code != 404 else None

    inbox.receive(*(email(f"Request {n}", f"Text {n}", message_id=f"<{n}@demo.example>") for n in (2, 3, 4)))
    set_deadline(inbox.engine, "T-000004", "2026-11-27T12:00:00.000Z", "2026-11-27T11:00:00.000Z")
    assert (find_next(), find_next(after="T-000004")) == ("T-000004", TICKET)

    http.post("/tickets/T-000004/viewers", json={}, headers=MAX)
    http.post("/tickets/T-000002/assignee", json={"assignee": "max"}, headers=MAX)
    answer(http, keep_open=True)
    assert find_next() == "T-000003"
    answer(http, "T-000003")
    assert find_next() is None

    http.post("/tickets/T-000004/withdraw", json={})
    customer_writes(inbox)
    assert find_next() == TICKET
    http.delete("/contacts/C-1")
    inbox.wait(MINUTE)
    open_ticket(http)  # nobody can be written to
    assert find_next() is None
