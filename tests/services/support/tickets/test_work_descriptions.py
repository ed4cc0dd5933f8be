"""A time entry's description: it follows its entry, stays out of events, and reaches only its customer."""

import secrets

import pytest

from services.support.tables import ticket_events
from tests.services.support.kit.basics import Inbox, add_customers, open_ticket, set_deadline

TOKEN = secrets.token_urlsafe(32)
DONE = "Restored the export for Mme Rochat"


@pytest.fixture
def ticket(engine, http, clock, monkeypatch):
    """A ticket of Anna of A-1, whose entry 1 has 30 minutes and the description `DONE`."""
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", TOKEN)
    add_customers(engine, clock)
    opened = open_ticket(http, contact="C-1", kind="account")
    assert log(http, opened, DONE, key="first").status_code == 201
    return opened


def log(http, ticket, description, key=None):
    body, headers = {"minutes": 30, "description": description}, {"Idempotency-Key": key} if key else {}
    return http.post(f"/tickets/{ticket}/work", json=body, headers=headers)


def correct(http, ticket, minutes=30, key=None, **more):
    body, headers = {"entry": "1", "minutes": minutes, **more}, {"Idempotency-Key": key} if key else {}
    return http.post(f"/tickets/{ticket}/work/corrections", json=body, headers=headers)


def read_work(http, ticket):
    return [(one["minutes"], one["description"]) for one in http.get(f"/tickets/{ticket}").json()["work"]]


def read_in_portal(http, account, *tickets):
    headers = {"Authorization": f"Bearer {TOKEN}"}
    answer = http.get(
        f"/portal/accounts/{account}/work-descriptions", params={"ticket": tickets}, headers=headers
    )
    return sorted((ticket, *entry) for ticket, work in answer.json().items() for entry in work.items())


def test_no_event_has_a_description(engine, http, clock, ticket):
    correct(http, ticket, 45, description="Called Mme Rochat")
    http.post(f"/tickets/{ticket}/assign", json={"account": "B-1"})

    recorded = " ".join(row.event for row in Inbox(engine, clock).rows(ticket_events))
    assert (recorded.count('"WorkLogged"'), recorded.count('"WorkCorrected"')) == (2, 2)
    assert "Rochat" not in recorded


@pytest.mark.parametrize(
    ("sent", "kept"),
    [
        ({}, DONE),
        ({"description": None}, None),
        ({"description": " "}, None),
        ({"description": "Read the log"}, "Read the log"),
    ],
)
def test_a_correction_changes_the_description_only_if_it_has_the_field(http, ticket, sent, kept):
    assert correct(http, ticket, 20, **sent).status_code == 201
    assert read_work(http, ticket) == [(20, kept)]


def test_a_correction_of_the_description_alone_is_a_change_once(http, ticket):
    assert [correct(http, ticket, description="New").status_code for _ in range(2)] == [201, 200]
    assert read_work(http, ticket) == [(30, "New")]


@pytest.mark.parametrize("description", ["two\nlines", "x" * 301])
def test_a_description_is_one_short_line(http, ticket, description):
    assert log(http, ticket, description).status_code == 422
    assert read_work(http, ticket) == [(30, DONE)]


def test_a_late_retry_adds_no_entry_and_undoes_no_correction(http, ticket):
    correct(http, ticket, 20, key="second", description="Second")
    correct(http, ticket, 25, key="third", description="Third")

    assert log(http, ticket, DONE, key="first").status_code == 200
    assert correct(http, ticket, 20, key="second", description="Second").status_code == 200
    assert read_work(http, ticket) == [(25, "Third")]


def test_a_merge_carries_the_description_to_the_renumbered_entry(engine, http, ticket):
    stays = open_ticket(http, contact="C-1", kind="account")
    log(http, stays, "Read the log")
    set_deadline(engine, stays, "2026-11-27T10:00:00.000Z", None)
    set_deadline(engine, ticket, "2026-11-27T12:00:00.000Z", None)

    assert http.post(f"/tickets/{ticket}/merge", json={"ticket": stays}).json()["ticket"] == stays
    assert read_work(http, ticket) == [(0, None)]
    assert read_in_portal(http, "A-1", ticket, stays) == [(stays, "1", "Read the log"), (stays, "2", DONE)]


def test_a_description_stays_behind_when_the_ticket_goes_to_another_customer(http, clock, ticket):
    moved = http.post(f"/tickets/{ticket}/assign", json={"account": "B-1"}).json()["ticket"]
    clock.now += 60_000
    log(http, moved, "Read the log")

    assert read_work(http, ticket) == [(0, DONE)]
    assert read_work(http, moved) == [(30, None), (30, "Read the log")]
    assert read_in_portal(http, "B-1", ticket, moved) == [(moved, "2", "Read the log")]
    assert read_in_portal(http, "A-1", ticket, moved) == []


def test_the_portal_reads_only_the_entries_of_the_account_that_were_not_taken_back(http, ticket):
    assert read_in_portal(http, "A-1", ticket) == [(ticket, "1", DONE)]
    assert read_in_portal(http, "B-1", ticket) == []
    correct(http, ticket, 0)
    assert read_in_portal(http, "A-1", ticket) == []


def test_erasing_the_contact_empties_the_description_and_keeps_the_time(http, ticket):
    assert http.delete("/contacts/C-1").status_code == 200
    assert read_work(http, ticket) == [(30, None)]
    log(http, ticket, DONE, key="first")
    assert read_work(http, ticket) == [(30, None)]
