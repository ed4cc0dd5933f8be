"""Staff who sign in by email can stay signed in for 14 days, with fewer rights after 12 hours."""

import os
import re
from types import SimpleNamespace

import pytest
from fastapi import FastAPI, Response
from fastapi.routing import iter_route_contexts
from fastapi.testclient import TestClient
from playwright.sync_api import expect
from sqlalchemy import select

from garant.client import STATUS, SUPPORT, RequestRefused
from garant.client.status.incidents import LIST_INCIDENTS
from garant.client.support import staff
from garant.time import DAY, HOUR
from services.console.staff.screen import find_screens
from services.status.api import build_api as build_status
from services.status.impact.api import impact_routes
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetViews
from services.status.settings import DATABASE
from services.support.api import build_api as build_support
from services.support.installation.backups.review import start_review
from services.support.tables import staff_sessions
from shared.database import wall_clock
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.services.audit.kit.replicas import replica_of
from tests.services.console.kit.console import OWN, form_token, new_console, own_kafka
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.portal import read_link
from tests.services.sla.kit.story import Story, observed, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage
from tests.services.support.kit.basics import support_database, support_settings
from tests.services.support.kit.tickets import do

PUBLIC, EVE = "https://console.acme.example", "eve@acme.example"
ALL_ROLES = ["support", "billing", "operations", "admin"]

ROUTINE = """
/status-page/audience
/status-page/incidents/new
/status-page/incidents/{incident}
/status-page/incidents/{incident}/edit/{part}
/status-page/incidents/{incident}/outages
/status-page/incidents/{incident}/replies
/status-page/incidents/{incident}/withdrawal
/status-page/maintenance/{maintenance}/cost
/status-page/preview/incident
/status-page/preview/incidents/{incident}
/status-page/preview/incidents/{incident}/post-mortem
/status-page/preview/maintenance
/status-page/subscribers
/status-page/subscribers/export
/terms/comparison
/terms/page
/tickets/emails/sent/{email}/{decision}
/tickets/new
/tickets/quarantine/{message}/accept
/tickets/quarantine/{message}/discard
/tickets/quarantine/{message}/join
/tickets/signature
/tickets/templates/{template}
/tickets/templates/{template}/delete
/tickets/{ticket}/account
/tickets/{ticket}/assignee
/tickets/{ticket}/close
/tickets/{ticket}/kind
/tickets/{ticket}/leave-out
/tickets/{ticket}/merge
/tickets/{ticket}/notes
/tickets/{ticket}/presence
/tickets/{ticket}/reminder
/tickets/{ticket}/reopen
/tickets/{ticket}/reply
/tickets/{ticket}/requester
/tickets/{ticket}/response
/tickets/{ticket}/severity
/tickets/{ticket}/withdraw
/tickets/{ticket}/work
/tickets/{ticket}/work/{entry}
"""
"""The screens' forms that a restricted session may send. Whoever finds a lost phone or reads the Sent folder
can send them too."""


@pytest.fixture
def clock():
    return SetClock("2026-11-07T02:00:00.000Z")


@pytest.fixture
def engine(tmp_path, clean_environment, clock):
    """The database of a support service that runs. Billing and the SLA service are unavailable."""
    away = FastAPI(exception_handlers={404: lambda *_: Response(status_code=503)})
    settings = support_settings(console_url=PUBLIC)
    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(build_support(engine, settings, TOKEN, clock, list, list), "support"),
        serve_api(away, "billing"),
        serve_api(away, "sla"),
    ):
        yield engine


@pytest.fixture
def status(tmp_path, engine, clock):
    """A status service whose target "api-1" goes down three days after the clock's start."""
    now = "2026-11-10 02:00"
    page, story = ProjectedPage({"api": ("api-1",)}, now), Story().at("2026-11-01 00:00")
    story.record(started("S-1", "A", ["api-1"]))
    page.record(
        state("2026-11-01 00:00", "up", "api-1"),
        state("2026-11-10 01:55", "down", "api-1"),
        observed(now, "api-1"),
    )
    projection, results = page.projection, LatestResults(own_kafka(), clock, print)
    views = TargetViews(projection, results, SILENT_AFTER)
    with migrated_database("sqlite", tmp_path, DATABASE) as database:
        routes = [
            impact_routes(database, projection, views, replica_of(story), clock),
            target_routes(projection, views, results, SimpleNamespace(in_turn=lambda *_: []), clock),
        ]
        api = build_status(
            database, TOKEN, clock, lambda: projection.config, AddressRules(), list, list, routes
        )
        for path in ("/locations", "/unconfirmed-outages", "/disagreements"):
            api.add_api_route(path, lambda: [])
        with serve_api(api, "status"):
            yield


