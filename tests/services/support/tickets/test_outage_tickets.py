"""Tickets that customers open during an outage: their severity, their acknowledgement, and one reply to
many."""

from concurrent.futures import ThreadPoolExecutor
from email import message_from_bytes, policy

import pytest
from msgspec import convert, json
from msgspec.structs import replace
from sqlalchemy import insert, update
from sqlalchemy import text as sql

from garant.events import FirstResponseSent, ResponseDue, SeverityChanged, TicketOpened
from garant.terms import BUILT_IN, BUILT_IN_SUPPORT, SupportTerms
from garant.time import HOUR, MINUTE, format_instant
from services.support.installation.profile.store import is_outage_severity_unchosen, read_profile
from services.support.tables import SUPPORT_DATABASE, outgoing_emails, profile, tickets
from services.support.tickets.subscriptions.outages import may_down_be_slower
from services.support.tickets.subscriptions.store import apply_subscription_events
from services.support.tickets.ticket_commands import record_response
from services.support.tickets.ticket_events import lock_ticket
from shared.database import migrate, open_engine, write_transaction
from shared.database.schema import apply_migrations
from tests.kit.databases import KINDS, empty_url
from tests.kit.stored_terms import store_terms
from tests.kit.waiting import eventually
from tests.services.sla.kit.story import cancelled, started
from tests.services.support.kit.acknowledgements import Log, at, plain_text
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, Inbox, add_customers, email, open_ticket
from tests.services.support.kit.tickets import report

CARLA = "carla@other.example"
PAGE = "https://status.example/it/incidents/abc/"
NIGHT = {"down": "12h", "serious": None, "moderate": None, "limited": None}


@pytest.fixture
def inbox(engine, clock, http):
    add_customers(engine, clock)
    return Inbox(engine, clock, portal_url="https://portal.example")


def write(inbox, subject="Nothing works", **more):
    return inbox.receive_one(email(subject, message_id=f"<{inbox.uid}@demo.example>", **more)).ticket


def severity(http, ticket):
    return http.get(f"/tickets/{ticket}").json()["severity"]


def test_an_email_without_a_severity_opens_as_down_only_for_the_affected_customer(inbox, http, clock):
    report(http, clock())
    own, other = write(inbox), write(inbox, sender=CARLA)
    assert [(one.ticket, one.severity) for one in inbox.events()] == [(own, "down"), (other, "moderate")]
    assert http.get(f"/tickets/{own}").json()["outage"]["names"]["fr"] == ["Shop"]
    assert http.get(f"/tickets/{other}").json()["outage"] is None


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        ({"subject": "[limited] A question"}, "limited"),
        ({"subject": "[moderate] A question"}, "moderate"),
        ({"to": OUR_ADDRESS.replace("@", "+moderate@")}, "moderate"),
        ({"more": ["Auto-Submitted: auto-generated"]}, "moderate"),
    ],
)
def test_a_named_severity_and_a_machines_ticket_are_never_raised(inbox, http, clock, more, expected):
    before = write(inbox, **more)
    report(http, clock())
    after = write(inbox, text="Again.", **more)
    assert [severity(http, before), severity(http, after)] == [expected] * 2


def test_a_ticket_of_the_api_keeps_its_severity_and_shows_the_outage(inbox, http, clock):
    ticket = open_ticket(http, severity="moderate")
    report(http, clock())
    shown = http.get(f"/tickets/{ticket}").json()
    assert (shown["severity"], shown["outage"]["ends_at"]) == ("moderate", None)


def test_a_ticket_is_raised_once_when_the_outage_is_reported_a_little_later(inbox, http, clock):
    ticket = write(inbox)
    inbox.wait(2 * MINUTE)
    report(http, clock())
    assert inbox.events()[1:] == [SeverityChanged("A-1", ticket, "down", clock())]
    http.post(f"/tickets/{ticket}/severity", json={"severity": "moderate"})
    report(http, clock())
    assert severity(http, ticket) == "moderate"


@pytest.mark.parametrize(
    ("action", "body"),
    [("response", {}), ("kind", {"kind": "account"}), ("severity", {"severity": "moderate"}), ("close", {})],
)
def test_a_ticket_that_staff_have_judged_is_not_raised(inbox, http, clock, action, body):
    ticket = write(inbox)
    assert http.post(f"/tickets/{ticket}/{action}", json=body).is_success
    report(http, clock())
    assert severity(http, ticket) == "moderate"


