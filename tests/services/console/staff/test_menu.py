"""The menu, its tabs and the command palette show what the installation uses."""

from typing import get_args

import pytest
from lxml import html

from services.console.staff.request import RequestContext
from shared.profile.features import Feature
from tests.kit.databases import SetClock
from tests.services.console.kit.console import new_console, sign_in

MENU, TABS = "//nav[@id='menu']//li/a/span/text()", "//nav[@class='sections']/a/text()"


@pytest.fixture
def visit(tmp_path, clean_environment):
    """`visit(path, *features)` opens a page of a console whose services are away."""
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "t" * 40)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser)

    def visit(path, *features):
        clean_environment.setattr(RequestContext, "uses", lambda _, feature: feature in features)
        return html.fromstring(browser.get(path).text)

    return visit


def test_the_menu_has_at_most_eight_entries(visit):
    assert ", ".join(visit("/today", *get_args(Feature)).xpath(MENU)) == (
        "Today, Incidents, Tickets, Targets, Customers, Credits and invoices, Reports, Settings"
    )
    assert ", ".join(visit("/today", "uptime").xpath(MENU)) == (
        "Today, Incidents, Targets, Customers, Credits, Reports, Settings"
    )


@pytest.mark.parametrize(
    ("path", "features", "tabs"),
    [
        ("/targets", ["uptime"], ["Targets", "Error budgets", "Locations"]),
        ("/targets", [], ["Targets", "Locations"]),
        ("/credits", ["invoicing", "invoices"], ["Credits", "Invoices"]),
        ("/credits", ["invoices"], ["Credits", "Invoices"]),
        ("/credits", [], ["Credits", "To deduct"]),
        ("/credits", ["invoicing"], []),
        ("/invoices", ["invoicing"], ["Credits", "Invoices"]),
    ],
)
def test_the_tabs_follow_the_features(visit, path, features, tabs):
    assert visit(path, *features).xpath(TABS) == tabs


def test_a_page_marks_its_entry_and_its_tab_even_if_they_are_unused(visit):
    for path, marked in {
        "/tickets": ["/tickets"],
        "/system": ["/settings", "/system"],
        "/system/seller": ["/settings", "/system/seller"],
        "/locations/paris/change": ["/targets", "/locations"],
    }.items():
        assert visit(path).xpath("//nav[not(@class='tabs')]//a[@aria-current='page']/@href") == marked


def test_the_palette_finds_tabs_and_leaves_out_unused_screens(visit):
    assert visit("/search?q=mail and access").xpath("//a/@href") == ["/system/mailbox"]
    assert visit("/search?q=tickets", "tickets").xpath("//a/@href") == ["/tickets"]
    assert "Tickets" not in visit("/search?q=tickets").text_content()


def test_unused_screens_keep_their_shortcuts(visit):
    keys = visit("/today", "invoicing").xpath("//nav[@id='menu']//a/@data-key")
    assert sorted(keys) == [f"g {letter}" for letter in "abcdeilmnoprstuy"]
