"""What must hold in the console of the demonstration. The test of its history calls it, to save a second
installation."""

from __future__ import annotations

import re
from itertools import product
from pathlib import Path
from urllib.parse import quote

import httpx2 as httpx

from cli.local.ports import HOST
from garant.choices import LANGUAGES
from garant.client import BILLING, STATUS, SUPPORT
from services.console.people import LOCAL_PEOPLE
from shared.pages.credits.explanation import address_of
from tests.kit.garant_up import garant_in
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.console import OWN, form_token
from tests.services.console.kit.crawler import Page, crawl, find_route, signed_in_client


def portal_address(environment: dict[str, str]) -> str:
    return f"http://{HOST}:{environment['GARANT_PORTAL_PORT']}"


def ask_for_link(environment: dict[str, str]) -> str:
    """The link to the portal for the contact whom `garant up` names, read with the command that it prints."""
    printed = Path(f"{environment['GARANT_HOME']}.output").read_text()
    command = re.findall(r"garant (demo inbox \S+)", printed)[0].split()
    form = f"{portal_address(environment)}/sign-in"
    httpx.post(form, data={"address": command[-1]}, headers=OWN, timeout=WITHIN_S).raise_for_status()
    return str(eventually(lambda: re.search(r"http\S+/sign-in\S+", garant_in(environment)(*command)))[0])


def check_links_and_searches(address):
    """No link is dead and no page fails, for anybody in any language, and the searches find what there is."""
    links, problems = crawl(address, ["backerei", "2", "%_\\(ü"])
    assert problems == [], problems
    assert {
        "/budgets",
        "/credits/{credit:path}",
        "/customers/{account}/contacts/{contact}",
        "/invoices/{number}/pdf",
        "/locations",
        "/locations/new",
        "/status-page/incidents/{incident}",
        "/targets/{target}/change",
        "/terms/versions/{version}",
        "/tickets/{ticket}/work/{entry}",
    } <= {find_route(link) for link in links}
    _check_searches(address)
    _check_import_preview(address)


def _check_searches(address):
    (incident,) = STATUS.get("/incidents")
    (held,) = BILLING.get("/held")
    (ticket,) = SUPPORT.get("/tickets", q="Unterschrift")
    invoice = BILLING.get("/invoices", account="baeckerei-aeschbacher", newest_first=True)[0]["number"]
    expected = {
        "/search?q=backerei": "/customers/baeckerei-aeschbacher",
        "/search?q=BÄCKEREI aesch": "/customers/baeckerei-aeschbacher",
        "/search?q=cloud zuerich": "/targets/cloud-zurich",
        "/search?q=unterschrift": f"/tickets/{ticket['ticket']}",
        f"/search?q={invoice}": f"/invoices/{invoice}",
        f"/search?q={held['account']}": address_of(held["credit"]),
        "/customers?q=backerei": "/customers/baeckerei-aeschbacher",
        "/invoices?q=backerei": f"/invoices/{invoice}",
        "/targets?q=CLOUD ZURICH": "/targets/cloud-zurich",
    }
    for number, (person, language) in enumerate(product(LOCAL_PEOPLE, LANGUAGES)):
        title = quote(incident["title"][language].upper())
        searches = {f"/search?q={title}": f"/status-page/incidents/{incident['incident']}"}
        with signed_in_client(address, person.id, language) as client:
            # Every fifth: each person and each language once.
            for search, link in (searches | (expected if number % 5 == 0 else {})).items():
                assert link in Page(client.get(search).text).links, (search, person.id, language)


def _check_import_preview(address):
    """A second subscription to the target that was down for over a day would earn a credit, too."""
    page, (held,) = "/customers/subscriptions/import", BILLING.get("/held")
    starts_on = BILLING.get(f"/subscriptions/{held['subscription']}")["starts_on"]
    file = f"subscription,account,price,term,starts_on,target\nS-1,A-1,365,year,{starts_on},walser-dispo"
    with signed_in_client(address, "bruno", "en") as client:
        sent = {"form": form_token(client.get(page).text), "currency": "CHF"}
        preview = client.post(page, data=sent, files={"file": ("customers.csv", file)}).text
    assert "Outage on" in preview.partition('id="credit-preview"')[2]
