"""Signing in to the portal, against a real support service."""

import os
import re
from contextlib import ExitStack
from urllib.parse import quote

import pytest
from sqlalchemy import select

from cli.local.ports import free_port
from services.support.installation.backups.review import read_review, start_review
from services.support.people.contacts.contacts import remove_contact
from services.support.people.contacts.portal_access import find_due_contact
from services.support.tables import outgoing_emails
from services.support.tickets.restore_database import pause_sign_in
from shared.database import read_transaction, wall_clock, write_transaction
from tests.cli.kit.commands import serve_api as serve_app
from tests.services.console.kit.console import form_token
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.portal import new_portal, portal_app, read_link, sign_in
from tests.services.support.kit.basics import (
    ANNA,
    add_customers,
    empty_tables,
    serve_api,
    support_database,
    support_settings,
)
from tests.services.support.kit.tickets import do

PUBLIC = "https://my.acme.example"


@pytest.fixture(scope="module")
def support(tmp_path_factory):
    settings = support_settings(portal_url=PUBLIC, vendor="Acme SA")
    with (
        support_database("sqlite", tmp_path_factory.mktemp("support")) as engine,
        serve_api(engine, wall_clock, settings) as url,
    ):
        yield engine, url


@pytest.fixture
def engine(support, clean_environment, tmp_path):
    engine, url = support
    empty_tables(engine)
    add_customers(engine, wall_clock)
    clean_environment.setenv("GARANT_HOME", str(tmp_path))
    clean_environment.setenv("GARANT_SUPPORT_URL", url)
    return engine


def test_the_form_answers_the_same_for_a_contact_and_a_stranger(engine):
    portal, stranger = new_portal(), "nina@demo.example"
    unknown, known = (portal.post("/sign-in", data={"address": one}) for one in (stranger, ANNA))
    assert (known.status_code, known.text) == (200, unknown.text.replace(stranger, ANNA))
    assert known.headers.keys() == unknown.headers.keys()
    assert "Acme SA" in known.text
    assert read_link(engine, ANNA)
    with read_transaction(engine) as connection:
        assert connection.scalars(select(outgoing_emails.c.recipient)).all() == []


@pytest.mark.parametrize(
    "typed", ["", "anna", f"{ANNA}, b@demo.example", f"{ANNA}\r\nBcc: x", "\0@a.example"]
)
def test_what_is_not_one_address_is_refused_beside_the_field(engine, typed):
    answer = new_portal().post("/sign-in", data={"address": typed})
    assert answer.status_code == 422
    assert 'id="field-address-error"' in answer.text


def test_a_link_survives_a_scanner_and_works_once_in_another_browser(engine):
    asking, other = new_portal(), new_portal()
    wanted = "/credits/S-1/outage/2026-11-02T08:00:00.000Z?a=b%20c"
    form = asking.get(wanted).headers["location"]
    assert form == f"/sign-in?after={quote(wanted, safe='')}"
    after = re.search(r'name="after" value="([^"]+)"', asking.get(form).text)[1]
    typed = {"address": " Anna <ANNA@demo.example> ", "after": after}
    asking.post("/sign-in", data=typed, headers={"Host": "evil.example", "X-Forwarded-Host": "evil.example"})
    link = read_link(engine, ANNA)
    assert link.startswith(f"{PUBLIC}/sign-in/link#")
    for method in ("HEAD", "GET"):
        visit = other.request(method, link.removeprefix(PUBLIC))
        assert (visit.status_code, visit.headers.get("set-cookie")) == (200, None)
    used = other.post("/sign-in/link", data={"link": link})
    assert (used.status_code, used.headers["location"]) == (303, wanted)
    assert other.get(form).headers["location"] == wanted
    assert asking.post("/sign-in/link", data={"link": link}).status_code == 410
    assert not asking.cookies


@pytest.mark.parametrize(
    "after", ["https://evil.example", "//evil.example", "/\\evil.example", "/\t/evil.example"]
)
def test_no_link_leads_elsewhere_after_the_sign_in(engine, after):
    portal = new_portal()
    assert sign_in(portal, engine, ANNA, after).headers["location"] == "/"
    assert portal.get("/sign-in", params={"after": after}).headers["location"] == "/"
    assert portal.post("/language", data={"after": after}).headers["location"] == "/"