@pytest.fixture
def eve(engine):
    """The id of somebody who may change everything."""
    return SUPPORT.call(staff.INVITE_STAFF_MEMBER, body={"address": EVE, "roles": ALL_ROLES}).person


@pytest.fixture
def app(tmp_path, engine, clock):
    return new_console(tmp_path, clock, email_sign_in=True).app


def open_browser(app, cookies=None):
    return TestClient(app, "http://127.0.0.1", follow_redirects=False, headers=OWN, cookies=cookies)


def sign_in(browser, person, *, stays=True):
    fields = {"link": SUPPORT.call(staff.MAKE_STAFF_LINK, person).url}
    response = browser.post("/sign-in/link", data=fields | ({"stay_signed_in": "on"} if stays else {}))
    assert response.status_code == 303
    return browser


def is_signed_in(browser):
    return {200: True, 303: False}[browser.get("/people").status_code]


def send(browser, path, headers=None, **fields):
    return browser.post(
        path, data={"form": form_token(browser.get("/people").text), **fields}, headers=headers
    )


def invite(browser, address, headers=None):
    return send(browser, "/people", headers, address=address, auditor="on")


def addresses():
    return {one.email for one in SUPPORT.call(staff.LIST_STAFF)}


def test_a_lasting_session_survives_idle_days_and_use_does_not_extend_it(app, eve, clock):
    start, browser = clock.now, sign_in(open_browser(app), eve)
    secret = app.state.console.sessions.read(browser.cookies).id
    for age in (3 * DAY, 13 * DAY, 14 * DAY - 1):
        clock.now = start + age
        assert is_signed_in(browser)
    clock.now = start + 14 * DAY
    assert app.state.console.sessions.read(browser.cookies) is None
    with pytest.raises(RequestRefused, match="has ended"):
        SUPPORT.call(staff.CHECK_STAFF_SESSION, body={"secret": secret})


def test_without_the_tick_a_session_ends_after_an_idle_hour(app, eve, clock):
    browser = sign_in(open_browser(app), eve, stays=False)
    clock.now += HOUR
    assert not is_signed_in(browser)


def test_a_sign_in_deletes_only_the_sessions_that_have_ended(app, eve, engine, clock):
    def sessions():
        with engine.connect() as connection:
            rows = connection.execute(select(staff_sessions))
            return {(row.created_at - start, row.ends_at and row.ends_at - start) for row in rows}

    start = clock.now
    for stays in (True, False):
        sign_in(open_browser(app), eve, stays=stays)
    clock.now = start + 12 * HOUR
    sign_in(open_browser(app), eve, stays=False)
    assert sessions() == {(0, 14 * DAY), (12 * HOUR, None)}
    clock.now = start + 14 * DAY
    sign_in(open_browser(app), eve, stays=False)
    assert sessions() == {(14 * DAY, None)}


@pytest.mark.parametrize("reason", ["twelve hours", "an emailed link"])
def test_a_restricted_session_can_send_only_the_routine_forms(reason, app, eve, engine, clock):
    if reason == "twelve hours":
        browser = sign_in(open_browser(app), eve)
        clock.now += 12 * HOUR
    else:
        browser = open_browser(app)
        browser.post("/sign-in", data={"address": EVE})
        browser.post("/sign-in/link", data={"link": read_link(engine, EVE)})
    paths = [
        one.path_format for one in iter_route_contexts(app.routes) if {*(one.methods or ())} - {"GET", "HEAD"}
    ]
    screens = tuple(f"/{screen.name}" for screen in find_screens())
    # Without a form's token, a request that passes the rule is refused as foreign, and so changes nothing.
    answers = {
        path: browser.post(re.sub(r"\{\w+\}", "1", path), headers={"Accept": "*/*"}).status_code
        for path in paths
        if path.startswith(screens)
    }
    assert sorted(path for path, status in answers.items() if status != 401) == ROUTINE.split()
    assert set(answers.values()) == {401, 403}
    assert {*paths} - {*answers} == {
        *("/language", "/sign-in", "/sign-in/link", "/sign-out"),
        *("/sign-in/passkey", "/sign-in/passkey/options"),
    }


