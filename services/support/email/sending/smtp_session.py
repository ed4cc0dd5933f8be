"""Connect to the mail relay, encrypt, and log in.

With `tls` set to `auto`, port 465 has TLS from the start, and any other STARTTLS where it is offered. A
secret goes to another machine only over TLS with a trusted certificate. Where no secret leaves this machine
and no `ca_file` asks for more, TLS is opportunistic as between mail servers (RFC 7435): many relays have a
self-signed certificate.
"""

from __future__ import annotations

import asyncio
import ssl
from base64 import b64encode

import aiosmtplib
from msgspec import Struct

from services.support.email.imap.imap_folder import Tls
from services.support.mail_servers.mail_login import NotEncrypted, is_this_machine
from shared.web.oauth import AccessToken, AccessTokens

_TLS_PORT = 465
_CONTINUE, _LOGGED_IN = 334, 235


class SmtpRelay(Struct, frozen=True):
    """Our mail relay, and how to connect to it.

    Certificates are verified, against `ca_file` if there is one. `local_name` is how we introduce ourselves;
    empty means this host's name. `timeout_s` is for one answer, `accept_timeout_s` for the one after the
    email's text: a relay that scans emails may take minutes. With `tokens` we log in by XOAUTH2 instead
    of with `password`. The top of this file says what `tls` does where it is `auto`.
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


async def open_session(relay: SmtpRelay) -> tuple[aiosmtplib.SMTP, AccessToken | None]:
    """A session that is ready for an email, and the token that it lives on.

    Raises SMTPException, OSError, ValueError, NotEncrypted, TokenError.
    """
    token = await asyncio.to_thread(relay.tokens.get) if relay.tokens else None
    is_implicit = relay.tls == "implicit" or (relay.tls == "auto" and relay.port == _TLS_PORT)
    smtp = aiosmtplib.SMTP(
        hostname=relay.host,
        port=relay.port,
        local_hostname=relay.local_name or None,
        timeout=relay.timeout_s,
        use_tls=is_implicit,
        start_tls=False,
        tls_context=await _verifying_context(relay) if is_implicit else None,
    )
    try:
        await smtp.connect()
        if relay.tls == "starttls":
            await smtp.starttls(tls_context=await _verifying_context(relay))
        elif relay.tls == "auto" and not is_implicit:
            await _encrypt_as_offered(smtp, relay)
        if token is not None:
            await _log_in_with_token(smtp, relay, token)
        elif relay.user:
            await smtp.login(relay.user, relay.password)
    except BaseException:
        smtp.close()
        raise
    return smtp, token


async def _encrypt_as_offered(smtp: aiosmtplib.SMTP, relay: SmtpRelay) -> None:
    peer = smtp.get_transport_info("peername")
    secret_leaves = bool(relay.user) and not (peer and is_this_machine(peer[0]))
    await _greet(smtp)
    if not smtp.supports_extension("starttls"):
        if secret_leaves:
            raise NotEncrypted("SMTP")
    elif secret_leaves or relay.ca_file:
        await smtp.starttls(tls_context=await _verifying_context(relay))
    else:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        try:
            await smtp.starttls(tls_context=context)
        except (aiosmtplib.SMTPException, OSError):  # it offers what it cannot do, or only with old ciphers
            smtp.close()
            await smtp.connect()


async def _greet(smtp: aiosmtplib.SMTP) -> None:
    if smtp.is_ehlo_or_helo_needed:
        try:
            await smtp.ehlo()
        except aiosmtplib.SMTPHeloError:
            await smtp.helo()


async def _log_in_with_token(smtp: aiosmtplib.SMTP, relay: SmtpRelay, token: AccessToken) -> None:
    await _greet(smtp)
    # In two steps: a token may be longer than a command may be (RFC 4954 section 4).
    answer = await smtp.execute_command(b"AUTH", b"XOAUTH2")
    if answer.code == _CONTINUE:
        login = f"user={relay.user}\1auth=Bearer {token.value}\1\1"
        answer = await smtp.execute_command(b64encode(login.encode()))
    if answer.code == _CONTINUE:  # Google explains a refusal first, and waits for an empty line
        answer = await smtp.execute_command(b"")
    if answer.code != _LOGGED_IN:
        if relay.tokens is not None:
            await asyncio.to_thread(relay.tokens.discard, token)
        raise aiosmtplib.SMTPAuthenticationError(answer.code, answer.message)


async def _verifying_context(relay: SmtpRelay) -> ssl.SSLContext:
    return await asyncio.to_thread(ssl.create_default_context, cafile=relay.ca_file)
