"""The page that stands in for the console and the portal while the demonstration is prepared."""

from __future__ import annotations

import pytest
from starlette.testclient import TestClient

from garant.choices import LANGUAGES
from services.console import app as console
from services.console.settings import ConsoleSettings
from services.portal import app as portal
from services.portal.settings import PortalSettings
from shared.runtime.demonstration import PROGRESS_FILE, STEPS


@pytest.mark.parametrize(("service", "settings"), [(console, ConsoleSettings), (portal, PortalSettings)])
def test_every_address_shows_the_progress_until_it_has_ended(service, settings, tmp_path, monkeypatch):
    progress = tmp_path / "progress"
    monkeypatch.setenv(PROGRESS_FILE, str(progress))
    app = service.build_app(settings(), tmp_path)
    client = TestClient(app, "http://127.0.0.1", client=("127.0.0.1", 1), follow_redirects=False)
    pages = set()
    for step in STEPS:
        progress.write_text(step)
        for language in LANGUAGES:
            response = client.get("/tickets", headers={"Accept-Language": language})
            assert (response.status_code, response.headers["Refresh"]) == (503, "1")
            pages.add(response.text)
    assert len(pages) == len(STEPS) * len(LANGUAGES)
    assert any("Calcul des avoirs" in page for page in pages)
    assert [client.get(path).status_code for path in ("/ready", "/static/console.css")] == [200, 200]

    progress.unlink()
    assert "Refresh" not in client.get("/tickets").headers
