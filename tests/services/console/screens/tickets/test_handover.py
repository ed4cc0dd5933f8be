"""Handing a ticket over and keeping it open, in the console and against the real support service."""

import re

import pytest

from garant.client import SUPPORT
from services.support.mail.reading.parse_email import parse_email
from services.support.tables import outgoing_emails
from tests.cli.kit.commands import garant
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.tickets import MAX, TICKET, inbox
from tests.services.support.kit.basics import (
    ANNA,
    STAFF,
    email,
)

__all__ = ["inbox"]


def test_only_a_colleague_is_told_and_their_reply_to_that_stays_internal(inbox):
    for assignee in ("max", None, "anna", "anna", "old", "gone"):
        MAX.post(f"{TICKET}/assignee", {"assignee": assignee})
    told = {parse_email(one.data).subject.split()[-1]: one for one in inbox.rows(outgoing_emails)}
    assert {name: one.recipient for name, one in told.items()} == {
        "Anna": "anna@v.example",
        "Old": STAFF,
        "Gone": STAFF,
    }
    notice = parse_email(told["Old"].data)
    assert "No sound" in notice.text
    answers = [f"In-Reply-To: {notice.message_id}"]
    inbox.receive(email(f"Re: {notice.subject}", sender=STAFF, message_id="<2@x>", more=answers))
    assert [one.recipient for one in inbox.rows(outgoing_emails)[3:]] == [STAFF]


@pytest.mark.slow
def test_a_ticket_is_on_today_while_it_needs_its_assignee(inbox, tmp_path):
    anna = new_console(tmp_path, inbox.clock)
    sign_in(anna)
    page = anna.get(TICKET).text
    assert re.findall(r'name="assignee" value="(\w*)"', page) == ["anna", "", "max", "old"]

    def group():
        inbox.clock.now += 1_000
        before, found, _ = anna.get("/today").text.partition(f'href="{TICKET}"')
        return re.findall(r'<h2 id="(\w+)"', before)[-1] if found else None

    def reply(**fields):
        assert anna.post(f"{TICKET}/reply", data={"form": form_token(page), **fields}).status_code == 303
        return group()

    MAX.post(f"{TICKET}/response", {"text": "One moment."})
    assert group() is None
    MAX.post(f"{TICKET}/assignee", {"assignee": "anna"})
    MAX.post(f"{TICKET}/response", {"text": "Anna will look into it."})
    inbox.receive(email("Re: [T-000001]", sender=STAFF, to=ANNA, message_id="<2@x>"))
    assert (group(), reply(text="Looking.", then="keep"), reply(text="Fixed?")) == ("mine", "mine", None)
    garant("ticket", "respond", "T-000001", "--text", "There is more.", "--keep-open")
    assert group() == "mine"
    MAX.post(f"{TICKET}/response", {"text": "Done."})
    assert group() is None
    MAX.post(f"{TICKET}/assignee", {"assignee": "gone"})
    assert group() == "now"  # as a condition: its assignee was removed


def test_an_invited_colleague_answers_directly_or_is_told_in_the_vendors_language(inbox):
    SUPPORT.request("PATCH", "/profile", {"language": "de"})
    inbox.settings.staff = ()
    MAX.post(f"{TICKET}/assignee", {"assignee": "anna"})
    answers = [f"In-Reply-To: {inbox.rows(outgoing_emails)[0].message_id}"]
    assert inbox.receive_one(
        email("Re: it", sender="anna@v.example", message_id="<2@x>", more=answers)
    ).is_note
    assert "nicht erreicht" in parse_email(inbox.rows(outgoing_emails)[1].data).subject
    direct = inbox.receive_one(email("Re: [T-000001]", sender="anna@v.example", to=ANNA, message_id="<3@x>"))
    assert (direct.is_note, SUPPORT.get(TICKET)["sla_status"]) == (False, "answered")
    assert len(inbox.rows(outgoing_emails)) == 2
