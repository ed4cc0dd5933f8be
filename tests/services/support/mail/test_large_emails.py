"""Large emails pass through support in pieces, and the files of a reply are stored once."""

from __future__ import annotations

import asyncio
import json
import zlib
from base64 import encodebytes
from binascii import b2a_qp
from concurrent.futures import ThreadPoolExecutor
from email import message_from_bytes, policy
from errno import ENOSPC
from hashlib import sha256
from random import Random
from tempfile import SpooledTemporaryFile
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, func, select, update
from structlog.testing import capture_logs

from cli.local.ports import free_port
from services.support.mail.imap.imap_folder import ImapFolder
from services.support.mail.reading.attachments import read_attachments
from services.support.mail.reading.parse_email import parse_email
from services.support.mail.reading.received_emails import read_raw_message
from services.support.mail.sending.due_emails import select_due_emails
from services.support.mail.sending.packed_emails import pack_next_email, read_emails
from services.support.mail.spool import Spooled, SpoolFailed, spool
from services.support.tables import messages, outgoing_emails, raw_messages, shared_files
from shared.database import write_transaction
from shared.database.queues import select_due
from tests.kit.broken_steps import break_for
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer
from tests.kit.memory import memory_below
from tests.kit.waiting import until
from tests.services.support.kit.basics import (
    ANNA,
    Inbox,
    SetClock,
    add_customers,
    email,
    open_ticket,
    support_settings,
)
from tests.services.support.kit.imap import Receiver, mailbox
from tests.services.support.kit.mail_intake import running
from tests.services.support.kit.mime import answer
from tests.services.support.kit.outgoing_emails import delivering

PHOTO = Random(1).randbytes(4_000_000)
COPIES = [f"copy{number}@demo.example" for number in range(20)]
_c = outgoing_emails.c


def with_parts(*parts: bytes, **more: Any) -> bytes:
    head = email(text="--b\r\n\r\nLook.", more=["Content-Type: multipart/mixed; boundary=b"], **more)
    return head + b"".join(b"--b\r\n%b\r\n" % one for one in parts) + b"--b--\r\n"


def photos(count: int) -> bytes:
    encoded = encodebytes(PHOTO).replace(b"\n", b"\r\n")
    return with_parts(
        *[b"Content-Type: image/png\r\nContent-Transfer-Encoding: base64\r\n\r\n" + encoded] * count
    )


def is_photo(http: httpx.Client, path: str) -> bool:
    digest = sha256()
    with http.stream("GET", path) as response:
        for piece in response.iter_bytes():
            digest.update(piece)
    return digest.digest() == sha256(PHOTO).digest()


def read_sent(engine: Engine) -> dict[str, bytes]:
    with engine.connect() as connection:
        return {one.recipient: one.data[:] for one in read_emails(connection, _c.recipient.is_not(None))}


def count_stored(engine: Engine) -> int:
    with engine.connect() as connection:
        sizes = (select(func.sum(func.length(one.c.data))) for one in (outgoing_emails, shared_files))
        return sum(connection.scalar(one) or 0 for one in sizes)


@pytest.fixture
def engine(engine: Engine) -> Engine:
    add_customers(engine, SetClock())
    return engine


