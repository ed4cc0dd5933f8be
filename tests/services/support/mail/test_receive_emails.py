"""Receive emails from a real IMAP server, also over a connection that fails."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from services.support.mail.imap.mailbox import MailboxState, receive_emails
from tests.kit.mail.imap_proxy import imap_proxy
from tests.kit.mail.servers import MailServer
from tests.kit.waiting import until
from tests.services.support.kit.basics import ANNA
from tests.services.support.kit.imap import Receiver, append, email, mailbox, tls_before


@pytest.fixture
def receiver() -> Receiver:
    return Receiver()


@pytest.fixture
def address(mail: MailServer) -> str:
    return mail.new_user()


async def test_emails_that_were_there_and_those_that_come_later_are_received_in_order(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    append(mail, address, "a", "b")
    async with receiver.receiving(mailbox(mail, address)):
        await until(lambda: len(receiver.emails) == 2)
    append(mail, address, "c")
    async with receiver.receiving(mailbox(mail, address)) as state:
        await until(lambda: len(receiver.emails) == 3)
        for number in range(20):
            await asyncio.to_thread(mail.deliver, email(str(number)), ANNA, address)
        await until(lambda: len(receiver.emails) == 23)
        assert (state.connected, state.error) == (True, None)
    assert receiver.subjects()[:3] == ["a", "b", "c"]
    assert sorted(receiver.subjects()[3:], key=int) == [str(number) for number in range(20)]
    assert [one.uid for one in receiver.emails] == sorted(one.uid for one in receiver.emails)
    assert not any(b"\\Seen" in one.flags for one in mail.messages(address))


async def test_of_a_large_email_the_beginning_is_received_and_it_holds_up_no_other(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    append(mail, address, "a")
    append(mail, address, "large", size=300_000)
    append(mail, address, "c")
    async with receiver.receiving(mailbox(mail, address, max_bytes=200_000, cut_bytes=10_000)):
        await until(lambda: len(receiver.emails) == 3)
    assert receiver.subjects() == ["a", "large", "c"]
    assert (len(receiver.emails[1].raw), receiver.emails[1].problem) == (10_000, None)


async def test_a_wrong_login_and_a_missing_folder_are_reported_and_tried_again(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    async with receiver.receiving(mailbox(mail, address, password="wrong")) as state:  # noqa: S106
        await until(lambda: state.error)
        assert "refuses the login" in str(state.error)
        assert "b'" not in str(state.error)
    async with receiver.receiving(mailbox(mail, address, password="secret\n")) as state:  # noqa: S106
        await until(lambda: state.error)
        assert "has a line break" in str(state.error)
    async with receiver.receiving(mailbox(mail, address, folder="Help", retry_s=0.2)) as state:
        await until(lambda: state.error)
        assert "the folder Help" in str(state.error)
        with mail.imap(address) as client:
            client.create_folder("Help")
        append(mail, address, "a", folder="Help")
        await until(lambda: receiver.subjects() == ["a"] and state.error is None)


@pytest.mark.parametrize("answer", [b"", b"NO [SERVERBUG] cannot read it", b"OK nothing for you"])
async def test_an_email_that_cannot_be_fetched_is_given_up_and_holds_up_no_other(
    mail: MailServer, address: str, receiver: Receiver, answer: bytes
) -> None:
    append(mail, address, "a", "b", "c")
    damaged = b"FETCH %d " % mail.messages(address)[1].uid
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: answer if damaged in line and b"BODY" in line else None
        async with receiver.receiving(mailbox(mail, address, port=proxy.port, retry_s=0.1)):
            await until(lambda: len(receiver.emails) == 3)
    assert receiver.subjects() == ["a", "", "c"]
    problem = "the mail server did not deliver it in 3 attempts"
    assert [email.problem for email in receiver.emails] == [None, problem, None]


@pytest.mark.parametrize("subjects", ["a", "abc"])
async def test_while_the_server_gives_no_email_at_all_none_is_given_up(
    mail: MailServer, address: str, receiver: Receiver, subjects: str
) -> None:
    append(mail, address, *subjects)
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: b"NO [SERVERBUG] try later" if b"BODY" in line else None
        async with receiver.receiving(mailbox(mail, address, port=proxy.port, retry_s=0.1)) as state:
            await until(lambda: proxy.connections > 6)
            assert "try later" in (state.error or "")
            proxy.answer = lambda _: None
            await until(lambda: receiver.subjects() == [*subjects])


async def test_an_email_is_fetched_again_also_where_the_only_other_one_is_damaged(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    append(mail, address, "a")
    async with receiver.receiving(mailbox(mail, address)):
        await until(lambda: receiver.emails)
    append(mail, address, "b")
    damaged, failures = b"FETCH %d " % receiver.emails[0].uid, [b"NO [SERVERBUG] try later"]

    def answer(line: bytes) -> bytes | None:
        if b"BODY" not in line:
            return None
        return b"NO cannot read it" if damaged in line else failures.pop() if failures else None

    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = answer
        async with receiver.receiving(mailbox(mail, address, port=proxy.port, retry_s=0.1)):
            await until(lambda: receiver.subjects() == ["a", "b"])


async def test_an_email_that_is_alone_in_the_mailbox_is_given_up_in_the_end(
    mail: MailServer, address: str, receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("services.support.mail.imap.mailbox._LONGEST_OUTAGE_S", 0.5)
    append(mail, address, "a")
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: b"" if b"BODY" in line else None
        async with receiver.receiving(mailbox(mail, address, port=proxy.port, retry_s=0.1)):
            await until(lambda: receiver.subjects() == [""])


async def test_if_only_the_beginning_of_an_email_arrives_that_is_received(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    append(mail, address, "a", size=50_000)
    with imap_proxy(mail.imap_port) as proxy:
        proxy.answer = lambda line: b"" if b"BODY.PEEK[])" in line else None
        box = mailbox(mail, address, port=proxy.port, retry_s=0.1, cut_bytes=1_000)
        async with receiver.receiving(box):
            await until(lambda: receiver.emails)
    (received,) = receiver.emails
    assert (len(received.raw), received.problem) == (1_000, "only its beginning could be fetched")


async def test_a_broken_connection_is_noticed_and_a_silent_one_can_be_ended(
    mail: MailServer, address: str, receiver: Receiver
) -> None:
    with imap_proxy(mail.imap_port) as proxy:
        async with receiver.receiving(mailbox(mail, address, port=proxy.port)) as state:
            await until(lambda: state.connected)
            proxy.cut()
            await until(lambda: proxy.connections == 2 and state.connected)
            append(mail, address, "a")
            await until(lambda: receiver.subjects() == ["a"])
            proxy.is_silent = True
            append(mail, address, "b")


async def test_an_error_of_the_handler_ends_it(mail: MailServer, address: str) -> None:
    append(mail, address, "a")
    with pytest.raises(ZeroDivisionError):
        await receive_emails(mailbox(mail, address), lambda _: 0, lambda _: 1 / 0, MailboxState())


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_tls_needs_a_certificate_that_can_be_verified(
    mail: MailServer, address: str, receiver: Receiver, tmp_path: Path, tls: str
) -> None:
    certificate = tmp_path / "certificate.pem"
    append(mail, address, "a")
    async with tls_before(mail.imap_port, certificate, starttls=tls == "starttls") as port:
        options = {"host": "localhost", "port": port, "tls": tls}
        async with receiver.receiving(mailbox(mail, address, **options)) as state:
            await until(lambda: "is not trusted" in (state.error or ""))
        async with receiver.receiving(mailbox(mail, address, **options, ca_file=str(certificate))):
            await until(lambda: receiver.subjects() == ["a"])
