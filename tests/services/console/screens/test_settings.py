"""The Settings screen, and how what it saves reaches the portal and the other services."""

import asyncio
import re

import pytest

from garant.choices import LANGUAGES
from garant.client import STATUS, SUPPORT, ServiceClient
from garant.client.status.webhooks import LIST_WEBHOOKS
from garant.client.support.profile import GET_PROFILE
from services.status.api import build_api as status_api
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE
from services.status.tables import BRANDS
from services.support.api import build_api
from services.support.settings import SupportSettings
from shared.database import read_transaction
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import migrated_database
from tests.kit.logos import BRAND, draw_logo, save
from tests.services.billing.kit.statement_services import closed_port
from tests.services.console.kit.console import form_token, new_console, open_form, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.status.kit.basics import clock
from tests.services.status.kit.projected_page import page_config
from tests.services.support.kit.basics import support_database

FIELDS = {"company": "Acme", "product": "Acme", "colour": "FF8800", "language": "it"}
FIELDS |= {f"offer-{one}": "on" for one in LANGUAGES}


@pytest.fixture
def nowhere():
    with closed_port() as url:
        yield url


@pytest.fixture
def status(tmp_path, clean_environment, nowhere):
    """The status service's database, while its API and support's answer."""
    config, rules = page_config({"app": ["a"]}), AddressRules(True, True)
    for name, value in {"HOME": str(tmp_path), "SLA_URL": nowhere, "BILLING_URL": nowhere}.items():
        clean_environment.setenv(f"GARANT_{name}", value)
    with (
        support_database("sqlite", tmp_path) as support,
        migrated_database("sqlite", tmp_path, DATABASE) as engine,
        serve_api(build_api(support, SupportSettings(), TOKEN, clock(), list, list), "support"),
        serve_api(status_api(engine, TOKEN, clock(), lambda: config, rules, list, list), "status"),
    ):
        yield engine


@pytest.fixture
def console(status, tmp_path):
    browser = new_console(tmp_path, clock())
    sign_in(browser, "ida")
    return browser


def post(console, path="", logo=None, **fields):
    data = {"form": form_token(console.get("/settings").text), **fields}
    return console.post(f"/settings{path}", data=data, files=logo and {"logo_file": ("a.png", logo)})


@pytest.mark.slow
async def test_the_brand_reaches_portal_and_status_and_outlasts_support(console, status, nowhere):
    assert 'aria-describedby="field-logo-error"' in post(console, logo=b"<svg/>", **FIELDS).text
    assert "hexadecimal" in post(console, **FIELDS | {"colour": "red"}).text
    assert "Enter a currency code" in post(console, **FIELDS | {"currency": "gold"}).text
    assert post(console, logo=save(draw_logo()), **FIELDS).status_code == 303
    post(console, **FIELDS)  # keeps the logo
    portal = new_portal()
    files = re.findall(r'/static/brand/[^"]+', portal.get("/sign-in").text)
    assert "--link" in portal.get(files[0]).text
    assert portal.get(files[1]).content == console.get("/settings/logo").content
    for url in (SUPPORT.url, SUPPORT.url, nowhere):
        asked = asyncio.Event()
        task = asyncio.create_task(BRANDS.follow(status, PeerClient(url, lambda: TOKEN, ""), asked.set))
        await asked.wait()
        task.cancel()
    with read_transaction(status) as connection:
        assert (BRANDS.read(connection), BRANDS.current_version(connection)) == (BRAND, 1)
    post(console, remove_logo="on", **FIELDS)
    assert console.get("/settings/logo").status_code == 404


@pytest.mark.slow
def test_the_portal_offers_the_vendors_languages_and_says_its_name_once(console):
    def sign_in_page():
        return new_portal().get("/sign-in", headers={"Accept-Language": "fr"}).text

    def offered():
        return re.findall(r'name="language" value="(..)"', sign_in_page())

    assert offered() == list(LANGUAGES)
    answers = {
        "company": "Acme",
        "country": "DE",
        "currency": "EUR",
        "zone": "Europe/Berlin",
        "language": "de",
    }
    console.post("/today/region", data={"form": form_token(console.get("/settings").text), **answers})
    assert offered() == []
    assert '<html lang="de' in sign_in_page()
    assert re.findall(r'name="offer-(..)" checked', console.get("/settings").text) == ["de"]
    assert "Choose at least one language" in post(console, company="Acme").text
    post(console, logo=save(draw_logo()), company="Acme", language="de", **{"offer-en": "on"})
    assert offered() == ["de", "en"]
    assert sign_in_page().partition("<body")[2].count("Acme") == 1


