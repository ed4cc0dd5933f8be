"""What support does with events of other services, and the automatic acknowledgement: never in a loop."""

from __future__ import annotations

from datetime import date
from types import SimpleNamespace as Row
from typing import Any

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine, update

from garant.choices import LANGUAGES, Language
from garant.client.support.contacts import Recipient
from garant.events import (
    FirstResponseSent,
    QuotaOpened,
    QuotaRestored,
    QuotaUsed,
    QuotaWarned,
    ResponseAtRisk,
    ResponseDue,
    ResponseLate,
    ResponseMissed,
    SeverityChanged,
    SubscriptionCancelled,
    TicketUncovered,
    TicketWithdrawn,
)
from garant.time import HOUR, Instant, parse_instant
from services.support.mail.writing.render_email import RenderedEmail
from services.support.mail.writing.translations import format_instant, severity_keywords
from services.support.tables import (
    addresses,
    contacts,
    messages,
    outgoing_emails,
    quotas,
    subscriptions,
    tickets,
)
from services.support.tickets.acknowledgements import render_acknowledgement
from services.support.tickets.ticket_events import record_event
from shared.database import write_transaction
from shared.topics import QUOTA, SUBSCRIPTION_EVENTS
from tests.services.billing.kit.basics import started
from tests.services.support.kit.acknowledgements import Log, at, one_line, parse, plain_text
from tests.services.support.kit.basics import (
    ANNA,
    MONDAY,
    OUR_ADDRESS,
    Inbox,
    SetClock,
    add_customers,
    email,
    support_settings,
)

DUE = parse_instant("2026-11-24T15:30:00.000Z")
YEAR = date(2026, 1, 1)


@pytest.fixture
def inbox(engine: Engine) -> Inbox:
    clock = SetClock(MONDAY)
    add_customers(engine, clock)
    return Inbox(engine, clock)


@pytest.fixture
def log(inbox: Inbox) -> Log:
    return Log(inbox)


def due(ticket: str = "T-000001", revision: int = 1, entry: int = 7, account: str = "A-1") -> ResponseDue:
    return ResponseDue(account, "S-1", ticket, revision, "moderate", DUE, Instant(DUE - HOUR), "v", at(entry))


def uncovered(account: str = "unknown") -> TicketUncovered:
    return TicketUncovered(account, "T-000001", at(7))


def test_the_customer_is_told_when_the_first_response_is_due(inbox: Inbox, log: Log) -> None:
    inbox.receive_one(email("È lento"))
    log.publish(due())
    (sent,) = inbox.rows(outgoing_emails)
    assert (sent.id, sent.recipient, sent.contact) == ("ticket/T-000001/acknowledgement", ANNA, "C-1")
    acknowledgement = parse(sent)
    headers = {
        "Auto-Submitted": "auto-replied",
        "Precedence": None,
        "In-Reply-To": "<1@demo.example>",
        "References": "<1@demo.example>",
        "Subject": "Re: È lento [T-000001]",
        "To": f"Anna Rossi <{ANNA}>",
    }
    assert {name: acknowledgement[name] for name in headers} == headers
    text = plain_text(sent)
    for words in ("martedì 24 novembre 2026 alle 16:30", severity_keywords("it")["moderate"], "automatica"):
        assert words in text
    assert "16:30" in acknowledgement.get_body(("html",)).get_content()
    (ticket,) = inbox.rows(tickets)
    assert (ticket.covered, ticket.due_at, ticket.deadline_revision, ticket.acknowledged) == (
        True,
        DUE,
        1,
        True,
    )


def test_a_ticket_is_acknowledged_once_however_often_its_deadline_comes_or_changes(
    inbox: Inbox, log: Log
) -> None:
    inbox.receive_one(email())
    log.publish(due(), due(), due(revision=2, entry=8))
    log.publish(due(), offset=0)
    assert len(inbox.rows(outgoing_emails)) == 1
    assert inbox.rows(tickets)[0].deadline_revision == 2


def test_the_customer_is_told_the_deadline_for_the_severity_that_the_ticket_has_now(
    inbox: Inbox, log: Log
) -> None:
    inbox.receive_one(email())
    with write_transaction(inbox.engine) as connection:
        record_event(connection, SeverityChanged("A-1", "T-000001", "down", inbox.clock()), inbox.clock)
    log.publish(due())
    assert inbox.rows(outgoing_emails) == []
    due_at = Instant(DUE - 2 * HOUR)
    log.publish(replace(due(revision=2, entry=8), severity="down", due_at=due_at))
    (sent,) = inbox.rows(outgoing_emails)
    assert one_line(format_instant(due_at, "Europe/Zurich", "it")) in plain_text(sent)


