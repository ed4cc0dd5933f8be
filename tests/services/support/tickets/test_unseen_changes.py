"""A reply or a reminder is refused if its sender has not seen what happened to the ticket meanwhile."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pytest

from tests.services.support.kit.basics import ANNA, api_client
from tests.services.support.kit.participants import (
    FIRST,
    RE,
    UGO,
    api_settings,
    asked,
    desk,
)

__all__ = ["api_settings", "asked", "desk"]

SEEN = {"replies": 0, "received": 1, "recipient": ANNA}


def reply(http, author, key, seen=SEEN):
    headers = {"Idempotency-Key": key} | ({"Garant-Author": author} if author else {})
    body = {"text": f"Answer {key}", "seen": seen}
    return http.post(f"/tickets/{FIRST}/response", json=body, headers=headers).status_code


@pytest.mark.parametrize("authors", [("bea", "max", "eve", "tom"), (None,) * 4])
def test_of_replies_at_the_same_moment_one_goes_out(asked, url, authors):
    start = Barrier(len(authors))

    def send(number):
        with api_client(url) as client:
            start.wait()
            return reply(client, authors[number], f"K-{number}")

    with ThreadPoolExecutor(len(authors)) as pool:
        assert sorted(pool.map(send, range(len(authors)))) == [201, 409, 409, 409]
    assert asked.sent_to() == [ANNA]


def test_a_repeat_is_no_conflict_but_an_own_reply_from_elsewhere_is(asked, http):
    assert [reply(http, "bea", key) for key in ("K-1", "K-2")] == [201, 409]
    assert (reply(http, "max", "K-3"), reply(http, "max", "K-3", SEEN | {"replies": 1})) == (409, 201)
    asked.receive(ANNA, RE)
    assert [reply(http, "bea", key, SEEN | {"replies": 2}) for key in ("K-1", "K-4")] == [200, 409]
    assert reply(http, "bea", "K-4", seen=None) == 201


def test_another_recipient_or_a_move_refuses_the_reply(asked, http):
    assert reply(http, "bea", "K-1", SEEN | {"recipient": UGO}) == 409
    asked.post(f"/tickets/{FIRST}/assign", account="B-1")
    assert (reply(http, "bea", "K-1"), asked.is_answered()) == (409, False)


def test_no_reminder_hides_an_email_that_its_author_has_not_seen(asked, http):
    asked.receive(ANNA, RE)
    for received, status, remind_at in ((1, 409, None), (2, 200, "2026-12-24T08:00:00.000Z")):
        body = {"at": "2026-12-24T08:00:00Z", "seen": {"received": received}}
        assert http.post(f"/tickets/{FIRST}/reminder", json=body).status_code == status
        assert asked.show()["remind_at"] == remind_at
