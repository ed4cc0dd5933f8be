"""The console gives the lines for mail, sign-in and portal, and tests them on a click."""

from __future__ import annotations

import os
from contextlib import ExitStack

import pytest
import yaml
from lxml import html

from cli.local.ports import HOST, free_port
from cli.server.compose.settings import ComposeSettings
from garant.client.support.setup import GET_SETUP
from services.console.screens.system.connections import find_missing, write_lines
from services.console.settings import ConsoleSettings
from services.portal.app import build_app as build_portal
from services.portal.settings import PortalSettings
from services.support.settings import SupportSettings
from shared.runtime.settings_file import read_settings_file
from tests.cli.kit.commands import serve_api as serve_app
from tests.kit.databases import SetClock
from tests.kit.source_files import ROOT
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.support_alone import NOTHING, use_support_alone
from tests.services.support.kit.basics import serve_api, support_database

MISSING = find_missing(GET_SETUP.read(NOTHING), ConsoleSettings.model_construct())


@pytest.fixture
def open_console(tmp_path, clean_environment):
    """`open_console(support's settings, the console's)`: a browser at a console beside support's API."""
    with ExitStack() as stack:
        engine = stack.enter_context(support_database("sqlite", tmp_path))

        def open_console(support=None, person="olga", **settings):
            url = stack.enter_context(serve_api(engine, SetClock(), SupportSettings(**support or {})))
            use_support_alone(clean_environment, url)
            sign_in(browser := new_console(tmp_path, SetClock(), **settings), person)
            return browser

        yield open_console


def click(browser, part):
    sent = {"form": form_token(browser.get("/system/mailbox").text), "part": part}
    return html.fromstring(browser.post("/system/mailbox", data=sent).text).xpath("string(//*[@data-once])")


def test_the_variables_set_up_all_that_is_missing(tmp_path, clean_environment):
    (file := tmp_path / "garant.env").write_text(
        "\n".join(write_lines(one, "local") for one in MISSING.values())
    )
    for name, value in read_settings_file(file).items():
        clean_environment.setenv(name, value)
    support, console = SupportSettings(), ConsoleSettings()
    console.check_sign_in()
    assert {support.mailbox().password, support.relay().password} == {"..."}
    assert support.verifies_senders()
    assert console.email_sign_in
    assert support.console_url == console.url
    assert PortalSettings().secure
    clean_environment.setenv(*write_lines(["portal"], "compose").split("="))
    assert ComposeSettings().list_addresses()["portal"] == "https://my.example.com"


@pytest.mark.parametrize("part", MISSING)
def test_the_chart_has_the_values(part):
    def compare(pasted, known):
        for name, value in pasted.items():
            assert not known or type(value) is type(known[name]), name
            if isinstance(value, dict):
                compare(value, known[name])

    values = yaml.safe_load((ROOT / "deploy/chart/values.yaml").read_text())
    compare(yaml.safe_load(write_lines(MISSING[part], "chart")), values)


def test_only_what_is_missing_has_lines():
    setup = GET_SETUP.read(NOTHING | {"address": "a@vendor.example", "sends": True, "receives": True})
    assert find_missing(setup, None) == {"sends": [], "receives": ["senders"], "sign_in": [], "portal": []}


@pytest.mark.parametrize(
    ("variables", "texts"),
    [
        ({"GARANT_IN_COMPOSE": "false"}, ["garant.env", "stop Garant", "GARANT_PORTAL_PUBLIC_URL="]),
        ({"GARANT_PUBLIC_APART": "true"}, ["garant.env", "systemctl restart"]),
        ({"GARANT_PUBLIC_APART": "true", "GARANT_IN_COMPOSE": "true"}, ["compose up", "GARANT_DOMAIN="]),
        ({"KUBERNETES_SERVICE_HOST": HOST}, ["helm upgrade", "imap-password", "kubectl exec"]),
    ],
)
def test_the_page_suits_the_way_in_which_garant_runs(open_console, clean_environment, variables, texts):
    clean_environment.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    for name, value in variables.items():
        clean_environment.setenv(name, value)
    page = open_console().get("/system/mailbox").text
    assert [text for text in texts if text not in page] == []
    assert len(html.fromstring(page).xpath("//main//button[not(@class)]")) == 1


def test_a_test_says_that_settings_are_missing_and_needs_a_role(open_console):
    browser = open_console()
    for part in MISSING:
        assert "doesn’t have these settings yet" in click(browser, part)
    browser = open_console(person="anna")
    sent = {"form": form_token(browser.get("/system/mailbox").text), "part": "sends"}
    assert browser.post("/system/mailbox", data=sent).status_code == 403


def test_each_mail_server_is_tried_alone(open_console):
    closed = {"smtp_host": HOST, "smtp_port": free_port(), "imap_host": HOST, "imap_port": free_port()}
    browser = open_console(closed | {"address": "a@vendor.example", "imap_password": "p"})
    for part, verdict, other in (("sends", "can’t send email", "IMAP"), ("receives", "can’t read", "SMTP")):
        result = click(browser, part)
        assert verdict in result
        assert other not in result


def test_the_portal_must_answer_at_the_address_of_the_links(open_console, start_console, tmp_path):
    def result(url, linked=None):
        return click(open_console({"portal_url": linked or url}, portal_url=url), "portal")

    closed = f"http://{HOST}:{free_port()}"
    assert f"GARANT_SUPPORT_PORTAL_URL={closed}" in result(closed, linked=f"{closed}/old")
    assert f"can’t reach {closed}" in result(closed)
    assert "Check where your proxy forwards it" in result(start_console())
    with serve_app(build_portal(PortalSettings(), tmp_path), "portal"):
        assert "Set up outgoing mail" in result(os.environ["GARANT_PORTAL_URL"])
