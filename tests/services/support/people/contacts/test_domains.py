"""A customer's email domains: adding them, emails from them, and finding the customer of other senders."""

from __future__ import annotations

import itertools
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, insert, update

from garant.errors import InvalidRequest
from garant.time import DAY, HOUR
from services.support.mail.reading.own_addresses import is_public_domain
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.threads import automated_thread_digest
from services.support.people.contacts.domains import normalize_domain
from services.support.settings import SupportSettings
from services.support.tables import activity, customer_domains, messages, staff, subscriptions, tickets
from services.support.tickets.acknowledgements import acknowledge_ticket
from services.support.tickets.customer_thread import list_shared_emails
from services.support.tickets.inbox.store import HandledEmail
from services.support.tickets.ticket_events import get_ticket
from shared.database import write_transaction
from tests.services.support.kit.basics import (
    ANNA,
    PERSON,
    STAFF,
    Inbox,
    SetClock,
    add_customers,
    email,
    support_settings,
)

UGO, EVA, JIRA = "ugo@muster.example", "eva@agency.example", "jira@muster.example"
FORGED = "dkim=fail header.d=muster.example"
AUTOMATED = ("Auto-Submitted: auto-generated", "Precedence: bulk")
ISSUE = "[JIRA] (OPS-12) Sync stops at night"
ROOT = "References: <JIRA.501.1790000000000@Atlassian.JIRA> <JIRA.501.1790000000724@node1>"
_NUMBERS = itertools.count()


class Desk:
    """The mailbox and the API of one support service."""

    def __init__(self, inbox: Inbox, http: httpx.Client) -> None:
        self.inbox, self.http = inbox, http

    def receive(self, sender: str, subject: str = "It is slow", *more: str, **rest: Any) -> HandledEmail:
        message_id = f"<n{next(_NUMBERS)}@x>"
        return self.inbox.receive_one(email(subject, sender=sender, more=more, message_id=message_id, **rest))

    def receive_comment(self, *more: str) -> HandledEmail:
        return self.receive(JIRA, ISSUE, *AUTOMATED, ROOT, *more)

    def post(self, path: str, **body: Any) -> Any:
        response = self.http.post(path, json=body)
        assert response.is_success, response.text
        return response.json()

    def add_domain(self, account: str = "A-1") -> None:
        self.post(f"/accounts/{account}/domains", domain="muster.example")

    def last_email(self) -> int:
        return int(max(row.message for row in self.inbox.rows(messages)))

    def release(self, **body: Any) -> str:
        return str(self.post(f"/quarantine/{self.last_email()}/release", **body)["ticket"])

    def show(self, ticket: str | None) -> Any:
        return self.http.get(f"/tickets/{ticket}").json()

    def sender(self, ticket: str | None) -> Any:
        return self.http.get(f"/tickets/{ticket}/sender").json()

    def suggest(self, ticket: str | None) -> list[tuple[str, str]]:
        return [(one["account"], one["reason"]) for one in self.sender(ticket)["likely_customers"]]

    def acknowledge(self, ticket: Any) -> Any:
        """Returns the acknowledgement that follows the ticket's deadline."""
        with write_transaction(self.inbox.engine) as connection:
            row, clock = get_ticket(connection, ticket), self.inbox.clock
            acknowledge_ticket(connection, self.inbox.settings, row, clock() + HOUR, clock)
        return self.show(ticket)["emails"][-1]


@pytest.fixture(scope="module")
def api_settings() -> SupportSettings:
    return support_settings()


@pytest.fixture
def desk(engine: Engine, http: httpx.Client, clock: SetClock) -> Desk:
    """The vendor writes French, and the subscription of A-1 is in German."""
    add_customers(engine, clock)
    with write_transaction(engine) as connection:
        connection.execute(update(subscriptions).filter_by(account="A-1").values(language="de-CH"))
    return Desk(Inbox(engine, clock), http)


