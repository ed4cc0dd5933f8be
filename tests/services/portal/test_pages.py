"""The portal's pages over real billing, support and figures; those that need a browser in a real one."""

import os
import re
from contextlib import contextmanager
from unittest.mock import patch

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect
from sqlalchemy import event
from sqlalchemy.exc import OperationalError

from garant.choices import LANGUAGES
from garant.client import send_request
from garant.terms import CreditTerms
from services.audit.budgets.api import account_budget_routes
from services.audit.figures.api import account_routes
from services.audit.figures.reported_spans import ReportedSpan
from services.billing.api import build_api
from services.billing.credits.claims.store import list_claims
from shared.security.signatures import verify
from shared.web.api import add_portal_routes, new_api
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.waiting import eventually
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.reported_story import strict_november
from tests.services.billing.kit.basics import DEFAULT_LIMITS, RULES, credit
from tests.services.console.kit.console import CLOSED_PORT, form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.console.kit.some_services import others_away
from tests.services.portal.kit.pages import browsing, in_view, read, services, unexplained
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import (
    CLAIMABLE,
    EXPIRED,
    FOREIGN,
    NOW,
    SUBJECT,
    publish_story,
)
from tests.services.sla.kit import other_terms
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    corrected,
    instant,
    november,
    started,
    state,
    terms_with,
)
from tests.services.sla.kit.support_story import answered, opened, severity

__all__ = ["read", "services", "unexplained"]

pytestmark = pytest.mark.usefixtures("kafka")  # Kafka cannot start after the browser

LISTS = ("/tickets", "/credits", "/invoices", "/statements")
PAGES = ("/", "/months/2026-11", *LISTS, "/tickets/T-000001")


def test_this_month_is_breached_only_where_it_can_no_longer_be_met(read):
    monthly, quarterly = read("/").split(" Quarterly ")

    assert "Within the allowance If the downtime in December 2026 earns a credit" in monthly
    assert "app Down db Up Uptime so far 99.229% Promised 99.5%" in monthly
    assert "can still meet the promise" in monthly
    assert "1 h 03 min left of 3 h 43 min" in monthly
    assert "a credit of at least CHF 29.03" in monthly
    assert "You can claim CHF 30.00 until" in monthly
    assert "SLA breached" in quarterly
    assert "Downtime allowed this quarter Exceeded: 4 h of 2 h 12 min" in quarterly
    assert "Awaiting our response" in quarterly


def test_an_earlier_month_has_its_corrections_work_responses_and_credits(read):
    words = read("/months/2026-11")

    assert "10 Nov 2026, 10:00 – 15:00 Corrected app 5 h" in words
    assert "1 h 30 min used of 10 h See the entries" in words
    assert "1 of 1 on time" in words
    assert "Uptime in November 2026" in words
    assert "Assessed per quarter" in words
    assert "Uptime in October" not in words
    assert "allowed" not in words
    for month in ("2026-09", "2027-01", "2026-13", "current"):
        read(f"/months/{month}", status=404)


def test_a_page_has_at_most_one_main_button_and_folds_the_tickets_that_were_on_time(services):
    portal = new_portal("A-1", clock=services.clock)
    pages = {path: portal.get(path).text for path in PAGES}
    main = r'class="(?:main|button|button end)"|<button>'
    assert [len(re.findall(main, pages[path])) for path in ("/", "/months/2026-11", PAGES[-1])] == [1, 1, 1]
    assert all(len(re.findall(main, page)) <= 1 for page in pages.values())
    assert "1 of 1 on time Details Credits" in in_view(pages["/months/2026-11"])
    assert "Answered after 25 min" in pages["/months/2026-11"].replace("\u00a0", " ")


@contextmanager
def figures_of(story, clock, spans=()):
    api, replica = new_api("status"), replica_of(story)
    add_portal_routes(
        api, account_routes(replica, clock, read_spans=lambda: spans), account_budget_routes(replica, clock)
    )
    api.include_router(account_routes(replica, clock))  # for the console
    with serve_api(api, "status"):
        yield


