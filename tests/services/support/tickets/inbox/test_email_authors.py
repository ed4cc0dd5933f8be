"""Who wrote an email, and whether it asks for anything: reactions, our Google group, addresses with a tag."""

from __future__ import annotations

import pytest

from garant.client.support.contacts import Contact
from garant.events import FirstResponseSent, TicketClosed, TicketOpened, TicketReopened
from garant.time import DAY
from services.support.people.contacts.contacts import put_contact, remove_contact
from services.support.people.contacts.portal_access import find_due_contact
from services.support.tables import messages, outgoing_emails, tickets
from services.support.tickets.customer_thread import list_shared_emails
from services.support.tickets.erasure.erase_contact import erase_contact
from services.support.tickets.replies import answer_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, STAFF, Inbox, email, support_settings
from tests.services.support.kit.inbox import FORGED, close, release, reply
from tests.services.support.kit.inbox import database as database
from tests.services.support.kit.inbox import inbox as inbox
from tests.services.support.kit.mime import FILE, html, leaf, multi, plain

TICKET = "T-000001"


def answer(inbox: Inbox) -> set[str]:
    """Answer the ticket; returns who gets the reply."""
    with write_transaction(inbox.engine) as connection:
        answer_ticket(connection, inbox.settings, TICKET, "Done.", inbox.clock)
    return {row.recipient for row in inbox.rows(outgoing_emails)}


def event_types(inbox: Inbox) -> list[type]:
    return [type(one) for one in inbox.events()]


# Reactions

BANNER = (
    '<table><tr><td><img alt="like" src="https://outlook-1.cdn.office.net/assets/reaction/like.png"></td>'
    f"<td>Anna a réagi à votre message :</td></tr></table><hr><b>De :</b> {OUR_ADDRESS}"
)
REACTIONS = {
    "Gmail": multi(
        "alternative",
        plain("👍"),
        leaf("text/vnd.google.email-reaction+json", '{"version": 1, "emoji": "👍"}'),
        html("👍"),
    ),
    "Outlook": html(BANNER),
    "Outlook as text": plain(f"[like]  Anna reacted to your message:\r\n{'_' * 32}\r\nFrom: Support"),
    "RFC 9078": leaf("text/plain; charset=utf-8", "👍", "Content-Disposition: reaction"),
}


def react(entity: str, number: int = 2, **more: str) -> bytes:
    headers, _, text = entity.partition("\r\n\r\n")
    return reply(number=number, text=text, more=[headers, "In-Reply-To: <1@demo.example>"], **more)


@pytest.mark.parametrize("program", REACTIONS)
def test_a_reaction_is_kept_but_neither_answers_nor_reopens(inbox: Inbox, program: str) -> None:
    entity = REACTIONS[program]
    inbox.receive(email(), react(entity, sender=STAFF), react(entity, 3, sender=STAFF, to=ANNA))
    close(inbox)
    inbox.receive(react(entity, 4))
    inbox.wait(60 * DAY)
    inbox.receive(react(entity, 5))
    assert event_types(inbox) == [TicketOpened, TicketClosed]
    assert inbox.rows(outgoing_emails) == []
    kept = [(row.ticket, "👍" in row.text or "[like]" in row.text) for row in inbox.rows(messages)[1:]]
    assert kept == [(TICKET, True)] * 4


@pytest.mark.parametrize(
    "entity",
    [
        html(f"It is down again.{BANNER}"),
        plain(f"[sad] It fails again:\r\nUser: {ANNA}"),
        multi("mixed", REACTIONS["RFC 9078"], plain("But it is down again.")),
        multi("mixed", REACTIONS["RFC 9078"], FILE),
    ],
)
def test_more_than_a_reaction_reopens_a_ticket(inbox: Inbox, entity: str) -> None:
    inbox.receive(email())
    close(inbox)
    inbox.receive(react(entity))
    assert event_types(inbox)[-1] is TicketReopened


def test_a_reaction_without_a_ticket_opens_one_only_when_it_is_released(inbox: Inbox) -> None:
    assert inbox.receive_one(react(REACTIONS["Gmail"])).state == "automatic"
    assert release(inbox, 1) == TICKET


def test_a_reaction_from_quarantine_is_no_response_and_a_strangers_joins_nothing(inbox: Inbox) -> None:
    inbox.receive(email(), react(REACTIONS["Gmail"], sender=STAFF, verdict=FORGED))
    assert release(inbox, 2) == TICKET
    assert inbox.receive_one(react(REACTIONS["Gmail"], 3, sender="carla@other.example")).ticket is None
    assert event_types(inbox) == [TicketOpened]


# Our Google group

GROUP = "help@garant.example"
SIGNED_BY_US = "dkim=pass header.i=@garant.example"


def through_group(
    author: str = ANNA,
    *more: str,
    group: str = GROUP,
    rewritten: bool = True,
    at_group: str = "",
    verdict: str = "",
    message_id: str = "<2@demo.example>",
) -> bytes:
    """An email as a group sends it on. `at_group` is what Google verified, `verdict` what our server did."""
    at_group = at_group or f"dmarc=pass header.from={author.partition('@')[2]}"
    headers = [
        f"X-BeenThere: {group}",
        "Received: by 2002:a05::1 with SMTP id 2",
        f"ARC-Authentication-Results: i=1; mx.google.com; {at_group}",
        "Received: from out.example by mx.google.com with ESMTPS id 1",
        *more,
        f"X-Original-Sender: {author}",
        *([f"X-Original-From: Author <{author}>", f"Reply-To: {author}"] if rewritten else []),
        "Precedence: list",
        f"Mailing-list: list {group}; contact {group.replace('@', '+owners@')}",
        f"List-ID: <{group.replace('@', '.')}>",
        "X-Google-Group-Id: 1",
        f"List-Post: <mailto:{group}>",
        "List-Unsubscribe: <mailto:googlegroups-manage+1+unsubscribe@googlegroups.com>",
    ]
    verdict = verdict or f"spf=pass smtp.mailfrom={group.replace('@', '+bncAB12@')}"
    sender = f"\"'Author' via Help\" <{group}>" if rewritten else author
    return email(f"[{TICKET}]", sender=sender, to=group, verdict=verdict, more=headers, message_id=message_id)


