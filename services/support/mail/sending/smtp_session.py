"""Connect to the mail relay, encrypt, and log in.

With `tls` set to `auto`, port 465 uses TLS from the start, and other ports use STARTTLS if it is offered. A
secret goes to another machine only over TLS with a trusted certificate. If no secret leaves this machine and
no `ca_file` is set, TLS is opportunistic, as between mail servers (RFC 7435), because many relays have a
self-signed certificate.
"""

from __future__ import annotations

import asyncio
import ssl
from base64 import b64encode

import aiosmtplib

from services.support.mail.servers.mail_login import NotEncrypted, is_this_machine
from services.support.mail.servers.options import SmtpRelay
from shared.security.certificate_sources import tls_context
from shared.web.oauth import AccessToken

_TLS_PORT = 465
_CONTINUE, _LOGGED_IN = 334, 235


async def open_session(relay: SmtpRelay) -> tuple[aiosmtplib.SMTP, AccessToken | None]:
    """Open a session that is ready for an email. Return it with the OAuth token of its login, if any.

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
        # The relay's STARTTLS is broken or has only old ciphers: reconnect without TLS.
        except aiosmtplib.SMTPException, OSError:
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
    return await asyncio.to_thread(tls_context, relay.ca_file, "smtp")
