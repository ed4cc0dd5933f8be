"""What people do with tickets all day, in a real browser: from the sign-in to the event on the log and the
email in the customer's mailbox."""

from __future__ import annotations

import smtplib
import time
from collections.abc import Iterator
from email.message import EmailMessage

import pytest
from playwright.sync_api import Browser, Page, Route, expect

from cli.local.demo.settings import DemoSettings
from cli.local.mail_server import AUTHSERV_ID, CUSTOMER, PASSWORD, SUPPORT
from garant import client as api_client
from garant.home import home_folder
from garant.time import DAY, Instant, format_instant
from shared.security.tokens import caller_token
from tests.kit.garant_up import garant_in
from tests.kit.waiting import eventually
from tests.services.console.kit.running import find_accessibility_problems, pick, signed_in
from tests.services.console.kit.tickets import BRING_FILE, find_ticket, read_ticket

TEXT = "It stops at page 3."
EARLIER = "On Monday support wrote:\n> Which page?"


@pytest.fixture
def page(browser: Browser, address: str) -> Iterator[Page]:
    """Anna's browser."""
    with signed_in(browser, address) as page:
        yield page


def write_email(*, is_verified: bool = True) -> str:
    """Writes to support as a customer, with two files; returns the subject."""
    subject = f"The export fails {time.time_ns()}"
    email = EmailMessage()
    if is_verified:
        email["Authentication-Results"] = f"{AUTHSERV_ID}; auth=pass smtp.auth={CUSTOMER}"
    email["From"], email["To"], email["Subject"] = f"Anna Keller <{CUSTOMER}>", SUPPORT, subject
    email["Cc"] = "ugo@demo.example"
    email["Message-ID"] = f"<{time.time_ns()}@demo.example>"
    email.set_content(f"{TEXT}\n\n{EARLIER}")
    email.add_attachment("line 1\n", filename="export.log")
    email.add_attachment("<script>alert(1)</script>", "html", filename="export.html")
    password = caller_token(PASSWORD, DemoSettings().mail_password, home_folder())
    with smtplib.SMTP("127.0.0.1", DemoSettings().smtp_port, timeout=60) as client:
        client.login(CUSTOMER, password)
        client.send_message(email, to_addrs=[SUPPORT])
    return subject


def count_in_inbox(installation: dict[str, str], text: str) -> int:
    """How often `text` stands in the customer's mailbox."""
    return garant_in(installation)("demo", "inbox", CUSTOMER).count(text)


def record_forms(page: Page) -> list[str]:
    """Where the page sends forms from now on."""
    sent: list[str] = []
    page.on("request", lambda request: sent.append(request.url) if request.method == "POST" else None)
    return sent


def return_after_reply(page: Page) -> None:
    """Waits until a reply is sent, and follows the link back if another ticket has opened."""
    notice = page.get_by_role("status").filter(has_text="Your reply is being sent")
    expect(notice).to_be_visible()
    for link in notice.get_by_role("link").all():
        address = link.get_attribute("href")
        link.click()
        page.wait_for_url(f"**{address}")


def lose_answer(route: Route) -> None:
    """The console does what it is asked, but what comes back is that a service is away."""
    route.fetch(max_redirects=0)
    route.fulfill(status=503)