@pytest.mark.parametrize(
    "typed",
    [
        *(" Muster.CH ", "@muster.ch", "muster.ch.", "eva@muster.ch", "Eva Muster <Eva@Muster.ch>"),
        *("mailto:eva@muster.ch", "www.muster.ch", "https://www.muster.ch:443/team/@eva.example?x=1"),
    ],
)
def test_a_domain_is_read_from_what_people_type(typed: str) -> None:
    assert normalize_domain(typed) == "muster.ch"


def test_an_international_domain_is_stored_as_mail_servers_write_it() -> None:
    assert normalize_domain("Müller.ch") == normalize_domain("xn--mller-kva.ch") == "xn--mller-kva.ch"


@pytest.mark.parametrize(
    "typed",
    ["", "@", "muster", ".ch", "www.ch", "*.muster.ch", "a.ch, b.ch", "a@a.ch, b@b.ch", "192.0.2.1", "a..ch"],
)
def test_what_is_not_one_domain_is_refused(typed: str) -> None:
    with pytest.raises(InvalidRequest):
        normalize_domain(typed)


def test_the_vendors_own_and_public_domains_are_neither_suggested_nor_added(desk: Desk) -> None:
    with write_transaction(desk.inbox.engine) as connection:
        connection.execute(insert(staff).values(person="max", name="Max", email="max@Vendor.example"))
    refused = ["x@gmail.com", "x@garant.example", "x@vendor.example"]
    desk.http.put("/contacts/C-3", json={**PERSON, "addresses": refused})
    for address in refused:
        assert desk.http.post("/accounts/A-1/domains", json={"domain": address}).status_code == 409
    assert desk.http.post("/accounts/unknown/domains", json={"domain": UGO}).status_code == 422
    shown = desk.http.get("/accounts/A-1/domains").json()
    assert shown == {"added": [], "shared": [], "suggested": ["demo.example"]}


@pytest.mark.parametrize(
    "domain", ["t-online.de", "sunrise.ch", "aon.at", "wanadoo.fr", "virgilio.it", "msn.com", "yahoo.com.au"]
)
def test_the_common_providers_of_each_country_are_public(domain: str) -> None:
    assert is_public_domain(domain)


@pytest.mark.parametrize("domain", ["sunrise.com", "aon.com", "alice.example", "sunrise.ch.example.com"])
def test_a_company_with_the_name_of_another_countrys_provider_is_not_public(domain: str) -> None:
    assert not is_public_domain(domain)


def test_a_providers_domain_is_refused_but_still_counts_if_it_was_added_earlier(desk: Desk) -> None:
    assert desk.http.post("/accounts/A-1/domains", json={"domain": "sunrise.ch"}).status_code == 409
    with write_transaction(desk.inbox.engine) as connection:
        connection.execute(insert(customer_domains).values(domain="sunrise.ch", account="A-1"))
    assert desk.show(desk.receive("ugo@sunrise.ch").ticket)["account"] == "A-1"
    assert desk.http.delete("/accounts/A-1/domains/sunrise.ch").status_code == 204


def test_a_domain_counts_exactly_and_only_while_it_is_added(desk: Desk) -> None:
    desk.add_domain()
    senders = (UGO.upper(), "ugo@mail.muster.example", "ugo@demo.example")
    assert [desk.show(desk.receive(one).ticket)["account"] for one in senders] == ["A-1", *["unknown"] * 2]
    assert desk.http.delete("/accounts/A-1/domains/muster.example").status_code == 204
    assert desk.show(desk.receive(UGO).ticket)["account"] == "unknown"
    logged = {(row.action, row.account) for row in desk.inbox.rows(activity)}
    assert logged == {("account.domain_added", "A-1"), ("account.domain_removed", "A-1")}


