"""No password goes to another machine in clear, presets fill in what is not set, and providers' answers are
understood."""

from __future__ import annotations

import asyncio
import ssl
from base64 import b64encode
from contextlib import asynccontextmanager, suppress

import pytest
from msgspec.structs import replace

from cli.local.ports import free_port
from services.support.mail.sending.smtp_client import Accepted, Deferred, SmtpConnection
from services.support.mail.servers.mail_login import hide_secrets
from services.support.mail.servers.options import DeliveryOptions, SendingLimits
from services.support.settings import SupportSettings
from services.support.tickets.inbox.diagnose_mail import diagnose
from shared.settings import SettingsInvalid
from tests.kit.mail.imap_proxy import imap_proxy
from tests.kit.token_server import CLIENT_ID, CLIENT_SECRET, token_server
from tests.kit.waiting import until
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS, mailbox_settings
from tests.services.support.kit.imap import Receiver, append, mailbox, tls_before
from tests.services.support.kit.outgoing_emails import make_certificate

DATA = b"Subject: a\r\n\r\nb\r\n"
LOGIN = {"smtp_user": "support", "smtp_password": "hunter2"}
MICROSOFT = {"mail_provider": "microsoft", "oauth_tenant": "t-1", "oauth_client_id": "c"}
MICROSOFT |= {"oauth_client_secret": "s"}


@pytest.fixture
def far_away(monkeypatch):
    """Loopback counts as another machine."""
    for module in ("mail.sending.smtp_session", "mail.imap.imap_folder", "tickets.inbox.diagnose_mail"):
        monkeypatch.setattr(f"services.support.{module}.is_this_machine", lambda _: False)


@asynccontextmanager
async def listening_relay(certificate, offers):
    """Yields its port, and whether each AUTH and DATA came over TLS."""
    context, seen = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), {}
    context.load_cert_chain(make_certificate(certificate))

    async def serve(reader, writer):
        writer.write(b"220 hello\r\n")
        with suppress(OSError):
            while words := (await reader.readline()).decode().split():
                command, is_encrypted = words[0], writer.get_extra_info("sslcontext") is not None
                answer = "250 ok"
                if command in ("AUTH", "DATA"):
                    seen[command] = is_encrypted
                    answer = "235 ok" if command == "AUTH" else "354 go\r\n250 ok"
                elif command == "EHLO":
                    answer = (
                        f"250-me\r\n{'250-STARTTLS' if 'starttls' in offers else '250-X'}\r\n250 AUTH PLAIN"
                    )
                elif command == "STARTTLS":
                    answer = "454 no TLS today" if offers == "broken starttls" else "220 go"
                first, _, last = answer.partition("\r\n") if command == "DATA" else (answer, "", "")
                writer.write(f"{first}\r\n".encode())
                if answer == "220 go" and offers == "starttls that hangs up":
                    break
                if answer == "220 go":
                    await writer.start_tls(context)
                elif last:
                    await reader.readuntil(b"\r\n.\r\n")
                    writer.write(f"{last}\r\n".encode())
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=context if offers == "implicit" else None)
    yield server.sockets[0].getsockname()[1], seen
    server.close()


async def send(settings):
    connection = SmtpConnection(replace(settings.relay(), local_name="test.example"))
    try:
        return await connection.send(OUR_ADDRESS, ANNA, DATA)
    finally:
        await connection.close()


@pytest.mark.parametrize(
    ("offers", "given", "is_trusted", "expected"),
    [
        ("starttls", LOGIN, True, {"AUTH": True, "DATA": True}),
        ("implicit", LOGIN, True, {"AUTH": True, "DATA": True}),
        ("starttls", LOGIN, False, "GARANT_SUPPORT_SMTP_CA_FILE"),
        ("implicit", LOGIN, False, "GARANT_SUPPORT_SMTP_CA_FILE"),
        ("broken starttls", LOGIN, True, "454"),
        ("nothing", LOGIN, True, "GARANT_SUPPORT_SMTP_TLS=none"),
        ("starttls", LOGIN | {"smtp_tls": "none"}, True, {"AUTH": False, "DATA": False}),
        ("starttls", {}, False, {"DATA": True}),
        ("broken starttls", {}, False, {"DATA": False}),
        ("starttls that hangs up", {}, False, {"DATA": False}),
        ("starttls that hangs up", LOGIN, True, "cannot be reached"),
        ("nothing", {}, False, {"DATA": False}),
    ],
)
async def test_a_password_leaves_only_over_trusted_tls_and_a_relay_without_login_keeps_working(
    far_away, tmp_path, monkeypatch, offers, given, is_trusted, expected
):
    certificate = tmp_path / "ca.pem"
    async with listening_relay(certificate, offers) as (port, seen):
        if offers == "implicit":
            monkeypatch.setattr("services.support.mail.sending.smtp_session._TLS_PORT", port)
        ca_file = certificate if is_trusted else None
        result = await send(
            SupportSettings(smtp_host="localhost", smtp_port=port, smtp_ca_file=ca_file, **given)
        )
    if isinstance(expected, str):
        assert (seen, result.relay_available, expected in result.text) == ({}, False, True), result
    else:
        assert (type(result), seen) == (Accepted, expected)


