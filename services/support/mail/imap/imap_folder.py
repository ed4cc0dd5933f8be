"""An IMAP session on one folder, which hides the quirks of servers and of the client library."""

from __future__ import annotations

import contextlib
import logging
import random
import re
import socket
import ssl
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any, cast

from imapclient import IMAPClient, SocketTimeout
from imapclient.exceptions import IMAPClientAbortError, IMAPClientError, LoginError
from msgspec import Struct

from garant.time import DAY, Instant, plausible_instant
from services.support.mail.servers.mail_login import NotEncrypted, is_this_machine
from services.support.mail.servers.options import Mailbox
from services.support.mail.spool import Raw, SpoolFailed, spool
from shared.clock import wall_clock
from shared.database.blobs import LARGE_BYTES
from shared.web.oauth import AccessToken

_CONNECT_S = 5.0
_UIDS_AT_ONCE = 50_000
"""The size of the UID range in one search. imaplib refuses a response line of over a million bytes."""
_ENTRIES_AT_ONCE = 500
_PLAIN_PORT = 143
_MOST_DAMAGED = 8
"""If this many emails in a row, or all emails of the folder, cannot be listed, the server is at fault."""
_SESSION_TROUBLE = re.compile(r"throttled|AccessTokenExpired|not connected|\[OVERQUOTA\]", re.IGNORECASE)


class FolderEntry(Struct, frozen=True):
    """The metadata of an email in the folder. If the server does not report them, `size` is 0 and
    `received_at` is the current time. `is_read` is also true for drafts and for emails marked as deleted."""

    uid: int
    size: int
    received_at: Instant
    is_read: bool = False
    is_answered: bool = False


class FolderUnavailable(IMAPClientError):  # type: ignore[misc]
    """The IMAP folder cannot be opened. The error message comes from the server."""


def is_session_trouble(error: Exception) -> bool:
    """Whether `error` is a temporary refusal of the whole session or user, such as throttling or an expired
    token, or a full disk on our side, and not a problem with one email."""
    return isinstance(error, SpoolFailed) or bool(_SESSION_TROUBLE.search(str(error)))


