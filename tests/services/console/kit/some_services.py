"""Pages of a console that reaches only some of the services."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import pytest
from playwright.sync_api import Browser, Page

from garant.client import SUPPORT
from services.billing.api import build_api
from services.billing.tables import BRANDS
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.services.billing.kit.basics import DEFAULT_RULES, billing_database
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import serve_terms


def open_page(browser: Browser, address: str, path: str) -> Page:
    """A page as Bruno sees it. Only billing runs here, of which `signed_in` would complain."""
    page = browser.new_page(base_url=address, locale="en-GB")
    page.goto("/")
    page.get_by_role("button", name="Bruno").click()
    page.wait_for_url("**/today")
    page.goto(path)
    return page


@contextmanager
def others_away() -> Iterator[dict[str, str]]:
    """The console's settings for the other services, which Today asks too."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        away = {"URL": f"http://127.0.0.1:{closed.getsockname()[1]}", "TOKEN": TOKEN}
        yield {f"GARANT_{one}_{name}": away[name] for one in ("SLA", "SUPPORT", "STATUS") for name in away}


@pytest.fixture
def databases(tmp_path, clean_environment):
    """Those of billing and support, whose APIs run beside the one for terms."""
    clean_environment.setenv("GARANT_SLA_URL", "http://127.0.0.1:1")
    with (
        billing_database("sqlite", tmp_path) as billing,
        support_database("sqlite", tmp_path) as support,
        serve_api(build_support_api(support, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
        serve_terms(tmp_path),
    ):
        copy = partial(BRANDS.copy, billing, PeerClient(SUPPORT.url, lambda: TOKEN, ""))
        with serve_api(
            build_api(billing, DEFAULT_RULES, TOKEN, wall_clock, list, list, copy_profile=copy), "billing"
        ):
            yield billing, support