def test_a_late_response_is_not_rounded_down_to_its_deadline(services, read):
    story = Story().at("2026-12-01 08:00")
    story.record(started(), opened("2026-12-01 08:00", "serious", "T-000001"))
    story.at("2026-12-01 12:25").record(answered("2026-12-01 12:25", "T-000001"))
    with figures_of(story, services.clock):
        assert "Answered after 4 h 25 min · Due: 1 Dec 2026, 12:00 Late" in read("/")


def test_a_ticket_shows_its_first_deadline_and_its_severities_to_customer_and_staff(services, read, tmp_path):
    story = Story().at("2026-12-01 10:00")
    story.record(started(), opened("2026-12-01 10:00", "down", "T-000001"))
    story.at("2026-12-01 11:04").record(
        severity("moderate", "2026-12-01 11:00", "T-000001"),
        answered("2026-12-01 11:03", "T-000001"),
        severity("down", "2026-12-01 11:04", "T-000001"),
    )
    lines = (
        "Response first due: 1 Dec 2026, 11:00",
        "1 Dec 2026, 11:00: severity changed from “down” to “moderate”. Response due 2 Dec 2026, 10:00.",
        "1 Dec 2026, 11:04: severity changed from “moderate” to “down”.",
    )
    with figures_of(story, services.clock):
        portal, lowered = new_portal("A-1", clock=services.clock), "from ‘Down’ to ‘Moderate’, which gave us"
        for path in "/", "/tickets", "/tickets/T-000001":
            shown = in_view(portal.get(path).text)
            assert (lowered in shown, lines[0] in shown, "severity changed" in shown) == (True, True, False)
        assert " ".join(lines) in read("/tickets/T-000001")
        assert "severity changed" not in read("/tickets/T-000003")
        staff = new_console(tmp_path, services.clock)
        sign_in(staff)
        page = " ".join(staff.get("/tickets/T-000001").text.split())
        assert all(line in page for line in lines)


def test_a_month_explains_its_downtime_its_missing_credit_and_the_right_to_terminate(services, read):
    with figures_of(strict_november(), services.clock):
        words = read("/months/2026-11")
        assert "Days outside the subscription count as available." in read("/months/2026-10")
    assert "Failed requests account for 1 h of the downtime." in words
    assert "below the promised level in October 2026 and November 2026" in words
    assert "No credit for the uptime in November 2026: the SLA’s cap" in words
    assert "Resolved late (due 2 Nov 2026" in words


def test_a_month_of_a_yearly_promise_shows_the_year_so_far(services, read):
    story = other_terms.subscribed(other_terms.promise(other_terms.uptime(period="year")))
    story.observe("2026-11-01 00:00", NOW, ("2026-11-10 08:00", "2026-11-10 09:00"))
    with figures_of(story, services.clock):
        present, earlier = read("/"), read("/months/2026-11")
    assert all(words in present for words in ("2026 so far", "Promised per year", "allowed this year"))
    assert all(words in earlier for words in ("Assessed per year", "2026 to month end 99.861%"))


def test_a_leaver_is_told_that_the_expected_credit_can_lapse(services, read):
    story = other_terms.subscribed(other_terms.promise(credits=CreditTerms(at_end="forfeited")))
    story.observe("2026-11-01 00:00", NOW, ("2026-12-10 08:00", "2026-12-10 13:00"))
    with figures_of(story, services.clock):
        assert "lapses" not in read("/")
    story.record(cancelled("2027-01-01"))
    with figures_of(story, services.clock):
        assert "a credit that no further invoice can deduct lapses" in read("/")


def test_a_year_has_its_own_times_and_expects_no_credit_for_an_unconfirmed_outage(services, read):
    outage = "2026-11-10 08:00", "2026-11-10 13:00"
    story = other_terms.subscribed(other_terms.promise(other_terms.uptime(period="year")))
    story.observe("2026-11-09 00:00", NOW, outage)
    with figures_of(story, services.clock):
        confirmed = read("/")
    with figures_of(story, services.clock, [ReportedSpan("app", *map(instant, outage), ["kuma"])]):
        unconfirmed = read("/")
    assert "Downtime, 2026 5 h 2026: Time without measurements (8 days) is left out." in confirmed
    assert "Credit expected" in confirmed
    assert "Credit expected" not in unconfirmed
    assert "SLA breached · Under review" in unconfirmed


