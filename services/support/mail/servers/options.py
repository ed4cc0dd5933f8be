"""How to connect to the mailbox and the relay, and how emails go out. The settings build these values."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from shared.web.oauth import AccessTokens

Tls = Literal["auto", "implicit", "starttls", "none"]
"""How to encrypt. `auto` decides by port and STARTTLS support, but secrets leave this host only over TLS."""


class Mailbox(Struct, frozen=True):
    """Our mailbox, and how to read it.

    Certificates are verified, against `ca_file` if there is one. If an email is larger than `max_bytes`, only
    its first `cut_bytes` are fetched. With `tokens` we log in by XOAUTH2 instead of with `password`.
    """

    host: str
    port: int
    user: str
    password: str
    folder: str = "INBOX"
    tls: Tls = "implicit"
    ca_file: str | None = None
    poll_s: float = 5.0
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

    Certificates are verified, against `ca_file` if there is one. `local_name` is our EHLO name, by default
    this host's name. `timeout_s` limits each answer, except that `accept_timeout_s` limits the answer to the
    email's data, because a relay that scans emails may take minutes. With `tokens` we log in by XOAUTH2
    instead of with `password`. `smtp_session.py` explains the `tls` mode `auto`.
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
    """How many emails the relay accepts in any 24 hours and in any minute. 0 means no limit."""

    per_day: int = 0
    per_minute: int = 0


NO_LIMITS = SendingLimits()


class DeliveryOptions(Struct, frozen=True):
    """The options for sending emails.

    Bounces come to `return_address`. If `own_return_address` is set, each email gets a unique return address
    instead, in which a token replaces the `*`.
    """

    return_address: str
    own_return_address: str = ""
    poll_s: float = 1.0
    connections: int = 4
    limits: SendingLimits = NO_LIMITS