def test_a_ticket_is_answered_by_mouse(page: Page, installation: dict[str, str]) -> None:
    subject, sent = write_email(), record_forms(page)
    page.get_by_role("link", name=subject).click()
    expect(page.get_by_text(TEXT)).to_be_visible()
    expect(page.get_by_text("Which page?")).to_be_visible()  # the ticket does not have the quoted email
    assert find_accessibility_problems(page) == []

    expect(page.get_by_label("Cc ugo@demo.example")).to_be_checked()
    page.get_by_label("Cc ugo@demo.example").uncheck()
    page.get_by_role("button", name="Template", exact=True).click()
    page.get_by_role("button", name="We are looking into it").click()
    page.get_by_role("button", name="Send and wait for customer").dblclick()
    return_after_reply(page)
    expect(page.get_by_label("Reply to Anna Keller")).to_have_value("")
    expect(page.get_by_label("Cc ugo@demo.example")).not_to_be_checked()
    page.get_by_role("button", name="Unclassified").click()
    page.get_by_role("button", name="Account-specific").click()
    page.get_by_label("Minutes").fill("none")
    page.get_by_role("button", name="Log time").click()
    expect(page.get_by_text("Enter a duration such as")).to_be_visible()
    page.get_by_label("Minutes").fill("1,5")
    page.get_by_role("button", name="Log time").click()
    expect(page.get_by_text("Enter 1 to 1440 whole minutes")).to_be_visible()
    page.get_by_label("Minutes").fill("1,5 h")
    page.get_by_role("button", name="Log time").click()
    expect(page.get_by_text("Anna logged 1 h 30 min")).to_be_visible()

    ticket = find_ticket(subject)
    assert (ticket["assignee"], {one["recipient"] for one in ticket["emails"]}) == ("anna", {CUSTOMER})
    # The SLA service says so, after it has read the response from the log.
    eventually(lambda: read_ticket(ticket["ticket"])["response"] == "met")
    eventually(lambda: count_in_inbox(installation, f"[{ticket['ticket']}]"))
    eventually(lambda: count_in_inbox(installation, "We are looking into it now"))
    assert [url.endswith("/reply") for url in sent].count(True) == 1


def test_an_answer_by_phone_is_recorded_with_its_time(page: Page) -> None:
    subject = write_email()
    page.get_by_role("link", name=subject).click()
    page.get_by_role("button", name="Record a response by phone").click()
    page.get_by_label("Answered at").fill("2026-01-01T10:00")
    page.get_by_role("button", name="Record", exact=True).click()
    expect(page.get_by_text("This is before the ticket was received")).to_be_visible()
    page.get_by_label("Answered at").fill("2099-01-01T10:00")
    page.get_by_role("button", name="Record", exact=True).click()
    expect(page.get_by_text("This is in the future")).to_be_visible()
    page.get_by_label("Answered at").fill("")
    page.get_by_role("button", name="Record", exact=True).click()
    expect(page.get_by_role("button", name="Record a response by phone")).to_be_hidden()
    assert find_ticket(subject)["responded_at"]


def test_a_ticket_is_handled_by_keyboard(page: Page) -> None:
    subject = write_email()
    ticket = find_ticket(subject)["ticket"]
    keys, sent = page.keyboard, record_forms(page)
    keys.press("Control+k")
    keys.type(subject)
    keys.press("Enter")  # before the matches are there
    page.wait_for_url(f"**/tickets/{ticket}")

    keys.press("s")
    keys.press("ArrowUp")
    keys.press("Enter")
    expect(page.get_by_text("Anna set the severity to Serious")).to_be_visible()
    keys.press("r")
    keys.type("It works again.")
    keys.down("Control")
    keys.down("Enter")
    expect(page.get_by_text("Your reply is being sent")).to_be_visible()
    keys.down("Enter")  # held too long
    keys.up("Enter")
    keys.up("Control")
    return_after_reply(page)
    keys.press("Escape")
    keys.press("w")
    keys.type("5")
    keys.press("Enter")
    expect(page.get_by_label("Type of ticket")).to_be_focused()
    for key in ("b", "Tab", "Enter"):
        keys.press(key)
    expect(page.get_by_text("Anna logged 5 min")).to_be_visible()
    keys.press("Escape")
    keys.press("x")
    expect(page.get_by_text("Anna closed the ticket")).to_be_visible()
    keys.press("x")
    expect(page.get_by_text("Anna reopened the ticket")).to_be_visible()

    assert [url.endswith("/reply") for url in sent].count(True) == 1
    events = read_ticket(ticket)["events"]
    assert [one["author"] for one in events] == [None, *["anna"] * 6]
    eventually(lambda: all(one["published_at"] for one in read_ticket(ticket)["events"]))


