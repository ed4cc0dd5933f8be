"""A portal of a test's own. It calls the services that the environment names."""

from __future__ import annotations

from fastapi.testclient import TestClient

from services.console.portal.app import build_app
from services.console.portal.customer_request import read_session
from services.console.portal.sessions import Contact, Session
from services.console.portal.settings import PortalSettings
from shared.database import wall_clock
from shared.private_files import home_folder
from shared.settings import KafkaSettings
from tests.console.console import OWN


def portal_app(account=None, language="en", clock=wall_clock, **settings):
    """A new portal with the token of the environment. With `account`, whoever asks is a contact of that
    account, and support is not asked."""
    app = build_app(PortalSettings(**settings), KafkaSettings(), home_folder(), clock)
    if account is not None:
        session = Session("s" * 43, Contact("eva", account, "Eva Muster", language))
        app.dependency_overrides[read_session] = lambda: session
    return app


def new_portal(account=None, language="en", clock=wall_clock, **settings):
    """A browser at a `portal_app`."""
    app = portal_app(account, language, clock, **settings)
    return TestClient(
        app, settings.get("public_url", "http://127.0.0.1"), follow_redirects=False, headers=OWN
    )
