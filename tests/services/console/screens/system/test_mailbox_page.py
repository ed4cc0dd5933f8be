"""Staff see how support logs in and which emails it skipped, in the console and with commands."""

from __future__ import annotations

import pytest
from click.testing import CliRunner
from sqlalchemy import insert

from cli.commands.email import app
from garant.time import MINUTE, parse_instant
from services.support.mail.sending.outbox import queue_email
from services.support.settings import SupportSettings
from services.support.tables import mailbox_backlog
from services.support.tickets.inbox.backlog.choose_emails import mailbox_name
from services.support.tickets.undelivered_replies import follow_replies
from shared.database import write_transaction
from tests.kit.databases import SetClock
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.support_alone import use_support_alone
from tests.services.support.kit.basics import (
    add_customers,
    api_client,
    open_ticket,
    serve_api,
    set_deadline,
    support_database,
)
from tests.services.support.kit.outgoing_emails import outgoing_email

SETTINGS = {"address": "help@vendor.example", "mail_provider": "microsoft", "oauth_client_id": "c"}


@pytest.fixture
def support(tmp_path, clean_environment):
    """Support's API alone: it connects to no mail server."""
    settings, at = SupportSettings(**SETTINGS), parse_instant("2025-03-04T10:00:00.000Z")
    email = {"mailbox": mailbox_name(settings), "uidvalidity": 1, "received_at": at}
    with support_database("sqlite", tmp_path) as engine, serve_api(engine, SetClock(), settings) as url:
        with write_transaction(engine) as connection:
            states = enumerate(["read", "read", "old", "answered", "waiting"])
            connection.execute(
                insert(mailbox_backlog), [email | {"uid": n, "state": one} for n, one in states]
            )
        use_support_alone(clean_environment, url)
        yield url


def test_the_page_names_provider_and_login_and_a_command_that_works(support, tmp_path):
    browser = new_console(tmp_path, SetClock())
    sign_in(browser)
    page = browser.get("/system/mailbox").text
    for text in ("Microsoft 365", "OAuth 2, client credentials", "Already read", "import --since 2025-03-04"):
        assert text in page
    assert "IMAP_PASSWORD" not in page

    def run(command):
        return CliRunner().invoke(app, command.split()).output

    assert run("import --since 2025-03-04 --read --dry-run") == "would import: 3 emails\n"
    assert run("import --since 2025-03-04") == "importing: 1 email\n"
    assert [line.split()[:2] for line in run("skipped").splitlines()[1:]] == [
        ["answered", "1"],
        ["read", "2"],
    ]


def test_staff_see_a_stuck_reply_and_emails_over_the_budget(tmp_path, clean_environment):
    settings, clock = SupportSettings(**SETTINGS, smtp_daily_limit=4), SetClock()
    with support_database("sqlite", tmp_path) as engine, serve_api(engine, clock, settings) as url:
        use_support_alone(clean_environment, url)
        add_customers(engine, clock)
        with api_client(url) as http:
            ticket = open_ticket(http, contact="C-1")
            http.post(f"/tickets/{ticket}/response", json={"text": "We are on it."}).raise_for_status()
        set_deadline(engine, ticket, None, None, response="met")
        with write_transaction(engine) as connection:
            for name in "abcde":
                queue_email(connection, name, "status-incident", outgoing_email(name))
        browser = new_console(tmp_path, clock)
        sign_in(browser)
        stuck = "Reply to anna@demo.example hasn’t been sent yet"
        assert stuck not in browser.get("/today").text
        clock.now += 5 * MINUTE
        today = browser.get("/today").text
        assert stuck in today
        assert "daily sending limit: 2" in today
        assert "Waiting now: 2." in browser.get("/system/mailbox").text
        follow_replies(engine, clock)
        for page in (f"/tickets/{ticket}", "/today"):
            assert "reply not sent yet" in browser.get(page).text
