"""Links to the portal and the sessions that they start: who gets one, how many, and what ends them."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from sqlalchemy import delete, select, update

from garant.choices import LANGUAGES
from garant.client.support.contacts import Contact
from garant.errors import NotFound
from garant.time import DAY, HOUR, MINUTE
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.sending.due_emails import select_due_emails
from services.support.people.contacts.contacts import put_contact, remove_contact
from services.support.people.contacts.portal_access import check_session, send_link, start_session
from services.support.people.sign_in import links
from services.support.people.sign_in.links import digest_of
from services.support.people.sign_in.sessions import end_session
from services.support.tables import addresses, contacts, metadata, outgoing_emails, sign_in_links
from services.support.tickets.erasure.erase_contact import erase_contact
from shared.database import read_transaction, wall_clock, write_transaction
from shared.security.link_secrets import LINK_SECRET
from tests.kit.waiting import until
from tests.services.support.kit.basics import ANNA, Inbox, add_customers, email, support_settings
from tests.services.support.kit.mime import FAILED, report
from tests.services.support.kit.outgoing_emails import delivering, read_outbox
from tests.services.support.kit.tickets import do

SETTINGS = support_settings(portal_url="https://my.acme.example/", vendor="Acme SA")
OTHER = "rossi@demo.example"


@pytest.fixture(autouse=True)
def customers(engine, clock):
    add_customers(engine, clock)


def ask(engine, now, address=ANNA, page="/"):
    """The email that a request brings, if any."""
    with write_transaction(engine) as connection:
        before = set(connection.scalars(select(outgoing_emails.c.id)))
        send_link(connection, SETTINGS, address, page, now)
        return connection.execute(select(outgoing_emails).where(outgoing_emails.c.id.not_in(before))).first()


def secret_of(sent):
    return LINK_SECRET.search(parse_email(sent.data).text)[0]


def sign_in(engine, clock, address=ANNA):
    return do(engine, start_session, secret_of(ask(engine, clock(), address)), clock()).secret


def works(engine, function, secret, now):
    try:
        do(engine, function, secret, now)
    except NotFound:
        return False
    return True


def put_anna(engine, clock, *its_addresses, name="Anna Rossi", language="it"):
    do(engine, put_contact, Contact("C-1", "A-1", its_addresses, name, language), clock)


def stored_text(engine):
    with read_transaction(engine) as connection:
        return repr([connection.execute(select(table)).all() for table in metadata.sorted_tables])


def test_a_link_comes_in_the_language_of_the_contact_and_leads_to_the_page_that_was_asked_for(engine, clock):
    subjects = set()
    for language in LANGUAGES:
        put_anna(engine, clock, OTHER, ANNA, language=language)
        sent = ask(engine, clock(), page="/invoices")
        parsed = parse_email(sent.data)
        subjects.add(parsed.subject)
        assert sent.recipient == ANNA
        assert f"\nhttps://my.acme.example/sign-in/link#{secret_of(sent)}\n" in parsed.text
        started = do(engine, start_session, secret_of(sent), clock())
        found = do(engine, check_session, started.secret, clock())
        assert (started.page, found.account, found.language) == ("/invoices", "A-1", language)
    assert len(subjects) == 4
    assert ask(engine, clock(), "stranger@demo.example") is None


def test_a_link_works_once_also_where_two_use_it_at_the_same_moment(engine, clock):
    secret = secret_of(ask(engine, clock()))
    with ThreadPoolExecutor(4) as pool:
        assert sum(pool.map(lambda _: works(engine, start_session, secret, clock()), range(4))) == 1


def test_a_link_lasts_an_hour_and_a_session_twelve_or_until_the_sign_out(engine, clock):
    link = secret_of(ask(engine, clock()))
    assert not works(engine, check_session, link, clock())
    assert not works(engine, start_session, link, clock() + HOUR)
    began = clock() + HOUR - 1
    session = do(engine, start_session, link, began).secret
    assert not works(engine, start_session, session, began)
    assert works(engine, check_session, session, began + 12 * HOUR - 1)
    assert not works(engine, check_session, session, began + 12 * HOUR)
    do(engine, end_session, session)
    assert not works(engine, check_session, session, began)


def test_endless_requests_neither_flood_a_mailbox_nor_lock_its_owner_out(engine, clock):
    sent = []
    for now in (*[clock()] * 3, *range(clock(), clock() + 4 * HOUR, 5 * MINUTE)):
        sent += filter(None, [ask(engine, now)])
        assert sent[-1].created_at + HOUR - now >= 10 * MINUTE
    assert [(one.created_at - clock()) // MINUTE for one in sent] == [0, 5, 10, 60, 110, 160, 210]
    assert works(engine, start_session, secret_of(sent[-1]), now)
    assert ask(engine, now), "whoever has used the link can have another"


def test_requests_for_one_address_take_nothing_from_another_and_end_no_link(engine, clock, monkeypatch):
    monkeypatch.setattr(links, "_UNUSED_IN_ALL", 2)
    put_anna(engine, clock, ANNA, OTHER)
    first = ask(engine, clock())
    assert ask(engine, clock() + MINUTE)
    assert ask(engine, clock() + 2 * MINUTE) is None, "too many links are unused in all"
    assert ask(engine, clock() + 2 * MINUTE, OTHER)
    assert works(engine, start_session, secret_of(first), clock() + 2 * MINUTE)


def test_a_link_that_expired_while_the_relay_was_away_is_forgotten(engine, clock):
    late = ask(engine, clock())
    ask(engine, clock() + DAY)
    assert read_outbox(engine)[late.id].state == "cancelled"
    assert len(Inbox(engine, clock).rows(sign_in_links)) == 1


def older_release(statement):
    return lambda engine, _clock: do(engine, lambda connection: connection.execute(statement))


ENDINGS = {
    "removed": lambda engine, clock: do(engine, remove_contact, "C-1", clock),
    "erased": lambda engine, clock: erase_contact(engine, "C-1", clock),
    "another address": lambda engine, clock: put_anna(engine, clock, OTHER),
    "removed by an older instance": older_release(update(contacts).values(removed_at=1)),
    "address taken by an older instance": older_release(delete(addresses)),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_change_of_the_contact_ends_sessions_and_links(engine, clock, ending):
    session, link = sign_in(engine, clock), secret_of(ask(engine, clock()))
    ENDINGS[ending](engine, clock)
    if "older" not in ending:
        assert digest_of(ANNA) not in stored_text(engine)
    assert not works(engine, check_session, session, clock())
    assert ask(engine, clock() + HOUR) is None
    if ending in ("erased", "address taken by an older instance"):  # the person goes on at another customer
        do(engine, put_contact, Contact("C-3", "B-1", (ANNA,), "Anna", "it"), clock)
    else:
        put_anna(engine, clock, ANNA)
    assert not works(engine, check_session, session, clock())
    assert not works(engine, start_session, link, clock())


def test_a_new_name_or_a_further_address_signs_nobody_out(engine, clock):
    session = sign_in(engine, clock)
    put_anna(engine, clock, OTHER, ANNA, name="")
    assert do(engine, check_session, session, clock()).name == ANNA


@pytest.mark.parametrize("answer", ["250 queued", "550 5.7.1 blocked URL {}"])
def test_staff_cannot_read_a_link_and_no_secret_stays_in_the_database(engine, http, relay, answer):
    sent = ask(engine, wall_clock())
    secret = secret_of(sent)
    shown = http.get(f"/outbox/{sent.id}").json()
    assert (shown["purpose"], shown["state"], shown["text"]) == ("sign-in", "waiting", None)
    assert http.get(f"/outbox/{sent.id}/attachments/1").status_code == 404
    relay.plan_next(answer=answer.format(secret))

    async def deliver():
        async with delivering(engine, relay):
            await until(lambda: read_outbox(engine)[sent.id].state != "waiting")

    asyncio.run(deliver())
    assert http.get("/worklist").json()["emails"] == []
    session = do(engine, start_session, secret, wall_clock()).secret
    stored = stored_text(engine).replace("=\\r\\n", "")
    assert secret not in stored
    assert session not in stored


QUOTES = {
    "a reply": lambda sent: email("Re: link", f"It fails.\n\n> {parse_email(sent.data).text}"),
    "a rewritten link": lambda sent: email("Fwd", f"https://filter.example/?url=link%23{secret_of(sent)}&x"),
    "a bounce": lambda sent: report(FAILED, original=sent.data),
}


@pytest.mark.parametrize("quote", QUOTES)
def test_a_link_that_comes_back_to_staff_is_worth_nothing(engine, clock, quote):
    sent = ask(engine, clock())
    Inbox(engine, clock).receive_one(QUOTES[quote](sent))
    assert not works(engine, start_session, secret_of(sent), clock())
    assert ask(engine, clock()) is None, "or each bounce would allow another email"


def test_an_automatic_answer_that_quotes_the_link_does_not_lock_the_contact_out(engine, clock, http):
    sent = ask(engine, clock())
    away = email("Out of office", parse_email(sent.data).text, more=["Auto-Submitted: auto-replied"])
    handled = Inbox(engine, clock).receive(away, sent.data)
    assert [one.state for one in handled] == ["automatic", "sent-by-us"]
    assert [http.get(f"/messages/{number}").json()["text"] for number in (1, 2)] == [None, None]
    assert works(engine, start_session, secret_of(sent), clock())


@pytest.mark.parametrize("ending", ["revoked", "expired"])
def test_nothing_is_erased_for_quoting_a_link_that_no_longer_works(engine, clock, http, ending):
    sent = ask(engine, clock() - (HOUR if ending == "expired" else 0))
    if ending == "revoked":
        do(engine, links.revoke_links, [digest_of(secret_of(sent))])
    text = f"Please write to my deputy.\n{parse_email(sent.data).text}"
    Inbox(engine, clock).receive(email("Out of office", text, more=["Auto-Submitted: auto-replied"]))
    assert "my deputy" in http.get("/messages/1").json()["text"]


def test_a_link_does_not_wait_behind_the_emails_to_all_subscribers(engine, clock):
    earlier = ask(engine, clock() - 10 * MINUTE, "carla@other.example")
    as_notification = {"id": "status/1", "purpose": "status", "next_attempt_at": earlier.created_at}
    do(engine, lambda connection: connection.execute(update(outgoing_emails).values(as_notification)))
    sent = ask(engine, clock())
    assert [one.id for one in do(engine, select_due_emails, clock(), 2, ())] == [sent.id, "status/1"]
