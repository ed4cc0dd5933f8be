"""Portal and statement of a customer whose components are judged alone, and who must claim within 30 days of
an outage. S-1 is monthly and has no fee yet; S-3 and S-4 are quarterly. Today is 15 December 2026."""

import re
from decimal import Decimal

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from garant.client import BILLING
from garant.events.codec import encode
from garant.terms import BUILT_IN_UPTIME, Claim, CreditTerms, Plan
from services.billing.credits.claims.store import list_claims
from services.billing.subscriptions.products import store_products
from services.billing.tables import terms_records
from shared.database import write_transaction
from shared.terms.store import TermsRecord, store_records
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.statement_services import closed_port
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.pages import browsing
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import NOW, portal_services
from tests.services.sla.kit.other_terms import promise, publish
from tests.services.sla.kit.story import Story, instant, observed, started, state

pytestmark = pytest.mark.usefixtures("kafka")  # Kafka cannot start after the browser

OUTAGES = {"app": ("11-20", "15:00"), "db": ("11-25", "10:30"), "shop": ("10-07", "15:00")}


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    worst = replace(BUILT_IN_UPTIME, targets="worst", target_percent=Decimal("99.9"))
    plans = {"Pro": Plan(uptime=replace(worst, period="quarter"))}
    story, first = Story().at("2026-10-01 00:00"), "2026-10-01"
    terms = publish(promise(worst, credits=CreditTerms(claim=Claim(30, runs_from="outage")), plans=plans))
    story.record(
        terms,
        started(targets=("app", "db"), price="0.00", starts_on=first),
        replace(started("S-3", targets=("app", "db"), starts_on=first), plan="Pro"),
        replace(started("S-4", targets=("shop",), starts_on=first), plan="Pro"),
        *(state(f"{first} 00:00", "up", one) for one in OUTAGES),
    )
    timed = [
        (at, observed(at, one)) for at in ("2026-11-01 01:00", "2026-12-01 01:00", NOW) for one in OUTAGES
    ]
    for target, (day, end) in OUTAGES.items():
        changes = (f"2026-{day} 10:00", "down"), (f"2026-{day} {end}", "up")
        timed += [(at, state(at, now, target)) for at, now in changes]
    for at, event in sorted(timed, key=lambda one: one[0]):
        story.at(at).record(event)
    with portal_services(
        tmp_path_factory.mktemp("portal"), {"app": "API", "db": "Dashboard"}, story
    ) as running:
        with write_transaction(running.billing.engine) as connection:
            record = TermsRecord(offset=0, appended_at=instant(f"{first} 00:00"), value=encode(terms))
            store_records(connection, terms_records, [record])
            store_products(connection, {"S-1": "Maps <b>", "S-3": "Search", "S-4": "Shop"})
        yield running


@pytest.fixture
def portal(services):
    return new_portal("A-1", clock=services.clock)


def words(answer):
    assert answer.status_code == 200
    return " ".join(re.sub(r"<[^>]*>", " ", answer.text).split())


def statement(portal, month="2026-11"):
    return text_of(portal.get(f"/statements/{month}.pdf").content)


def test_each_component_has_its_figures_and_one_decides(portal):
    page, text = words(portal.get("/months/2026-11")), statement(portal)
    assert "Maps &lt;b&gt; SLA breached" in page
    assert "API SLA breached Downtime: 5 h 99.305% Dashboard SLA met Downtime: 30 min 99.930%" in page
    assert (
        "API November 2026 99.305% 99.9% 5 h Missed – Dashboard November 2026 99.930% 99.9% 30 min Met"
        in text
    )
    assert "Maps <b>: Each component is assessed on its own. API decides the result." in text
    assert "Search Pro: Each component is assessed on its own. So far, API has the lowest uptime." in text


def test_a_deadline_that_ends_before_the_quarter_is_stated_and_can_be_met(services, browser, portal):
    assert (
        "Search Pro: If the downtime in Q4 2026 earns a credit, you must claim it by 20 December"
        in statement(portal)
    )
    with browsing(browser, services) as page:
        page.goto("/")
        assert find_accessibility_problems(page) == []
        page.set_viewport_size({"width": 360, "height": 740})
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
        page.get_by_role("button", name="Claim now").dblclick()
        expect(page.get_by_text("We received your claim for Q4 2026 on 15 December 2026.")).to_be_visible()
    assert [one.author for one in services.billing.read(list_claims, "S-3")] == ["contact/eva"]
    assert "Search Pro: We received your claim" in statement(portal)


def test_a_closed_month_without_a_credit_is_claimed_and_staff_see_that(
    services, portal, tmp_path, monkeypatch
):
    assert re.findall(r"/months/2026-11#subscription-(S-.)", portal.get("/").text) == ["S-1"]
    page = portal.get("/months/2026-11")
    assert "in November 2026 earns a credit, you must claim it by 20 December 2026" in words(page)
    portal.post("/months/2026-11/claims/S-1", data={"form": form_token(page.text)})
    assert "We received your claim for November 2026" in words(portal.get("/months/2026-11"))
    with closed_port() as away:
        monkeypatch.setenv("GARANT_SLA_URL", away)
        sign_in(console := new_console(tmp_path, services.clock))
        for_staff = words(console.get("/customers/A-1"))
    assert "Maps &lt;b&gt; · November 2026: claimed on 15 Dec 2026" in for_staff
    assert "S-1/uptime/2026-11" in str(BILLING.get("/activity"))


def test_no_claim_is_taken_after_the_last_day_or_without_downtime(services, portal):
    page, before = portal.get("/"), BILLING.get("/accounts/A-1/early-claims")
    for text in words(page), statement(portal):
        assert "for the downtime so far in Q4 2026 was 6 November 2026." in text
    assert "Credit expected" not in words(page).partition("Shop Pro")[2]
    for subscription in "S-1", "S-4":
        path = f"/months/2026-12/claims/{subscription}"
        assert path not in page.text
        assert portal.post(path, data={"form": form_token(page.text)}).status_code == 303
    assert BILLING.get("/accounts/A-1/early-claims") == before
