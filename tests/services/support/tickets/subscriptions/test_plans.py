"""Subscriptions whose terms promise no response time or no quota: nothing waits for either."""

from __future__ import annotations

import asyncio
import signal
from datetime import date
from email import message_from_bytes
from email.policy import default

import pytest
from msgspec.structs import replace

from cli.local.ports import free_port
from garant import events
from garant.choices import LANGUAGES
from garant.client.support.contacts import Contact, Recipient
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, Allowances, ElapsedAllowances, FirstResponseTerms, OutOfHours, Plan
from garant.time import DAY, HOUR, MINUTE
from services.support.app import serve
from services.support.people.contacts.contacts import put_contact
from services.support.tables import SUPPORT_DATABASE, outgoing_emails
from services.support.tickets.acknowledgements import render_acknowledgement
from services.support.tickets.subscriptions.plans import read_plan
from services.support.tickets.subscriptions.remaining_quota import list_remaining_quotas
from services.support.tickets.ticket_events import get_ticket
from services.support.tickets.ticket_queries import read_ticket
from services.support.tickets.without_support import find_tickets_without_support, mark_without_support
from shared.database import migrate, open_engine, wall_clock, write_transaction
from shared.kafka.publish import publish_events
from tests.kit.stored_terms import store_terms
from tests.services.sla.kit.service import sla_service
from tests.services.sla.kit.story import cancelled, changed
from tests.services.support.kit.acknowledgements import plain_text
from tests.services.support.kit.basics import Inbox, email, mailbox_settings
from tests.services.support.kit.notifications import ANNA, DUE, YEAR, Support, at, warned
from tests.services.support.kit.tickets import mark_all, on_plan, open_for, worklist

TERMS = replace(BUILT_IN, plans={"free": Plan(support=None, quota=None), "hours": Plan(support=None)})


@pytest.fixture
def support(engine):
    store_terms(engine, TERMS)
    return Support(engine, ANNA)


def test_a_subscription_has_the_plan_that_the_sla_service_gives_it(support):
    support.consume(
        on_plan("free"),
        on_plan("started twice"),
        changed("2025-12-01", plan="before the start"),
        changed("2026-03-01", plan="overruled"),
        changed("2026-03-01", plan="gold"),
        changed("2026-04-01", price="1.00"),
        changed("2026-04-01", account="B-1", plan="another account's"),
        changed("2026-06-01", plan=None),
    )
    days = [date(2025, 12, 1), date(2026, 2, 28), date(2026, 3, 1), date(2026, 5, 31), date(2026, 6, 1)]
    with support.engine.connect() as connection:
        assert [read_plan(connection, "S-1", day) for day in days] == ["free", "free", "gold", "gold", None]
        assert read_plan(connection, "S-9", YEAR) is None


def test_a_ticket_without_support_is_acknowledged_once_and_waits_for_no_deadline(support):
    support.consume(on_plan("free"))
    inbox = Inbox(support.engine, support.clock)
    inbox.receive_one(email())
    mark_all(support)
    mark_without_support(support.engine, support.settings, "T-000001", support.clock)  # a second instance
    (sent,) = inbox.rows(outgoing_emails)
    assert sent.purpose == "acknowledgement"
    assert "ouvert le ticket T-000001" in plain_text(sent)
    found = worklist(support, 30 * DAY)
    assert [(one.sla_status, one.without_support, one.due_at) for one in found.waiting] == [
        ("uncovered", True, None)
    ]
    assert found.without_deadline == 0


@pytest.mark.parametrize("language", LANGUAGES)
def test_its_acknowledgement_speaks_neither_of_a_response_nor_of_a_missing_subscription(support, language):
    open_for(support, "T-1")
    with support.engine.connect() as connection:
        ticket = get_ticket(connection, "T-1")
    to = Recipient("anna@demo.example", "Anna", language)
    text = render_acknowledgement(support.settings, ticket, to, None, DUE, without_support=True).text
    text = " ".join(text.lower().split())
    assert "t-1" in text
    unwanted = ("first response", "erste antwort", "première réponse", "prima risposta", "zurich")
    assert [one for one in (*unwanted, "subscription", "abonnement", "abbonamento") if one in text] == []


def test_only_tickets_received_under_an_active_plan_without_support_stop_waiting(support):
    support.consume(on_plan(None), changed("2026-11-24", plan="free"))
    support.consume(on_plan("free", "S-2"), cancelled("2026-11-24", "S-2"), on_plan("unknown", "S-3"))
    open_for(support, "today", ago_ms=16 * HOUR)  # the day before in UTC
    open_for(support, "yesterday", ago_ms=17 * HOUR)
    open_for(support, "another account", account="B-1")
    open_for(support, "ended", "S-2")
    open_for(support, "the base", "S-3")
    open_for(support, "no subscription", None)
    assert find_tickets_without_support(support.engine, support.clock()) == ["today"]


@pytest.mark.parametrize(
    "change",
    [
        lambda support: support.consume(changed("2026-01-01", plan=None)),
        lambda support: support.consume(cancelled("2026-11-01")),
        lambda support: store_terms(support.engine, BUILT_IN, "2", date(2026, 11, 24)),
    ],
    ids=["plan", "end", "terms"],
)
def test_a_ticket_that_a_change_has_overtaken_is_acknowledged_once_no_deadline_comes(support, change):
    support.consume(on_plan("free"), on_plan(None, "S-2", "A-2"))
    inbox = Inbox(support.engine, support.clock)
    inbox.receive_one(email())
    open_for(support, "always had support", "S-2", "A-2")
    change(support)
    assert find_tickets_without_support(support.engine, support.clock() + 4 * MINUTE) == []
    (ticket,) = find_tickets_without_support(support.engine, support.clock() + 5 * MINUTE)
    mark_without_support(support.engine, support.settings, ticket, support.clock)
    assert [one.purpose for one in inbox.rows(outgoing_emails)] == ["acknowledgement"]
    assert worklist(support).without_deadline == 1