def test_no_ticket_is_raised_from_before_the_outage_or_hours_after_its_receipt(inbox, http, clock):
    earlier = write(inbox)
    inbox.wait(HOUR)
    during = write(inbox, "Still nothing")
    inbox.wait(2 * HOUR)
    report(http, clock(), began=-150 * MINUTE)
    assert [severity(http, earlier), severity(http, during)] == ["moderate", "moderate"]
    assert [bool(row.outage) for row in sorted(inbox.rows(tickets))] == [False, True]


@pytest.mark.parametrize("database", ["postgresql"], indirect=True)
def test_a_report_waits_for_a_ticket_that_is_being_answered_without_a_deadlock(inbox, http, clock):
    waiting, answered = write(inbox), write(inbox, "Still nothing")
    blocked = sql("SELECT count(*) FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid))")
    with ThreadPoolExecutor() as pool:
        with write_transaction(inbox.engine) as connection:
            lock_ticket(connection, answered)
            reported = pool.submit(report, http, clock())
            eventually(lambda: connection.scalar(blocked))
            record_response(connection, answered, None, clock)
        reported.result()
    assert [severity(http, waiting), severity(http, answered)] == ["down", "moderate"]


def test_an_outage_is_not_believed_for_ever_if_the_reports_stop(inbox, http, clock):
    report(http, clock())
    inbox.wait(6 * MINUTE)
    assert severity(http, write(inbox)) == "moderate"


def test_the_setting_switches_raising_off(inbox, http, clock):
    assert http.patch("/profile", json={"outage_severity": "off"}).is_success
    before = write(inbox)
    report(http, clock())
    after = write(inbox, "Still nothing")
    assert [severity(http, before), severity(http, after)] == ["moderate", "moderate"]
    assert http.get(f"/tickets/{after}").json()["outage"]


def test_a_released_email_and_an_assigned_ticket_get_the_outage_of_their_customer(inbox, http, clock):
    report(http, clock())
    stranger = write(inbox, sender="zoe@elsewhere.example")
    inbox.receive_one(email(message_id="<unverified@demo.example>", verdict="dkim=fail"))
    released = http.post("/quarantine/2/release", json={"account": "A-1"}).json()["ticket"]
    assigned = http.post(f"/tickets/{stranger}/assign", json={"account": "A-1"}).json()["ticket"]
    assert [severity(http, one) for one in (stranger, released, assigned)] == ["moderate", "down", "down"]


def test_a_reply_to_a_ticket_that_was_closed_before_the_outage_opens_a_new_one(inbox, http, clock):
    old = write(inbox, "Export")
    http.post(f"/tickets/{old}/close", json={})
    inbox.wait(HOUR)
    report(http, clock())
    new = write(inbox, f"Re: Export [{old}]", text="Everything is down!")
    assert (severity(http, new), http.get(f"/tickets/{old}").json()["status"]) == ("down", "closed")
    http.post(f"/tickets/{new}/close", json={})
    assert write(inbox, f"Re: Export [{new}]", text="Thank you.") == new


def test_a_reply_to_a_closed_ticket_of_a_predecessor_opens_a_new_one_in_an_outage(inbox, http, clock):
    with write_transaction(inbox.engine) as connection:
        apply_subscription_events(connection, [started("S-0", targets=(), starts_on="2024-01-01")])
    old = write(inbox, "Export")
    assert http.post(f"/tickets/{old}/close", json={}).json()["subscription"] == "S-0"
    with write_transaction(inbox.engine) as connection:
        apply_subscription_events(connection, [replace(cancelled("2025-01-01", "S-0"), successor="S-1")])
    inbox.wait(HOUR)
    report(http, clock())
    assert write(inbox, f"Re: Export [{old}]", text="Everything is down!") != old


def test_a_released_email_of_a_machine_is_not_raised(inbox, http, clock):
    report(http, clock())
    inbox.receive_one(email(more=["Auto-Submitted: auto-generated"], verdict="dkim=fail"))
    assert severity(http, http.post("/quarantine/1/release", json={}).json()["ticket"]) == "moderate"


def test_a_released_email_keeps_the_severity_in_its_address(inbox, http, clock):
    report(http, clock())
    inbox.receive_one(email(to=OUR_ADDRESS.replace("@", "+limited@"), verdict="dkim=fail"))
    assert (
        severity(http, http.post("/quarantine/1/release", json={"account": "A-1"}).json()["ticket"])
        == "limited"
    )