def test_a_late_fact_shows_in_its_month_and_in_the_month_that_it_was_recorded(services, read):
    outage = "2026-11-10 08:00", "2026-11-10 20:00"
    story = november(outage)
    story.at("2026-12-02 09:00").record(corrected(*outage, "up"))
    with figures_of(story, services.clock):
        for words in read("/"), read("/months/2026-11"):
            assert (
                "Credit CHF 0.00 instead of CHF 3.29. S-1, November 2026 · Recorded 2 Dec 2026, 09:00"
                in words
            )
            assert "staff-7" not in words
            assert "checked by hand" not in words


def test_a_breach_that_rests_on_an_unmeasured_target_promises_no_amount(services, read):
    story = Story().at("2026-12-01 00:00")
    story.record(started(targets=["app", "apq"]))
    story.observe("2026-12-01 00:00", services.clock(), ("2026-12-01 01:00", "2026-12-01 01:02"))
    with figures_of(story, services.clock):
        words = read("/")
    assert "Exceeded: 2 min" in words
    assert "We currently have no measurements for apq." in words
    assert "Credit expected" not in words


def test_the_credit_for_a_breach_comes_on_top_of_one_that_is_expected(services, read):
    story = Story().at("2026-11-01 00:00")
    story.record(publish(terms_with(longer_than_hours=0)), started(), state("2026-11-01 00:00", "up"))
    for at, now in (("2026-12-02 10:00", "down"), ("2026-12-02 10:40", "up"), (NOW, "up")):
        story.at(at).record(state(at, now))
    with figures_of(story, services.clock):
        words = read("/")
    assert "so far: CHF 3.29. If we exceed the allowance: at least CHF 3.29 more." in words


@pytest.mark.parametrize(
    ("account", "words"),
    [
        ("basic", "Plan: Basic db Up This subscription has no uptime promise. Outages 3 Dec"),
        ("ended", "Your subscription has ended"),
        ("new", "Your subscription starts on 1 Jan 2027"),
        ("nobody", "No subscription yet"),
    ],
)
def test_a_customer_without_figures_is_told_why(read, account, words):
    assert words in read("/", account)
    assert "unavailable" not in " ".join(read(path, account) for path in ("/", *LISTS))


@pytest.mark.parametrize(
    ("service", "left", "gone"),
    [("STATUS", "You can claim", "Uptime so far"), ("BILLING", "Uptime so far", "You can claim")],
)
def test_the_overview_does_without_a_service(read, monkeypatch, service, left, gone):
    with others_away() as away:
        monkeypatch.setenv(f"GARANT_{service}_URL", away["GARANT_SLA_URL"])
        words = read("/")
        read("/credits", status=503 if service == "BILLING" else 200)

    assert ("unavailable" in words, left in words, gone in words) == (True, True, False)


def test_invoices_of_another_system_are_said_to_come_separately(services, read):
    rules = replace(RULES, credits_only=True)
    with serve_api(build_api(services.billing.engine, rules, TOKEN, services.clock, list, list), "billing"):
        assert "Your invoices aren’t shown here" in read("/invoices", "basic")
        assert "You receive your invoices separately. Credits are deducted from them. Invoice" in read(
            "/invoices"
        )


def test_long_lists_go_on_page_by_page(services, monkeypatch):
    monkeypatch.setattr("services.portal.pages.lists.PAGE_LENGTH", 4)
    portal = new_portal("A-1", clock=services.clock)
    first = portal.get("/invoices").text
    second = portal.get(re.search(r'href="(/invoices\?after=[^"]+)"', first)[1]).text

    assert len(set(re.findall(r"/invoices/[-\d]+\.pdf", first + second))) == 6
    assert "Next page" not in second


def test_files_are_downloads_of_their_own_account_only(services):
    own, other = (new_portal(account, clock=services.clock) for account in ("A-1", "B-1"))
    file = re.search(r'"(/tickets/T-000001/files/[^"]+)"', own.get("/tickets/T-000001").text)[1]
    invoice = re.search(r'"(/invoices/[^"]+)"', own.get("/invoices").text)[1]

    for path, begins in ((file, b"anna@"), (invoice, b"%PDF"), ("/statements/2026-11.pdf", b"%PDF")):
        answer = own.get(path)
        assert answer.content.startswith(begins)
        assert answer.headers["Content-Disposition"].startswith("attachment")
    assert [other.get(path).status_code for path in (file, invoice)] == [404, 404]


