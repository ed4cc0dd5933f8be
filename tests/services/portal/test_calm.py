"""What the customers of a vendor read who promises only uptime, and has imported its history."""

import dataclasses
import os
import re
import tomllib
from datetime import date
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from garant.choices import LANGUAGES
from garant.client.status.account_month import SeverityChange, TicketChanges
from garant.client.status.late_facts import FieldChange, LateFact
from garant.terms import BUILT_IN, LateCredit
from services.audit.figures.account_month import read_account_month
from services.billing.statements.api import statement_routes
from services.billing.statements.emails.store import remember_statement
from services.portal.customer_request import CustomerContext
from services.portal.pages.tickets import word_postponements
from services.portal.vendor import Vendor
from shared.figures.late_wording import is_harmless
from shared.figures.settlements import word_settlements
from tests.kit.waiting import eventually
from tests.services.audit.kit.replicas import replica_of
from tests.services.billing.kit.basics import DEFAULT_RULES
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.console.kit.console import new_console, sign_in
from tests.services.portal.kit import portal_services
from tests.services.portal.kit.pages import in_view, words
from tests.services.portal.kit.portal import new_portal
from tests.services.sla.kit.other_terms import promise, publish, subscribed
from tests.services.sla.kit.story import Story, corrected, granted, in_batch, observed, started, state
from tests.services.sla.kit.support_story import answered, hours, logged, opened

ROOT = Path(__file__).parents[3]
CREDIT = "/credits/S-1/uptime/2026-11"


def moved_in():
    """A customer since July. September to November are imported, and then an outage of October is cut."""
    story = Story().at("2026-07-01 00:00")
    story.record(publish(replace(BUILT_IN, support=None, quota=None)))
    story.record(started(price="1500.00", term="month", starts_on="2026-07-01"))
    story.at("2026-12-01 00:00").record(state("2026-12-01 00:00", "up"))
    story.pass_time("2026-12-10 09:00")
    days = ("09-08", "10-07", "11-03", "11-10", "11-17")
    spans = [("2026-09-01 00:00", "2026-12-01 00:00", "up")]
    spans += [(f"2026-{day} 10:00", f"2026-{day} 12:00", "down") for day in days]
    story.record(*in_batch(*(replace(corrected(*one), imported=True) for one in spans)))
    story.at("2026-12-11 09:00").record(corrected("2026-10-07 11:00", "2026-10-07 12:00", "up", story.now))
    story.at(portal_services.NOW).record(observed(portal_services.NOW))
    return story


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(portal_services, "write_story", moved_in)
        with portal_services.portal_services(tmp_path_factory.mktemp("portal")) as running:
            yield running


@pytest.fixture
def portal(services):
    return new_portal("A-1", clock=services.clock)


def test_only_what_cost_the_customer_something_is_shown_in_full(portal):
    page = portal.get("/").text
    shown, folded = in_view(page), page.partition('<details id="harmless-late-facts"')[2]
    statement = text_of(portal.get("/statements/2026-12.pdf").content)
    for text in shown, statement:
        assert "Downtime 1 h instead of 2 h." in text
        assert "Import from" not in text
    assert ("Recorded 11 Dec 2026" in shown, "Recorded 11 Dec 2026" in words(page)) == (False, True)
    assert "S-1" not in words(page)
    assert folded.count("Import from") == 3
    assert "We later made 3 changes to your advantage." in statement
    november = portal.get("/months/2026-11").text + text_of(portal.get("/statements/2026-11.pdf").content)
    assert november.count("change to your advantage.") == 2
    assert "Changed afterwards" not in november


