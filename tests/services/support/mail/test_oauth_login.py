"""Support logs in to Dovecot and Postfix by XOAUTH2, also when tokens expire, are revoked or rotate."""

from __future__ import annotations

import asyncio

import pytest
from sqlalchemy import select
from structlog.testing import capture_logs

from services.support.mail.sending.delivery import deliver_emails
from services.support.mail.sending.smtp_client import Accepted, Deferred, SmtpConnection
from services.support.mail.server_certificates import list_mail_servers
from services.support.tables import refresh_tokens
from services.support.tickets.inbox.diagnose_mail import diagnose
from shared.database import wall_clock, write_transaction
from shared.security.certificate_watch import read_expiries
from tests.kit.mail.oauth_server import OAuthServer
from tests.kit.token_server import CLIENT_ID, CLIENT_SECRET, service_account_key, token_server
from tests.kit.waiting import until
from tests.services.support.kit.basics import support_database, support_settings
from tests.services.support.kit.mail_intake import append, email, rows, watching
from tests.services.support.kit.outgoing_emails import queue, read_states

pytestmark = [pytest.mark.mail, pytest.mark.needs("postfix", "dovecot", "root")]  # GreenMail has no OAuth

APPLICATION = {"oauth_client_id": CLIENT_ID, "oauth_client_secret": CLIENT_SECRET}
REFRESH = APPLICATION | {"oauth_refresh_token": "first-refresh-token"}


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with token_server() as tokens:
        server = OAuthServer(tmp_path_factory.mktemp("mail"), tokens)
        try:
            server.start()
            yield server
        finally:
            server.remove()


@pytest.fixture
def server(running):
    running.tokens.reset()
    running.tokens.user = running.new_user()
    return running


@pytest.fixture
def engine(tmp_path):
    with support_database("sqlite", tmp_path) as engine:
        yield engine


def settings_for(server, **more):
    """Every address that a preset would fill in is ours."""
    user = server.tokens.user
    ours = {
        **{"address": user, "oauth_token_url": server.tokens.url, "received_hops": 2, "imap_poll_s": 0.05},
        **{"imap_host": "localhost", "imap_port": server.imap_port, "imap_tls": "starttls"},
        **{"smtp_host": "localhost", "smtp_port": server.smtp_port, "smtp_user": user},
        **{"imap_ca_file": server.ca_file, "smtp_ca_file": server.ca_file},
    }
    return support_settings(**ours | more)


async def send(connection, settings):
    return await connection.send(settings.address, settings.address, email("sent"))


@pytest.mark.parametrize(
    ("provider", "grant", "scope"),
    [
        ("microsoft", "client_credentials", "https://outlook.office365.com/.default"),
        ("google", "urn:ietf:params:oauth:grant-type:jwt-bearer", "https://mail.google.com/"),
        ("", "refresh_token", None),
    ],
)
async def test_an_email_is_sent_and_read_with_each_grant(server, engine, provider, grant, scope):
    logins = {"microsoft": APPLICATION, "google": {"oauth_service_account_key": service_account_key()}}
    settings = settings_for(server, mail_provider=provider, **logins.get(provider, REFRESH))
    connection = SmtpConnection(settings.relay())
    assert isinstance(result := await send(connection, settings), Accepted), result
    await connection.close()
    async with watching(engine, settings):
        await until(lambda: rows(engine))
    asked = {(one["grant_type"], one.get("claims", one).get("scope")) for one in server.tokens.requests}
    assert asked == {(grant, scope)}


async def test_long_connections_move_on_to_the_next_token(server, engine):
    server.tokens.expires_in = 0.4
    settings = settings_for(server, **APPLICATION)
    connection = SmtpConnection(settings.relay())
    assert isinstance(await send(connection, settings), Accepted)
    async with watching(engine, settings):
        await until(lambda: len(set(server.tokens.introspected)) >= 3)
        first = connection._smtp
        assert isinstance(await send(connection, settings), Accepted)
        assert connection._smtp is not first
        await until(lambda: len(rows(engine)) == 2)
    await connection.close()
    assert len(set(server.tokens.introspected)) >= 4  # two sessions or more of each protocol