@pytest.mark.parametrize(("offers", "is_encrypted"), [("starttls", True), ("nothing", False)])
async def test_a_relay_on_this_machine_needs_no_trusted_certificate(tmp_path, offers, is_encrypted):
    async with listening_relay(tmp_path / "ca.pem", offers) as (port, seen):
        await send(SupportSettings(smtp_host="127.0.0.1", smtp_port=port, **LOGIN))
    assert seen == {"AUTH": is_encrypted, "DATA": is_encrypted}


async def test_imap_on_its_plain_port_starts_tls_or_does_not_log_in(mail, far_away, tmp_path, monkeypatch):
    address, receiver, certificate = mail.new_user(), Receiver(), tmp_path / "ca.pem"
    append(mail, address, "a")
    monkeypatch.setattr("services.support.mail.imap.imap_folder._PLAIN_PORT", mail.imap_port)
    async with receiver.receiving(mailbox(mail, address, tls="auto")) as state:
        await until(lambda: "GARANT_SUPPORT_IMAP_TLS=none" in (state.error or ""))
    async with tls_before(mail.imap_port, certificate, starttls=True) as port:
        monkeypatch.setattr("services.support.mail.imap.imap_folder._PLAIN_PORT", port)
        box = mailbox(mail, address, tls="auto", host="localhost", port=port, ca_file=str(certificate))
        async with receiver.receiving(box):
            await until(lambda: receiver.subjects() == ["a"])


def test_a_preset_fills_in_what_is_not_set():
    settings = SupportSettings(**MICROSOFT)
    box, relay = settings.mailbox(), settings.relay()
    assert (box.host, box.port, box.user) == ("outlook.office365.com", 993, OUR_ADDRESS)
    assert (relay.host, relay.port, relay.user) == ("smtp.office365.com", 587, OUR_ADDRESS)
    assert relay.tokens.grant.token_url.split("/")[2:4] == ["login.microsoftonline.com", "t-1"]
    assert settings.delivery() == DeliveryOptions(
        OUR_ADDRESS, connections=3, limits=SendingLimits(10_000, 30)
    )
    assert "SMTP.Send " in SupportSettings(**MICROSOFT, oauth_refresh_token=ANNA).relay().tokens.grant.scope
    assert SupportSettings(**MICROSOFT, smtp_tls="implicit").smtp_port == 465
    assert SupportSettings(**MICROSOFT, smtp_host="").relay() is None
    assert SupportSettings(**MICROSOFT, return_address="b+*@a.example").delivery().own_return_address


def test_somebody_else_s_relay_gets_no_token_unasked():
    relay = SupportSettings(**MICROSOFT, smtp_host="relay.example").relay()
    assert (relay.port, relay.user, relay.tokens) == (25, "", None)
    settings = SupportSettings(**MICROSOFT, smtp_host="relay.example", **LOGIN)
    assert (settings.imap_login(), settings.smtp_login()) == ("client-credentials", "password")
    assert settings.delivery().own_return_address


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"oauth_tenant": ""}, "TENANT"),
        ({"oauth_client_id": ""}, "CLIENT_ID"),
        ({"oauth_client_secret": ""}, "CLIENT_SECRET"),
        ({"mail_provider": "google"}, "REFRESH_TOKEN"),
        ({"oauth_service_account_key": "{}"}, "SERVICE_ACCOUNT_KEY"),
        ({"mail_provider": "", "imap_host": "mail.example"}, "TOKEN_URL"),
    ],
)
def test_an_incomplete_login_names_what_is_missing(change, named):
    with pytest.raises(SettingsInvalid, match=f"^GARANT_SUPPORT_OAUTH_{named}"):
        SupportSettings(**MICROSOFT | change).mailbox()