@pytest.mark.parametrize(
    ("first", "moves", "expected"),
    [
        (2, [("down", "serious", {"response": 3})], ["lowered", "first due"]),
        (2, [("down", "limited", {"response": None})], ["lowered", "first due"]),
        (2, [("serious", "down", {"response": 1})], []),
        (None, [("down", "serious", {})], []),
        (None, [("serious", "down", {"response": 1}), ("down", "serious", {"response": 2})], ["lowered"]),
        (None, [("down", "serious", {"response": 3}), ("serious", "down", {"response": 2})], []),
        (2, [], ["first due"]),  # the ticket went to a subscription with other terms
        (2, [("serious", "down", {"response": 3})], ["first due"]),
    ],
)
def test_only_a_deadline_that_moved_against_the_customer_is_named(first, moves, expected):
    changes = TicketChanges(
        first_deadlines={"response": first} if first else {},
        severities=[SeverityChange(at=0, before=old, severity=new, deadlines=due) for old, new, due in moves],
    )
    request = SimpleNamespace(
        locale=CustomerContext.renderer.read_locale("en", "pages"), name_severity=str, now=0, zone="UTC"
    )
    assert re.findall("lowered|first due", " ".join(word_postponements(request, changes))) == expected


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([("invoice", "1", "-5.00"), ("invoice", "2", "-3.00")], "from invoice 1. CHF 3.00 deducted from"),
        ([("invoice", "1", "-5.00"), ("invoice", "1", "5.00"), ("invoice", "2", "-5.00")], "from invoice 2."),
        ([("document", "X", "-7.00"), ("document", "X", "2.00")], "on document X."),
    ],
)
def test_a_settled_credit_names_the_documents_that_still_count(entries, expected):
    blank = dict.fromkeys(("invoice", "document", "credit_note"))
    rows = [SimpleNamespace(**blank | {kind: number}, amount=amount) for kind, number, amount in entries]
    locale = CustomerContext.renderer.read_locale("en", "pages")
    record = SimpleNamespace(granted="8.00", currency="CHF", entries=rows)
    assert words(word_settlements(locale, record)).startswith(f"CHF 5.00 deducted {expected}")


@pytest.mark.parametrize(("month", "word"), [("2026-10", "corrected"), ("2026-11", "imported")])
def test_an_outage_is_either_corrected_or_imported(portal, month, word):
    page, pdf = portal.get(f"/months/{month}"), portal.get(f"/statements/{month}.pdf")
    for text in words(page.text), text_of(pdf.content):
        assert set(re.findall("corrected|imported", text.lower())) == {word}


def test_months_with_nothing_to_report_are_listed_only_if_their_statement_was_sent(portal, services):
    def listed():
        return re.findall(r"/statements/2026-(\d+)", portal.get("/statements").text)

    assert listed() == ["12", "11", "10", "09"]
    assert portal.get("/statements/2026-08.pdf").status_code == 200
    remember_statement(services.billing.engine, "A-1", date(2026, 7, 1), "[]", services.clock())
    assert listed() == ["12", "11", "10", "09", "07"]