def test_a_ticket_that_may_have_a_time_outside_support_hours_waits_for_the_sla_service(support):
    never, at_night = Allowances(None, None, None, None), ElapsedAllowances("2h", None, None, None)
    times = {
        "first_response": FirstResponseTerms(never, never),
        "out_of_hours": OutOfHours(at_night, at_night),
    }
    store_terms(support.engine, replace(BUILT_IN, support=replace(BUILT_IN.support, **times)))
    support.consume(on_plan(None))
    open_for(support, "T-1")
    assert find_tickets_without_support(support.engine, support.clock()) == []
    assert find_tickets_without_support(support.engine, support.clock() + 5 * MINUTE) == ["T-1"]


def test_a_deadline_from_the_sla_service_counts_whatever_support_knows_of_plans(support):
    support.consume(on_plan("free"))
    for ticket in ("marked first", "due first"):
        open_for(support, ticket)
    mark_without_support(support.engine, support.settings, "marked first", support.clock)
    for number, ticket in enumerate(("marked first", "due first")):
        support.consume(events.ResponseDue("A-1", "S-1", ticket, 1, "down", DUE, DUE, "1", at(number)))
    mark_without_support(support.engine, support.settings, "due first", support.clock)
    assert [(one.sla_status, one.without_support) for one in worklist(support).waiting] == [
        ("waiting", False)
    ] * 2


def test_a_year_without_a_quota_is_not_listed(support):
    support.consume(on_plan("free", "S-0"), on_plan(None), on_plan(None, "S-2"))
    support.consume(changed("2026-06-01", plan="free"))
    for number, minutes in enumerate((0, 60, 0)):
        support.consume(events.QuotaChanged("A-1", f"S-{number}", YEAR, minutes, 0, "1", at(number)))
    assert [one.subscription for one in worklist(support).quotas] == ["S-2", "S-1"]
    assert [one.subscription for one in worklist(support, 60 * DAY).quotas] == ["S-2"]
    with support.engine.connect() as connection:
        assert [one.subscription for one in list_remaining_quotas(connection, DUE, limit=1)] == ["S-2"]
        assert list_remaining_quotas(connection, DUE, account="A-1", subscription="S-0") == []


def test_nobody_is_asked_to_classify_work_that_no_quota_counts(support):
    support.consume(on_plan("free"), on_plan("hours", "S-2"))
    for ticket, subscription in (("T-1", "S-1"), ("T-2", "S-2")):
        open_for(support, ticket, subscription)
        support.record(events.WorkLogged("A-1", ticket, "1", 30, support.clock()))
    assert [one.ticket for one in worklist(support).unclassified] == ["T-2"]


@pytest.mark.parametrize(
    ("plan", "next_plan", "response_times", "resets"),
    [(None, None, True, True), ("hours", "hours", False, True), (None, "free", False, False)],
)
def test_a_quota_warning_promises_only_what_the_plan_has(support, plan, next_plan, response_times, resets):
    support.consume(on_plan(plan), changed("2027-01-01", plan=next_plan), warned(75, 405))
    support.write()
    (sent,) = support.emails().values()
    text = " ".join(sent.text.split())
    assert ("première réponse" in text, "se renouvellent" in text) == (response_times, resets)


async def test_each_customer_is_told_what_their_plan_promises(topics, mail, tmp_path):
    """With the broker, the mail server and the SLA service."""
    mail.set_verdict("demo.example", "dkim=pass header.d=demo.example")
    settings = mailbox_settings(mail).model_copy(
        update={"port": free_port(), "smtp_host": mail.host, "smtp_port": mail.smtp_port}
    )
    engine = open_engine(settings.engine_url(tmp_path), SUPPORT_DATABASE)
    migrate(engine, SUPPORT_DATABASE)
    customers = {"A-1": mail.new_user(), "A-2": mail.new_user()}
    with write_transaction(engine) as connection:
        for account, address in customers.items():
            put_contact(connection, Contact(f"C{account}", account, (address,), "Anna", "en"), wall_clock)
    always = Plan(support=replace(BUILT_IN.support, always_open=("down",)))
    terms = replace(BUILT_IN, zone="Pacific/Auckland", support=None, plans={"gold": always})
    published = terms_event("1", date(2020, 1, 1), False, terms)
    await publish_events(topics, [published, on_plan(None), on_plan("gold", "S-2", "A-2")], "/garant/test")
    service = asyncio.create_task(serve(settings, topics, tmp_path))
    texts = []
    async with sla_service(topics) as sla:
        for address in customers.values():
            top = f"From: {address}\r\nTo: {settings.address}\r\nSubject: [down] Help\r\n\r\nPlease.\r\n"
            await asyncio.to_thread(mail.deliver, top.encode(), address, settings.address)
            await sla.until(lambda address=address: service.done() or mail.messages(address))
            assert not service.done(), service.exception()
            (received,) = mail.messages(address)
            body = message_from_bytes(received.raw, policy=default).get_body(("plain",))
            texts.append(" ".join(body.get_content().split()))
        signal.raise_signal(signal.SIGTERM)
        await service
    with engine.connect() as connection:
        assert read_ticket(connection, "T-000001", wall_clock()).without_support
        gold = get_ticket(connection, "T-000002")
    engine.dispose()
    assert gold.due_at == gold.received_at + HOUR
    assert "opened ticket T-000001" in texts[0]
    assert "response" not in texts[0]
    assert "First response by" in texts[1]
    assert "Pacific/Auckland" in texts[1]
