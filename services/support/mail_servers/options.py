"""How to connect to the mailbox and the relay, and how emails go out. The settings build these values."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from shared.web.oauth import AccessTokens

Tls = Literal["auto", "implicit", "starttls", "none"]
"""`auto` goes by the port and by what the server offers, and sends no secret to another machine in clear."""


class Mailbox(Struct, frozen=True):
    """Our mailbox, and how to read it.

    Certificates are verified, against `ca_file` if there is one. Of an email above `max_bytes` only the first
    `cut_bytes` are fetched. With `tokens` we log in by XOAUTH2 instead of with `password`.
    """

    host: str
    port: int
    user: str
    password: str
    folder: str = "INBOX"
    tls: Tls = "implicit"
    ca_file: str | None = None
    poll_s: float = 5.0
    """How often to look for new emails."""
    timeout_s: float = 60.0
    retry_s: float = 60.0
    """The longest pause before the next attempt to connect."""
    max_bytes: int = 120_000_000
    cut_bytes: int = 1_048_576
    tokens: AccessTokens | None = None

    def __repr__(self) -> str:  # no password in any traceback
        return f"Mailbox({self.host}:{self.port}, {self.folder}, tls={self.tls})"


class SmtpRelay(Struct, frozen=True):
    """Our mail relay, and how to connect to it.

    Certificates are verified, against `ca_file` if there is one. `local_name` is how we introduce ourselves;
    empty means this host's name. `timeout_s` is for one answer, `accept_timeout_s` for the one after the
    email's text: a relay that scans emails may take minutes. With `tokens` we log in by XOAUTH2 instead
    of with `password`. `smtp_session.py` says what `tls` does where it is `auto`.
    """

    host: str
    port: int
    user: str = ""
    password: str = ""
    tls: Tls = "auto"
    local_name: str = ""
    timeout_s: float = 30.0
    accept_timeout_s: float = 600.0
    ca_file: str | None = None
    tokens: AccessTokens | None = None

    def __repr__(self) -> str:  # no password in any traceback
        return f"SmtpRelay({self.host}:{self.port}, tls={self.tls})"


class SendingLimits(Struct, frozen=True):
    """How many emails the relay takes in any 24 hours and in any minute; 0: there is no limit."""

    per_day: int = 0
    per_minute: int = 0


NO_LIMITS = SendingLimits()


class DeliveryOptions(Struct, frozen=True):
    """How emails go out.

    `return_address` is where bounces come. If `own_return_address` is given, each email has one of its own
    instead: the `*` in it stands for the part that differs.
    """

    return_address: str
    own_return_address: str = ""
    poll_s: float = 1.0
    connections: int = 4
    limits: SendingLimits = NO_LIMITS