def test_another_accounts_credit_is_not_explained(services, monkeypatch):
    portal = new_portal("A-1", clock=services.clock)
    monkeypatch.setattr("shared.pages.credits.explanation._fetch_explanation", None)  # calling it fails

    assert {portal.get(f"/credits/{FOREIGN}{part}").status_code for part in ("", "/explanation")} == {404}


def test_no_page_reads_through_a_table_of_all_customers(services, read):
    scans = set()

    def explain(_connection, cursor, statement, parameters, *_):
        if statement.startswith("SELECT"):
            plan = cursor.connection.execute(f"EXPLAIN QUERY PLAN {statement}", parameters)
            scans.update(row[3].split()[1] for row in plan if row[3].startswith("SCAN"))

    engines = services.billing.engine, services.inbox.engine
    for engine in engines:
        event.listen(engine, "before_cursor_execute", explain)
    for path in PAGES:
        read(path)
    for engine in engines:
        event.remove(engine, "before_cursor_execute", explain)

    assert scans <= {"CONSTANT", "terms_records", "issuers"}


def test_every_page_is_accessible_and_fits_a_phone_in_each_language(browser, services):
    with browsing(browser, services) as page:
        for path in PAGES:
            page.set_viewport_size({"width": 1200, "height": 800})
            page.goto(path)
            schemes = ("light", "dark") if path in ("/", "/tickets/T-000001") else ("light",)
            for scheme in schemes:
                page.emulate_media(color_scheme=scheme)
                assert find_accessibility_problems(page) == [], (path, scheme)
        expect(page.get_by_role("heading", level=1)).to_have_text(SUBJECT)
        page.set_viewport_size({"width": 360, "height": 740})
        for language in LANGUAGES:
            page.context.add_cookies(
                [
                    {
                        "name": "garant-portal-language",
                        "value": language,
                        "url": os.environ["GARANT_PORTAL_URL"],
                    }
                ]
            )
            for path in PAGES:
                page.goto(path)
                width, tag = page.evaluate(
                    "[document.documentElement.scrollWidth, document.documentElement.lang]"
                )
                assert (width <= 360, tag[:2]) == (True, language), path


def test_this_month_refreshes_in_place(browser, services, monkeypatch):
    with browsing(browser, services) as page:
        page.clock.install()
        page.goto("/")
        page.locator("summary").first.click()
        page.get_by_role("button", name="Other months").click()
        page.evaluate("scrollTo(0, 200)")
        monkeypatch.setattr(services.clock, "now", instant("2026-12-15 10:30"))
        page.clock.fast_forward(31_000)

        expect(page.get_by_text("33 min left of")).to_be_visible()
        expect(page.locator("#months").get_by_role("link", name="October 2026")).to_be_visible()
        assert page.evaluate("[scrollY, document.querySelector('details').open]") == [200, True]


def test_a_credit_is_explained_claimed_once_and_proved_by_the_evidence(browser, services, topics, tmp_path):
    publish_story(topics, services.story)
    with browsing(browser, services) as page:
        page.goto(f"/credits/{CLAIMABLE}")
        expect(page.get_by_text("Verified.")).to_be_visible(timeout=90_000)
        for scheme in ("light", "dark"):
            page.emulate_media(color_scheme=scheme)
            assert find_accessibility_problems(page) == []
        page.set_viewport_size({"width": 360, "height": 740})
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
        page.get_by_role("button", name="Claim CHF 30.00").dblclick()
        expect(page.get_by_text("Claimed on 15 Dec 2026 (deadline: ")).to_be_visible()
        expect(page.get_by_text("will be deducted from your next")).to_be_visible()

        page.get_by_role("link", name="Evidence file").click()
        with page.expect_download(timeout=90_000) as download:
            page.get_by_role("link", name="Download the file").click(timeout=90_000)
        assert find_accessibility_problems(page) == []
        download.value.save_as(tmp_path / "evidence.jsonl")

    assert re.search(rf"{CLAIMABLE}.*30\.00", garant("replay", str(tmp_path / "evidence.jsonl"), "--credits"))
    assert [one.author for one in services.billing.read(list_claims, "S-1")] == ["contact/eva"]