def test_staff_see_the_same_statements_as_the_customer(portal, services, tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_SLA_URL", os.environ["GARANT_STATUS_URL"])
    monkeypatch.setattr("services.console.screens.customers.customer._read_down", lambda *_: [])
    services.apis["billing"].include_router(
        statement_routes(services.billing.engine, DEFAULT_RULES, None, services.clock)
    )
    sign_in(console := new_console(tmp_path, services.clock))
    pages = console.get("/customers/A-1"), portal.get("/statements")
    of_staff, of_customer = (re.findall(r"/statements/2026-(\d+)", one.text) for one in pages)
    assert of_staff == of_customer != []


def test_the_trial_mailbox_is_not_offered_for_help(portal, monkeypatch):
    monkeypatch.setattr(CustomerContext, "vendor", Vendor(address="support@garant.example"))
    assert "garant.example" not in portal.get("/").raise_for_status().text


def test_a_credit_for_a_ticket_of_the_month_before_is_something_to_report():
    story = subscribed(promise(uptime=None, support=hours(late_credit=LateCredit(Decimal(2)))), targets=())
    story.at("2026-11-30 22:00").record(opened("2026-11-30 22:00"))
    (credit,) = granted(story.at("2026-12-02 10:00").record(answered("2026-12-02 10:00")))
    assert credit.period.startswith("2026-12")
    assert read_account_month(replica_of(story), "A-1", None, story.now).empty_months == []


def test_a_ticket_or_work_is_something_to_report():
    story = Story().at("2026-08-01 00:00")
    story.record(started(targets=(), starts_on="2026-08-01"))
    story.at("2026-09-30 10:00").record(opened("2026-09-30 10:00"))
    story.at("2026-10-02 10:00").record(logged(15, "2026-10-02 10:00"))
    assert read_account_month(replica_of(story), "A-1", None, story.now).empty_months == ["2026-08"]


@pytest.mark.parametrize(
    ("fields", "harmless"),
    [
        ({}, True),
        ({"kind": "start", "credit_after": 9}, True),
        *(({"kind": kind, "credit_after": 9}, False) for kind in ("price", "plan", "change", "end")),
        ({"changes": (FieldChange("may_terminate", None, True),)}, True),
        ({"changes": (FieldChange("may_terminate", True, None),)}, False),
        ({"changes": (FieldChange("new_result", 1, 2),)}, False),
        ({"down_after_ms": 0, "credit_after": 9}, False),
        ({"down_after_ms": 1}, False),
        ({"credit_after": 4}, False),
        ({"missed_before": True}, False),
        ({"resolution_missed_before": True}, False),
    ],
)
def test_a_late_fact_with_any_loss_or_unknown_effect_is_not_harmless(fields, harmless):
    adds_downtime = LateFact("import", 0, 0, "S-1", "2026-11", False, False, 1, 2, 5, 5, "CHF")
    assert is_harmless(dataclasses.replace(adds_downtime, **fields)) is harmless


@pytest.mark.slow
def test_a_credit_shows_the_times_of_its_outages_and_plain_amounts(services, topics):
    portal = new_portal("A-1", clock=services.clock)  # only now does the environment name the topics
    portal_services.publish_story(topics, services.story)
    eventually(lambda: "Verified." in portal.get(f"{CREDIT}/explanation?after=9").text)
    text = words(portal.get(CREDIT).text)
    for day in 3, 10, 17:
        assert f"{day} Nov 2026, 10:00 – 12:00 Imported app 2 h" in text
    assert "/ 30 days 50.00 Total 50.00" in text


def test_unused_features_are_not_named_and_the_vendor_can_be_reached(portal, monkeypatch):
    assert "Tickets Credits Invoices" in words(portal.get("/").text)
    monkeypatch.setattr(CustomerContext, "features", [["uptime"]])
    monkeypatch.setattr(CustomerContext, "vendor", Vendor(address="help@acme.example"))
    pages = [words(portal.get(path).text) for path in ("/", "/months/2026-11", "/credits", "/statements")]
    assert "For help, write to help@acme.example" in pages[0]
    for text in *pages, text_of(portal.get("/statements/2026-11.pdf").content):
        assert not re.findall("(?i)ticket|support hours|response|claim|invoices|cloud", text)
    assert portal.get("/tickets").status_code == portal.get("/invoices").status_code == 200


def read_texts(folder, language="en"):
    texts = tomllib.loads((ROOT / folder / f"{language}.toml").read_text())
    tables = {name: texts.pop(name) for name in list(texts) if isinstance(texts[name], dict)}
    return texts | {f"{name}.{key}": text for name, table in tables.items() for key, text in table.items()}


OWN_TEXTS = "shared/pages/templates/sign-in", "services/portal/templates/pages"
SHARED_CREDITS, CONSOLE_CREDITS = "shared/pages/templates/credits", "services/console/templates/credits"
EXPLANATION = [f"{SHARED_CREDITS}/{name}.html" for name in ("explanation", "explanation_parts")]
EXPLANATION += [f"{CONSOLE_CREDITS}/{name}.html" for name in ("parts", "customer_page")]
EXPLANATION += [f"shared/pages/credits/{name}.py" for name in ("explanation", "timeline")]


def explanation_texts(language="en"):
    source = "".join((ROOT / one).read_text() for one in EXPLANATION)
    used = set(re.findall(r'\b(?:t|text)\("(\w+)"', source)) - {"no_results"}  # which only staff read
    texts = read_texts(SHARED_CREDITS, language) | read_texts(CONSOLE_CREDITS, language)
    return {key: text for key, text in texts.items() if key in used}


def test_no_text_of_the_portal_replaces_one_of_a_credits_explanation():
    own = {key: text for folder in OWN_TEXTS for key, text in read_texts(folder).items()}
    assert [key for key, text in explanation_texts().items() if own.get(key, text) != text] == []


FOR_CUSTOMERS = (
    *OWN_TEXTS,
    "services/billing/statements/locales",
    "services/status/page/rendering/translations",
    "services/support/mail/templates",
    "shared/figures/translations",
    "shared/terms/wording/translations",
)
OTHER_WORDS = r"(?i)\b(s[yi]st[eè]m\w*|serveu?r\w?|targets?|cibles?|services?|dienste?|servizio?)\b"
WHOLE_PRODUCT = (
    r"(?i)(the|of|le|de|en|hors|der|il|di|in|fuori) (service|dienst|servizio)\b|service.(level|wide|may)"
)


@pytest.mark.parametrize("language", LANGUAGES)
def test_customers_read_no_other_word_for_a_component(language):
    for texts in explanation_texts(language), *(read_texts(one, language) for one in FOR_CUSTOMERS):
        plain = (re.sub(WHOLE_PRODUCT + r"|\{\w+\}", "", str(text)) for text in texts.values())
        assert [text for text in plain if re.search(OTHER_WORDS, text)] == []
