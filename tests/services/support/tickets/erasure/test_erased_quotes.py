"""An erasure cleans other people's tickets, spares their own texts, and ends what nobody can answer."""

from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from email import message_from_bytes, policy

import pytest

from garant.events import TicketClosed, TicketWithdrawn
from services.support.mail.reading.parse_email import parse_email
from services.support.tables import messages, outgoing_emails, tickets
from services.support.tickets.erasure.erase_contact import erase_contact
from services.support.tickets.erasure.quoted_person import REMOVED
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, email, open_ticket, set_deadline
from tests.services.support.kit.erasure import (
    BEAT,
    HER_EMAIL,
    HERS,
    QUOTE,
    beat_writes,
    dump,
    inbox,
    secrets_left,
)
from tests.shared.kit.quoted_emails import join, mark

__all__ = ["inbox"]

TICKET = "T-000001"


def test_a_forward_loses_the_quote_in_text_html_headers_and_attached_emails(inbox, http):
    forward = message_from_bytes(
        email("Fwd: Export", "", sender=BEAT, message_id="<2@b.example>"), policy=policy.SMTP
    )
    forward["Cc"] = f'"Rossi, Anna" <{ANNA}>, Zoë <zoe@demo.example>'
    forward.set_content(join("Please look.", QUOTE))
    forward.add_alternative(f"<p>Please look.</p><blockquote>{HERS}</blockquote>", subtype="html")
    forward.add_attachment(b"\x00\xffimage", "image", "png", filename="écran.png")
    forward.add_attachment(message_from_bytes(HER_EMAIL, policy=policy.SMTP))
    reply = email("Re: Export", join("Mine.", QUOTE), sender=BEAT)
    forward.add_attachment(reply, "application", "octet-stream", filename="reply.eml")
    ticket = inbox.receive_one(forward.as_bytes()).ticket
    assert ticket != TICKET

    assert http.delete("/contacts/C-1").json()["redacted_tickets"] == [ticket]

    assert secrets_left(inbox) == []
    shown = http.get("/messages/2").json()
    assert shown["text"] == join("Please look.", REMOVED)
    assert [one["name"] for one in shown["attachments"]] == ["écran.png", f"{REMOVED}.txt", "reply.eml"]
    assert http.get("/messages/2/attachments/1").content == b"\x00\xffimage"
    assert parse_email(http.get("/messages/2/attachments/3").content).text == join("Mine.", REMOVED)
    assert http.get(f"/tickets/{ticket}").json()["copies_to"] == ["zoe@demo.example"]


def test_replies_notes_work_and_their_files_lose_the_quote_on_any_ticket(inbox, http):
    ticket = beat_writes(inbox, "Another matter.").ticket
    files = [{"name": "Export.eml", "content": b64encode(HER_EMAIL).decode()}]
    body = {"text": join("The same as this.", QUOTE), "attachments": files}
    http.post(f"/tickets/{ticket}/response", json=body | {"copies_to": ["zoe@demo.example"]})
    http.post(f"/tickets/{ticket}/notes", json=body)
    http.post(f"/tickets/{ticket}/work", json={"minutes": 5, "description": f"Wrote to {ANNA}"})
    pasted = open_ticket(http, text=mark(HERS.split("\n")[2]))

    assert http.delete("/contacts/C-1").json()["redacted_tickets"] == [ticket, pasted]

    assert secrets_left(inbox) == []
    shown = http.get(f"/tickets/{ticket}").json()
    assert shown["notes"][0]["text"] == join("The same as this.", REMOVED)
    assert shown["work"][0]["description"] == f"Wrote to {REMOVED}"
    assert [one["text"].startswith(shown["notes"][0]["text"]) for one in shown["emails"]] == [True, True]
    assert {row.state for row in inbox.rows(outgoing_emails)} == {"waiting"}


def test_a_preview_changes_nothing_and_says_what_the_erasure_does(inbox, http):
    beat_writes(inbox, join("Me too.", QUOTE))
    before = dump(inbox.engine)
    preview = http.post("/erasures/preview", json={"contact": "C-1"}).json()
    assert dump(inbox.engine) == before
    assert preview == http.delete("/contacts/C-1").json()


@pytest.mark.parametrize(
    "quote",
    [
        QUOTE,
        f"From: Anna Rossi <{ANNA}>\nSent: 23 November 2026 10:00\nTo: Support\nSubject: Export\n\n{HERS}",
    ],
)
def test_a_quote_that_comes_later_is_removed_on_arrival(inbox, http, quote):
    inbox.receive_one(email(f"Re: [{TICKET}]", "Me too.", sender=BEAT, message_id="<2@b.example>"))
    http.delete("/contacts/C-1")
    inbox.wait(60_000)
    inbox.receive_one(
        email(f"Re: [{TICKET}]", join("Any news?", quote), sender=BEAT, message_id="<3@b.example>")
    )
    assert secrets_left(inbox) == []
    assert inbox.rows(messages)[-1].text.startswith("Any news?")


def test_somebody_who_writes_again_after_their_erasure_can_be_quoted(inbox, http):
    http.delete("/contacts/C-1")
    inbox.wait(60_000)
    inbox.receive_one(email("Back", f"Write to {ANNA}.", message_id="<2@demo.example>"))
    assert ANNA in inbox.rows(messages)[-1].text