@pytest.mark.parametrize("line", [b"=ab caf\xc3\xa9\n", b"caf\xc3\xa9 ", b"\xc3\xa9a"])
def test_an_email_in_a_file_reads_as_it_does_in_memory(line: bytes) -> None:
    text = line * (1_500_000 // len(line))
    quoted = b2a_qp(text).replace(b"=\n", b"")
    raw = with_parts(b"Content-Type: x/y\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n" + quoted)
    spooled = spool([raw])
    assert isinstance(spooled, Spooled)
    assert parse_email(spooled) == parse_email(raw)
    assert [one.content == text for one in read_attachments(spooled)] == [True]


def test_a_spool_finds_what_lies_across_two_of_its_reads() -> None:
    raw = bytes(3_000) + b"mark" + bytes(2_000_000)
    spooled = spool([raw])
    for start in range(1_970, 3_005):
        for end in (3_003, 3_004, None):
            assert spooled.find(b"mark", start, end) == raw.find(b"mark", start, end)


async def test_a_large_email_is_received_viewed_and_erased_in_less_memory_than_its_size(
    engine: Engine, http: httpx.Client
) -> None:
    sent, settings = (
        photos(6) + b"..a line with Zoe@far.example\r\n",
        support_settings(smtp_listen_port=free_port()),
    )
    async with running(engine, settings):
        reader, writer = await asyncio.open_connection("127.0.0.1", settings.smtp_listen_port)
        writer.write(f"HELO a\r\nMAIL FROM:<{ANNA}>\r\nRCPT TO:<{settings.address}>\r\nDATA\r\n".encode())
        with memory_below(len(sent)):
            for at in range(0, len(sent), 100_000):
                writer.write(sent[at : at + 100_000])
                await writer.drain()
            writer.write(b".\r\nQUIT\r\n")
            assert b"250 2.0.0 accepted" in await reader.read()
        writer.close()
    with engine.connect() as connection:
        assert zlib.decompress(connection.scalar(select(raw_messages.c.data))).endswith(
            sent.replace(b"..a", b".a")
        )
        ticket = connection.scalar(select(messages.c.ticket))
    with memory_below(len(sent)), ThreadPoolExecutor(6) as pool:
        (shown,) = http.get(f"/tickets/{ticket}").json()["messages"]
        paths = [f"/messages/1/attachments/{one['number']}" for one in shown["attachments"]]
        assert list(pool.map(lambda path: is_photo(http, path), paths)) == [True] * 6
        erased = http.post("/sender-erasures", json={"address": "zoe@far.example"}).json()
    assert erased["mentioned"] == [1]


def test_a_large_email_is_fetched_from_the_mailbox_into_a_file(mail: MailServer) -> None:
    address, sent = mail.new_user(), photos(2)
    with mail.imap(address) as client:
        client.append("INBOX", sent)
    folder = ImapFolder(mailbox(mail, address))
    folder.select()
    with memory_below(len(sent)):
        fetched = folder.fetch(next(folder.above(0)).uid)
    folder.close()
    assert fetched[:] == sent


def test_a_stored_email_that_is_cut_short_is_not_taken_for_whole(engine: Engine) -> None:
    Inbox(engine, SetClock()).receive_one(email())
    with write_transaction(engine) as connection:
        connection.execute(update(raw_messages).values(data=zlib.compress(email())[:-9]))
        with pytest.raises(zlib.error):
            read_raw_message(connection, 1)


@pytest.mark.parametrize("personal", [True, False])
def test_the_files_of_a_reply_are_stored_once_until_its_last_email_is_erased(
    engine: Engine, http: httpx.Client, personal: bool
) -> None:
    ticket = open_ticket(http, contact="C-1")
    body = answer({"a.png": PHOTO}) | {"copies_to": COPIES, "personal": personal}
    assert http.post(f"/tickets/{ticket}/response", json=body).status_code == 201
    assert count_stored(engine) < 1.5 * len(PHOTO)
    with write_transaction(engine) as connection:
        # A sender of release 0.6.0 takes these rows, and would leave out the files.
        assert not connection.execute(select_due(outgoing_emails, 2**60)).all()
        assert len(select_due_emails(connection, 2**60, 50, [])) == 21
        connection.execute(update(outgoing_emails).values(state="accepted"))
    while pack_next_email(engine):
        pass
    assert http.post("/sender-erasures", json={"address": COPIES[0]}).is_success
    shown = [one for one in http.get(f"/tickets/{ticket}").json()["emails"] if one["attachments"]]
    assert [is_photo(http, f"/outbox/{one['id']}/attachments/1") for one in shown] == [True] * 20
    assert not any(COPIES[0].encode() in one for one in read_sent(engine).values())
    assert http.delete("/contacts/C-1").is_success
    assert count_stored(engine) == 0


def test_a_reply_that_an_earlier_release_stored_whole_is_read_and_redacted(
    engine: Engine, http: httpx.Client
) -> None:
    ticket = open_ticket(http, contact="C-1")
    body = answer({"a.png": PHOTO}) | {"copies_to": COPIES[:2], "personal": True}
    assert http.post(f"/tickets/{ticket}/response", json=body).status_code == 201
    whole = read_sent(engine)[ANNA]
    with write_transaction(engine) as connection:
        connection.execute(update(outgoing_emails).values(data=whole, files=None))
    assert read_sent(engine)[ANNA] == whole
    assert http.post("/sender-erasures", json={"address": COPIES[0]}).is_success
    redacted: Any = message_from_bytes(read_sent(engine)[ANNA], policy=policy.default)
    assert redacted["Cc"] == COPIES[1]
    assert [one.get_content() == PHOTO for one in redacted.iter_attachments()] == [True]


def test_a_large_file_of_a_note_comes_back_whole(http: httpx.Client) -> None:
    address = f"/tickets/{open_ticket(http)}/notes"
    assert http.post(address, json=answer({"a.png": PHOTO}), headers={"Idempotency-Key": "one"}).is_success
    assert is_photo(http, "/notes/one/attachments/1")


def test_replies_with_large_files_are_handled_one_at_a_time(http: httpx.Client) -> None:
    body = json.dumps(answer({"a.png": PHOTO * 2}, "Here 😀"), ensure_ascii=False).encode()

    def reply(ticket: str) -> int:
        pieces = (body[at : at + 100_000] for at in range(0, len(body), 100_000))
        headers = {"Content-Type": "application/json"}
        return http.post(f"/tickets/{ticket}/response", content=pieces, headers=headers).status_code

    tickets = [open_ticket(http, contact="C-1") for _ in range(3)]
    with memory_below(4 * len(body)), ThreadPoolExecutor(3) as pool:
        assert list(pool.map(reply, tickets)) == [201] * 3


def fill_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    break_for(monkeypatch, SpooledTemporaryFile, "rollover", "", OSError(ENOSPC, "No space left on device"))


async def test_a_large_email_waits_in_the_mailbox_while_the_disk_is_full(
    mail: MailServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    address, sent, receiver = mail.new_user(), photos(1), Receiver()
    with mail.imap(address) as client:
        client.append("INBOX", sent)
    fill_disk(monkeypatch)
    with capture_logs() as logs:
        async with receiver.receiving(mailbox(mail, address, retry_s=0.1)):
            await until(lambda: str(logs).count("No space") > 3 or receiver.emails)
            monkeypatch.undo()
            await until(lambda: receiver.emails)
    assert [len(one.raw) for one in receiver.emails] == [len(sent)]


async def test_a_large_reply_waits_while_the_disk_is_full(
    engine: Engine, http: httpx.Client, relay: Relay, monkeypatch: pytest.MonkeyPatch
) -> None:
    def read_reply() -> Any:
        with engine.connect() as connection:
            return connection.execute(select(_c.state, _c.reason).where(_c.purpose == "reply")).one()

    ticket = open_ticket(http, contact="C-1")
    assert http.post(f"/tickets/{ticket}/response", json=answer({"a.png": PHOTO})).status_code == 201
    fill_disk(monkeypatch)
    async with delivering(engine, relay):
        await until(lambda: read_reply().reason)
        assert read_reply() == ("waiting", "support cannot write a temporary file: No space left on device")
        monkeypatch.undo()
        await until(lambda: read_reply().state == "accepted")
    assert relay.accepted[-1].raw == read_sent(engine)[ANNA]


def test_a_read_that_fails_midway_leaves_its_connection_fit_to_write(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    Inbox(engine, SetClock()).receive_one(photos(1))
    fill_disk(monkeypatch)
    with engine.connect() as connection:
        with pytest.raises(SpoolFailed), connection.begin():
            read_raw_message(connection, 1)
        with write_transaction(engine) as other:
            other.execute(update(messages).values(subject="Changed"))
        assert connection.execute(update(messages).filter_by(subject="Changed").values(text="")).rowcount == 1
