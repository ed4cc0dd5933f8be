"""Real mail servers for tests: Postfix with Dovecot where they are installed, else GreenMail.

Both put what they verified of a sender (Authentication-Results) on top of the email.
"""

from __future__ import annotations

import os
import smtplib
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

from imapclient import IMAPClient
from msgspec import Struct

from cli.local.ports import HOST

AUTHSERV_ID = "mail.garant.example"
DEFAULT_USERS = ("support@garant.example", "staff@garant.example", "anna@demo.example")
SPARE_USERS = 100
BOUNCING_DOMAIN = "gone.example"
"""Emails to this domain are accepted, and then come back to their sender as a bounce: see `bouncing`."""


class Stored(Struct, frozen=True):
    """An email as IMAP shows it; `received` is its INTERNALDATE, with its offset from UTC."""

    uid: int
    raw: bytes
    received: datetime
    flags: tuple[bytes, ...]


class MailServer(ABC):
    """A mail server with its data below `folder`, on free ports of loopback."""

    host = HOST
    received_hops = 1
    """How many Received headers it adds."""
    auth_results_below_received = False
    """Whether its Authentication-Results is right below them."""

    def __init__(self, folder: Path, smtp_port: int, imap_port: int) -> None:
        self.folder = folder
        self.smtp_port = smtp_port
        self.imap_port = imap_port
        spare = [f"user{number}@demo.example" for number in range(SPARE_USERS)]
        self.users = {
            address: f"secret-of-{address.partition('@')[0]}" for address in (*DEFAULT_USERS, *spare)
        }
        """Password by address."""
        self._spare = iter(spare)
        self.used = list(DEFAULT_USERS)
        """The users that tests have."""
        self._verdicts: dict[str, str] = {}

    def new_user(self) -> str:
        """An address whose mailbox no other test has used (100 of them for each server)."""
        self.used.append(next(self._spare))
        return self.used[-1]

    @abstractmethod
    def start(self) -> None:
        """Starts it on its ports and on its data; returns when it answers. Does nothing when it runs."""

    @abstractmethod
    def stop(self) -> None:
        """Stops it in order. Does nothing when it does not run."""

    def remove(self) -> None:
        """Stops it for good."""
        self.stop()

    @abstractmethod
    def recreate_mailbox(self, address: str) -> None:
        """Deletes the INBOX and creates it again with the same emails. UIDVALIDITY changes, and the UIDs may.
        Whoever is connected to it is disconnected."""

    @contextmanager
    def bouncing(self) -> Iterator[None]:
        """Emails to `BOUNCING_DOMAIN` come back during this block. Outside it, that depends on the server."""
        yield

    def set_verdict(self, sender: str, verdict: str) -> None:
        """Set the Authentication-Results of this envelope sender or domain, for example "spf=pass
        smtp.mailfrom=demo.example; dkim=pass header.d=demo.example"."""
        self._verdicts[sender.lower()] = verdict

    def deliver(self, raw: bytes, mail_from: str, recipient: str) -> None:
        """Sends the whole message `raw` by SMTP. Raises smtplib.SMTPException."""
        # The name: else smtplib asks DNS for this machine's, which can take seconds.
        with smtplib.SMTP(self.host, self.smtp_port, local_hostname="client.example", timeout=60) as client:
            client.sendmail(mail_from, [recipient], raw)

    @contextmanager
    def imap(self, address: str) -> Iterator[IMAPClient]:
        """A client logged in as `address`."""
        client = IMAPClient(self.host, self.imap_port, ssl=False, timeout=60)
        try:
            client.login(address, self.users[address])
            client.normalise_times = False
            yield client
        finally:
            client.shutdown()

    def messages(self, address: str) -> list[Stored]:
        """What is in the mailbox, by UID. It marks nothing as read."""
        with self.imap(address) as client:
            client.select_folder("INBOX", readonly=True)
            uids = client.search("ALL")
            emails = client.fetch(uids, ["BODY.PEEK[]", "INTERNALDATE", "FLAGS"]) if uids else {}
        return [
            Stored(uid, data[b"BODY[]"], data[b"INTERNALDATE"], tuple(data[b"FLAGS"]))
            for uid, data in sorted(emails.items())
        ]


def mail_server(folder: Path) -> MailServer:
    """A server that does not run yet; call `start`. `GARANT_TEST_MAIL` chooses "greenmail" or
    "postfix" (with Dovecot); without it, Postfix is used where it can run."""
    from tests.kit.mail.debian_server import DebianServer, can_run
    from tests.kit.mail.greenmail_server import GreenMailServer

    chosen = os.environ.get("GARANT_TEST_MAIL") or ("postfix" if can_run() else "greenmail")
    if chosen == "greenmail":
        return GreenMailServer(folder)
    if chosen != "postfix":
        raise RuntimeError(f"GARANT_TEST_MAIL is {chosen!r}: choose greenmail or postfix.")
    if not can_run():
        raise RuntimeError(
            "GARANT_TEST_MAIL=postfix needs root, and Debian's postfix, dovecot-imapd and dovecot-lmtpd."
        )
    return DebianServer(folder)