def test_a_web_form_of_somebody_who_was_erased_can_be_answered(inbox, http):
    http.delete("/contacts/C-1")
    inbox.wait(60_000)
    form = email(
        "Form", f"From {ANNA}", sender="forms@garant.example", message_id="<2@x>", more=[f"Reply-To: {ANNA}"]
    )
    assert http.get(f"/tickets/{inbox.receive_one(form).ticket}").json()["recipient"]["address"] == ANNA


def test_a_later_email_loses_an_erased_person_in_copy(inbox, http):
    http.delete("/contacts/C-1")
    inbox.wait(60_000)
    beat_writes(inbox, "Me too.", 2, f"Cc: Anna Rossi <{ANNA}>")
    assert secrets_left(inbox) == []


def test_two_erasures_at_once_both_take_effect_and_end_the_ticket_once(inbox, http):
    beat_writes(inbox, join("Ask carla@other.example.", QUOTE))
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda who: erase_contact(inbox.engine, who, inbox.clock), ["C-1", "C-2", "C-1"]))
    assert http.get("/messages/2").json()["text"] == join(f"Ask {REMOVED}.", REMOVED)
    assert [one.ticket for one in inbox.events() if isinstance(one, TicketWithdrawn)] == [TICKET]


@pytest.mark.parametrize("hers_stays", [False, True])
def test_after_a_merge_only_what_was_written_on_her_ticket_is_emptied(inbox, http, hers_stays):
    his = beat_writes(inbox, "Another matter.").ticket
    for ticket, text in ((TICKET, "zebra"), (his, "his own")):
        http.post(f"/tickets/{ticket}/notes", json={"text": text})
        http.post(f"/tickets/{ticket}/work", json={"minutes": 5, "description": text})
        day = 27 if (ticket == TICKET) == hers_stays else 28
        set_deadline(inbox.engine, ticket, f"2026-11-{day}T20:00:00.000Z", None)
    stays = http.post(f"/tickets/{TICKET}/merge", json={"ticket": his}).json()["ticket"]
    assert (stays == TICKET) == hers_stays

    http.delete("/contacts/C-1")

    shown = http.get(f"/tickets/{stays}").json()
    assert {one["text"] for one in shown["notes"]} == {None, "his own"}
    assert {one["description"] for one in shown["work"]} == {None, "his own"}
    assert (shown["status"], secrets_left(inbox)) == ("open", [])


def test_her_texts_do_not_survive_a_move_in_either_direction(inbox, http):
    call = open_ticket(http, account="B-1", subscription="S-2", subject="zebra", text="zebra")
    http.post(f"/tickets/{TICKET}/notes", json={"text": "zebra"})
    for ticket, account, contact in ((TICKET, "B-1", "C-2"), (call, "A-1", "C-1")):
        moved = http.post(f"/tickets/{ticket}/assign", json={"account": account, "contact": contact})
        assert moved.status_code == 201
    http.delete("/contacts/C-1")
    assert secrets_left(inbox) == []
    assert {row.subject for row in inbox.rows(tickets)} == {None}


def test_open_tickets_end_unless_a_colleague_or_a_help_desk_can_go_on(inbox, http):
    beat_writes(inbox, "Me too.", 2, "In-Reply-To: <1@demo.example>")
    waiting, answered, in_desk = (open_ticket(http, contact="C-1") for _ in range(3))
    http.post(f"/tickets/{answered}/response", json={"text": "Done."})
    with write_transaction(inbox.engine) as connection:
        connection.execute(tickets.update().filter_by(ticket=in_desk).values(origin="zammad/1"))
    before, now = len(inbox.events()), inbox.clock()

    erased = http.delete("/contacts/C-1").json()

    assert (erased["withdrawn"], erased["closed"]) == ([waiting], [answered])
    assert erased["left_open"] == [TICKET, in_desk]
    assert inbox.events()[before:] == [
        TicketWithdrawn("A-1", waiting, now),
        TicketClosed("A-1", answered, now),
    ]


def test_a_mention_is_removed_everywhere_in_its_ticket_and_a_namesake_stays(inbox, http):
    far = "x" * 90
    ticket = beat_writes(inbox, f"Ms Rossi is ill. {far} Anna Meier helps.").ticket
    open_ticket(http, account="B-1", subscription="S-2", text="Anna called.")
    http.delete("/contacts/C-1")
    query = {"name": "Anna Rossi", "account": "A-1"}
    hers, namesake = http.post("/mentions/search", json=query).json()
    assert (hers["ticket"], hers["before"], hers["text"]) == (ticket, "Ms ", "Rossi")

    for removed in (1, 0):
        answer = http.post("/mention-erasures", json=query | {"mentions": [hers["mention"]]}).json()
        assert answer == {"removed": removed, "left_on_disk": False}

    assert http.get("/messages/2").json()["text"] == f"Ms {REMOVED} is ill. {far} Anna Meier helps."
    assert http.post("/mentions/search", json=query).json() == [namesake]
    assert secrets_left(inbox) == []
