"""Poll an IMAP mailbox, and pass each new email to a handler in order of UID."""

from __future__ import annotations

import asyncio
import contextlib
import re
import ssl
import threading
import time
from collections.abc import Callable, Iterable
from contextvars import copy_context

import structlog
from imapclient.exceptions import IMAPClientError, LoginError
from msgspec import Struct

from garant.time import Instant
from services.support.mail.imap.imap_folder import (
    FolderEntry,
    FolderUnavailable,
    ImapFolder,
    is_session_trouble,
)
from services.support.mail.servers.mail_login import NotEncrypted, advise_login, hide_secrets
from services.support.mail.servers.options import Mailbox
from services.support.mail.spool import Raw, SpoolFailed
from shared.runtime.failpoints import failpoint
from shared.user_input.encoded_words import sanitize_header
from shared.web.oauth import TokenError

log = structlog.get_logger()

_ATTEMPTS = 3
"""The number of attempts to fetch an email before it is passed to the handler without its content."""
_LONGEST_OUTAGE_S = 3600.0
"""For up to this many seconds, a failed fetch is blamed on the server if no other email can be fetched."""
_LONGEST_BACKOFF_S = 900.0
_BACKOFF = re.compile(r"Backoff Time: (\d{1,9}) milliseconds")
"""Matches the time to wait in the error message with which Microsoft throttles a client."""
SERVER_ERRORS = (OSError, EOFError, IMAPClientError, TokenError, NotEncrypted)
"""The exceptions that an IMAP session can raise."""

ChooseEmails = Callable[[ImapFolder, int], Iterable[FolderEntry]]
"""A function that takes a folder and its UIDVALIDITY, and returns the emails to fetch and handle now."""


class FetchedEmail(Struct, frozen=True):
    """An email that was fetched from our mail server. `received_at` and `size` are the server's time of
    receipt and reported size. `problem` says why `raw` is empty or incomplete."""

    uidvalidity: int
    uid: int
    received_at: Instant
    size: int
    raw: Raw
    problem: str | None = None


class MailboxState(Struct):
    """The state of the mailbox connection. The reading thread updates it for /ready and the metrics."""

    connected: bool = False
    error: str | None = None
    """A description of the current problem, written for staff. None if there is no problem."""
    elsewhere: bool = False
    """Whether another instance is reading the mailbox, while this instance is on standby."""


async def receive_emails(
    mailbox: Mailbox,
    position: Callable[[int], int],
    handle: Callable[[FetchedEmail], object],
    state: MailboxState,
    choose: ChooseEmails | None = None,
) -> None:
    """Call `handle` for each new email in order of UID, until the task is cancelled. `position(uidvalidity)`
    must return the last handled UID, or 0. If `choose` is given, it selects the emails instead.

    The callbacks run in a separate thread. Before `handle` returns, it must store the email and advance the
    position to its UID. A callback's exception is raised here, but server errors are retried forever. An
    email that failed to fetch three times, while others could be fetched, is handled with `problem` set.
    """
    choose = choose or (lambda folder, uidvalidity: folder.above(position(uidvalidity)))
    loop, receiver = asyncio.get_running_loop(), _Receiver(mailbox, choose, handle, state)
    ended: asyncio.Future[None] = loop.create_future()

    def report_end(error: Exception | None) -> None:
        if not ended.done():
            ended.set_exception(error) if error else ended.set_result(None)

    def run() -> None:
        error = None
        try:
            receiver.run()
        except Exception as caught:
            error = caught
        with contextlib.suppress(RuntimeError):  # the event loop is closed, so nobody is waiting
            loop.call_soon_threadsafe(report_end, error)

    # Use a daemon thread, because the interpreter would wait at exit for a thread of the loop's pool.
    threading.Thread(target=copy_context().run, args=[run], name="mailbox", daemon=True).start()
    try:
        await asyncio.shield(ended)
    finally:
        receiver.stop()
        await asyncio.wait({ended}, timeout=5)