class ImapFolder:
    """An IMAP session on one folder. Any method may raise OSError, IMAPClientError or TokenError, and the
    constructor may also raise NotEncrypted. The session cannot be used after an error."""

    def __init__(self, mailbox: Mailbox) -> None:
        self._mailbox = mailbox
        self._uidnext: int | None = None
        self.count = 0
        """How many emails the folder had when it was last opened."""
        # At lower levels the library formats every line of every email, and logs the login.
        logging.getLogger("imapclient").setLevel(logging.WARNING)
        self._token: AccessToken | None = mailbox.tokens.get() if mailbox.tokens else None
        self.is_encrypted = mailbox.tls == "implicit" or (
            mailbox.tls == "auto" and mailbox.port != _PLAIN_PORT
        )
        context = ssl.create_default_context(cafile=mailbox.ca_file)
        client = IMAPClient(
            mailbox.host,
            mailbox.port,
            ssl=self.is_encrypted,
            ssl_context=context,
            timeout=SocketTimeout(_CONNECT_S, mailbox.timeout_s),
        )
        self._client: Any = client
        try:
            client.normalise_times = False
            if not self.is_encrypted and mailbox.tls != "none":
                self._start_tls(context)
            self._log_in()
        except BaseException:
            self.cut()
            raise

    def _start_tls(self, context: ssl.SSLContext) -> None:
        if self._mailbox.tls == "starttls" or self._client.has_capability("STARTTLS"):
            self._client.starttls(context)
            self.is_encrypted = True
        elif not is_this_machine(self._client.socket().getpeername()[0]):
            raise NotEncrypted("IMAP")

    def _log_in(self) -> None:
        if self._token is None:
            user, password = self._mailbox.user, self._mailbox.password
            if not {"\r", "\n"}.isdisjoint(user + password):
                raise LoginError("the user or the password has a line break")
            # LOGIN takes ASCII only.
            (self._client.login if (user + password).isascii() else self._client.plain_login)(user, password)
            return
        # Google explains a refused login in a second challenge, and waits for an empty response.
        answers = [f"user={self._mailbox.user}\1auth=Bearer {self._token.value}\1\1".encode()]
        try:
            self._client.sasl_login("XOAUTH2", lambda _: answers.pop() if answers else b"")
        except LoginError:
            self._discard_token()
            raise

    def _discard_token(self) -> None:
        if self._mailbox.tokens is not None and self._token is not None:
            self._mailbox.tokens.discard(self._token)

    def has_old_token(self) -> bool:
        """Whether a newer OAuth token has replaced this session's token. The caller should then reconnect,
        because Microsoft and Google end a session when its token expires."""
        tokens = self._mailbox.tokens
        return tokens is not None and self._token is not None and tokens.get().value != self._token.value

    def cut(self) -> None:
        """Shut down the socket immediately. A thread that is waiting for the server gets an error."""
        with contextlib.suppress(OSError):
            self._client.socket().shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.cut()
        with contextlib.suppress(OSError, IMAPClientError):
            self._client.shutdown()

    def select(self) -> int:
        """Open or reopen the folder read-only, and return its UIDVALIDITY. Raises FolderUnavailable."""
        try:
            status = self._client.select_folder(self._mailbox.folder, readonly=True)
        except IMAPClientAbortError:
            raise
        except IMAPClientError as error:
            self._discard_token()  # Microsoft accepts a login even if the token cannot open the mailbox
            raise FolderUnavailable(str(error)) from None
        self.count = status.get(b"EXISTS", 0)
        self._uidnext = status.get(b"UIDNEXT")
        if not isinstance(status.get(b"UIDVALIDITY"), int):
            raise FolderUnavailable("the server gives no UIDVALIDITY")
        return int(status[b"UIDVALIDITY"])

    def above(self, uid: int) -> Iterator[FolderEntry]:
        """Yield the emails whose UID is higher than `uid`, in order of UID."""
        first, window = uid + 1, _UIDS_AT_ONCE
        while self._uidnext is None or first < self._uidnext:
            last = None if self._uidnext is None else min(first + window, self._uidnext) - 1
            found = self._client.search(["UID", f"{first}:{last or '*'}"])
            uids = sorted(one for one in found if one >= first)  # "n:*" always includes the last email
            yield from self._entries_in_parts(uids)
            if last is None:
                return
            first, window = last + 1, window if uids else window * 4

    def find(self, uids: list[int]) -> list[FolderEntry]:
        """Return the emails among `uids` that are still in the folder, by UID. Pass a few hundred at most."""
        return self._entries(sorted(self._client.search(["UID", ",".join(map(str, uids))])))

    def find_unread(self, since: int) -> Iterator[FolderEntry]:
        """Yield the unread emails that arrived at or after `since` (ms). Some earlier emails are included."""
        # Start a day early, because the server compares dates in its own time zone.
        day = datetime.fromtimestamp(max(0, since - DAY) // 1_000, UTC).date()
        return self._entries_in_parts(sorted(self._client.search(["UNSEEN", "SINCE", day])))

    def fetch_newest_headers(self, count: int) -> list[bytes]:
        """Fetch the headers of the newest `count` emails, newest first, without marking them as read."""
        numbers = list(range(self.count, max(0, self.count - count), -1))
        self._client.use_uid = False
        try:
            answers = self._client.fetch(numbers, ["BODY.PEEK[HEADER]"])
        finally:
            self._client.use_uid = True
        headers = [answers.get(number, {}).get(b"BODY[HEADER]") for number in numbers]
        return [bytes(one) for one in headers if one]

    def _entries_in_parts(self, uids: list[int]) -> Iterator[FolderEntry]:
        for start in range(0, len(uids), _ENTRIES_AT_ONCE):
            yield from self._entries(uids[start : start + _ENTRIES_AT_ONCE])

    def _entries(self, uids: list[int]) -> list[FolderEntry]:
        answers: dict[int, dict[bytes, Any]] = {}
        try:
            answers = self._client.fetch(uids, ["RFC822.SIZE", "INTERNALDATE", "FLAGS"])
        except IMAPClientAbortError:
            raise
        except IMAPClientError as error:
            if is_session_trouble(error):
                raise
            # One email is damaged. List each half separately, or all the others would look new and unread.
            if half := len(uids) // 2:
                both = self._entries(uids[:half]) + self._entries(uids[half:])
                if len(both) >= min(_MOST_DAMAGED, self.count) and not any(entry.size for entry in both):
                    raise
                return both
        entries = []
        for uid in uids:
            answer = answers.get(uid, {})
            size, date = answer.get(b"RFC822.SIZE"), answer.get(b"INTERNALDATE")
            received = plausible_instant(int(date.timestamp()) * 1_000) if date is not None else wall_clock()
            flags = {flag.lower() for flag in answer.get(b"FLAGS", ()) if isinstance(flag, bytes)}
            is_read = not flags.isdisjoint((b"\\seen", b"\\deleted", b"\\draft"))
            size = size if isinstance(size, int) else 0
            entries.append(FolderEntry(uid, size, received, is_read, b"\\answered" in flags))
        return entries

    def fetch(self, uid: int, part: str = "") -> Raw:
        """Fetch an email without marking it as read. Raises IMAPClientError if the server returns nothing."""
        # IMAPClient would hold the email in memory, and some servers get a fetch in pieces wrong. So use its
        # imaplib session, which gets the email by calling `read`.
        imap = self._client._imap
        read = imap.read
        imap.read = lambda size: spool(read(min(LARGE_BYTES, left)) for left in range(size, 0, -LARGE_BYTES))
        try:
            status, answers = imap.uid("FETCH", str(uid), f"(BODY.PEEK[]{part})")
        finally:
            del imap.read
        if status != "OK":
            raise IMAPClientError(f"fetch failed: {answers[0].decode(errors='replace')}")
        for answer in answers:
            if isinstance(answer, tuple) and b"BODY[]" in answer[0].upper() and answer[1]:
                return cast(Raw, answer[1])
        raise IMAPClientError(f"the email with uid {uid} was not given")

    def find_other(self, uid: int) -> int:
        """Pick another UID near `uid`, to test whether a failed fetch is the server's fault. Return `uid` if
        there is no other. The pick is random, because the other email may be damaged too."""
        near = self._client.search(["UID", f"{max(1, uid - _UIDS_AT_ONCE)}:{uid + _UIDS_AT_ONCE}"])
        return int(random.choice([one for one in near if one != uid] or [uid]))

    def fetch_beginning(self, uid: int) -> Raw:
        """Fetch only the beginning of an email, up to `Mailbox.cut_bytes` bytes."""
        return self.fetch(uid, f"<0.{self._mailbox.cut_bytes}>")