def test_a_colleague_gets_the_customers_deadline_and_replies_without_becoming_a_contact(desk: Desk) -> None:
    desk.add_domain()
    ticket = desk.receive(UGO).ticket
    shown = desk.show(ticket)
    assert (shown["account"], shown["subscription"], shown["contact"]) == ("A-1", "S-1", None)
    assert desk.http.get("/contacts", params={"address": UGO}).json() == []
    acknowledgement = desk.acknowledge(ticket)
    assert acknowledgement["recipient"] == UGO
    assert "Erste Antwort spätestens" in acknowledgement["text"]
    assert desk.receive(STAFF, f"Re: It is slow [{ticket}]", text="Wir schauen.").state == "staff"
    assert [one["recipient"] for one in desk.show(ticket)["emails"] if one["purpose"] == "reply"] == [UGO]
    assert desk.receive(UGO, f"Re: It is slow [{ticket}]").ticket == ticket
    with desk.inbox.engine.connect() as connection:
        in_portal = list_shared_emails(connection, desk.inbox.settings, get_ticket(connection, str(ticket)))
    assert sorted(one.is_ours for one in in_portal) == [False, False, True]


def test_a_colleague_cannot_join_other_peoples_tickets_by_their_number(desk: Desk) -> None:
    desk.add_domain()
    for other in (ANNA, "zoe@muster.example"):
        assert desk.receive(UGO, f"Re: [{desk.receive(other).ticket}]").state == "opened"


def test_a_removed_contact_is_only_suggested_although_the_domain_is_added(desk: Desk) -> None:
    desk.add_domain()
    desk.http.put("/contacts/C-3", json={**PERSON, "addresses": [UGO]})
    desk.http.post("/contacts/C-3/remove")
    ticket = desk.receive("ugo+x@muster.example").ticket
    assert desk.suggest(ticket) == [("A-1", "removed_contact")]
    assert not desk.sender(ticket)["can_become_contact"]


def test_staff_choose_among_several_customers_with_one_domain(desk: Desk) -> None:
    desk.add_domain("A-1")
    desk.add_domain("B-1")
    assert desk.http.get("/accounts/A-1/domains").json()["shared"] == ["muster.example"]
    for handled in (desk.receive(UGO), desk.receive_comment()):
        assert desk.suggest(handled.ticket) == [("A-1", "domain"), ("B-1", "domain")]


@pytest.mark.parametrize("body", [{}, {"severity": "down"}])
def test_an_unverified_sender_gets_no_more_than_a_suggestion(desk: Desk, body: dict[str, str]) -> None:
    desk.add_domain()
    assert desk.receive(UGO, verdict=FORGED).state == "quarantined"
    ticket = desk.release(**body)
    assert (desk.show(ticket)["account"], desk.suggest(ticket)) == ("unknown", [("A-1", "domain")])
    desk.post(f"/tickets/{ticket}/assign", account="A-1")
    assert desk.http.post(f"/tickets/{ticket}/contact").status_code == 422


@pytest.mark.parametrize("body", [{}, {"severity": "down"}])
def test_a_released_comment_is_the_customers_and_later_comments_join_it(
    desk: Desk, body: dict[str, str]
) -> None:
    assert desk.receive_comment().state == "quarantined"
    desk.add_domain()
    ticket = desk.release(**body)
    assert desk.show(ticket)["account"] == "A-1"
    assert desk.receive_comment().ticket == ticket


def test_an_email_that_is_split_off_goes_to_the_customer_of_its_domain(desk: Desk) -> None:
    first = desk.receive(UGO).ticket
    desk.add_domain()
    assert desk.receive(UGO, f"Re: [{first}]").ticket == first
    assert desk.post(f"/messages/{desk.last_email()}/split")["account"] == "A-1"


def test_earlier_tickets_and_the_domains_of_contacts_suggest_customers(desk: Desk) -> None:
    desk.http.put("/contacts/C-3", json={**PERSON, "addresses": ["emilie@gmail.com"]})
    assert desk.suggest(desk.receive("zoe@gmail.com").ticket) == []
    assert desk.suggest(desk.receive("ugo@demo.example").ticket) == [("A-1", "contact_domain")]
    desk.receive("carla@other.example", "Hello", f"Cc: Eva <{EVA.upper()}>")
    desk.receive(ANNA, text=f"Do you know {EVA}?")
    first = desk.receive(EVA).ticket
    assert desk.suggest(first) == [("B-1", "ticket")]
    desk.post(f"/tickets/{first}/assign", account="A-1")
    assert desk.suggest(desk.receive(EVA).ticket) == [("A-1", "ticket"), ("B-1", "ticket")]