def test_a_reply_whose_answer_gets_lost_goes_out_once(page: Page) -> None:
    ticket = find_ticket(write_email())["ticket"]
    page.goto(f"/tickets/{ticket}")
    text, send = page.get_by_label("Reply to"), page.get_by_role("button", name="Send and wait for customer")
    page.route("**/reply", lose_answer, times=2)
    text.fill("It works again.")
    for _ in range(2):
        send.click()
        expect(page.get_by_text("The server didn’t respond.")).to_be_visible()
        page.reload()
        expect(text).to_have_value("It works again.")
    text.fill("It works again since 10 o'clock.")
    send.click()
    expect(page.get_by_text("An earlier version was already submitted.")).to_be_visible()
    send.click()
    expect(page.get_by_text("Your reply is being sent")).to_be_visible()
    assert [one["purpose"] for one in read_ticket(ticket)["emails"]].count("reply") == 2


def test_an_answer_carries_files_that_were_chosen_dropped_and_pasted(
    page: Page, installation: dict[str, str]
) -> None:
    page.goto(f"/tickets/{find_ticket(write_email())['ticket']}")
    form = page.locator("#reply")
    with page.expect_file_chooser() as chooser:
        form.get_by_role("button", name="Attach").click()
    chooser.value.set_files({"name": "März.pdf", "mimeType": "application/pdf", "buffer": b"%PDF-1.7"})
    text = page.get_by_label("Reply to")
    text.evaluate(BRING_FILE, ["drop", "wrong.txt", 1])
    text.evaluate(BRING_FILE, ["paste", "image.png", 3_000_000])
    text.evaluate(BRING_FILE, ["drop", "film.mp4", 10_000_000])
    expect(form.get_by_text("Attachments can’t exceed 10 MB")).to_be_visible()
    form.get_by_role("button", name="Remove wrong.txt").click()
    files = form.get_by_role("list", name="Attachments").get_by_role("listitem")
    expect(files).to_have_text(["März.pdf 1 KB", "image.png 2930 KB"])
    assert find_accessibility_problems(page) == []

    form.get_by_role("button", name="Send and wait for customer").click()
    expect(form.get_by_text("This field is required.")).to_be_visible()
    expect(files).to_have_count(2)
    page.keyboard.press("Escape")
    page.keyboard.press("g")
    page.keyboard.press("t")
    page.wait_for_url("**/tickets")
    page.go_back()
    expect(files).to_have_count(2)
    text.fill("Here is the manual.")
    form.get_by_role("button", name="Send and wait for customer").click()
    return_after_reply(page)
    expect(files).to_have_count(0)
    sent = page.get_by_role("article").filter(has_text="Here is the manual.")
    link = sent.get_by_role("link", name="März.pdf").get_attribute("href")
    assert page.request.get(str(link)).body() == b"%PDF-1.7"
    eventually(lambda: count_in_inbox(installation, "attached: März.pdf, 8 bytes"))
    assert count_in_inbox(installation, "attached: image.png, 3000000 bytes") == 1


def test_a_phone_call_becomes_a_ticket(page: Page, installation: dict[str, str]) -> None:
    subject = f"No sound {time.time_ns()}"
    page.get_by_role("link", name="New ticket").click()
    page.get_by_label("Subject").fill(subject)
    page.get_by_role("button", name="Create ticket").click()
    expect(page.get_by_text("This field is required.")).to_be_visible()
    page.get_by_role("combobox", name="Customer").fill("anna")
    page.get_by_role("button", name="Create ticket").dispatch_event("click")  # it only asks who called
    expect(page.get_by_label("Subject")).to_have_value(subject)
    expect(page.get_by_role("radio", name="Anna")).to_be_checked()
    assert find_accessibility_problems(page) == []
    said = page.get_by_label("Description")
    said.fill("The loudspeaker crackles.")
    said.evaluate(BRING_FILE, ["paste", "photo.png", 1_000])
    page.get_by_label("Severity").select_option("Serious")
    page.get_by_role("button", name="Create ticket").click()
    call = page.get_by_role("article").filter(has_text="The loudspeaker crackles.")
    expect(call.get_by_role("link", name="photo.png")).to_be_visible()

    page.keyboard.press("Escape")
    page.keyboard.press("n")
    page.keyboard.type("She calls again tomorrow.")
    page.get_by_label("Internal note").evaluate(BRING_FILE, ["drop", "offer.pdf", 1_000])
    page.get_by_role("button", name="Add note").click()
    note = page.get_by_role("article").filter(has_text="She calls again tomorrow.")
    expect(note.get_by_role("link", name="offer.pdf")).to_be_visible()
    ticket = find_ticket(subject)
    assert (ticket["subscription"], ticket["contact"], ticket["severity"]) == ("demo-app", "anna", "serious")
    assert [one["author"] for one in (*ticket["events"], *ticket["notes"])] == ["anna"] * 3
    eventually(lambda: count_in_inbox(installation, f"[{ticket['ticket']}]"))

    page.keyboard.press("Control+k")
    page.keyboard.type("loudspeak crackles")
    page.locator("#matches [aria-selected]", has_text=subject).wait_for()
    page.locator("#palette input").fill("phone call")
    page.locator("#matches [aria-selected]", has_text="New ticket").wait_for()
    page.keyboard.press("Enter")
    page.wait_for_url("**/tickets/new")
    expect(page.get_by_role("combobox", name="Customer")).to_be_focused()
    page.keyboard.type("anna")
    page.keyboard.press("Enter")
    expect(page.get_by_role("complementary", name="Open tickets")).to_contain_text(subject)
    expect(page.get_by_role("radio", name="Anna")).to_be_checked()