class _Receiver:
    """Runs the IMAP session in the mailbox thread, and counts the failed attempts to fetch the next email."""

    def __init__(
        self,
        mailbox: Mailbox,
        choose: ChooseEmails,
        handle: Callable[[FetchedEmail], object],
        state: MailboxState,
    ) -> None:
        self.mailbox, self.choose, self.handle, self.state = mailbox, choose, handle, state
        self.stopping = threading.Event()
        self.folder: ImapFolder | None = None
        self.next_email, self.failures, self.first_attempt_at = (0, 0), 0, 0.0

    def stop(self) -> None:
        """Make `run` return immediately, even while it is waiting for an unresponsive server."""
        self.stopping.set()
        if self.folder is not None:
            self.folder.cut()

    def run(self) -> None:
        pause_s = 1.0
        while not self.stopping.is_set():
            try:
                self.folder = ImapFolder(self.mailbox)
                while not self.stopping.is_set():
                    self.receive_new(self.folder)
                    pause_s = 1.0
                    self.stopping.wait(self.mailbox.poll_s)
                    if self.folder.has_old_token():
                        break
            except SERVER_ERRORS as error:
                if not self.stopping.is_set():
                    self.state.connected, self.state.error = False, explain_error(error, self.mailbox)
                    wait_s = max(pause_s, _read_backoff(error))
                    log.warning("mailbox.unavailable", reason=self.state.error, retry_in_s=wait_s)
                    self.stopping.wait(wait_s)
                    pause_s = min(self.mailbox.retry_s, pause_s * 2)
            finally:
                if self.folder is not None:
                    self.folder.close()
        self.state.connected, self.state.error = False, None

    def receive_new(self, folder: ImapFolder) -> None:
        uidvalidity = folder.select()
        self.state.connected = True
        for entry in self.choose(folder, uidvalidity):
            if self.stopping.is_set():
                return
            email = self.fetch(folder, uidvalidity, entry)
            failpoint("mailbox.fetched")
            self.handle(email)
            failpoint("mailbox.handled")
            if folder.has_old_token():
                break
        self.state.error = None

    def fetch(self, folder: ImapFolder, uidvalidity: int, entry: FolderEntry) -> FetchedEmail:
        """Fetch one email, raising any of `SERVER_ERRORS`. The last attempt fetches only the beginning, which
        may succeed even if the connection always breaks during a full download."""
        if self.next_email != (uidvalidity, entry.uid):
            self.next_email, self.failures = (uidvalidity, entry.uid), 0
            self.first_attempt_at = time.monotonic()
        raw: Raw = b""
        problem, is_last = None, self.failures == _ATTEMPTS - 1
        try:
            if self.failures == _ATTEMPTS:
                log.error("mailbox.unfetchable", uid=entry.uid, uidvalidity=uidvalidity)
                problem = f"the mail server did not deliver it in {_ATTEMPTS} attempts"
            elif is_last or entry.size > self.mailbox.max_bytes:
                raw = folder.fetch_beginning(entry.uid)
                if is_last and len(raw) >= self.mailbox.cut_bytes:
                    problem = "only its beginning could be fetched"
            else:
                raw = folder.fetch(entry.uid)
        except SERVER_ERRORS as error:
            folder.close()
            if not self.stopping.is_set() and not is_session_trouble(error) and self.is_to_blame(entry.uid):
                self.failures += 1
            raise
        return FetchedEmail(uidvalidity, entry.uid, entry.received_at, entry.size, raw, problem)

    def is_to_blame(self, uid: int) -> bool:
        """Whether a failed fetch counts against the email `uid` and not against the server. It does if
        another email can be fetched, or if the first attempt was at least an hour ago."""
        if time.monotonic() - self.first_attempt_at >= _LONGEST_OUTAGE_S:
            return True
        try:
            self.folder = ImapFolder(self.mailbox)  # the error may have ended the previous session
            self.folder.select()
            self.folder.fetch_beginning(self.folder.find_other(uid))
        except SERVER_ERRORS:
            return False
        return True


def _read_backoff(error: Exception) -> float:
    """The seconds that the server asks us to wait, or 0."""
    asked = _BACKOFF.search(str(error))
    return min(_LONGEST_BACKOFF_S, int(asked[1]) / 1_000) if asked else 0.0


def explain_error(error: Exception, mailbox: Mailbox) -> str:
    """Describe an IMAP error for the operator, with advice on which setting to check if there is any."""
    text = sanitize_header(hide_secrets(str(error) or type(error).__name__, mailbox.password), 200)
    if text.startswith(("b'", 'b"')):  # imaplib quotes the server's answer as bytes
        text = text[2:].removesuffix(text[1])
    server = f"{mailbox.host}:{mailbox.port}"
    if isinstance(error, SpoolFailed):
        return text
    if isinstance(error, TokenError):
        return f"there is no token for {server}: {error}"
    if isinstance(error, NotEncrypted):
        return f"the mail server {server} is not safe: {error}"
    if isinstance(error, LoginError) or "authenticated but not connected" in text:
        advice = advise_login(text, "IMAP", oauth=mailbox.tokens is not None)
        return f"the mail server {server} refuses the login: {text}; {advice}"
    if isinstance(error, FolderUnavailable) and not is_session_trouble(error):
        advice = "check GARANT_SUPPORT_IMAP_FOLDER"
        return f"the folder {mailbox.folder} at {server} cannot be opened: {text}; {advice}"
    if isinstance(error, ssl.SSLCertVerificationError):
        advice = "check GARANT_SUPPORT_IMAP_HOST, or name its authority in GARANT_SUPPORT_IMAP_CA_FILE"
        return f"the certificate of {server} is not trusted: {text}; {advice}"
    if isinstance(error, ssl.SSLError):
        return f"there is no TLS with {server}: {text}; check GARANT_SUPPORT_IMAP_PORT and _TLS"
    return f"the mail server {server} is unavailable: {text}"
