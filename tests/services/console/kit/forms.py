"""Reads a form of the console as a browser would."""

from functools import partial
from html.parser import HTMLParser

import pytest
from msgspec import structs

from garant.client import SUPPORT
from services.billing.api import build_api
from services.billing.tables import BRANDS
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.terms.drafts.shapes import shape_terms
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import DEFAULT_RULES, billing_database
from tests.services.console.kit.console import new_console, sign_in
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import serve_terms


class Form(HTMLParser):
    """The last form in a page's content: the names that are `shown`, and the `values` that it would send."""

    def __init__(self, page):
        super().__init__()
        self.feed(page.text.partition("</main>")[0])

    def handle_starttag(self, tag, attributes):
        one = dict(attributes)
        if tag == "form":
            self.action, self.shown, self.values = one.get("action"), set(), {}
        elif tag == "option" and "selected" in one:
            self.values[self.name] = one["value"]
        elif tag in ("input", "select", "textarea") and "name" in one:
            self.name = one["name"]
            if one.get("type") != "hidden":
                self.shown.add(self.name)
            if one.get("type") not in ("checkbox", "radio") or "checked" in one:
                self.values[self.name] = one.get("value", "")

    def send(self, console, **typed):
        return console.post(self.action, data=self.values | typed)


@pytest.fixture
def console(tmp_path, clean_environment, request):
    """The console of a vendor that promises only uptime and invoices elsewhere, unless a test gives rules."""
    rules = structs.replace(DEFAULT_RULES, **getattr(request, "param", {"credits_only": True}))
    clean_environment.setenv("GARANT_SLA_URL", "http://127.0.0.1:1")
    with (
        billing_database("sqlite", tmp_path) as billing,
        support_database("sqlite", tmp_path) as support,
        serve_api(build_support_api(support, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
        serve_terms(tmp_path),
    ):
        copy = partial(BRANDS.copy, billing, PeerClient(SUPPORT.url, lambda: TOKEN, ""))
        api = build_api(billing, rules, TOKEN, wall_clock, list, list, copy_profile=copy)
        with serve_api(api, "billing"):
            store_terms(billing, shape_terms("simple"))
            if rules.credits_only:
                garant("settings set --country GB --currency GBP --language en --languages en")
            sign_in(browser := new_console(tmp_path, wall_clock, local_staff="vera"), "vera")
            browser.billing = billing
            yield browser