def test_a_call_that_was_answered_at_once_is_answered_when_it_came_in(page: Page) -> None:
    subject = f"No sound {time.time_ns()}"
    page.goto("/tickets/new?account=demo")
    page.get_by_label("Subject").fill(subject)
    page.get_by_label("Time of call").fill("2026-01-05T10:00")
    page.get_by_label("Answered during the call").check()
    page.get_by_role("button", name="Create ticket").click()
    page.wait_for_url("**/tickets/T-*")
    ticket = find_ticket(subject)
    assert ticket["responded_at"] == ticket["received_at"]


def test_a_ticket_moves_to_a_customer_who_is_chosen_by_name(page: Page) -> None:
    body = {"account": "unknown", "severity": "limited", "acknowledge": False}
    page.goto(f"/tickets/{api_client.SUPPORT.post('/tickets', body)['ticket']}")
    page.get_by_text("More actions").click()
    page.get_by_role("button", name="Move to another customer").click()
    pick(page, "Customer", "Demo AG")
    (contact,) = page.locator("#move-to").get_by_label("Contact").select_option(index=1)
    page.locator("#move-to").get_by_role("button", name="Move").last.click()
    expect(page.get_by_text("now belongs to Demo AG")).to_be_visible()
    assert read_ticket(page.url.rpartition("/")[2])["contact"] == contact


