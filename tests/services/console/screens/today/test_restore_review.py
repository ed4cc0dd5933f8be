"""The review after a restore says the same on its page and in its command, and only what applies."""

import itertools
import re

import lxml.html
import pytest

from cli.archive.hold_after_restore import hold_after_restore
from cli.local.programs import DEMO_SELLER
from garant.choices import LANGUAGES
from garant.client import STATUS, SUPPORT
from garant.client.billing.seller import SellerResponse
from garant.client.status.incidents import LIST_INCIDENTS
from garant.client.support.backups import REPORT_RESTORE, RestoreReview
from garant.time import HOUR
from services.console.lookups.restore_checklist import build_checklist
from services.support.mail.sending.outbox import queue_email
from shared.database import write_transaction
from tests.cli.kit.commands import garant, run
from tests.cli.kit.vendors import STAFF_NEVER_READ
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.support.kit.outgoing_emails import EMAIL
from tests.shared.kit import three_apis
from tests.shared.kit.apis import DATABASES

engines, kind = three_apis.engines, three_apis.kind
IBAN = "CH93 0076 2011 6238 5295 7"
DUMPED_AT = SetClock()() - HOUR
ON_KAFKA = "Erasures of people|opt-outs|Unsubscriptions|counts twice|Subscriptions|Terms, targets|Locations"


def new_review(*databases, **fields):
    usual = {"since": None, "is_portal_paused": False, "tickets": [], "signed_in": []}
    return RestoreReview(databases=list(databases), **usual | fields)


def read_checklist(review, language="en", uses=lambda _: True, seller=None, is_held=False):
    summary, sections = build_checklist(review, language, None, uses, seller, [], is_held)
    parts = (f"{one.title} {one.hint} {' '.join(line.text for line in one.lines)}" for one in sections)
    return " ".join([summary, *parts])


@pytest.mark.parametrize(
    ("database", "lost", "lost_with_kafka"),
    [
        ("billing", {"credit notes", "Claims"}, {"Subscriptions"}),
        ("status", {"Webhooks"}, {"Unsubscriptions"}),
        ("support", {"sign-in links", "Staff and contacts", "reply templates"}, {"opt-outs", "counts twice"}),
    ],
)
def test_only_what_the_restored_database_can_lose_is_listed(database, lost, lost_with_kafka):
    words = f"credit notes|Claims|Webhooks|sign-in links|Staff and contacts|reply templates|{ON_KAFKA}"
    assert {*re.findall(words, read_checklist(new_review(database, is_kafka_intact=True)))} == lost
    always = {"Erasures of people", "Terms, targets", "Locations"}
    assert {*re.findall(words, read_checklist(new_review(database)))} == lost | lost_with_kafka | always


@pytest.mark.parametrize("language", LANGUAGES)
def test_credit_batches_are_listed_if_both_billing_and_kafka_may_have_lost_them(language):
    assert "SLA-…" in read_checklist(new_review("billing"), language)
    assert "SLA-…" not in read_checklist(new_review("billing", is_kafka_intact=True), language)
    assert "SLA-…" not in read_checklist(new_review("status"), language)
    assert "SLA-…" not in read_checklist(new_review("billing"), language, lambda one: one != "batches")


def test_it_says_what_waits_and_which_tickets_lack_texts():
    assert "What is on hold" not in read_checklist(new_review("status"))
    assert "Staff get no sign-in links" in read_checklist(new_review("support"))
    review = new_review("support", is_portal_paused=True, waiting_emails=2, tickets=["T-7", "T-9"])
    text = " ".join(read_checklist(review, is_held=True).split())
    for words in ("Staff and customers get no", "2 bulk emails go", "Invoices wait", "tickets: T-7, T-9."):
        assert words in text


@pytest.mark.parametrize(("language", "emails"), [*itertools.product(LANGUAGES, (1, 2))])
def test_each_language_names_where_to_see_the_waiting_emails(language, emails):
    review = new_review(*DATABASES, waiting_emails=emails)
    assert "`garant outbox list --state waiting`" in read_checklist(review, language, is_held=True)


@pytest.mark.parametrize(
    ("invoiced_here", "details", "shown"),
    [
        (True, {}, ["No bank details are set"]),
        (False, {}, []),
        (False, {"accounts": {"CHF": IBAN}, "payment_instructions": "By card"}, [IBAN, "By card"]),
    ],
)
def test_bank_details_are_shown_if_garant_invoices_or_the_seller_has_any(invoiced_here, details, shown):
    seller = {"name": "Acme", "postal_code": "3000", "town": "Bern", "country": "CH", "vat_number": ""}
    found = SellerResponse(
        seller=seller | details,
        invoiced_here=invoiced_here,
        is_required=False,
        **dict.fromkeys(("source", "problem", "changed_at", "author")),
    )
    words = f"No bank details are set|{IBAN}|By card"
    assert re.findall(words, read_checklist(new_review("billing"), seller=found)) == shown
    assert re.findall(words, read_checklist(new_review("status"), seller=found)) == shown


