"""Hand an email to our mail relay over SMTP, and tell what the relay answered."""

from __future__ import annotations

import asyncio
import contextlib
import re

import aiosmtplib
from msgspec import Struct

from services.support.mail.sending.smtp_session import open_session
from services.support.mail.servers.mail_login import NotEncrypted, advise_login, hide_secrets
from services.support.mail.servers.options import SmtpRelay
from services.support.mail.spool import Raw, iterate_pieces
from shared.database.errors import is_database_failure
from shared.runtime.failpoints import failpoint
from shared.user_input.encoded_words import sanitize_header
from shared.web.oauth import AccessToken, TokenError

_ADDRESS = re.compile(r"[^\s<>\"'(),;:]+@[^\s<>\"'(),;:]+")
_CONNECTION_ERRORS = (aiosmtplib.SMTPException, OSError, EOFError)
_LOGIN_NEEDED = (530, 534, 535, 538)
"""The SMTP codes with which the relay rejects or demands a login. They are not the fault of an email."""
_SENDING_LIMIT = re.compile(
    r"5\.4\.5 Daily|SubmissionQuotaExceeded|STOREDRV\.Submission\S*QuotaExceeded|Sender throttled",
    re.IGNORECASE,
)
"""Matches Google's and Microsoft's answers about a sending limit, which is temporary despite its 5xx code."""
_EXCHANGE_ID = re.compile(r"2\.0\.0 OK (<[!-;=?-~]{3,250}>) \[Hostname=")
SESSION_ERRORS = (*_CONNECTION_ERRORS, ValueError, TokenError, NotEncrypted)
"""The exceptions that `open_session` raises."""


class Accepted(Struct, frozen=True):
    """The relay has accepted the email and will deliver it. Exchange also reports the `message_id` under
    which it sends the email, which may differ from ours."""

    text: str
    message_id: str | None = None


class Refused(Struct, frozen=True):
    """The relay refused this email for good. If `code` is None, the email failed on our side instead."""

    code: int | None
    text: str


class Deferred(Struct, frozen=True):
    """The email has to be sent again later.

    `code` is None if the connection failed, in which case the relay may have the email. `relay_available` is
    False if no email would have got through. `sender_refused` is True if the return address was refused.
    """

    code: int | None
    text: str
    relay_available: bool = True
    sender_refused: bool = False


SmtpResult = Accepted | Refused | Deferred
"""The outcome of sending an email. Its `text` is one short, readable line without email addresses."""


class SmtpConnection:
    """One connection to the relay, opened when it is needed and reused for the next email. It serves one task
    at a time."""

    def __init__(self, relay: SmtpRelay) -> None:
        self._relay = relay
        self._smtp: aiosmtplib.SMTP | None = None
        self._token: AccessToken | None = None

    async def send(self, mail_from: str, recipient: str, data: Raw) -> SmtpResult:
        """Send one email and return the relay's answer. Raises if the database that stores the refresh
        token fails, and if something unexpected goes wrong with this email."""
        try:
            smtp = await self._start(mail_from)
        except aiosmtplib.SMTPSenderRefused as refusal:
            self._drop()
            permanent = 500 <= refusal.code <= 599 and refusal.code not in _LOGIN_NEEDED
            permanent = permanent and not _SENDING_LIMIT.search(refusal.message)
            text = f"the relay does not accept our sender: {_describe(refusal)}"
            return Deferred(None, text, relay_available=False, sender_refused=permanent)
        except Exception as error:  # whatever goes wrong this early is no fault of the email
            self._drop()
            if is_database_failure(error):
                raise
            return Deferred(None, explain_failure(error, self._relay), relay_available=False)
        try:
            await smtp.rcpt(recipient)
            answer = await _send_data(smtp, data, self._relay.accept_timeout_s)
            failpoint("email.accepted")
            named = _EXCHANGE_ID.match(answer.message)
            return Accepted(_one_line(answer.message), named[1] if named else None)
        except (aiosmtplib.SMTPRecipientRefused, aiosmtplib.SMTPDataError) as refusal:
            return await self._refusal(smtp, refusal.code, refusal.message)
        except _CONNECTION_ERRORS as error:
            self._drop()
            return Deferred(None, f"the connection to the relay broke: {_describe(error)}")
        except BaseException:
            self._drop()  # the email is half sent: this connection cannot be used for another
            raise

    async def _start(self, mail_from: str) -> aiosmtplib.SMTP:
        """Return a connection on which the relay has accepted our return address."""
        tokens = self._relay.tokens
        if tokens and self._token and (await asyncio.to_thread(tokens.get)).value != self._token.value:
            await self.close()  # A session ends when its token expires, maybe in the middle of an email.
        if self._smtp is not None and self._smtp.is_connected:
            with contextlib.suppress(*_CONNECTION_ERRORS):
                await self._smtp.mail(mail_from)
                return self._smtp
            self._drop()  # the relay may have closed it since the last email: try once more on a new one
        self._smtp, self._token = await open_session(self._relay)
        await self._smtp.mail(mail_from)
        return self._smtp

    async def _refusal(self, smtp: aiosmtplib.SMTP, code: int, message: str) -> Refused | Deferred:
        if code == 421 or code in _LOGIN_NEEDED or _SENDING_LIMIT.search(message):
            self._drop()
            return Deferred(None, f"{code} {_one_line(message)}", relay_available=code == 421)
        try:
            await smtp.rset()
        except _CONNECTION_ERRORS:
            self._drop()
        text = _one_line(message)
        return Refused(code, text) if 500 <= code <= 599 else Deferred(code, text)

    def _drop(self) -> None:
        if self._smtp is not None:
            self._smtp.close()
            self._smtp = None

    async def close(self) -> None:
        """End the connection politely, within a second."""
        if self._smtp is not None and self._smtp.is_connected:
            with contextlib.suppress(*_CONNECTION_ERRORS):
                await self._smtp.quit(timeout=1)
        self._drop()


