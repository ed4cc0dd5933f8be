"""A real SMTP server (aiosmtpd) in a thread that can be told to answer, wait or hang up at a given step."""

# ruff: noqa: ARG002, N802 - aiosmtpd calls the methods by these names, with these arguments

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from email import message_from_bytes
from threading import Lock
from typing import Any

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session
from msgspec import Struct

from cli.local.ports import HOST, free_port


class Accepted(Struct, frozen=True):
    """A message that arrived whole, whatever was answered then."""

    message_id: str
    mail_from: str
    recipients: tuple[str, ...]
    raw: bytes


class Relay:
    """Accepts every message and keeps it in `accepted`, unless a test wants something else:

        relay.answer("anna@demo.example", "550 5.1.1 no such user")  # to RCPT TO, from now on
        relay.plan_next(answer="451 4.3.0 later")    # the answer to the next message, after its final dot
        relay.plan_next(hang_up="after-accepting")   # the one after it is kept, but never answered
        relay.plan_next(hang_up="before-dot")        # for this one the connection breaks within DATA
        relay.plan_next(delay_s=3)                   # and this one waits 3 s for its answer

    Each plan is for one message that gets as far as DATA; without a plan a message is accepted.
    `sender_answer`, when set, is the answer to MAIL FROM, and `only_sender` the one sender that is accepted.
    With `users` (password by name) it offers AUTH, and with `must_log_in` it accepts nothing without.
    """

    host = HOST

    def __init__(self, users: Mapping[str, str] | None = None, *, must_log_in: bool = False) -> None:
        self.port = free_port()
        self.sender_answer: str | None = None
        self.only_sender: str | None = None
        self.accepted: list[Accepted] = []
        self.receiving: list[str] = []
        """The senders of the messages that are arriving."""
        self.connections = 0
        self._users = dict(users or {})
        self._must_log_in = must_log_in
        self._answers: dict[str, str] = {}
        self._next: list[_Step] = []
        self._lock = Lock()
        self._controller: _Controller | None = None

    def start(self) -> None:
        """Listens on `port`, the same one each time."""
        if self._controller is None:
            self._controller = _Controller(self, hostname=self.host, port=self.port, ready_timeout=150)
            self._controller.start()

    def stop(self) -> None:
        """Refuses connections from now on; what it kept stays."""
        if self._controller is not None:
            self._controller.stop()
            self._controller = None

    def answer(self, recipient: str, answer: str) -> None:
        """What RCPT TO this address gets, e.g. "450 4.2.1 later"."""
        self._answers[recipient.lower()] = answer

    def has_no_plan(self) -> bool:
        """Whether all messages that were planned for have come."""
        return not self._next

    def plan_next(
        self, *, answer: str | None = None, hang_up: str | None = None, delay_s: float = 0.0
    ) -> None:
        """What happens to one more message; `hang_up` is "before-dot" or "after-accepting"."""
        if hang_up not in (None, "before-dot", "after-accepting"):
            raise ValueError(f"no such step to hang up at: {hang_up}")
        with self._lock:
            self._next.append(_Step(answer or "250 2.0.0 OK", hang_up, delay_s))

    def copies(self, message_id: str) -> int:
        """How often a message with this Message-ID arrived whole."""
        return sum(one.message_id == message_id for one in self.accepted)

    def _step(self) -> _Step:
        with self._lock:
            return self._next.pop(0) if self._next else _Step("250 2.0.0 OK", None, 0.0)

    def _login(
        self, server: Any, session: Session, envelope: Envelope, mechanism: str, credentials: Any
    ) -> AuthResult:
        if not isinstance(credentials, LoginPassword):
            return AuthResult(success=False, handled=False)
        fits = self._users.get(credentials.login.decode()) == credentials.password.decode()
        return AuthResult(success=fits, handled=False, auth_data=credentials.login)


class _Step(Struct, frozen=True):
    answer: str
    hang_up: str | None
    delay_s: float


class _Handler:
    def __init__(self, relay: Relay) -> None:
        self.relay = relay

    async def handle_MAIL(
        self, server: Any, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if self.relay.sender_answer is not None:
            return self.relay.sender_answer
        if self.relay.only_sender not in (None, address):
            return "553 5.7.1 that is not your address"
        envelope.mail_from = address
        return "250 2.1.0 OK"

    async def handle_RCPT(
        self, server: Any, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        answer = self.relay._answers.get(address.lower(), "250 2.1.5 OK")
        if answer.startswith("250"):
            envelope.rcpt_tos.append(address)
        return answer

    async def handle_DATA(self, server: Any, session: Session, envelope: Envelope) -> str:
        step: _Step = server.step
        await asyncio.sleep(step.delay_s)
        raw = envelope.content if isinstance(envelope.content, bytes) else b""
        if step.hang_up is not None or step.answer.startswith("2"):
            self.relay.accepted.append(
                Accepted(
                    str(message_from_bytes(raw).get("Message-ID", "")).strip(),
                    "" if envelope.mail_from in (None, "<>") else str(envelope.mail_from),
                    tuple(envelope.rcpt_tos),
                    raw,
                )
            )
        if step.hang_up is not None:
            server.transport.abort()
        return step.answer


class _Server(SMTP):
    line_length_limit = 1024 * 1024

    def __init__(self, relay: Relay, **options: Any) -> None:
        super().__init__(_Handler(relay), **options)
        self._relay = relay
        self.step = _Step("250 2.0.0 OK", None, 0.0)

    async def smtp_DATA(self, arg: str) -> None:
        if self.envelope is None or not self.envelope.rcpt_tos:
            await super().smtp_DATA(arg)
            return
        sender = str(self.envelope.mail_from)
        self._relay.receiving.append(sender)
        try:
            await self._receive(arg)
        finally:
            self._relay.receiving.remove(sender)

    async def _receive(self, arg: str) -> None:
        self.step = self._relay._step()
        if self.step.hang_up == "before-dot":
            await self.push("354 End data with <CR><LF>.<CR><LF>")
            await self._reader.readuntil(b"\r\n")
            assert isinstance(self.transport, asyncio.Transport)
            self.transport.abort()
            return
        await super().smtp_DATA(arg)


class _Controller(Controller):
    def __init__(self, relay: Relay, **options: Any) -> None:
        super().__init__(_Handler(relay), **options)
        self._relay = relay

    def factory(self) -> SMTP:
        self._relay.connections += 1
        return _Server(
            self._relay,
            hostname="relay.example",
            data_size_limit=200 * 1024 * 1024,
            enable_SMTPUTF8=True,
            auth_require_tls=False,
            auth_required=self._relay._must_log_in,
            authenticator=self._relay._login if self._relay._users else None,
            auth_exclude_mechanism=None if self._relay._users else ("LOGIN", "PLAIN"),
        )
