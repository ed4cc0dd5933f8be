"""Opens and reads the portal's pages."""

import os
import re
from contextlib import contextmanager

import pytest
from markupsafe import Markup

from tests.cli.kit.commands import serve_api
from tests.services.portal.kit.portal import new_portal, portal_app
from tests.services.portal.kit.portal_services import portal_services


def words(html):
    return Markup(html.replace("<", " <")).striptags()  # noqa: S704


def in_view(html):
    """The words that a customer reads without a click."""
    return words(re.sub(r"(?s)</summary>.*?</details>", "", html))


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("portal")) as running:
        yield running


@pytest.fixture
def read(services):
    """`read(path, account)`: the words of a page."""
    portals = {}

    def read_page(path, account="A-1", status=200):
        if account not in portals:
            portals[account] = new_portal(account, clock=services.clock)
        answer = portals[account].get(path)
        assert answer.status_code == status
        return " ".join(re.sub(r"<[^>]*>", " ", answer.text.partition("<main")[2]).split())

    return read_page


@contextmanager
def browsing(browser, services):
    """The browser of Anna of A-1. It fails where a script does, or the policy forbids something."""
    with serve_api(portal_app("A-1", clock=services.clock), "portal"):
        context, complaints = browser.new_context(base_url=os.environ["GARANT_PORTAL_URL"]), []
        page = context.new_page()
        page.on("pageerror", lambda error: complaints.append(str(error)))
        page.on("console", lambda one: "Policy" in one.text and complaints.append(one.text))
        yield page
        context.close()
    assert [one for one in complaints if "Transition was" not in one] == []


@pytest.fixture
def unexplained(monkeypatch):
    """The explanations of this test never come."""
    monkeypatch.setattr(
        "services.audit.explanations.credit_explanations.explain_progressively", lambda *_: ()
    )
