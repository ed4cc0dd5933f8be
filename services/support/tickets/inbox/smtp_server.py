"""Accept emails from our own mail server by SMTP or LMTP. The answer is 250 once an email is committed, and
451 while it cannot be stored.

Every client is trusted, including its Authentication-Results, so only our own server may reach the port.
"""

from __future__ import annotations

import asyncio
from email.utils import mktime_tz, parsedate_tz
from typing import IO, Any

import structlog
from aiosmtpd.lmtp import LMTP
from aiosmtpd.smtp import SMTP, Envelope, syntax
from sqlalchemy import Engine

from garant.time import DAY, SECOND, Instant
from services.support.mail.imap.mailbox import FetchedEmail
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.spool import Raw, finish_spool, open_spool
from services.support.settings import SupportSettings
from services.support.tickets.inbox.ingest_email import NO_UID, ingest_email
from shared.clock import Clock
from shared.runtime.failpoints import failpoint

log = structlog.get_logger()

_LINE_BYTES = 1_048_576
_LONGEST_QUEUE_MS = 7 * DAY
_ACCEPTED = "250 2.0.0 accepted"
_TRY_LATER = "451 4.3.0 not now; try again later"
_TOO_LARGE = "552 5.3.4 the email is too large"
_TOO_LONG = "500 5.5.2 a line is too long"


class _Smtp(SMTP):
    line_length_limit = _LINE_BYTES

    @syntax("DATA")
    async def smtp_DATA(self, arg: str) -> None:  # noqa: N802
        """Receives an email into a spool. The library would hold it in memory, at several times its size."""
        if arg or self.envelope is None or not self.envelope.rcpt_tos:
            await super().smtp_DATA(arg)  # refuses it
            return
        await self.push("354 End data with <CR><LF>.<CR><LF>")
        file = open_spool()
        try:
            file.write(_write_envelope(self.envelope))
            refusal = await self._receive(file)
        except BaseException:
            file.close()
            raise
        try:
            raw = finish_spool(file)
        except OSError:
            raw, refusal = b"", _TRY_LATER
        answer = refusal or await self.event_handler.accept(raw)
        self.envelope = Envelope()
        await self.push(answer)

    async def _receive(self, file: IO[bytes]) -> str | None:
        """Writes the email to `file`, and returns the answer if it must be refused. A client listens only
        after the end of its email, so the rest of a refused email is read and dropped."""
        refusal, size, line = None, 0, b"\r\n"
        while True:
            is_new_line = line.endswith(b"\r\n")
            try:
                line = await self._reader.readuntil(b"\r\n")
            except asyncio.LimitOverrunError as error:
                line, refusal = await self._reader.read(error.consumed), refusal or _TOO_LONG
            if is_new_line and line == b".\r\n":
                return refusal
            size += len(line)
            if refusal is None and size > (self.data_size_limit or size):
                refusal = _TOO_LARGE
            try:
                if refusal is None:
                    file.write(line.removeprefix(b"."))
            except OSError as error:  # the disk is full
                log.error("support.email.not_accepted", kind=type(error).__name__)
                refusal = _TRY_LATER


class _Lmtp(_Smtp, LMTP):
    pass


class _Handler:
    """Answers SMTP or LMTP commands. `mailbox` is the name under which the emails are stored."""

    def __init__(
        self, engine: Engine, settings: SupportSettings, mailbox: str, clock: Clock, may_ingest: asyncio.Event
    ) -> None:
        self._engine = engine
        self._settings = settings
        self._mailbox = mailbox
        self._clock = clock
        self._may_ingest = may_ingest

    async def handle_RCPT(  # noqa: N802
        self, _server: Any, _session: Any, envelope: Any, address: str, _options: Any
    ) -> str:
        # LMTP answers the data once for each recipient; with a single one there is a single answer, also to
        # errors.
        if envelope.rcpt_tos and self._mailbox == "lmtp":
            return "452 4.5.3 one recipient at a time"
        envelope.rcpt_tos.append(address)
        return "250 2.1.5 OK"

    async def accept(self, raw: Raw) -> str:
        """Stores the email, and returns the answer to the client."""
        if not self._may_ingest.is_set():
            return _TRY_LATER
        failpoint("support.smtp.received")
        try:
            await asyncio.to_thread(self._ingest, raw)
            failpoint("support.smtp.committed")
        except Exception as error:  # an answer of 5xx would return the email to its sender
            log.error("support.email.not_accepted", by=self._mailbox, kind=type(error).__name__)
            return _TRY_LATER
        return _ACCEPTED

    def _ingest(self, raw: Raw) -> None:
        received_at = _received_at(raw, self._settings.received_hops, self._clock())
        delivery = FetchedEmail(0, NO_UID, received_at, len(raw), raw)
        ingest_email(self._engine, self._settings, self._mailbox, delivery, self._clock)


def _write_envelope(envelope: Any) -> bytes:
    """The headers that record an email's envelope."""
    headers = [f"Return-Path: <{(envelope.mail_from or '').strip('<>')}>"]  # the library says "<>" for none
    headers += [f"Delivered-To: {one}" for one in envelope.rcpt_tos[:5]]
    return "".join(f"{' '.join(line.split())}\r\n" for line in headers).encode("utf-8", "surrogateescape")


def _received_at(raw: Raw, hops: int, now: int) -> Instant:
    """When the first of our servers received the email, according to its Received header, or `now` if that
    time is implausible. The email may have waited in that server's queue."""
    fields = parse_headers(raw)[0].all("received")
    if len(fields) >= hops:
        try:
            parsed = parsedate_tz(fields[hops - 1].rpartition(";")[2].strip()[:100])
            received_at = None if parsed is None else mktime_tz(parsed) * SECOND
        except ValueError, OverflowError, TypeError:
            received_at = None
        if received_at is not None and now - _LONGEST_QUEUE_MS <= received_at <= now:
            return Instant(received_at)
    return Instant(now)


async def start_smtp_servers(
    engine: Engine, settings: SupportSettings, clock: Clock, may_ingest: asyncio.Event
) -> list[asyncio.Server]:
    """Start the SMTP and LMTP servers that the settings enable. The caller must close them. Until
    `may_ingest` is set, they answer every email with a temporary failure."""
    loop = asyncio.get_running_loop()
    servers = []
    for kind, name, port in (
        (_Smtp, "smtp", settings.smtp_listen_port),
        (_Lmtp, "lmtp", settings.lmtp_listen_port),
    ):
        if not port:
            continue
        handler = _Handler(engine, settings, name, clock, may_ingest)

        def protocol(kind: type[SMTP] = kind, handler: _Handler = handler) -> SMTP:
            return kind(
                handler,
                data_size_limit=settings.max_message_bytes,
                enable_SMTPUTF8=True,
                hostname=settings.id_domain(),
                ident="garant",
                loop=loop,
            )

        servers.append(await loop.create_server(protocol, settings.mail_listen_host, port))
        log.info("support.mail_in.listening", by=name, port=port)
    return servers
