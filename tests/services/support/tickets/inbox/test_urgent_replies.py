"""A reply that is more urgent than its ticket gets a deadline of its own, and only one."""

import pytest

from garant.client.support.contacts import Contact
from garant.events import SeverityChanged, TicketOpened
from garant.time import HOUR, MINUTE
from services.support.mail.reading.severity import parse_new_severity
from services.support.people.contacts.contacts import put_contact
from services.support.tables import tickets
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    OUR_ADDRESS,
    STAFF,
    Inbox,
    add_customers,
    add_subscription,
    email,
)
from tests.services.support.kit.basics import open_ticket as open_by_api
from tests.services.support.kit.tickets import report

UGO, AGENCY = "ugo@demo.example", "info@agency.example"
DOWN = OUR_ADDRESS.replace("@", "+down@")
URGENT = "[down] Nobody can log in"


@pytest.fixture
def inbox(engine, clock, http):
    add_customers(engine, clock)
    with write_transaction(engine) as connection:
        put_contact(connection, Contact("C-3", "A-1", (UGO,), "Ugo", "it"), clock)
    return Inbox(engine, clock, staff_language="en")


def write(inbox, subject, *answered, more=(), **values):
    """Receives an email a minute later. `answered` are the numbers of earlier emails, counted from 1."""
    inbox.wait(MINUTE)
    references = ["References: " + " ".join(f"<{one}@demo.example>" for one in answered)] if answered else []
    message_id = f"<{inbox.uid + 1}@demo.example>"
    return inbox.receive_one(
        email(subject, message_id=message_id, more=[*references, *more], **values)
    ).ticket


def act(http, ticket, action, **body):
    response = http.post(f"/tickets/{ticket}/{action}", json=body)
    assert response.is_success, response.text
    return response.json()


def show(http, ticket, *fields):
    shown = http.get(f"/tickets/{ticket}").json()
    return tuple(shown[one] for one in fields)


@pytest.fixture
def old(inbox, http):
    """An answered ticket of Anna's from two hours ago, with her agency in copy."""
    ticket = write(inbox, "Export", more=[f"Cc: {AGENCY}"])
    act(http, ticket, "response")
    inbox.wait(2 * HOUR)
    return ticket


@pytest.mark.parametrize(
    ("subject", "expected"),
    [
        ("Re: [down] Export [T-000001]", None),
        ("AW: [EXT] [DOWN]  export, solved", None),
        ("[serious] Re: [down] Export", "serious"),
        ("[down] Re: [down] Export", "down"),
        ("[down] Login", "down"),
        ("Re: [P1] Billing", "down"),
    ],
)
def test_a_tag_that_is_kept_from_an_earlier_subject_names_nothing(subject, expected):
    earlier = ["[down] Export", "down", "Billing"]
    assert parse_new_severity(subject, earlier, (), OUR_ADDRESS, [{"down": "P1"}]) == expected


@pytest.mark.parametrize("status", ["open", "closed"])
@pytest.mark.parametrize(("subject", "to"), [(URGENT, OUR_ADDRESS), ("Re: Export", DOWN)])
def test_a_higher_severity_opens_a_ticket_and_both_have_a_note(inbox, http, clock, old, status, subject, to):
    if status == "closed":
        act(http, old, "close")
    new = write(inbox, subject, 1, to=to)
    assert inbox.events()[-1] == TicketOpened("A-1", "S-1", new, "down", "unclassified", clock())
    assert (show(http, new, "subject", "copies_to"), show(http, old, "status")) == ((subject, []), (status,))
    assert [[note["text"] for note in show(http, one, "notes")[0]] for one in (old, new)] == [
        [f"An urgent reply to this ticket has opened ticket {new}."],
        [f"This ticket began as an urgent reply to ticket {old}."],
    ]


@pytest.mark.parametrize("subject", ["Re: Export", "[moderate] Export", "[limited] Export"])
def test_no_higher_severity_joins(inbox, old, subject):
    assert write(inbox, subject, 1) == old


@pytest.mark.parametrize(
    ("status", "has_outage", "opens"), [("open", False, False), ("open", True, True), ("closed", False, True)]
)
def test_a_new_report_in_reply_to_an_old_down_ticket(inbox, http, clock, status, has_outage, opens):
    old = write(inbox, "[down] Export")
    act(http, old, "response")
    if status == "closed":
        act(http, old, "close")
    inbox.wait(48 * HOUR)
    if has_outage:
        report(http, clock())
    assert (write(inbox, URGENT, 1) != old) == opens


def test_an_unanswered_ticket_is_raised_instead(inbox, clock):
    ticket = write(inbox, "Export")
    assert write(inbox, "[serious] Export", 1) == ticket
    assert inbox.events()[1:] == [SeverityChanged("A-1", ticket, "serious", clock())]


@pytest.mark.parametrize("is_answered", [False, True])
def test_what_a_reply_keeps_of_a_lowered_severity_changes_nothing(inbox, http, is_answered):
    ticket = write(inbox, "[down] Export", to=DOWN)
    if is_answered:
        act(http, ticket, "response")
    act(http, ticket, "severity", severity="limited")
    assert write(inbox, f"Re: [down] Export [{ticket}]", 1, to=DOWN) == ticket
    assert show(http, ticket, "severity") == ("limited",)
    assert show(http, write(inbox, URGENT, 1), "severity") == ("down",)


def test_later_emails_of_the_thread_belong_to_the_new_ticket_despite_their_subject(inbox, http, old):
    subject = f"[down] Re: Export [{old}]"
    new = write(inbox, subject, 1)
    assert write(inbox, f"Re: {subject}", 1, 2, sender=STAFF, more=[f"Cc: {ANNA}"]) == new != old
    assert show(http, new, "sla_status") == ("answered",)
    act(http, new, "severity", severity="limited")
    assert write(inbox, f"Re: {subject}", 1, 2, 3) == new
    assert write(inbox, f"Re: Export [{old}]", 1) == old


