"""Fetches the certificates of the mail servers, without logging in, so that their expiry is known."""

from __future__ import annotations

import imaplib
import smtplib
import ssl
from collections.abc import Callable, Iterator
from functools import partial
from typing import cast

from services.support.settings import SupportSettings
from shared.security.certificate_sources import TIMEOUT_S, TlsServer, fetch_certificate, trusting_context

_PLAIN_IMAP_PORT = 143


def list_mail_servers(settings: SupportSettings) -> Iterator[TlsServer]:
    """Yields the IMAP server and the SMTP relay, leaving out a server that is not set or has TLS off."""
    for kind, is_tls_port, after_starttls in (
        ("imap", settings.imap_port != _PLAIN_IMAP_PORT, _fetch_by_imap),
        ("smtp", settings.smtp_port == smtplib.SMTP_SSL_PORT, _fetch_by_smtp),
    ):
        host, port, tls, ca_file = (
            getattr(settings, f"{kind}_{name}") for name in ("host", "port", "tls", "ca_file")
        )
        if host and tls != "none":
            is_implicit = tls == "implicit" or (tls == "auto" and is_tls_port)
            context, prefix = partial(trusting_context, ca_file), f"GARANT_SUPPORT_{kind.upper()}"
            fetch = partial(fetch_certificate if is_implicit else after_starttls, host, port, context)
            yield TlsServer(f"{prefix}_HOST", f"{host}:{port}", f"{prefix}_CA_FILE", fetch)


def _fetch_by_imap(host: str, port: int, context: Callable[[], ssl.SSLContext]) -> bytes | None:
    try:
        with imaplib.IMAP4(host, port, TIMEOUT_S) as client:
            client.starttls(context())
            return cast(ssl.SSLSocket, client.sock).getpeercert(binary_form=True)
    except imaplib.IMAP4.error:
        return None


def _fetch_by_smtp(host: str, port: int, context: Callable[[], ssl.SSLContext]) -> bytes | None:
    with smtplib.SMTP(host, port, timeout=TIMEOUT_S) as client:
        client.starttls(context=context())
        return cast(ssl.SSLSocket, client.sock).getpeercert(binary_form=True)
