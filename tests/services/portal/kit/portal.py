"""A portal of a test's own. It calls the services that the environment names."""

from __future__ import annotations

import re

from fastapi.testclient import TestClient
from sqlalchemy import delete

from garant.home import home_folder
from services.portal.app import build_app
from services.portal.customer_request import read_session
from services.portal.sessions import Contact, Session
from services.portal.settings import PortalSettings
from services.support.mail.reading.parse_email import parse_email
from services.support.tables import outgoing_emails
from shared.database import wall_clock, write_transaction
from tests.kit.waiting import eventually
from tests.services.console.kit.console import OWN


def portal_app(account=None, language="en", clock=wall_clock, **settings):
    """A new portal with the token of the environment. With `account`, whoever asks is a contact of that
    account, and support is not asked."""
    app = build_app(PortalSettings(**settings), home_folder(), clock)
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


def read_link(engine, address):
    """The link that waits in support's outbox for `address`. It is taken out, as if it had been sent."""
    c = outgoing_emails.c
    waiting = delete(outgoing_emails).where(c.recipient == address, c.purpose == "sign-in").returning(c.data)

    def take():
        with write_transaction(engine) as connection:
            return connection.scalar(waiting)

    return re.search(r"http\S+", parse_email(eventually(take)).text)[0]


def sign_in(portal, engine, address, after="/"):
    """Asks for a link and uses it; `engine` is support's database. Returns the last answer."""
    assert portal.post("/sign-in", data={"address": address, "after": after}).status_code == 200
    answer = portal.post("/sign-in/link", data={"link": read_link(engine, address)})
    assert answer.status_code == 303
    return answer