def test_a_ticket_that_was_answered_or_withdrawn_is_not_acknowledged(inbox: Inbox, log: Log) -> None:
    inbox.receive(email(), email(message_id="<2@x>"))
    now = inbox.clock()
    with write_transaction(inbox.engine) as connection:
        record_event(connection, FirstResponseSent("A-1", "T-000001", now), inbox.clock)
        record_event(connection, TicketWithdrawn("A-1", "T-000002", now), inbox.clock)
    log.publish(due(), due("T-000002", entry=8))
    assert inbox.rows(outgoing_emails) == []


def test_an_email_that_wants_no_automatic_answer_gets_none(inbox: Inbox, log: Log) -> None:
    inbox.receive_one(email(more=["X-Auto-Response-Suppress: OOF, AutoReply"]))
    log.publish(due())
    assert inbox.rows(outgoing_emails) == []
    assert inbox.rows(tickets)[0].due_at == DUE


def test_our_own_address_and_an_erased_contact_get_no_acknowledgement(inbox: Inbox, log: Log) -> None:
    inbox.receive(email(), email(message_id="<2@x>"))
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(messages).values(sender=OUR_ADDRESS))
        connection.execute(update(addresses).where(addresses.c.contact == "C-1").values(address=OUR_ADDRESS))
    log.publish(due())
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(contacts).values(erased_at=1))
    log.publish(due("T-000002", entry=8))
    assert inbox.rows(outgoing_emails) == []


def test_a_stranger_gets_no_deadline_and_no_offer_of_a_subscription(inbox: Inbox, log: Log) -> None:
    inbox.receive_one(email(sender="zoe@elsewhere.example"))
    log.publish(uncovered())
    (sent,) = inbox.rows(outgoing_emails)
    assert (sent.purpose, sent.recipient) == ("uncovered", "zoe@elsewhere.example")
    assert "Ne connaissant pas encore votre adresse" in plain_text(sent)
    assert "abonnement" not in plain_text(sent)
    assert inbox.rows(tickets)[0].covered is False


def test_a_customer_whose_subscription_ended_is_told_so(inbox: Inbox, log: Log) -> None:
    log.publish(SubscriptionCancelled("A-1", "S-1", YEAR), topic=SUBSCRIPTION_EVENTS)
    inbox.receive_one(email())
    assert inbox.rows(tickets)[0].subscription == "S-1"
    log.publish(uncovered(account="A-1"))
    (sent,) = inbox.rows(outgoing_emails)
    assert "non era" in plain_text(sent)


def test_acknowledgements_to_one_sender_are_limited_but_all_tickets_are_opened(
    inbox: Inbox, log: Log
) -> None:
    inbox.settings = support_settings(acknowledgements_per_hour=3)
    inbox.receive(*(email(message_id=f"<{number}@x>") for number in range(5)))
    log.publish(*(due(f"T-{number:06d}", entry=number) for number in range(1, 6)))
    assert (len(inbox.rows(tickets)), len(inbox.rows(outgoing_emails))) == (5, 3)
    inbox.wait(HOUR + 1)
    inbox.receive_one(email(message_id="<9@x>"))
    log.publish(due("T-000006", entry=9))
    assert len(inbox.rows(outgoing_emails)) == 4


@pytest.mark.parametrize(("refers", "expected"), [(True, 1), (False, 3)])
def test_a_ticket_system_that_answers_every_email_is_not_answered_endlessly(
    inbox: Inbox, log: Log, refers: bool, expected: int
) -> None:
    """It does not say that a machine writes, and may not say what it answers."""
    inbox.settings = support_settings(acknowledgements_per_hour=3)
    inbox.receive_one(email("[#1] The shop is slow"))
    answered: set[str] = set()
    for entry in range(10):
        log.publish(*(due(row.ticket, entry=entry) for row in inbox.rows(tickets) if not row.due_at))
        for sent in inbox.rows(outgoing_emails):
            if sent.id not in answered:
                answered.add(sent.id)
                reference = [f"In-Reply-To: {sent.message_id}"] if refers else []
                inbox.receive_one(email("We got it", message_id=f"<{len(answered)}@them>", more=reference))
    assert len(answered) == expected