def support_terms(cloud, **more):
    terms = json.decode(json.encode(BUILT_IN_SUPPORT)) | more
    terms["first_response"]["cloud"] |= cloud
    return convert(terms, SupportTerms)


@pytest.mark.parametrize(
    ("cloud", "more", "expected"),
    [
        ({}, {}, False),
        ({"moderate": None, "down": None}, {}, False),
        ({"down": None}, {}, True),
        ({"down": "2bd"}, {}, True),
        ({"down": "nbd"}, {}, True),
        ({}, {"always_open": ["down"]}, False),
        ({}, {"out_of_hours": {"cloud": NIGHT, "on-premises": NIGHT}}, True),
    ],
)
def test_terms_are_recognised_in_which_down_is_not_the_quickest(cloud, more, expected):
    assert may_down_be_slower(support_terms(cloud, **more), "moderate") is expected


def test_under_such_terms_the_ticket_is_raised_at_once_so_the_earlier_deadline_holds(inbox, http, clock):
    store_terms(inbox.engine, replace(BUILT_IN, support=support_terms({"down": "2bd"})))
    report(http, clock())
    ticket = write(inbox)
    assert inbox.events() == [
        TicketOpened("A-1", "S-1", ticket, "moderate", "unclassified", clock()),
        SeverityChanged("A-1", ticket, "down", clock()),
    ]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(("late_credit", "expected"), [(None, ""), ({"percent_of_fee": "5"}, "off")])
def test_an_upgrade_switches_raising_off_where_a_late_response_costs_money(
    kind, late_credit, expected, tmp_path
):
    with empty_url(kind, tmp_path) as url:
        engine = open_engine(url, SUPPORT_DATABASE)
        with engine.begin() as connection:
            apply_migrations(connection, SUPPORT_DATABASE, "20270109_incident_emails")
        store_terms(engine, replace(BUILT_IN, support=support_terms({}, late_credit=late_credit)))
        migrate(engine, SUPPORT_DATABASE)
        with engine.connect() as connection:
            assert read_profile(connection).outage_severity == expected
            assert is_outage_severity_unchosen(connection) is bool(expected)
        engine.dispose()


@pytest.mark.parametrize("answer", ["", "off"])
def test_the_question_about_the_setting_needs_a_late_credit_and_ends_with_either_answer(engine, http, answer):
    def is_asked():
        with engine.connect() as connection:
            return is_outage_severity_unchosen(connection)

    with write_transaction(engine) as connection:
        connection.execute(insert(profile).values(field="outage_severity", value="off"))
    assert not is_asked()
    store_terms(engine, replace(BUILT_IN, support=support_terms({}, late_credit={"percent_of_fee": "5"})))
    http.patch("/profile", json={"company": "Spree"})
    assert is_asked()
    http.patch("/profile", json={"outage_severity": answer})
    assert not is_asked()


def acknowledge(inbox, ticket):
    row = next(one for one in inbox.rows(tickets) if one.ticket == ticket)
    due = inbox.clock() + HOUR
    Log(inbox).publish(ResponseDue("A-1", "S-1", ticket, 1, row.severity, due, due, "v", at(7)))
    (sent,) = (one for one in inbox.rows(outgoing_emails) if one.purpose == "acknowledgement")
    return plain_text(sent)


def test_the_acknowledgement_says_what_is_down_and_links_to_the_public_incident(inbox, http, clock):
    report(http, clock(), incident=PAGE)
    text = acknowledge(inbox, write(inbox))
    assert "interruzione riguarda Shop da venerdì 27 novembre 2026 alle 09:50." in text
    assert PAGE in text


def test_a_private_incident_that_no_probe_noticed_links_to_the_portal_and_raises_nothing(inbox, http, clock):
    report(http, clock(), down=False, incident="")
    ticket = write(inbox)
    text = acknowledge(inbox, ticket)
    assert "Login lento" in text
    assert "https://portal.example/incidents/abc" in text
    assert "interruzione" not in text
    assert severity(http, ticket) == "moderate"


def test_only_contacts_are_told_of_a_private_incident(inbox, http, clock):
    report(http, clock(), down=False, incident="")
    text = acknowledge(inbox, write(inbox, more=["Reply-To: out@third.example"]))
    assert [one.recipient for one in inbox.rows(outgoing_emails)] == ["out@third.example"]
    assert "Login lento" not in text
    assert "portal.example" not in text


