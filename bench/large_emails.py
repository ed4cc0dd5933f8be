"""Measures the peak memory of a support process while it handles the largest emails that its settings allow.

One process does all steps in turn. Before each step its peak resident memory (VmHWM) is reset to what it
holds then. `python -m bench.large_emails [sqlite|postgresql]`.
"""

from __future__ import annotations

import json
import os
import secrets
import smtplib
import subprocess
import sys
import tempfile
import time
from base64 import b64encode, encodebytes
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import httpx2 as httpx
from rich.console import Console
from sqlalchemy import Engine, text

from cli.local.ports import HOST, free_port
from services.support.tables import messages, outgoing_emails
from tests.kit.broker import running_broker
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer, mail_server
from tests.services.billing.kit.basics import SetClock
from tests.services.support.kit.basics import ANNA, OUR_SERVER, add_customers, support_database
from tests.system.faults.garant_processes import is_ready
from tests.system.faults.service_environment import create_topics, kafka_environment
from tests.system.faults.support_service import STAFF, count_rows

_MB = 1_000_000


def _file(size: int) -> bytes:
    head = b"Content-Type: image/jpeg; name=a.jpg\r\nContent-Transfer-Encoding: base64\r\n\r\n"
    return head + encodebytes(os.urandom(size)).replace(b"\n", b"\r\n")


def _page(size: int) -> bytes:
    picture = encodebytes(os.urandom(size)).replace(b"\n", b"\r\n")
    return b'Content-Type: text/html\r\n\r\n<img src="data:image/png;base64,%b">' % picture


def _signed(size: int) -> bytes:
    content = _file(size)
    wrapper = bytes.fromhex("06092a864886f70d01070206092a864886f70d0107010484") + len(content).to_bytes(4)
    head = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: base64\r\n\r\n"
    return head + encodebytes(wrapper + content).replace(b"\n", b"\r\n")


def _email(sender: str, to: str, subject: str, *parts: bytes, kind: str = "mixed") -> bytes:
    head = (
        f"Authentication-Results: {OUR_SERVER}; dkim=pass header.d={sender.partition('@')[2]}\r\n"
        f"Received: from x by {OUR_SERVER}; now\r\nFrom: {sender}\r\nTo: {to}\r\nSubject: {subject}\r\n"
        f"Message-ID: <{secrets.token_hex(8)}@demo.example>\r\n"
        f"Content-Type: multipart/{kind}; boundary=b\r\n\r\n--b\r\n\r\nPlease look."
    )
    return b"\r\n--b\r\n".join([head.encode(), *parts]) + b"\r\n--b--\r\n"


class _Support:
    """A support process with its database, mailbox and relay."""

    def __init__(self, stack: ExitStack, engine: Engine, kafka: str, mail: MailServer, home: Path) -> None:
        self.engine, self.mail, self.address, self.relay = engine, mail, mail.new_user(), Relay()
        port, token, self.lmtp, self.smtp = free_port(), secrets.token_urlsafe(), free_port(), free_port()
        settings = {
            **{"PORT": port, "TOKEN": token, "ADDRESS": self.address, "STAFF": STAFF, "IMAP_POLL_S": 2},
            **{"IMAP_HOST": mail.host, "IMAP_PORT": mail.imap_port, "IMAP_TLS": "none"},
            **{"IMAP_PASSWORD": mail.users[self.address], "AUTHSERV_ID": OUR_SERVER},
            **{"LMTP_LISTEN_PORT": self.lmtp, "SMTP_LISTEN_PORT": self.smtp},
            **{"SMTP_HOST": self.relay.host, "SMTP_PORT": self.relay.port, "MAX_ATTACHMENT_BYTES": 25 * _MB},
            "DATABASE_URL": engine.url.render_as_string(hide_password=False),
        }
        environment = kafka_environment(create_topics(kafka)) | {"GARANT_HOME": str(home)}
        environment |= {f"GARANT_SUPPORT_{name}": str(value) for name, value in settings.items()}
        environment["MALLOC_ARENA_MAX"] = "2"  # as in the image
        for number in range(7, 50):  # the test relay takes seconds for each large email
            self.relay.answer(f"copy{number}@demo.example", "550 5.7.1 refused")
        self.relay.start()
        stack.callback(self.relay.stop)
        log = stack.enter_context((home / "support.log").open("w"))
        command = [sys.executable, "-m", "garant", "run", "support"]
        self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        stack.enter_context(self.process)
        stack.callback(self.process.kill)
        headers = {"Authorization": f"Bearer {token}"}
        client = httpx.Client(base_url=f"http://{HOST}:{port}", headers=headers, trust_env=False, timeout=600)
        self.http = stack.enter_context(client)
        self.wait(lambda: is_ready(port))
        time.sleep(10)  # it accepts emails only after it has read the subscriptions

    def wait(self, is_done: Callable[[], object]) -> None:
        while not is_done():
            if self.process.poll() is not None:
                raise RuntimeError("support has ended")
            time.sleep(0.2)

    def deliver(self, email: bytes, *, by_smtp: bool = False) -> None:
        kind, port = (smtplib.SMTP, self.smtp) if by_smtp else (smtplib.LMTP, self.lmtp)
        with kind(HOST, port, "client.example", timeout=600) as client:
            client.sendmail(ANNA, [self.address], email)

    def get(self, path: str) -> Any:
        answer = self.http.get(path).raise_for_status()
        return len(answer.content) if "/attachments/" in path else answer.json()

    def view(self, ticket: str, source: str) -> None:
        """Two people open the ticket at once, and so load all files of its received or sent email."""
        with ThreadPoolExecutor(12) as pool:
            shown, _ = pool.map(self.get, [f"/tickets/{ticket}"] * 2)
            emails = shown["messages" if source == "messages" else "emails"]
            email = next(one for one in emails if one["attachments"])
            path = f"/{source}/{email['message' if source == 'messages' else 'id']}/attachments"
            list(pool.map(self.get, [f"{path}/{one['number']}" for one in email["attachments"]] * 2))

    def database_mb(self) -> float:
        query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        if self.engine.dialect.name == "postgresql":
            query = "SELECT pg_database_size(current_database())"
        with self.engine.connect() as connection:
            return float(connection.execute(text(query)).scalar_one()) / _MB

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        folder, size = Path(f"/proc/{self.process.pid}"), self.database_mb()
        (folder / "clear_refs").write_text("5")
        yield
        peak = int((folder / "status").read_text().partition("VmHWM:")[2].split()[0]) // 1_024
        line = {"database": self.engine.dialect.name, "step": name, "peak_mib": peak}
        line["growth_mb"] = round(self.database_mb() - size)
        print(json.dumps(line), flush=True)