def test_a_deadline_of_a_ticket_that_was_not_opened_here_changes_nothing(inbox: Inbox, log: Log) -> None:
    inbox.receive_one(email())
    log.publish(due("T-999999"), due(entry=8, account="B-1"))
    assert inbox.rows(outgoing_emails) == []
    assert inbox.rows(tickets)[0].due_at is None


def test_a_ticket_shows_what_the_sla_service_says_of_its_response_also_when_events_come_again(
    inbox: Inbox, log: Log
) -> None:
    inbox.receive_one(email())
    at_risk = ResponseAtRisk("A-1", "S-1", "T-000001", DUE, at(8))
    log.publish(due(), at_risk)
    assert inbox.rows(tickets)[0].response == "at-risk"
    log.publish(ResponseMissed("A-1", "S-1", "T-000001", DUE, at(8, 1)))
    log.publish(due(), at_risk)
    assert inbox.rows(tickets)[0].response == "missed"
    log.publish(ResponseLate("A-1", "S-1", "T-000001", DUE, DUE, 5, at(10)))
    (ticket,) = inbox.rows(tickets)
    assert (ticket.response, ticket.late_by_ms) == ("late", 5)


def test_the_quota_shows_what_is_used_and_which_warnings_hold(inbox: Inbox, log: Log) -> None:
    log.publish(
        QuotaOpened("A-1", "S-1", YEAR, 120, 0, "v", at(1)),
        QuotaUsed("A-1", "S-1", YEAR, "T-000001", 100, 120, at(2)),
        QuotaWarned("A-1", "S-1", YEAR, 75, 100, 120, at(2, 1)),
        QuotaWarned("A-1", "S-1", YEAR, 90, 110, 120, at(2, 2)),
        topic=QUOTA,
    )
    (row,) = inbox.rows(quotas)
    assert (row.quota_minutes, row.used_minutes, row.warned) == (120, 110, "75,90")
    for entry, percent, left in ((3, 90, "75"), (4, 75, "")):
        log.publish(QuotaRestored("A-1", "S-1", YEAR, percent, 10, 120, at(entry)), topic=QUOTA)
        assert inbox.rows(quotas)[0].warned == left


def test_a_subscription_that_comes_twice_is_known_once_with_its_end(inbox: Inbox, log: Log) -> None:
    new = started("S-9", account="A-9")
    log.publish(new, new, topic=SUBSCRIPTION_EVENTS)
    for ends_on in (date(2027, 1, 1), None):  # cancelled, then the cancellation withdrawn
        log.publish(SubscriptionCancelled("A-9", "S-9", ends_on), topic=SUBSCRIPTION_EVENTS)
        (row,) = (one for one in inbox.rows(subscriptions) if one.account == "A-9")
        assert (row.starts_on, row.ends_on) == (date(2025, 1, 1), ends_on)


def render(language: Language, due_at: int | None, account: str = "A-1", **settings: Any) -> RenderedEmail:
    ticket = Row(ticket="T-000001", subject="È lento", account=account, severity="down")
    to = Recipient(ANNA, "Anna", language, "C-1")
    return render_acknowledgement(support_settings(**settings), ticket, to, due_at, parse_instant(MONDAY))


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_acknowledgement_names_ticket_and_deadline_in_each_language(
    language: Language,
) -> None:
    in_time, late = render(language, DUE), render(language, parse_instant(MONDAY))
    assert format_instant(DUE, "Europe/Zurich", language).replace("\xa0", " ") in one_line(in_time.text)
    assert "[" not in in_time.text
    assert f'lang="{language}"' in in_time.html
    ended, unknown = render(language, None), render(language, None, "unknown")
    texts = {one_line(one.text) for one in (in_time, late, ended, unknown)}
    assert len(texts) == 4
    assert all("T-000001" in text for text in texts)


@pytest.mark.parametrize(("subject", "offers_more"), [("Lento", True), ("[down] Fermo", False)])
def test_the_reply_that_the_acknowledgement_asks_for_joins_the_ticket(
    inbox: Inbox, log: Log, subject: str, offers_more: bool
) -> None:
    inbox.receive_one(email(subject))
    log.publish(replace(due(), severity=inbox.rows(tickets)[0].severity))
    (sent,) = inbox.rows(outgoing_emails)
    assert ("più urgente" in plain_text(sent)) == offers_more
    inbox.receive_one(email(parse(sent)["Subject"], "È urgente.", message_id="<2@demo.example>"))
    assert [one.ticket for one in inbox.rows(messages)] == ["T-000001"] * 2
