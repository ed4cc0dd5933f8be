"""Reads a real mailbox by IMAP."""

from __future__ import annotations

import asyncio
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from services.support.mail.imap.mailbox import FetchedEmail, MailboxState, receive_emails
from services.support.mail.servers.options import Mailbox
from tests.kit.mail.servers import MailServer
from tests.services.support.kit.basics import ANNA
from tests.services.support.kit.outgoing_emails import make_certificate


class Receiver:
    """Keeps the emails that it is handed; its position is the highest UID that it has."""

    def __init__(self) -> None:
        self.emails: list[FetchedEmail] = []

    def position(self, uidvalidity: int) -> int:
        return max((email.uid for email in self.emails if email.uidvalidity == uidvalidity), default=0)

    def subjects(self) -> list[str]:
        raw = [email.raw for email in list(self.emails)]
        return [one.partition(b"Subject: ")[2].partition(b"\r\n")[0].decode() for one in raw]

    @asynccontextmanager
    async def receiving(self, mailbox: Mailbox) -> AsyncIterator[MailboxState]:
        """Receive emails for as long as the block lasts; it ends at once."""
        state = MailboxState()
        task = asyncio.create_task(receive_emails(mailbox, self.position, self.emails.append, state))
        try:
            yield state
            assert not task.done(), task.exception()
        finally:
            task.cancel()
            stopped_at = time.monotonic()
            await asyncio.wait({task})
        assert time.monotonic() - stopped_at < 30
        assert not state.connected


def mailbox(mail: MailServer, address: str, **more: Any) -> Mailbox:
    options = {"port": mail.imap_port, "password": mail.users[address], "poll_s": 0.2, "tls": "none"}
    return Mailbox(user=address, **({"host": mail.host} | options | more))


def email(subject: str, size: int = 0) -> bytes:
    headers = f"From: {ANNA}\r\nSubject: {subject}\r\nMessage-ID: <{subject}@demo.example>\r\n\r\n"
    return headers.encode() + (b"x" * 70 + b"\r\n") * (size // 72)


def append(mail: MailServer, address: str, *subjects: str, folder: str = "INBOX", size: int = 0) -> None:
    """Put emails into a folder, in this order."""
    with mail.imap(address) as client:
        for subject in subjects:
            client.append(folder, email(subject, size))


@asynccontextmanager
async def tls_before(port: int, certificate: Path, *, starttls: bool) -> AsyncIterator[int]:
    """The IMAP server at `port` behind TLS, with a certificate that is signed by itself; yields its port."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(make_certificate(certificate))

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await reader.read(65_536):
                writer.write(data)
        writer.close()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            server_reader, server_writer = await asyncio.open_connection("127.0.0.1", port)
            greeting = await server_reader.readline()
            if starttls:
                writer.write(b"* OK [CAPABILITY IMAP4rev1 STARTTLS] hello\r\n")
                while (line := await reader.readline()) and b"STARTTLS" not in line:
                    tag = line.split(b" ")[0]
                    writer.write(b"* CAPABILITY IMAP4rev1 STARTTLS\r\n" + tag + b" OK done\r\n")
                writer.write(line.split()[0] + b" OK go\r\n")
                await writer.start_tls(context)
            else:
                writer.write(greeting)
            await asyncio.gather(copy(reader, server_writer), copy(server_reader, writer))

    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=None if starttls else context)
    yield server.sockets[0].getsockname()[1]
    server.close()