def test_after_twelve_hours_the_forms_of_tickets_add_no_contact_and_send_no_invoice(app, eve, clock):
    browser = sign_in(open_browser(app), eve)
    clock.now += 12 * HOUR
    fields = {"form": form_token(browser.get("/tickets/new").text), "suggested": "A-1"}
    for box in ("add_contact", "add_domain"):
        refusal = browser.post("/tickets/T-000001/account", data={**fields, box: "demo.example"})
        assert refusal.headers["location"].startswith("/sign-in?")
    refusal = browser.post("/tickets/emails/sent/invoice/2027-1/resend", data=fields)
    assert refusal.headers["location"].startswith("/sign-in?")


def test_pages_warn_of_the_new_sign_in_only_where_a_form_needs_it(app, eve, status, clock):
    def warning_pages():
        paths = (
            "/people",
            "/status-page/subscribers/import",
            "/system",
            "/status-page/incidents/new",
            "/tickets/new",
        )
        pages = {path: browser.get(path) for path in paths}
        assert {page.status_code for page in pages.values()} == {200}
        return [path for path, page in pages.items() if "You need a passkey to change" in page.text]

    browser = sign_in(open_browser(app), eve)
    clock.now += 12 * HOUR - 1
    assert warning_pages() == []
    clock.now += 1
    assert warning_pages() == ["/people", "/status-page/subscribers/import"]


@pytest.mark.parametrize(
    ("headers", "status_code", "leading_header"),
    [
        ({"Referer": "http://127.0.0.1/people?page=2"}, 303, "location"),
        ({"HX-Request": "true", "HX-Current-URL": "http://127.0.0.1/people?page=2"}, 401, "hx-redirect"),
    ],
)
def test_a_refused_form_leads_through_a_new_sign_in_back_to_its_page(
    app, eve, clock, headers, status_code, leading_header
):
    browser = sign_in(open_browser(app), eve)
    clock.now += 12 * HOUR - 1
    invite(browser, "ida@acme.example")
    clock.now += 1
    refusal, copy = invite(browser, "max@acme.example", headers), open_browser(app, dict(browser.cookies))
    assert addresses() == {EVE, "ida@acme.example"}
    address = "/sign-in?after=%2Fpeople%3Fpage%3D2"
    assert (refusal.status_code, refusal.headers[leading_header]) == (status_code, address)
    assert "ask an admin for a sign-in link" in browser.get(address).text
    assert browser.post("/sign-in/link", data={"link": "unknown"}).status_code == 410
    assert is_signed_in(copy)
    answer = browser.post("/sign-in/link", data={"link": SUPPORT.call(staff.MAKE_STAFF_LINK, eve).url})
    assert 'href="/people?page=2">Not now' in browser.get(answer.headers["location"]).text
    assert not is_signed_in(copy)
    invite(browser, "max@acme.example")
    assert addresses() == {EVE, "ida@acme.example", "max@acme.example"}


def test_the_way_back_from_the_sign_in_stays_in_the_console(app, eve, clock):
    browser = sign_in(open_browser(app), eve)
    clock.now += DAY
    assert '<a href="/people">Not now</a>' in browser.get("/sign-in?after=/people").text
    assert '<a href="/">Not now</a>' in browser.get("/sign-in?after=//elsewhere.example").text


@pytest.mark.parametrize("reason", ["sign-out", "removal", "restore"])
def test_a_lasting_session_ends_at_once_in_every_console(reason, app, eve, engine, clock, tmp_path):
    browser = sign_in(open_browser(app), eve)
    clock.now += 3 * DAY
    copy = open_browser(new_console(tmp_path, clock, email_sign_in=True).app, dict(browser.cookies))
    assert is_signed_in(copy)
    if reason == "sign-out":
        send(browser, "/sign-out")
    elif reason == "removal":
        SUPPORT.call(staff.REMOVE_STAFF_MEMBER, eve, body={"force": True})
        SUPPORT.call(staff.INVITE_STAFF_MEMBER, body={"address": EVE, "roles": ALL_ROLES})
    else:
        do(engine, start_review, clock.now)
    assert (is_signed_in(browser), is_signed_in(copy)) == (False, False)


