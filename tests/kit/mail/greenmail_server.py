"""GreenMail, and what it does not do itself: keep emails over a restart, judge senders, and bounce."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from email import message_from_bytes
from email.message import EmailMessage
from email.policy import SMTP
from pathlib import Path

from rich.console import Console

from cli.local.child_process import ends_with_starter, stop_process
from cli.local.mail_server import fetch_mail_server, mail_command, mail_environment
from cli.local.ports import accepts, free_port
from tests.kit.mail.imap_proxy import ImapProxy
from tests.kit.mail.servers import AUTHSERV_ID, BOUNCING_DOMAIN, MailServer, Stored

START_S = 150.0
STRANGER = f"zoe@{BOUNCING_DOMAIN}"


class GreenMailServer(MailServer):
    auth_results_below_received = True

    def __init__(self, folder: Path) -> None:
        self._own_imap_port = free_port()
        self._proxy = ImapProxy(self._own_imap_port)
        self._proxy.change = lambda data: data.replace(b"]<0>{", b"]<0> {")  # GreenMail forgets this blank
        super().__init__(folder, free_port(), self._proxy.port)
        self.users[STRANGER] = "secret-of-zoe"
        self._jars = fetch_mail_server(Console(file=sys.__stderr__))
        self._process: subprocess.Popen[bytes] | None = None
        self._kept: dict[str, list[Stored]] = {}

    def start(self) -> None:
        if self._process is not None:
            return
        # The kernel would end it with the thread that starts it.
        in_main_thread = threading.current_thread() is threading.main_thread()
        with (self.folder / "greenmail.log").open("ab") as log:
            self._process = subprocess.Popen(
                mail_command(self._jars, self.smtp_port, self._own_imap_port),
                env={**os.environ, **mail_environment(self.users)},
                stdout=log,
                stderr=subprocess.STDOUT,
                preexec_fn=ends_with_starter() if in_main_thread else None,
            )
        deadline = time.monotonic() + START_S
        while not (accepts(self.smtp_port) and accepts(self._own_imap_port)):
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"GreenMail did not start; see {log.name}")
            time.sleep(0.05)
        for address, emails in self._kept.items():
            self._append(address, emails)

    def stop(self) -> None:
        if self._process is not None:
            self._kept = {address: self.messages(address) for address in (*self.used, STRANGER)}
            process, self._process = self._process, None
            stop_process(process, 10)

    def remove(self) -> None:
        self.stop()
        self._proxy.close()

    @contextmanager
    def bouncing(self) -> Iterator[None]:
        # Polling all the time would open sockets in the middle of tests that count or limit them.
        stop = threading.Event()
        with ThreadPoolExecutor(1, "bounces") as thread:
            polling = thread.submit(self._bounce, len(self.messages(STRANGER)), stop)
            try:
                yield
            finally:
                stop.set()
                polling.result()

    def recreate_mailbox(self, address: str) -> None:  # noqa: ARG002 - with all the others
        self.stop()
        self.start()

    def deliver(self, raw: bytes, mail_from: str, recipient: str) -> None:
        verdict = self._verdicts.get(mail_from) or self._verdicts.get(mail_from.rpartition("@")[2]) or "none"
        super().deliver(
            f"Authentication-Results: {AUTHSERV_ID}; {verdict}\r\n".encode() + raw, mail_from, recipient
        )

    def _append(self, address: str, emails: list[Stored]) -> None:
        with self.imap(address) as client:
            for email in emails:
                client.append("INBOX", email.raw, email.flags, email.received)

    def _bounce(self, reported: int, stop: threading.Event) -> None:
        """Reports emails to a mailbox that should not exist as undeliverable."""
        while not stop.wait(0.5):
            for email in self.messages(STRANGER)[reported:]:
                reported += 1
                self._report(email.raw)

    def _report(self, raw: bytes) -> None:
        sender = str(message_from_bytes(raw)["Return-Path"]).strip("<>")
        local, _, domain = sender.partition("@")
        bounce = EmailMessage(policy=SMTP)
        bounce["Return-Path"] = "<>"
        bounce["From"], bounce["To"] = f"MAILER-DAEMON@{AUTHSERV_ID}", sender
        bounce["Subject"], bounce["Auto-Submitted"] = "Undelivered Mail Returned to Sender", "auto-replied"
        bounce.set_content(f"<{STRANGER}>: 5.1.1 no such user")
        # Not by SMTP: GreenMail refuses every recipient after the empty sender of a bounce (MAIL FROM:<>),
        # and it has a mailbox for each +tag.
        with self.imap(f"{local.partition('+')[0]}@{domain}") as client:
            client.append("INBOX", bounce.as_bytes())