@pytest.mark.usefixtures("unexplained")
def test_a_late_claim_says_what_to_do_and_staff_see_who_claimed_in_time(services, read, tmp_path):
    portal = new_portal("A-1", clock=services.clock)
    form = {"form": form_token(portal.get("/credits").text)}
    assert portal.post(f"/credits/{EXPIRED}/claim", data=form).status_code == 303
    assert "was 30 Nov 2026. If you asked for it in time" in read(f"/credits/{EXPIRED}")

    token = {"Authorization": f"Bearer {os.environ['GARANT_PORTAL_TOKEN']}"}
    address = f"{os.environ['GARANT_BILLING_URL']}/portal/accounts/B-1/credits/{FOREIGN}/claim"
    assert send_request("POST", address, {"contact": "C-2"}, token).status == 200
    console = new_console(tmp_path, services.clock)
    sign_in(console)
    assert "Carla (customer, in the portal)" in console.get(f"/credits/{FOREIGN}").text


@pytest.mark.usefixtures("unexplained")
def test_a_held_credit_is_being_reviewed_and_shows_its_revisions(services, read):
    of_basic = {"subscription": "S-4", "account": "basic", "period": "2026-10", "rule": "none"}
    services.billing.book(credit("900000.00", **of_basic), DEFAULT_LIMITS)
    services.billing.book(credit("-100000.00", total="800000.00", revision=2, **of_basic), DEFAULT_LIMITS)

    words = read("/credits/S-4/uptime/2026-10", "basic")
    assert "Being reviewed" in words
    assert "Lowered by CHF 100,000.00" in words
    assert "limit" not in words


@pytest.mark.usefixtures("unexplained")
def test_a_held_credit_can_be_claimed_but_is_not_promised(services, read):
    of_basic = {"subscription": "S-4", "account": "basic", "period": "2026-09", "rule": "none"}
    services.billing.book(credit("900000.00", claim={"until": None}, **of_basic), DEFAULT_LIMITS)

    assert "Uptime in September 2026 · Amount subject to review" in read("/", "basic")
    assert "Ready to claim · Amount subject to review" in read("/credits", "basic")
    assert "may be lowered or withdrawn" in read("/credits/S-4/uptime/2026-09", "basic")


@pytest.mark.slow
def test_portal_and_console_warn_and_offer_an_unsigned_file_while_the_status_service_cannot_sign(
    services, tmp_path
):
    portal, console = new_portal("A-1", clock=services.clock), new_console(tmp_path, services.clock)
    sign_in(console)
    eventually(lambda: 'href="https://status.example/en/keys/"' in portal.get("/evidence").text)
    signed = verify(portal.get("/evidence/file").content, [services.signer.current_key().public_key()])
    with patch.object(services.signer, "sign", side_effect=OperationalError("", (), OSError())):
        eventually(lambda: "is unsigned" in portal.get("/evidence", headers={"HX-Request": "true"}).text)
        address = f"/credits/{CLAIMABLE}/evidence?step="
        eventually(lambda: "Download unsigned file" in console.get(f"{address}waiting").text)
        for file in (portal.get("/evidence/file"), console.get(f"{address}unsigned")):
            assert file.content.splitlines()[-1] == signed.content.splitlines()[-1]  # no signature line
            assert "-unsigned.jsonl" in file.headers["Content-Disposition"]


def test_the_pages_say_that_the_status_service_is_away_and_ask_again(services, tmp_path, monkeypatch):
    portal, console = new_portal("A-1", clock=services.clock), new_console(tmp_path, services.clock)
    sign_in(console)
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{CLOSED_PORT}")
    assert "can’t be prepared right now" in portal.get("/evidence").text
    assert "garant evidence A-1" in console.get(f"/credits/{CLAIMABLE}/evidence").text
    for client, names_the_cause in ((portal, False), (console, True)):
        page = client.get(f"/credits/{CLAIMABLE}").text
        assert all(text in page for text in ("details are currently unavailable", "explanation?after=0"))
        assert ("GARANT_STATUS_URL" in page) == names_the_cause