@pytest.mark.parametrize("group", [GROUP, OUR_ADDRESS])
@pytest.mark.parametrize("rewritten", [True, False])
@pytest.mark.parametrize(("author", "account"), [(ANNA, "A-1"), ("new@else.example", "unknown")])
def test_an_email_through_our_group_is_its_authors(
    inbox: Inbox, group: str, rewritten: bool, author: str, account: str
) -> None:
    inbox.receive(through_group(author, group=group, rewritten=rewritten))
    assert [(row.sender, row.automatic) for row in inbox.rows(messages)] == [(author, None)]
    assert [(row.account, row.acknowledged) for row in inbox.rows(tickets)] == [(account, False)]
    assert answer(inbox) == {author}


CLAIM = "mx.google.com; dmarc=pass header.from=demo.example"
DOUBTFUL = {
    "results by the author": through_group(
        ANNA,
        f"ARC-Authentication-Results: i=1; {CLAIM}",
        f"X-Original-Authentication-Results: {CLAIM}",
        at_group=FORGED,
    ),
    "not sent by the group": through_group(verdict=FORGED),
    "only signed by us": through_group(verdict=SIGNED_BY_US),
    "only signed by us, naming staff": through_group(STAFF, verdict=SIGNED_BY_US),
    "forwarded by a mailbox": through_group(verdict="spf=pass smtp.mailfrom=help+caf_x@garant.example"),
    "somebody else's group": through_group(group="help@else.example"),
    "two authors": through_group(ANNA, "X-Original-From: ugo@demo.example"),
    "unverified staff": through_group(STAFF, group=OUR_ADDRESS, rewritten=False, at_group=FORGED),
    "a newsletter": through_group("noreply@shop.example"),
    "another list": through_group("news@shop.example", "List-Id: <news.shop.example>"),
}


@pytest.mark.parametrize("case", DOUBTFUL)
def test_the_headers_of_a_group_do_not_keep_an_email_out_of_quarantine(inbox: Inbox, case: str) -> None:
    assert inbox.receive(email(), DOUBTFUL[case])[1].state == "quarantined"


def test_staff_answer_through_our_group_and_nothing_loops(inbox: Inbox) -> None:
    inbox.receive(email(), through_group(STAFF, group=OUR_ADDRESS))
    assert event_types(inbox) == [TicketOpened, FirstResponseSent]
    (sent,) = inbox.rows(outgoing_emails)
    ours = through_group(OUR_ADDRESS, message_id=sent.message_id)
    away = through_group(ANNA, "Auto-Submitted: auto-replied")
    assert [one.state for one in inbox.receive(ours, away)] == ["sent-by-us", "automatic"]


# Addresses with a tag

TAGGED = "anna+shop@demo.example"


def test_an_address_with_a_tag_is_the_contacts_in_ticket_portal_and_erasure(inbox: Inbox) -> None:
    tagged = "eva+shop@gmail.com"
    with write_transaction(inbox.engine) as connection:
        put_contact(connection, Contact("C-3", "A-1", ("eva@gmail.com",), "Eva", "en"), inbox.clock)
    inbox.receive(
        email(sender=tagged, more=["Cc: ugo@else.example"]), reply(sender="Eva+b@gmail.com", verdict=FORGED)
    )
    (ticket,) = inbox.rows(tickets)
    assert (ticket.account, ticket.contact) == ("A-1", "C-3")
    assert answer(inbox) == {tagged, "ugo@else.example"}
    with inbox.engine.connect() as connection:
        assert [one.is_ours for one in list_shared_emails(connection, inbox.settings, ticket)] == [
            False,
            True,
        ]
    erase_contact(inbox.engine, "C-3", inbox.clock)
    assert [row.sender for row in inbox.rows(messages)] == [None, None]


def test_the_contact_with_the_exact_address_comes_first_even_after_leaving(inbox: Inbox) -> None:
    with write_transaction(inbox.engine) as connection:
        put_contact(connection, Contact("C-3", "B-1", (TAGGED,), "Shop", "en"), inbox.clock)
    assert inbox.receive_one(email(sender=TAGGED)).contact == "C-3"
    with write_transaction(inbox.engine) as connection:
        remove_contact(connection, "C-3", inbox.clock)
    assert inbox.receive_one(reply("More", sender=TAGGED)).contact is None
    assert erase_contact(inbox.engine, "C-1", inbox.clock).messages == 0


def test_a_tag_grants_no_sign_in_no_staff_rights_and_no_more_tickets(inbox: Inbox) -> None:
    inbox.settings = support_settings(tickets_per_hour=1)
    inbox.receive(email(sender=TAGGED), reply(sender=STAFF.replace("@", "+x@")))
    assert inbox.receive_one(reply("More", 3, sender="anna+b@demo.example")).state == "quarantined"
    assert event_types(inbox) == [TicketOpened]
    with inbox.engine.connect() as connection:
        assert find_due_contact(connection, TAGGED, inbox.clock()) is None