def test_the_visitor_of_our_web_form_is_suggested_a_customer_but_is_not_verified(desk: Desk) -> None:
    ticket = desk.receive("form@garant.example", "Help", "Reply-To: ugo@demo.example").ticket
    sender = desk.sender(ticket)
    assert desk.suggest(ticket) == [("A-1", "contact_domain")]
    assert (sender["can_become_contact"], sender["addable_domain"]) == (False, None)


@pytest.mark.parametrize("as_contact", [False, True])
def test_an_assigned_sender_is_acknowledged_in_the_customers_language_and_can_be_erased(
    desk: Desk, as_contact: bool
) -> None:
    old = desk.receive(UGO).ticket
    assert desk.http.post(f"/tickets/{old}/contact").status_code == 422
    ticket = desk.post(f"/tickets/{old}/assign", account="A-1")["ticket"]
    erasure = f"/senders/{UGO}"
    if as_contact:
        first, again = (desk.http.post(f"/tickets/{old}/contact") for _ in range(2))
        assert (first.status_code, again.status_code, first.json()["language"]) == (201, 200, "de")
        assert desk.show(ticket)["contact"] == first.json()["contact"] == again.json()["contact"]
        erasure = f"/contacts/{first.json()['contact']}"
    assert "Erste Antwort spätestens" in desk.acknowledge(ticket)["text"]
    erased = desk.http.delete(erasure).json()
    assert (erased["messages"], erased["emails"], erased["kept"]) == (1, 1, {})
    assert {row.subject for row in desk.inbox.rows(tickets)} == {None}
    assert desk.http.get(f"/tickets/{ticket}/sender").status_code == 404


def test_an_automated_thread_is_one_sender_with_one_subject_and_one_root() -> None:
    def digest(*more: str, subject: str = ISSUE, sender: str = JIRA) -> str | None:
        return automated_thread_digest(parse_email(email(subject, sender=sender, more=more)))

    thread = digest(*AUTOMATED, ROOT)
    assert thread == digest(*AUTOMATED, f"{ROOT} <later@node2>", subject=f"Re: {ISSUE}", sender=JIRA.upper())
    assert thread != digest(*AUTOMATED, ROOT, sender=UGO)
    assert thread != digest(*AUTOMATED, ROOT, subject="[JIRA] (OPS-13) Sync stops at noon")
    assert thread != digest(*AUTOMATED, "References: <JIRA.502@Atlassian.JIRA>")
    assert (digest(ROOT), digest(*AUTOMATED)) == (None, None)


def test_comments_join_one_ticket_and_the_next_one_when_the_first_cannot_be_reopened(desk: Desk) -> None:
    desk.add_domain()
    first, second = desk.receive_comment(), desk.receive_comment()
    assert (first.state, second.state, second.ticket) == ("opened", "joined", first.ticket)
    assert desk.show(first.ticket)["account"] == "A-1"
    desk.post(f"/tickets/{first.ticket}/close")
    desk.inbox.wait((desk.inbox.settings.reopen_days + 1) * DAY)
    third, fourth = desk.receive_comment(), desk.receive_comment()
    assert (third.state, fourth.state, fourth.ticket) == ("opened", "joined", third.ticket)


def test_comments_that_staff_release_one_by_one_make_one_ticket(desk: Desk) -> None:
    assert [desk.receive_comment().state for _ in range(3)] == ["quarantined"] * 3
    first, second, third = (
        desk.post(f"/quarantine/{number}/release", account=account, severity="moderate")["ticket"]
        for number, account in enumerate(("A-1", "A-1", "B-1"), 1)
    )
    assert first == second != third


def test_a_machine_that_takes_replies_elsewhere_still_joins_its_own_ticket(desk: Desk) -> None:
    desk.add_domain()
    comment = ("noreply@muster.example", ISSUE, *AUTOMATED, ROOT, f"Reply-To: {JIRA}")
    assert [desk.receive(*comment).state for _ in range(2)] == ["opened", "joined"]