def _run_steps(support: _Support, copies: int) -> None:
    step, to, engine = support.step, support.address, support.engine

    def is_all_sent() -> bool:
        support.relay.accepted.clear()
        return not count_rows(engine, outgoing_emails, outgoing_emails.c.state == "waiting")

    def reply(ticket: str, size: int, count: int, others: int, *, personal: bool) -> None:
        files = [
            {"name": f"{n}.jpg", "content": b64encode(os.urandom(size // count)).decode()}
            for n in range(count)
        ]
        body = {"text": "Here you are 😀", "attachments": files, "personal": personal}
        body["copies_to"] = [f"copy{n}@demo.example" for n in range(others)]
        support.http.post(f"/tickets/{ticket}/response", json=body).raise_for_status()

    with step("a small email"):
        support.deliver(_email(ANNA, to, "small"))
        support.get("/tickets/T-000001")
    with step("receive six photos of 4 MB"):
        support.deliver(_email(ANNA, to, "photos", *(_file(4 * _MB) for _ in range(6))))
    with step("two people view them"):
        support.view("T-000002", "messages")
    with step(f"queue and send 25 MB to {copies} in copy"):
        reply("T-000002", 25 * _MB, 6, copies, personal=True)
        support.wait(is_all_sent)
    with step("two people view that reply"):
        support.view("T-000002", "outbox")
    with step("two replies of 25 MB at once"), ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda one: reply(one, 25 * _MB, 1, 1, personal=False), ("T-000001", "T-000002")))
        support.wait(is_all_sent)
    with step("forward 24 MB from a mail program"):
        before = count_rows(engine, outgoing_emails)
        email = _email(STAFF, to, "Re: [T-000001] small", _file(24 * _MB))
        asked = support.get("/messages/1")["message_id"]
        support.deliver(f"In-Reply-To: {asked}\r\n".encode() + email)
        assert count_rows(engine, outgoing_emails) > before
        support.wait(is_all_sent)
    largest = _file(87 * _MB)
    with step("119 MB by SMTP and LMTP at once"), ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda one: support.deliver(_email(ANNA, to, "large", largest), by_smtp=one), (1, 0)))
    with step("119 MB by IMAP"):
        before = count_rows(engine, messages)
        with support.mail.imap(to) as client:
            client.append("INBOX", _email(ANNA, to, "by IMAP", largest))
        support.wait(lambda: count_rows(engine, messages) > before)
    with step("two people download its file"):
        support.view("T-000003", "messages")
    with step("a bounce of 119 MB"):
        returned = b"Content-Type: message/rfc822\r\n\r\nMessage-ID: <a@garant.example>\r\n" + largest
        kind = "report; report-type=delivery-status"
        support.deliver(_email("mailer-daemon@demo.example", to, "Undeliverable", returned, kind=kind))
    for kind, part in (("HTML", _page(36 * _MB)), ("S/MIME", _signed(26 * _MB))):
        with step(f"receive and view 49 MB of {kind}"):
            support.deliver(_email(ANNA, to, kind, part))
            support.view(support.get("/messages?limit=1")[0]["ticket"], "messages")
    with step("erase a person in copy"):
        support.http.post("/sender-erasures", json={"address": "copy1@demo.example"}).raise_for_status()
    with step("erase the requester"):
        support.http.delete("/contacts/C-1").raise_for_status()


def main(kind: str = "sqlite", copies: str = "50") -> None:
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        home = Path(folder)
        home.chmod(0o755)  # the mail server runs as another user
        kafka = stack.enter_context(running_broker(home / "kafka", Console(stderr=True)))
        (home / "mail").mkdir()
        mail = mail_server(home / "mail")
        stack.callback(mail.remove)
        mail.start()
        engine = stack.enter_context(support_database(kind, home))
        add_customers(engine, SetClock())
        _run_steps(_Support(stack, engine, kafka, mail, home), int(copies))


if __name__ == "__main__":
    main(*sys.argv[1:])