def test_spam_is_withdrawn_after_a_preview_if_it_loses_a_miss(page: Page) -> None:
    received_at = format_instant(Instant(time.time_ns() // 1_000_000 - 6 * DAY))
    body = {"account": "demo", "severity": "down", "acknowledge": False, "received_at": received_at}
    ticket = api_client.SUPPORT.post("/tickets", body)["ticket"]
    eventually(lambda: read_ticket(ticket)["due_at"])
    page.goto(f"/tickets/{ticket}")
    page.get_by_text("More actions").click()
    page.get_by_role("button", name="Withdraw").click()
    page.get_by_role("button", name="It is spam").click()
    expect(
        page.get_by_text(f"The missed response deadline of {ticket} will no longer count.")
    ).to_be_visible()
    page.get_by_role("button", name="Withdraw").click()
    expect(page.get_by_text("withdrew the ticket")).to_be_visible()
    assert read_ticket(ticket)["events"][-1]["event"]["void"] is True


def test_two_calls_are_two_tickets_and_nothing_typed_is_lost(page: Page) -> None:
    first, second = (f"{what} {time.time_ns()}" for what in ("No sound", "No picture"))
    page.goto("/tickets/new?account=demo")
    page.get_by_label("Subject").fill(first)
    page.get_by_role("button", name="Demo AG Remove").click()
    expect(page.get_by_role("radio")).to_have_count(0)
    pick(page, "Customer", "Demo AG")
    expect(page.get_by_role("radio", name="Anna")).to_be_visible()
    expect(page.get_by_label("Subject")).to_have_value(first)

    other = page.context.new_page()
    other.goto("/tickets/new?account=demo")
    expect(other.get_by_label("Subject")).to_have_value(first)
    other.get_by_label("Subject").fill(second)
    page.get_by_label("Subject").press("Enter")
    page.wait_for_url("**/tickets/T-*")
    other.get_by_role("button", name="Create ticket").click()
    expect(other.get_by_text("An earlier version was already submitted.")).to_be_visible()
    other.get_by_role("button", name="Create ticket").click()
    other.wait_for_url("**/tickets/T-*")
    assert [find_ticket(subject)["account"] for subject in (first, second)] == ["demo", "demo"]


def test_two_people_at_a_ticket_see_each_other_and_no_text_is_lost(
    browser: Browser, page: Page, address: str
) -> None:
    ticket = find_ticket(write_email())["ticket"]
    page.goto(f"/tickets/{ticket}")
    with signed_in(browser, address, "Bruno") as other:
        other.goto(f"/tickets/{ticket}")
        expect(page.get_by_text("Bruno is also viewing")).to_be_visible()
        expect(other.get_by_label("Reply to")).to_have_count(0)  # that takes another role
        page.get_by_label("Reply to").press_sequentially("Try again, please.")
        expect(other.get_by_text("Anna is typing")).to_be_visible()

    page.get_by_label("Cc ugo@demo.example").uncheck()
    page.get_by_label("Reply to").focus()
    colleague = api_client.SUPPORT._replace(author="bruno")
    colleague.post(f"/tickets/{ticket}/response", {"text": "It is repaired."})
    expect(page.get_by_text("It is repaired.")).to_be_visible()
    assert not page.get_by_label("Cc ugo@demo.example").is_checked()
    page.get_by_role("button", name="Send and wait for customer").click()
    expect(page.get_by_text("Bruno replied while you were writing")).to_be_visible()
    page.reload()
    expect(page.get_by_label("Cc ugo@demo.example")).not_to_be_checked()
    expect(page.get_by_label("Reply to")).to_have_value("Try again, please.")
    page.get_by_role("button", name="Send and wait for customer").click()
    expect(page.get_by_text("Your reply is being sent")).to_be_visible()
    sent = read_ticket(ticket)["emails"]
    assert [one["author"] for one in sent if one["purpose"] == "reply"] == ["bruno", "anna"]
    assert [one["recipient"] for one in sent if one["author"] == "anna"] == [CUSTOMER]


def test_a_draft_keeps_the_last_choice_about_a_copy(page: Page) -> None:
    page.goto(f"/tickets/{find_ticket(write_email())['ticket']}")
    box = page.get_by_label("Cc ugo@demo.example")
    for is_ticked in (False, True):
        box.set_checked(is_ticked)
        for _ in range(2):
            page.get_by_label("Reply to").press_sequentially("More. ")
            page.reload()
            expect(box).to_be_checked(checked=is_ticked)
    box.uncheck()
    page.get_by_label("Reply to").clear()
    page.reload()
    expect(box).to_be_checked()  # the draft was abandoned
    box.uncheck()
    page.get_by_label("Reply to").evaluate(BRING_FILE, ["drop", "secret.txt", 1])
    eventually(lambda: page.evaluate("storeFiles((store) => store.count())"))
    page.reload()
    expect(box).not_to_be_checked()


def test_two_tickets_about_the_same_matter_become_one(page: Page) -> None:
    first, second = (find_ticket(write_email())["ticket"] for _ in range(2))
    eventually(lambda: all(read_ticket(one)["due_at"] for one in (first, second)))
    page.goto(f"/tickets/{second}")
    page.get_by_text("More actions").click()
    page.get_by_role("button", name="Merge with another ticket").click()
    page.locator("#merge").get_by_role("button", name=first).click()
    expect(page.get_by_text(f"Ticket {first} stays")).to_be_visible()
    assert find_accessibility_problems(page) == []
    assert read_ticket(second)["status"] == "open"
    api_client.SUPPORT.post(f"/tickets/{second}/response", {})
    page.get_by_role("button", name="Merge", exact=True).click()
    expect(page.get_by_role("alert")).to_contain_text("The result has changed")
    expect(page.get_by_text("counts as on time")).to_be_visible()
    page.get_by_role("button", name="Merge", exact=True).click()
    expect(page.get_by_text(f"Ticket {second} was merged into this one.")).to_be_visible()
    expect(page.locator(".received")).to_have_count(2)
    page.goto(f"/tickets/{second}")
    page.wait_for_url(f"**/tickets/{first}")

    first, third = (find_ticket(write_email())["ticket"] for _ in range(2))
    eventually(lambda: all(read_ticket(one)["due_at"] for one in (first, third)))
    page.goto(f"/tickets/{third}")
    page.get_by_label("Reply to").press_sequentially("Try again, please.")
    api_client.SUPPORT.post(f"/tickets/{third}/merge", {"ticket": first})
    page.get_by_role("button", name="Send and wait for customer").click()
    expect(page.get_by_role("alert")).to_have_text(f"Ticket {third} continues here.")
    expect(page.get_by_label("Reply to")).to_have_value("Try again, please.")
    page.get_by_role("button", name="Send and wait for customer").click()
    return_after_reply(page)
    expect(page.get_by_role("article").filter(has_text="Try again, please.")).to_be_visible()
    assert read_ticket(first)["responded_at"]


def test_an_email_in_quarantine_becomes_a_ticket_or_is_discarded(page: Page) -> None:
    wanted, unwanted = write_email(is_verified=False), write_email(is_verified=False)
    page.get_by_role("link", name=wanted).click()
    expect(page.get_by_text("The mail server couldn’t verify the sender.")).to_be_visible()
    assert find_accessibility_problems(page) == []
    types = {
        name: page.request.get(str(page.get_by_role("link", name=name).get_attribute("href"))).headers
        for name in ("export.log", "export.html")
    }
    assert types["export.log"]["content-type"].startswith("text/plain")
    assert types["export.html"]["content-type"] == "application/octet-stream"
    assert types["export.html"]["content-disposition"].startswith("attachment")

    expect(page.locator(".chip")).to_contain_text("Demo AG")
    page.get_by_role("button", name="Create ticket").click()
    expect(page.get_by_text("Any deadline counts from when it was received")).to_be_visible()
    assert find_ticket(wanted)["account"] == "demo"

    page.keyboard.press("g")
    page.keyboard.press("t")
    page.wait_for_url("**/tickets")
    page.keyboard.press("q")
    page.get_by_role("link", name=unwanted).press("Enter")
    page.wait_for_url("**/tickets/quarantine/*")
    page.keyboard.press("d")
    page.keyboard.press("Enter")
    page.wait_for_url("**/tickets/quarantine")
    expect(page.get_by_text(unwanted)).to_have_count(0)
    (message,) = [one for one in api_client.SUPPORT.get("/messages") if one["subject"] == unwanted]
    assert (message["state"], message["decided_by"]) == ("discarded", "anna")


def test_a_reply_template_is_written_once_for_everybody(page: Page) -> None:
    page.goto("/tickets/templates/new")
    title = f"Restart {time.time_ns()}"
    page.get_by_role("region", name="English").get_by_label("Title").fill(title)
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("This field is required.")).to_be_visible()
    page.get_by_role("region", name="English").get_by_label("Text").fill("Please restart it, {name}.")
    other = page.context.new_page()
    other.goto("/tickets/templates/new")
    page.route("**/templates/new", lose_answer, times=1)
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("The server didn’t respond.")).to_be_visible()
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("link", name=title)).to_be_visible()
    other.get_by_role("region", name="English").get_by_label("Title").fill(f"Another {time.time_ns()}")
    other.get_by_role("button", name="Save").click()
    expect(other.get_by_role("link", name="Another")).to_be_visible()
    expect(other.get_by_role("link", name=title)).to_be_visible()
    page.get_by_role("link", name=title).click()
    expect(page.get_by_role("region", name="English").get_by_label("Text")).to_have_value(
        "Please restart it, {name}."
    )
