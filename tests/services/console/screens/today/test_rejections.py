"""Rejected events stand on the Today of those who can put them right, until one of them resolves them."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Page, expect

from garant.client import SUPPORT
from garant.events import MaintenanceCancelled, Source
from garant.events.codec import encode
from services.support.api import build_api
from services.support.installation.rejections.rejection import describe_rejection
from services.support.installation.rejections.store import store_rejections
from services.support.settings import SupportSettings
from shared.database import wall_clock
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.garant_up import garant_in
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.support.kit.basics import support_database

TOPICS = ("subscription.events", "ticket.events", "terms.events", "uptime.changes", "probe.results")


@pytest.fixture
def console(tmp_path, clean_environment):
    """A console beside support, which has a rejection of each of TOPICS, numbered from 1."""
    for name in ("SLA", "BILLING", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "none")
    event = b'{"type":"<b>Sung</b>","account":"A&1"}'
    with support_database("sqlite", tmp_path) as engine:
        found = [describe_rejection("rejected", event, Source(one, 0, 0), "why", 0) for one in TOPICS]
        store_rejections(engine, found, {})
        with serve_api(build_api(engine, SupportSettings(), TOKEN, wall_clock, list, list), "support"):
            yield new_console(tmp_path, SetClock())


def shown(console, person):
    sign_in(console, person)
    return [int(number) for number in re.findall(r'<li id="rejection-(\d+)"', console.get("/today").text)]


def test_people_see_what_they_can_put_right(console) -> None:
    seen = {person: shown(console, person) for person in ("anna", "bruno", "aude", "olga")}
    assert seen == {"anna": [2], "bruno": [1, 3], "aude": [], "olga": [1, 2, 3, 4, 5]}
    page = console.get("/today").text
    assert "&lt;b&gt;Sung&lt;/b&gt; was rejected" in page
    assert 'href="/customers?q=A%261"' in page


def test_an_auditor_resolves_nothing_and_others_do_it_for_everybody(console) -> None:
    for person, status in (("aude", 403), ("anna", 303)):
        sign_in(console, person)
        form = {"form": form_token(console.get("/today").text)}
        assert console.post("/today/rejections/2/resolve", data=form).status_code == status
    assert shown(console, "olga") == [1, 3, 4, 5]
    assert [one["resolved_by"] for one in SUPPORT.get("/rejections", state="resolved")] == ["anna"]


def test_a_rejection_appears_by_itself_once_and_is_resolved(olga: Page, installation, tmp_path) -> None:
    file = tmp_path / "events.jsonl"
    file.write_bytes(encode(MaintenanceCancelled("shop", "M-1", wall_clock())))
    garant_in(installation)("publish", str(file))

    row = olga.get_by_role("listitem").filter(has_text="MaintenanceCancelled was rejected")
    expect(row).to_contain_text("Maintenance M-1 of target shop was never announced")
    assert find_accessibility_problems(olga) == []
    row.get_by_role("button", name="Mark as resolved").click()
    expect(row).to_have_count(0)
    assert [one["target"] for one in SUPPORT.get("/rejections", state="resolved")] == ["shop"]
