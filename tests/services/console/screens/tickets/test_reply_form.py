"""Whom the reply form ticks, and how it sends a note that staff wrote by email."""

import html
import re

import pytest
from sqlalchemy import update

from garant.client import SUPPORT
from garant.time import HOUR, format_instant
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.tickets import TICKET, inbox
from tests.services.support.kit.basics import ANNA, STAFF, email

__all__ = ["inbox"]

EVA, RE = "eva@agency.example", "Re: No sound [T-000001]"
NOTE = (
    "--b\r\n\r\nTry the other socket.\r\n\r\nOn Mon, 23 Nov 2026 at 10:00, Garant wrote:\r\n> New ticket\r\n"
    '--b\r\nContent-Type: application/pdf; name="plan.pdf"\r\n\r\n%PDF\r\n--b--'
)


@pytest.fixture
def browser(inbox, tmp_path):
    browser = new_console(tmp_path, inbox.clock)
    sign_in(browser)
    return browser


def read_form(page):
    """What a browser would send of the reply form."""
    form = page.partition('id="reply"')[2].partition("</form>")[0]
    fields = {"form": form_token(page), "text": html.unescape(re.search(r">([^>]*)</textarea>", form)[1])}
    for tag in re.findall(r"<input [^>]*>", form):
        if 'type="hidden"' in tag or " checked" in tag:
            fields[re.search(r'name="(.*?)"', tag)[1]] = (re.findall(r'value="(.*?)"', tag) or ["on"])[0]
    return fields


def test_somebody_who_is_taken_out_while_staff_type_is_unticked(inbox, browser):
    inbox.receive(email(RE, more=[f"Cc: {EVA}"], message_id="<2@x>"))
    typed = read_form(browser.get(TICKET).text) | {"text": "Understood."}
    inbox.receive(email(RE, "Between us.", message_id="<3@x>"))
    page = browser.post(f"{TICKET}/reply", data=typed).text
    assert (EVA in typed.values(), EVA in page, EVA in read_form(page).values()) == (True, True, False)
    browser.post(f"{TICKET}/reply", data=read_form(page))
    assert [one["recipient"] for one in SUPPORT.get(TICKET)["emails"]] == [ANNA]


def test_somebody_who_is_erased_while_staff_type_gets_no_copy(inbox, browser):
    inbox.receive(email(RE, more=[f"Cc: {EVA}"], message_id="<2@x>"))
    typed = read_form(browser.get(TICKET).text) | {"text": "Understood."}
    SUPPORT.post("/sender-erasures", {"address": EVA})
    browser.post(f"{TICKET}/reply", data=typed)
    assert [one["recipient"] for one in SUPPORT.get(TICKET)["emails"]] == [ANNA]


def test_the_link_to_a_note_sends_its_own_words_and_files_once(inbox, browser):
    more = ["In-Reply-To: <unknown@x>", 'Content-Type: multipart/mixed; boundary="b"']
    assert inbox.receive_one(email(RE, NOTE, sender=STAFF, message_id="<2@x>", more=more)).is_note
    form = read_form(browser.get(f"{TICKET}?note=2").text)
    assert (form["text"], SUPPORT.get(TICKET)["emails"]) == ("Try the other socket.", [])
    inbox.wait(1)
    assert browser.post(f"{TICKET}/reply", data=form).status_code == 303
    (sent,) = SUPPORT.get(TICKET)["emails"]
    assert (sent["recipient"], sent["attachments"][0]["name"]) == (ANNA, "plan.pdf")
    again = browser.get(f"{TICKET}?note=2").text
    assert (read_form(again)["text"], "has already replied" in again) == ("", True)
    assert read_form(browser.get(f"{TICKET}?note=1").text)["text"] == ""


def test_another_reply_since_a_note_is_named_and_the_note_can_still_be_sent(inbox, browser):
    inbox.receive(email(RE, "Also this.", sender=STAFF, message_id="<2@x>", more=["In-Reply-To: <no@x>"]))
    inbox.wait(1)
    browser.post(f"{TICKET}/reply", data=read_form(browser.get(TICKET).text) | {"text": "Understood."})
    page = browser.get(f"{TICKET}?note=2").text
    assert (read_form(page)["text"], "has already replied" in page) == ("Also this.", True)


