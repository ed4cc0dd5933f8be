"""Runs the `garant` of commit 06bff0f3 for `write_format1_fixture.py`, and talks to it as its users did."""

from __future__ import annotations

import imaplib
import json
import os
import smtplib
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any

import httpx2 as httpx

from cli.local.child_process import stop_process
from cli.local.ports import free_port
from tests.kit.garant_up import garant_in, new_environment
from tests.kit.waiting import WITHIN_S, eventually

ZAMMAD_SECRET = "made-up-for-the-fixture"  # noqa: S105
_MAILBOXES = (
    *("support@garant.example", "letters@garant.example", "staff@garant.example", "anna@demo.example"),
    *("juerg@mueller.example", "zoe@mueller.example", "chloe@lac.example", "stranger@elsewhere.example"),
    *("reader@public.example", "lecteur@public.example", "undecided@public.example"),
)
_PORTS = (
    *("DEMO_HTTP", "DEMO_TCP", "SLA", "BILLING", "SUPPORT", "NOTIFY", "MAILBOX", "STATUS", "STATUS_API"),
    *("SMTP", "IMAP", "PROBE", "BROKER"),
)
_START_S = 900


class OldRelease:
    """An installation in `work`/home. Its broker runs apart from `garant up`, so that it can stop first."""

    def __init__(self, checkout: Path, work: Path, settings: Mapping[str, str]) -> None:
        self.work, self.home, self.broker_home = work, work / "home", work / "broker"
        self._programs = checkout / ".venv" / "bin"
        free = new_environment(self.home)
        self.ports = {name: int(free.get(f"GARANT_{name}_PORT") or free_port()) for name in _PORTS}
        self.bootstrap = f"127.0.0.1:{self.ports['BROKER']}"
        self._environment = {
            **{f"GARANT_UP_{name}_PORT": str(port) for name, port in self.ports.items()},
            **{f"GARANT_{name}_PORT": str(self.ports[name]) for name in ("BILLING", "SUPPORT", "NOTIFY")},
            "GARANT_HOME": str(self.home),
            "GARANT_KAFKA_BOOTSTRAP": self.bootstrap,
            "GARANT_UP_READY_S": str(_START_S),
            "GARANT_MAILBOX_ADDRESSES": json.dumps(_MAILBOXES),
            "GARANT_BILLING_CAP_PER_ACCOUNT_DAY": "500.00",
            "GARANT_BILLING_ROUND_TO_5": "true",
            "GARANT_SUPPORT_ZAMMAD_SECRET": ZAMMAD_SECRET,
            "GARANT_SUPPORT_ZAMMAD_ACCOUNTS": json.dumps({"Müller AG": "mueller"}),
            "GARANT_STATUS_PUBLIC_URL": "https://status.garant.example",
            "GARANT_STATUS_HOOK_HTTP": "true",
            "GARANT_STATUS_HOOK_LOCAL": "true",
            **settings,
        }
        self.garant = garant_in(self._environment, str(self._programs / "garant"))
        self.python = garant_in(self._environment, str(self._programs / "python"))
        self.http = httpx.Client(trust_env=False, timeout=WITHIN_S)

    @contextmanager
    def broker(self) -> Iterator[None]:
        settings = {"GARANT_HOME": str(self.broker_home), "GARANT_BROKER_PORT": str(self.ports["BROKER"])}
        with self._running("broker", settings, f"kafka at {self.bootstrap}"):
            yield

    @contextmanager
    def services(self) -> Iterator[None]:
        with self._running("up", self._environment, "stops everything"):
            yield

    @contextmanager
    def _running(self, command: str, settings: Mapping[str, str], ready: str) -> Iterator[None]:
        output = self.work / f"{command}.output"
        with output.open("wb") as file:
            process = subprocess.Popen(
                [self._programs / "garant", command], env={**os.environ, **settings}, stdout=file, stderr=file
            )
        try:
            eventually(lambda: ready in output.read_text() or process.poll() is not None, _START_S)
            assert process.poll() is None, output.read_text()
            yield
        finally:
            stop_process(process, _START_S)

    def stop(self, name: str) -> None:
        """Has `garant up` stop one of its programs."""

        def stopped() -> bool:
            components = json.loads((self.home / "run.json").read_text())["components"]
            return any(one["name"] == name and one["state"] == "held" for one in components)

        (self.home / "held" / name).touch()
        eventually(stopped)

    def url(self, port: str, path: str) -> str:
        return f"http://127.0.0.1:{self.ports[port]}{path}"

    def request(self, method: str, route: str, body: Any = None, key: str | None = None) -> Any:
        """`route` is a service and a path: "billing /invoices"."""
        service, path = route.split()
        token = (self.home / f"{service}.token").read_text().strip()
        headers = {"Authorization": f"Bearer {token}"} | ({"Idempotency-Key": key} if key else {})
        url = self.url("STATUS_API" if service == "status" else service.upper(), path)
        answer = self.http.request(method, url, json=body, headers=headers)
        assert answer.is_success, f"{method} {route}: {answer.text}"
        return answer.json() if answer.content else None

    def get(self, route: str) -> Any:
        return self.request("GET", route)

    def post(self, route: str, key: str | None = None, **body: Any) -> Any:
        return self.request("POST", route, body, key)

    def publish(self, *events: Mapping[str, Any]) -> None:
        file = self.work / "events.jsonl"
        file.write_text("".join(json.dumps(event) + "\n" for event in events))
        self.garant("publish", str(file))

    def send(self, email: EmailMessage, *, authenticated: bool) -> None:
        with smtplib.SMTP("127.0.0.1", self.ports["SMTP"], local_hostname="client.example") as client:
            if authenticated:
                sender = email["From"].addresses[0].addr_spec
                client.login(sender, self._password(sender))
            client.send_message(email)

    def inbox(self, address: str) -> list[EmailMessage]:
        with imaplib.IMAP4("127.0.0.1", self.ports["IMAP"]) as client:
            client.login(address, self._password(address))
            client.select(readonly=True)
            numbers = client.search(None, "ALL")[1][0].split()
            fetched = [client.fetch(number, "(BODY.PEEK[])")[1][0][1] for number in numbers]
        return [message_from_bytes(one, policy=policy.default) for one in fetched]

    def _password(self, address: str) -> str:
        return dict(line.split() for line in (self.home / "mail" / "users").read_text().splitlines())[address]