async def test_a_revoked_token_is_replaced_and_an_endpoint_that_is_down_is_waited_for(server, engine):
    settings = settings_for(server, **APPLICATION)
    connection = SmtpConnection(settings.relay())
    assert isinstance(await send(connection, settings), Accepted)
    await connection.close()
    with capture_logs() as logs:
        async with watching(engine, settings) as state:
            await until(lambda: rows(engine))
            server.tokens.active.clear()
            server.tokens.answer = (503, "down")
            await asyncio.to_thread(server.end_sessions, settings.address)
            refused, waiting = await send(connection, settings), await send(connection, settings)
            await until(lambda: "HTTP 503" in (state.error or ""))
            server.tokens.answer = None
            assert isinstance(await send(connection, settings), Accepted)
            await until(lambda: len(rows(engine)) == 2)
    await connection.close()
    assert [(type(one), one.relay_available) for one in (refused, waiting)] == [(Deferred, False)] * 2
    assert ("refuses the login" in refused.text, "HTTP 503" in waiting.text) == (True, True)
    said = f"{logs} {refused} {waiting}"
    assert "refuses the login" in str(logs)
    assert not any(secret in said for secret in (CLIENT_SECRET, *(one[:20] for one in server.tokens.issued)))


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
async def test_a_refresh_token_that_works_once_serves_imap_smtp_the_check_and_the_next_start(
    server, tmp_path, kind
):
    server.tokens.rotates = True
    with support_database(kind, tmp_path) as engine:
        url = engine.url.render_as_string(hide_password=False)
        settings = settings_for(server, database_url=url, **REFRESH)
        for start in (1, 2):
            with write_transaction(engine) as connection:
                queue(connection, wall_clock(), f"email{start}", settings.address)
            delivery = deliver_emails(engine, settings.relay(), settings.delivery(), wall_clock)
            task = asyncio.create_task(delivery)
            async with watching(engine, settings):
                await until(lambda: len(rows(engine)) == start)  # noqa: B023
            task.cancel()
            await asyncio.wait({task})
            assert "error" not in {one.level for one in await asyncio.to_thread(diagnose, settings)}
        assert set(read_states(engine).values()) == {"accepted"}
        assert len(server.tokens.issued) == len(server.tokens.requests) == 8
        with engine.connect() as connection:
            assert "refresh-" not in str(connection.execute(select(refresh_tokens)).one())


def test_the_check_tries_tokens_and_says_what_to_change(server, tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))

    def said(level, **more):
        found = diagnose(settings_for(server, **APPLICATION | more))
        return [one.text for one in found if one.level == level]

    append(server, settings_for(server), email("a"))
    assert [text.count("with OAuth 2, over TLS") for text in said("ok")] == [1, 0, 0, 1]
    assert len(server.messages(server.tokens.user)) == 1
    for more, advice in [
        ({"oauth_client_secret": "wrong"}, "GARANT_SUPPORT_OAUTH_CLIENT_SECRET"),
        (dict.fromkeys(("imap_user", "smtp_user"), "staff@garant.example"), "may use"),
        ({"imap_ca_file": None, "smtp_ca_file": None, "smtp_tls": "starttls"}, "_CA_FILE"),
    ]:
        assert [advice in text for text in said("error", **more)] == [True, True]
    (text,) = said("error", address="staff@garant.example", imap_user=server.tokens.user)
    assert "let it send as GARANT_SUPPORT_ADDRESS" in text
    assert ["was not tried" in text for text in said("warning", **REFRESH)] == [True, True]


def test_the_certificates_of_both_servers_are_watched_if_they_are_trusted(server) -> None:
    def watched(**more: object) -> list[str]:
        servers = list(list_mail_servers(settings_for(server, **more)))
        return [one.name for one in read_expiries(servers, 0, {})]

    assert watched() == ["GARANT_SUPPORT_IMAP_HOST", "GARANT_SUPPORT_SMTP_HOST"]
    assert watched(imap_ca_file=None, smtp_ca_file=None) == []
