"""Send one email to a real SMTP server, and understand what it answers at each step."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from services.support.mail.sending.smtp_client import Accepted, Deferred, Refused, SmtpConnection, SmtpResult
from services.support.mail.servers.options import SmtpRelay
from services.support.mail.spool import spool
from services.support.mail.writing.compose_email import compose_email
from tests.kit.mail.relay import Relay
from tests.kit.waiting import WITHIN_S, until
from tests.services.support.kit.basics import ANNA, OUR_ADDRESS
from tests.services.support.kit.outgoing_emails import make_certificate, outgoing_email

DATA = compose_email(outgoing_email("one"))
BOB = "bob@demo.example"
PASSWORD, WRONG = "a-secret", "a-wrong-one"


def connect(relay: Relay, **more: Any) -> SmtpConnection:
    return SmtpConnection(
        SmtpRelay(relay.host, relay.port, local_name="test.example", timeout_s=WITHIN_S, **more)
    )


async def send(relay: Relay, to: str = ANNA, data: bytes = DATA, **more: Any) -> SmtpResult:
    """Send an email on a connection of its own."""
    connection = connect(relay, **more)
    try:
        return await connection.send(OUR_ADDRESS, to, data)
    finally:
        await connection.close()


async def test_an_accepted_email_arrives_byte_for_byte(relay: Relay) -> None:
    data = (
        b"Subject: x\r\n\r\n.\r\n..\r\n.a\r\n\r\nend\r\n"  # lines that begin with a dot are special in SMTP
    )
    assert await send(relay, data=data) == Accepted("2.0.0 OK")
    (email,) = relay.accepted
    assert (email.mail_from, email.recipients, email.raw) == (OUR_ADDRESS, (ANNA,), data)


async def test_every_line_is_sent_with_crlf(relay: Relay) -> None:
    await send(relay, data=b"Subject: x\n\na\r.\nend")
    assert relay.accepted[0].raw == b"Subject: x\r\n\r\na\r\n.\r\nend\r\n"


async def test_a_refusal_counts_although_the_relay_has_stopped_reading() -> None:
    writers = []

    async def refuse_early(reader, writer):
        writers.append(writer)
        writer.write(b"220 ready\r\n")
        while await reader.readline() != b"DATA\r\n":
            writer.write(b"250 OK\r\n")
        writer.write(b"354 go on\r\n")
        await reader.readline()
        writer.write(b"552 5.3.4 too large\r\n")

    async with await asyncio.start_server(refuse_early, "127.0.0.1") as server:
        port = server.sockets[0].getsockname()[1]
        connection = SmtpConnection(SmtpRelay("127.0.0.1", port, accept_timeout_s=WITHIN_S))
        result = await connection.send(OUR_ADDRESS, ANNA, (b"x" * 998 + b"\r\n") * 20_000)
        writers[0].close()
    assert result == Refused(552, "5.3.4 too large")


async def test_a_large_email_is_sent_in_pieces_and_its_answer_is_understood(relay: Relay) -> None:
    data = spool([b"Subject: x\r\n\r\n", b".%b\r\n.\r\n" % (b"x" * 900) * 9_000])
    relay.plan_next(answer="552 5.3.4 too large")
    relay.plan_next(hang_up="before-dot")
    connection = connect(relay)
    results = [await connection.send(OUR_ADDRESS, ANNA, data) for _ in range(4)]
    await connection.close()
    assert [type(one) for one in results] == [Refused, Deferred, Accepted, Accepted]
    assert [one.raw == data[:] for one in relay.accepted] == [True, True]


async def test_after_a_refused_recipient_the_connection_is_used_again(relay: Relay) -> None:
    relay.answer(ANNA, f"550 5.1.1 <{ANNA}>: unknown\twhatever")
    connection = connect(relay)
    refused = await connection.send(OUR_ADDRESS, ANNA, DATA)
    assert refused == Refused(550, "5.1.1 <(address)>: unknown whatever")
    before = relay.connections
    assert isinstance(await connection.send(OUR_ADDRESS, BOB, DATA), Accepted)
    await connection.close()
    assert relay.connections == before


async def test_a_recipient_may_be_deferred(relay: Relay) -> None:
    relay.answer(ANNA, "450 4.2.1 later")
    assert await send(relay) == Deferred(450, "4.2.1 later")


@pytest.mark.parametrize(
    ("answer", "result"),
    [
        ("554 5.7.1 spam", Refused(554, "5.7.1 spam")),
        ("451 4.3.0 later", Deferred(451, "4.3.0 later")),
        ("421 4.3.2 going down", Deferred(None, "421 4.3.2 going down")),
    ],
)
async def test_the_relay_may_decline_an_email_after_its_text(
    relay: Relay, answer: str, result: SmtpResult
) -> None:
    relay.plan_next(answer=answer)
    assert await send(relay) == result
    assert isinstance(await send(relay), Accepted)


async def test_a_connection_whose_answer_took_too_long_is_not_used_again(relay: Relay) -> None:
    relay.plan_next(delay_s=600)
    connection = connect(relay, accept_timeout_s=3)
    assert isinstance(await connection.send(OUR_ADDRESS, ANNA, DATA), Deferred)
    connection._relay = connect(relay)._relay  # the next answer may take its time
    assert isinstance(await connection.send(OUR_ADDRESS, BOB, DATA), Accepted)
    await connection.close()


async def test_a_refused_sender_does_not_count_against_the_email(relay: Relay) -> None:
    relay.sender_answer = f"553 5.7.1 {OUR_ADDRESS} not yours"
    text = "the relay does not accept our sender: 553 5.7.1 (address) not yours"
    assert await send(relay) == Deferred(None, text, relay_available=False, sender_refused=True)


async def test_a_connection_that_the_relay_closed_is_opened_again(relay: Relay) -> None:
    connection = connect(relay)
    assert isinstance(await connection.send(OUR_ADDRESS, ANNA, DATA), Accepted)
    relay.stop()
    relay.start()
    assert isinstance(await connection.send(OUR_ADDRESS, ANNA, DATA), Accepted)
    await connection.close()


async def test_a_connection_on_which_sending_was_cancelled_is_not_used_again(relay: Relay) -> None:
    relay.plan_next(delay_s=600)
    connection = connect(relay)
    task = asyncio.create_task(connection.send(OUR_ADDRESS, ANNA, DATA))
    await until(relay.has_no_plan)
    task.cancel()
    await asyncio.wait({task})
    assert isinstance(await connection.send(OUR_ADDRESS, BOB, DATA), Accepted)
    await connection.close()


@pytest.fixture
def relay_with_login() -> Iterator[Relay]:
    relay = Relay({"garant": PASSWORD}, must_log_in=True)
    relay.start()
    yield relay
    relay.stop()


@pytest.mark.filterwarnings("ignore:Requiring AUTH while not requiring TLS")
async def test_a_wrong_login_makes_the_relay_unavailable_and_no_password_is_shown(
    relay_with_login: Relay,
) -> None:
    assert isinstance(await send(relay_with_login, user="garant", password=PASSWORD), Accepted)
    for login in ({}, {"user": "garant", "password": WRONG}):
        result = await send(relay_with_login, **login)
        assert isinstance(result, Deferred)
        assert not result.relay_available
        assert WRONG not in result.text
    assert PASSWORD not in repr(SmtpRelay("localhost", 25, password=PASSWORD))


@asynccontextmanager
async def relay_with_tls(certificate: Path, *, starttls: bool) -> AsyncIterator[int]:
    """A minimal SMTP server with a certificate that is signed by itself; yields its port."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(make_certificate(certificate))

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 hello\r\n")
        while line := (await reader.readline()).strip().upper():
            if line == b"STARTTLS":
                writer.write(b"220 go\r\n")
                await writer.start_tls(context)
            elif line == b"DATA":
                writer.write(b"354 go\r\n")
                await reader.readuntil(b"\r\n.\r\n")
                writer.write(b"250 accepted\r\n")
            elif line.startswith(b"EHLO") and starttls:
                writer.write(b"250-me\r\n250 STARTTLS\r\n")
            else:
                writer.write(b"221 bye\r\n" if line == b"QUIT" else b"250 ok\r\n")
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=None if starttls else context)
    yield server.sockets[0].getsockname()[1]
    server.close()


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_tls_needs_a_certificate_that_can_be_verified(tmp_path: Path, tls: Any) -> None:
    certificate = tmp_path / "certificate.pem"
    async with relay_with_tls(certificate, starttls=tls == "starttls") as port:
        for ca_file, expected in ((str(certificate), Accepted), (None, Deferred)):
            relay = SmtpRelay("localhost", port, tls=tls, timeout_s=WITHIN_S, ca_file=ca_file)
            result = await SmtpConnection(relay).send(OUR_ADDRESS, ANNA, DATA)
            assert isinstance(result, expected), result
        assert "certificate verify failed" in result.text