@pytest.mark.parametrize("ending", ["sign-out", "removal"])
def test_a_session_ends_on_every_instance_at_the_next_request(engine, ending):
    portal, second = new_portal(), new_portal()
    sign_in(portal, engine, ANNA)
    second.cookies = dict(portal.cookies)
    page = second.get("/tickets")
    assert (page.status_code, '<html lang="it-CH">' in page.text) == (200, True)
    if ending == "removal":
        with write_transaction(engine) as connection:
            remove_contact(connection, "C-1", wall_clock)
    else:
        assert portal.post("/sign-out", data={"form": "forged.token"}).status_code == 403
        assert portal.post("/sign-out", data={"form": form_token(page.text)}).status_code == 303
        assert not portal.cookies
    assert second.get("/tickets").headers["location"] == "/sign-in?after=%2Ftickets"
    polled = second.get("/tickets", headers={"HX-Request": "true", "HX-Current-URL": f"{PUBLIC}/credits"})
    assert (polled.status_code, polled.headers["hx-redirect"]) == (401, "/sign-in?after=%2Fcredits")


def test_cookie_and_headers_protect_the_browser(engine):
    portal = new_portal(public_url=PUBLIC)
    for path in ("/sign-in", "/sign-in/link", "/sign-out", "/language"):
        assert portal.post(path, headers={"Sec-Fetch-Site": "same-site"}).status_code == 403
    answer = sign_in(portal, engine, ANNA)
    cookie = r"__Host-garant-portal=[\w-]{43}; HttpOnly; Max-Age=43200; Path=/; SameSite=lax; Secure"
    assert re.fullmatch(cookie, answer.headers["set-cookie"])
    for headers in (answer.headers, portal.get("/nowhere").headers):
        assert headers["content-security-policy"].startswith("default-src 'none'")
        assert (headers["cache-control"], headers["referrer-policy"]) == ("no-store", "same-origin")
        assert "strict-transport-security" in headers


def test_while_support_is_away_nobody_gets_in_and_nobody_is_signed_out(engine, support, monkeypatch):
    portal = new_portal()
    sign_in(portal, engine, ANNA)
    away = f"http://127.0.0.1:{free_port()}"
    monkeypatch.setenv("GARANT_SUPPORT_URL", away)
    for answer in (portal.get("/tickets"), portal.post("/sign-in", data={"address": ANNA})):
        assert answer.status_code == 503
        assert "Temporarily unavailable" in answer.text
        assert away not in answer.text
    monkeypatch.setenv("GARANT_SUPPORT_URL", support[1])
    assert portal.get("/tickets").status_code == 200


def test_a_person_signs_in_on_a_phone_after_a_scanner_has_run_the_page(engine, browser):
    requests, complaints = [], []

    def open_page(**options):
        context = stack.enter_context(browser.new_context(viewport={"width": 320, "height": 640}, **options))
        page = context.new_page()
        page.on("request", lambda one: requests.append(f"{one.url.partition('#')[0]} {one.headers}"))
        page.on("pageerror", lambda error: complaints.append(str(error)))
        return page

    def check(page):
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= 320

    with serve_app(portal_app(), "portal"), ExitStack() as stack:
        address = os.environ["GARANT_PORTAL_URL"]
        page = open_page(locale="en-GB")
        page.goto(f"{address}/tickets")
        page.get_by_role("button", name="Deutsch").click()
        page.get_by_label("E-Mail-Adresse").fill(ANNA)
        check(page)
        page.keyboard.press("Enter")
        page.get_by_role("heading", name="Postfach").wait_for()
        check(page)
        link = read_link(engine, ANNA).replace(PUBLIC, address)

        open_page().goto(link, wait_until="load")  # the scanner
        page.goto(link)
        check(page)
        page.get_by_role("button", name="Anmelden").click()
        page.wait_for_url(f"{address}/tickets")
        page.get_by_role("button", name="Menü").click()
        check(page)
        page.get_by_role("button", name="Abmelden").click()
        page.wait_for_url(f"{address}/sign-in")

        without_scripts = open_page(java_script_enabled=False, locale="en-GB")
        without_scripts.goto(link)
        without_scripts.get_by_label("Paste the link").fill(link)
        without_scripts.get_by_role("button", name="Sign in").click()
        assert "already been used" in without_scripts.get_by_role("alert").inner_text()
    assert complaints == []
    assert not [one for one in requests if link.partition("#")[2] in one]


def test_after_align_sign_ins_are_noted_and_after_a_full_restore_paused(engine, clean_environment, tmp_path):
    sign_in(portal := new_portal(), engine, ANNA)
    do(engine, start_review, wall_clock())
    assert (portal.get("/tickets").status_code, do(engine, read_review).signed_in) == (303, [])
    sign_in(portal, engine, ANNA)
    assert do(engine, read_review).signed_in == ["C-1"]
    clean_environment.setenv("GARANT_SUPPORT_DATABASE_URL", str(engine.url))
    pause_sign_in(tmp_path, wall_clock())
    assert do(engine, find_due_contact, ANNA, wall_clock()) is None
    assert "paused" in new_portal().get("/sign-in").text