def test_a_withdrawn_incident_leaves_the_ticket_but_the_outage_stays(inbox, http, clock):
    report(http, clock(), incident=PAGE)
    ticket = write(inbox)
    report(http, clock(), down=False)
    shown = http.get(f"/tickets/{ticket}").json()
    assert (shown["incident"], shown["outage"]["names"]["en"]) == (None, ["Shop"])


def search(http, now, accounts=("A-1", "B-1")):
    times = {"since": format_instant(now - HOUR), "until": format_instant(now)}
    return http.post("/incident-tickets/search", json={"accounts": accounts, **times}).json()["tickets"]


def test_one_reply_answers_each_ticket_once_in_its_thread_and_language(inbox, http, clock):
    italian, german = write(inbox, text="Ciao,\n\nnon va."), write(inbox, sender=CARLA)
    phone, zammad = open_ticket(http), open_ticket(http, contact="C-1")
    with write_transaction(inbox.engine) as connection:
        connection.execute(update(tickets).filter_by(ticket=zammad).values(origin="zammad/1"))
    http.post(f"/tickets/{german}/kind", json={"kind": "bug"})
    listed = search(http, clock())
    assert [one["obstacle"] for one in listed] == [None, None, "no_recipient", "help_desk"]
    assert listed[0]["first_lines"] == "Ciao, non va."
    assert [one["ticket"] for one in search(http, clock(), ["B-1"])] == [german]

    texts = {"fr": "Nous y travaillons.", "de": "Wir arbeiten daran."}
    reply = {"tickets": [italian, phone, zammad, german, "T-9"], "texts": texts, "close": True}
    for _ in range(2):
        sent = http.post("/incident-tickets/replies", json=reply).json()
        assert sent == {"answered": [italian, german], "skipped": [phone, zammad, "T-9"]}

    emails = {one.recipient: one for one in inbox.rows(outgoing_emails) if one.purpose == "reply"}
    assert len(inbox.rows(outgoing_emails)) == len(emails) == 2
    assert plain_text(emails[ANNA]).startswith(texts["fr"])
    assert plain_text(emails[CARLA]).startswith(texts["de"])
    assert message_from_bytes(emails[CARLA].data, policy=policy.default)["In-Reply-To"] == "<1@demo.example>"
    rows = {row.ticket: (row.kind, row.status) for row in inbox.rows(tickets)}
    assert (rows[italian], rows[german]) == (("global", "closed"), ("bug", "closed"))
    assert rows[phone] == rows[zammad] == ("unclassified", "open")
    assert [one.ticket for one in inbox.events() if isinstance(one, FirstResponseSent)] == [italian, german]


def test_a_ticket_that_a_colleague_has_answered_since_it_was_listed_is_skipped(inbox, http, clock):
    answered, waiting, seen_at = write(inbox), write(inbox, sender=CARLA), format_instant(clock())
    inbox.wait(MINUTE)
    http.post(f"/tickets/{answered}/response", json={"text": "Hello"}, headers={"Garant-Author": "max"})
    reply = {"tickets": [answered, waiting], "texts": {"en": "We are on it."}, "seen_at": seen_at}
    for _ in range(2):
        sent = http.post("/incident-tickets/replies", json=reply, headers={"Garant-Author": "eve"}).json()
        assert sent == {"answered": [waiting], "skipped": [answered]}
        inbox.wait(MINUTE)


def test_the_same_words_go_out_again_under_a_new_key_only(inbox, http, clock):
    reply = {"tickets": [write(inbox), write(inbox, sender=CARLA)], "texts": {"en": "It works again."}}
    for key in ("first", "first", "second"):
        http.post("/incident-tickets/replies", json=reply, headers={"Idempotency-Key": key})
    assert sorted(one.recipient for one in inbox.rows(outgoing_emails)) == [ANNA, ANNA, CARLA, CARLA]


def test_a_ticket_that_a_colleague_has_answered_by_phone_meanwhile_is_skipped(inbox, http, clock):
    ticket, seen_at = write(inbox), format_instant(clock())
    inbox.wait(MINUTE)
    http.post(f"/tickets/{ticket}/response", json={})
    reply = {"tickets": [ticket], "texts": {"en": "We are on it."}, "seen_at": seen_at}
    assert http.post("/incident-tickets/replies", json=reply).json()["skipped"] == [ticket]


def test_the_ticket_of_a_removed_contact_cannot_be_ticked(inbox, http, clock):
    write(inbox)
    assert http.post("/contacts/C-1/remove", json={}).is_success
    assert [one["obstacle"] for one in search(http, clock())] == ["no_recipient"]