def test_a_console_remembers_a_sign_out_that_support_missed(app, eve, clock):
    sessions = app.state.console.sessions
    signed_out, other = (sign_in(open_browser(app), eve) for _ in range(2))
    sessions.end(sessions.read(signed_out.cookies))
    clock.now += 3 * DAY
    send(other, "/sign-out")  # which makes the console forget the sessions that have run out
    assert not is_signed_in(signed_out)


def test_a_change_of_roles_applies_to_a_lasting_session(app, eve, clock):
    browser, template = sign_in(open_browser(app), eve), {"title-en": "Hello", "text-en": "Hello, {name}"}
    clock.now += 3 * DAY
    assert send(browser, "/tickets/templates/new", **template).status_code == 303
    assert "Hello" in [one.texts["en"].title for one in SUPPORT.call(staff.LIST_REPLY_TEMPLATES)]
    SUPPORT.call(staff.SET_STAFF_ROLES, eve, body={"roles": ["admin"]})
    assert "You need one of these roles: support." in send(browser, "/tickets/templates/new", **template).text


def test_live_updates_go_on_until_the_fourteen_days_are_over(app, eve, clock, monkeypatch):
    start, browser = clock.now, sign_in(open_browser(app), eve)

    async def stream(is_open):
        for day in (1, 13, 14):
            clock.now = start + day * DAY
            if is_open():
                yield f"day {day}\n".encode()

    monkeypatch.setattr(app.state.live, "stream", stream)
    assert browser.get("/events").text == "day 1\nday 13\n"


@pytest.mark.slow
def test_three_days_after_the_sign_in_a_phone_goes_from_the_alert_to_the_incident(
    browser, app, eve, status, engine, clock
):
    phone = {"locale": "fr-FR", "viewport": {"width": 390, "height": 844}, "reduced_motion": "reduce"}
    with serve_api(app, "console"):
        address = os.environ["GARANT_CONSOLE_URL"]
        with browser.new_context(**phone) as context:
            page = context.new_page()
            page.goto(SUPPORT.call(staff.MAKE_STAFF_LINK, eve).url.replace(PUBLIC, address))
            box = page.get_by_label("Rester connecté 14 jours sur cet appareil")
            expect(box).not_to_be_checked()
            assert find_accessibility_problems(page) == []
            box.check()
            page.get_by_role("button").click()
            expect(page.get_by_role("alert")).to_contain_text("ne fonctionnent pas ici")  # at an IP address
            page.get_by_role("link", name="Plus tard").click()
            page.wait_for_url("**/today")
            # A restart keeps only the cookies that have a date.
            kept = [one for one in context.cookies() if one["expires"] * 1000 > wall_clock() + 13 * DAY]
        clock.now += 3 * DAY
        with browser.new_context(**phone) as context:
            context.add_cookies(kept)
            page = context.new_page()
            page.goto(f"{address}/targets/api-1")
            page.locator("a[href^='/status-page/incidents/new']").click()
            page.locator("#incident textarea:visible").fill("Nous cherchons la cause.")
            page.locator("#incident [data-key='Control+enter']").click()
            expect(page.locator("article.message")).to_contain_text("Nous cherchons la cause.")
            [incident] = STATUS.call(LIST_INCIDENTS)
            assert (incident.components, incident.updates[0].author) == (["api"], eve)
            page.goto(f"{address}/people")
            expect(page.get_by_role("link", name="Utiliser une clé d’accès")).to_be_in_viewport()
            assert find_accessibility_problems(page) == []
            page.locator("#invite").get_by_role("button").click()
            expect(page.get_by_role("alert")).to_contain_text("vous n’en avez pas encore")
            page.get_by_role("link", name="Plus tard").click()
            expect(page).to_have_url(f"{address}/people")
