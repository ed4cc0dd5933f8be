"""The servers around an installation that is left alone, and all the places where it tells of a condition."""

from __future__ import annotations

import html
import re
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from email import message_from_bytes
from email.policy import default
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import NamedTuple

import trustme
from prometheus_client.parser import text_string_to_metric_families

from cli.local.ports import HOST
from garant.client import STATUS, SUPPORT, send_request
from shared.conditions.declarations import read_declarations
from tests.kit.certificates import issue
from tests.kit.garant_up import STAFF, garant_in
from tests.kit.mail.relay import Relay
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.crawler import signed_in_client
from tests.services.console.kit.running import console_address

_PACKAGES = ("shared.conditions", *(f"services.{one}" for one in ("billing", "probe", "status", "support")))
_DECLARED = {name: one for package in _PACKAGES for name, one in read_declarations(package).items()}


class WebServer(ThreadingHTTPServer):
    """Plays a target, a chat or a monitor. It answers with `status`, and keeps the requests that it got."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Handler)
        self.url = f"http://{HOST}:{self.server_port}"
        self.status = 200
        self.gets: list[str] = []
        """The paths."""
        self.posts: list[str] = []
        """The bodies."""
        self.authority = trustme.CA()
        self._tls: ssl.SSLContext | None = None

    def use_certificate(self, days_left: float) -> None:
        """Serves HTTPS, with a new certificate of `authority`."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        issue(self.authority, days_left).configure_cert(context)
        self._tls, self.url = context, f"https://{HOST}:{self.server_port}"

    def finish_request(self, request, client_address) -> None:
        with (
            suppress(OSError),  # a client may hang up at any time
            self._tls.wrap_socket(request, server_side=True) if self._tls else request as connection,
        ):
            super().finish_request(connection, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: WebServer

    def do_GET(self) -> None:
        self.server.gets.append(self.path)
        self._answer()

    def do_POST(self) -> None:
        self.server.posts.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self._answer()

    def _answer(self) -> None:
        self.send_response(self.server.status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_) -> None:
        pass


@contextmanager
def web_server() -> Iterator[WebServer]:
    with WebServer() as server:
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


class Email(NamedTuple):
    to: str
    subject: str
    text: str


def read_advice(condition: str) -> str:
    """What its declaration says to do, in the form of `flatten`."""
    return flatten(_DECLARED[condition].advice["en"])


def flatten(text: str) -> str:
    """Leaves out what differs between email, screen and terminal: line breaks, and marks around commands."""
    return " ".join(text.replace("`", "").split())


class UnattendedServer:
    """A running installation as its people see it. The test accounts for every email: `expect_email` ticks
    one off, and `list_unexpected_emails` returns the others."""

    def __init__(self, environment: dict[str, str], relay: Relay, monitor: WebServer) -> None:
        self.environment, self.relay, self.monitor = environment, relay, monitor
        self.home, self.garant = Path(environment["GARANT_HOME"]), garant_in(environment)
        self._expected: set[int] = set()

    def read_today(self) -> str:
        with signed_in_client(console_address(self.environment), STAFF, "en") as console:
            page = console.get("/today")
        assert page.status_code == 200
        return flatten(html.unescape(re.sub(r"<[^>]*>", "", page.text.partition("<main")[2])))

    def read_metric(self) -> set[str]:
        """The names of the conditions in `garant_status_conditions`."""
        text = send_request("GET", f"{STATUS.url}/metrics", timeout_s=WITHIN_S).text
        families = text_string_to_metric_families(text)
        samples = (each for one in families if one.name == "garant_status_conditions" for each in one.samples)
        return {one.labels["name"] for one in samples if one.value > 0}

    def read_warning(self, condition: str, *options: str) -> str:
        """The line of `garant platform check` about a condition. The check must pass in spite of it."""
        printed = self.garant("platform", "check", *options, status=0)
        lines = re.findall(rf"^warning: {condition}: (.*)", printed, re.M)
        assert len(lines) == 1, printed
        return flatten(lines[0])

    def expect_shown(self, condition: str, words: str, *check_options: str) -> None:
        """The metric has the condition. Today and the check have `words`, and say what to do."""
        eventually(lambda: condition in self.read_metric())
        # On a busy machine, one page may show a service that answers too slowly as unreachable instead.
        today = eventually(lambda: words in (page := self.read_today()) and page)
        for text in (today, self.read_warning(condition, *check_options)):
            assert words in text, text
            assert read_advice(condition) in text, text

    def expect_told(self, to: str, condition: str, words: str, *check_options: str) -> Email:
        """The condition is shown, and an email with `words` in its subject says what to do."""
        self.expect_shown(condition, words, *check_options)
        email = self.expect_email(to, f"(Urgent|Needs attention): .*{re.escape(words)}")
        assert read_advice(condition) in email.text
        return email

    def expect_end(self, to: str, condition: str, words: str) -> None:
        """An email says that the condition is over, and it is gone from the metric and from Today."""
        self.expect_email(to, f"Resolved: .*{re.escape(words)}")
        assert condition not in self.read_metric()
        assert words not in self.read_today()

    def expect_email(self, to: str, subject: str) -> Email:
        """Waits for one more email whose subject has the pattern `subject`, and ticks it off."""

        def find() -> list[tuple[int, Email]]:
            return [(number, one) for number, one in self._read_new() if re.search(subject, one.subject)]

        number, email = eventually(lambda: [each for each in find() if each[1].to == to])[0]
        self._expected.add(number)
        return email

    def list_unexpected_emails(self) -> list[tuple[str, str]]:
        """Their recipients and subjects, once all that Garant has to say by now has arrived."""
        self.expect_heartbeats(5)  # a condition is reported after three rounds
        self.garant("alert", "test")  # alerts reach the outbox in their order
        eventually(lambda: any(_is_test(one) for _, one in self._read_new()))
        eventually(lambda: all(one["state"] != "waiting" for one in SUPPORT.get("/outbox")))
        new = self._read_new()
        self._expected.update(number for number, _ in new)
        return [(one.to, one.subject) for _, one in new if not _is_test(one)]

    def _read_new(self) -> list[tuple[int, Email]]:
        new = []
        for number, one in enumerate([*self.relay.accepted]):
            if number not in self._expected:
                message = message_from_bytes(one.raw, policy=default)
                text = flatten(message.get_body(("plain",)).get_content())
                new.append((number, Email(", ".join(one.recipients), flatten(message["Subject"]), text)))
        return new

    def expect_heartbeats(self, count: int = 2) -> None:
        before = len(self.monitor.gets)
        eventually(lambda: len(self.monitor.gets) >= before + count)

    def expect_no_heartbeat(self, condition: str) -> None:
        """Whole rounds pass without a call to the monitor. The log has a line for each, with the reason."""

        def count_rounds() -> int:
            lines = (self.home / "logs" / "status.log").read_text().splitlines()
            return sum("status.heartbeat.withheld" in line and condition in line for line in lines)

        before = count_rounds()
        eventually(lambda: count_rounds() > before)
        calls, before = len(self.monitor.gets), count_rounds()
        eventually(lambda: count_rounds() >= before + 2)
        assert len(self.monitor.gets) == calls


def _is_test(email: Email) -> bool:
    return email.subject.startswith("Test:")