@pytest.mark.parametrize("form", [{}, {"HX-Request": "true", "HX-Boosted": "true"}])
def test_a_background_request_that_overtakes_a_redirect_leaves_it_the_notice(console, form):
    post(console, **FIELDS)
    requests = {"HX-Request": "true"}, form, form
    shown = ['id="notice"' in console.get("/settings", headers=headers).text for headers in requests]
    assert shown == [False, True, False]


def test_only_admins_manage_chats_and_nobody_sees_their_addresses(console, nowhere):
    post(console, "/chats", url=f"{nowhere}/hush", ticket="on")
    [chat] = STATUS.call(LIST_WEBHOOKS)
    assert (chat.format, chat.alerts, chat.announcements) == ("slack", ["ticket"], False)
    post(console, f"/chats/{chat.hook}/test")
    page = console.get("/settings").text
    assert "Sending" in page
    assert "hush" not in page
    sign_in(console, "olga")
    assert "Only admins" in console.get("/settings").text
    for path in ("", "/chats", f"/chats/{chat.hook}/test", f"/chats/{chat.hook}/remove"):
        assert post(console, path).status_code == 403
    sign_in(console, "ida")
    post(console, f"/chats/{chat.hook}/remove")
    assert STATUS.call(LIST_WEBHOOKS) == []


def test_a_workflows_address_becomes_a_chat_in_teams(console, nowhere):
    url = f"{nowhere}/workflows/1/triggers/manual/paths/invoke?api-version=1"
    assert "has no signature" in post(console, "/chats", url=url, ticket="on").text
    post(console, "/chats", url=f"{url}&sig=hush", ticket="on")
    assert [chat.format for chat in STATUS.call(LIST_WEBHOOKS)] == ["teams"]
    page = console.get("/settings").text
    assert page.count("Send test") == 1
    assert "hush" not in page


def test_a_chat_with_all_alerts_also_gets_those_of_features_to_come(console, nowhere, monkeypatch):
    monkeypatch.setattr("services.console.lookups.features.KnownFeatures.read", lambda *_: ["uptime"])
    post(console, "/chats", url=f"{nowhere}/hush", target="on", budget="on", outage="on")
    assert "ticket" in STATUS.call(LIST_WEBHOOKS)[0].alerts
    assert "Urgent tickets" not in console.get("/settings").text


def test_announcements_are_written_in_the_vendors_languages(console):
    def languages(path):
        return sorted(re.findall(r'name="text-(\w+)"', console.get(f"/status-page/{path}").text))

    assert languages("incidents/new") == sorted(LANGUAGES)
    post(console, language="it", **{"offer-it": "on"})
    assert languages("incidents/new") == ["it"]
    assert 'value="it" checked' in console.get("/status-page/incidents/new").text


def test_reply_templates_are_offered_in_the_vendors_languages(console):
    def languages():
        return set(
            re.findall(r'data-insert="field-text" [^>]* lang="(\w+)"', console.get(f"/tickets/{ticket}").text)
        )

    texts = {language: {"title": language, "text": "Hello"} for language in LANGUAGES}
    SUPPORT.request("PUT", "/reply-templates/hello", {"texts": texts})
    SUPPORT.request(
        "PUT", "/contacts/C-1", {"account": "A-1", "addresses": ["anna@demo.example"], "language": "de"}
    )
    ticket = SUPPORT.post("/tickets", {"account": "A-1", "contact": "C-1", "severity": "serious"})["ticket"]
    post(console, language="it", **{"offer-it": "on", "offer-fr": "on"})
    sign_in(console, "anna")
    assert languages() == {"fr", "it"}
    form = console.get("/tickets/templates/hello").text
    assert sorted(re.findall(r'<section class="card" hidden lang="(\w\w)', form)) == ["de", "en"]


def test_a_chat_shows_the_alerts_that_were_picked_for_it_even_if_unused(console, nowhere, monkeypatch):
    post(console, "/chats", url=f"{nowhere}/hush", ticket="on")
    monkeypatch.setattr("services.console.lookups.features.KnownFeatures.read", lambda *_: ["uptime"])
    assert "Urgent tickets" in console.get("/settings").text


def test_settings_are_not_saved_while_the_stored_ones_cannot_be_read(console, monkeypatch):
    form, call = open_form(console, "/settings", "profile"), ServiceClient.call
    post(console, **FIELDS)

    def answer(client, endpoint, *args, **more):
        if endpoint is GET_PROFILE:
            with closed_port() as url, monkeypatch.context() as patch:
                patch.setenv("GARANT_SUPPORT_URL", url)
                return call(client, endpoint, *args, **more)
        return call(client, endpoint, *args, **more)

    monkeypatch.setattr(ServiceClient, "call", answer)
    assert console.post("/settings", data=form | {"product": "Shop"}).status_code == 503
    assert call(SUPPORT, GET_PROFILE).company == "Acme"
