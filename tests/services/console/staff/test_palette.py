"""The command palette, whatever its searches do."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from fastapi import FastAPI
from structlog.testing import capture_logs

from garant.choices import LANGUAGES
from services.console.staff.screen import find_screens
from shared.locales.locale import read_translations
from tests.cli.kit.commands import serve_api
from tests.kit.databases import SetClock
from tests.kit.waiting import WITHIN_S
from tests.services.console.kit.console import new_console, sign_in

INCIDENT = {
    "incident": "I-1",
    "title": {"de": "Störung in Zürich"},
    "status": "investigating",
    "components": [],
    "opened_at": "2026-01-15T12:00:00.000Z",
    "resolved_at": None,
}


@pytest.fixture
def browser_without_services(tmp_path, clean_environment):
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "t" * 40)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser)
    return browser


@pytest.fixture
def console(browser_without_services):
    """A console whose only service is a status page with an incident."""
    status = FastAPI()
    status.get("/incidents")(lambda: [INCIDENT])
    status.get("/{other}")(lambda: [])
    with serve_api(status, "status"):
        yield browser_without_services


def test_a_search_has_the_texts_of_its_screen(console):
    for language in LANGUAGES:
        page = console.get("/search?q=Störung", headers={"Accept-Language": language}).text
        texts = read_translations("services.console", "templates/status-page", language)
        assert f"<span>Störung in Zürich</span><small>{texts['status_investigating']}</small>" in page


def test_a_search_that_fails_is_logged_and_named_and_the_others_go_on(console, monkeypatch):
    system = next(one for one in find_screens() if one.name == "system")
    monkeypatch.setattr(system, "searches", [lambda _request, _text: 1 / 0])
    with capture_logs() as logs:
        page = console.get("/search?q=Störung").text

    assert "Störung in Zürich" in page
    missing = page.partition("Search is currently unavailable for")[2]
    assert "System" in missing
    assert "Tickets" in missing  # its service is away
    assert "Incidents" not in missing
    assert [one["screen"] for one in logs if one["event"] == "console.search.failed"] == ["system"]


def test_a_service_that_is_away_is_not_taken_for_nothing_found(browser_without_services):
    page = browser_without_services.get("/search?q=Störung").text
    assert "Incidents" in page.partition("Search is currently unavailable for")[2]
    assert "No results" not in page


def test_calls_that_make_calls_need_no_free_thread(console):
    calls = console.app.state.console.calls = ThreadPoolExecutor(1)
    with ThreadPoolExecutor(1) as person:
        try:
            page = person.submit(console.get, "/search?q=Störung").result(WITHIN_S).text
        finally:
            calls.shutdown(wait=False, cancel_futures=True)
    assert "Störung in Zürich" in page