def test_further_urgent_replies_to_the_old_thread_share_a_ticket_while_it_is_open(inbox, http, old):
    new = write(inbox, "[serious] It is slow", 1)
    assert write(inbox, URGENT, 1, sender=UGO) == new
    assert show(http, new, "severity") == ("down",)
    act(http, new, "response")
    assert write(inbox, "[down] Still nothing", 1) == new
    act(http, new, "close")
    assert write(inbox, "[down] Again", 1) not in (old, new)


def test_an_urgent_reply_follows_a_move_of_either_ticket(inbox, http, old):
    add_subscription(inbox.engine, "S-3")
    new = write(inbox, URGENT, 1)
    moved = act(http, new, "assign", account="A-1", subscription="S-3")["ticket"]
    act(http, old, "assign", account="A-1", subscription="S-3")
    assert write(inbox, "[down] Here too", 1, sender=UGO) == moved != new


def test_the_new_ticket_has_the_subscription_of_the_thread(inbox, http, old):
    add_subscription(inbox.engine, "S-3")
    act(http, old, "assign", account="A-1", subscription="S-3")
    assert show(http, write(inbox, URGENT, 1), "subscription") == ("S-3",)


def test_whom_staff_have_excluded_gets_no_replies_on_the_new_ticket(inbox, http, old):
    act(http, old, "participants", address=AGENCY, gets_replies=False)
    new = write(inbox, URGENT, 1, more=[f"Cc: {AGENCY}, {UGO}"])
    assert show(http, new, "copies_to") == ([UGO],)


@pytest.mark.parametrize(
    "values",
    [
        {"sender": STAFF},
        {"sender": AGENCY},
        {"verdict": "dkim=fail"},
        {"more": ["Auto-Submitted: auto-replied"]},
    ],
)
def test_staff_outsiders_forgers_and_automatic_replies_open_nothing(inbox, http, clock, old, values):
    report(http, clock())
    write(inbox, URGENT, 1, **values)
    write(inbox, "Re: Export", 1, **values)
    assert [(one.ticket, one.severity) for one in inbox.rows(tickets)] == [(old, "moderate")]


def test_an_urgent_reply_that_staff_release_opens_a_ticket(inbox, http, old):
    write(inbox, URGENT, 1, verdict="dkim=fail")
    new = http.post("/quarantine/2/release", json={}).json()["ticket"]
    assert (new != old, *show(http, new, "severity")) == (True, "down")


def test_an_outage_gets_one_ticket_even_if_staff_lower_and_close_it(inbox, http, clock, old):
    report(http, clock())
    new = write(inbox, "Re: Export", 1)
    assert (new != old, *show(http, new, "severity")) == (True, "down")
    assert write(inbox, "Re: Export", 1, sender=UGO) == new
    act(http, new, "response")
    act(http, new, "severity", severity="limited")
    act(http, new, "close")
    assert write(inbox, "Re: Export", 1, 2) == new
    assert write(inbox, "Re: Export", 1) == new


@pytest.mark.parametrize(("subscription", "joins"), [("S-1", True), ("S-3", False)])
def test_a_down_ticket_counts_only_for_an_outage_of_its_subscription(
    inbox, http, clock, old, subscription, joins
):
    add_subscription(inbox.engine, "S-3")
    report(http, clock())
    open_by_api(http, severity="down", subscription=subscription)
    assert (write(inbox, "Re: Export", 1) == old) is joins


def test_a_down_ticket_of_an_earlier_outage_and_a_kept_tag_do_not_count(inbox, http, clock):
    ticket = write(inbox, "[down] Export")
    act(http, ticket, "response")
    inbox.wait(2 * HOUR)
    report(http, clock())
    assert write(inbox, "[limited] A question", 1) == ticket
    assert show(http, write(inbox, "Re: [limited] A question", 1, 2), "ticket", "severity") == (
        "T-000002",
        "down",
    )


def test_replies_that_came_before_the_outage_was_known_get_their_ticket_then(inbox, http, clock, old):
    act(http, old, "close")
    inbox.wait(MINUTE)
    assert write(inbox, "Re: Export", 1) == write(inbox, "Re: Export", 1, sender=UGO) == old
    inbox.wait(2 * MINUTE)
    for _ in range(2):
        report(http, clock())
    new = "T-000002"
    assert [one for one in inbox.events() if one.ticket != old] == [
        TicketOpened("A-1", "S-1", new, "moderate", "unclassified", clock() - 3 * MINUTE),
        SeverityChanged("A-1", new, "down", clock()),
    ]
    assert [one["message"] for one in show(http, new, "messages")[0]] == [2, 3]
    assert show(http, old, "status") == ("closed",)
    assert write(inbox, f"Re: Export [{old}]", 1, 2) == new


@pytest.mark.parametrize("why", ["answered", "named", "reported"])
def test_a_late_report_leaves_a_reply_that_needs_no_ticket(inbox, http, clock, old, why):
    write(inbox, "[limited] Export" if why == "named" else "Re: Export", 1)
    if why == "answered":
        act(http, old, "response")
    if why == "reported":
        write(inbox, "Nothing works", sender=UGO)
    report(http, clock())
    assert len(show(http, old, "messages")[0]) == 2


def test_a_late_report_raises_an_unanswered_ticket_with_a_reply(inbox, http, clock):
    ticket = write(inbox, "Export")
    inbox.wait(2 * HOUR)
    write(inbox, "Re: Export", 1)
    inbox.wait(MINUTE)
    report(http, clock())
    assert inbox.events()[1:] == [SeverityChanged("A-1", ticket, "down", clock())]