async def _send_data(smtp: aiosmtplib.SMTP, data: Raw, timeout_s: float) -> aiosmtplib.SMTPResponse:
    """Send the email's content, and return the relay's acceptance. Raises SMTPDataError for a refusal.

    `smtp.data` would copy a large email several times, and miss a refusal that comes before the email's end.
    The lines of an email in a file must already end in CRLF.
    """
    if (protocol := smtp.protocol) is None:
        raise aiosmtplib.SMTPServerDisconnected("Connection lost")
    if isinstance(data, bytes):
        data = b"\r\n".join(data.splitlines()) + b"\r\n"

    async def write() -> None:
        try:
            for lines in iterate_pieces(data):
                await protocol._drain_helper()
                protocol.write((b"\n" + lines).replace(b"\n.", b"\n..")[1:])
            protocol.write(b".\r\n")
        except _CONNECTION_ERRORS:
            smtp.close()

    answer = await smtp.execute_command(b"DATA", timeout=timeout_s)
    if answer.code == aiosmtplib.SMTPStatus.start_input:
        # Listen while writing, because a relay may refuse an email before its end.
        writing = asyncio.create_task(write())
        try:
            answer = await protocol.read_response(timeout=timeout_s)
        finally:
            if writing.cancel():
                smtp.close()
        if answer.code == aiosmtplib.SMTPStatus.completed:
            return answer
    raise aiosmtplib.SMTPDataError(answer.code, answer.message)


def explain_failure(error: Exception, relay: SmtpRelay) -> str:
    """Explain why a session with the relay could not be opened, in words for the operator."""
    if isinstance(error, TokenError):
        return f"there is no token for the relay: {error}"
    if isinstance(error, NotEncrypted):
        return f"the relay is not safe: {error}"
    text = _describe(error, relay.password)
    if isinstance(error, aiosmtplib.SMTPAuthenticationError):
        advice = advise_login(error.message, "SMTP", oauth=relay.tokens is not None)
        return f"the relay refuses the login: {text}; {advice}"
    if "CERTIFICATE_VERIFY_FAILED" in text:
        advice = "check GARANT_SUPPORT_SMTP_HOST, or name its authority in GARANT_SUPPORT_SMTP_CA_FILE"
        return f"the certificate of the relay is not trusted: {text}; {advice}"
    return f"the relay cannot be reached: {text}"


def _describe(error: BaseException, password: str = "") -> str:
    text = str(error)
    if isinstance(error, aiosmtplib.SMTPResponseException):
        text = f"{error.code} {error.message}"
    return _one_line(hide_secrets(text, password)) or type(error).__name__


def _one_line(text: str) -> str:
    """The text as one short line without email addresses."""
    return sanitize_header(_ADDRESS.sub("(address)", text.encode("utf-8", "replace").decode()), 200)