@pytest.mark.parametrize(
    "answer",
    [
        "550 5.4.5 Daily user sending limit exceeded",
        "554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException",
        "554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException",
        "550 5.2.252 Sender throttled due to continuous send as denied errors.",
    ],
)
async def test_a_provider_s_sending_limit_refuses_no_email_for_good(relay, answer):
    relay.plan_next(answer=answer)
    result = await send(SupportSettings(smtp_host=relay.host, smtp_port=relay.port))
    assert result == Deferred(None, answer, relay_available=False)


async def test_a_refusal_that_quotes_the_login_gives_no_token_away():
    async def serve(reader, writer):
        writer.write(b"220 hello\r\n")
        for answer in (b"250 me", b"334 ", b"334 " + b64encode(b'{"status":"401"}'), None):
            lines.append(await reader.readline())
            refusal = b"535 5.7.139 SmtpClientAuthentication is disabled: " + b"".join(lines[2:3])[:100]
            writer.write((answer or refusal) + b"\r\n")
        writer.close()

    lines = []
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        with token_server() as tokens:
            oauth = {"oauth_token_url": tokens.url, "oauth_client_id": CLIENT_ID}
            oauth |= {"oauth_client_secret": CLIENT_SECRET, "smtp_port": server.sockets[0].getsockname()[1]}
            result = await send(SupportSettings(smtp_host="127.0.0.1", smtp_user="a", **oauth))
    assert lines[3] == b"\r\n"
    assert "disabled: (hidden); turn on Authenticated SMTP" in result.text


async def test_throttling_is_waited_out_and_blamed_on_no_email(mail):
    address, receiver = mail.new_user(), Receiver()
    append(mail, address, "a", "b")
    first = b"FETCH %d " % mail.messages(address)[0].uid
    refusals = [b"BAD Request is throttled. Suggested Backoff Time: 5 milliseconds"] * 3
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: refusals.pop() if refusals and first in line and b"BODY" in line else None
        async with receiver.receiving(mailbox(mail, address, port=proxy.port, retry_s=0.05)):
            await until(lambda: len(receiver.emails) == 2)
    assert receiver.subjects() == ["a", "b"]


def test_the_check_names_the_setting_for_each_usual_mistake(mail, relay):
    good = mailbox_settings(mail).model_dump() | {"smtp_host": relay.host, "smtp_port": relay.port}
    append(mail, good["address"], "a")

    def say(**change):
        return " ".join(f"{level}: {text}" for level, text in diagnose(SupportSettings(**good | change)))

    said = say()
    assert ("error" in said, "accepts our sender" in said, "quarantine" in said) == (False, True, True)
    for wrong in ("wrong", "fälsch"):
        assert "GARANT_SUPPORT_IMAP_PASSWORD" in say(imap_password=wrong)
    assert "GARANT_SUPPORT_IMAP_FOLDER" in say(imap_folder="Nowhere")
    assert "error: IMAP: there is no TLS" in say(imap_tls="implicit")
    assert "error: SMTP" in say(smtp_tls="starttls")
    assert say(imap_port=free_port(), smtp_port=free_port()).count("warning: ") == 2
    relay.only_sender = good["address"]
    assert "GARANT_SUPPORT_RETURN_ADDRESS" in say()
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: (
            b"BAD User is authenticated but not connected." if b"EXAMINE" in line else None
        )
        assert "full access to this mailbox" in say(imap_port=proxy.port)
    assert relay.accepted == []
    assert not any(b"\\Seen" in one.flags for one in mail.messages(good["address"]))
    assert diagnose(SupportSettings()) == []


@pytest.mark.parametrize("login", [b"hush", b"\0a@example.com\0hush"])
def test_a_short_login_that_a_server_quotes_is_hidden(login):
    answer = f"535 this line fails: AUTH PLAIN {b64encode(login).decode()}"
    assert hide_secrets(answer, "hush") == "535 this line fails: AUTH PLAIN (hidden)"
