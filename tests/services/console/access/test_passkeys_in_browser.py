"""Passkeys in Chromium, with a virtual authenticator."""

import os

import pytest
from fastapi import FastAPI, Response
from playwright.sync_api import expect

from garant.client import SUPPORT
from garant.client.support import staff
from services.support.api import build_api as build_support
from shared.database import wall_clock
from tests.cli.kit.commands import TOKEN, serve_api
from tests.services.console.kit.console import new_console
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.portal import read_link
from tests.services.support.kit.basics import support_database, support_settings

pytestmark = pytest.mark.slow

EVE, MAX = "eve@acme.example", "max@acme.example"
SCREENS = {"laptop": {"width": 1280, "height": 800}, "phone": {"width": 390, "height": 844}}
AUTHENTICATOR = {
    "protocol": "ctap2",
    "transport": "internal",
    "hasResidentKey": True,
    "hasUserVerification": True,
    "isUserVerified": True,
}


@pytest.fixture
def console(tmp_path, clean_environment):
    """The console's address on localhost, and the database of its support service."""
    away = FastAPI(exception_handlers={404: lambda *_: Response(status_code=503)})
    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(away, "billing"),
        serve_api(away, "sla"),
        serve_api(away, "status"),
        serve_api(new_console(tmp_path, wall_clock, email_sign_in=True).app, "console"),
    ):
        address = os.environ["GARANT_CONSOLE_URL"].replace("127.0.0.1", "localhost")
        settings = support_settings(console_url=address)
        with serve_api(build_support(engine, settings, TOKEN, wall_clock, list, list), "support"):
            yield address, engine


def open_page(context):
    """Returns a page, and a function that decides whether its authenticator recognises the user."""
    page = context.new_page()
    tools = context.new_cdp_session(page)
    tools.send("WebAuthn.enable")
    added = tools.send("WebAuthn.addVirtualAuthenticator", {"options": AUTHENTICATOR})
    return page, lambda is_known: tools.send("WebAuthn.setUserVerified", added | {"isUserVerified": is_known})


def link_of_new_admin():
    body = {"address": EVE, "name": "Eve Roth", "roles": ["admin"]}
    return SUPPORT.call(staff.MAKE_STAFF_LINK, SUPPORT.call(staff.INVITE_STAFF_MEMBER, body=body).person).url


def press(page, name):
    page.get_by_role("button", name=name, exact=True).click()


@pytest.mark.parametrize("screen", SCREENS)
def test_an_admin_creates_a_passkey_signs_in_with_it_and_invites(screen, browser, console):
    def check_page(name):
        assert find_accessibility_problems(page) == []
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), name

    address, engine = console
    with browser.new_context(locale="en-GB", viewport=SCREENS[screen], reduced_motion="reduce") as context:
        page, recognise_user = open_page(context)
        page.goto(link_of_new_admin())
        press(page, "Sign in")
        page.get_by_label("Name of the new passkey").fill("Work laptop")
        check_page("offer")
        press(page, "Create a passkey")
        page.wait_for_url("**/today")
        page.goto(f"{address}/people/passkeys")
        press(page, "Create a passkey")
        expect(page.get_by_role("alert")).to_contain_text("already has one of your passkeys")
        check_page("own-passkeys")

        context.clear_cookies()
        page.goto(f"{address}/people")
        check_page("sign-in")
        page.get_by_label("Email address").fill(EVE)
        press(page, "Email me a link")
        page.goto(read_link(engine, EVE))
        press(page, "Sign in")
        expect(page.locator("#sign-in-again")).to_be_in_viewport()
        check_page("restricted")
        press(page, "Send invitation")
        expect(page.get_by_role("alert")).to_contain_text("need your passkey")
        check_page("needs-passkey")
        press(page, "Sign in with a passkey")
        expect(page).to_have_url(f"{address}/people")

        page.get_by_label("Email address").fill(MAX)
        page.locator("#invite").get_by_label("Billing").check()
        press(page, "Send invitation")
        expect(page.locator("#link")).to_contain_text(f"{address}/sign-in/link#signin")
        check_page("link")
        page.reload()
        expect(page.get_by_text("No passkey yet")).to_be_visible()
        assert "link#" not in page.content()
        page.get_by_text("Sign-in link and passkeys").first.click()
        check_page("people")

        page.get_by_role("link", name="Your passkeys").click()
        press(page, "Remove Work laptop")
        expect(page.locator("#notice")).to_contain_text("Passkey removed.")
        context.clear_cookies()
        page.goto(f"{address}/people")
        press(page, "Sign in with a passkey")
        expect(page.get_by_role("alert")).to_contain_text("not accepted")
        recognise_user(False)
        press(page, "Sign in with a passkey")
        expect(page.get_by_text("That was cancelled")).to_be_visible()

        page.get_by_label("Email address").fill(MAX)
        press(page, "Email me a link")
        page.goto(read_link(engine, MAX))
        press(page, "Sign in")
        page.get_by_role("link", name="Your passkeys").click()
        page.get_by_role("link", name="Use a passkey").click()
        expect(page.get_by_role("alert")).to_contain_text("you have none yet")
        check_page("needs-link")


def test_a_credential_without_its_json_helper_works_too(browser, console):
    with browser.new_context(locale="en-GB") as context:
        context.add_init_script("delete PublicKeyCredential.prototype.toJSON")
        page, _ = open_page(context)
        page.goto(link_of_new_admin())
        press(page, "Sign in")
        press(page, "Create a passkey")
        page.wait_for_url("**/today")
        context.clear_cookies()
        page.goto(f"{console[0]}/people")
        press(page, "Sign in with a passkey")
        expect(page.get_by_text("Passkeys: Passkey")).to_be_visible()