def test_a_vendor_who_promises_only_uptime_reads_of_no_other_feature():
    text = read_checklist(new_review(*DATABASES, waiting_emails=2), uses=lambda feature: feature == "uptime")
    assert STAFF_NEVER_READ.findall(text) + re.findall("(?i)invoic|repl[yi]", text) == []


@pytest.fixture
def browser(engines, tmp_path, monkeypatch):
    """An admin's browser, at an installation with an invoice, an IBAN, a contact and an open incident."""
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    monkeypatch.setenv("GARANT_SLA_URL", "http://127.0.0.1:1")
    for name, engine in engines.items():
        monkeypatch.setenv(DATABASES[name].setting, engine.url.render_as_string(hide_password=False))
    billing = Billing(engines["billing"], SetClock())
    billing.start("S-1")
    billing.issue("2025-01-01")
    garant("seller set", str(DEMO_SELLER))
    garant("seller set --iban", IBAN.replace(" ", ""))
    garant("incident open --title Slow --text Checking")
    SUPPORT.put("/contacts/C-1", {"account": "A-1", "addresses": ["eva@customer.example"], "language": "de"})
    sign_in(browser := new_console(tmp_path, SetClock()), "ida")
    return browser


def report_restores(*databases):
    for database in databases:
        times = {"since": DUMPED_AT, "restored_at": SetClock()()}
        SUPPORT.call(REPORT_RESTORE, body={"database": database, "is_kafka_intact": True, **times})


def open_review(browser):
    page = lxml.html.fromstring(browser.get("/today/restore").raise_for_status().text).find(".//main")
    return " ".join(page.text_content().split()), page.xpath(".//a/@href")


@pytest.mark.slow
def test_the_page_and_the_command_show_the_bank_details_the_open_incidents_and_the_hold(browser):
    hold_after_restore(DUMPED_AT)
    report_restores("billing", "status")
    (page, links), printed = open_review(browser), garant("archive review")
    for words in (
        "Billing, Status page and Support",
        IBAN,
        "Slow",
        "Public · Investigating",
        "Invoices wait",
    ):
        assert (words in page, words in printed) == (True, True), words
    incident = STATUS.call(LIST_INCIDENTS)[0].incident
    assert {"/system/seller", "/today/invoicing", f"/status-page/incidents/{incident}"} <= {*links}
    assert f"garant incident resolve {incident}" in printed
    garant(f"incident resolve {incident} --text Fixed")
    assert "Slow" not in open_review(browser)[0] + garant("archive review")


@pytest.mark.slow
@pytest.mark.parametrize("database", DATABASES)
def test_every_review_shows_bank_details_and_incidents_and_only_that_of_support_people(browser, database):
    report_restores(database)
    for text in (open_review(browser)[0], garant("archive review")):
        assert re.findall(f"{IBAN}|Slow|{ON_KAFKA}", text) == ["Slow", IBAN]
        assert bool(re.search("eva@|garant contact list", text)) == (database == "support")


@pytest.mark.slow
def test_the_review_names_the_services_that_do_not_answer_and_can_still_be_confirmed(browser, monkeypatch):
    hold_after_restore(DUMPED_AT)
    report_restores("billing", "status")
    with monkeypatch.context() as environment:
        for name in ("BILLING", "STATUS"):
            environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        page, result = open_review(browser)[0], run("archive review --confirm")
    assert "Currently unreachable: Billing and Status page" in page
    assert "eva@customer.example" in page
    assert re.findall(r"lacks what (\w+) knows", result.stderr) == ["billing", "status"]
    assert result.stdout.endswith("Confirmed.\n")


@pytest.mark.slow
@pytest.mark.parametrize(("choice", "state"), [({}, "waiting"), ({"discard_news": "on"}, "cancelled")])
def test_an_admin_chooses_whether_the_waiting_news_goes_out(browser, engines, choice, state):
    with write_transaction(engines["support"]) as connection:
        queue_email(connection, "news", "status-incident", EMAIL)
    report_restores("support")
    page = browser.get("/today/restore").text
    assert 'name="discard_news"' in page
    assert browser.post("/today/restore", data={"form": form_token(page), **choice}).status_code == 303
    assert [one["state"] for one in SUPPORT.get("/outbox") if one["id"] == "news"] == [state]