def test_somebody_who_became_the_first_recipient_can_be_left_out(inbox, browser):
    inbox.receive(email(RE, more=[f"Cc: {EVA}"], message_id="<2@x>"))
    SUPPORT.post(f"{TICKET}/response", {})
    inbox.receive(email(RE, "Between us.", message_id="<3@x>"), email(RE, sender=EVA, message_id="<4@x>"))
    page = browser.get(TICKET).text
    assert f"Stop replies to {EVA}" in page
    browser.post(f"{TICKET}/leave-out", data={"form": form_token(page), "address": EVA})
    page = browser.post(f"{TICKET}/reply", data=read_form(page) | {"text": "Understood."}).text
    assert f"would now go to {ANNA}" in page
    browser.post(f"{TICKET}/reply", data=read_form(page))
    assert [one["recipient"] for one in SUPPORT.get(TICKET)["emails"]] == [ANNA]


def test_a_delayed_reply_shows_why_it_waits_and_then_when_it_left(inbox, browser):
    def show_reply(**values):
        with write_transaction(inbox.engine) as connection:
            connection.execute(update(outgoing_emails).values(**values))
        return browser.get(TICKET).text.partition('id="entry-sent-')[2].partition("</article>")[0]

    inbox.receive(email(RE, more=[f"Cc: {EVA}"], message_id="<2@x>"))
    browser.post(f"{TICKET}/reply", data=read_form(browser.get(TICKET).text) | {"text": "Understood."})
    show_reply(state="refused", reason="550 unknown")
    assert "Not delivered" in browser.get(TICKET).text
    waiting = show_reply(state="waiting", reason="451 try later")
    assert "Not delivered" not in browser.get(TICKET).text
    assert ("Waiting" in waiting, "451 try later" in waiting, "Resend" in waiting) == (True, True, False)
    assert show_reply(state="accepted", sent_at=inbox.clock.now + 1_000).count("<time") == 1
    left_at = inbox.clock.now + HOUR
    sent = show_reply(sent_at=left_at)
    assert f'Sent · <time datetime="{format_instant(left_at)}"' in sent
    assert "451" not in sent


def test_a_refused_reply_or_reminder_says_what_happened_and_keeps_the_text(inbox, browser):
    typed = read_form(browser.get(TICKET).text) | {"text": "Understood."}
    SUPPORT._replace(author="max").post(f"{TICKET}/response", {"text": "Done."})
    page = browser.post(f"{TICKET}/reply", data=typed).text
    assert ("replied while you were writing" in page, read_form(page)["text"]) == (True, "Understood.")
    inbox.receive(email(RE, message_id="<2@x>"))
    page = browser.post(f"{TICKET}/reply", data=read_form(page)).text
    assert ("wrote while you were typing" in page, read_form(page)["text"]) == (True, "Understood.")
    reminder = {"form": form_token(page), "received": "1", "remind_on": "2099-01-01"}
    assert "no reminder was set" in browser.post(f"{TICKET}/reminder", data=reminder).text
    assert [browser.post(f"{TICKET}/reply", data=read_form(page)).status_code for _ in "12"] == [303, 303]
    assert len(SUPPORT.get(TICKET)["emails"]) == 2


def test_a_ticket_whose_requester_has_left_proposes_the_colleague(inbox, browser):
    inbox.receive(
        email(RE, more=[f"Cc: {EVA}"], message_id="<2@x>"), email(RE, sender=EVA, message_id="<3@x>")
    )
    SUPPORT.request("DELETE", "/contacts/C-1")
    page = browser.get(TICKET).text
    assert ('id="change-requester" open' in page, f'<option value="{EVA}"' in page) == (True, True)
    browser.post(f"{TICKET}/requester", data={"form": form_token(page), "requester": EVA})
    browser.post(f"{TICKET}/reply", data=read_form(browser.get(TICKET).text) | {"text": "Understood."})
    assert [one["recipient"] for one in SUPPORT.get(TICKET)["emails"]] == [EVA]


def test_the_time_form_asks_for_the_type_once_and_names_the_possible_days(inbox, browser):
    page = browser.get(TICKET).text
    work = {
        "form": form_token(page),
        "sent": "log-work",
        "minutes": "20",
        "at": "2024-11-20",
        "work_kind": "",
    }
    assert 'id="field-work_kind-error"' in browser.post(f"{TICKET}/work", data=work).text
    work["work_kind"] = "account"
    assert "Enter a date from 2025-01-01 to " in browser.post(f"{TICKET}/work", data=work).text
    assert browser.post(f"{TICKET}/work", data=work | {"at": "2026-11-20"}).status_code == 303
    ticket = SUPPORT.get(TICKET)
    assert (ticket["kind"], len(ticket["work"])) == ("account", 1)
    assert ("work_kind" in page, "work_kind" in browser.get(TICKET).text) == (True, False)
