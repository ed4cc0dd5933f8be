"""The emails to customers are switched in the console and on the command line, and System shows how."""

from services.billing.api import build_api
from services.billing.tables import BILLING_DATABASE
from tests.cli.kit.commands import TOKEN, garant, garant_json, serve_api
from tests.kit.databases import migrated_database
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.statement_services import closed_port
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.status.kit.basics import clock


def test_the_page_and_the_command_set_the_same_switches(tmp_path, clean_environment):
    with (
        migrated_database("sqlite", tmp_path, BILLING_DATABASE) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock(), list, list), "billing"),
        closed_port() as nowhere,
    ):
        for service in ("SLA", "SUPPORT", "STATUS"):
            clean_environment.setenv(f"GARANT_{service}_URL", nowhere)
        browser = new_console(tmp_path, clock())
        sign_in(browser, "bruno")
        form = {"form": form_token(browser.get("/system/emails").text), "credits": "on"}
        browser.post("/system/emails", data=form)
        switches = garant_json("customer emails")
        assert (switches["statements"]["on"], switches["credits"]["on"]) == (False, True)
        assert switches["statements"]["author"] == "bruno"

        garant("customer emails --statements on --credits off")
        page = browser.get("/system/emails").text
        assert 'name="statements" checked' in page
        assert 'name="credits">' in page
